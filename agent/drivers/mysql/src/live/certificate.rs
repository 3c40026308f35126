//! Has the server load a renewed certificate.

use crate::sql::{Connection, SqlError};
use driver_core::tls::mounted::{Mounted, TlsError};
use ring::digest::{Context, SHA256};
use std::path::Path;

/// Why the server keeps its certificate.
#[derive(Debug, thiserror::Error)]
pub(super) enum RenewalError {
    #[error(transparent)]
    Secret(#[from] TlsError),
    #[error("{0}")]
    Unfit(String),
    #[error(transparent)]
    Sql(#[from] SqlError),
}

/// Follows the Secret for one process. The first call always reloads, because the process may be older than this pilot.
#[derive(Default)]
pub(super) struct Renewal {
    loaded: Option<Vec<u8>>,
}

impl Renewal {
    /// Open connections are not affected.
    pub(super) async fn follow(&mut self, secret: &Path, connection: &mut Connection) -> Result<(), RenewalError> {
        let Some(digest) = self.due(secret)? else { return Ok(()) };
        connection.execute("ALTER INSTANCE RELOAD TLS").await?;
        if self.loaded.replace(digest).is_some() {
            tracing::info!("the server has loaded the renewed certificate");
        }
        Ok(())
    }

    /// The digest of the Secret's certificates, if they are usable and not loaded.
    fn due(&self, secret: &Path) -> Result<Option<Vec<u8>>, RenewalError> {
        let mounted = Mounted::read(secret)?;
        let mut context = Context::new(&SHA256);
        for certificate in mounted.own()?.chain.iter().chain(&mounted.authorities) {
            context.update(certificate.as_ref());
        }
        let digest = context.finish().as_ref().to_vec();
        if self.loaded.as_ref() == Some(&digest) {
            return Ok(None);
        }
        match mounted.doubt()? {
            Some(doubt) => Err(RenewalError::Unfit(doubt)),
            None => Ok(Some(digest)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
    use std::fs;

    fn issue(secret: &Path) {
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.distinguished_name.push(DnType::CommonName, "authority");
        let issuer = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        let own = CertificateParams::new(vec!["orders".to_owned()]).unwrap().signed_by(&key, &issuer).unwrap();
        for (name, pem) in [("tls.crt", own.pem()), ("tls.key", key.serialize_pem()), ("ca.crt", issuer.pem())] {
            fs::write(secret.join(name), pem).unwrap();
        }
    }

    #[test]
    fn only_a_changed_and_valid_certificate_is_loaded() {
        let directory = tempfile::tempdir().unwrap();
        let secret = directory.path();
        issue(secret);
        let renewal = Renewal { loaded: Renewal::default().due(secret).unwrap() };
        assert_eq!(renewal.due(secret).unwrap(), None);
        let old_authority = fs::read(secret.join("ca.crt")).unwrap();
        issue(secret);
        assert!(renewal.due(secret).unwrap().is_some());
        fs::write(secret.join("ca.crt"), old_authority).unwrap();
        assert!(matches!(renewal.due(secret), Err(RenewalError::Unfit(_))));
    }
}
