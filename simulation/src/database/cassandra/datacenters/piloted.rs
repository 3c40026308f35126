//! A datacenter with pilots: a sandbox, and the `pilot` commands of its user.

use super::cql::Cql;
use super::members::{Installation, Members};
use super::site::Site;
use super::wait::{BRIEFLY, Deadline, PATIENCE, retry};
use super::writer::Contacts;
use super::{Outcome, ensure};
use crate::sandbox::engine::{Options, Sandbox, get, pilot_command};
use crate::sandbox::layout::Layout;
use crate::sandbox::manifests::NAMESPACE;
use crate::scenario::Snapshot;
use crate::scenario::observer::read_objects;
use crate::scenario::sandbox::Stage;
use protocol::datacenter::{NodeCounts, RingDetails};
use protocol::record::ClusterState;
use serde_json::Value;
use std::fs;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::process::Command;

/// It allows datacenters of one member. The volumes share a disk with everything else, so its usage is ignored.
const POLICY: &str = "\
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: { name: datacenters }
spec:
  restart: { timeToDrain: 10s, stopTimeout: 30s }
  scale: { bounds: { min: 1, max: 9 }, settle: 1s }
  rollout: { settle: 2s }
  jobs: { maxDiskPercent: 100 }
  backup: { schedule: never, drillSchedule: never }
  repair: { schedule: never }
";

/// A database that has exited more often than this will not recover, so waits end at once.
const MOST_EXITS: u64 = 2;

pub(super) struct Piloted {
    pub(super) stage: Stage,
    members: Arc<Members>,
}

impl Piloted {
    /// Creates the StatefulSet, and does not wait for its pods.
    pub(super) async fn install(site: Site, installation: Installation) -> Outcome<Self> {
        let replicas = installation.members;
        let members = Arc::new(Members::new(site, installation));
        let site = &members.site;
        let mut options = Options {
            layout: Layout::new(&site.root),
            replicas,
            database: members.clone(),
            policy: POLICY.to_owned(),
            stock_timing: false,
            grace: 180,
            octet: site.octet,
            streaming: None,
            images: Vec::new(),
            pilot: None,
        };
        if site.has_group {
            options.pilot = Some(site.wrap("pilot", &pilot_command(&options)?)?);
        }
        let sandbox = Sandbox::start(options).await?;
        Ok(Self { stage: Stage::new(sandbox), members })
    }

    pub(super) fn site(&self) -> &Site {
        &self.members.site
    }

    pub(super) fn sandbox(&self) -> &Sandbox {
        &self.stage.sandbox
    }

    pub(super) fn pilot_role(&self) -> String {
        self.members.pilot_role()
    }

    pub(super) fn contacts(&self) -> Contacts {
        self.sandbox().contacts()
    }

    /// A session as the superuser.
    pub(super) async fn cql(&self) -> Outcome<Cql> {
        let contacts = self.contacts().borrow().clone();
        Cql::connect(&contacts, self.site().superuser.as_ref()).await
    }

    /// Changes the `ring` section, also in the files of running pods, as the kubelet updates a mounted ConfigMap.
    pub(super) fn set_ring(&self, ring: Value) -> Outcome {
        self.members.set_ring(ring);
        for pod in self.sandbox().pods() {
            let file = self.sandbox().options().layout.driver_settings(&pod.uid);
            let next = file.with_extension("next");
            fs::write(&next, self.members.with_ring(serde_json::from_slice(&fs::read(&file)?)?)?)?;
            fs::rename(next, file)?;
        }
        Ok(())
    }

    /// The cluster state as the API has it now. A [`Snapshot`] can be a moment old.
    pub(super) fn record(&self) -> Option<ClusterState> {
        let api = self.sandbox().api().lock().unwrap_or_else(PoisonError::into_inner);
        read_objects(&api, self.sandbox().set_name()).0
    }

    /// The message of this condition, if it is true.
    pub(super) fn condition(&self, kind: &str) -> Option<String> {
        let record = self.record()?;
        record.condition(kind).filter(|condition| condition.status).map(|condition| condition.message.clone())
    }

    /// Waits until `find` has a result, unless a database keeps crashing.
    pub(super) async fn find<T>(
        &self,
        what: &str,
        limit: Duration,
        mut find: impl FnMut(&Snapshot) -> Option<T>,
    ) -> Outcome<T> {
        let deadline = Deadline::new(&format!("{what} in {}", self.site().name), limit);
        loop {
            let seen = self.stage.seen();
            if let Some(found) = find(&seen) {
                return Ok(found);
            }
            for (pod, exits) in seen.unintended_ends() {
                ensure(exits <= MOST_EXITS, format!("the database of {pod} exited {exits} times before {what}"))?;
            }
            deadline.pause().await?;
        }
    }

    pub(super) async fn until(&self, what: &str, limit: Duration, holds: impl Fn(&Snapshot) -> bool) -> Outcome {
        self.find(what, limit, |seen| holds(seen).then_some(())).await
    }

    /// Waits until this many members serve and no operation is open. Each join has its own time limit.
    pub(super) async fn await_members(&self, count: usize) -> Outcome {
        for joined in 1..=count {
            let is_recorded = |seen: &Snapshot| seen.record.as_ref().is_some_and(|state| state.members.len() >= joined);
            self.until(&format!("member {joined} of {count}"), PATIENCE, is_recorded).await?;
        }
        self.until(&format!("{count} serving members"), PATIENCE, |seen| seen.has_members(count)).await
    }

    /// The pods whose readiness probe succeeds.
    pub(super) async fn ready_pods(&self) -> Vec<String> {
        let mut ready = Vec::new();
        for pod in self.sandbox().pods() {
            if get(pod.address, "/readyz").await.is_some() {
                ready.push(pod.name);
            }
        }
        ready
    }

    pub(super) async fn await_ready(&self) -> Outcome {
        retry("every pod to be ready", async || {
            let ready = self.ready_pods().await;
            ensure(ready.len() == self.sandbox().pods().len(), format!("only {ready:?} are ready"))
        })
        .await
    }

    /// Each pilot's view of the ring.
    pub(super) async fn views(&self) -> Outcome<Vec<RingDetails>> {
        let mut views = Vec::new();
        for pod in self.sandbox().pods() {
            let text = get(pod.address, "/ring").await.ok_or(format!("{} does not serve /ring", pod.name))?;
            views.push(serde_json::from_str(&text)?);
        }
        Ok(views)
    }

    /// Waits until every member sees this many nodes of another datacenter up and down.
    pub(super) async fn await_nodes_of(&self, datacenter: &str, up: u32, down: u32) -> Outcome {
        retry(&format!("{up} nodes of {datacenter} up and {down} down"), async || {
            for view in self.views().await? {
                let other = view.others.iter().find(|other| other.name == datacenter);
                let nodes = other.map(|other| other.nodes).unwrap_or_default();
                ensure(nodes == NodeCounts::new(up, down), format!("a member sees {nodes:?}"))?;
            }
            Ok(())
        })
        .await
    }

    /// Runs a `pilot` command. Returns whether it succeeded, and all its output.
    pub(super) async fn try_pilot(&self, arguments: &str) -> Outcome<(bool, String)> {
        let options = self.sandbox().options();
        let program = pilot_command(options)?;
        let mut command = Command::new(&program[0]);
        command.args(&program[1..]).args(arguments.split(' ')).args(["--namespace", NAMESPACE]);
        command.env("KUBECONFIG", options.layout.kubeconfig("admin")).kill_on_drop(true);
        let output = tokio::time::timeout(PATIENCE, command.output()).await;
        let output = output.map_err(|_| format!("`pilot {arguments}` did not end"))??;
        Ok((output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()))
    }

    /// Runs a `pilot` command that must succeed.
    pub(super) async fn pilot(&self, arguments: &str) -> Outcome<String> {
        let (succeeded, output) = self.try_pilot(arguments).await?;
        ensure(succeeded, format!("`pilot {arguments}` failed: {output}"))?;
        Ok(output)
    }

    /// Runs a `pilot` command that must fail with this text.
    pub(super) async fn refused(&self, arguments: &str, text: &str) -> Outcome<String> {
        let (succeeded, output) = self.try_pilot(arguments).await?;
        ensure(
            !succeeded && output.contains(text),
            format!("`pilot {arguments}` should fail with `{text}`: {output}"),
        )?;
        Ok(output)
    }

    /// Repeats a `pilot` command until its output has all these texts, whatever its exit code.
    pub(super) async fn await_output(&self, arguments: &str, texts: &[&str]) -> Outcome<String> {
        retry(&format!("`pilot {arguments}` to print {texts:?}"), async || {
            let (_, output) = self.try_pilot(arguments).await?;
            ensure(texts.iter().all(|text| output.contains(text)), output.as_str())?;
            Ok(output)
        })
        .await
    }

    /// Approves the operation whose condition has this text.
    pub(super) async fn approve(&self, text: &str) -> Outcome {
        let awaited = |seen: &Snapshot| {
            let mut awaited = seen.record.as_ref()?.awaited();
            let (_, approval) = awaited.find(|(condition, _)| condition.message.contains(text))?;
            Some(approval.operation.to_string())
        };
        let operation = self.find(&format!("a request for approval that names {text}"), PATIENCE, awaited).await?;
        self.pilot(&format!("approve {operation}")).await.map(drop)
    }

    /// Runs a full repair to its end.
    pub(super) async fn repair(&self) -> Outcome {
        let repaired = |record: &ClusterState| record.jobs.repaired.all;
        let before = self.record().as_ref().and_then(repaired);
        self.pilot("job start repair").await?;
        self.until("the end of the repair", PATIENCE, |seen| seen.record.as_ref().and_then(repaired) > before).await
    }

    /// The conditions, each pilot's job and decisions, and `pilot why`.
    pub(super) async fn explain(&self) -> String {
        let why = match tokio::time::timeout(BRIEFLY, self.try_pilot("why")).await {
            Ok(Ok((_, output))) => output,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "no answer".to_owned(),
        };
        let name = self.site().name;
        format!("---- datacenter {name}\n{}\n---- pilot why, in {name}\n{why}", self.stage.seen().report())
    }
}
