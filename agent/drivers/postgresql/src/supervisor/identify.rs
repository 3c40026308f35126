//! `IDENTIFY_SYSTEM`, the only source of a standby's replayed timeline. The SQL client has no replication connections.

use crate::access::{Access, SUPERVISOR};
use crate::sql::{SqlError, within};
use bytes::BytesMut;
use driver_core::socket::SocketPath;
use election::Term;
use postgres_protocol::message::backend::{ErrorResponseBody, Message};
use postgres_protocol::message::frontend;
use std::io;
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio_postgres::fallible_iterator::FallibleIterator;

const DEADLINE: Duration = Duration::from_secs(5);

/// The timeline of the last record that the local standby has replayed.
pub(super) async fn replayed_timeline(access: &Access) -> Result<Term, SqlError> {
    let socket = access.socket();
    let identified = async { identify(&socket).await.map_err(|error| SqlError::Unreachable(error.to_string())) };
    within(DEADLINE, identified).await
}

async fn identify(socket: &Path) -> io::Result<Term> {
    let path = SocketPath::new(socket)?;
    let mut stream = UnixStream::connect(path.text()).await?;
    let mut request = BytesMut::new();
    let parameters = [("user", SUPERVISOR), ("replication", "true"), ("application_name", "pilotmesh")];
    frontend::startup_message(parameters, &mut request)?;
    stream.write_all(&request.split()).await?;
    let mut buffer = BytesMut::new();
    until_ready(&mut stream, &mut buffer).await?;

    frontend::query("IDENTIFY_SYSTEM", &mut request)?;
    frontend::terminate(&mut request);
    stream.write_all(&request).await?;
    let timeline = until_ready(&mut stream, &mut buffer).await?;
    timeline.ok_or_else(|| io::Error::other("IDENTIFY_SYSTEM returned no timeline"))
}

/// Reads up to the server's next prompt, and returns the second column of a row before it.
async fn until_ready(stream: &mut UnixStream, buffer: &mut BytesMut) -> io::Result<Option<Term>> {
    let mut timeline = None;
    loop {
        let Some(message) = Message::parse(buffer)? else {
            if stream.read_buf(buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            continue;
        };
        if let Message::DataRow(row) = &message
            && let Some(Some(range)) = row.ranges().nth(1)?
        {
            timeline = String::from_utf8_lossy(&row.buffer()[range]).parse().ok().map(Term);
        }
        if let Message::ErrorResponse(body) = &message {
            return Err(io::Error::other(text(body)?));
        }
        if matches!(message, Message::ReadyForQuery(_)) {
            return Ok(timeline);
        }
    }
}

fn text(body: &ErrorResponseBody) -> io::Result<String> {
    let message = body.fields().find(|field| Ok(field.type_() == b'M'))?;
    Ok(message.map(|field| String::from_utf8_lossy(field.value_bytes()).into_owned()).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn answer(bytes: &[u8]) -> io::Result<Option<Term>> {
        let (mut client, mut server) = UnixStream::pair().unwrap();
        server.write_all(bytes).await.unwrap();
        drop(server);
        until_ready(&mut client, &mut BytesMut::new()).await
    }

    #[tokio::test]
    async fn timeline_is_the_second_column() {
        let bytes = b"D\0\0\0\x11\0\x02\0\0\0\x017\0\0\0\x0212Z\0\0\0\x05I";
        assert_eq!(answer(bytes).await.unwrap(), Some(Term(12)));
    }

    #[tokio::test]
    async fn refusal_keeps_its_message() {
        assert_eq!(answer(b"E\0\0\0\x0bMfull\0\0").await.unwrap_err().to_string(), "full");
    }
}
