//! Asks the server whether it has loaded the clients' rules. The pilots' own logins work without them.

use crate::access::Access;
use crate::container::config::has_gate_rule;
use crate::container::config::hba::GATE;
use driver_core::socket::SocketPath;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::UnixStream;

const PROTOCOL_3: u32 = 3 << 16;
/// The field of an error with the SQLSTATE of a login that no rule admits.
const NO_RULE: &[u8] = b"C28000";
const LONGEST_ANSWER: u32 = 4096;

/// Whether the file admits clients, and the server does not. False if that is unknown.
pub(super) async fn is_stuck(access: &Access) -> bool {
    if !has_gate_rule(access) {
        return false;
    }
    let Ok(socket) = SocketPath::new(&access.socket()) else { return false };
    let Ok(stream) = UnixStream::connect(socket.text()).await else { return false };
    // The gate may have been closed meanwhile.
    is_refused(stream).await.unwrap_or(false) && has_gate_rule(access)
}

/// It hangs up when asked for the password, which the server does not log.
async fn is_refused(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<bool> {
    let parameters = format!("user\0{GATE}\0\0");
    let length = u32::try_from(parameters.len() + 8).map_err(io::Error::other)?;
    let mut startup = length.to_be_bytes().to_vec();
    startup.extend(PROTOCOL_3.to_be_bytes());
    startup.extend(parameters.bytes());
    stream.write_all(&startup).await?;
    let kind = stream.read_u8().await?;
    // With unread bytes, the hang-up would be a reset, which the server does log.
    let rest = stream.read_u32().await?.saturating_sub(4).min(LONGEST_ANSWER);
    let mut answer = Vec::new();
    stream.take(u64::from(rest)).read_to_end(&mut answer).await?;
    Ok(kind == b'E' && answer.split(|byte| *byte == 0).any(|field| field == NO_RULE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_missing_rule_counts_as_a_refusal() {
        for (answer, expected) in [
            ("R\0\0\0\x17\0\0\0\x0aSCRAM-SHA-256\0\0", false),
            ("E\0\0\0\x13SFATAL\0C53300\0\0", false),
            ("E\0\0\0\x13SFATAL\0C28000\0\0", true),
        ] {
            let mut unread = answer.as_bytes();
            let stream = tokio::io::join(&mut unread, tokio::io::sink());
            assert_eq!(is_refused(stream).await.unwrap(), expected, "{answer:?}");
            assert!(unread.is_empty(), "{answer:?}");
        }
    }
}
