//! The certificate in the form that the server reads, and its renewal.

use driver_core::notes;
use driver_core::volume::Volume;
use ring::digest::{SHA256, digest};
use std::path::Path;
use std::{fs, io};

/// The file in the configuration directory with the certificate and its key.
pub(crate) const PEM: &str = "server.pem";
/// The note there with the digest of the Secret that the server has loaded.
const LOADED: &str = "certificate-loaded";
/// The permissions of a file with a key. The server refuses a key file that others can read.
pub(crate) const PRIVATE: u32 = 0o600;

/// The content of the mounted Secret.
pub(crate) struct Bundle {
    pem: Vec<u8>,
    digest: String,
}

impl Bundle {
    pub(crate) fn read(secret: &Path) -> io::Result<Self> {
        let pem = [fs::read(secret.join("tls.crt"))?, fs::read(secret.join("tls.key"))?].join(&b'\n');
        let all = [pem.clone(), fs::read(secret.join("ca.crt"))?].concat();
        Ok(Self { pem, digest: hex::encode(digest(&SHA256, &all)) })
    }

    /// Writes [`PEM`]. It must belong to the server's user, so this runs in the database's container.
    pub(crate) fn write(&self, config: &Path) -> io::Result<()> {
        Volume::new(config).replace(&config.join(PEM), &self.pem, PRIVATE)
    }

    pub(crate) fn mark_loaded(&self, config: &Path) -> io::Result<()> {
        notes::write(config, LOADED, &self.digest).map_err(io::Error::other)
    }

    pub(crate) fn is_loaded(&self, config: &Path) -> bool {
        notes::read(config, LOADED).is_ok_and(|loaded| loaded.as_ref() == Some(&self.digest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
}
