//! JSON over HTTP to the local server.

use base64::prelude::{BASE64_STANDARD, Engine};
use driver_core::credentials::Credentials;
use driver_core::http1;
use driver_core::server_text::withhold;
use driver_core::tls::connect::{Connected, connect};
use driver_core::tls::mounted::Mounted;
use hyper::body::Bytes;
use hyper::{Method, Request, StatusCode, header};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt::Display;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The longest response, in bytes. The routing table of 100,000 shard copies has about 10 MB.
const LONGEST: usize = 32 << 20;

/// Part of Elasticsearch's reason for a request that its license does not allow.
const NO_LICENSE: &str = "license is non-compliant";

/// How to reach a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Endpoint {
    pub(super) address: SocketAddr,
    /// The mounted Secret with the HTTP certificate.
    pub(super) tls: Option<PathBuf>,
    /// The mounted Secret with the pilot's user.
    pub(super) credentials: Option<PathBuf>,
}

/// Why a request has no usable answer.
#[derive(Debug, thiserror::Error)]
pub(super) enum ApiError {
    #[error("cannot reach the server: {0}")]
    Unreachable(String),
    #[error("the server did not answer in time")]
    TimedOut,
    #[error("the pilot cannot log in: {0}")]
    Denied(String),
    #[error("the server answered {status}: {}", withhold(.reason))]
    Status { status: StatusCode, reason: String },
    #[error("cannot parse the server's response to {path}: {}", withhold(.error))]
    Unreadable { path: String, error: serde_json::Error },
}

fn unreachable(error: impl Display) -> ApiError {
    ApiError::Unreachable(error.to_string())
}

fn denied(error: impl Display) -> ApiError {
    ApiError::Denied(error.to_string())
}

/// A client that keeps its connection between requests. It has no timeouts: callers drop the future.
pub(super) struct Client {
    endpoint: Endpoint,
    /// Takes the place of the endpoint's Secret.
    login: Option<Credentials>,
    /// Taken for the duration of a request, so that an abandoned request closes the connection.
    connection: Option<http1::Connection>,
}

impl ApiError {
    /// Whether OpenSearch's security plugin has not loaded its index yet.
    pub(super) fn is_security_pending(&self) -> bool {
        matches!(self, Self::Status { status: StatusCode::SERVICE_UNAVAILABLE, reason } if reason.contains("not initialized"))
    }

    /// Whether Elasticsearch withholds health and statistics because its license has expired.
    pub(super) fn is_license_expired(&self) -> bool {
        matches!(self, Self::Status { status: StatusCode::FORBIDDEN, reason } if reason.contains(NO_LICENSE))
    }
}

impl Client {
    pub(super) fn new(endpoint: Endpoint) -> Self {
        Self { endpoint, login: None, connection: None }
    }

    pub(super) fn with_login(endpoint: Endpoint, login: &Credentials) -> Self {
        Self { endpoint: Endpoint { credentials: None, ..endpoint }, login: Some(login.clone()), connection: None }
    }

    pub(super) async fn get<T: DeserializeOwned>(&mut self, path: &str) -> Result<T, ApiError> {
        self.ask(Method::GET, path, None).await
    }

    /// Sends one request and parses the response.
    pub(super) async fn ask<T: DeserializeOwned>(
        &mut self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T, ApiError> {
        let bytes = self.send(method, path, body).await?;
        let path = path.split('?').next().unwrap_or(path);
        serde_json::from_slice(&bytes).map_err(|error| ApiError::Unreadable { path: path.to_owned(), error })
    }

    /// Sends one request, exactly once.
    pub(super) async fn send(&mut self, method: Method, path: &str, body: Option<&Value>) -> Result<Bytes, ApiError> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, self.endpoint.address.to_string())
            .header(header::CONTENT_TYPE, "application/json");
        let mounted = self.endpoint.credentials.as_deref().map(Credentials::read).transpose().map_err(denied)?;
        if let Some(Credentials { username, password }) = mounted.as_ref().or(self.login.as_ref()) {
            let token = BASE64_STANDARD.encode(format!("{username}:{password}"));
            request = request.header(header::AUTHORIZATION, format!("Basic {token}"));
        }
        let request = request.body(body.map(Value::to_string).unwrap_or_default()).map_err(unreachable)?;
        let mut connection = match self.connection.take().filter(http1::Connection::is_open) {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        let (status, bytes) = connection.exchange(request, LONGEST).await.map_err(unreachable)?;
        self.connection = Some(connection);
        if status.is_success() { Ok(bytes) } else { Err(refusal(status, reason(&bytes))) }
    }

    async fn connect(&self) -> Result<http1::Connection, ApiError> {
        let address = self.endpoint.address;
        let Some(secret) = &self.endpoint.tls else {
            return http1::Connection::plain(address).await.map_err(unreachable);
        };
        match connect(address, &Mounted::read(secret).map_err(denied)?).await.map_err(unreachable)? {
            Connected::Encrypted(stream) => http1::Connection::encrypted(stream).await.map_err(unreachable),
            Connected::NotTls => Err(denied("the server does not use TLS on its HTTP port")),
        }
    }
}

fn refusal(status: StatusCode, reason: String) -> ApiError {
    if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) && !reason.contains(NO_LICENSE) {
        // The name of a block quotes no document, and is the only sign that the login is not at fault.
        let shown = reason.find("blocked by: [").map_or_else(|| withhold(&reason), |start| reason[start..].to_owned());
        return denied(format!("{status}: {shown}; check the pilot's credentials Secret"));
    }
    ApiError::Status { status, reason }
}

/// The message of an error response.
fn reason(body: &[u8]) -> String {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let error = &json["error"];
    let reasons: Vec<&str> =
        [&error["reason"], &error["caused_by"]["reason"]].into_iter().filter_map(Value::as_str).collect();
    let text = if reasons.is_empty() { String::from_utf8_lossy(body).into_owned() } else { reasons.join(": ") };
    text.chars().take(400).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expired_license_is_not_a_failed_login() {
        let forbidden = |reason: &str| refusal(StatusCode::FORBIDDEN, reason.to_owned());
        assert!(forbidden("current license is non-compliant for [security]").is_license_expired());
        assert!(matches!(forbidden("action [cluster:monitor/health] is unauthorized"), ApiError::Denied(_)));
    }
}
