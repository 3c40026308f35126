//! TLS: with clients, and between members.
//!
//! Certificates come from mounted Secrets as cert-manager writes them: `tls.crt`, `tls.key` and `ca.crt`, all PEM. Cassandra
//! wants key and certificates in one file, and the key in PKCS#8, which is not what cert-manager makes by default. So the pilot
//! hands them over in a folder that both containers see, again whenever the Secret has changed, and has the running database
//! take them up. The pilot's own connections read the Secret itself, anew for each.

mod stores;
#[cfg(test)]
mod tests;

pub(super) use driver_core::tls::connect::{ConnectError, Connected, connect, lacks_tls, refuses_tls};
pub(super) use mounted::{Mounted, TlsError};
pub(super) use stores::{HandedOver, Stores, hand_over};

use driver_core::protection::Level;
use driver_core::tls::{key, mounted};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// What is encrypted, with which certificates. Nothing by default, as Cassandra's stock settings have it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tls {
    /// A folder that the database's container sees under the same path, where it is handed its keys and certificates: best in
    /// memory. Default: `tls` in `config`.
    #[serde(default)]
    pub folder: Option<PathBuf>,
    /// With clients, the pilot among them.
    #[serde(default)]
    pub client: Option<ClientTls>,
    /// Between members.
    #[serde(default)]
    pub internode: Option<InternodeTls>,
}

impl Tls {
    /// New settings reach a pilot before its pod has their Secret, and its server runs without them until then.
    pub(super) fn client_level(&self) -> Level {
        match self.client.as_ref().filter(|client| client.secret.exists()) {
            None => Level::Off,
            Some(client) if client.optional => Level::Offered,
            Some(_) => Level::Required,
        }
    }

    pub(super) fn member_level(&self) -> Level {
        let mounted = self.internode.as_ref().filter(|internode| internode.secret.exists());
        match mounted.map(|internode| internode.plain_text) {
            None => Level::Off,
            Some(PlainText::Spoken) => Level::Offered,
            Some(PlainText::Accepted) => Level::Used,
            Some(PlainText::Refused) => Level::Required,
        }
    }
}

/// TLS with clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientTls {
    /// The mounted Secret. The pilot believes servers by its `ca.crt`, and shows its `tls.crt` where one is demanded.
    pub secret: PathBuf,
    /// Plain text is accepted as well.
    #[serde(default)]
    pub optional: bool,
    /// Only clients with a certificate of `ca.crt` may connect.
    #[serde(default)]
    pub require_client_certificate: bool,
}

/// TLS between members. Each shows the others its certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InternodeTls {
    /// The mounted Secret.
    pub secret: PathBuf,
    /// What of plain text is left, while a running cluster changes over.
    #[serde(default)]
    pub plain_text: PlainText,
}

/// Plain text between members that have certificates. Members that are one step apart hear each other; two steps apart they do not.
///
/// Cassandra 5.0 can also speak TLS and fall back to plain text with a member that does not know it. It was seen to take a minute for
/// that on a busy machine, in which two of three members had no quorum: so a step of its own comes first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PlainText {
    /// It is neither spoken nor taken.
    #[default]
    Refused,
    /// TLS is spoken, and plain text still taken.
    Accepted,
    /// Plain text is still spoken, and TLS taken, too.
    Spoken,
}

/// Whether a member takes nothing but TLS from other members: it ends what begins as Cassandra's plain text does. One that takes
/// it waits for the rest.
pub(super) async fn refuses_plain(address: SocketAddr, within: Duration) -> bool {
    /// What each message between members begins with, and a part of the next word.
    const BEGINNING: [u8; 5] = [0xca, 0x55, 0x2d, 0xfa, 0];
    let Ok(Ok(mut stream)) = timeout(within, TcpStream::connect(address)).await else { return false };
    // It may hang up before all is written.
    stream.write_all(&BEGINNING).await.is_err() || timeout(within, stream.read_u8()).await.is_ok()
}
