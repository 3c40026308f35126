//! The versions of the server and of its data.

use crate::Postgresql;
use crate::container::binaries::{major_of, parse_version, program_path};
use crate::dialect::OLDEST;
use crate::volume::{Files, VERSION};
use driver_core::{BoxFuture, ToolError, ToolRunner, UpgradeDriver, UpgradeError, VolumeError, notes};
use policies::database::postgresql::VERSION_RULES;
use policies::world::version::{Version, VersionRules};
use protocol::database::Versions;
use protocol::launcher::{Program, ToolOutcome};
use protocol::maintenance::StorageMode;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Before these releases, a server that has just started may commit without its synchronous standbys. They also have the fixes
/// of `pg_rewind`, which deleted WAL that it needed, and of a standby that looped at a record across pages.
const LEAST_RELEASES: [&str; 2] = ["15.13", "16.9"];
/// The same release of 17. Clusters run earlier ones, so a promotion makes up for the first fix.
const FIXED_17: &str = "17.5";
const ANSWER_WITHIN: Duration = Duration::from_secs(20);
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
            let installed = print_version(self.settings.bin.as_deref(), tools.as_ref()).await?;
            let previous = match &self.settings.previous_bin {
                Some(bin) => Some(print_version(Some(bin.as_path()), tools.as_ref()).await?),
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

async fn print_version(bin: Option<&Path>, tools: &dyn ToolRunner) -> Result<ToolOutcome, ToolError> {
    let argv = vec![program_path(bin, "postgres").to_string_lossy().into_owned(), "--version".to_owned()];
    tools.run(&Program { argv, env: BTreeMap::new() }, ANSWER_WITHIN).await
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

/// Whether this release, which pilots run, waits for no standby until its checkpointer has started.
pub(crate) fn commits_alone_at_start(version: &Version) -> bool {
    Version::parse(FIXED_17).is_some_and(|fixed| major_of(version) == major_of(&fixed) && *version < fixed)
}

/// Why an image cannot run the server.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UnfitImage {
    #[error(
        "PostgreSQL {version} lacks fixes that a failover needs: use an image of {least} or a later {major}.x, \
         built on the same release of the same distribution. It opens the same data"
    )]
    LacksFixes { version: Version, least: Version, major: u32 },
    #[error(
        "the image or the data is of PostgreSQL {oldest}, but the pilot needs {OLDEST} or later: upgrade the server \
         without a pilot first"
    )]
    Unsupported { oldest: u32 },
    #[error(
        "the image has PostgreSQL {installed}, which cannot open data of {data}: set the image to a release of {data}"
    )]
    OlderThanData { installed: u32, data: u32 },
    #[error(
        "the image has PostgreSQL {installed}, and the data is of {data}: set the image back, or upgrade the data by \
         setting `upgradeFrom` to the image of {data}"
    )]
    NewerThanData { installed: u32, data: u32 },
}

/// Refuses a minor release that lacks a fix on which the election relies.
pub(crate) fn check_release(version: &Version) -> Result<(), UnfitImage> {
    let major = major_of(version);
    for least in LEAST_RELEASES.into_iter().filter_map(Version::parse) {
        if major_of(&least) == major && *version < least {
            return Err(UnfitImage::LacksFixes { version: version.clone(), least, major });
        }
    }
    Ok(())
}

/// Whether an image of the major version `installed` can run this data, by itself or with the binaries of `previous`.
pub(crate) fn check(installed: u32, previous: Option<u32>, data: Option<u32>) -> Result<(), UnfitImage> {
    let oldest = data.unwrap_or(installed).min(installed);
    if oldest < OLDEST {
        return Err(UnfitImage::Unsupported { oldest });
    }
    match data {
        Some(data) if data > installed => Err(UnfitImage::OlderThanData { installed, data }),
        Some(data) if data < installed && previous != Some(data) => Err(UnfitImage::NewerThanData { installed, data }),
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;
    use std::fs;

    #[test]
    fn data_starts_only_with_binaries_of_its_major_version() {
        assert_eq!(check(18, None, None), Ok(()));
        assert_eq!(check(18, Some(17), Some(17)), Ok(()));
        assert_eq!(check(18, Some(17), Some(18)), Ok(()));
        assert!(check(18, None, Some(17)).unwrap_err().to_string().contains("`upgradeFrom`"));
        assert!(check(17, Some(18), Some(18)).unwrap_err().to_string().contains("cannot open"));
        assert_eq!(check(18, Some(15), Some(15)), Ok(()));
        assert!(check(18, Some(14), Some(14)).unwrap_err().to_string().contains("15 or later"));
    }

    #[test]
    fn minor_releases_without_needed_fixes_are_refused() {
        for (version, runs) in [("15.2", false), ("15.12", false), ("15.13", true), ("16.8", false), ("16.10", true)] {
            assert_eq!(check_release(&Version::parse(version).unwrap()).is_ok(), runs, "{version}");
        }
    }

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
