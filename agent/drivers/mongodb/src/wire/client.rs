//! One connection.

use super::message::{self, Sequence};
use super::scram::{Mechanism, Scram};
use super::{WireError, code, defaults};
use bson::spec::BinarySubtype;
use bson::{Binary, Document, RawDocument, RawDocumentBuf, doc};
use driver_core::credentials::Credentials;
use driver_core::tls::connect::{self, Connected};
use driver_core::tls::mounted::Mounted;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream, lookup_host};

/// Where a server listens.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Endpoint {
    /// An address and a port.
    Tcp(SocketAddr),
    /// `HOST:PORT`, as in a replica set's configuration.
    Host(String),
    /// A Unix socket, which never has TLS.
    Unix(PathBuf),
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for T {}

/// A connection to one server.
pub struct Client {
    stream: Box<dyn Stream>,
    requests: i32,
    /// Whether a reply is outstanding. It stays set after a call that failed or was cancelled halfway.
    is_waiting: bool,
}

impl Client {
    /// Connects without logging in. `tls` is a mounted Secret with `ca.crt`. With it, a server without TLS is refused.
    pub async fn open(endpoint: &Endpoint, tls: Option<&Path>) -> Result<Self, WireError> {
        let stream: Box<dyn Stream> = match endpoint {
            Endpoint::Tcp(address) => dial(*address, tls).await?,
            Endpoint::Host(host) => dial_host(host, tls).await?,
            Endpoint::Unix(path) => Box::new(UnixStream::connect(path).await?),
        };
        Ok(Self { stream, requests: 0, is_waiting: false })
    }

    /// A client on an open connection.
    pub(crate) fn over(stream: impl AsyncRead + AsyncWrite + Unpin + Send + Sync + 'static) -> Self {
        Self { stream: Box::new(stream), requests: 0, is_waiting: false }
    }

    /// Logs in as a user of this database, which is usually `admin`.
    pub async fn log_in(&mut self, database: &str, user: &Credentials) -> Result<(), WireError> {
        self.log_in_with(Mechanism::Sha256, database, user).await
    }

    pub(crate) async fn log_in_with(
        &mut self,
        mechanism: Mechanism,
        database: &str,
        user: &Credentials,
    ) -> Result<(), WireError> {
        match self.prove(mechanism, database, user).await {
            Err(error) if error.has_code(code::AUTHENTICATION_FAILED) => {
                Err(WireError::Denied(format!("the user `{}` is unknown or has another password", user.username)))
            }
            result => result,
        }
    }

    async fn prove(&mut self, mechanism: Mechanism, database: &str, user: &Credentials) -> Result<(), WireError> {
        let scram = Scram::new(mechanism, &user.username, hex::encode(rand::random::<[u8; 16]>()));
        let start = doc! {
            "saslStart": 1,
            "mechanism": mechanism.name(),
            "payload": payload(scram.first()),
            "options": { "skipEmptyExchange": true },
        };
        let challenge = self.run(database, start).await?;
        let proof = scram.answer(challenge.get_binary_generic("payload")?, &mechanism.secret(user))?;
        let conversation = challenge.get_i32("conversationId")?;
        let next = doc! { "saslContinue": 1, "conversationId": conversation, "payload": payload(proof.message) };
        let last = self.run(database, next).await?;
        if last.get_binary_generic("payload")?.as_slice() != proof.expected.as_bytes() || !last.get_bool("done")? {
            return Err(WireError::Unreadable("the server did not prove that it knows the password".to_owned()));
        }
        Ok(())
    }

    /// Whether the connection can take another command.
    pub fn is_usable(&self) -> bool {
        !self.is_waiting
    }

    /// Runs a command on the database `admin`.
    pub async fn admin(&mut self, command: Document) -> Result<Document, WireError> {
        self.run("admin", command).await
    }

    /// Runs a command. A secondary answers reads too, unless the command has its own `$readPreference`.
    ///
    /// A read does not take the cluster's default read concern or time limit.
    pub async fn run(&mut self, database: &str, command: Document) -> Result<Document, WireError> {
        Ok(Document::try_from(self.run_raw(database, command).await?)?)
    }

    /// [`Self::run`] without parsing the reply, so that users' documents keep every byte.
    pub async fn run_raw(&mut self, database: &str, command: Document) -> Result<RawDocumentBuf, WireError> {
        self.exchange(database, &RawDocumentBuf::new(), command, None).await
    }

    /// Runs a command that keeps every byte, with the further fields of `rest`.
    pub(crate) async fn run_verbatim(
        &mut self,
        database: &str,
        command: &RawDocument,
        rest: Document,
    ) -> Result<RawDocumentBuf, WireError> {
        self.exchange(database, command, rest, None).await
    }

    /// Runs a command whose array `field` holds these documents unchanged, such as the `documents` of an `insert`.
    pub async fn run_with(
        &mut self,
        database: &str,
        command: Document,
        field: &str,
        documents: &[&RawDocument],
    ) -> Result<Document, WireError> {
        let reply = self.exchange(database, &RawDocumentBuf::new(), command, Some((field, documents))).await?;
        Ok(Document::try_from(reply)?)
    }

    async fn exchange(
        &mut self,
        database: &str,
        leading: &RawDocument,
        mut command: Document,
        sequence: Option<Sequence<'_>>,
    ) -> Result<RawDocumentBuf, WireError> {
        if self.is_waiting {
            return Err(WireError::Unreachable("an earlier command on this connection was cut off".to_owned()));
        }
        defaults::override_for_reads(&mut command);
        command.insert("$db", database);
        if !command.contains_key("$readPreference") {
            command.insert("$readPreference", doc! { "mode": "primaryPreferred" });
        }
        self.requests = self.requests.wrapping_add(1);
        let body = message::join(leading, &RawDocumentBuf::try_from(command)?)?;
        let request = message::encode(self.requests, &body, sequence)?;
        self.is_waiting = true;
        self.stream.write_all(&request).await?;
        self.stream.flush().await?;
        drop(request);
        let reply = message::read(&mut self.stream, self.requests).await?;
        self.is_waiting = false;
        message::check(&reply)?;
        Ok(reply)
    }
}

fn payload(text: String) -> Binary {
    Binary { subtype: BinarySubtype::Generic, bytes: text.into_bytes() }
}

async fn dial_host(host: &str, tls: Option<&Path>) -> Result<Box<dyn Stream>, WireError> {
    let found = lookup_host(host).await.map_err(|error| WireError::Unreachable(format!("{host}: {error}")))?;
    let addresses: Vec<SocketAddr> = found.collect();
    let mut failure = WireError::Unreachable(format!("{host} has no address"));
    for address in addresses {
        match dial(address, tls).await {
            Ok(stream) => return Ok(stream),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

async fn dial(address: SocketAddr, tls: Option<&Path>) -> Result<Box<dyn Stream>, WireError> {
    let failed = |why: String| WireError::Unreachable(format!("{address}: {why}"));
    let Some(secret) = tls else {
        let stream = TcpStream::connect(address).await.map_err(|error| failed(error.to_string()))?;
        stream.set_nodelay(true)?;
        return Ok(Box::new(stream));
    };
    let secret = Mounted::read(secret).map_err(|error| failed(error.to_string()))?;
    match connect::connect(address, &secret).await.map_err(|error| failed(error.to_string()))? {
        Connected::Encrypted(stream) => {
            stream.get_ref().0.set_nodelay(true)?;
            Ok(Box::new(*stream))
        }
        Connected::NotTls => Err(failed("the server does not use TLS".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::within;
    use std::time::Duration;

    #[tokio::test]
    async fn connection_is_not_used_after_a_call_was_cut_off() {
        let (stream, _silent) = tokio::io::duplex(1024);
        let mut client = Client { stream: Box::new(stream), requests: 0, is_waiting: false };
        let first = within(Duration::from_millis(1), client.admin(doc! { "ping": 1 })).await;
        assert_eq!(first, Err(WireError::TimedOut));
        assert!(!client.is_usable());
        assert!(matches!(client.admin(doc! { "ping": 1 }).await, Err(WireError::Unreachable(_))));
    }
}
