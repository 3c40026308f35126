//! One member's part in the upgrade from 4.x to 5.0: the snapshot before it, and the storage mode after it.

use super::settings::{Settings, text};
use super::{Cassandra, notes, tools, versions};
use anyhow::{Context, Error, bail};
use driver_core::volume::Volume;
use driver_core::{ToolRunner, UpgradeDriver, VolumeError};
use policies::world::version::Version;
use protocol::maintenance::StorageMode;
use std::path::Path;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

const TAG: &str = "before-5.0";
/// Exists from the end of the snapshot until a version has served. A start that fails in between must not replace the snapshot.
const SNAPSHOT_NOTE: &str = "cassandra-upgrade-snapshot";
/// The mode that the data needs. Cassandra does not start in an earlier one, so this must not depend on the Kubernetes API.
const MODE_NOTE: &str = "cassandra-storage-mode";
const SNAPSHOT_TIMEOUT: Duration = Duration::from_mins(30);

/// Hard-links the files of every table as `nodetool snapshot` does. Arguments: the data directory and the tag.
///
/// The new version is known only in the new pod, where the old one cannot run. Taking the snapshot there also covers pods that
/// the coordinator did not restart.
const SNAPSHOT: &str = r#"
set -e
data=$1 tag=$2
link() {
  from=$1 to=$2
  set -- "$from"/*-Data.db
  [ -e "$1" ] || return 0
  mkdir -p "$to"
  find "$from" -maxdepth 1 -type f -exec sh -c 'ln "$@" "$0"' "$to" {} +
}
for table in "$data"/*/*/; do
  rm -rf "${table}snapshots/$tag"
  link "$table" "${table}snapshots/$tag"
  for index in "$table".[!.]*; do link "$index" "${table}snapshots/$tag/${index##*/}"; done
done
sync -f "$data" 2>/dev/null || sync
"#;

pub(super) async fn prepare(
    driver: &Cassandra,
    mode: Option<StorageMode>,
    tools: &Arc<dyn ToolRunner>,
) -> anyhow::Result<()> {
    let volume = &driver.settings.volume;
    let is_old = |version: Option<String>| {
        version
            .and_then(|version| versions::RULES.line_of(&version))
            .is_some_and(|line| Some(line) < Version::parse("5.0"))
    };
    let mut mode = mode.max(pinned_mode(volume)?);
    let needs_snapshot = is_old(read(volume, notes::VERSION)?) && read(volume, SNAPSHOT_NOTE)?.is_none();
    if needs_snapshot || mode.is_some() {
        let program = driver.installed_version(tools).await?;
        if is_old(program.clone()) {
            // Cassandra 4 refuses the setting.
            mode = None;
        } else if needs_snapshot && program.is_some() {
            snapshot(&driver.settings, tools.as_ref()).await?;
        }
    }
    if let Some(mode) = mode {
        notes::write(volume, MODE_NOTE, &mode.to_string()).map_err(Error::msg)?;
    }
    *driver.pinned_mode.lock().unwrap_or_else(PoisonError::into_inner) = mode;
    Ok(())
}

async fn snapshot(settings: &Settings, tools: &dyn ToolRunner) -> anyhow::Result<()> {
    let argv = ["sh", "-c", SNAPSHOT, "snapshot", &text(&settings.folder("data")), TAG].map(str::to_owned);
    let outcome = tools.run(&tools::program(argv.to_vec()), SNAPSHOT_TIMEOUT).await?;
    if outcome.code != Some(0) {
        let why = outcome.stderr.lines().next().unwrap_or("it was interrupted");
        bail!("cannot take the snapshot {TAG}, so the new version is not started: {why}");
    }
    tracing::info!(tag = TAG, "took a snapshot before the major upgrade");
    notes::write(&settings.volume, SNAPSHOT_NOTE, TAG).map_err(Error::msg)
}

/// Makes the next upgrade take a new snapshot, in case this one is rolled back.
pub(super) fn forget_snapshot(volume: &Path) -> Result<(), VolumeError> {
    let path = volume.join(SNAPSHOT_NOTE);
    Volume::new(volume).remove_file(&path).map_err(|source| VolumeError::Io { doing: "remove", path, source })
}

pub(super) fn pinned_mode(volume: &Path) -> anyhow::Result<Option<StorageMode>> {
    Ok(read(volume, MODE_NOTE)?.as_deref().and_then(StorageMode::parse))
}

fn read(volume: &Path, note: &str) -> anyhow::Result<Option<String>> {
    notes::read(volume, note).with_context(|| format!("cannot read {}", volume.join(note).display()))
}

impl Cassandra {
    /// The settings with the pinned mode. It is a system property, because an adopted member's `cassandra.yaml` is its user's.
    pub(super) fn settings_for_start(&self) -> Settings {
        let mut settings = self.settings.clone();
        if let Some(mode) = *self.pinned_mode.lock().unwrap_or_else(PoisonError::into_inner) {
            settings.jvm_options.push("-Dcassandra.config.allow_system_properties=true".to_owned());
            settings.jvm_options.push(format!("-Dcassandra.settings.storage_compatibility_mode={mode}"));
        }
        settings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Run;
    use driver_core::{BoxFuture, ToolError};
    use protocol::launcher::{Program, ToolOutcome};
    use std::fs;

    /// Runs the snapshot script, in an image of this version.
    struct Image(&'static str);

    impl ToolRunner for Image {
        fn run<'a>(&'a self, program: &'a Program, _: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
            let code = match program.argv[3].as_str() {
                "snapshot" => std::process::Command::new("sh").args(&program.argv[1..]).status().expect("sh").code(),
                _ => Some(0),
            };
            Box::pin(async move {
                Ok(ToolOutcome { code, stdout: self.0.to_owned(), stderr: String::new(), timed_out: false })
            })
        }
    }

    async fn start(volume: &Path, version: &'static str, mode: Option<StorageMode>) -> Cassandra {
        let driver = Cassandra::new(Settings::new(Run::EntryPoint, volume.into(), volume.into()));
        prepare(&driver, mode, &(Arc::new(Image(version)) as _)).await.expect("prepared");
        driver
    }

    #[tokio::test]
    async fn snapshot_is_taken_once_for_each_attempt_to_upgrade() {
        let folder = tempfile::tempdir().expect("a folder");
        let (volume, table) = (folder.path(), folder.path().join("data/shop/items-1"));
        let write = |file: &str| fs::write(table.join(file), "").expect("a file");
        let has = |file: &str| table.join("snapshots").join(TAG).join(file).exists();
        fs::create_dir_all(table.join(".by_name")).expect("a table");
        write("nb-1-big-Data.db");
        write(".by_name/nb-1-big-Data.db");
        start(volume, "4.1.9", None).await.record_version("4.1.9").expect("noted");
        start(volume, "4.1.10", None).await;
        assert!(!has(""));

        start(volume, "5.0.9", None).await;
        write("nb-2-big-Data.db");
        start(volume, "5.0.9", None).await;
        assert!(has("nb-1-big-Data.db") && has(".by_name/nb-1-big-Data.db") && !has("nb-2-big-Data.db"));

        start(volume, "4.1.10", None).await.record_version("4.1.10").expect("noted");
        start(volume, "5.0.9", None).await;
        assert!(has("nb-2-big-Data.db"));
    }

    #[tokio::test]
    async fn mode_never_goes_back_and_is_not_given_to_version_4() {
        let folder = tempfile::tempdir().expect("a folder");
        let options =
            async |version, mode| start(folder.path(), version, mode).await.settings_for_start().jvm_options.concat();
        assert_eq!(options("4.1.10", Some(StorageMode::Upgrading)).await, "");
        assert_eq!(options("5.0.9", None).await, "");
        for mode in [Some(StorageMode::Current), Some(StorageMode::Upgrading), None] {
            assert!(options("5.0.9", mode).await.ends_with("mode=NONE"));
        }
    }
}
