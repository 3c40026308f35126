//! Which of the server's settings and variables stay the user's, which the pilot replaces, and which are refused.

use super::files::value_of;
use crate::database::postgresql::check::durability_warning;
use crate::database::postgresql::{PROFILE, Setting, is_owned};
use crate::injection::facts::{Judge, in_container, in_env};
use crate::injection::mounted::Mounted;
use crate::profile::rules::matches;
use policies::policy::fault::{quiet, quoted};
use std::collections::BTreeMap;

/// The managed settings that name the user's files, whose content is copied.
const FILES: &str = "config_file|hba_file";

/// The managed settings that `--tls-secret` replaces. Without that flag, they are refused as a request for TLS.
const CERTIFICATES: &str = "ssl|ssl_(ca|cert|key)_file";

/// The variables that the official image's entry point reads.
const READ_VARIABLES: &str = "POSTGRES_((PASSWORD|USER|DB|INITDB_ARGS)(_FILE)?|INITDB_WALDIR|HOST_AUTH_METHOD)";

const SCRIPTS: &str = "/docker-entrypoint-initdb.d";

/// A pattern for managed settings whose loss would change what the server does, the reason, and the remedy.
const REFUSALS: &[(&str, &str, &str)] = &[
    ("port", "members use port 5432", "change it together with the Services' targetPort, and roll that out first"),
    (
        "listen_addresses",
        "a member listens on the pod's address",
        "remove it if other pods may connect; otherwise leave this StatefulSet as it is",
    ),
    (
        "archive_.*",
        "the pilots archive the WAL themselves",
        "set a backup destination, and remove it. Keep your archive until `pilot backup list` shows a backup",
    ),
    (
        "primary_.*|restore_command|recovery_.*",
        "the pilots decide which member is a standby, and of which primary",
        "inject the StatefulSet of the server that takes the writes, and remove it there",
    ),
    (
        "synchronous_standby_names|synchronized_standby_slots",
        "commits wait for a majority of the members",
        "remove it, after you have checked that no standby of your own depends on it",
    ),
    ("ident_file", "the pilot has no user name maps", "remove it together with the rules that have map="),
    ("ssl_passphrase_command.*", "the key in --tls-secret has no passphrase", "store it that way, and remove this"),
];

/// The settings for `overrides`. Refuses those that cannot stay, and notes those that are replaced.
pub(super) fn settings(judge: &mut Judge<'_>, container: &str, all: &[Setting]) -> Vec<Setting> {
    let at = in_container(container, &[]);
    let effective: BTreeMap<&str, &str> = all.iter().map(|one| (one.name.as_str(), one.value.as_str())).collect();
    let mut own = Vec::new();
    let mut replaced = Vec::new();
    for (name, value) in effective {
        // A value may hold a password.
        let found = format!("setting {}", quiet(name));
        if !is_owned(name) {
            for (_, harmful) in PROFILE.harm(name, value, &[]) {
                judge.conflict(&at, &found, harmful.rule, harmful.remedy);
            }
            own.push(Setting::new(name, value));
        } else if is_replaced(name, value) {
            replaced.push(quiet(name));
        } else if !matches(FILES, name) {
            let row = REFUSALS.iter().find(|(names, ..)| matches(names, name));
            let (_, reason, remedy) = row.copied().unwrap_or(("", "the pilot manages it", "remove it"));
            judge.conflict(&at, &found, &format!("omit that setting, because {reason}"), remedy);
        }
    }
    if !replaced.is_empty() {
        judge.notes.push(format!("the pilot sets these itself, and ignores your values: {}", replaced.join(", ")));
    }
    let warning = value_of(all, "synchronous_commit").and_then(durability_warning);
    judge.notes.extend(warning.map(|warning| format!("warning: {warning}")));
    own
}

fn is_replaced(name: &str, value: &str) -> bool {
    let is_listed = |(names, values): &(&str, &str)| matches(names, name) && matches(values, value);
    let is_unset = value.is_empty() && name != "listen_addresses";
    is_unset || matches(CERTIFICATES, name) || PROFILE.rules.ignored_settings.iter().any(is_listed)
}

/// Refuses the entry point's variables that cannot stay.
pub(super) fn variables(judge: &mut Judge<'_>, container: &str) {
    let instead =
        "write POSTGRES_DB and POSTGRES_USER for the database and its owner, and pass settings as -c NAME=VALUE";
    judge.review_variables(container, "POSTGRES(QL)?_.*", READ_VARIABLES, instead);
    for (name, value) in judge.environment(container).variables {
        let Some(value) = value else { continue };
        let at = in_env(container, &name);
        if name == "POSTGRES_INITDB_ARGS" && matches(r"(?s)(.*\s)?(-X|--waldir).*", &value) {
            let rule = "not move the WAL, which must be in a member's data directory";
            let remedy =
                "remove that option for a new cluster. If the server has data, import it (docs/tasks/import.md)";
            judge.conflict(&at, "naming a WAL directory", rule, remedy);
        } else if matches("PGPORT|POSTGRES_.*", &name) {
            for (_, harmful) in PROFILE.harm(&name, &value, &[]) {
                judge.conflict(&at, &quoted(&value), harmful.rule, harmful.remedy);
            }
        }
    }
}

/// A warning for each initialization script that writes out the data directory's path.
pub(super) fn scripts(judge: &Judge<'_>, container: &str) -> Vec<String> {
    let mounted = Mounted { judge, container, remedy: "" };
    // A script that the input does not show is no obstacle.
    let scripts = mounted.list(SCRIPTS, |path| path.starts_with(SCRIPTS)).unwrap_or_default();
    let own = judge.variable(container, "PGDATA").filter(|directory| directory.len() > 1);
    let mut warnings = Vec::new();
    for (path, text) in scripts {
        let names_default = matches("(?s).*/var/lib/postgresql/(data|[0-9]+/docker).*", text);
        if names_default || own.as_ref().is_some_and(|directory| text.contains(directory.as_str())) {
            warnings.push(format!(
                "warning: script {} names the data directory by its path, but scripts run on a staging directory, so what it \
                 writes there may have no effect: write \"$PGDATA\" in place of the path, in a shell script",
                quiet(path.trim_start_matches(SCRIPTS).trim_start_matches('/'))
            ));
        }
    }
    warnings
}
