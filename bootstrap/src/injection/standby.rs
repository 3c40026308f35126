//! The `--follow-*` flags of `pilot inject`.

use super::edit::keys;
use super::facts::{Facts, Judge};
use super::{Options, Work};
use crate::backup::archive::{CLUSTER, DELAY, DIGEST, SourceArchive};
use crate::backup::source;
use crate::manifest::Map;
use crate::profile::rules::matches;
use policies::policy::fault::FaultKind;

impl Judge<'_> {
    /// Rejects invalid flags, each under its own name.
    pub(super) fn standby(&mut self, facts: &Facts, options: &Options) {
        let (Some(archive), Some(own)) = (&options.follow, &options.backup) else { return };
        let profile = self.profile;
        let mut refuse = |flag: &str, rule: &str, remedy: &str| {
            self.refuse(&keys(&[flag]), FaultKind::Unsupported, "missing or invalid", rule, remedy);
        };
        if !profile.archives_log() {
            refuse(
                "--follow-cluster",
                "be omitted, because this database has no log archive",
                "restore a backup instead",
            );
        }
        if !matches(CLUSTER, &archive.cluster) {
            refuse("--follow-cluster", "be NAME or NAME/CLUSTER-ID", "for example, orders");
        }
        if archive.delay.as_ref().is_some_and(|delay| !matches(DELAY, delay)) {
            refuse("--follow-delay", "be up to 9999 whole seconds, minutes, hours or days", "for example, 90m");
        }
        for problem in source::problems(&archive.storage, own, profile, &facts.data.path) {
            refuse(&problem.flag().replacen("--backup-", "--follow-", 1), problem.rule, problem.remedy);
        }
    }
}

impl Work {
    /// Adds the destination that a standby reads.
    pub(super) fn bring_source_archive(&mut self, archive: &SourceArchive, pilot: &mut Map) {
        self.editor.set(&keys(&["spec", "template", "metadata", "annotations", DIGEST]), archive.digest());
        archive.add_to_pilot(pilot);
        for volume in archive.volumes() {
            self.bring_volume(volume);
        }
    }
}
