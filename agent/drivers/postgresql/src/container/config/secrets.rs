//! Copies of the mounted Secrets, in the form and with the permissions that the server and libpq demand.

use super::put;
use crate::access::{Access, DATABASE};
use crate::container::{TaskError, failed};
use bootstrap::database::postgresql::PORT;
use driver_core::tls::mounted::Mounted;
use driver_core::tls::name::shared_name;
use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// The settings that name the certificate's files, and their names in the Secret and among the copies.
pub(super) const TLS_FILES: [(&str, &str); 3] =
    [("ssl_cert_file", "tls.crt"), ("ssl_key_file", "tls.key"), ("ssl_ca_file", AUTHORITY)];
const AUTHORITY: &str = "ca.crt";
const PASSWORD_FILE: &str = "pgpass";
/// A peer that has vanished is noticed within about ten seconds, even on an idle connection.
const TIMEOUTS: &str = "connect_timeout=3 keepalives_idle=4 keepalives_interval=2 keepalives_count=3";

/// What was last copied.
#[derive(Debug, Default)]
pub(super) struct Copies {
    directory: PathBuf,
    pub(super) pilot: String,
    /// The contents of [`TLS_FILES`]. Empty without TLS.
    certificate: Vec<Vec<u8>>,
    /// A name that every member's certificate has.
    common_name: Option<String>,
    /// Whether other members may have no certificate.
    has_plain_peers: bool,
}

impl Copies {
    pub(super) fn new(access: &Access) -> Self {
        Self { directory: access.private_directory(), has_plain_peers: access.peer_tls().is_none(), ..Self::default() }
    }

    /// libpq reads the file for each connection, so a change needs no reload.
    pub(super) fn copy_password(&mut self, access: &Access) -> Result<(), TaskError> {
        let pilot = access.pilot()?;
        let password = pilot.password.replace('\\', r"\\").replace(':', r"\:");
        put(&self.directory.join(PASSWORD_FILE), format!("*:*:*:*:{password}\n").as_bytes())?;
        self.pilot = pilot.username;
        Ok(())
    }

    /// Returns whether the certificate has changed. One that the server could not load is not copied.
    pub(super) fn copy_certificate(&mut self, secret: &Path) -> Result<bool, TaskError> {
        let contents = read_certificate(secret)?;
        if contents == self.certificate {
            return Ok(false);
        }
        let names = Mounted::read(secret).and_then(|mounted| Ok(mounted.own()?.names()));
        let names = names.map_err(|error| TaskError::Refused(error.to_string()))?;
        if read_certificate(secret)? != contents {
            // The kubelet has replaced the Secret between the reads.
            return self.copy_certificate(secret);
        }
        for ((_, name), content) in TLS_FILES.iter().zip(&contents) {
            put(&self.directory.join(name), content)?;
        }
        self.certificate = contents;
        self.common_name = shared_name(&names);
        Ok(true)
    }

    /// How libpq reaches the member at this address as the pilot.
    pub(super) fn conninfo(&self, address: IpAddr) -> String {
        let path = |name: &str| quoted(&self.directory.join(name).to_string_lossy());
        let host = self.common_name.as_deref().map_or_else(|| address.to_string(), quoted);
        let tls = if self.certificate.is_empty() || self.has_plain_peers {
            "sslmode=disable".to_owned()
        } else {
            let mode = if self.common_name.is_some() { "verify-full" } else { "verify-ca" };
            format!("sslmode={mode} sslrootcert={}", path(AUTHORITY))
        };
        let login = format!("user={} passfile={} dbname={DATABASE}", quoted(&self.pilot), path(PASSWORD_FILE));
        format!("host={host} hostaddr={address} port={PORT} {login} {tls} gssencmode=disable {TIMEOUTS}")
    }
}

fn read_certificate(secret: &Path) -> Result<Vec<Vec<u8>>, TaskError> {
    let paths = TLS_FILES.iter().map(|(_, name)| secret.join(name));
    paths.map(|path| fs::read(&path).map_err(failed("read", &path))).collect()
}

/// A value of a connection string.
pub(super) fn quoted(value: &str) -> String {
    format!("'{}'", value.replace('\\', r"\\").replace('\'', r"\'"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    #[test]
    fn broken_renewal_leaves_the_last_certificate() {
        let pod = Pod::new();
        let mut copies = Copies { directory: pod.volume.clone(), ..Copies::default() };
        let issued = rcgen::generate_simple_self_signed(["orders.shop".to_owned()]).unwrap();
        fs::write(pod.at("tls/ca.crt"), issued.cert.pem()).unwrap();
        fs::write(pod.at("tls/tls.crt"), issued.cert.pem()).unwrap();
        fs::write(pod.at("tls/tls.key"), issued.signing_key.serialize_pem()).unwrap();
        assert!(copies.copy_certificate(&pod.at("tls")).unwrap());
        assert!(!copies.copy_certificate(&pod.at("tls")).unwrap());
        let conninfo = copies.conninfo(IpAddr::from([10, 0, 0, 3]));
        assert!(conninfo.starts_with("host='orders.shop' hostaddr=10.0.0.3 ") && conninfo.contains("verify-full"));

        fs::write(pod.at("tls/tls.key"), "broken").unwrap();
        assert!(copies.copy_certificate(&pod.at("tls")).is_err());
        assert_eq!(fs::read_to_string(pod.at("tls.key")).unwrap(), issued.signing_key.serialize_pem());
    }
}
