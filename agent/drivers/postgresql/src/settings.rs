//! The driver's settings.

use bootstrap::access::tls_mode::TlsMode;
use bootstrap::database::postgresql::{is_owned, server_settings};
use driver_core::DriverArgs;
use driver_core::member::{self, Certificate};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_FAILOVER_TIMEOUT: Duration = Duration::from_secs(4);
const FAILOVER_TIMEOUTS: RangeInclusive<Duration> = Duration::from_secs(2)..=Duration::from_secs(300);

/// The content of `driver.yaml`. Start from `default()`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// Where both containers mount the data volume.
    pub volume: PathBuf,
    /// `PGDATA`, relative to the volume. Default: `data`. Empty if an adopted server has it at the volume's root, from where
    /// it is moved to `pgdata`.
    pub data: String,
    /// A directory that both containers can write. It also holds the sockets of the server and its supervisor.
    pub config: PathBuf,
    /// The directory with `postgres` and its tools. Default: they are found in `PATH`.
    pub bin: Option<PathBuf>,
    /// The same for the major version that the data has until an upgrade.
    pub previous_bin: Option<PathBuf>,
    /// How `pilot` is run in the database's container. Default: `/pilot-bin/pilot`.
    pub pilot: Vec<String>,
    /// The DNS name of the headless Service.
    pub domain: Option<String>,
    /// Replaces `domain` if pods share one network: the only address on which the server listens.
    pub peer_address: Option<IpAddr>,
    /// The text of the user's `postgresql.conf`. A change is applied by a reload.
    pub overrides: Option<String>,
    /// The user's rules for `pg_hba.conf`. A change is applied by a reload.
    pub hba: Option<String>,
    /// How long the primary may be silent before an election, from `2s` to `300s`. Default: `4s`.
    pub failover_timeout: Option<String>,
    /// A mounted Secret with the `username` and `password` of the pilots' role. Required.
    pub credentials: Option<PathBuf>,
    /// The same for a superuser. Default: the image's variables set one up once.
    pub superuser: Option<PathBuf>,
    /// A mounted Secret with the application's `username`, `password` and `database`.
    pub application: Option<PathBuf>,
    /// The server's certificate.
    pub tls: Tls,
    /// How far it is enforced.
    #[serde(skip_serializing_if = "TlsMode::is_required")]
    pub(crate) tls_mode: TlsMode,
}

/// Whether clients and members must use TLS. Start from `default()`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Tls {
    /// The certificate of the port that clients and members share. Default: there is no TLS.
    pub client: Option<Certificate>,
}

/// The settings that apply without a restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reloadable {
    pub(crate) server: UserFiles,
    pub(crate) failover_timeout: Duration,
}

/// The user's part of the server's files. The supervisor reads it, and may be older than the agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct UserFiles {
    /// Names and values for `postgresql.conf`.
    pub(crate) settings: Vec<(String, String)>,
    /// Lines for `pg_hba.conf`.
    pub(crate) hba: String,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            volume: PathBuf::new(),
            data: "data".to_owned(),
            config: PathBuf::new(),
            bin: None,
            previous_bin: None,
            pilot: Vec::new(),
            domain: None,
            peer_address: None,
            overrides: None,
            hba: None,
            failover_timeout: None,
            credentials: None,
            superuser: None,
            application: None,
            tls: Tls::default(),
            tls_mode: TlsMode::Require,
        }
    }
}

impl Default for Reloadable {
    fn default() -> Self {
        Self { server: UserFiles::default(), failover_timeout: DEFAULT_FAILOVER_TIMEOUT }
    }
}

impl Settings {
    /// The settings of an agent that has no `driver.yaml`.
    pub(crate) fn from_flags(args: &DriverArgs) -> Self {
        Self {
            volume: args.data_dir.clone(),
            config: args.config_dir.clone(),
            credentials: args.credentials.clone(),
            tls: Tls { client: args.tls.clone().map(Certificate::new) },
            ..Self::default()
        }
    }

    /// Checks and parses the settings. The error has every problem, one per line.
    pub(crate) fn validate(&self) -> Result<Reloadable, String> {
        let mut errors = member::check_directories(&self.volume, &self.config);
        errors.extend(member::check_data_path(&self.data));
        errors.extend(member::check_address(self.domain.as_deref(), self.peer_address));
        if self.credentials.is_none() {
            errors.push("set `credentials` to a Secret with the pilots' `username` and `password`".to_owned());
        }
        let settings = self.parse_overrides(&mut errors);
        let failover_timeout = self.parse_failover_timeout(&mut errors);
        if !errors.is_empty() {
            return Err(errors.join("\n"));
        }
        Ok(Reloadable { server: UserFiles { settings, hba: self.hba.clone().unwrap_or_default() }, failover_timeout })
    }

    fn parse_overrides(&self, errors: &mut Vec<String>) -> Vec<(String, String)> {
        let settings = match server_settings(self.overrides.as_deref().unwrap_or_default()) {
            Ok(settings) => settings,
            Err(error) => {
                errors.push(format!("`overrides` must be the text of a postgresql.conf: {error}"));
                return Vec::new();
            }
        };
        for setting in settings.iter().filter(|setting| is_owned(&setting.name)) {
            errors.push(format!("the pilot sets `{}` itself: remove it", setting.name));
        }
        settings.into_iter().map(|setting| (setting.name, setting.value)).collect()
    }

    fn parse_failover_timeout(&self, errors: &mut Vec<String>) -> Duration {
        let Some(text) = &self.failover_timeout else { return DEFAULT_FAILOVER_TIMEOUT };
        match humantime::parse_duration(text) {
            Ok(timeout) if FAILOVER_TIMEOUTS.contains(&timeout) => timeout,
            Ok(_) | Err(_) => {
                errors.push(format!("`failover_timeout` is `{}`, but must be from 2s to 300s", text.escape_debug()));
                DEFAULT_FAILOVER_TIMEOUT
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_is_named_at_once() {
        let settings = Settings {
            volume: "/v".into(),
            data: "../a".into(),
            overrides: Some("work_mem = 8MB\nFSYNC = off".to_owned()),
            failover_timeout: Some("10ms".to_owned()),
            ..Settings::default()
        };
        let errors = settings.validate().unwrap_err();
        let names = ["`config`", "`data`", "`domain`", "`credentials`", "`fsync`", "`failover_timeout`"];
        assert_eq!(errors.lines().count(), names.len(), "{errors}");
        assert!(names.iter().all(|name| errors.contains(name)), "{errors}");
    }
}
