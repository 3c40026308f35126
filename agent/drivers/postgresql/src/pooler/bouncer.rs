//! The PgBouncer process, and its files.

use super::{Mode, Pooler};
use crate::access::PRIVATE;
use crate::container::{TaskError, failed};
use crate::sql::{SqlError, within};
use bootstrap::access::{POOLER_READ_PORT, PoolerLogins};
use bootstrap::database::postgresql::PORT;
use bootstrap::pod::RUN_AT;
use driver_core::volume::Volume;
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio_postgres::{NoTls, SimpleQueryMessage, SimpleQueryRow};

const PROGRAM: &str = "pgbouncer";
/// The last known primary may have returned as a standby, which would refuse writes with an error that no client retries.
const ONLY_ON_PRIMARY: &str = "SELECT pg_terminate_backend(pg_backend_pid()) WHERE pg_is_in_recovery()";
const ANSWER_WITHIN: Duration = Duration::from_secs(15);
const COMMAND_WITHIN: Duration = Duration::from_secs(5);
const LOGINS_WITHIN: Duration = Duration::from_secs(1);
const LOGINS_POLL_EVERY: Duration = Duration::from_millis(10);

/// One of a pod's two processes. They are separate, so that reads go on while writes are paused.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) enum Side {
    #[default]
    Writes,
    Reads,
}

impl Side {
    fn port(self) -> u16 {
        match self {
            Self::Writes => PORT,
            Self::Reads => POOLER_READ_PORT,
        }
    }

    /// The files of its settings and of its users.
    fn files(self) -> [&'static str; 2] {
        match self {
            Self::Writes => ["pgbouncer.ini", "users.txt"],
            Self::Reads => ["reads.ini", "read-users.txt"],
        }
    }

    pub(super) async fn has_clients(self) -> bool {
        // One is the console's own.
        within(COMMAND_WITHIN, self.console("SHOW CLIENTS")).await.is_ok_and(|rows| rows.len() > 1)
    }

    pub(super) async fn has_servers(self) -> bool {
        within(COMMAND_WITHIN, self.console("SHOW SERVERS")).await.is_ok_and(|rows| !rows.is_empty())
    }

    /// Afterwards, none of its present connections to a server gets another transaction.
    pub(super) async fn reconnect(self) -> Result<(), SqlError> {
        self.await_logins().await;
        within(COMMAND_WITHIN, self.console("RECONNECT")).await.map(drop)
    }

    /// `RECONNECT` and `PAUSE` end a login that is under way. PgBouncer takes that for an outage, and refuses clients for a second.
    async fn await_logins(self) {
        let is_logging_in = |pool: &SimpleQueryRow| pool.try_get("sv_login").is_ok_and(|count| count != Some("0"));
        let finished = async {
            while self.console("SHOW POOLS").await.is_ok_and(|pools| pools.iter().any(is_logging_in)) {
                tokio::time::sleep(LOGINS_POLL_EVERY).await;
            }
        };
        let _ = tokio::time::timeout(LOGINS_WITHIN, finished).await;
    }

    /// Runs a command of the admin console, which admits the process's own user on its socket.
    async fn console(self, command: &str) -> Result<Vec<SimpleQueryRow>, SqlError> {
        let mut config = tokio_postgres::Config::new();
        config.host_path(RUN_AT).port(self.port()).user(PROGRAM).dbname(PROGRAM);
        let (client, transport) = config.connect(NoTls).await?;
        tokio::spawn(transport);
        let messages = client.simple_query(command).await?;
        let row = |message| if let SimpleQueryMessage::Row(row) = message { Some(row) } else { None };
        Ok(messages.into_iter().filter_map(row).collect())
    }
}

/// It starts with its first configuration, so the port for writes opens only when it has a primary.
#[derive(Default)]
pub(super) struct Bouncer {
    side: Side,
    child: Option<Child>,
    /// The contents of its files and certificates, as it has loaded them.
    loaded: Vec<String>,
    is_paused: bool,
    has_prepared_statements: bool,
}

impl Bouncer {
    pub(super) async fn new(mode: Mode) -> Result<Self, TaskError> {
        let output = Command::new(PROGRAM).arg("--version").output().await;
        let output = output.map_err(failed("run", Path::new(PROGRAM)))?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let name = printed.lines().next().unwrap_or(PROGRAM);
        let has_prepared_statements = version(name).is_some_and(|version| version >= (1, 21));
        if !has_prepared_statements && mode == Mode::Transaction {
            tracing::warn!(
                "{name} cannot pool prepared statements, which most drivers use: set `pooler.image` to one with 1.21 or \
                 later, or `pooler.mode` to `session`"
            );
        }
        Ok(Self { has_prepared_statements, ..Self::default() })
    }

    pub(super) fn for_reads(&self) -> Self {
        Self { side: Side::Reads, has_prepared_statements: self.has_prepared_statements, ..Self::default() }
    }

    /// Starts it, or has it reload what has changed. It connects to `host`.
    pub(super) async fn configure(
        &mut self,
        pooler: &Pooler,
        host: &str,
        logins: &PoolerLogins,
    ) -> Result<(), TaskError> {
        if let Some(Ok(Some(status))) = self.child.as_mut().map(Child::try_wait) {
            return Err(TaskError::Refused(format!("{PROGRAM} has ended with {status}")));
        }
        if self.child.is_some() && tokio::time::timeout(ANSWER_WITHIN, self.side.console("SHOW VERSION")).await.is_err()
        {
            return Err(TaskError::Refused(format!("{PROGRAM} has not answered for {} s", ANSWER_WITHIN.as_secs())));
        }
        let mut settings = settings(pooler, self.side, host, logins);
        if self.has_prepared_statements {
            // This is the default only from 1.24.
            settings.push_str("max_prepared_statements = 200\n");
        }
        let mut contents = vec![settings, users(logins)];
        for name in ["tls.crt", "ca.crt"] {
            contents.extend(pooler.tls.as_ref().and_then(|secret| std::fs::read_to_string(secret.join(name)).ok()));
        }
        if contents == self.loaded {
            return Ok(());
        }
        let directory = Path::new(RUN_AT);
        let files = self.side.files();
        for (name, text) in files.into_iter().zip(&contents) {
            Volume::new(directory)
                .replace(&directory.join(name), text.as_bytes(), PRIVATE)
                .map_err(failed("write to", directory))?;
        }
        if self.child.is_some() {
            within(COMMAND_WITHIN, self.side.console("RELOAD")).await?;
        } else {
            let spawned = Command::new(PROGRAM).arg(directory.join(files[0])).kill_on_drop(true).spawn();
            self.child = Some(spawned.map_err(failed("run", Path::new(PROGRAM)))?);
        }
        self.loaded = contents;
        Ok(())
    }

    /// Holds new transactions back, and returns when the open ones have ended.
    pub(super) async fn pause(&mut self) -> Result<(), SqlError> {
        if !self.is_paused {
            self.side.await_logins().await;
        }
        self.is_paused = true;
        self.side.console("PAUSE").await.map(drop)
    }

    pub(super) fn resume(&mut self) {
        if std::mem::take(&mut self.is_paused) {
            self.signal(Signal::USR2);
        }
    }

    /// Lets the open transactions end.
    pub(super) async fn stop(mut self) {
        self.signal(Signal::INT);
        if let Some(child) = &mut self.child {
            drop(child.wait().await);
        }
    }

    fn signal(&self, signal: Signal) {
        let pid = self.child.as_ref().and_then(|child| Pid::from_raw(child.id()?.cast_signed()));
        if let Some(Err(error)) = pid.map(|pid| kill_process(pid, signal)) {
            tracing::warn!(%error, "cannot signal {PROGRAM}");
        }
    }
}

/// The major and minor version in a line such as `PgBouncer 1.24.1`.
fn version(line: &str) -> Option<(u32, u32)> {
    let mut numbers = line.split_whitespace().nth(1)?.split('.');
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

fn settings(pooler: &Pooler, side: Side, host: &str, logins: &PoolerLogins) -> String {
    let Pooler { pool_size, max_clients, .. } = pooler;
    let databases: BTreeSet<&String> = logins.values().map(|login| &login.database).collect();
    // One user's slow queries must not take all connections from the others.
    let per_user = if databases.len() < logins.len() { pool_size.div_ceil(2) } else { *pool_size };
    let mode = match pooler.mode {
        Mode::Transaction => "transaction",
        Mode::Session => "session",
    };
    let (connection, verification) = match side {
        // The pooler's own session has verified the name of the server at this address.
        Side::Writes => (format!("connect_query='{ONLY_ON_PRIMARY}'"), "verify-ca"),
        Side::Reads => (String::new(), "verify-full"),
    };
    let port = side.port();
    let [_, users] = side.files();
    let mut text = format!(
        "[databases]\n\
         * = host={host} port={PORT} {connection}\n\
         [pgbouncer]\n\
         listen_addr = *\n\
         listen_port = {port}\n\
         unix_socket_dir = {RUN_AT}\n\
         auth_type = scram-sha-256\n\
         auth_file = {RUN_AT}/{users}\n\
         pool_mode = {mode}\n\
         default_pool_size = {per_user}\n\
         max_db_connections = {pool_size}\n\
         max_client_conn = {max_clients}\n\
         ignore_startup_parameters = extra_float_digits\n\
         server_connect_timeout = 3\n\
         server_login_retry = 1\n\
         tcp_user_timeout = 15000\n\
         tcp_keepidle = 5\n\
         tcp_keepintvl = 3\n\
         log_connections = 0\n\
         log_disconnections = 0\n"
    );
    if side == Side::Reads {
        // An open connection does not follow the Service, which gains new replicas and drops those that lag.
        text.push_str("server_lifetime = 60\n");
    }
    if let Some(secret) = pooler.tls.as_deref().map(Path::display) {
        text.push_str(&format!(
            "client_tls_sslmode = {}\n\
             client_tls_cert_file = {secret}/tls.crt\n\
             client_tls_key_file = {secret}/tls.key\n\
             client_tls_ca_file = {secret}/ca.crt\n\
             server_tls_sslmode = {verification}\n\
             server_tls_ca_file = {secret}/ca.crt\n",
            if pooler.require_tls { "require" } else { "allow" }
        ));
    }
    text
}

/// A user with the console's name would get to use it.
fn users(logins: &PoolerLogins) -> String {
    let quoted = |text: &str| format!("\"{}\"", text.replace('"', "\"\""));
    let admitted = logins.iter().filter(|(name, _)| *name != PROGRAM);
    admitted.map(|(name, login)| format!("{} {}\n", quoted(name), quoted(&login.password))).collect::<Vec<_>>().concat()
}
