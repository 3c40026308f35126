//! One session on a server.

use super::{Endpoint, Row, SESSION, Security, SqlError, transport, within};
use driver_core::credentials::Credentials;
use driver_core::socket::SocketPath;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use std::time::Duration;

/// The deadline of a statement that takes as long as the data demands.
pub(crate) const UNLIMITED: Duration = Duration::from_secs(365 * 24 * 3600);

const OPEN_WITHIN: Duration = Duration::from_secs(5);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const CLOSE_WITHIN: Duration = Duration::from_secs(1);
/// Finds a peer that has lost its power while a statement without a deadline runs.
const KEEPALIVE: Duration = Duration::from_secs(30);
/// The protocol's limit. Naming it saves a query at each login.
const LARGEST_PACKET: usize = 1 << 30;
/// The pilots know threads and their states by name. The variable is deprecated, so a server may lack it.
const CURRENT_TERMS: &str = "SET SESSION terminology_use_previous = 'NONE'";
const UNKNOWN_VARIABLE: u16 = 1193;
/// What refuses a login after the password has matched: the account's limits, its expiry, `offline_mode`, and its lock.
const AFTER_PASSWORD: [u16; 5] = [1203, 1226, 1862, 3032, 3118];

/// A session. After a lost connection, a passed deadline or a cancelled call, every further statement fails.
#[derive(Debug)]
pub(crate) struct Connection {
    /// Taken while a statement runs, so that cancelling it closes the socket.
    session: Option<Conn>,
    id: u32,
    deadline: Duration,
}

impl Connection {
    /// Connects and logs in, within five seconds. Each statement then has ten.
    ///
    /// # Errors
    /// If the server cannot be reached, or refuses the login.
    pub(crate) async fn open(endpoint: &Endpoint, user: &Credentials, security: &Security) -> Result<Self, SqlError> {
        let (options, _socket) = login(endpoint, user, security)?;
        let opening = async {
            let mut session = Conn::new(options.init(vec![SESSION])).await?;
            match session.query_drop(CURRENT_TERMS).await.map_err(SqlError::from) {
                Err(error) if error.code() != Some(UNKNOWN_VARIABLE) => Err(error),
                Ok(()) | Err(_) => Ok(session),
            }
        };
        let session = within(OPEN_WITHIN, opening).await?;
        Ok(Self { id: session.id(), session: Some(session), deadline: ANSWER_WITHIN })
    }

    /// Connects to the source of an import. Its statements have no deadline.
    pub(crate) async fn to_source(options: OptsBuilder) -> Result<Self, SqlError> {
        let options =
            options.tcp_keepalive(Some(KEEPALIVE)).max_allowed_packet(Some(LARGEST_PACKET)).wait_timeout(Some(0));
        let session = within(ANSWER_WITHIN, async { Ok(Conn::new(options).await?) }).await?;
        Ok(Self { id: session.id(), session: Some(session), deadline: UNLIMITED })
    }

    /// Whether the account has this password, even if it may not log in now. No statement is sent.
    pub(crate) async fn has_password(endpoint: &Endpoint, user: &Credentials) -> Result<bool, SqlError> {
        let (options, _socket) = login(endpoint, user, &Security::Plain)?;
        let attempt = async {
            match Conn::new(options).await {
                Ok(session) => {
                    // `init_connect` may have ended the session already.
                    let _ = session.disconnect().await;
                    Ok(true)
                }
                Err(mysql_async::Error::Server(refusal)) if AFTER_PASSWORD.contains(&refusal.code) => Ok(true),
                Err(error) => Err(SqlError::from(error)),
            }
        };
        match within(OPEN_WITHIN, attempt).await {
            Err(SqlError::Denied(_)) => Ok(false),
            result => result,
        }
    }

    /// The session's ID in the server's process list.
    pub(crate) fn id(&self) -> u32 {
        self.id
    }

    /// Sets how long each further statement may take.
    pub(crate) fn set_deadline(&mut self, deadline: Duration) {
        self.deadline = deadline;
    }

    /// Whether the connection is known to be of no more use.
    pub(crate) fn is_broken(&self) -> bool {
        self.session.is_none()
    }

    /// Runs one statement, and returns its rows.
    ///
    /// # Errors
    /// If the server refuses it, or does not answer.
    pub(crate) async fn rows(&mut self, statement: &str) -> Result<Vec<Row>, SqlError> {
        self.send(statement.as_bytes()).await
    }

    async fn send(&mut self, statement: &[u8]) -> Result<Vec<Row>, SqlError> {
        let closed = || SqlError::Unreachable("the connection is closed".to_owned());
        let mut session = self.session.take().ok_or_else(closed)?;
        let query = session.query::<mysql_async::Row, _>(statement.to_vec());
        let result = within(self.deadline, async { query.await.map_err(SqlError::from) }).await;
        if !matches!(result, Err(SqlError::Unreachable(_) | SqlError::TimedOut)) {
            self.session = Some(session);
        }
        Ok(result?.iter().map(Row::new).collect())
    }

    /// Runs one statement.
    pub(crate) async fn execute(&mut self, statement: &str) -> Result<(), SqlError> {
        self.rows(statement).await.map(drop)
    }

    /// Runs one statement that need not be UTF-8.
    pub(crate) async fn execute_bytes(&mut self, statement: &[u8]) -> Result<(), SqlError> {
        self.send(statement).await.map(drop)
    }

    /// The first row of a query.
    pub(crate) async fn row(&mut self, query: &str) -> Result<Option<Row>, SqlError> {
        Ok(self.rows(query).await?.into_iter().next())
    }

    /// The first value of a query. `None` if it is NULL, or there is no row.
    pub(crate) async fn value(&mut self, query: &str) -> Result<Option<String>, SqlError> {
        Ok(self.row(query).await?.and_then(|row| row.get(0).map(str::to_owned)))
    }

    /// The first row of a result of any size. The server refuses a text that is not a single statement.
    pub(crate) async fn first_of_one(&mut self, query: &str) -> Result<Option<Row>, SqlError> {
        let session = self.session()?;
        let statement = session.prep(query.to_owned()).await?;
        session.close(statement).await?;
        let first = session.query_first::<mysql_async::Row, _>(query.to_owned()).await?;
        Ok(first.as_ref().map(Row::new))
    }

    /// The session itself, to read a result that is too large to hold. Its statements have no deadline.
    pub(crate) fn session(&mut self) -> Result<&mut Conn, SqlError> {
        self.session.as_mut().ok_or_else(|| SqlError::Unreachable("the connection is closed".to_owned()))
    }

    /// Ends the session, so that the server does not count it as aborted.
    pub(crate) async fn close(self) {
        if let Some(session) = self.session {
            // The socket is closed either way.
            let _ = tokio::time::timeout(CLOSE_WITHIN, session.disconnect()).await;
        }
    }
}

/// The options for a login, and what must be kept until the connection is open.
fn login(
    endpoint: &Endpoint,
    user: &Credentials,
    security: &Security,
) -> Result<(OptsBuilder, Option<SocketPath>), SqlError> {
    let (options, socket) = transport::options(endpoint, security)?;
    let options = options
        .user(Some(user.username.clone()))
        .pass(Some(user.password.clone()))
        .tcp_keepalive(Some(KEEPALIVE))
        .max_allowed_packet(Some(LARGEST_PACKET))
        .wait_timeout(Some(0))
        .stmt_cache_size(0_usize);
    Ok((options, socket))
}
