//! The part of `driver.yaml` that is the same for every database whose members have one data directory.

use crate::RenderError;
use crate::member::Certificate;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};

/// The certificate of a server that has one port for clients and members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClientTls {
    /// That of the port.
    pub client: Option<Certificate>,
}

/// The certificates of a server that has a port for clients and another for members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Tls {
    /// That of the clients' port.
    pub client: Option<Certificate>,
    /// That of the members' port.
    pub internode: Option<Certificate>,
}

/// The `HOST:PORT` under which the other members know this pod's member. It must be the same in every pod of that name.
///
/// # Errors
/// If the settings have neither `domain` nor `peer_address`.
pub fn host(pod: &str, domain: Option<&str>, peer_address: Option<IpAddr>, port: u16) -> Result<String, RenderError> {
    match (domain, peer_address) {
        (Some(domain), _) => Ok(format!("{pod}.{domain}:{port}")),
        (None, Some(address)) => Ok(SocketAddr::new(address, port).to_string()),
        (None, None) => Err(RenderError::Overrides { reason: "driver.yaml has no `domain`".to_owned() }),
    }
}

/// Declares a driver's `Settings`: the common fields, the type of `tls`, and its own fields with their defaults.
///
/// A struct with `serde(flatten)` would not do: it neither refuses unknown fields, nor reads `data: 1` as text.
#[macro_export]
macro_rules! member_settings {
    (tls: $tls:ty, $($(#[$attribute:meta])* $field:ident: $type:ty = $default:expr,)*) => {
        /// The content of `driver.yaml`.
        #[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub struct Settings {
            /// Where both containers mount the data volume.
            pub volume: std::path::PathBuf,
            /// The server's data directory, relative to the volume. Empty if that is the volume itself. Default: `data`.
            pub data: String,
            /// A writable directory at the same path in both containers.
            pub config: std::path::PathBuf,
            /// The directory with the server and its tools. Default: they are found in `PATH`.
            pub bin: Option<std::path::PathBuf>,
            /// The command that runs `pilot` in the database's container. Default: `/pilot-bin/pilot`.
            pub pilot: Vec<String>,
            /// The DNS name of the headless Service. A member's host is `POD.DOMAIN`.
            pub domain: Option<String>,
            /// Replaces `domain` if pods share one network: an address that this member keeps in every pod.
            pub peer_address: Option<std::net::IpAddr>,
            /// The user's settings for the server, in the syntax of its configuration file.
            pub overrides: Option<String>,
            /// A mounted Secret with the `username` and `password` of the pilot's own account.
            pub credentials: Option<std::path::PathBuf>,
            /// The same for the administrator.
            pub superuser: Option<std::path::PathBuf>,
            /// The certificates.
            pub tls: $tls,
            $($(#[$attribute])* pub $field: $type,)*
        }

        impl Default for Settings {
            fn default() -> Self {
                Self {
                    volume: Default::default(),
                    data: "data".to_owned(),
                    config: Default::default(),
                    bin: None,
                    pilot: Vec::new(),
                    domain: None,
                    peer_address: None,
                    overrides: None,
                    credentials: None,
                    superuser: None,
                    tls: Default::default(),
                    $($field: $default,)*
                }
            }
        }

        impl Settings {
            /// The settings of an agent that has no `driver.yaml`.
            pub fn from_flags(args: &$crate::DriverArgs) -> Self {
                let mut settings = Self {
                    volume: args.data_dir.clone(),
                    config: args.config_dir.clone(),
                    credentials: args.credentials.clone(),
                    ..Self::default()
                };
                settings.tls.client = args.tls.clone().map(|secret| $crate::member::Certificate { secret });
                settings
            }

            /// The mounted Secret with the certificate of the clients' port.
            pub fn client_tls(&self) -> Option<std::path::PathBuf> {
                Some(self.tls.client.as_ref()?.secret.clone())
            }
        }
    };
}

#[cfg(test)]
#[expect(unreachable_pub, reason = "the macro declares a driver's public settings")]
mod tests {
    use super::*;

    member_settings! {
        tls: ClientTls,
        /// A driver's own field.
        compare_every: String = "10m".to_owned(),
    }

    #[test]
    fn omitted_fields_have_their_defaults() {
        let settings: Settings = serde_saphyr::from_str("volume: /v\ntls: {client: {secret: /t}}").unwrap();
        assert_eq!(settings.data, "data");
        assert_eq!(settings.compare_every, "10m");
        assert_eq!(settings.client_tls(), Some("/t".into()));
    }

    #[test]
    fn unknown_field_is_refused() {
        for text in ["volumes: /v", "tls: {internode: {secret: /t}}"] {
            let error = serde_saphyr::from_str::<Settings>(text).unwrap_err();
            assert!(error.to_string().contains("unknown field"), "{error}");
        }
    }

    #[test]
    fn flags_stand_in_for_a_missing_file() {
        let args = crate::DriverArgs { data_dir: "/v".into(), tls: Some("/t".into()), ..Default::default() };
        let settings = Settings::from_flags(&args);
        assert_eq!(settings.volume, args.data_dir);
        assert_eq!(settings.client_tls(), args.tls);
        assert!(host("orders-0", settings.domain.as_deref(), settings.peer_address, 1).is_err());
    }
}
