//! The versions of the server and of its data.

use crate::Etcd;
use crate::container::{is_at_least, parse_version};
use crate::volume::{CLUSTER_VERSION, VERSION};
use driver_core::program::{print_version, program_path};
use driver_core::{BoxFuture, ToolError, ToolRunner, UpgradeDriver, UpgradeError, VolumeError, notes};
use policies::database::etcd::VERSION_RULES;
use policies::world::version::{Version, VersionRules};
use protocol::database::Versions;
use protocol::maintenance::StorageMode;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Each release line, with the patch release that must have run on the data before it.
const GATES: [(&str, &str); 2] = [("3.6", "3.5.32"), ("3.7", "3.6.11")];

impl UpgradeDriver for Etcd {
    fn rules(&self) -> VersionRules {
        VERSION_RULES
    }

    fn installed_version<'a>(
        &'a self,
        tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<Option<String>, ToolError>> {
        Box::pin(async move {
            let etcd = program_path(self.settings.bin.as_deref(), "etcd");
            let version = parse_version(&print_version(tools.as_ref(), &etcd, &[], BTreeMap::new()).await?.stdout);
            self.shared().installed.clone_from(&version);
            Ok(version.map(|version| version.to_string()))
        })
    }

    fn volume_versions(&self) -> Versions {
        let last = notes::version(&self.files.root, VERSION);
        Versions { program: None, last, readable_from: notes::version(&self.files.root, CLUSTER_VERSION) }
    }

    fn record_version(&self, version: &str) -> Result<(), VolumeError> {
        // After a rollback the copy would grow stale, and the next upgrade would take no new one.
        let path = self.files.copy_before_upgrade(version);
        let removed = self.files.volume().remove_file(&path);
        removed.map_err(|source| VolumeError::Io { doing: "remove", path, source })?;
        notes::write(&self.files.root, VERSION, version)
    }

    fn before_start<'a>(
        &'a self,
        _mode: Option<StorageMode>,
        _tools: &'a Arc<dyn ToolRunner>,
    ) -> BoxFuture<'a, Result<(), UpgradeError>> {
        Box::pin(async move {
            let Some(installed) = self.shared().installed.clone() else { return Ok(()) };
            let files = self.files.clone();
            let last =
                tokio::task::spawn_blocking(move || notes::version(&files.root, VERSION)).await.unwrap_or_default();
            match last.as_deref().and_then(Version::parse).and_then(|last| missed_gate(&installed, &last)) {
                Some(why) => Err(UpgradeError::NotPrepared(why)),
                None => Ok(()),
            }
        })
    }
}

fn missed_gate(installed: &Version, last: &Version) -> Option<String> {
    let (_, needed) = GATES.iter().find(|(line, needed)| is_at_least(installed, line) && !is_at_least(last, needed))?;
    Some(format!(
        "the image has version {installed}, but the member last ran {last}: upgrade all members to {needed} first"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minor_upgrade_needs_a_late_patch_release_first() {
        let gate = |new, old| missed_gate(&Version::parse(new).unwrap(), &Version::parse(old).unwrap());
        assert!(gate("3.6.16", "3.5.16").unwrap().contains("3.5.32"));
        assert!(gate("3.7.0", "3.6.9").unwrap().contains("3.6.11"));
        assert!(gate("3.7.0", "3.5.32").unwrap().contains("3.6.11"));
        for (new, old) in [("3.5.16", "3.4.23"), ("3.6.16", "3.5.32"), ("3.6.16", "3.6.1"), ("3.7.1", "3.7.0")] {
            assert_eq!(gate(new, old), None);
        }
    }
}
