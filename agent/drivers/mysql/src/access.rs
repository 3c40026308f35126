//! How the pilot logs in.

use crate::sql::{Connection, Endpoint, Security, SqlError};
use bootstrap::access::tls_mode::TlsMode;
use driver_core::credentials::Credentials;
use driver_core::transition;
use driver_core::volume::Volume;
use ring::hmac;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

/// The account with which members join the group and clone each other.
pub(crate) const REPLICATION_USER: &str = "pilotmesh_replication";
/// The name of a server's Unix socket.
pub(crate) const SOCKET: &str = "mysqld.sock";
/// The permissions of a file that holds a password.
pub(crate) const PRIVATE: u32 = 0o600;
/// A file in the configuration directory, with the pilot's name and password as the server was last given them.
const APPLIED: &str = "applied-credentials";
/// The longest password that replication takes.
const LONGEST_REPLICATION_PASSWORD: usize = 32;
const ADMIN_PORT: u16 = 33062;
/// `ER_CON_COUNT_ERROR`.
pub(crate) const TOO_MANY_CONNECTIONS: u16 = 1040;

/// The paths of the mounted Secrets. They are read for each connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Access {
    /// The directory with the local server's socket.
    pub(crate) config: PathBuf,
    pub(crate) tls: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "TlsMode::is_required")]
    pub(crate) tls_mode: TlsMode,
    pub(crate) credentials: Option<PathBuf>,
    /// The member's own address, if it shares the loopback interface with others.
    pub(crate) own_address: Option<IpAddr>,
}

impl Access {
    /// The Secret by which other members are verified, once all of them have it.
    pub(crate) fn peer_tls(&self) -> Option<&Path> {
        if self.tls_mode == TlsMode::Offer { None } else { self.tls.as_deref() }
    }

    /// How far this member has turned TLS on.
    pub(crate) fn tls_step(&self) -> &'static str {
        transition::tls_step(self.tls.is_some(), self.tls_mode)
    }

    /// The pilot's account, as in its Secret.
    pub(crate) fn pilot(&self) -> Result<Credentials, SqlError> {
        let missing = || SqlError::Denied("set `credentials` in driver.yaml to the pilot's Secret".to_owned());
        let secret = self.credentials.as_deref().ok_or_else(missing)?;
        Credentials::read(secret).map_err(|error| SqlError::Denied(error.to_string()))
    }

    /// The account for replication and cloning.
    pub(crate) fn replication(&self) -> Result<Credentials, SqlError> {
        Ok(replication_for(&self.pilot()?))
    }

    /// The pilot's account as the local server was last given it.
    pub(crate) fn applied(&self) -> Option<Credentials> {
        let bytes = Volume::new(&self.config).read(&self.config.join(APPLIED), 4096).ok()?;
        let (username, password) = str::from_utf8(&bytes).ok()?.split_once('\n')?;
        Some(Credentials { username: username.to_owned(), password: password.to_owned() })
    }

    /// Records what [`Self::applied`] returns.
    pub(crate) fn mark_applied(&self, pilot: &Credentials) -> io::Result<()> {
        let text = format!("{}\n{}", pilot.username, pilot.password);
        Volume::new(&self.config).replace(&self.config.join(APPLIED), text.as_bytes(), PRIVATE)
    }

    /// The protection of connections to other members.
    pub(crate) fn security(&self) -> Security {
        self.peer_tls().map(Path::to_owned).map_or(Security::Encrypted, Security::Verified)
    }

    /// Connects to the member in this pod. Its socket works even if its certificate has expired.
    pub(crate) async fn local(&self) -> Result<Connection, SqlError> {
        self.connect(&self.socket()).await
    }

    /// The socket of the member in this pod.
    pub(crate) fn socket(&self) -> Endpoint {
        Endpoint::Unix(self.config.join(SOCKET))
    }

    /// Where the member in this pod takes administrators beyond `max_connections`.
    pub(crate) fn admin_interface(&self) -> SocketAddr {
        SocketAddr::new(self.own_address.unwrap_or(Ipv4Addr::LOCALHOST.into()), ADMIN_PORT)
    }

    /// Connects as the pilot. A server may not have the password of a changed Secret yet.
    pub(crate) async fn connect(&self, endpoint: &Endpoint) -> Result<Connection, SqlError> {
        let result = self.log_in(endpoint, &self.security()).await;
        let (Endpoint::Unix(_), Err(error)) = (endpoint, &result) else { return result };
        let by_admin_interface =
            async || self.log_in(&Endpoint::Tcp(self.admin_interface()), &Security::Encrypted).await;
        // The socket has only one connection to spare for administrators.
        if error.code() == Some(TOO_MANY_CONNECTIONS) {
            return by_admin_interface().await;
        }
        // On the socket, an anonymous account at `localhost` outranks the pilot's.
        if matches!(error, SqlError::Denied(_)) {
            return by_admin_interface().await.or(result);
        }
        result
    }

    async fn log_in(&self, endpoint: &Endpoint, security: &Security) -> Result<Connection, SqlError> {
        let pilot = self.pilot()?;
        let result = Connection::open(endpoint, &pilot, security).await;
        if matches!(result, Err(SqlError::Denied(_)))
            && let Some(previous) = self.applied()
            && previous != pilot
        {
            return Connection::open(endpoint, &previous, security).await;
        }
        result
    }
}

/// The replication account that belongs to this pilot's account.
pub(crate) fn replication_for(pilot: &Credentials) -> Credentials {
    let key = hmac::Key::new(hmac::HMAC_SHA256, pilot.password.as_bytes());
    let mut password = generated_password(hmac::sign(&key, REPLICATION_USER.as_bytes()).as_ref());
    password.truncate(LONGEST_REPLICATION_PASSWORD);
    Credentials { username: REPLICATION_USER.to_owned(), password }
}

/// A password with every class of characters, as `validate_password` demands.
pub(crate) fn generated_password(secret: &[u8]) -> String {
    format!("Pm1-{}", hex::encode(secret))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pilot(password: &str) -> Credentials {
        Credentials { username: "pilot".to_owned(), password: password.to_owned() }
    }

    /// Members of different releases must derive the same one.
    #[test]
    fn replication_password_is_fixed_by_the_pilots() {
        assert_eq!(replication_for(&pilot("secret")).password, "Pm1-c3c6a93c02c0aa38652648fe51e3");
        assert_eq!(replication_for(&pilot(&"x".repeat(200))).password.len(), 32);
    }

    #[test]
    fn applied_credentials_are_read_as_written() {
        let folder = tempfile::tempdir().unwrap();
        let access = Access { config: folder.path().to_owned(), ..Access::default() };
        assert_eq!(access.applied(), None);
        access.mark_applied(&pilot(" a b ")).unwrap();
        assert_eq!(access.applied(), Some(pilot(" a b ")));
    }
}
