//! The driver's settings.

use bootstrap::access::tls_mode::TlsMode;
use bootstrap::database::postgresql::{is_owned, server_settings};
use driver_core::member;
use driver_core::settings::ClientTls;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

const DEFAULT_FAILOVER_TIMEOUT: Duration = Duration::from_secs(4);
const FAILOVER_TIMEOUTS: RangeInclusive<Duration> = Duration::from_secs(2)..=Duration::from_secs(300);

driver_core::member_settings! {
    tls: ClientTls,
    /// The directory with the server of the major version that the data has until an upgrade.
    previous_bin: Option<PathBuf> = None,
    /// The user's rules for `pg_hba.conf`. A change is applied by a reload, as is one of `overrides`.
    hba: Option<String> = None,
    /// How long the primary may be silent before an election, from `2s` to `300s`. Default: `4s`.
    failover_timeout: Option<String> = None,
    /// A mounted Secret with the application's `username`, `password` and `database`.
    application: Option<PathBuf> = None,
    /// How far TLS is enforced.
    #[serde(skip_serializing_if = "TlsMode::is_required")]
    tls_mode: TlsMode = TlsMode::Require,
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

impl Default for Reloadable {
    fn default() -> Self {
        Self { server: UserFiles::default(), failover_timeout: DEFAULT_FAILOVER_TIMEOUT }
    }
}

impl Settings {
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
