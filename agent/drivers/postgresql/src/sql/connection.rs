//! One session.

use super::{Row, SqlError, within};
use driver_core::import;
use driver_core::server_text::withhold;
use driver_core::socket::SocketPath;
use driver_core::tls::connect;
use driver_core::tls::mounted::Mounted;
use futures_util::StreamExt;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::UnixStream;
use tokio::task::JoinHandle;
use tokio_postgres::config::SslMode;
use tokio_postgres::{AsyncMessage, Client, Config, NoTls, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The deadline of work that takes as long as the data is large.
pub(crate) const UNLIMITED: Duration = Duration::from_secs(365 * 24 * 3600);
const SOURCE_DEADLINE: Duration = Duration::from_secs(15);
const DEFAULT_DEADLINE: Duration = Duration::from_secs(5);
const CLOSE_WITHIN: Duration = Duration::from_millis(200);
/// So many warnings are kept until they are taken.
const MOST_WARNINGS: usize = 16;
/// Every transaction gets this warning near a wraparound. It says nothing about replication.
const WRAPAROUND_WARNING: &str = "must be vacuumed within";

/// These outrank whatever users have set for the server, a database or a role.
const SESSION: [&str; 16] = [
    "role=none",
    "synchronous_commit=on",
    "client_min_messages=warning",
    "search_path=pg_catalog",
    "statement_timeout=0",
    "lock_timeout=0",
    "transaction_timeout=0",
    "idle_session_timeout=0",
    "idle_in_transaction_session_timeout=0",
    "default_transaction_read_only=off",
    "default_transaction_isolation=read\\ committed",
    "DateStyle=ISO",
    "standard_conforming_strings=on",
    "quote_all_identifiers=off",
    "exit_on_error=off",
    "jit=off",
];
/// No user's trigger runs as a superuser, and neither heartbeats nor password hashes are logged.
const SUPERUSER_SESSION: [&str; 9] = [
    "event_triggers=off",
    "log_statement=none",
    "log_duration=off",
    "log_min_duration_statement=-1",
    "log_min_duration_sample=-1",
    "log_transaction_sample_rate=0",
    "log_min_error_statement=panic",
    "lc_messages=C",
    "temp_file_limit=-1",
];

/// Where a server listens.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Endpoint<'a> {
    /// A socket file.
    Unix(&'a Path),
    /// An address. With a mounted Secret, the server must have a certificate of its authority.
    Tcp { address: SocketAddr, tls: Option<&'a Path> },
}

/// As whom, and to which database.
#[derive(Clone, Copy)]
pub(crate) struct Login<'a> {
    pub(crate) user: &'a str,
    pub(crate) password: Option<&'a str>,
    pub(crate) database: &'a str,
    pub(crate) is_superuser: bool,
    pub(crate) major: u32,
}

/// A session that uses the simple protocol. Dropping it closes it.
pub(crate) struct Connection {
    client: Client,
    transport: JoinHandle<()>,
    warnings: Arc<Mutex<Vec<String>>>,
    deadline: Duration,
    /// The `EXECUTE` statement for each polled query.
    prepared: Mutex<BTreeMap<String, String>>,
    /// A `PREPARE` that has timed out may still take its name.
    next_name: AtomicU64,
}

/// The settings of the pilots' sessions, in the form of `PGOPTIONS`.
pub(crate) fn session_options(is_superuser: bool) -> String {
    let privileged: &[&str] = if is_superuser { &SUPERUSER_SESSION } else { &[] };
    let options: Vec<String> = SESSION.iter().chain(privileged).map(|setting| format!("-c {setting}")).collect();
    options.join(" ")
}

impl Login<'_> {
    fn config(self) -> Config {
        let mut config = Config::new();
        config.user(self.user).dbname(self.database).application_name("pilotmesh");
        // A missing library fails the login. The tools of a restore keep these, because a schema may need them.
        let mut options = format!("{} -c local_preload_libraries=", session_options(self.is_superuser));
        if self.is_superuser {
            options.push_str(" -c session_preload_libraries=");
        }
        config.options(crate::dialect::login_options(self.major, &options)).ssl_mode(SslMode::Disable);
        if let Some(password) = self.password {
            config.password(password);
        }
        config
    }
}

impl Connection {
    pub(crate) async fn open(endpoint: Endpoint<'_>, login: Login<'_>) -> Result<Self, SqlError> {
        let config = login.config();
        match endpoint {
            Endpoint::Unix(path) => within(DEFAULT_DEADLINE, Self::over_socket(config, path)).await,
            Endpoint::Tcp { address, tls } => within(DEFAULT_DEADLINE, Self::over_tcp(config, address, tls)).await,
        }
    }

    /// [`Self::open`] over TCP, without a deadline.
    pub(crate) async fn open_patiently(
        address: SocketAddr,
        tls: Option<&Path>,
        login: Login<'_>,
    ) -> Result<Self, SqlError> {
        Self::over_tcp(login.config(), address, tls).await
    }

    /// Connects to the source of an import. Its statements have no deadline.
    pub(crate) async fn to_source(source: &import::Source, database: &str, application: &str) -> import::Outcome<Self> {
        let mut config = Config::new();
        config.host(&source.host).port(source.port).user(&source.username).password(&source.password).dbname(database);
        config
            .application_name(application)
            .options(crate::dialect::login_options(crate::dialect::OLDEST, &session_options(false)));
        config.ssl_mode(if source.ssl_mode == import::SslMode::Disable { SslMode::Disable } else { SslMode::Require });
        config
            .keepalives_idle(SOURCE_DEADLINE)
            .keepalives_interval(SOURCE_DEADLINE)
            .tcp_user_timeout(4 * SOURCE_DEADLINE);
        let tls = MakeRustlsConnect::new(source.tls_config()?);
        let opening = within(SOURCE_DEADLINE, async { Ok(config.connect(tls).await?) });
        let (client, transport) = opening.await.map_err(|error| source.unreachable(error))?;
        let mut session = Self::new(client, transport);
        session.set_deadline(UNLIMITED);
        Ok(session)
    }

    /// Streams the output of a `COPY` here into one in another session.
    pub(crate) async fn copy_to(&self, read: &str, other: &Self, write: &str) -> Result<(), SqlError> {
        let rows = self.client.copy_out(read).await?;
        Ok(rows.forward(other.client.copy_in(write).await?).await?)
    }

    async fn over_socket(config: Config, path: &Path) -> Result<Self, SqlError> {
        let unreachable = |error: io::Error| SqlError::Unreachable(error.to_string());
        let socket = SocketPath::new(path).map_err(unreachable)?;
        let stream = UnixStream::connect(socket.text()).await.map_err(unreachable)?;
        let (client, transport) = config.connect_raw(stream, NoTls).await?;
        Self::begin(client, transport).await
    }

    async fn over_tcp(mut config: Config, address: SocketAddr, tls: Option<&Path>) -> Result<Self, SqlError> {
        config.host(address.ip().to_string()).hostaddr(address.ip()).port(address.port());
        let Some(secret) = tls else {
            let (client, transport) = config.connect(NoTls).await?;
            return Self::begin(client, transport).await;
        };
        let settings = Mounted::read(secret).and_then(|mounted| connect::config(&mounted));
        let settings = settings.map_err(|error| SqlError::Denied(error.to_string()))?;
        config.ssl_mode(SslMode::Require);
        let (client, transport) = config.connect(MakeRustlsConnect::new(settings)).await?;
        Self::begin(client, transport).await
    }

    /// A database in `SQL_ASCII` converts nothing, but would fail a whole query over one value that is not UTF-8.
    async fn begin<S, T>(client: Client, transport: tokio_postgres::Connection<S, T>) -> Result<Self, SqlError>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let has_any_bytes = transport.parameter("server_encoding") == Some("SQL_ASCII");
        let session = Self::new(client, transport);
        if has_any_bytes {
            session.client.batch_execute("SET client_encoding = 'SQL_ASCII'").await?;
        }
        Ok(session)
    }

    fn new<S, T>(client: Client, mut transport: tokio_postgres::Connection<S, T>) -> Self
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        // The warnings of the login, such as that of a changed collation, say nothing about a later statement.
        while let Poll::Ready(Some(Ok(_))) = transport.poll_message(&mut Context::from_waker(Waker::noop())) {}
        let warnings = Arc::new(Mutex::new(Vec::new()));
        let kept = Arc::clone(&warnings);
        // A notice is yielded before the answer that follows it is passed on.
        let transport = tokio::spawn(async move {
            while let Some(Ok(message)) = poll_fn(|context| transport.poll_message(context)).await {
                let AsyncMessage::Notice(notice) = message else { continue };
                let mut list = kept.lock().unwrap_or_else(PoisonError::into_inner);
                if list.len() < MOST_WARNINGS {
                    list.push(notice.message().to_owned());
                }
            }
        });
        Self {
            client,
            transport,
            warnings,
            deadline: DEFAULT_DEADLINE,
            prepared: Mutex::default(),
            next_name: AtomicU64::default(),
        }
    }

    /// How long each later call may take.
    pub(crate) fn set_deadline(&mut self, deadline: Duration) {
        self.deadline = deadline;
    }

    /// Runs statements. Several in one text are one transaction.
    pub(crate) async fn execute(&self, sql: &str) -> Result<(), SqlError> {
        self.rows(sql).await.map(drop)
    }

    /// Runs a text that the server refuses unless it is a single statement.
    pub(crate) async fn execute_one(&self, sql: &str) -> Result<(), SqlError> {
        within(self.deadline, async { self.client.execute(sql, &[]).await.map(drop).map_err(SqlError::from) }).await
    }

    pub(crate) async fn rows(&self, sql: &str) -> Result<Vec<Row>, SqlError> {
        let messages = within(self.deadline, async { self.client.simple_query(sql).await.map_err(SqlError::from) });
        let mut rows = Vec::new();
        for message in messages.await? {
            if let SimpleQueryMessage::Row(row) = message {
                rows.push(Row::new(&row));
            }
        }
        Ok(rows)
    }

    /// The first row, which must exist.
    pub(crate) async fn row(&self, sql: &str) -> Result<Row, SqlError> {
        let first = self.rows(sql).await?.into_iter().next();
        first.ok_or_else(|| SqlError::Unexpected("a query returned no row".to_owned()))
    }

    /// [`Self::rows`] for a single query that this session repeats unchanged.
    ///
    /// It is planned once, because planning a query of the system views costs more than running it.
    pub(crate) async fn poll_rows(&self, sql: &str) -> Result<Vec<Row>, SqlError> {
        let known = self.prepared.lock().unwrap_or_else(PoisonError::into_inner).get(sql).cloned();
        if let Some(statement) = known {
            return self.rows(&statement).await;
        }
        let name = format!("pilotmesh_{}", self.next_name.fetch_add(1, Ordering::Relaxed));
        let statement = format!("EXECUTE {name}");
        self.execute(&format!("PREPARE {name} AS {sql}")).await?;
        self.prepared.lock().unwrap_or_else(PoisonError::into_inner).insert(sql.to_owned(), statement.clone());
        self.rows(&statement).await
    }

    /// The first row of [`Self::poll_rows`], which must exist.
    pub(crate) async fn poll_row(&self, sql: &str) -> Result<Row, SqlError> {
        let first = self.poll_rows(sql).await?.into_iter().next();
        first.ok_or_else(|| SqlError::Unexpected("a query returned no row".to_owned()))
    }

    /// [`Self::row`] for a commit that standbys must acknowledge. A cancelled wait for them is only a warning.
    pub(crate) async fn committed_row(&self, sql: &str) -> Result<Row, SqlError> {
        self.take_warnings();
        let row = self.row(sql).await?;
        match self.take_warnings().into_iter().find(|text| !text.contains(WRAPAROUND_WARNING)) {
            Some(warning) => {
                Err(SqlError::Unexpected(format!("a commit ended with the warning: {}", withhold(warning))))
            }
            None => Ok(row),
        }
    }

    /// The warnings since the last call.
    pub(crate) fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut *self.warnings.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Says goodbye, without which a server with TLS logs an error.
    pub(crate) async fn close(mut self) {
        // The task sends the last message once the client is dropped.
        let transport = std::mem::replace(&mut self.transport, tokio::spawn(async {}));
        drop(self);
        let task = transport.abort_handle();
        if tokio::time::timeout(CLOSE_WITHIN, transport).await.is_err() {
            task.abort();
        }
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.client.is_closed()
    }
}

impl Drop for Connection {
    /// The task would wait for the answer of a server that hangs.
    fn drop(&mut self) {
        self.transport.abort();
    }
}
