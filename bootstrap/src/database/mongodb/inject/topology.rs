//! What is not a plain replica set of data-bearing members, and what else would manage one.

use super::command::Starter;
use super::launch::{Launch, REPLICA_SET};
use super::scripts;
use crate::injection::companions::identity;
use crate::injection::edit::find;
use crate::injection::facts::{Judge, in_container, in_pod};
use crate::injection::voters;
use crate::manifest::Value;
use crate::profile::rules::matches;
use policies::policy::fault::{FaultKind, quiet};

/// Refuses a router, a shard, a configuration server and an arbiter.
pub(super) fn check_role(judge: &mut Judge<'_>, launch: &Launch<'_>) {
    let at = in_container(&launch.name, &[]);
    if is_sharded(launch) {
        let rule = "be a member of a plain replica set, because pilots do not support sharding";
        judge.refuse(&at, FaultKind::Unsupported, "a part of a sharded cluster", rule, "leave it as it is");
    } else if launch.is_arbiter() {
        let rule = "be a member with data, because pilots run no arbiter";
        judge.refuse(&at, FaultKind::Unsupported, "an arbiter", rule, "inject the members' StatefulSet instead");
    }
}

pub(super) fn is_member(launch: &Launch<'_>) -> bool {
    !is_sharded(launch) && !launch.is_arbiter()
}

fn is_sharded(launch: &Launch<'_>) -> bool {
    launch.command.is_router
        || launch.settings.keys().any(|name| name.starts_with("sharding."))
        || launch.variable("MONGODB_SHARDING_MODE").is_some()
        || launch.container.text_at(&["image"]).is_some_and(|image| image.contains("mongodb-sharded"))
}

/// Refuses a container that reconfigures the replica set, which would undo what the pilots do.
pub(super) fn check_managers(judge: &mut Judge<'_>) {
    let set = judge.set;
    for container in set.list_at(&["spec", "template", "spec", "containers"]) {
        if matches(".*(mongo[^/]*sidecar|mongodb-agent).*", container.text_at(&["image"]).unwrap_or_default()) {
            let rule = "be absent, because only the pilots may change the members";
            let remedy = "remove it. In a running cluster, first make sure that `rs.conf()` lists DNS names and no IP \
                          addresses, and roll that out";
            let at = in_container(container.name().unwrap_or_default(), &[]);
            judge.object(&at, "a manager of the replica set", rule, remedy);
        }
    }
}

/// What would harm a running replica set while its pods get their pilots, or afterwards.
pub(super) fn check_adoption(judge: &mut Judge<'_>, launch: &Launch<'_>) {
    if launch.replica_set().is_none() {
        let remedy = match conversion_obstacle(judge, launch) {
            Some(obstacle) => format!("{obstacle}, so leave it running, and {}", judge.injection.data_transfer()),
            None => "run `pilot adopt`, which converts a standalone server and keeps its passwords on".to_owned(),
        };
        launch.refuse(judge, REPLICA_SET, "run a replica set", &remedy);
    }
    voters::check_pod_order(judge);
    let at = in_container(&launch.name, &["lifecycle", "preStop"]);
    if find(judge.set, &at).is_some_and(|hook| serde_json::json!(hook).to_string().contains("rs.remove")) {
        let rule = "be absent, because each running pod would still run it when it is replaced";
        let remedy = "remove the hook, roll that out, and check that `rs.conf()` lists every member";
        judge.object(&at, "a hook that removes the member", rule, remedy);
    }
    if launch.command.starter == Starter::Bitnami {
        check_bitnami_user(judge, launch);
        judge.notes.push("a `helm upgrade` that does not run `pilot inject` removes the pilots".to_owned());
    }
    if let Some(source) = arbiter(judge) {
        judge.notes.push(format!(
            "warning: the replica set seems to have an arbiter ({source}). Pilots neither run nor replace one, and it holds \
             no data, so majority writes can stall while a member restarts. Scale to three members, run \
             `setDefaultRWConcern`, then remove it with `rs.remove()`"
        ));
    }
}

/// Why further arguments would not turn a standalone server into a replica set.
pub(super) fn conversion_obstacle(judge: &Judge<'_>, launch: &Launch<'_>) -> Option<&'static str> {
    if judge.set.at(&["spec", "replicas"]).and_then(Value::whole).is_some_and(|replicas| replicas > 1) {
        Some("each pod is a standalone server with its own data")
    } else if launch.command.starter == Starter::Bitnami {
        Some("Bitnami's standalone architecture cannot be converted, because any other gives the server a new PVC")
    } else if launch.command.has_script {
        Some("`pilot adopt` converts no standalone server that a script starts")
    } else {
        None
    }
}

fn check_bitnami_user(judge: &mut Judge<'_>, launch: &Launch<'_>) {
    let own = in_container(&launch.name, &["securityContext", "runAsUser"]);
    let user = find(judge.set, &own).or(find(judge.set, &in_pod(&["securityContext", "runAsUser"])));
    if user.and_then(Value::whole).is_none() && !judge.options.platform_ids {
        let rule = "be set, so that the pilot and any later image run as the owner of the data";
        judge.missing(&own, rule, "set it to 1001, the user of Bitnami's image");
    }
}

/// What in the input suggests an arbiter.
fn arbiter(judge: &Judge<'_>) -> Option<String> {
    for (kind, name) in judge.others.iter().map(|object| identity(object)) {
        if ["StatefulSet", "Deployment"].contains(&kind) && name.contains("arbiter") {
            return Some(format!("{kind} {}", quiet(name)));
        }
    }
    let scripts = scripts::text(judge);
    ["addArb", "arbiterOnly"]
        .into_iter()
        .find(|word| scripts.contains(word))
        .map(|word| format!("a script with {word}"))
}
