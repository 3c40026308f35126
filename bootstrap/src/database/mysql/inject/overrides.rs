//! Which of the server's options stay the user's, which the pilot replaces, and which are refused.

use crate::database::mysql::{PROFILE, Setting, is_owned};
use crate::injection::facts::{Judge, in_container};
use crate::profile::rules::matches;
use policies::policy::fault::{quiet, quoted};
use std::collections::BTreeSet;

/// The managed options that `--tls-secret` replaces. Without that flag, they are refused as a request for TLS.
const CERTIFICATES: &str = "ssl_(ca|capath|cert|key)|require_secure_transport";

/// A pattern for managed options whose loss would change what the server does, the reason, and the remedy.
const REFUSALS: &[(&str, &str, &str)] = &[
    ("port", "members use port 3306", "change it together with the Services' targetPort, and roll that out first"),
    (
        "bind_address|skip_networking",
        "a member listens on the pod's address",
        "remove it if other pods may connect; otherwise leave this StatefulSet as it is",
    ),
    ("skip_grant_tables", "passwords are always on", "give your clients accounts, and remove it"),
    (
        "init_file",
        "its statements would run on every member, outside the group",
        "run them once on the primary, or in /docker-entrypoint-initdb.d, and remove it",
    ),
    (
        "(super_|innodb_)?read_only|offline_mode",
        "the primary accepts writes",
        "inject the StatefulSet of the server that takes the writes",
    ),
    (
        "replicate_.*|binlog_(do|ignore)_db|(replica|slave)_skip_errors",
        "every member must apply every transaction",
        "remove it, after you have checked that no replica depends on it",
    ),
    (
        "group_replication.*",
        "the pilots form the group",
        "remove it for a new cluster. A running group cannot be adopted: import it (docs/tasks/import.md)",
    ),
    (
        "innodb_.*(_dir|_directory|_directories)",
        "all of a member's files must be in its data directory",
        "remove it for a new cluster. If the server has data, leave it as it is, and import it (docs/tasks/import.md)",
    ),
    ("plugin_load", "it would replace the pilot's plugins", "write plugin_load_add instead"),
];

/// The options for `overrides`, in their order.
pub(super) fn of(judge: &mut Judge<'_>, container: &str, all: &[Setting]) -> Vec<Setting> {
    let mut own = Vec::new();
    let mut replaced = BTreeSet::new();
    for (place, setting) in all.iter().enumerate() {
        let name = setting.variable();
        let is_last = all[place + 1..].iter().all(|later| later.variable() != name);
        if !is_owned(name) {
            for (_, harmful) in PROFILE.harm(&setting.name, setting.text(), &[]) {
                refuse(judge, container, setting, harmful.rule, harmful.remedy);
            }
            own.push(setting.clone());
        } else if is_replaced(setting) {
            replaced.insert(quiet(name));
        } else if is_last {
            let row = REFUSALS.iter().find(|(names, ..)| matches(names, name));
            let (_, reason, remedy) = row.copied().unwrap_or(("", "the pilot manages it", "remove it"));
            refuse(judge, container, setting, &format!("omit that option, because {reason}"), remedy);
        }
    }
    if !replaced.is_empty() {
        let names = Vec::from_iter(replaced).join(", ");
        judge.notes.push(format!("the pilot sets these options itself, and ignores your values: {names}"));
    }
    own
}

fn is_replaced(setting: &Setting) -> bool {
    let name = setting.variable();
    let mut harmless = PROFILE.rules.ignored_settings.iter();
    matches(CERTIFICATES, name)
        || harmless.any(|(names, values)| matches(names, name) && matches(values, setting.text()))
}

fn refuse(judge: &mut Judge<'_>, container: &str, setting: &Setting, rule: &str, remedy: &str) {
    let found = format!("setting {} to {}", quiet(&setting.name), quoted(setting.text()));
    judge.conflict(&in_container(container, &[]), &found, rule, remedy);
}
