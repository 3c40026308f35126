//! The account that changes other accounts. It works only through the server's socket, so the pilot's network account needs no such
//! privilege, and it still works when every password in the Secrets has changed.

use crate::access::{PRIVATE, SOCKET, generated_password};
use crate::accounts::define_own;
use crate::sql::{Connection, Endpoint, Security, SqlError, account};
use driver_core::credentials::Credentials;
use driver_core::volume::Volume;
use std::io;
use std::path::Path;

pub(crate) const LOCAL_USER: &str = "pilotmesh_local";
/// The file in the configuration directory with its password.
const FILE: &str = "local-password";

/// Draws the password for one start, and returns the statements that set up the account.
pub(crate) fn statements(config: &Path) -> io::Result<Vec<String>> {
    let password = generated_password(&rand::random::<[u8; 16]>());
    Volume::new(config).replace(&config.join(FILE), password.as_bytes(), PRIVATE)?;
    Ok(definition(&password))
}

/// The statements that give the account this password and all privileges.
pub(super) fn definition(password: &str) -> Vec<String> {
    let name = account(LOCAL_USER, "localhost");
    // Limits that are set later also apply to open sessions, but only to those that began with one. The repair's must stay free.
    let mut statements = define_own(&name, password, "NONE", 0);
    statements.push(format!("GRANT ALL ON *.* TO {name} WITH GRANT OPTION"));
    statements
}

/// Whether a start has got as far as drawing the password.
pub(super) fn is_drawn(config: &Path) -> bool {
    credentials(config).is_ok()
}

/// The account as the running server was given it.
pub(super) fn credentials(config: &Path) -> Result<Credentials, SqlError> {
    let unreadable = |error| SqlError::Denied(format!("cannot read the password of {LOCAL_USER}: {error}"));
    let bytes = Volume::new(config).read(&config.join(FILE), 256).map_err(unreadable)?;
    let password = String::from_utf8(bytes).map_err(|_| unreadable(io::Error::other("it is not UTF-8")))?;
    Ok(Credentials { username: LOCAL_USER.to_owned(), password })
}

pub(crate) async fn connect(config: &Path) -> Result<Connection, SqlError> {
    log_in(config, &credentials(config)?).await
}

/// Whether the server knows this password for a login through the socket.
pub(super) async fn is_accepted(config: &Path, user: &Credentials) -> Result<bool, SqlError> {
    Connection::has_password(&Endpoint::Unix(config.join(SOCKET)), user).await
}

/// Connects through the socket as any user.
pub(super) async fn log_in(config: &Path, user: &Credentials) -> Result<Connection, SqlError> {
    Connection::open(&Endpoint::Unix(config.join(SOCKET)), user, &Security::Plain).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn each_start_has_a_private_password_of_its_own() {
        let config = tempfile::tempdir().unwrap();
        let path = config.path().join(FILE);
        let first = statements(config.path()).unwrap();
        let second = statements(config.path()).unwrap();
        let password = std::fs::read_to_string(&path).unwrap();
        assert!(second[1].contains(&password) && !first[1].contains(&password));
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, PRIVATE);
    }

    #[test]
    fn password_that_is_not_utf8_is_refused() {
        let config = tempfile::tempdir().unwrap();
        std::fs::write(config.path().join(FILE), b"caf\xe9").unwrap();
        let error = credentials(config.path()).err().unwrap();
        assert!(error.to_string().ends_with("it is not UTF-8"), "{error}");
    }
}
