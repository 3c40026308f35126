//! What a StatefulSet needs if its members know each other by DNS name, and serve only as a majority.

use super::edit::keys;
use super::facts::{Judge, in_container, orphan_command};
use super::{Options, secure};
use crate::manifest::Map;
use crate::pod;
use crate::resource::voters::even_size_warning;
use policies::policy::fault::quiet;

/// Checks the order in which Kubernetes starts and replaces the pods of a running cluster.
pub(crate) fn check_pod_order(judge: &mut Judge<'_>) {
    if judge.set.text_at(&["spec", "podManagementPolicy"]) != Some("Parallel") {
        let rule = "be Parallel, or after an outage the first pod waits for a majority that is never started";
        let remedy = format!(
            "`pilot adopt` changes it for you. The field is immutable, so otherwise set it in the file, check that \
             spec.replicas there is the current count, run `{}`, which keeps pods and PVCs, and apply the file",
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
                      backup, and then scale out. Otherwise import the data into a new cluster (docs/tasks/import.md)";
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
        let rule =
            "be omitted as in the earlier injection, because it would require TLS of members and clients at once";
        let remedy = "to add TLS in steps, move to the chart with `pilot adopt --values` (docs/tasks/adopt.md)";
        judge.conflict(&keys(&[secure::tls_flag(judge, options)]), "new", rule, remedy);
    }
    if secure::has_own_certificate(judge, options) {
        judge.notes.push(format!(
            "all clients must use TLS. The certificate in Secret {} must be valid for each POD.SERVICE.NAMESPACE.svc, for \
             server and client authentication",
            quiet(secret)
        ));
    }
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
