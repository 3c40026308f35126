//! A client for etcd's JSON gateway. It shares no code with the driver.

use crate::database::ClientError;
use crate::sandbox::client::WriterSettings;
use base64::prelude::{BASE64_STANDARD, Engine};
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

pub(super) const PUT: &str = "/v3/kv/put";
pub(super) const RANGE: &str = "/v3/kv/range";
pub(super) const DELETE: &str = "/v3/kv/deleterange";
pub(super) const TRANSACTION: &str = "/v3/kv/txn";

/// The limit for requests that are not part of the steady load.
pub(super) const PATIENT: Duration = Duration::from_secs(30);
/// A member without a leader does not answer at all, so the first attempt is short. Each timeout doubles the limit.
const FIRST_ATTEMPT: Duration = Duration::from_millis(250);
/// Checking a password takes long, and a login that is cancelled costs the server as much as one that ends.
const LOGIN_WITHIN: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_millis(20);

type Connection = SendRequest<Full<Bytes>>;

#[derive(Debug, thiserror::Error)]
pub(super) enum GatewayError {
    #[error("no answer in time")]
    Timeout,
    #[error("{0}")]
    Transport(ClientError),
    #[error("{status}: {message}")]
    Refused { status: StatusCode, message: String },
}

/// Sends requests to one member until that fails, and then to the next.
pub(super) struct Gateway {
    members: Vec<SocketAddr>,
    settings: WriterSettings,
    /// The position in `members`, which wraps around.
    current: AtomicUsize,
    idle: Mutex<Vec<(SocketAddr, Connection)>>,
    token: Mutex<Option<String>>,
}

impl Gateway {
    /// A client with the user and certificates of these settings.
    pub(super) fn new(members: &[SocketAddr], settings: &WriterSettings) -> Self {
        Self {
            members: members.to_vec(),
            settings: settings.clone(),
            current: AtomicUsize::new(rand::random::<u8>().into()),
            idle: Mutex::default(),
            token: Mutex::default(),
        }
    }

    /// The same client with its token, after the members have got new addresses.
    pub(super) fn moved_to(self, members: &[SocketAddr]) -> Self {
        Self { members: members.to_vec(), ..self }
    }

    /// Repeats a request on one member after the other, until it succeeds or the time is over. It may take effect several times.
    pub(super) async fn ask(&self, path: &str, body: &Value, within: Duration) -> Result<Value, GatewayError> {
        let deadline = Instant::now() + within;
        let mut limit = FIRST_ATTEMPT;
        loop {
            match self.ask_once(path, body, limit.min(deadline.saturating_duration_since(Instant::now()))).await {
                Ok(answer) => return Ok(answer),
                Err(error) if Instant::now() + 2 * RETRY_AFTER >= deadline => return Err(error),
                Err(GatewayError::Timeout) => limit *= 2,
                Err(GatewayError::Transport(_) | GatewayError::Refused { .. }) => sleep(RETRY_AFTER).await,
            }
        }
    }

    /// Sends a request at most once.
    pub(super) async fn ask_once(&self, path: &str, body: &Value, within: Duration) -> Result<Value, GatewayError> {
        let (position, member) = self.member()?;
        let result = self.post(member, path, body, within).await;
        if result.is_err() {
            // Concurrent requests that fail on the same member move on by only one.
            self.current.fetch_max(position + 1, Ordering::Relaxed);
        }
        result
    }

    /// The version that all members have agreed on, such as `3.5.0`.
    pub(super) async fn cluster_version(&self) -> Result<String, GatewayError> {
        let (_, member) = self.member()?;
        let request = self.send(member, Method::GET, "/version", None, String::new());
        let versions = limited(PATIENT, request).await?;
        Ok(versions["etcdcluster"].as_str().unwrap_or_default().to_owned())
    }

    fn member(&self) -> Result<(usize, SocketAddr), GatewayError> {
        let position = self.current.load(Ordering::Relaxed);
        let index = position.checked_rem(self.members.len());
        let index = index.ok_or_else(|| GatewayError::Transport("no member is known".into()))?;
        Ok((position, self.members[index]))
    }

    async fn post(
        &self,
        member: SocketAddr,
        path: &str,
        body: &Value,
        within: Duration,
    ) -> Result<Value, GatewayError> {
        let token = limited(within.max(LOGIN_WITHIN), self.log_in(member)).await?;
        let result = limited(within, self.send(member, Method::POST, path, token.clone(), body.to_string())).await;
        // A token expires, and does not survive a restart, a restore or a change of the users.
        if let Err(GatewayError::Refused { message, .. }) = &result
            && message.contains("auth")
        {
            self.token.lock().await.take_if(|current| Some(&*current) == token.as_ref());
        }
        result
    }

    /// The token, if the client has a user.
    async fn log_in(&self, member: SocketAddr) -> Result<Option<String>, GatewayError> {
        let Some((name, password)) = &self.settings.role else { return Ok(None) };
        let mut token = self.token.lock().await;
        if token.is_none() {
            let body = json!({ "name": name, "password": password }).to_string();
            let answer = self.send(member, Method::POST, "/v3/auth/authenticate", None, body).await?;
            *token = answer["token"].as_str().map(str::to_owned);
        }
        Ok(token.clone())
    }

    async fn send(
        &self,
        member: SocketAddr,
        method: Method,
        path: &str,
        token: Option<String>,
        body: String,
    ) -> Result<Value, GatewayError> {
        let mut request = Request::builder().method(method).uri(path).header("host", member.to_string());
        if let Some(token) = token {
            request = request.header("authorization", token);
        }
        let request = request.body(Full::from(body)).map_err(|error| GatewayError::Transport(error.into()))?;
        let (status, bytes) = self.exchange(member, request).await.map_err(GatewayError::Transport)?;
        if !status.is_success() {
            return Err(GatewayError::Refused { status, message: String::from_utf8_lossy(&bytes).into_owned() });
        }
        serde_json::from_slice(&bytes).map_err(|error| GatewayError::Transport(error.into()))
    }

    async fn exchange(
        &self,
        member: SocketAddr,
        request: Request<Full<Bytes>>,
    ) -> Result<(StatusCode, Bytes), ClientError> {
        let mut connection = match self.take_idle(member).await {
            Some(connection) => connection,
            None => self.connect(member).await?,
        };
        connection.ready().await?;
        let response = connection.send_request(request).await?;
        let status = response.status();
        let bytes = response.into_body().collect().await?.to_bytes();
        self.idle.lock().await.push((member, connection));
        Ok((status, bytes))
    }

    async fn take_idle(&self, member: SocketAddr) -> Option<Connection> {
        let mut idle = self.idle.lock().await;
        idle.retain(|(address, connection)| *address == member && !connection.is_closed());
        idle.pop().map(|(_, connection)| connection)
    }

    async fn connect(&self, member: SocketAddr) -> Result<Connection, ClientError> {
        let stream = TcpStream::connect(member).await?;
        stream.set_nodelay(true)?;
        let Some(tls) = &self.settings.tls else { return speak_http(stream).await };
        let (connector, server) = tls.connector()?;
        speak_http(connector.connect(server, stream).await?).await
    }
}

async fn limited<T>(
    within: Duration,
    request: impl Future<Output = Result<T, GatewayError>>,
) -> Result<T, GatewayError> {
    timeout(within, request).await.unwrap_or(Err(GatewayError::Timeout))
}

async fn speak_http(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Result<Connection, ClientError> {
    let (sender, connection) = handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);
    Ok(sender)
}

/// A key or value as the gateway takes it.
pub(super) fn encode(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

/// A key or value of an answer.
pub(super) fn decode(field: &Value) -> Option<String> {
    String::from_utf8(BASE64_STANDARD.decode(field.as_str()?).ok()?).ok()
}

/// A number of an answer. The gateway sends it as a string, and leaves out a zero.
pub(super) fn number(field: &Value) -> u64 {
    field.as_str().and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// The body of a put.
pub(super) fn pair(key: &str, value: &str) -> Value {
    json!({ "key": encode(key), "value": encode(value) })
}

/// The range of one key.
pub(super) fn only(key: &str) -> Value {
    json!({ "key": encode(key) })
}

/// The range of the keys that begin with `DIRECTORY/`.
pub(super) fn below(directory: &str) -> Value {
    // `0` follows `/` in ASCII.
    json!({ "key": encode(&format!("{directory}/")), "range_end": encode(&format!("{directory}0")) })
}

/// The range of all keys.
pub(super) fn everything() -> Value {
    json!({ "key": encode("\0"), "range_end": encode("\0") })
}
