//! The accounts that the mounted Secrets describe.

use crate::access::{Access, SUPERVISOR};
use crate::sql::SqlError;
use driver_core::credentials::{Credentials, CredentialsError};
use driver_core::volume::if_found;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The server cuts a longer name, in bytes.
const LONGEST_NAME: usize = 63;

/// Why the Secrets cannot be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SecretsError {
    #[error(transparent)]
    Pilot(#[from] SqlError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("cannot read {}: {source}", path.display())]
    Database { path: PathBuf, source: io::Error },
    #[error(
        "the {0} in its Secret must have at most {LONGEST_NAME} bytes and no control characters, must not begin with `pg_` or \
         `/`, and must not be `public`, `none`, `template0`, `template1` or `{SUPERVISOR}`: choose another"
    )]
    Name(&'static str),
    #[error(
        "the pilots, the superuser and the application need different user names, and only the superuser may be `postgres`"
    )]
    SharedName,
}

/// The content of the Secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Secrets {
    pub(super) pilot: Credentials,
    pub(super) superuser: Option<Credentials>,
    pub(super) application: Option<Application>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Application {
    pub(super) owner: Credentials,
    pub(super) database: String,
}

impl Secrets {
    /// Reads and checks them.
    pub(crate) fn read(
        access: &Access,
        superuser: Option<&Path>,
        application: Option<&Path>,
    ) -> Result<Self, SecretsError> {
        let secrets = Self {
            pilot: access.pilot()?,
            superuser: superuser.map(Credentials::read).transpose()?,
            application: application.map(Application::read).transpose()?,
        };
        secrets.check()?;
        Ok(secrets)
    }

    fn check(&self) -> Result<(), SecretsError> {
        check_name(&self.pilot.username, "pilots' user name")?;
        let mut taken = vec!["postgres"];
        if let Some(superuser) = &self.superuser {
            check_name(&superuser.username, "superuser's name")?;
            taken.push(&superuser.username);
        }
        if let Some(Application { owner, database }) = &self.application {
            check_name(&owner.username, "application's user name")?;
            check_name(database, "application's database")?;
            if taken.contains(&owner.username.as_str()) {
                return Err(SecretsError::SharedName);
            }
            taken.push(&owner.username);
        }
        if taken.contains(&self.pilot.username.as_str()) { Err(SecretsError::SharedName) } else { Ok(()) }
    }
}

impl Application {
    /// Without the entry `database`, the database is named after its owner.
    fn read(secret: &Path) -> Result<Self, SecretsError> {
        let owner = Credentials::read(secret)?;
        let path = secret.join("database");
        let text = if_found(fs::read_to_string(&path)).map_err(|source| SecretsError::Database { path, source })?;
        let database = text.as_deref().unwrap_or(&owner.username).trim_end_matches(['\r', '\n']).to_owned();
        Ok(Self { owner, database })
    }
}

/// In `pg_hba.conf`, a name that begins with a slash is a pattern, even in quotes.
pub(crate) fn check_name(name: &str, what: &'static str) -> Result<(), SecretsError> {
    let is_reserved = ["public", "none", "template0", "template1", SUPERVISOR].contains(&name)
        || name.starts_with("pg_")
        || name.starts_with('/');
    if is_reserved || name.is_empty() || name.len() > LONGEST_NAME || name.contains(char::is_control) {
        return Err(SecretsError::Name(what));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(pilot: &str, superuser: &str, owner: &str) -> Result<(), SecretsError> {
        let user = |name: &str| Credentials { username: name.to_owned(), password: "password".to_owned() };
        let application = Some(Application { owner: user(owner), database: "shop".to_owned() });
        Secrets { pilot: user(pilot), superuser: Some(user(superuser)), application }.check()
    }

    #[test]
    fn no_account_takes_over_another() {
        check("pilot", "postgres", "a \"b\"").unwrap();
        for [pilot, superuser, owner] in [["a", "a", "b"], ["a", "b", "a"], ["a", "b", "b"], ["postgres", "a", "b"]] {
            assert!(matches!(check(pilot, superuser, owner), Err(SecretsError::SharedName)));
        }
        for name in ["pg_monitor", "/.*", SUPERVISOR, &"x".repeat(64)] {
            assert!(matches!(check(name, "postgres", "app"), Err(SecretsError::Name(_))), "{name}");
        }
    }
}
