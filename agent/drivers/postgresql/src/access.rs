//! How the pilot and the supervisor log in.

use crate::dialect;
use crate::sql::{Connection, Endpoint, Login, SqlError};
use bootstrap::access::tls_mode::TlsMode;
use bootstrap::database::postgresql::PORT;
use driver_core::credentials::Credentials;
use driver_core::transition;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

/// The supervisor's role: a superuser without a password, which is admitted only on the Unix socket.
pub(crate) const SUPERVISOR: &str = "pilotmesh_supervisor";
/// The database that the pilots' sessions use.
pub(crate) const DATABASE: &str = "postgres";
/// The permissions of a file that holds a password or a key.
pub(crate) const PRIVATE: u32 = 0o600;
const NO_TRANSACTION_TIMEOUT: &str =
    "SELECT set_config('transaction_timeout', '0', false) WHERE current_setting('transaction_timeout', true) <> '0'";

/// The paths of the mounted Secrets. They are read for each connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Access {
    /// The configuration directory.
    pub(crate) config: PathBuf,
    pub(crate) tls: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "TlsMode::is_required")]
    pub(crate) tls_mode: TlsMode,
    pub(crate) credentials: Option<PathBuf>,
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

    /// The pilots' role, as in its Secret.
    pub(crate) fn pilot(&self) -> Result<Credentials, SqlError> {
        let Some(secret) = &self.credentials else {
            return Err(SqlError::Denied("driver.yaml names no Secret in `credentials`".to_owned()));
        };
        Credentials::read(secret).map_err(|error| SqlError::Denied(error.to_string()))
    }

    /// The directory with the server's socket and its secrets. Only the pod's user can enter it.
    pub(crate) fn private_directory(&self) -> PathBuf {
        self.config.join("server")
    }

    /// Exists while the site is fenced, once the server has no client's process from before the fence.
    pub(crate) fn fence_marker(&self) -> PathBuf {
        self.private_directory().join("fenced")
    }

    /// The local server's socket.
    pub(crate) fn socket(&self) -> PathBuf {
        socket_in(&self.private_directory())
    }

    /// Connects to the member in this pod as a superuser.
    pub(crate) async fn supervisor(&self) -> Result<Connection, SqlError> {
        self.supervisor_in(DATABASE).await
    }

    /// [`Self::supervisor`] in another database.
    pub(crate) async fn supervisor_in(&self, database: &str) -> Result<Connection, SqlError> {
        as_supervisor(&self.socket(), database).await
    }

    /// Connects to the member in this pod as the pilot. Neither a changed password nor an expired certificate prevents it.
    pub(crate) async fn local(&self) -> Result<Connection, SqlError> {
        self.local_in(DATABASE).await
    }

    /// [`Self::local`] in another database.
    pub(crate) async fn local_in(&self, database: &str) -> Result<Connection, SqlError> {
        let socket = self.socket();
        self.as_pilot(Endpoint::Unix(&socket), database, dialect::noted_major(&socket)).await
    }

    /// Connects to another member as the pilot.
    pub(crate) async fn member(&self, address: IpAddr) -> Result<Connection, SqlError> {
        let endpoint = Endpoint::Tcp { address: SocketAddr::new(address, PORT), tls: self.peer_tls() };
        // During a major upgrade, its version may differ from this member's.
        let session = self.as_pilot(endpoint, DATABASE, dialect::OLDEST).await?;
        session.execute(NO_TRANSACTION_TIMEOUT).await?;
        Ok(session)
    }

    /// Connects to another member of the same major version as the superuser in this Secret.
    pub(crate) async fn member_as_superuser(&self, address: IpAddr, secret: &Path) -> Result<Connection, SqlError> {
        let superuser = Credentials::read(secret).map_err(|error| SqlError::Denied(error.to_string()))?;
        let login = Login {
            user: &superuser.username,
            password: Some(superuser.password.as_str()),
            database: DATABASE,
            is_superuser: true,
            major: dialect::noted_major(&self.socket()),
        };
        let endpoint = Endpoint::Tcp { address: SocketAddr::new(address, PORT), tls: self.peer_tls() };
        Connection::open(endpoint, login).await
    }

    /// As [`Self::member`], but it waits for as long as the login takes.
    pub(crate) async fn member_patiently(&self, address: IpAddr) -> Result<Connection, SqlError> {
        let pilot = self.pilot()?;
        let password = Some(pilot.password.as_str());
        let login =
            Login { user: &pilot.username, password, database: DATABASE, is_superuser: false, major: dialect::OLDEST };
        Connection::open_patiently(SocketAddr::new(address, PORT), self.peer_tls(), login).await
    }

    async fn as_pilot(&self, endpoint: Endpoint<'_>, database: &str, major: u32) -> Result<Connection, SqlError> {
        let pilot = self.pilot()?;
        let password = Some(pilot.password.as_str());
        Connection::open(endpoint, Login { user: &pilot.username, password, database, is_superuser: false, major })
            .await
    }
}

/// The socket that a server creates in this directory.
pub(crate) fn socket_in(directory: &Path) -> PathBuf {
    directory.join(format!(".s.PGSQL.{PORT}"))
}

/// Connects to the server at this socket as [`SUPERVISOR`].
pub(crate) async fn as_supervisor(socket: &Path, database: &str) -> Result<Connection, SqlError> {
    let login =
        Login { user: SUPERVISOR, password: None, database, is_superuser: true, major: dialect::noted_major(socket) };
    Connection::open(Endpoint::Unix(socket), login).await
}
