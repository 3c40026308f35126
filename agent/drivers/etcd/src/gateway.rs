//! etcd's JSON gateway, and the pilot's login to it.

use crate::grpc;
use crate::http::{ApiError, Connection, resolve};
use driver_core::credentials::Credentials;
use driver_core::server_text::withhold;
use hyper::Method;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;

/// What etcd says to a request that needs a new token.
const STALE_TOKEN: [&str; 3] = ["invalid auth token", "user name is empty", "revision of auth store is old"];
/// The key `\0`, which as the start and the end of a range stands for all keys.
const ZERO_KEY: &str = "AA==";

/// The pilot's Secrets for the client port of any member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Access {
    pub(crate) tls: Option<PathBuf>,
    pub(crate) credentials: Option<PathBuf>,
}

impl Access {
    /// A client of the member that advertises this URL.
    pub(crate) async fn gateway_at(&self, url: &str) -> Result<Gateway, ApiError> {
        Ok(Gateway::new(resolve(url).await?, self))
    }
}

enum Login {
    NotTried,
    /// The cluster has authentication disabled.
    NotNeeded,
    Token(String),
}

/// A client of one member.
pub(crate) struct Gateway {
    connection: Connection,
    credentials: Option<PathBuf>,
    login: Login,
}

/// The answer of a call that reads the keyspace.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Range {
    pub(crate) header: Header,
    #[serde(deserialize_with = "number")]
    pub(crate) count: u64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Header {
    #[serde(deserialize_with = "number")]
    pub(crate) member_id: u64,
    #[serde(deserialize_with = "number")]
    pub(crate) revision: u64,
    #[serde(deserialize_with = "number")]
    pub(crate) raft_term: u64,
}

/// Reads a 64-bit number, which the gateway sends as a string and the peer port as a number.
pub(crate) fn number<'de, D: Deserializer<'de>, T: FromStr>(deserializer: D) -> Result<T, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    text.parse().map_err(|_| D::Error::custom("not a number"))
}

impl Gateway {
    pub(crate) fn new(address: SocketAddr, access: &Access) -> Self {
        let connection = Connection::new(address, access.tls.clone());
        Self { connection, credentials: access.credentials.clone(), login: Login::NotTried }
    }

    /// A client without TLS that has a token already.
    pub(crate) fn with_token(address: SocketAddr, token: String) -> Self {
        Self { connection: Connection::new(address, None), credentials: None, login: Login::Token(token) }
    }

    /// Uses another client's token from now on, and never logs in. If etcd rejects the token, calls are denied.
    pub(crate) fn borrow_token(&mut self, token: Option<String>) {
        self.credentials = None;
        self.login = token.map_or(Login::NotNeeded, Login::Token);
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.connection.address()
    }

    /// Whether the pilot has credentials that the cluster did not ask for.
    pub(crate) fn lacks_authentication(&self) -> bool {
        matches!(self.login, Login::NotNeeded)
    }

    /// Whether it holds a token.
    pub(crate) fn is_logged_in(&self) -> bool {
        matches!(self.login, Login::Token(_))
    }

    /// Logs in with the Secret as it is now, if there is one. An earlier token is kept unless etcd refuses the password.
    pub(crate) async fn log_in(&mut self) -> Result<(), ApiError> {
        let Some(secret) = &self.credentials else { return Ok(()) };
        let user = Credentials::read(secret).map_err(|error| ApiError::Denied(error.to_string()))?;
        self.log_in_as(&user).await
    }

    /// [`Self::log_in`] as another user, until etcd rejects that token.
    pub(crate) async fn log_in_as(&mut self, user: &Credentials) -> Result<(), ApiError> {
        let body = json!({ "name": user.username, "password": user.password });
        match self.post::<Value>("auth/authenticate", None, &body).await {
            Ok(answer) => self.login = Login::Token(answer["token"].as_str().unwrap_or_default().to_owned()),
            Err(error) if error.says("authentication is not enabled") => self.login = Login::NotNeeded,
            Err(error) => {
                if matches!(error, ApiError::Denied(_)) {
                    self.login = Login::NotTried;
                }
                return Err(error);
            }
        }
        Ok(())
    }

    /// Forgets the token, so that the next call logs in.
    pub(crate) fn log_out(&mut self) {
        self.login = Login::NotTried;
    }

    /// Makes a call. It is sent again only if etcd has rejected its token, and so has not applied it.
    pub(crate) async fn call<T: DeserializeOwned>(&mut self, path: &'static str, body: Value) -> Result<T, ApiError> {
        if matches!(self.login, Login::NotTried) {
            self.log_in().await?;
        }
        match self.post(path, self.token(), &body).await {
            Err(error) if STALE_TOKEN.iter().any(|words| error.says(words)) => {
                if self.credentials.is_none() {
                    return Err(ApiError::Denied("the cluster needs a password, but the pilot has none".to_owned()));
                }
                self.login = Login::NotTried;
                self.log_in().await?;
                self.post(path, self.token(), &body).await
            }
            result => result,
        }
    }

    /// Makes a call whose answer does not matter.
    pub(crate) async fn command(&mut self, path: &'static str, body: Value) -> Result<(), ApiError> {
        self.call::<Value>(path, body).await.map(drop)
    }

    /// A linearizable read. Once it returns, the member has applied everything that was committed before.
    pub(crate) async fn catch_up(&mut self) -> Result<Header, ApiError> {
        let range: Range = self.call("kv/range", json!({ "key": ZERO_KEY, "count_only": true })).await?;
        Ok(range.header)
    }

    /// Counts all keys at a revision, or at the current one for zero.
    pub(crate) async fn count_keys(&mut self, revision: u64) -> Result<Range, ApiError> {
        let body =
            json!({ "key": ZERO_KEY, "range_end": ZERO_KEY, "count_only": true, "revision": revision.to_string() });
        self.call("kv/range", body).await
    }

    /// The stream of a snapshot. Call [`Self::catch_up`] first, which also logs in.
    pub(crate) async fn snapshot(&mut self) -> Result<grpc::Stream, ApiError> {
        let token = self.token();
        grpc::Stream::call(self.address(), self.connection.tls(), "etcdserverpb.Maintenance/Snapshot", token.as_deref())
            .await
    }

    pub(crate) fn token(&self) -> Option<String> {
        match &self.login {
            Login::Token(token) => Some(token.clone()),
            Login::NotTried | Login::NotNeeded => None,
        }
    }

    async fn post<T: DeserializeOwned>(
        &mut self,
        path: &'static str,
        token: Option<String>,
        body: &Value,
    ) -> Result<T, ApiError> {
        let url = format!("/v3/{path}");
        let (status, answer) = self.connection.exchange(Method::POST, &url, token.as_deref(), body.to_string()).await?;
        if status.is_success() {
            return serde_json::from_slice(&answer).map_err(|_| ApiError::Unreadable(path));
        }
        Err(refusal(&answer))
    }
}

/// The error in the body of a response, or in the status of a gRPC call.
pub(crate) fn refusal(body: &[u8]) -> ApiError {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let message = json["message"].as_str().or(json["error"]["message"].as_str());
    let text = message.map_or_else(|| String::from_utf8_lossy(body), Into::into);
    let text: String = text.trim().trim_start_matches("etcdserver: ").chars().take(300).collect();
    if ["authentication failed", "permission denied", "CommonName"].iter().any(|words| text.contains(words)) {
        return ApiError::Denied(withhold(text));
    }
    ApiError::Refused(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Write};
    use std::net::{TcpListener, TcpStream};

    /// Rejects the token of one request, and returns the head of that request with its connection.
    fn reject_token(listener: TcpListener) -> (Vec<String>, TcpStream) {
        let (mut stream, _) = listener.accept().unwrap();
        drop(listener);
        let head = BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        let body = "etcdserver: invalid auth token";
        let length = body.len();
        write!(stream, "HTTP/1.1 401 Unauthorized\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}")
            .unwrap();
        (head, stream)
    }

    #[tokio::test]
    async fn borrowed_token_that_has_expired_causes_no_login() {
        let secret = tempfile::tempdir().unwrap();
        for file in ["username", "password"] {
            std::fs::write(secret.path().join(file), "pilot").unwrap();
        }
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let access = Access { tls: None, credentials: Some(secret.path().to_owned()) };
        let mut gateway = Gateway::new(listener.local_addr().unwrap(), &access);
        let server = std::thread::spawn(move || reject_token(listener));
        gateway.borrow_token(Some("expired".to_owned()));
        let result = gateway.command("maintenance/alarm", json!({})).await;
        assert!(matches!(result, Err(ApiError::Denied(_))), "{result:?}");
        let (head, _) = server.join().unwrap();
        assert!(head.iter().any(|line| line == "authorization: expired"), "{head:?}");
    }
}
