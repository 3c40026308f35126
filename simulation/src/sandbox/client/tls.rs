//! A client that speaks TLS, as a user's would.

use crate::sandbox::certificates::Secret;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use std::sync::Arc;
use tokio_rustls::TlsConnector;

/// With which certificate a client comes, and whom it expects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientTls {
    /// Its own certificate, and the authority that it believes.
    pub secret: Secret,
    /// The DNS name that the servers' certificates must be good for.
    pub server: String,
}

impl ClientTls {
    /// A connector with these certificates, and the name to connect to.
    pub(crate) fn connector(&self) -> Result<(TlsConnector, ServerName<'static>), String> {
        let said = |error: &dyn std::fmt::Display| error.to_string();
        let mut roots = RootCertStore::empty();
        for authority in CertificateDer::pem_slice_iter(self.secret.authority.as_bytes()) {
            roots.add(authority.map_err(|e| said(&e))?).map_err(|e| said(&e))?;
        }
        let own: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(self.secret.certificate.as_bytes()).collect();
        let key = PrivateKeyDer::from_pem_slice(self.secret.key.as_bytes()).map_err(|e| said(&e))?;
        let config = ClientConfig::builder_with_provider(Arc::new(driver_core::tls::mounted::provider()))
            .with_safe_default_protocol_versions()
            .map_err(|e| said(&e))?
            .with_root_certificates(roots)
            .with_client_auth_cert(own.map_err(|e| said(&e))?, key)
            .map_err(|e| said(&e))?;
        Ok((TlsConnector::from(Arc::new(config)), ServerName::try_from(self.server.clone()).map_err(|e| said(&e))?))
    }
}
