//! Asks the API server and the running server whether a plan can succeed. It changes nothing.

use super::api::{Api, ApiError, resource};
use super::journal::{Journal, Step};
use super::object::{CLAIM, CONFIG_MAP, Key, Objects, POD, SECRET, SERVICE, SET, VOLUME, is_own_pod, text};
use super::plan::Plan;
use super::task;
use crate::cli::cluster::{KubeArgs, is_ready};
use crate::cli::objects::name_of;
use anyhow::Context;
use std::collections::BTreeSet;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::AsyncWriteExt;

const CHECK_WITHIN: Duration = Duration::from_secs(120);

/// The verbs that the steps need. Those of an adoption include what its undo needs.
fn permissions(journal: &Journal) -> BTreeSet<(Key, &'static str)> {
    let any = |kind: &str| Key::new(kind, "");
    let mut needed = BTreeSet::from([(any(SECRET), "update"), (any(SERVICE), "patch"), (any(CLAIM), "patch")]);
    needed.extend([POD, CONFIG_MAP, "Lease"].map(|kind| (any(kind), "delete")));
    let mut kinds = vec![SECRET, SET, text(&journal.original["kind"])];
    for step in journal.remaining() {
        kinds.extend(step.creations().iter().map(|object| text(&object["kind"])));
        if let Step::Rebind { to, .. } = step {
            needed.extend(["get", "patch"].map(|verb| (Key::new(VOLUME, text(&to["spec"]["volumeName"])), verb)));
        } else if let Step::Replace(_) = step {
            needed.insert((any(SET), "update"));
        } else if let Step::Delete(keys) = step {
            needed.extend(keys.iter().map(|key| (any(&key.kind), "delete")));
        }
    }
    for kind in kinds {
        needed.extend(["get", "create", "delete"].map(|verb| (any(kind), verb)));
    }
    needed
}

/// Each is a verb and a resource, as `kubectl auth can-i` takes them.
pub(super) async fn missing_permissions(api: &Api, journal: &Journal) -> Result<Vec<String>, ApiError> {
    let mut missing = Vec::new();
    for (key, verb) in permissions(journal) {
        if !api.is_allowed(verb, &key, "").await? {
            missing.push(format!("{verb} {}/{}", resource(&key.kind), key.name).trim_end_matches('/').to_owned());
        }
    }
    Ok(missing)
}

/// What validation and admission say against the new objects.
pub(super) async fn rejections(api: &Api, journal: &Journal) -> Result<Vec<String>, ApiError> {
    let mut rejections = Vec::new();
    // A RoleBinding is checked against its Role, which does not exist yet.
    for object in journal.steps.iter().flat_map(Step::creations).filter(|object| object["kind"] != "RoleBinding") {
        let takes_a_place = [POD, CLAIM, text(&journal.original["kind"])].contains(&text(&object["kind"]));
        match api.rehearse(object).await {
            Ok(()) => {}
            // Its predecessor still counts.
            Err(error) if takes_a_place && error.message.contains("exceeded quota") => {}
            Err(error) if error.code.is_none() => return Err(error),
            Err(error) => rejections.push(format!("Kubernetes would reject {}: {}", Key::of(object), error.message)),
        }
    }
    Ok(rejections)
}

#[derive(Default)]
pub(super) struct Findings {
    /// Why the pilot would refuse the data, or would admit other clients than the server does now.
    pub(super) problems: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// Checks what only a running single server shows.
pub(super) async fn inspect_server(
    api: &Api,
    kube: &KubeArgs,
    plan: &Plan,
    seen: &Objects,
) -> anyhow::Result<Findings> {
    let Some(tasks) = plan.converted.tasks else { return Ok(Findings::default()) };
    let mut pods = seen.all(POD).filter(|pod| is_own_pod(&plan.journal.original, pod));
    let pod = name_of(pods.find(|pod| is_ready(pod)).context("the workload has no ready pod")?);
    let mut kubectl = tokio::process::Command::new("kubectl");
    kubectl.args(["exec", "--namespace", &api.namespace, pod, "--container", &plan.journal.container]);
    kubectl.args(kube.kubeconfig.as_ref().map(|path| format!("--kubeconfig={}", path.display())));
    kubectl.args(kube.context.as_ref().map(|context| format!("--context={context}")));
    kubectl.args(["--stdin", "--", "sh"]).kill_on_drop(true);
    kubectl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = kubectl.spawn().context("cannot run kubectl, which must be in PATH")?;
    let script = task::check(tasks, &plan.journal.original, &plan.converted, seen);
    let run = async {
        if let Some(mut input) = child.stdin.take() {
            // If kubectl has failed, its own message says more.
            let _ = input.write_all(script.as_bytes()).await;
        }
        child.wait_with_output().await
    };
    let failure = format!("cannot inspect the data in pod {pod}, so nothing was changed");
    let output = tokio::time::timeout(CHECK_WITHIN, run).await.context(failure.clone())??;
    let printed = String::from_utf8_lossy(&output.stdout);
    let mut lines = printed.lines();
    let is_complete = lines.next_back() == Some(task::CHECKED);
    anyhow::ensure!(is_complete, "{failure}: {}", String::from_utf8_lossy(&output.stderr).trim());
    let mut findings = Findings::default();
    for line in lines {
        if line.starts_with("warning: ") {
            findings.warnings.push(line.to_owned());
        } else {
            findings.problems.push(format!("in pod {pod}, {line}"));
        }
    }
    Ok(findings)
}
