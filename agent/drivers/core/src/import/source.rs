//! The address of an import's source, the login, and the protection of the connection.

use super::{Failure, Outcome};
use crate::tls::mounted::provider;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Arc;
use strum::{EnumString, IntoStaticStr};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// How far the source is verified.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum SslMode {
    /// Its CA and its name.
    #[default]
    VerifyFull,
    /// Its CA.
    VerifyCa,
    /// Not at all, but the connection is encrypted.
    Require,
    /// No TLS.
    Disable,
}

impl SslMode {
    /// Reads the Secret's entry.
    pub fn parse(text: &str) -> Option<Self> {
        text.parse().ok()
    }

    /// Its spelling there.
    pub fn word(self) -> &'static str {
        self.into()
    }

    /// Whether it needs a CA.
    pub fn verifies(self) -> bool {
        matches!(self, Self::VerifyFull | Self::VerifyCa)
    }
}

/// The content of the source's Secret. It has no `Debug`, so that it cannot be logged.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Source {
    /// A DNS name or an IP address.
    pub host: String,
    /// The port.
    pub port: u16,
    /// The account.
    pub username: String,
    /// Its password.
    pub password: String,
    /// The protection.
    pub ssl_mode: SslMode,
    /// The trusted certificates, as PEM.
    pub ca: String,
    /// How much log the source may keep for the import, if it has no limit of its own.
    #[serde(default)]
    pub most_log_bytes: Option<u64>,
}

impl Source {
    /// Trusts the public CAs if the Secret names none. They travel as PEM, because the database's image may have no bundle.
    ///
    /// `verify-ca` does not get them: anyone can obtain a public certificate for some name.
    #[must_use]
    pub fn or_public_cas(mut self) -> Self {
        if self.ssl_mode == SslMode::VerifyFull && self.ca.trim().is_empty() {
            let roots = webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter();
            self.ca = roots.map(|root| pem::encode(&pem::Pem::new("CERTIFICATE", root.to_vec()))).collect();
        }
        self
    }

    /// The settings for a protocol that negotiates TLS by itself.
    pub fn tls_config(&self) -> Outcome<ClientConfig> {
        let mut roots = RootCertStore::empty();
        let trusted: Vec<_> = CertificateDer::pem_slice_iter(self.ca.as_bytes()).flatten().collect();
        roots.add_parsable_certificates(trusted.clone());
        if roots.is_empty() && self.ssl_mode.verifies() {
            let message = "the source's Secret has no certificate in `ca.crt`: add the source's CA. For a public CA, \
                           remove `ca.crt` and `sslmode`";
            return Err(Failure::Refused(message.to_owned()));
        }
        let provider = provider();
        let algorithms = provider.signature_verification_algorithms;
        let verifier = Arc::new(Verifier { mode: self.ssl_mode, trusted, roots, algorithms });
        let builder = ClientConfig::builder_with_provider(Arc::new(provider)).with_safe_default_protocol_versions();
        Ok(builder
            .map_err(super::transient)?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_no_client_auth())
    }

    /// Starts TLS on a connection to the source.
    pub async fn encrypt(&self, stream: TcpStream) -> Outcome<crate::tls::connect::TlsStream> {
        let connector = TlsConnector::from(Arc::new(self.tls_config()?));
        let name = ServerName::try_from(self.host.clone()).map_err(|error| self.unreachable(error))?;
        connector.connect(name, stream).await.map_err(|error: io::Error| self.unreachable(error))
    }

    /// The failure of a connection or a login.
    pub fn unreachable(&self, error: impl std::fmt::Display) -> Failure {
        let Self { host, port, .. } = self;
        let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
        let error = error.to_string();
        // Each client library wraps the error of rustls in its own type.
        let is_untrusted = error.contains("UnknownIssuer");
        let remedy = if is_untrusted { "put its CA into `ca.crt` of its Secret" } else { "check it, and its Secret" };
        Failure::Transient(format!("cannot connect to the source {host}:{port} ({error}): {remedy}"))
    }
}

#[derive(Debug)]
struct Verifier {
    mode: SslMode,
    trusted: Vec<CertificateDer<'static>>,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        // A self-signed certificate is its own CA.
        if self.mode.verifies() && !self.trusted.iter().any(|trusted| trusted == end_entity) {
            verify_server_cert_signed_by_trust_anchor(
                &certificate,
                &self.roots,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }
        if self.mode == SslMode::VerifyFull {
            verify_server_name(&certificate, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_cas_are_trusted_only_with_a_name_and_without_an_own_ca() {
        let source = |ssl_mode, ca: &str| Source { ssl_mode, ca: ca.to_owned(), ..Source::default() }.or_public_cas();
        let public = source(SslMode::VerifyFull, "");
        assert!(public.tls_config().is_ok());
        assert!(CertificateDer::pem_slice_iter(public.ca.as_bytes()).flatten().count() > 50);
        assert!(source(SslMode::VerifyCa, "").tls_config().is_err());
        assert!(source(SslMode::VerifyFull, "damaged").tls_config().is_err());
    }

    #[test]
    fn error_sets_an_ipv6_address_apart_from_its_port() {
        for (host, expected) in [("fd00::1", " [fd00::1]:5432 "), ("old.shop", " old.shop:5432 ")] {
            let source = Source { host: host.to_owned(), port: 5432, ..Source::default() };
            assert!(matches!(source.unreachable("refused"), Failure::Transient(text) if text.contains(expected)));
        }
    }
}
