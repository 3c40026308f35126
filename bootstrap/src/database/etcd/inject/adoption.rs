//! What would harm a running cluster while its pods get their pilots, or afterwards.

use super::launch::Launch;
use super::layout::{BITNAMI_VOLUME, MIGRATE, with_pod_name};
use crate::injection::edit::find;
use crate::injection::facts::{Judge, in_container, in_pod};
use crate::injection::start::{POD, is_known};
use crate::injection::voters;
use crate::manifest::Value;
use crate::profile::image::Image;
use crate::profile::rules::matches;

/// The repositories whose images run as root, and mirrors that keep their paths.
const ROOT_IMAGES: &str = r"(.*/)?(etcd-development|coreos|registry\.k8s\.io|k8s\.gcr\.io)/etcd";

pub(super) fn check(judge: &mut Judge<'_>, launch: &Launch) {
    check_names(judge, launch);
    check_pre_stop(judge, &launch.container);
    check_user(judge, &launch.container);
    check_bitnami_directory(judge, launch);
    voters::check_pod_order(judge);
    if !launch.script.is_empty() {
        judge
            .notes
            .push("the container's start script is no longer run: the launcher starts etcd with its flags".to_owned());
    }
    if judge.mount_at(&launch.container, BITNAMI_VOLUME).is_some() {
        judge.notes.push(
            "Bitnami's chart has a pre-upgrade Job that removes members. Set preUpgradeJob.enabled to false, or pass \
             --no-hooks, before the next `helm upgrade`. An upgrade that does not run `pilot inject` also removes the pilots"
                .to_owned(),
        );
    }
}

fn check_names(judge: &mut Judge<'_>, launch: &Launch) {
    if with_pod_name(judge, launch.get("name").unwrap_or_default()) != POD {
        let remedy = "set data-dir to the current directory, whose default depends on the name. Then take the name from \
                      metadata.name, use the same names in initial-cluster, and roll that out first";
        launch.refuse(judge, "name", "name each member after its pod", remedy);
    }
    let prefix = format!("{}-", judge.own_name());
    let is_own = |member: &str| {
        let name = member.split('=').next().unwrap_or_default().trim();
        name == POD || name.strip_prefix(&prefix).is_some_and(|ordinal| ordinal.parse::<u32>().is_ok())
    };
    let members = launch.get("initial-cluster").filter(|members| is_known(members));
    if members.is_some_and(|members| !members.split(',').all(is_own)) {
        let rule = "list only this StatefulSet's pods, because the pilots would not manage other members";
        let remedy = format!("if `etcdctl member list` shows no others, correct it; otherwise {MIGRATE}");
        launch.refuse(judge, "initial-cluster", rule, &remedy);
    }
}

/// The running pods keep their hook whatever the new template says, and run it when they are replaced.
fn check_pre_stop(judge: &mut Judge<'_>, container: &str) {
    let at = in_container(container, &["lifecycle", "preStop"]);
    let Some(hook) = find(judge.set, &at) else { return };
    let words: Vec<&str> = hook.list_at(&["exec", "command"]).iter().filter_map(Value::text).collect();
    if matches(r"(?s).*(member\s+remove|\brm\s|\.sh\b|pre-?stop\S*$).*", &words.join(" ")) {
        let rule = "be absent, because each running pod would still run it when it is replaced";
        let remedy = "remove the hook (removeMemberOnContainerTermination: false in Bitnami's chart), roll that out with your \
                      current tooling, and check that `etcdctl member list` shows every member";
        judge.object(&at, "a hook that may remove the member or its data", rule, remedy);
    }
}

/// Without `runAsUser`, the member is taken to run as root, like the official image. Its files must stay writable.
fn check_user(judge: &mut Judge<'_>, container: &str) {
    let set = judge.set;
    let setting = |name: &str| {
        let own = find(set, &in_container(container, &["securityContext", name]));
        own.or_else(|| find(set, &in_pod(&["securityContext", name])))
    };
    let is_root_image = matches(ROOT_IMAGES, Image::parse(image(set, container)).repository);
    let has_own_user = !is_root_image || setting("runAsNonRoot") == Some(&Value::Flag(true));
    if has_own_user && setting("runAsUser").is_none() && !judge.options.platform_ids {
        let at = in_container(container, &["securityContext", "runAsUser"]);
        let rule = "be set, so that the pilot and any later image run as the owner of the data";
        judge.missing(&at, rule, "set it to the image's user, which is 0 in the official one and 1001 in Bitnami's");
    }
}

/// Bitnami's scripts overwrite `ETCD_DATA_DIR`, so another value is not where the data is.
fn check_bitnami_directory(judge: &mut Judge<'_>, launch: &Launch) {
    let runs_scripts = image(judge.set, &launch.container).contains("bitnami")
        && judge.in_database(&launch.container, "command").is_empty()
        && !launch.flags.contains_key("data-dir");
    let used = format!("{BITNAMI_VOLUME}/data");
    if runs_scripts && launch.get("data-dir").is_some_and(|directory| directory.trim_end_matches('/') != used) {
        let rule = format!("set data-dir to {used}, which Bitnami's scripts use whatever the variable says");
        launch.refuse(judge, "data-dir", &rule, "set it to the directory that etcd's log shows");
    }
}

fn image<'a>(set: &'a Value, container: &str) -> &'a str {
    find(set, &in_container(container, &["image"])).and_then(Value::text).unwrap_or_default()
}
