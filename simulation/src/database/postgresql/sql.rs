//! A client on tokio-postgres, which finds the primary through a multi-host connection string.

use crate::sandbox::client::WriterSettings;
use crate::scenario::sandbox::{StoryError, failed};
use rustls::ClientConfig;
use std::error::Error;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::{AsyncMessage, Client, NoTls, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The limit of a statement whose duration does not matter.
pub(super) const PATIENT: Duration = Duration::from_secs(30);
/// The database that every server has.
pub(super) const MAINTENANCE_DATABASE: &str = "postgres";
/// The library's `connect_timeout` ends with the TCP handshake, which a frozen server's kernel still completes.
const LOGIN_WITHIN: Duration = Duration::from_secs(4);
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The rows of a result, as text. NULL is the empty text.
pub(super) type Rows = Vec<Vec<String>>;

/// Why a statement has no result.
#[derive(Debug, thiserror::Error)]
pub(super) enum SqlError {
    /// It was never sent.
    #[error("no connection: {0}")]
    NotSent(String),
    #[error("{message} (SQLSTATE {})", state.code())]
    Server { state: SqlState, message: String },
    /// It may have taken effect, or may do so later.
    #[error("{0}")]
    Unknown(String),
}

impl SqlError {
    pub(super) fn is(&self, expected: &SqlState) -> bool {
        matches!(self, Self::Server { state, .. } if state == expected)
    }

    /// The server's error, or else `other` with the cause.
    fn new(error: &tokio_postgres::Error, other: fn(String) -> Self) -> Self {
        if let Some(reported) = error.as_db_error() {
            return Self::Server { state: reported.code().clone(), message: reported.message().to_owned() };
        }
        match error.source() {
            Some(cause) => other(format!("{error}: {cause}")),
            None => other(error.to_string()),
        }
    }
}

impl From<SqlError> for StoryError {
    fn from(error: SqlError) -> Self {
        failed(error)
    }
}

/// Where a client connects, and as which user.
#[derive(Debug, Clone)]
pub(super) struct Target {
    hosts: Vec<SocketAddr>,
    needs_primary: bool,
    database: String,
    settings: WriterSettings,
}

impl Target {
    /// The first of these members that accepts writes.
    pub(super) fn primary(hosts: &[SocketAddr], settings: &WriterSettings) -> Self {
        let database = MAINTENANCE_DATABASE.to_owned();
        Self { hosts: hosts.to_vec(), needs_primary: true, database, settings: settings.clone() }
    }

    pub(super) fn member(host: SocketAddr, settings: &WriterSettings) -> Self {
        Self { needs_primary: false, ..Self::primary(&[host], settings) }
    }

    pub(super) fn in_database(self, database: &str) -> Self {
        Self { database: database.to_owned(), ..self }
    }

    /// The keywords that libpq and tokio-postgres share. The password and TLS are left out.
    pub(super) fn connection_string(&self) -> String {
        let addresses = self.list(|host| host.ip().to_string());
        let names = match &self.settings.tls {
            Some(tls) => self.list(|_| tls.server.clone()),
            None => addresses.clone(),
        };
        let ports = self.list(|host| host.port().to_string());
        let user = keyword_value(self.settings.role.as_ref().map_or("", |(user, _)| user));
        let database = keyword_value(&self.database);
        let attributes = if self.needs_primary { "read-write" } else { "any" };
        format!(
            "host={names} hostaddr={addresses} port={ports} user={user} dbname={database} connect_timeout=2 \
             target_session_attrs={attributes}"
        )
    }

    fn list(&self, item: impl Fn(&SocketAddr) -> String) -> String {
        let items: Vec<String> = self.hosts.iter().map(item).collect();
        items.join(",")
    }

    pub(super) fn password(&self) -> &str {
        self.settings.role.as_ref().map_or("", |(_, password)| password)
    }

    pub(super) fn has_tls(&self) -> bool {
        self.settings.tls.is_some()
    }

    /// Tries each host once, in order.
    pub(super) async fn open(&self) -> Result<Session, SqlError> {
        let late = |_| SqlError::NotSent(format!("no login within {} s", LOGIN_WITHIN.as_secs()));
        timeout(LOGIN_WITHIN, self.log_in()).await.map_err(late)?
    }

    /// As [`Self::open`], without a limit.
    pub(super) async fn log_in(&self) -> Result<Session, SqlError> {
        if self.hosts.is_empty() {
            return Err(SqlError::NotSent("no member has an address".to_owned()));
        }
        let text = format!("{} password={}", self.connection_string(), keyword_value(self.password()));
        let session = match &self.settings.tls {
            Some(tls) => {
                let (connector, _) = tls.connector().map_err(SqlError::NotSent)?;
                let tls = MakeRustlsConnect::new(ClientConfig::clone(connector.config()));
                tokio_postgres::connect(&format!("{text} sslmode=require"), tls).await.map(Session::new)
            }
            None => tokio_postgres::connect(&text, NoTls).await.map(Session::new),
        };
        session.map_err(|error| SqlError::new(&error, SqlError::NotSent))
    }

    /// A client that connects when it is used, and again after a failure.
    pub(super) fn client(self) -> Connection {
        Connection { target: self, session: Mutex::default() }
    }
}

/// One connection to one server.
pub(super) struct Session {
    client: Client,
    warnings: Arc<AtomicU64>,
    reader: JoinHandle<()>,
}

impl Session {
    fn new<S, T>((client, mut connection): (Client, tokio_postgres::Connection<S, T>)) -> Self
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
        T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let warnings = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&warnings);
        let reader = tokio::spawn(async move {
            while let Some(Ok(message)) = poll_fn(|context| connection.poll_message(context)).await {
                if let AsyncMessage::Notice(notice) = message
                    && notice.parsed_severity() == Some(Severity::Warning)
                {
                    tracing::debug!(warning = notice.message(), "the server sent a warning");
                    counter.fetch_add(1, Ordering::SeqCst);
                }
            }
        });
        Self { client, warnings, reader }
    }

    /// Runs the statements as one transaction, and returns the rows of the last query.
    ///
    /// A warning is a failure, because a commit whose wait for the standbys was cancelled reports success with one.
    pub(super) async fn run(&self, sql: &str, limit: Duration) -> Result<Rows, SqlError> {
        if self.client.is_closed() {
            return Err(SqlError::NotSent("the server has closed it".to_owned()));
        }
        let warnings = self.warnings.load(Ordering::SeqCst);
        let late = |_| SqlError::Unknown(format!("no answer within {} s", limit.as_secs()));
        let answer = timeout(limit, self.client.simple_query(sql)).await.map_err(late)?;
        let messages = answer.map_err(|error| SqlError::new(&error, SqlError::Unknown))?;
        if self.warnings.load(Ordering::SeqCst) != warnings {
            return Err(SqlError::Unknown("the server answered with a warning".to_owned()));
        }
        let mut rows = Rows::new();
        for message in messages {
            if let SimpleQueryMessage::RowDescription(_) = message {
                rows.clear();
            } else if let SimpleQueryMessage::Row(row) = message {
                rows.push((0..row.len()).map(|column| row.get(column).unwrap_or_default().to_owned()).collect());
            }
        }
        Ok(rows)
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // The library would keep the socket open until every statement has been answered.
        self.reader.abort();
    }
}

/// A client that follows failovers. It never repeats a statement.
pub(super) struct Connection {
    target: Target,
    session: Mutex<Option<Arc<Session>>>,
}

impl Connection {
    /// As [`Session::run`]. The limit applies to connecting, and again to the statements.
    pub(super) async fn run(&self, sql: &str, limit: Duration) -> Result<Rows, SqlError> {
        let session = self.session(Instant::now() + limit).await?;
        let result = session.run(sql, limit).await;
        if result.is_err() {
            self.session.lock().await.take_if(|current| Arc::ptr_eq(current, &session));
        }
        result
    }

    async fn session(&self, deadline: Instant) -> Result<Arc<Session>, SqlError> {
        let mut current = self.session.lock().await;
        if let Some(session) = current.as_ref().filter(|session| !session.client.is_closed()) {
            return Ok(Arc::clone(session));
        }
        let mut target = self.target.clone();
        let mut last = SqlError::NotSent("another statement has used up the time to connect".to_owned());
        while Instant::now() < deadline {
            // A frozen host holds up those after it, so each attempt has another order.
            let first = rand::random_range(0..target.hosts.len().max(1));
            target.hosts.rotate_left(first);
            match target.open().await {
                Ok(session) => return Ok(Arc::clone(current.insert(Arc::new(session)))),
                Err(error) if target.needs_primary => last = error,
                Err(error) => return Err(error),
            }
            sleep(RETRY_AFTER).await;
        }
        Err(last)
    }

    pub(super) async fn execute(&self, sql: &str) -> Result<(), StoryError> {
        self.column(sql).await.map(drop)
    }

    /// The first value of each row.
    pub(super) async fn column(&self, sql: &str) -> Result<Vec<String>, StoryError> {
        let rows = self.run(sql, PATIENT).await.map_err(|error| failed(format!("`{sql}` failed: {error}")))?;
        Ok(rows.into_iter().filter_map(|row| row.into_iter().next()).collect())
    }

    /// The first value, or the empty text.
    pub(super) async fn text(&self, sql: &str) -> Result<String, StoryError> {
        Ok(self.column(sql).await?.into_iter().next().unwrap_or_default())
    }

    /// Checks the first value.
    pub(super) async fn must_return(&self, sql: &str, expected: &str) -> Result<(), StoryError> {
        let found = self.text(sql).await?;
        if found == expected {
            return Ok(());
        }
        Err(failed(format!("`{sql}` on {:?} returned {found:?} instead of {expected:?}", self.target.hosts)))
    }
}

/// The first value of a result, or the empty text.
pub(super) fn first(rows: &Rows) -> &str {
    rows.first().and_then(|row| row.first()).map_or("", String::as_str)
}

pub(super) fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn keyword_value(value: &str) -> String {
    format!("'{}'", value.replace('\\', r"\\").replace('\'', r"\'"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio_postgres::config::TargetSessionAttrs;

    #[test]
    fn connection_string_lists_every_member_and_keeps_names() {
        let hosts = [1, 2].map(|last| SocketAddr::from(([127, 70, 0, last], 5432)));
        let role = Some((r"it's \ me".to_owned(), String::new()));
        let target = Target::primary(&hosts, &WriterSettings { role, ..WriterSettings::default() });
        let parsed: tokio_postgres::Config = target.in_database("a b").connection_string().parse().unwrap();
        assert_eq!(parsed.get_hostaddrs(), hosts.map(|host| host.ip()));
        assert_eq!(parsed.get_user(), Some(r"it's \ me"));
        assert_eq!(parsed.get_dbname(), Some("a b"));
        assert_eq!(parsed.get_target_session_attrs(), TargetSessionAttrs::ReadWrite);
    }
}
