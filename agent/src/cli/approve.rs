//! `pilot approve`: a person's word for what is never done by itself.
//!
//! The record of a cluster says which operations wait for one, and on which claim the word is given. It is an annotation, so
//! whoever may change claims may approve, and nobody else.

use super::objects::{change, read, text};
use super::text::quiet;
use super::{Done, Output, document, say};
use crate::runtime::api::{self, ApiError};
use clap::Args;
use policies::replace::{APPROVE, with_repairs_done};
use protocol::id::OperationId;
use protocol::record::ClusterRecord;
use serde::Serialize;
use serde_json::json;
use std::path::PathBuf;

/// `pilot approve`.
#[derive(Debug, Args)]
#[command(after_help = "\
Without an operation it only tells what waits. Naming one is the word: it is written on the claim that the operation is about,
and the coordinator begins as soon as nothing else speaks against it (`pilot why`).")]
pub struct ApproveArgs {
    /// The operation that is approved, as the record names it: `7-replace-cassandra-2` for instance.
    pub operation: Option<String>,
    /// Where the cluster is; the context's own namespace without it.
    #[arg(short, long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// A kubeconfig other than the one `kubectl` uses.
    #[arg(long, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// A context of it other than the present one.
    #[arg(long, value_name = "NAME")]
    pub context: Option<String>,
    /// The form.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    pub output: Output,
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

pub(super) async fn run(args: ApproveArgs) -> Done {
    let found = api::client_of_a_person(args.kubeconfig.as_deref(), args.context.as_deref()).await;
    let (client, own) = found.map_err(|error| match error {
        ApiError::Proxy => format!(
            "{error}. Else give the word by kubectl, as the Event `ReplaceByApproval` tells: `kubectl annotate --overwrite pvc CLAIM {APPROVE}=OPERATION`"
        ),
        ApiError::Kubeconfig { .. } | ApiError::InCluster(_) | ApiError::Person(_) | ApiError::Client(_) => error.to_string(),
    })?;
    let namespace = args.namespace.unwrap_or(own);
    if let Some(operation) = &args.operation {
        let given = approve(&client, &namespace, operation).await?;
        return match args.output {
            Output::Text | Output::Wide => {
                say(&format!("{} is approved, on the claim {}\n", given.operation, quiet(&given.claim)))
            }
            Output::Json | Output::Yaml => say(&document(&given, args.output)?),
        };
    }
    let waiting = waiting(&client, &namespace).await?;
    match args.output {
        Output::Text | Output::Wide => say(&render(&waiting, &namespace)),
        Output::Json | Output::Yaml => say(&document(&waiting, args.output)?),
    }
}

fn render(waiting: &[Awaited], namespace: &str) -> String {
    if waiting.is_empty() {
        return format!("nothing in namespace {namespace} waits for an approval\n");
    }
    let one = |awaited: &Awaited| {
        let (operation, why) = (&awaited.operation, quiet(&awaited.why));
        let then = if awaited.approved {
            "approved already: `pilot why` at the coordinator tells what it waits for".to_owned()
        } else {
            format!("pilot approve -n {namespace} {operation}")
        };
        format!("{operation}\n  {why}\n  {then}\n")
    };
    waiting.iter().map(one).collect::<Vec<_>>().join("\n")
}

/// What waits for a person's word in this namespace, in order of the clusters' names.
///
/// # Errors
/// When the API refuses, or a record cannot be read.
pub async fn waiting(client: &kube::Client, namespace: &str) -> Result<Vec<Awaited>, String> {
    let path =
        format!("/api/v1/namespaces/{namespace}/configmaps?labelSelector=app.kubernetes.io/managed-by%3Dpilotmesh");
    let list = read(client, &path).await?.unwrap_or_default();
    let mut found = Vec::new();
    for object in list["items"].as_array().into_iter().flatten() {
        let Ok(record) = text(object, "/data/record") else { continue };
        let name = text(object, "/metadata/name")?;
        let record: ClusterRecord =
            serde_json::from_str(&record).map_err(|error| format!("the record {name} cannot be read: {error}"))?;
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
pub async fn approve(client: &kube::Client, namespace: &str, operation: &str) -> Result<Awaited, String> {
    let waiting = waiting(client, namespace).await?;
    let is_meant = |awaited: &&Awaited| {
        let repaired = with_repairs_done(&awaited.operation);
        awaited.operation.as_str() == operation || repaired.is_some_and(|word| word.as_str() == operation)
    };
    let Some(awaited) = waiting.iter().find(is_meant) else {
        let names: Vec<&str> = waiting.iter().map(|awaited| awaited.operation.as_str()).collect();
        let others =
            if names.is_empty() { "nothing does".to_owned() } else { format!("these do: {}", names.join(", ")) };
        return Err(format!("no operation `{operation}` waits for an approval in namespace {namespace}; {others}"));
    };
    let path = claim_path(namespace, &awaited.claim);
    for _ in 0..TRIES {
        let Some(claim) = read(client, &path).await? else {
            return Err(format!("the claim {} is not there any more: look again what waits", awaited.claim));
        };
        let word = json!({ "metadata": { "annotations": { APPROVE: operation } } });
        if change(client, &path, "approve", &claim, word).await? {
            return Ok(Awaited { approved: true, operation: OperationId::new(operation), ..awaited.clone() });
        }
    }
    Err(format!("the claim {} was changed by others {TRIES} times meanwhile: try again", awaited.claim))
}

/// Its controller and the coordinator write on a claim, too: so often it is read anew.
const TRIES: u32 = 10;

fn claim_path(namespace: &str, claim: &str) -> String {
    format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims/{claim}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn who_is_behind_a_proxy_is_told_how_kubectl_gives_the_word() {
        let folder = tempfile::tempdir().expect("a directory");
        let kubeconfig = folder.path().join("config");
        let text = "{current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}], users: [{name: a, user: {}}], \
                    clusters: [{name: a, cluster: {server: \"https://127.0.0.1:1\", proxy-url: \"http://me:secret@proxy:3128\"}}]}";
        std::fs::write(&kubeconfig, text).expect("written");
        let args = ApproveArgs {
            operation: None,
            namespace: None,
            kubeconfig: Some(kubeconfig),
            context: None,
            output: Output::Text,
        };
        let said = run(args).await.expect_err("no way there");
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
        assert!(render(&[awaited(true)], "shop").contains("approved already"));
        assert_eq!(render(&[], "shop"), "nothing in namespace shop waits for an approval\n");
    }
}
