//! Makes a downloaded Java trust the machine's certificate authorities, which include those of a proxy or a mirror.

use super::command::run;
use super::{FetchError, failed};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

/// Where Debian, Fedora and SUSE keep them.
const BUNDLES: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];

/// Writes a trust store into this Java's home, and returns its path. `None` if the machine has no bundle.
pub(super) fn write(java_home: &Path) -> Result<Option<PathBuf>, FetchError> {
    let named = std::env::var_os("SSL_CERT_FILE").map(PathBuf::from);
    let Some(bundle) = named.into_iter().chain(BUNDLES.map(PathBuf::from)).find(|path| path.is_file()) else {
        return Ok(None);
    };
    let directory = tempfile::tempdir().map_err(|error| failed("create", &std::env::temp_dir(), error))?;
    let program = directory.path().join("TrustStore.java");
    fs::write(&program, include_str!("TrustStore.java")).map_err(|error| failed("write", &program, error))?;
    let store = java_home.join("machine.jks");
    run(Command::new(java_home.join("bin/java")).arg(&program).arg(&bundle).arg(&store))
        .map_err(|why| failed("read the certificates in", &bundle, io::Error::other(why)))?;
    Ok(Some(store))
}
