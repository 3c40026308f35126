//! The account that changes other accounts. It works only through the server's socket, so the pilot's network account needs no such
//! privilege, and it still works when every password in the Secrets has changed.

use crate::access::{PRIVATE, SOCKET, generated_password};
use crate::sql::{Connection, Endpoint, Security, SqlError, account, literal};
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
    let name = account(LOCAL_USER, "localhost");
    let password = literal(&password);
    Ok(vec![
        format!("CREATE USER IF NOT EXISTS {name} IDENTIFIED BY {password}"),
        format!("ALTER USER {name} IDENTIFIED BY {password} PASSWORD EXPIRE NEVER ACCOUNT UNLOCK"),
        format!("GRANT ALL ON *.* TO {name} WITH GRANT OPTION"),
    ])
}

pub(super) async fn connect(config: &Path) -> Result<Connection, SqlError> {
    let unreadable = |error| SqlError::Denied(format!("cannot read the password of {LOCAL_USER}: {error}"));
    let bytes = Volume::new(config).read(&config.join(FILE), 256).map_err(unreadable)?;
    let user = Credentials { username: LOCAL_USER.to_owned(), password: String::from_utf8_lossy(&bytes).into_owned() };
    log_in(config, &user).await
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
}
