//! The certificate in the form that the server reads, and its renewal.

use crate::launch::Launch;
use driver_core::tls::mounted::{Mounted, TlsError, provider};
use driver_core::volume::Volume;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::server::WebPkiClientVerifier;

/// The file in the configuration directory with the certificate and its key.
pub(crate) const PEM: &str = "server.pem";
/// The directory there with a copy of the Secret that the server has loaded.
pub(crate) const LOADED: &str = "loaded-tls";
/// The permissions of a file with a key. The server refuses a key file that others can read.
pub(crate) const PRIVATE: u32 = 0o600;

/// Why members and pilots could not connect with a certificate.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Unfit {
    #[error(transparent)]
    Secret(#[from] TlsError),
    #[error("{0}")]
    AsServer(String),
    #[error("members cannot connect with the certificate ({0}): issue it for both server and client authentication")]
    AsClient(String),
    #[error("the certificate is not valid for {0}: add `*.{1}` to its DNS names")]
    HostName(String, String),
}

/// Checks the Secret, if there is one. The server itself loads a certificate with any names and usages.
pub(crate) fn check(launch: &Launch) -> Result<(), Unfit> {
    let Some(secret) = &launch.access.tls else { return Ok(()) };
    let mounted = Mounted::read(secret)?;
    if let Some(doubt) = mounted.doubt()? {
        return Err(Unfit::AsServer(doubt));
    }
    let own = mounted.own()?;
    if let Some((first, others)) = own.chain.split_first() {
        let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(mounted.roots()?), Arc::new(provider()));
        let verifier = builder.build().map_err(|error| Unfit::AsClient(error.to_string()))?;
        let verified = verifier.verify_client_cert(first, others, UnixTime::now());
        verified.map_err(|error| Unfit::AsClient(error.to_string()))?;
    }
    let Some(domain) = &launch.domain else { return Ok(()) };
    let host = format!("{}.{domain}", launch.name);
    let names = own.names();
    if names.contains(&host) || names.contains(&format!("*.{domain}")) {
        return Ok(());
    }
    Err(Unfit::HostName(host, domain.clone()))
}

/// The content of the mounted Secret.
#[derive(PartialEq, Eq)]
pub(crate) struct Bundle {
    certificate: Vec<u8>,
    key: Vec<u8>,
    authorities: Vec<u8>,
}

impl Bundle {
    pub(crate) fn read(secret: &Path) -> io::Result<Self> {
        Ok(Self {
            certificate: fs::read(secret.join("tls.crt"))?,
            key: fs::read(secret.join("tls.key"))?,
            authorities: fs::read(secret.join("ca.crt"))?,
        })
    }

    /// Writes [`PEM`]. It must belong to the server's user, so this runs in the database's container.
    pub(crate) fn write(&self, config: &Path) -> io::Result<()> {
        let pem = [self.certificate.as_slice(), self.key.as_slice()].join(&b'\n');
        Volume::new(config).replace(&config.join(PEM), &pem, PRIVATE)
    }

    pub(crate) fn mark_loaded(&self, config: &Path) -> io::Result<()> {
        let copy = config.join(LOADED);
        fs::create_dir_all(&copy)?;
        for (name, content) in [("tls.crt", &self.certificate), ("tls.key", &self.key), ("ca.crt", &self.authorities)] {
            Volume::new(config).replace(&copy.join(name), content, PRIVATE)?;
        }
        Ok(())
    }

    pub(crate) fn is_loaded(&self, config: &Path) -> bool {
        Self::read(&config.join(LOADED)).is_ok_and(|loaded| loaded == *self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::ExtendedKeyUsagePurpose::{self, ClientAuth, ServerAuth};
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn change_to_any_file_needs_a_reload() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path();
        let names = ["tls.crt", "tls.key", "ca.crt"];
        for name in names {
            fs::write(path.join(name), name).unwrap();
        }
        Bundle::read(path).unwrap().write(path).unwrap();
        assert_eq!(fs::read_to_string(path.join(PEM)).unwrap(), "tls.crt\ntls.key");
        assert_eq!(fs::metadata(path.join(PEM)).unwrap().permissions().mode() & 0o777, PRIVATE);
        for name in names {
            Bundle::read(path).unwrap().mark_loaded(path).unwrap();
            assert!(Bundle::read(path).unwrap().is_loaded(path));
            fs::write(path.join(name), "renewed").unwrap();
            assert!(!Bundle::read(path).unwrap().is_loaded(path), "{name}");
        }
    }

    fn check_issued(name: &str, usages: Vec<ExtendedKeyUsagePurpose>) -> Result<(), Unfit> {
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.distinguished_name.push(DnType::CommonName, "authority");
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().unwrap()).unwrap();
        let mut own = CertificateParams::new(vec![name.to_owned()]).unwrap();
        own.extended_key_usages = usages;
        let key = KeyPair::generate().unwrap();
        let secret = tempfile::tempdir().unwrap();
        fs::write(secret.path().join("tls.crt"), own.signed_by(&key, &authority).unwrap().pem()).unwrap();
        fs::write(secret.path().join("tls.key"), key.serialize_pem()).unwrap();
        fs::write(secret.path().join("ca.crt"), authority.pem()).unwrap();
        let mut launch = Launch::example();
        launch.access.tls = Some(secret.path().to_owned());
        check(&launch)
    }

    #[test]
    fn certificate_needs_the_members_name_and_both_usages() {
        let members = "*.orders.shop.svc";
        check_issued(members, Vec::new()).unwrap();
        check_issued(members, vec![ServerAuth, ClientAuth]).unwrap();
        assert!(matches!(check_issued(members, vec![ServerAuth]), Err(Unfit::AsClient(_))));
        assert!(matches!(check_issued(members, vec![ClientAuth]), Err(Unfit::AsServer(_))));
        assert!(matches!(check_issued("orders.shop.svc", Vec::new()), Err(Unfit::HostName(..))));
    }
}
