//! The backup flags of `pilot inject`.

use super::edit::{Step, find, keys};
use super::facts::{Facts, Judge, in_container};
use super::{Options, Work};
use crate::backup::{Backup, DIGEST, Problem, WriteOptions, source, time_problem};
use crate::manifest::{Map, Value};
use policies::policy::fault::FaultKind;

const ANNOTATION: [&str; 5] = ["spec", "template", "metadata", "annotations", DIGEST];

/// A warning if an earlier injection configured backups and this one does not.
pub(super) fn dropped(set: &Map, options: &Options) -> Option<String> {
    set.get("spec")?.at(&ANNOTATION[1..]).filter(|_| options.backup.is_none())?;
    Some("warning: backups are no longer configured: repeat the --backup-* flags to keep them".to_owned())
}

impl Judge<'_> {
    /// Rejects invalid flags, each under its own name.
    pub(super) fn backup(&mut self, facts: &Facts, options: &Options) {
        for Problem { rule, remedy, .. } in options.restore_from.iter().flat_map(|from| from.problems()) {
            self.refuse(&keys(&["--restore-from"]), FaultKind::Unsupported, "invalid", rule, remedy);
        }
        if let Some(problem) =
            options.restore_from.as_ref().and_then(|from| time_problem(from.time.as_ref()?, self.profile))
        {
            self.refuse(
                &keys(&["--restore-from", "time"]),
                FaultKind::Unsupported,
                "set",
                problem.rule,
                problem.remedy,
            );
        }
        self.standby(facts, options);
        let Some(backup) = &options.backup else { return };
        let mut problems = backup.problems(self.profile, &facts.data.path);
        problems.extend(options.backup_options.problems(&backup.destination, self.profile.backs_up_itself));
        for problem in problems {
            let flag = problem.flag();
            self.refuse(&keys(&[&flag]), FaultKind::Unsupported, "missing or invalid", problem.rule, problem.remedy);
        }
        if let Some(source) = options.restore_from.as_ref().and_then(|from| from.source.as_ref()) {
            for problem in source::problems(source, backup, self.profile, &facts.data.path) {
                let flag = problem.flag().replacen("--backup-", "--restore-", 1);
                self.refuse(
                    &keys(&[&flag]),
                    FaultKind::Unsupported,
                    "missing or invalid",
                    problem.rule,
                    problem.remedy,
                );
            }
        }
        let at = in_container(&facts.container, &["image"]);
        let image = find(self.set, &at).and_then(Value::text).unwrap_or_default();
        let plugin = self.profile.backup_plugin(&backup.destination, image, &self.mount_paths(&facts.container));
        let is_listed = |plugin: &&str| {
            let settings = options.settings.as_ref().and_then(|name| self.other("ConfigMap", name));
            settings
                .and_then(|map| map.get("data")?.text_at(&["driver.yaml"]))
                .is_some_and(|file| file.contains(plugin))
        };
        // The values' own check has looked at their `plugins`.
        if let Some(plugin) = plugin.filter(|plugin| self.values.is_none() && !is_listed(plugin)) {
            let rule = format!("have the plugin {plugin} for --backup-destination");
            let remedy =
                "use an image of your own that has it, or list it under `plugins` in a driver.yaml in the input";
            self.object(&at, "the official image", &rule, remedy);
        }
        self.notes.extend(crate::identity::warnings(self.profile, backup, self.set, &facts.container));
        if let Some(mount) = backup.database_mount(self.profile) {
            let mut at = in_container(&facts.container, &["volumeMounts"]);
            at.push(Step::item("mountPath", mount.get("mountPath").and_then(Value::text).unwrap_or_default()));
            if find(self.set, &at).is_some() {
                self.conflict(&at, "already mounted", "be free for --backup-claim", "remove your own mount");
            }
        }
    }
}

impl Work {
    /// Adds the destination that `--restore-from` reads.
    pub(super) fn bring_restore_source(&mut self, source: &Backup, pilot: &mut Map) {
        source::RESTORE.add_to_pilot(source, pilot);
        for volume in source::RESTORE.volumes(source) {
            self.bring_volume(volume);
        }
    }

    /// Adds what backups need outside the pilot container.
    pub(super) fn bring_backup(&mut self, backup: &Backup, options: &WriteOptions) {
        self.editor.set(&keys(&ANNOTATION), backup.digest(options));
        if let Some(mount) = backup.database_mount(self.profile) {
            self.editor.append(&in_container(&self.container, &["volumeMounts"]), "mountPath", mount);
        }
        for volume in backup.volumes() {
            self.bring_volume(volume);
        }
    }
}
