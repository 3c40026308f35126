//! HTTP/1 to one port of a member.

use driver_core::http1;
use driver_core::server_text::withhold;
use driver_core::tls::connect::{Connected, connect};
use driver_core::tls::mounted::Mounted;
use hyper::body::Bytes;
use hyper::{Method, Request, StatusCode, Uri, header};
use std::fmt::Display;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The longest response that is read whole, in bytes. The metrics have about 200 kB.
const LONGEST: usize = 8 << 20;

/// Why a request has no usable answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApiError {
    #[error("cannot reach etcd: {0}")]
    Unreachable(String),
    #[error("etcd did not answer in time")]
    TimedOut,
    /// The pilot's Secrets are unusable, or etcd does not accept them.
    #[error("{0}")]
    Denied(String),
    #[error("etcd answered: {}", withhold(.0))]
    Refused(String),
    #[error("cannot parse etcd's answer to {0}")]
    Unreadable(&'static str),
    /// A procedure allows no call.
    #[error("{0}")]
    Unsafe(String),
}

impl ApiError {
    /// Whether etcd refused with a message that contains these words.
    pub(crate) fn says(&self, words: &str) -> bool {
        matches!(self, Self::Refused(message) if message.contains(words))
    }
}

pub(crate) fn unreachable(error: impl Display) -> ApiError {
    ApiError::Unreachable(error.to_string())
}

/// Runs requests with a time limit.
pub(crate) async fn within<T>(limit: Duration, work: impl Future<Output = Result<T, ApiError>>) -> Result<T, ApiError> {
    tokio::time::timeout(limit, work).await.unwrap_or(Err(ApiError::TimedOut))
}

/// The address of the host and port in a member's URL.
pub(crate) async fn resolve(url: &str) -> Result<SocketAddr, ApiError> {
    let uri: Uri = url.parse().map_err(unreachable)?;
    let authority = uri.authority().ok_or_else(|| unreachable("a member's URL has no host"))?;
    let mut addresses = tokio::net::lookup_host(authority.as_str()).await.map_err(unreachable)?;
    addresses.next().ok_or_else(|| unreachable(format!("{authority} has no address")))
}

/// Keeps its connection between requests. It has no timeouts: callers use [`within`].
pub(crate) struct Connection {
    address: SocketAddr,
    /// The mounted Secret with the port's certificate.
    tls: Option<PathBuf>,
    /// Taken for the duration of a request, so that an abandoned request closes the connection.
    sender: Option<http1::Connection>,
}

impl Connection {
    pub(crate) fn new(address: SocketAddr, tls: Option<PathBuf>) -> Self {
        Self { address, tls, sender: None }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// The body of a successful GET.
    pub(crate) async fn get(&mut self, path: &'static str) -> Result<Bytes, ApiError> {
        let (status, body) = self.exchange(Method::GET, path, None, String::new()).await?;
        if status.is_success() { Ok(body) } else { Err(ApiError::Refused(format!("{status} for {path}"))) }
    }

    /// Sends one request, exactly once, and reads the whole response.
    pub(crate) async fn exchange(
        &mut self,
        method: Method,
        path: &str,
        token: Option<&str>,
        body: String,
    ) -> Result<(StatusCode, Bytes), ApiError> {
        let mut request = Request::builder().method(method).uri(path).header(header::HOST, self.address.to_string());
        if let Some(token) = token {
            request = request.header(header::AUTHORIZATION, token);
        }
        let request = request.body(body).map_err(unreachable)?;
        let mut sender = match self.sender.take().filter(http1::Connection::is_open) {
            Some(sender) => sender,
            None => self.connect().await?,
        };
        let response = sender.exchange(request, LONGEST).await.map_err(unreachable)?;
        self.sender = Some(sender);
        Ok(response)
    }

    pub(crate) fn tls(&self) -> Option<&Path> {
        self.tls.as_deref()
    }

    async fn connect(&self) -> Result<http1::Connection, ApiError> {
        let Some(secret) = &self.tls else {
            return http1::Connection::plain(self.address).await.map_err(unreachable);
        };
        let secret = Mounted::read(secret).map_err(|error| ApiError::Denied(error.to_string()))?;
        match connect(self.address, &secret).await.map_err(unreachable)? {
            Connected::Encrypted(stream) => http1::Connection::encrypted(stream).await.map_err(unreachable),
            Connected::NotTls => Err(unreachable(format!("{} does not use TLS", self.address))),
        }
    }
}
