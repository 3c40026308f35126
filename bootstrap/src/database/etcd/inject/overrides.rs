//! The flags that stay the user's.

use super::launch::Launch;
use super::security;
use crate::database::etcd::flags::{CLIENT_CERT_AUTH, flag_of, is_flag_name, is_owned};
use crate::injection::Options;
use crate::injection::facts::{Judge, in_env};
use crate::injection::start::{POD, is_known};
use crate::manifest::Map;
use policies::policy::fault::quiet;
use std::collections::BTreeSet;

/// The `overrides` of `driver.yaml`. Variables need no entry, because they reach etcd as before.
pub(super) fn of(judge: &mut Judge<'_>, launch: &Launch, options: &Options) -> Map {
    let mut overrides = Map::default();
    for (flag, value) in launch.flags.iter().filter(|(flag, _)| !is_owned(flag)) {
        if !is_flag_name(flag) {
            launch.refuse(judge, flag, "be a flag of etcd", "put each flag in an item of its own, as --name=value");
        } else if !is_known(value) || value.contains(POD) {
            let remedy = "set it as an ETCD_* variable instead, which reaches etcd unchanged";
            launch.refuse(judge, flag, "have one value that the input shows, and the same in every pod", remedy);
        } else {
            overrides.set(flag, value);
        }
    }
    if security::requires_client_certificates(launch) {
        overrides.set(CLIENT_CERT_AUTH, "true");
    }
    check_modes(judge, launch, options);
    let variables = launch.variables.keys().filter_map(|name| flag_of(name));
    let managed: BTreeSet<String> =
        launch.flags.keys().cloned().chain(variables).filter(|flag| is_owned(flag)).map(|flag| quiet(&flag)).collect();
    if options.adopt && !managed.is_empty() {
        judge.notes.push(format!("the pilot manages these flags from now on: {}", Vec::from_iter(managed).join(", ")));
    }
    overrides
}

/// Starts that are not those of an ordinary member.
fn check_modes(judge: &mut Judge<'_>, launch: &Launch, options: &Options) {
    if launch.is_on("force-new-cluster") {
        let rule = "be absent, because it removes all other members at every start";
        launch.refuse(judge, "force-new-cluster", rule, "finish the recovery, and remove it");
    }
    if launch.is_on("enable-v2") {
        let rule = "be off, because no backup or recovery has the keys of the v2 API";
        launch.refuse(judge, "enable-v2", rule, "move those keys and their clients to the v3 API first");
    }
    if launch.get("proxy").is_some_and(|mode| mode != "off") {
        launch.refuse(judge, "proxy", "run a member, not a proxy", "inject the members' StatefulSet instead");
    }
    let is_yes = |name: &str| launch.variables.get(name).is_some_and(|value| value == "yes" || value == "true");
    if is_yes("ETCD_START_FROM_SNAPSHOT") && !options.adopt {
        let rule = "be off, because the image's scripts are not run, and the cluster would start empty";
        let remedy = "let the cluster start without pilots, and then use --adopt";
        judge.conflict(&in_env(&launch.container, "ETCD_START_FROM_SNAPSHOT"), "on", rule, remedy);
    }
    if is_yes("ETCD_DISASTER_RECOVERY") {
        judge.notes.push(
            "ETCD_DISASTER_RECOVERY has no effect: the pilots recover a lost majority after your approval, and \
             --backup-destination sets up their backups"
                .to_owned(),
        );
    }
}
