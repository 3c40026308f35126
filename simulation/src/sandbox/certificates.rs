//! Certificates for tests: an authority, and Secrets as cert-manager would write them with it.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, Error, IsCa, KeyPair, KeyUsagePurpose, date_time_ymd,
};
use std::fs;
use std::io;
use std::path::Path;

/// An authority with a key of its own.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// The entries of a Secret, in PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Secret {
    /// `ca.crt`
    pub authority: String,
    /// `tls.crt`
    pub certificate: String,
    /// `tls.key`
    pub key: String,
}

impl Authority {
    /// A new one. Two of the same name are still two.
    ///
    /// # Errors
    /// When the library cannot make it.
    pub fn new(name: &str) -> Result<Self, Error> {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        Ok(Self(CertifiedIssuer::self_signed(params, KeyPair::generate()?)?))
    }

    /// A certificate for this DNS name with a new key, good for the years to come.
    ///
    /// # Errors
    /// When the name is none, or the library cannot make it.
    pub fn issue(&self, name: &str) -> Result<Secret, Error> {
        self.issue_for(name, &KeyPair::generate()?, 2100)
    }

    /// The same with a key of one's own, good until this year begins.
    ///
    /// # Errors
    /// When the name is none, or the library cannot make it.
    pub fn issue_for(&self, name: &str, key: &KeyPair, until: i32) -> Result<Secret, Error> {
        let mut params = CertificateParams::new(vec![name.to_owned()])?;
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_before = date_time_ymd(2000, 1, 1);
        params.not_after = date_time_ymd(until, 1, 1);
        let certificate = params.signed_by(key, &self.0)?.pem();
        Ok(Secret { authority: self.0.as_ref().pem(), certificate, key: key.serialize_pem() })
    }

    /// A certificate for these DNS names and IP addresses. It has no Common Name, which a server could take for a user.
    ///
    /// # Errors
    /// If a name is invalid, or the certificate cannot be signed.
    pub fn issue_for_hosts(&self, hosts: Vec<String>) -> Result<Secret, Error> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::new(hosts)?;
        params.distinguished_name = rcgen::DistinguishedName::new();
        params.distinguished_name.push(DnType::OrganizationName, "sandbox");
        let certificate = params.signed_by(&key, &self.0)?.pem();
        Ok(Secret { authority: self.0.as_ref().pem(), certificate, key: key.serialize_pem() })
    }
}

impl Secret {
    /// Puts it into a folder, as a mounted Secret lies there.
    ///
    /// # Errors
    /// When the file system refuses.
    pub fn mount(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        for (entry, text) in [("ca.crt", &self.authority), ("tls.crt", &self.certificate), ("tls.key", &self.key)] {
            fs::write(folder.join(entry), text)?;
        }
        Ok(())
    }
}
