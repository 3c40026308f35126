//! Asks the API server and the running server whether a plan can succeed. It changes nothing.

use super::api::{Api, ApiError, resource};
use super::database::{self, Check};
use super::journal::{Journal, Step};
use super::object::{CLAIM, CONFIG_MAP, Key, Objects, POD, SECRET, SERVICE, SET, VOLUME, is_own_pod, text};
use super::plan::Plan;
use super::task;
use crate::cli::cluster::kubectl::Pod;
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::{KubeArgs, is_ready};
use anyhow::Context;
use std::collections::BTreeSet;
use std::time::Duration;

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

/// Checks what only a running server shows. All pods have the same template, so one stands for all.
pub(super) async fn inspect_server(
    api: &Api,
    kube: &KubeArgs,
    plan: &Plan,
    seen: &Objects,
) -> anyhow::Result<Findings> {
    let Some(check) = database::check(&plan.converted.survey) else { return Ok(Findings::default()) };
    let mut pods = seen.all(POD).filter(|pod| is_own_pod(&plan.journal.original, pod));
    let pod = name_of(pods.find(|pod| is_ready(pod)).context("the workload has no ready pod")?);
    let target = Pod { kube, namespace: &api.namespace, name: pod };
    let failure = format!("cannot inspect the server in pod {pod}, so nothing was changed");
    let lines = tokio::time::timeout(CHECK_WITHIN, run_check(check, &target, plan, seen)).await;
    let lines = lines.context(failure.clone())?.map_err(|error| anyhow::anyhow!("{failure}: {error:#}"))?;
    let mut findings = Findings::default();
    for line in lines {
        if line.starts_with("warning: ") {
            findings.warnings.push(line);
        } else {
            findings.problems.push(format!("in pod {pod}, {line}"));
        }
    }
    Ok(findings)
}

async fn run_check(check: Check, pod: &Pod<'_>, plan: &Plan, seen: &Objects) -> anyhow::Result<Vec<String>> {
    match check {
        Check::Client { port, problems } => {
            let tunnel = pod.forward(None, port).await?;
            Ok(problems(tunnel.address, plan, seen).await)
        }
        Check::Script { functions, entry, program } => {
            let script = task::check(functions, entry, program, &plan.journal.original, &plan.converted, seen)?;
            let output = pod.run(&plan.journal.container, &script).await?;
            let mut lines = Vec::from_iter(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned));
            let is_complete = lines.pop().as_deref() == Some(task::CHECKED);
            anyhow::ensure!(is_complete, "{}", String::from_utf8_lossy(&output.stderr).trim());
            Ok(lines)
        }
    }
}
