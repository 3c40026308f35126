//! One connection in Cassandra's own protocol: a question, an answer.
//!
//! What the messages look like is the business of a library. Its driver is not used: it is made to know a whole cluster, while a
//! pilot asks one node, and it cannot be given the one TLS provider that the rest of the pilot has.

use super::tls::{self, Connected, Mounted, TlsError};
use crate::settings::Settings;
use driver_core::credentials::{Credentials, CredentialsError};
use driver_core::server_text::withhold;
use scylla_cql::frame::frame_errors::{
    CqlRequestSerializationError, CqlResponseParseError, FrameBodyExtensionsParseError,
};
use scylla_cql::frame::protocol_features::ProtocolFeatures;
use scylla_cql::frame::request::auth_response::AuthResponse;
use scylla_cql::frame::request::query::{Query, QueryParameters};
use scylla_cql::frame::request::{SerializableRequest, Startup};
use scylla_cql::frame::response::error::DbError;
use scylla_cql::frame::response::result::{DeserializedMetadataAndRawRows, Result as Answer};
use scylla_cql::frame::response::{Response, ResponseOpcode};
use scylla_cql::frame::types::Consistency;
use scylla_cql::frame::{SerializedRequest, parse_response_body_extensions};
use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

/// The longest answer, in bytes: the ring of a thousand members is a hundredth of it.
const LONGEST: usize = 64 << 20;

/// Version, flags, stream (two bytes), kind and length (four bytes).
const HEADER: usize = 9;

/// How a node is spoken to.
#[derive(Debug, Clone, Copy)]
pub(super) struct Access<'a> {
    /// The mounted Secret, where TLS is spoken.
    pub(super) tls: Option<&'a Path>,
    /// A node that knows no TLS is asked all the same: because it is in this pod, or because the user allows plain text.
    pub(super) plain_will_do: bool,
    /// The folder with name and password of a role, where one is asked for.
    pub(super) credentials: Option<&'a Path>,
}

/// Why a node could not be asked.
#[derive(Debug, thiserror::Error)]
pub(super) enum CqlError {
    #[error("cannot load the credentials: {0}")]
    Credentials(#[from] CredentialsError),
    #[error("cannot set up TLS: {0}")]
    Tls(#[from] TlsError),
    #[error(
        "Cassandra accepts only unencrypted connections but TLS is required: restart it with its current settings, \
         or set `optional` to allow both until then"
    )]
    NotTls,
    #[error("the connection failed: {0}")]
    Connection(#[from] io::Error),
    #[error("Cassandra requires a password: set `credentials` to a directory with the files `username` and `password`")]
    NoRole,
    #[error("Cassandra denied access to this role: {}", withhold(.0))]
    NotLetIn(String),
    #[error(
        "the pilots' role {role} cannot log in or read system_views, and this cluster does not change a role that it has not \
         created: use a new role name, or put the role's password into the Secret and run `{grant}`"
    )]
    ForeignRole { role: String, grant: String },
    #[error("Cassandra rejected the request: {0}")]
    Refused(String),
    /// The server's answer, which ends with the kind of error in parentheses.
    #[error("Cassandra rejected the request with error {code:#06x}: {}", withhold(.answer))]
    Server { code: i32, answer: String },
    #[error("unexpected response from Cassandra: {0}")]
    Unexpected(&'static str),
    #[error("a response of {0} bytes exceeds the limit of {LONGEST}")]
    Long(usize),
    #[error("cannot serialize a CQL request: {0}")]
    Request(#[from] CqlRequestSerializationError),
    #[error("cannot parse a CQL response: {0}")]
    Extensions(#[from] FrameBodyExtensionsParseError),
    #[error("cannot parse a CQL response: {0}")]
    Response(#[from] CqlResponseParseError),
    #[error("a CQL response has unexpected columns: {0}")]
    Columns(#[from] scylla_cql::deserialize::TypeCheckError),
    #[error("cannot parse a CQL row: {0}")]
    Row(#[from] scylla_cql::deserialize::DeserializationError),
}

impl CqlError {
    /// Whether that says nothing of how the database does: it answered and does not let this pilot in, or was not asked for want of what a
    /// Secret should hold. Others may be served all the while.
    pub(super) fn is_no_silence(&self) -> bool {
        match self {
            Self::Credentials(_) | Self::Tls(_) | Self::NotTls | Self::NoRole | Self::NotLetIn(_) => true,
            // One side refuses the other's certificate, say because it has expired.
            Self::Connection(error) => error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()),
            Self::Refused(_)
            | Self::Server { .. }
            | Self::ForeignRole { .. }
            | Self::Unexpected(_)
            | Self::Long(_)
            | Self::Request(_)
            | Self::Extensions(_)
            | Self::Response(_)
            | Self::Columns(_)
            | Self::Row(_) => false,
        }
    }
}

/// Plain or encrypted.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// An open connection. One that was left in the middle of an answer must not be used again.
pub(super) struct Connection {
    stream: Box<dyn Stream>,
}

impl Connection {
    /// Connects, and says who we are.
    pub(super) async fn open(address: SocketAddr, access: Access<'_>) -> Result<Self, CqlError> {
        // A few bytes of mounted files: quicker than a thread for them.
        let role = access.credentials.map(Credentials::read).transpose()?;
        Self::open_as(address, access, role).await
    }

    /// The same as a role that is given, whatever `access` names.
    pub(super) async fn open_as(
        address: SocketAddr,
        access: Access<'_>,
        role: Option<Credentials>,
    ) -> Result<Self, CqlError> {
        let stream: Box<dyn Stream> = match access.tls {
            None => Box::new(TcpStream::connect(address).await?),
            Some(secret) => match tls::connect(address, &Mounted::read(secret)?).await? {
                Connected::Encrypted(stream) => stream,
                Connected::NotTls if access.plain_will_do => Box::new(TcpStream::connect(address).await?),
                Connected::NotTls => return Err(CqlError::NotTls),
            },
        };
        let mut connection = Self { stream };
        let options = HashMap::from([("CQL_VERSION".into(), "3.0.0".into())]);
        let greeting = connection.ask(&Startup { options }).await?;
        if matches!(greeting, Response::Ready) {
            return Ok(connection);
        }
        if !matches!(greeting, Response::Authenticate(_)) {
            return Err(CqlError::Unexpected("neither READY nor AUTHENTICATE after STARTUP"));
        }
        let Credentials { username, password } = role.ok_or(CqlError::NoRole)?;
        let response = Some(format!("\0{username}\0{password}").into_bytes());
        let answer = connection.ask(&AuthResponse { response }).await?;
        if matches!(answer, Response::AuthSuccess(_)) {
            Ok(connection)
        } else {
            Err(CqlError::Unexpected("no AUTH_SUCCESS after sending the password"))
        }
    }

    /// The rows of a statement without values, at this consistency level.
    pub(super) async fn rows_at(
        &mut self,
        consistency: Consistency,
        statement: &str,
    ) -> Result<DeserializedMetadataAndRawRows, CqlError> {
        let parameters = QueryParameters { consistency, ..QueryParameters::default() };
        let answer = self.ask(&Query { contents: statement.into(), parameters }).await?;
        let Response::Result(Answer::Rows((rows, _))) = answer else { return Err(CqlError::Unexpected("no rows")) };
        Ok(rows)
    }

    /// Carries out a statement that has no rows for an answer.
    pub(super) async fn run(&mut self, statement: &str) -> Result<(), CqlError> {
        let answer = self.ask(&Query { contents: statement.into(), parameters: QueryParameters::default() }).await?;
        if matches!(answer, Response::Result(_)) { Ok(()) } else { Err(CqlError::Unexpected("no result")) }
    }

    async fn ask<R: SerializableRequest>(&mut self, request: &R) -> Result<Response, CqlError> {
        self.stream.write_all(SerializedRequest::make(request, None, false)?.get_data()).await?;
        self.stream.flush().await?;
        let mut header = [0; HEADER];
        self.stream.read_exact(&mut header).await?;
        let [version, flags, _, _, kind, length @ ..] = header;
        if version != 0x84 {
            return Err(CqlError::Unexpected("not version 4 of the native protocol"));
        }
        let kind = ResponseOpcode::try_from(kind).map_err(|_| CqlError::Unexpected("unknown opcode"))?;
        let length = usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX);
        if length > LONGEST {
            return Err(CqlError::Long(length));
        }
        let mut body = vec![0; length];
        self.stream.read_exact(&mut body).await?;
        let body = parse_response_body_extensions(flags, None, body.into())?.body;
        let answer = Response::deserialize(&ProtocolFeatures::default(), kind, body, None)?;
        if let Response::Error(error) = answer {
            let said = format!("{} ({})", error.reason, error.error);
            let locked = matches!(error.error, DbError::AuthenticationError | DbError::Unauthorized);
            let code = error.error.code(&ProtocolFeatures::default());
            return Err(if locked { CqlError::NotLetIn(said) } else { CqlError::Server { code, answer: said } });
        }
        Ok(answer)
    }
}

impl From<tls::ConnectError> for CqlError {
    fn from(error: tls::ConnectError) -> Self {
        match error {
            tls::ConnectError::Tls(error) => Self::Tls(error),
            tls::ConnectError::Connection(error) => Self::Connection(error),
        }
    }
}

/// How the database in this pod is asked, or that of another member. Changed settings come to a pilot that is started again before the pod has
/// what they name, and its database, which began before, asks for none of it.
pub(crate) fn access(settings: &Settings, in_this_pod: bool) -> Access<'_> {
    let is_there = |secret: &&Path| !in_this_pod || secret.exists();
    let client = settings.tls.client.as_ref();
    Access {
        tls: client.map(|client| client.secret.as_path()).filter(is_there),
        plain_will_do: in_this_pod || client.is_some_and(|client| client.optional),
        credentials: settings.credentials.as_deref().filter(is_there),
    }
}
