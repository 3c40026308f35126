//! What a StatefulSet needs if its members know each other by DNS name, and serve only as a majority.

use super::Options;
use super::companions::{can_discover, identity, selects};
use super::edit::keys;
use super::facts::{Judge, in_container, orphan_command};
use crate::manifest::{Map, Value};
use crate::resource::voters::even_size_warning;
use crate::{names, pod};
use policies::fault::quiet;
use protocol::primary::ROLE_LABEL;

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

fn replicas(judge: &Judge<'_>) -> Option<u32> {
    u32::try_from(judge.set.at(&["spec", "replicas"])?.whole()?).ok()
}

/// Checks the size of a database of which only a single server is adopted. `limit` says what `most` is.
pub(crate) fn check_size(judge: &mut Judge<'_>, options: &Options, most: u32, limit: &str) {
    let Some(replicas) = replicas(judge) else { return };
    let at = keys(&["spec", "replicas"]);
    if options.adopt && !judge.had_pilots && replicas > 1 {
        let rule = "be 1, because only a single server is adopted, and these pods may hold different data";
        let remedy = "if pod 0 has all data and takes all writes, scale to 1 and adopt it. Delete the other PVCs only after a \
                      backup, and then scale out. Otherwise load a dump into a new cluster";
        judge.conflict(&at, &replicas.to_string(), rule, remedy);
    } else if replicas > most {
        let rule = format!("be at most {most}, {limit}");
        judge.conflict(&at, &replicas.to_string(), &rule, "use 3, 5, 7 or 9");
    }
}

/// The warning for an even `spec.replicas`.
pub(crate) fn size_warning(judge: &Judge<'_>) -> Option<String> {
    even_size_warning("spec.replicas", replicas(judge)?)
}

/// Which Services lead to the primary, and which of the user's do not.
pub(crate) fn service_notes(judge: &Judge<'_>) -> Vec<String> {
    let mut notes = Vec::new();
    let set = judge.own_name();
    notes.push(format!(
        "only the primary accepts writes. With --all, Service {} leads to it, and {} to the secondaries",
        quiet(&names::write_service(set)),
        quiet(&names::read_service(set))
    ));
    for service in judge.others.iter().copied().filter(|object| reaches_all_members(judge, object)) {
        let (_, name) = identity(service);
        let remedy = if judge.set.text_at(&["spec", "serviceName"]) == Some(name) {
            "move its clients to a Service for the primary".to_owned()
        } else {
            format!("once the pods have pilots, add `{ROLE_LABEL}: primary` to its selector")
        };
        notes
            .push(format!("warning: Service {} also leads to secondaries, which reject writes: {remedy}", quiet(name)));
    }
    notes
}

fn reaches_all_members(judge: &Judge<'_>, object: &Map) -> bool {
    let (kind, name) = identity(object);
    let selector = object.get("spec").and_then(|spec| spec.at(&["selector"])).and_then(Value::map);
    kind == "Service"
        && name != names::discovery(judge.own_name())
        && selector.is_some_and(|labels| !labels.is_empty() && selects(labels, judge.set))
}

/// The volume with the certificate, if the cluster has one. A `request` for TLS is met or refused.
pub(crate) fn certificate(
    judge: &mut Judge<'_>,
    container: &str,
    request: Option<String>,
    options: &Options,
) -> Option<Map> {
    let had_certificate = judge.earlier.iter().any(|name| name == pod::CLIENT_TLS);
    let flag = keys(&["--tls-secret"]);
    let Some(secret) = &options.tls else {
        if had_certificate {
            judge.missing(&flag, "be repeated, or the cluster would lose TLS", "give it as in the earlier injection");
        } else if let Some(name) = request {
            let found = format!("a request for TLS ({name})");
            let rule = "come with a Secret for the pilot, or clients could connect without your certificate";
            let remedy = "pass --tls-secret with a Secret that has tls.crt, tls.key and ca.crt";
            judge.conflict(&in_container(container, &[]), &found, rule, remedy);
        }
        return None;
    };
    // Shared code makes this check for a cluster that was not adopted.
    if options.adopt && judge.had_pilots && !had_certificate {
        let rule = "be omitted as in the earlier injection, because members with it reject the others' certificates";
        judge.conflict(&flag, "new", rule, "to add TLS, restore a backup into a new cluster");
    }
    judge.notes.push(format!(
        "all clients must use TLS. The certificate in Secret {} must be valid for each POD.SERVICE.NAMESPACE.svc, for server \
         and client authentication",
        quiet(secret)
    ));
    Some(pod::secret_volume(pod::CLIENT_TLS, secret))
}

/// The first of these settings, or of the container's variables, that requests TLS.
pub(crate) fn request_for_tls(
    judge: &Judge<'_>,
    container: &str,
    mut given: Vec<(String, Option<String>)>,
) -> Option<String> {
    given.extend(judge.environment(container).variables);
    let (name, _) =
        given.iter().find(|(name, value)| !judge.profile.unmet_requests(name, value.as_deref(), &[]).is_empty())?;
    Some(quiet(name))
}
