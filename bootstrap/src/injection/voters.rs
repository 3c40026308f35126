//! What a StatefulSet needs if its members know each other by DNS name, and serve only as a majority.

use super::companions::can_discover;
use super::edit::keys;
use super::facts::{Judge, orphan_command};
use policies::fault::quiet;

/// The headless Service that gives the members their names.
pub(crate) fn member_service<'a>(judge: &mut Judge<'a>) -> Option<&'a str> {
    let (set, at) = (judge.set, keys(&["spec", "serviceName"]));
    let Some(service) = set.text_at(&["spec", "serviceName"]).filter(|name| !name.is_empty()) else {
        judge.missing(
            &at,
            "name a headless Service, which gives the members their DNS names",
            "create one, and name it",
        );
        return None;
    };
    let rule = "select the pods and have clusterIP: None and publishNotReadyAddresses: true, because members must resolve \
                each other before they are ready";
    match judge.other("Service", service) {
        Some(object) if can_discover(object, set) => {}
        Some(object) => {
            let remedy = if object.get("spec").and_then(|spec| spec.text_at(&["clusterIP"])) == Some("None") {
                "set these in the Service".to_owned()
            } else {
                format!(
                    "set these in the Service if it does not exist yet. Otherwise its clusterIP is immutable: keep it for \
                     clients, name a new Service here, and before you apply, run `{}`, which keeps pods and PVCs",
                    orphan_command(set)
                )
            };
            judge.conflict(&at, &format!("Service {}", quiet(service)), rule, &remedy);
        }
        None => {
            judge.notes.push(format!("check Service {}, which is not in the input: it must {rule}", quiet(service)))
        }
    }
    Some(service)
}

/// Checks the order in which Kubernetes starts and replaces the pods of a running cluster.
pub(crate) fn check_pod_order(judge: &mut Judge<'_>) {
    if judge.set.text_at(&["spec", "podManagementPolicy"]) != Some("Parallel") {
        let rule = "be Parallel, or after an outage the first pod waits for a majority that is never started";
        let remedy = format!(
            "the field is immutable, so set it in the file, run `{}`, which keeps pods and PVCs, and apply the file",
            orphan_command(judge.set)
        );
        judge.object(&keys(&["spec", "podManagementPolicy"]), "OrderedReady", rule, &remedy);
    }
    if judge.set.text_at(&["spec", "updateStrategy", "type"]) != Some("OnDelete") {
        judge.notes.push(
            "once the adoption is complete, set updateStrategy to OnDelete. Until then Kubernetes restarts the pods by ordinal, \
             and reverting a paused upgrade can stop two members"
                .to_owned(),
        );
    }
}
