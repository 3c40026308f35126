//! Certificates and key of a mounted Secret.

use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::{Error as PemError, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

/// The longest file, in bytes: a long chain and many authorities are a tenth of it.
const LONGEST: u64 = 256 << 10;

type ReadEntry<'a> = dyn Fn(&Path) -> Result<Vec<u8>, TlsError> + 'a;

/// Why TLS cannot be spoken. The found value, the rule, the remedy.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum TlsError {
    #[error(
        "cannot read {path}: {source}; the Secret needs the entries `tls.crt`, `tls.key` and `ca.crt`, as cert-manager writes \
         them",
        path = path.display()
    )]
    Read { path: PathBuf, source: io::Error },
    #[error("{path} is longer than {LONGEST} bytes, too long for a certificate: fix the Secret", path = path.display())]
    Long { path: PathBuf },
    #[error("{path} contains no PEM {what} ({why}): fix the Secret", path = path.display())]
    Pem { path: PathBuf, what: &'static str, why: String },
    #[error(
        "{path} is not the key of the first certificate in `tls.crt`, or its type is unsupported ({why}): put a \
         matching key and certificate into the Secret",
        path = path.display()
    )]
    Key { path: PathBuf, why: String },
    #[error("{path} contains an unusable CA certificate ({why}): fix the Secret", path = path.display())]
    Authority { path: PathBuf, why: rustls::Error },
    #[error("cannot write {path}, from which the database reads its certificates: {source}", path = path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error("cannot initialize the TLS library: {0}")]
    Library(#[from] rustls::Error),
}

/// What a Secret holds.
pub struct Mounted {
    folder: PathBuf,
    /// `ca.crt`: who is believed.
    pub authorities: Vec<CertificateDer<'static>>,
    /// `tls.crt` and `tls.key`: who we are. A pilot that only looks needs none.
    pub own: Option<Own>,
}

/// A certificate, those that link it to its authority, and its key.
pub struct Own {
    /// `tls.crt`.
    pub chain: Vec<CertificateDer<'static>>,
    /// `tls.key`.
    pub key: PrivateKeyDer<'static>,
}

/// ring, like every other connection of the pilot's: with two providers in one process the library refuses to choose.
#[expect(deprecated, reason = "ring has no post-quantum key exchange, but is the only cryptography that the pilot links")]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

impl Mounted {
    /// Reads the folder of a Secret.
    pub fn read(folder: &Path) -> Result<Self, TlsError> {
        let path = folder.join("ca.crt");
        let authorities = certificates(&path, &read(&path)?)?;
        let own = if folder.join("tls.crt").exists() || folder.join("tls.key").exists() {
            Some(Own::read(folder, &read)?)
        } else {
            None
        };
        Ok(Self { folder: folder.to_owned(), authorities, own })
    }

    /// Takes all three entries from `read`.
    pub(crate) fn from_entries(read: &ReadEntry<'_>) -> Result<Self, TlsError> {
        let folder = PathBuf::new();
        let path = folder.join("ca.crt");
        let authorities = certificates(&path, &read(&path)?)?;
        Ok(Self { own: Some(Own::read(&folder, read)?), folder, authorities })
    }

    /// Our own certificate; without one the Secret is of no use to a server.
    pub fn own(&self) -> Result<&Own, TlsError> {
        self.own.as_ref().ok_or_else(|| {
            let source = io::Error::from(io::ErrorKind::NotFound);
            TlsError::Read { path: self.folder.join("tls.crt"), source }
        })
    }

    /// The authorities, as the library checks by them.
    pub fn roots(&self) -> Result<RootCertStore, TlsError> {
        let mut roots = RootCertStore::empty();
        for authority in &self.authorities {
            roots
                .add(authority.clone())
                .map_err(|why| TlsError::Authority { path: self.folder.join("ca.crt"), why })?;
        }
        Ok(roots)
    }

    /// What makes others refuse our own certificate: that it has expired, or is not of this authority.
    pub fn doubt(&self) -> Result<Option<String>, TlsError> {
        let (own, roots) = (self.own()?, self.roots()?);
        let Some((first, others)) = own.chain.split_first() else { return Ok(None) };
        let certificate = ParsedCertificate::try_from(first)?;
        let algorithms = provider().signature_verification_algorithms.all;
        let checked =
            verify_server_cert_signed_by_trust_anchor(&certificate, &roots, others, UnixTime::now(), algorithms);
        Ok(checked.err().map(|why| {
            let path = self.folder.join("tls.crt");
            format!(
                "{} fails verification against the Secret's `ca.crt` ({why}): renew the certificate or fix the \
                 Secret",
                path.display()
            )
        }))
    }
}

impl Own {
    fn read(folder: &Path, read: &ReadEntry<'_>) -> Result<Self, TlsError> {
        let path = folder.join("tls.crt");
        let chain = certificates(&path, &read(&path)?)?;
        let path = folder.join("tls.key");
        let key = PrivateKeyDer::from_pem_slice(&read(&path)?).map_err(|error| {
            let what = "unencrypted private key";
            TlsError::Pem { path: path.clone(), what, why: said(&error) }
        })?;
        let own = Self { chain, key };
        let fits = provider()
            .key_provider
            .load_private_key(own.key.clone_key())
            .and_then(|key| CertifiedKey::new(own.chain.clone(), key).keys_match());
        match fits {
            Ok(()) => Ok(own),
            Err(why) => Err(TlsError::Key { path, why: why.to_string() }),
        }
    }

    /// The DNS names of the certificate, in lower case.
    pub fn names(&self) -> BTreeSet<String> {
        self.chain.first().map(names).unwrap_or_default()
    }
}

/// The DNS names of a certificate, in lower case; a wildcard is a name like any other.
pub fn names(certificate: &CertificateDer<'_>) -> BTreeSet<String> {
    webpki::EndEntityCert::try_from(certificate)
        .map(|parsed| parsed.valid_dns_names().map(str::to_ascii_lowercase).collect())
        .unwrap_or_default()
}

fn certificates(path: &Path, text: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let none = |why: String| TlsError::Pem { path: path.to_owned(), what: "certificate", why };
    let all: Vec<_> = CertificateDer::pem_slice_iter(text).collect::<Result<_, _>>().map_err(|e| none(said(&e)))?;
    if all.is_empty() { Err(none("nothing was found".to_owned())) } else { Ok(all) }
}

/// The library's own words name types.
fn said(error: &PemError) -> String {
    if matches!(error, PemError::NoItemsFound) { "nothing was found".to_owned() } else { error.to_string() }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    let read = |source| TlsError::Read { path: path.to_owned(), source };
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(read)?;
    // A file that is a device never ends.
    io::Read::read_to_end(&mut io::Read::take(file, LONGEST + 1), &mut bytes).map_err(read)?;
    let fits = u64::try_from(bytes.len()).is_ok_and(|length| length <= LONGEST);
    if fits { Ok(bytes) } else { Err(TlsError::Long { path: path.to_owned() }) }
}
