//! The pilot as a client that speaks TLS.

use super::mounted::{Mounted, TlsError, names, provider};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// An encrypted connection.
pub type TlsStream = tokio_rustls::client::TlsStream<TcpStream>;

/// What came of a try to speak TLS.
pub enum Connected {
    /// It is encrypted, and the other side is who it should be.
    Encrypted(Box<TlsStream>),
    /// The other side answers, and in another language.
    NotTls,
}

/// Speaks TLS on a new connection.
pub async fn connect(address: SocketAddr, secret: &Mounted) -> Result<Connected, ConnectError> {
    let config = Arc::new(config(secret)?);
    let stream = TcpStream::connect(address).await?;
    match TlsConnector::from(config).connect(ServerName::IpAddress(address.ip().into()), stream).await {
        Ok(stream) => Ok(Connected::Encrypted(Box::new(stream))),
        Err(error) if is_no_tls(&error) => Ok(Connected::NotTls),
        Err(error) => Err(ConnectError::Connection(error)),
    }
}

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The certificates cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Connecting or the handshake failed.
    #[error("{0}")]
    Connection(#[from] io::Error),
}

/// The other side has sent something, and it was no TLS.
fn is_no_tls(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(inner, Some(rustls::Error::InvalidMessage(_)))
}

/// Whether a member takes no TLS from other members, as one that knows nothing of it: it takes the connection, and ends it at the
/// first word. One that cannot be reached in this time does not count as such.
pub async fn refuses_tls(address: SocketAddr, secret: &Mounted, within: Duration) -> bool {
    match timeout(within, connect(address, secret)).await {
        Ok(Ok(Connected::NotTls)) => true,
        Ok(Err(ConnectError::Connection(error))) => error.kind() == io::ErrorKind::UnexpectedEof,
        Ok(Ok(Connected::Encrypted(_)) | Err(ConnectError::Tls(_))) | Err(_) => false,
    }
}

/// The same as [`refuses_tls`] without a certificate of our own. A member with TLS shows its certificate, and the handshake ends there.
pub async fn lacks_tls(address: SocketAddr, within: Duration) -> bool {
    let Ok(builder) = ClientConfig::builder_with_provider(Arc::new(provider())).with_safe_default_protocol_versions()
    else {
        return false;
    };
    let config = Arc::new(builder.with_root_certificates(RootCertStore::empty()).with_no_client_auth());
    let handshake = async {
        let stream = TcpStream::connect(address).await?;
        TlsConnector::from(config).connect(ServerName::IpAddress(address.ip().into()), stream).await
    };
    let is_plain = |error: &io::Error| is_no_tls(error) || error.kind() == io::ErrorKind::UnexpectedEof;
    matches!(timeout(within, handshake).await, Ok(Err(error)) if is_plain(&error))
}

/// The settings of [`connect`], for a protocol that negotiates TLS by itself.
pub fn config(secret: &Mounted) -> Result<ClientConfig, TlsError> {
    let provider = provider();
    let verifier = OfOurs {
        roots: secret.roots()?,
        names: secret.own.as_ref().map(super::mounted::Own::names).unwrap_or_default(),
        own: secret.own.as_ref().and_then(|own| own.chain.first().cloned()),
        algorithms: provider.signature_verification_algorithms,
    };
    let builder = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    Ok(match &secret.own {
        Some(own) => builder.with_client_auth_cert(own.chain.clone(), own.key.clone_key())?,
        None => builder.with_no_client_auth(),
    })
}

/// Believes servers that our authority vouches for, and that share a name with us.
///
/// A pod's address changes whenever it is made anew, so no certificate can name it, and its host name is nothing that a pilot
/// could learn from anybody but the server. But all members of a cluster mount the same Secret, or one of the same
/// making: a server whose certificate carries a name of our own certificate is one of ours, and somebody else's server is not, also
/// where one authority serves a whole company. Where we have no certificate with a name, the authority alone decides.
///
/// The very certificate that we show ourselves is believed when it has expired, too: who has its key is one of ours. Nobody may renew
/// it for a while, and databases that serve on would look as if they answered nobody, all of them at once.
#[derive(Debug)]
struct OfOurs {
    roots: RootCertStore,
    names: BTreeSet<String>,
    own: Option<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

fn is_expired(why: &CertificateError) -> bool {
    matches!(why, CertificateError::Expired | CertificateError::ExpiredContext { .. })
}

impl ServerCertVerifier for OfOurs {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        let algorithms = self.algorithms.all;
        match verify_server_cert_signed_by_trust_anchor(&certificate, &self.roots, intermediates, now, algorithms) {
            Err(rustls::Error::InvalidCertificate(why))
                if is_expired(&why) && self.own.as_ref() == Some(end_entity) => {}
            checked => checked?,
        }
        let theirs = names(end_entity);
        if self.names.is_empty() || !self.names.is_disjoint(&theirs) {
            return Ok(ServerCertVerified::assertion());
        }
        let list = |names: &BTreeSet<String>| names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        Err(rustls::Error::General(format!(
            "the server's certificate is for [{}] but must share a DNS name with the pilot's [{}]: give all \
             members' certificates a common name",
            list(&theirs),
            list(&self.names)
        )))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
