//! The live cluster's primary, as its superuser reaches it from this member.

use super::refused;
use crate::access::DATABASE;
use crate::backup::part::LiveDatabase;
use crate::backup::upstream;
use crate::container::TaskError;
use crate::container::binaries::Binaries;
use crate::container::config::Config;
use crate::dialect;
use crate::launch::Launch;
use crate::sql::{Connection, Endpoint, Login, SqlError, UNLIMITED, session_options};
use bootstrap::database::postgresql::PORT;
use driver_core::credentials::Credentials;
use std::net::{IpAddr, SocketAddr};
use tokio::process::Command;

const DATABASES: &str = "SELECT oid, datname, datistemplate OR EXISTS (SELECT FROM pg_subscription WHERE subdbid = d.oid) \
                         OR EXISTS (SELECT FROM pg_replication_slots WHERE datoid = d.oid) \
                         OR EXISTS (SELECT FROM pg_prepared_xacts WHERE database = d.datname) FROM pg_database d";

/// The way to the primary.
pub(crate) struct Primary<'a> {
    launch: &'a Launch,
    address: IpAddr,
    superuser: Credentials,
}

impl<'a> Primary<'a> {
    /// The server that this member follows, or the member itself.
    pub(super) async fn find(launch: &'a Launch) -> Result<Self, TaskError> {
        let Some(secret) = &launch.superuser else {
            return Err(refused("driver.yaml names no `superuser` Secret: add it, and restart the pod"));
        };
        let superuser = Credentials::read(secret).map_err(refused)?;
        let address = upstream(&launch.access.supervisor().await?).await?.unwrap_or(launch.address);
        Ok(Self { launch, address, superuser })
    }

    /// A session for the statements about whole databases.
    pub(super) async fn connect(&self) -> Result<Connection, TaskError> {
        Ok(self.connect_to(DATABASE).await?)
    }

    pub(super) async fn connect_to(&self, database: &str) -> Result<Connection, SqlError> {
        let address = SocketAddr::new(self.address, PORT);
        let endpoint = Endpoint::Tcp { address, tls: self.launch.access.peer_tls() };
        let password = Some(self.superuser.password.as_str());
        let major = dialect::noted_major(&self.launch.access.socket());
        let login = Login { user: &self.superuser.username, password, database, is_superuser: true, major };
        let mut session = Connection::open(endpoint, login).await?;
        session.set_deadline(UNLIMITED);
        Ok(session)
    }

    /// `pg_restore`, which connects to this database, and reads an archive from its standard input.
    pub(super) fn restore_command(&self, binaries: &Binaries, database: &str) -> Result<Command, TaskError> {
        // Of two values for a keyword, the later counts.
        let escaped = |value: &str| value.replace('\\', "\\\\").replace('\'', "\\'");
        let (user, database) = (escaped(&self.superuser.username), escaped(database));
        let conninfo =
            format!("{} user='{user}' dbname='{database}'", Config::new(self.launch)?.conninfo(self.address));
        let mut command = binaries.command("pg_restore");
        command.args(["--no-tablespaces", "--no-password", "--dbname"]).arg(conninfo);
        command.env("PGPASSWORD", &self.superuser.password);
        command.env("PGOPTIONS", dialect::login_options(binaries.major, &session_options(true)));
        Ok(command)
    }
}

/// The databases of the server at the other end.
pub(super) async fn databases(session: &Connection) -> Result<Vec<LiveDatabase>, TaskError> {
    let mut databases = Vec::new();
    for row in session.rows(DATABASES).await? {
        let oid = row.number(0).unwrap_or_default();
        databases.push(LiveDatabase { oid, name: row.text(1).to_owned(), is_pinned: row.flag(2) });
    }
    Ok(databases)
}
