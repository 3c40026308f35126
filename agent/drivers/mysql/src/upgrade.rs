//! The versions of the server and of its data.

use crate::Mysql;
use crate::container::parse_version;
use crate::volume::{Files, VERSION};
use driver_core::program::{print_version, program_path};
use driver_core::{BoxFuture, ToolError, ToolRunner, UpgradeDriver, UpgradeError, VolumeError, notes};
use policies::database::mysql::VERSION_RULES;
use policies::world::version::{Version, VersionRules};
use protocol::database::Versions;
use protocol::maintenance::StorageMode;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The oldest release series whose statements the driver uses.
const OLDEST: &str = "8.4";
/// The file in `datadir` in which the server lists every version that has opened the data.
const HISTORY: &str = "mysql_upgrade_history";

#[derive(Deserialize)]
struct History {
    upgrade_history: Vec<Opening>,
}

#[derive(Deserialize)]
struct Opening {
    version: String,
}

impl UpgradeDriver for Mysql {
    fn rules(&self) -> VersionRules {
        VERSION_RULES
    }

    fn volume_versions(&self) -> Versions {
        versions(&self.files)
    }

    fn record_version(&self, version: &str) -> Result<(), VolumeError> {
        notes::write(&self.files.root, VERSION, version)
    }

    fn installed_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
        Box::pin(async move {
            let mysqld = program_path(self.settings.bin.as_deref(), "mysqld");
            let printed = print_version(tools.as_ref(), &mysqld, &["--no-defaults"], BTreeMap::new()).await?;
            let version = parse_version(&printed.stdout);
            let text = version.as_ref().map(Version::to_string);
            self.starts().installed = version;
            Ok(text)
        })
    }

    fn before_start<'a>(
        &'a self,
        _mode: Option<StorageMode>,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<(), UpgradeError>> {
        Box::pin(async move {
            let Some(installed) = self.installed() else { return Ok(()) };
            let data = self.on_volume(|files| Ok(versions(files).last)).await.unwrap_or_default();
            check(&installed.to_string(), data.as_deref())?;
            check_options(&installed.to_string(), &self.overrides)
        })
    }
}

/// The server upgrades its data when it opens it, and no earlier release series can read it then.
fn versions(files: &Files) -> Versions {
    if matches!(files.has_data(), Ok(false)) {
        return Versions::default();
    }
    let noted = notes::version(&files.root, VERSION).and_then(|text| Version::parse(&text));
    let opened = last_opened_by(files);
    // The note lags if the server died in its first start after an upgrade.
    let is_later_series = series(opened.as_ref()) > series(noted.as_ref());
    let last = if is_later_series { opened } else { noted };
    let readable_from = series(last.as_ref()).map(|series| series.to_string());
    Versions { program: None, last: last.map(|version| version.to_string()), readable_from }
}

fn series(version: Option<&Version>) -> Option<Version> {
    VERSION_RULES.line_of(&version?.to_string())
}

fn last_opened_by(files: &Files) -> Option<Version> {
    let json = files.volume().read(&files.data_dir.join(HISTORY), 1 << 20).ok()?;
    let history: History = serde_json::from_slice(&json).ok()?;
    Version::parse(&history.upgrade_history.last()?.version)
}

fn check(installed: &str, data: Option<&str>) -> Result<(), UpgradeError> {
    let own = VERSION_RULES.line_of(installed);
    if own < VERSION_RULES.line_of(OLDEST) {
        return Err(UpgradeError::NotPrepared(format!(
            "the image has MySQL {installed}, but the pilot needs {OLDEST} or later: upgrade the server without a pilot first"
        )));
    }
    match data {
        Some(data) if own < VERSION_RULES.line_of(data) => Err(UpgradeError::NotPrepared(format!(
            "the image has MySQL {installed}, which cannot open data that {data} has written: set the image to {data} or \
             later, or replace this member"
        ))),
        Some(_) | None => Ok(()),
    }
}

/// The server would upgrade the data first, and only then stop at an option that it does not know.
fn check_options(installed: &str, overrides: &[String]) -> Result<(), UpgradeError> {
    let has_old_plugin = overrides.iter().any(|line| line.split('=').next() == Some("mysql_native_password"));
    if has_old_plugin && VERSION_RULES.line_of(installed) > VERSION_RULES.line_of(OLDEST) {
        return Err(UpgradeError::NotPrepared(format!(
            "the image has MySQL {installed}, which lacks the plugin that the setting mysql_native_password names: change its \
             accounts to caching_sha2_password, and then remove the setting"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;

    #[test]
    fn older_series_never_opens_newer_data() {
        for (installed, data) in [("8.4.2", None), ("8.4.2", Some("8.4.10")), ("9.6.0", Some("8.4.2"))] {
            assert_eq!(check(installed, data), Ok(()), "{installed}");
        }
        for (installed, data) in [("8.0.33", None), ("8.4.10", Some("9.6.0")), ("9.5.0", Some("9.6.0"))] {
            assert!(check(installed, data).is_err(), "{installed}");
        }
    }

    #[test]
    fn servers_own_history_reveals_an_interrupted_upgrade() {
        let pod = Pod::new();
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.clone() };
        files.write_note(VERSION, "8.4.2").unwrap();
        assert_eq!(versions(&files).last, None);
        fs::write(pod.at("mysql.ibd"), "x").unwrap();
        assert_eq!(versions(&files).last.unwrap(), "8.4.2");
        fs::write(pod.at(HISTORY), r#"{"upgrade_history":[{"version":"8.4.2"},{"version":"9.6.0"}]}"#).unwrap();
        assert_eq!(versions(&files).last.unwrap(), "9.6.0");
        assert_eq!(versions(&files).readable_from.unwrap(), "9.6");
    }

    #[test]
    fn data_is_not_upgraded_while_the_old_password_plugin_is_set() {
        let overrides = ["mysql_native_password=ON".to_owned()];
        assert_eq!(check_options("8.4.10", &overrides), Ok(()));
        assert!(check_options("9.6.0", &overrides).is_err());
        assert_eq!(check_options("9.6.0", &[]), Ok(()));
    }
}
