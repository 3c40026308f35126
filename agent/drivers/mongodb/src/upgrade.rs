//! The versions of the server and of its data.

use crate::Mongo;
use crate::container::parse_version;
use crate::volume::{COMPATIBILITY, Files, VERSION};
use driver_core::program::{print_version, program_path};
use driver_core::{BoxFuture, ToolError, ToolRunner, UpgradeDriver, UpgradeError, VolumeError, notes};
use policies::database::mongodb::VERSION_RULES;
use policies::world::version::VersionRules;
use protocol::database::Versions;
use protocol::maintenance::StorageMode;
use std::collections::BTreeMap;
use std::sync::Arc;
use steps::database::mongodb::upgrade::Line;

/// The oldest release line whose commands the driver speaks.
const OLDEST: &str = "7.0";

impl UpgradeDriver for Mongo {
    fn rules(&self) -> VersionRules {
        VERSION_RULES
    }

    fn installed_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
        Box::pin(async move {
            let mongod = program_path(self.settings.bin.as_deref(), "mongod");
            // With the official image's value, the program may exit at once on a recent kernel.
            let env = BTreeMap::from([("GLIBC_TUNABLES".to_owned(), String::new())]);
            let version = parse_version(&print_version(tools.as_ref(), &mongod, &[], env).await?.stdout);
            self.shared().installed.clone_from(&version);
            Ok(version.map(|version| version.to_string()))
        })
    }

    fn volume_versions(&self) -> Versions {
        versions(&self.files)
    }

    fn record_version(&self, version: &str) -> Result<(), VolumeError> {
        notes::write(&self.files.root, VERSION, version)
    }

    fn before_start<'a>(
        &'a self,
        _mode: Option<StorageMode>,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<(), UpgradeError>> {
        Box::pin(async move {
            let Some(installed) = self.installed() else { return Ok(()) };
            let versions = self.on_volume(|files| Ok(versions(files))).await.unwrap_or_default();
            match refusal(&installed.to_string(), versions.readable_from.as_deref()) {
                Some(why) => Err(UpgradeError::NotPrepared(why)),
                None => Ok(()),
            }
        })
    }
}

/// Notes can outlast the data that they describe.
fn versions(files: &Files) -> Versions {
    if files.has_data().is_ok_and(|has_data| !has_data) {
        return Versions::default();
    }
    Versions {
        program: None,
        last: notes::version(&files.root, VERSION),
        readable_from: notes::version(&files.root, COMPATIBILITY),
    }
}

fn refusal(installed: &str, compatibility: Option<&str>) -> Option<String> {
    let binary = Line::parse(installed)?;
    if Some(binary) < Line::parse(OLDEST) {
        return Some(format!("the image has version {installed}, but the pilot needs {OLDEST} or later"));
    }
    let fcv = compatibility.and_then(Line::parse).filter(|fcv| !binary.opens(*fcv))?;
    Some(format!(
        "the image has version {installed}, which cannot open data with the feature compatibility version {fcv}: go back to \
         the last image, and finish each upgrade before the next"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_must_open_the_compatibility_version() {
        for (installed, fcv) in
            [("8.0.23", Some("7.0")), ("7.0.34", Some("7.0")), ("8.3.7", Some("8.0")), ("8.0.1", None)]
        {
            assert_eq!(refusal(installed, fcv), None, "{installed}");
        }
        for (installed, fcv) in [("8.3.7", Some("7.0")), ("7.0.34", Some("8.0")), ("6.0.1", None)] {
            assert!(refusal(installed, fcv).is_some(), "{installed}");
        }
    }
}
