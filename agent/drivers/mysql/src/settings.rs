//! The driver's settings.

use crate::overrides::{self, Overrides};
use bootstrap::access::tls_mode::TlsMode;
use driver_core::member;
use driver_core::settings::ClientTls;
use std::path::PathBuf;

driver_core::member_settings! {
    tls: ClientTls,
    /// A mounted Secret with the `username`, `password` and `database` of the application.
    application: Option<PathBuf> = None,
    /// How far TLS is enforced.
    #[serde(skip_serializing_if = "TlsMode::is_required")]
    tls_mode: TlsMode = TlsMode::Require,
}

impl Settings {
    /// Checks the settings, and parses `overrides`. The error has every problem, one per line.
    pub(crate) fn validate(&self) -> Result<Overrides, String> {
        let mut errors = member::check_directories(&self.volume, &self.config);
        errors.extend(member::check_data_path(&self.data));
        // An IPv6 address needs `domain` too, because MySQL clones only from a name or an IPv4 address.
        if !self.peer_address.is_some_and(|address| address.is_ipv6()) {
            errors.extend(member::check_address(self.domain.as_deref(), self.peer_address));
        }
        if self.credentials.is_none() {
            errors.push("set `credentials` to a Secret with the pilot's `username` and `password`".to_owned());
        }
        let overrides = overrides::parse(self.overrides.as_deref().unwrap_or_default(), &mut errors);
        if errors.is_empty() { Ok(overrides) } else { Err(errors.join("\n")) }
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
