//! The versions of the server and of its data.

use crate::Postgresql;
use crate::version::{check, check_release, major_of, parse_version};
use crate::volume::{Files, VERSION};
use driver_core::program::{print_version, program_path};
use driver_core::{BoxFuture, ToolError, ToolRunner, UpgradeDriver, UpgradeError, VolumeError, notes};
use policies::database::postgresql::VERSION_RULES;
use policies::world::version::{Version, VersionRules};
use protocol::database::Versions;
use protocol::launcher::ToolOutcome;
use protocol::maintenance::StorageMode;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// The supervisor's note in the configuration directory, for a pilot that starts beside a running server.
pub(crate) const IMAGE_VERSION: &str = "image-version";

impl UpgradeDriver for Postgresql {
    fn rules(&self) -> VersionRules {
        VERSION_RULES
    }

    /// The image's version, also while the data still needs the binaries in `previous_bin`.
    fn installed_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
        Box::pin(async move {
            let installed = run_for_version(self.settings.bin.as_deref(), tools.as_ref()).await?;
            let previous = match &self.settings.previous_bin {
                Some(bin) => Some(run_for_version(Some(bin.as_path()), tools.as_ref()).await?),
                None => None,
            };
            let mut starts = self.starts();
            starts.previous = previous.as_ref().and_then(|outcome| parse_version(&outcome.stdout));
            starts.previous_errors = previous.map(|outcome| outcome.stderr);
            starts.installed = parse_version(&installed.stdout);
            Ok(starts.installed.as_ref().map(Version::to_string))
        })
    }

    fn image_version(&self) -> Option<String> {
        notes::version(&self.settings.config, IMAGE_VERSION)
    }

    fn volume_versions(&self) -> Versions {
        versions(&self.files)
    }

    fn record_version(&self, version: &str) -> Result<(), VolumeError> {
        let Ok(Some(data)) = self.files.major() else { return Ok(()) };
        let mut available = Version::parse(version).into_iter().chain(self.starts().previous.clone());
        match available.find(|version| major_of(version) == data) {
            Some(running) => notes::write(&self.files.root, VERSION, &running.to_string()),
            None => Ok(()),
        }
    }

    fn before_start<'a>(
        &'a self,
        _mode: Option<StorageMode>,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<(), UpgradeError>> {
        Box::pin(async move {
            let Some(installed) = self.installed() else { return Ok(()) };
            let previous = self.starts().previous.as_ref().map(major_of);
            let data = self.on_volume(Files::major).await.unwrap_or_default();
            let errors = self.starts().previous_errors.clone();
            if let Some(errors) = errors
                && previous.is_none()
                && data.is_some_and(|data| data < major_of(&installed))
            {
                return Err(UpgradeError::NotPrepared(cannot_run_previous(&errors)));
            }
            check_release(&installed).map_err(|unfit| UpgradeError::NotPrepared(unfit.to_string()))?;
            check(major_of(&installed), previous, data).map_err(|unfit| UpgradeError::NotPrepared(unfit.to_string()))
        })
    }
}

async fn run_for_version(bin: Option<&Path>, tools: &dyn ToolRunner) -> Result<ToolOutcome, ToolError> {
    print_version(tools, &program_path(bin, "postgres"), &[], BTreeMap::new()).await
}

/// The copied binaries load the new image's libraries, which differ between releases of a distribution.
fn cannot_run_previous(errors: &str) -> String {
    let cause = errors.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or("they print no version");
    format!(
        "the binaries of `upgradeFrom` do not run in this image ({cause}): choose a new image that is built on the same \
         release of the same distribution, such as 18-bookworm after 17-bookworm"
    )
}

/// The note lags behind a major upgrade or a clone, so `PG_VERSION` decides.
fn versions(files: &Files) -> Versions {
    let Ok(Some(major)) = files.major() else { return Versions::default() };
    let noted = notes::version(&files.root, VERSION);
    let last = noted.filter(|text| Version::parse(text).is_some_and(|version| major_of(&version) == major));
    Versions { program: None, last: last.or_else(|| Some(major.to_string())), readable_from: Some(major.to_string()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;

    #[test]
    fn missing_library_of_the_previous_version_is_named() {
        let message = cannot_run_previous("postgres: error while loading shared libraries: libicuuc.so.72\n\n");
        assert!(message.contains("libraries: libicuuc.so.72): choose a new image"), "{message}");
    }

    #[test]
    fn note_of_another_major_version_is_ignored() {
        let pod = Pod::new();
        let files = Files::new(&pod.volume, "data");
        files.write_note(VERSION, "17.10").unwrap();
        assert_eq!(versions(&files).last, None);
        for (major, last) in [("17", "17.10"), ("18", "18")] {
            fs::write(pod.at("data/PG_VERSION"), major).unwrap();
            assert_eq!(versions(&files).last.unwrap(), last);
            assert_eq!(versions(&files).readable_from.unwrap(), major);
        }
    }
}
