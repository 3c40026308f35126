//! `pilot approve`: a person's word for what is never done by itself.
//!
//! The record of a cluster says which operations wait for one, and on which claim the word is given. It is an annotation, so
//! whoever may change claims may approve, and nobody else.

mod copies;

use super::cluster::objects::{change, list, read, text};
use super::cluster::{Cluster, KubeArgs};
use super::output::text::quiet;
use super::output::{Done, Output, Reply};
use crate::machine::kube_client::ApiError;
use anyhow::{Context, anyhow, bail};
use clap::Args;
use policies::assess::approval::{APPROVE, with_repairs_done, without_isolation};
use protocol::id::OperationId;
use protocol::record::ClusterState;
use serde::Serialize;
use serde_json::json;

/// Arguments of `pilot approve`.
#[derive(Debug, Args)]
#[command(override_usage = "pilot approve [OPTIONS] [CLUSTER] [OPERATION]")]
#[command(after_help = "\
Examples:
  pilot approve -n shop                                 list pending approvals
  pilot approve -n shop 7-repair-and-replace-orders-2   repair the other members, then replace orders-2
  pilot approve -n shop 0-accept-copies-orders          start orders in a restored namespace

An approval is an annotation on the member's PVC. The coordinator starts the operation once nothing else
blocks it; `pilot why` shows what does. For a restored namespace, this command updates the cluster state itself.

The short form, 7-replace-orders-2, SKIPS THE REPAIR. Use it only if you have run a full repair on every other
member since the data was lost. Otherwise QUORUM reads can miss acknowledged writes after the replacement.")]
pub(super) struct ApproveArgs {
    /// The operation to approve, such as `7-repair-and-replace-orders-2`. Omit it to list pending approvals.
    operation: Option<String>,
    /// The operation, if the first operand is its cluster.
    #[arg(hide = true, conflicts_with = "cluster", value_name = "OPERATION")]
    second: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
    /// Consider only this cluster, as CLUSTER does. Default: all in the namespace.
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
}

impl ApproveArgs {
    /// Moves an operand that names the cluster to `--cluster`.
    async fn resolve(&mut self) {
        let Some(first) = self.operation.as_deref().filter(|_| self.cluster.is_none()) else { return };
        let is_cluster = self.second.is_some()
            || Cluster::connect(&self.kube, Some(first)).await.is_ok_and(|cluster| cluster.name == first);
        if is_cluster {
            self.cluster = self.operation.take();
            self.operation = self.second.take();
        }
    }
}

/// An operation that waits for a person's word.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Awaited {
    /// Its name.
    pub operation: OperationId,
    /// The claim on which the word is given.
    pub claim: String,
    /// Why it waits, and what has to be done before.
    pub why: String,
    /// The word has been given already.
    pub approved: bool,
}

pub(super) async fn run(mut args: ApproveArgs) -> Done {
    args.resolve().await;
    let (client, namespace) = args.kube.client().await.map_err(|error| match error {
        ApiError::Proxy => anyhow!(
            "{error}. Or approve with kubectl, as the `ReplaceByApproval` Event describes: `kubectl annotate \
             --overwrite pvc CLAIM {APPROVE}=OPERATION`"
        ),
        ApiError::Kubeconfig { .. } | ApiError::InCluster(_) | ApiError::Person(_) | ApiError::Client(_) => {
            error.into()
        }
    })?;
    let kube = KubeArgs { namespace: Some(namespace.clone()), ..args.kube };
    let only = match args.cluster {
        Some(name) => Some(Cluster::connect(&kube, Some(&name)).await?.name),
        None => None,
    };
    let only = only.as_deref();
    let is_meant = |name: &str| only.is_none_or(|only| only == name);
    if let Some(name) = args.operation.as_deref().and_then(copies::cluster_of).filter(|name| is_meant(name)) {
        return approve_copies(&Cluster::connect(&kube, Some(name)).await?, args.output).await;
    }
    if let Some(operation) = &args.operation {
        return approve_and_report(&client, &namespace, only, operation, args.output).await;
    }
    let mut waiting = waiting(&client, &namespace, only).await?;
    // The other approvals need no permission to list StatefulSets.
    for cluster in Cluster::all(&kube, false).await.unwrap_or_default() {
        if is_meant(&cluster.name) {
            waiting.extend(copies::pending(&cluster).await);
        }
    }
    if let (Some(name), [], Output::Text | Output::Wide) = (only, waiting.as_slice(), args.output) {
        return Ok(Reply::text(format!("no operation of {name} is waiting for approval\n")));
    }
    args.output.reply(&waiting, || render(&waiting, &namespace))
}

async fn approve_copies(cluster: &Cluster, output: Output) -> Done {
    let given = copies::approve(cluster).await?;
    let Cluster { namespace, name, .. } = cluster;
    let text = || {
        format!("approved {}: follow the start with `pilot status -n {namespace} {name} --watch`\n", given.operation)
    };
    Ok(Reply { remarks: copies::helm_warning(cluster).into_iter().collect(), ..output.reply(&given, text)? })
}

/// Approves an operation, with a warning if the pilots will not repair before it.
async fn approve_and_report(
    client: &kube::Client,
    namespace: &str,
    cluster: Option<&str>,
    operation: &str,
    output: Output,
) -> Done {
    let pending = waiting(client, namespace, cluster).await?;
    let given = approve_among(client, namespace, operation, &pending).await?;
    let text = || format!("approved {} on PVC {}\n", given.operation, quiet(&given.claim));
    let remarks = repair_warning(&given.operation, &pending, namespace).into_iter().collect();
    Ok(Reply { remarks, ..output.reply(&given, text)? })
}

/// The warning for a replacement that was approved in its short form, `N-replace-…`.
fn repair_warning(approved: &OperationId, pending: &[Awaited], namespace: &str) -> Option<String> {
    let plain = without_isolation(approved);
    let (_number, name) = plain.as_str().split_once('-')?;
    if !name.starts_with("replace-") {
        return None;
    }
    let repairing = pending.iter().find(|awaited| with_repairs_done(&awaited.operation).as_ref() == Some(approved));
    let remedy = match repairing {
        Some(awaited) => format!(
            "To have the pilots repair first, run `pilot approve -n {namespace} {}` now, before the replacement starts",
            awaited.operation
        ),
        None => {
            "The pilots cannot run the repair for this replacement. A database that rebuilds its own replicas needs none".to_owned()
        }
    };
    Some(format!(
        "warning: {approved} skips the repair. Unless you have run a full repair on every other member since the \
         data was lost, QUORUM reads can miss acknowledged writes after the replacement. {remedy}"
    ))
}

fn render(waiting: &[Awaited], namespace: &str) -> String {
    if waiting.is_empty() {
        return format!("no operation in namespace {namespace} is waiting for approval\n");
    }
    let one = |awaited: &Awaited| {
        let (operation, why) = (&awaited.operation, quiet(&awaited.why));
        let then = if awaited.approved {
            "already approved: run `pilot why` against the coordinator to see what it is waiting for".to_owned()
        } else {
            format!("pilot approve -n {namespace} {operation}")
        };
        format!("{operation}\n  {why}\n  {then}\n")
    };
    waiting.iter().map(one).collect::<Vec<_>>().join("\n")
}

/// The operations that await approval in this namespace, or in one cluster of it, in order of the clusters' names.
///
/// # Errors
/// When the API refuses, or a record cannot be read.
pub async fn waiting(client: &kube::Client, namespace: &str, cluster: Option<&str>) -> anyhow::Result<Vec<Awaited>> {
    let path =
        format!("/api/v1/namespaces/{namespace}/configmaps?labelSelector=app.kubernetes.io/managed-by%3Dpilotmesh");
    let listed = list(client, &path).await?;
    let mut found = Vec::new();
    for object in &listed {
        let Ok(record) = text(object, "/data/record") else { continue };
        let name = text(object, "/metadata/name")?;
        if cluster.is_some() && name.strip_suffix("-pilots") != cluster {
            continue;
        }
        let record = ClusterState::decode(&record)
            .with_context(|| format!("cannot parse the cluster state in ConfigMap {name}"))?;
        for (condition, approval) in record.awaited() {
            let claim = read(client, &claim_path(namespace, &approval.claim)).await?.unwrap_or_default();
            let word = &claim["metadata"]["annotations"][APPROVE];
            let repaired = with_repairs_done(&approval.operation);
            found.push(Awaited {
                operation: approval.operation.clone(),
                claim: approval.claim.clone(),
                why: condition.message.clone(),
                approved: repaired.iter().chain([&approval.operation]).any(|meant| word == meant.as_str()),
            });
        }
    }
    Ok(found)
}

/// Gives the word for this operation, if it waits for one. Given twice it is given once.
///
/// # Errors
/// When no such operation waits, the API refuses, or the claim changes all the time.
pub async fn approve(client: &kube::Client, namespace: &str, operation: &str) -> anyhow::Result<Awaited> {
    let pending = waiting(client, namespace, None).await?;
    approve_among(client, namespace, operation, &pending).await
}

async fn approve_among(
    client: &kube::Client,
    namespace: &str,
    operation: &str,
    waiting: &[Awaited],
) -> anyhow::Result<Awaited> {
    let is_meant = |awaited: &&Awaited| {
        let repaired = with_repairs_done(&awaited.operation);
        awaited.operation.as_str() == operation || repaired.is_some_and(|word| word.as_str() == operation)
    };
    let Some(awaited) = waiting.iter().find(is_meant) else {
        let names: Vec<&str> = waiting.iter().map(|awaited| awaited.operation.as_str()).collect();
        let others =
            if names.is_empty() { "nothing is pending".to_owned() } else { format!("pending: {}", names.join(", ")) };
        bail!("operation `{operation}` is not waiting for approval in namespace {namespace}; {others}");
    };
    let path = claim_path(namespace, &awaited.claim);
    for _ in 0..TRIES {
        let Some(claim) = read(client, &path).await? else {
            bail!("PVC {} no longer exists: run `pilot approve` to list pending operations", awaited.claim);
        };
        let word = json!({ "metadata": { "annotations": { APPROVE: operation } } });
        if change(client, &path, "approve", &claim, word).await? {
            return Ok(Awaited { approved: true, operation: OperationId::new(operation), ..awaited.clone() });
        }
    }
    bail!("PVC {} changed {TRIES} times while the approval was being written: try again", awaited.claim)
}

/// Its controller and the coordinator write on a claim, too: so often it is read anew.
const TRIES: u32 = 10;

fn claim_path(namespace: &str, claim: &str) -> String {
    format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims/{claim}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use std::sync::{Arc, Mutex};

    /// Approves `typed` while `pending` is waiting. Checks the annotation and returns the warnings.
    async fn warnings(pending: &str, typed: &str, output: Output) -> Vec<String> {
        let approval = json!({ "operation": pending, "claim": "data-orders-2" });
        let condition = json!({
            "type": "DataLost", "status": true, "reason": "ReplaceByApproval", "message": "", "approval": approval,
        });
        let record = json!({
            "cluster": "k", "epoch": 4, "roster": [], "roster_revision": 1, "members": {}, "next_operation": 7,
            "conditions": [condition],
        });
        let state = json!({ "metadata": { "name": "orders-pilots" }, "data": { "record": record.to_string() } });
        let written = Arc::new(Mutex::new(Vec::new()));
        let writes = written.clone();
        let client = answered(move |path, sent| {
            if !sent.is_null() {
                writes.lock().expect("not poisoned").push(sent["metadata"]["annotations"][APPROVE].clone());
            }
            if path.contains("/configmaps") { json!({ "items": [state] }) } else { json!({ "metadata": {} }) }
        });
        let report = approve_and_report(&client, "shop", None, typed, output).await.expect("approved");
        assert_eq!(*written.lock().expect("not poisoned"), [json!(typed)]);
        assert!(report.out.contains(typed) && !report.out.contains("warning"), "{}", report.out);
        report.remarks
    }

    #[tokio::test]
    async fn short_form_warns_and_names_the_repairing_form() {
        for output in [Output::Text, Output::Json] {
            let warning = warnings("7-repair-and-replace-orders-2", "7-replace-orders-2", output).await.concat();
            assert!(warning.starts_with("warning: 7-replace-orders-2 skips the repair"), "{warning}");
            assert!(warning.contains("`pilot approve -n shop 7-repair-and-replace-orders-2`"), "{warning}");
        }
    }

    #[tokio::test]
    async fn short_form_warns_when_no_repairing_form_is_offered() {
        let warning = warnings("7-replace-orders-2", "7-replace-orders-2", Output::Text).await.concat();
        assert!(warning.contains("skips the repair") && !warning.contains("repair-and-replace"), "{warning}");
    }

    #[tokio::test]
    async fn other_approvals_do_not_warn() {
        for operation in ["7-repair-and-replace-orders-2", "7-start-orders-2", "7-start-replace-2"] {
            assert_eq!(warnings(operation, operation, Output::Text).await, [] as [String; 0]);
        }
    }

    #[test]
    fn help_shows_the_repairing_form_before_the_short_one() {
        let mut pilot = crate::cli::grammar::definition();
        let help = pilot.find_subcommand_mut("approve").expect("a command").render_help().to_string();
        let (before, after) = help.split_once("7-replace-orders-2").expect("the short form is explained");
        assert!(before.contains("pilot approve -n shop 7-repair-and-replace-orders-2"), "{help}");
        assert!(after.starts_with(", SKIPS THE REPAIR"), "{help}");
    }

    #[tokio::test]
    async fn who_is_behind_a_proxy_is_told_how_kubectl_gives_the_word() {
        let folder = tempfile::tempdir().expect("a directory");
        let kubeconfig = folder.path().join("config");
        let text = "{current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}], users: [{name: a, user: {}}], \
                    clusters: [{name: a, cluster: {server: \"https://127.0.0.1:1\", proxy-url: \"socks5://me:secret@127.0.0.1:1\"}}]}";
        std::fs::write(&kubeconfig, text).expect("written");
        let kube = KubeArgs { kubeconfig: Some(kubeconfig), ..KubeArgs::default() };
        let args = ApproveArgs { operation: None, second: None, kube, output: Output::Text, cluster: None };
        let said = format!("{:#}", run(args).await.expect_err("no way there"));
        assert!(said.contains("kubectl annotate --overwrite pvc CLAIM pilotmesh.io/approve=OPERATION"), "{said}");
        assert!(!said.contains("secret"), "{said}");
    }

    #[test]
    fn what_waits_is_told_with_the_command_that_approves_it() {
        let awaited = |approved| Awaited {
            operation: OperationId::new("7-replace-orders-2"),
            claim: "data-orders-2".to_owned(),
            why: "its data is lost".to_owned(),
            approved,
        };
        let told = render(&[awaited(false)], "shop");
        assert_eq!(told, "7-replace-orders-2\n  its data is lost\n  pilot approve -n shop 7-replace-orders-2\n");
        assert!(render(&[awaited(true)], "shop").contains("already approved"));
        assert_eq!(render(&[], "shop"), "no operation in namespace shop is waiting for approval\n");
    }
}
