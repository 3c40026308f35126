//! The driver's settings.

use crate::overrides::{self, Overrides};
use bootstrap::access::tls_mode::TlsMode;
use driver_core::member::{self, Certificate};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::PathBuf;

/// The content of `driver.yaml`. Start from `default()`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// Where both containers mount the data volume.
    pub volume: PathBuf,
    /// The server's `datadir`, relative to the volume. Empty if that is the volume itself. Default: `data`.
    pub data: String,
    /// A directory that both containers can write. It also holds the server's socket.
    pub config: PathBuf,
    /// The directory with `mysqld`. Default: it is found in `PATH`.
    pub bin: Option<PathBuf>,
    /// How `pilot` is run in the database's container. Default: `/pilot-bin/pilot`.
    pub pilot: Vec<String>,
    /// The DNS name of the headless Service. The group knows a member as `POD.DOMAIN`.
    pub domain: Option<String>,
    /// Replaces `domain` if pods share one network: the member's address in the group, which must outlive the pod.
    /// An IPv6 address needs `domain` too, because MySQL clones only from a name or an IPv4 address.
    pub peer_address: Option<IpAddr>,
    /// The text of the user's `my.cnf`. The header `[mysqld]` is optional.
    pub overrides: Option<String>,
    /// A mounted Secret with the `username` and `password` of the pilot's account. Required.
    pub credentials: Option<PathBuf>,
    /// The same for the administrator. Default: the image's entry point sets the password of `root` once.
    pub superuser: Option<PathBuf>,
    /// A mounted Secret with the `username`, `password` and `database` of the application.
    pub application: Option<PathBuf>,
    /// The server's certificate.
    pub tls: Tls,
    /// How far it is enforced.
    #[serde(skip_serializing_if = "TlsMode::is_required")]
    pub(crate) tls_mode: TlsMode,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            volume: PathBuf::new(),
            data: "data".to_owned(),
            config: PathBuf::new(),
            bin: None,
            pilot: Vec::new(),
            domain: None,
            peer_address: None,
            overrides: None,
            credentials: None,
            superuser: None,
            application: None,
            tls: Tls::default(),
            tls_mode: TlsMode::Require,
        }
    }
}

/// Whether certificates are verified, and clients must use TLS. Start from `default()`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Tls {
    /// The certificate of the port that clients and members share. Default: the server generates one.
    pub client: Option<Certificate>,
}

impl Settings {
    /// Checks the settings, and parses `overrides`. The error has every problem, one per line.
    pub(crate) fn validate(&self) -> Result<Overrides, String> {
        let mut errors = member::check_directories(&self.volume, &self.config);
        errors.extend(member::check_data_path(&self.data));
        if !self.peer_address.is_some_and(|address| address.is_ipv6()) {
            errors.extend(member::check_address(self.domain.as_deref(), self.peer_address));
        }
        if self.credentials.is_none() {
            errors.push("set `credentials` to a Secret with the pilot's `username` and `password`".to_owned());
        }
        let overrides = overrides::parse(self.overrides.as_deref().unwrap_or_default(), &mut errors);
        if errors.is_empty() { Ok(overrides) } else { Err(errors.join("\n")) }
    }

    /// The server's `datadir`.
    pub(crate) fn data_dir(&self) -> PathBuf {
        member::data_directory(&self.volume, &self.data)
    }

    /// The mounted Secret with the certificate.
    pub(crate) fn client_tls(&self) -> Option<PathBuf> {
        Some(self.tls.client.as_ref()?.secret.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_ipv6_peer_address_may_have_a_domain() {
        let is_accepted = |address: &str| {
            let settings = Settings {
                volume: "/v".into(),
                config: "/c".into(),
                credentials: Some("/s".into()),
                domain: Some("orders.shop.svc".to_owned()),
                peer_address: Some(address.parse().unwrap()),
                ..Settings::default()
            };
            settings.validate().is_ok()
        };
        assert!(is_accepted("fd00::2"));
        assert!(!is_accepted("10.0.0.2"));
    }

    #[test]
    fn every_error_is_named_at_once() {
        let overrides = Some("max_connections = 9\ngtid-mode = OFF".to_owned());
        let settings = Settings { volume: "/v".into(), data: "../a".into(), overrides, ..Settings::default() };
        let errors = settings.validate().unwrap_err();
        assert_eq!(errors.lines().count(), 5, "{errors}");
        for name in ["`config`", "`data`", "`domain`", "`credentials`", "`gtid_mode`"] {
            assert!(errors.contains(name), "{errors}");
        }
    }
}
