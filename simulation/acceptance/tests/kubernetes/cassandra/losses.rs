//! Members whose data is lost, or too old to come back.

use super::story::{Outcome, PATIENCE, Story, Told, answered, must};
use super::watch::{SET, Seen};
use crate::cluster::kubectl;
use policies::assess::approval::APPROVE;
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, OperationId};
use protocol::record::{ClusterState, Missed};
use protocol::repair::RepairState;
use serde_json::{Value, json};
use simulation::scenario::steps;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The two ways in which the page approves a replacement.
pub(crate) const BY_PILOT: &str = "pilot approve -n shop 7-repair-and-replace-orders-2";
const BY_KUBECTL: &str = "kubectl -n shop annotate --overwrite pvc data-orders-2 pilotmesh.io/approve=7-";

/// What waits for a person's word, and why.
fn awaited(seen: &Seen) -> Option<(String, OperationId)> {
    let record = seen.mesh.record.as_ref()?;
    record.awaited().next().map(|(condition, approval)| (condition.message.clone(), approval.operation.clone()))
}

/// Whether each of the others says that it is repaired for this operation; nothing where one is not heard.
fn others_are_repaired(seen: &Seen, pod: &str, operation: &OperationId) -> Option<bool> {
    let is_repaired = |other: &String| {
        let state = seen.mesh.states.get(other)?;
        let own = state.members.iter().find(|member| member.name == state.me.name)?;
        Some(own.database.as_ref()?.repair == Some(RepairState::Done(operation.clone())))
    };
    seen.pods.keys().filter(|other| *other != pod).try_fold(true, |all, other| Some(is_repaired(other)? && all))
}

impl Story {
    /// A claim deleted, and its data with it: what the record says is done.
    pub(crate) async fn lost_claim(&mut self) -> Outcome {
        let pod = format!("{SET}-2");
        let claim = format!("data-{pod}");
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let lost = before.mesh.identity(&pod).ok_or_else(|| format!("{pod} has no identity"))?;
        // It goes with the pod that uses it.
        self.cluster.kubectl(&["delete", "pvc", &claim, "--wait=false"])?;
        self.cluster.kubectl(&["delete", "pod", &pod, "--wait=true"])?;
        self.replaced(&before, &pod, &lost, &format!("kubectl delete pvc {claim}, and its pod"), BY_PILOT).await
    }

    /// What all decisions rest on is deleted under a cluster that runs.
    pub(crate) async fn deleted_record(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let retired = |seen: &Seen| -> Vec<DatabaseIdentity> {
            seen.mesh.record.iter().flat_map(|record| record.retired.keys().cloned()).collect()
        };
        let begun = Instant::now();
        self.cluster.kubectl(&["delete", "configmap,lease", &format!("{SET}-pilots")])?;
        let after = steps::await_recreated_record(self, &before).await?;
        let (was, is) = (retired(&before), retired(&after));
        must(was == is, format!("the retired host IDs were {was:?} and are {is:?}"))?;
        self.evidence.step(
            "kubectl delete configmap,lease of the pilots",
            begun.elapsed(),
            None,
            "written anew; no database noticed",
        );
        Ok(Told::Shown)
    }

    /// The set is made anew beside its volumes, as after these were restored from a backup: nobody knows a record.
    pub(crate) async fn restored_volumes(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let was = before.mesh.record.as_ref().ok_or("there is no record")?;
        let text = self.cluster.kubectl(&["get", "statefulset", SET, "-o", "json"])?;
        let mut set: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        set["metadata"] = json!({ "name": SET, "labels": set["metadata"]["labels"] });
        let begun = Instant::now();
        self.cluster.kubectl(&["delete", "statefulset", SET, "--cascade=foreground", "--wait=true"])?;
        self.cluster.kubectl(&["delete", "configmap,lease", &format!("{SET}-pilots")])?;
        kubectl(&["-n", &self.cluster.namespace, "create", "-f", "-"], Some(&set.to_string()))?;
        let held = |seen: &Seen| (0..3).all(|n| seen.mesh.phase(&format!("{SET}-{n}")) == Some(DatabasePhase::Held));
        self.watcher.until("three that wait for a person", PATIENCE, held).await?;
        sleep(Duration::from_secs(15)).await;
        let seen = self.watcher.now();
        must(held(&seen) && seen.mesh.record.is_none(), format!("nobody was asked: {}", seen.mesh.describe()))?;
        let claim = self.claim(&format!("{SET}-0")).await?;
        let uid = claim["metadata"]["uid"].as_str().ok_or("a claim without uid")?;
        self.types("kubectl -n shop annotate --overwrite pvc data-orders-0 ", &[("UID", uid)])?;
        let after = self.watcher.until("all of them back", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let is = after.mesh.record.as_ref().ok_or("there is no record")?;
        must((&is.cluster, &is.members) == (&was.cluster, &was.members), format!("it was {was:?} and is {is:?}"))?;
        self.evidence.step(
            "the set, its record and its Lease made anew beside the volumes",
            begun.elapsed(),
            None,
            "the same members return",
        );
        Ok(Told::Shown)
    }

    /// A member was away for longer than the others keep tombstones: ten days that the test writes into the record, as it has no time.
    async fn away_for_ten_days(&self) -> Result<(Seen, String, String), String> {
        let pod = format!("{SET}-2");
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let old = before.mesh.identity(&pod).ok_or_else(|| format!("{pod} has no identity"))?;
        let node = self.cluster.kubectl(&["get", "pod", &pod, "-o", "jsonpath={.spec.nodeName}"])?;
        // Its volume lies on this node.
        kubectl(&["cordon", &node], None)?;
        self.cluster.kubectl(&["delete", "pod", &pod, "--wait=true"])?;
        let map = format!("configmap/{SET}-pilots");
        let written = answered(async || {
            let text = self.cluster.kubectl(&["get", &map, "-o", "jsonpath={.data.record}"])?;
            let mut record: ClusterState = serde_json::from_str(&text).map_err(|error| error.to_string())?;
            let missed = Missed { time: Duration::from_secs(864_000).into(), too_long: true };
            record.missed.insert(DatabaseIdentity::new(&old), missed);
            let record = serde_json::to_string(&record).map_err(|error| error.to_string())?;
            let patch = json!({ "data": { "record": record } }).to_string();
            Ok(self.cluster.kubectl(&["patch", &map, "--type=merge", "-p", &patch]))
        })
        .await;
        kubectl(&["uncordon", &node], None)?;
        written.map(|_| (before, pod, old))
    }

    /// A person has it start as it is.
    pub(crate) async fn outlived_and_started(&mut self) -> Outcome {
        let (before, pod, _) = self.away_for_ten_days().await?;
        let held = |seen: &Seen| awaited(seen).is_some() && seen.mesh.phase(&pod) == Some(DatabasePhase::Held);
        let seen = self.watcher.until("it is held, and that is told", PATIENCE, held).await?;
        let (message, _) = awaited(&seen).ok_or("it is told no more")?;
        let word = message.split([' ', '=', '`']).find(|word| word.ends_with(&format!("-start-{pod}")));
        let word = word.ok_or(format!("it is not said how it is started: {message}"))?;
        let begun = Instant::now();
        let start = "kubectl -n shop annotate --overwrite pvc data-orders-2 pilotmesh.io/approve=9-";
        self.types(start, &[("9-start-cassandra-2", word)])?;
        let back = |seen: &Seen| seen.mesh.is_settled(3) && awaited(seen).is_none();
        let seen = self.watcher.until("all three back", PATIENCE, back).await?;
        self.same_members(&before, &seen)?;
        let done = format!("{pod} back after ten days, by the record; its start approved");
        self.evidence.step(&done, begun.elapsed(), None, "held until then; the same host id");
        Ok(Told::Shown)
    }

    /// A person has it replaced.
    pub(crate) async fn outlived(&mut self) -> Outcome {
        let (before, pod, old) = self.away_for_ten_days().await?;
        self.replaced(&before, &pod, &old, &format!("{pod} back after ten days, by the record"), BY_KUBECTL).await?;
        let aside = self.cluster.exec(&pod, "database", &["ls", "/var/lib/cassandra"])?;
        must(aside.contains("retired"), format!("the old data is not beside the new: {aside}"))?;
        Ok(Told::Shown)
    }

    /// The volume of this pod is another one now, and empty: the record says what to do, and that is done.
    pub(crate) async fn replaced(
        &mut self,
        before: &Seen,
        pod: &str,
        lost: &str,
        done: &str,
        approve: &str,
    ) -> Outcome {
        let gone = Instant::now();
        let seen = self.watcher.until("the loss told in the record", PATIENCE, |seen| awaited(seen).is_some()).await?;
        let after = gone.elapsed();
        let (message, operation) = awaited(&seen).ok_or("it is told no more")?;
        let word = format!("{APPROVE}={operation}");
        must(message.contains(&word), format!("it is not said how this is approved: {message}"))?;
        // The Event is posted after the cluster state is written.
        answered(async || {
            let notes = "jsonpath={.items[*].note}{.items[*].message}";
            let events = self.cluster.kubectl(&["get", "events", "-o", notes])?;
            Ok(must(events.contains(&word), format!("no event says {word}: {events}")))
        })
        .await?;
        let begun = Instant::now();
        let waiting = self.types("pilot approve -n shop  ", &[])?;
        must(waiting.contains(operation.as_str()), format!("`pilot approve` lists {waiting}"))?;
        let typed = [("7-repair-and-replace-cassandra-2", operation.as_str())];
        self.types(approve, &typed)?;
        let mut repaired_before = None;
        let seen = self
            .watcher
            .until("three members again, one of them new", PATIENCE, |seen| {
                let intent = seen.mesh.record.as_ref().and_then(|record| record.intent.as_ref());
                if intent.is_some_and(|intent| intent.kind.replaces().is_some()) {
                    repaired_before = repaired_before.or(others_are_repaired(seen, pod, &operation));
                }
                seen.mesh.is_settled(3) && seen.mesh.identity(pod).is_some_and(|new| new != lost)
            })
            .await?;
        must(repaired_before == Some(true), "the others were not repaired when the replacement began")?;
        let retired = |record: &ClusterState| record.retired.keys().any(|identity| identity.as_str() == lost);
        must(seen.mesh.record.as_ref().is_some_and(retired), format!("{lost} is not retired in the record"))?;
        self.unchanged_but(before, &seen, pod)?;
        self.nodetool_shows(3)?;
        self.evidence.step(
            &format!("{done}; the replacement approved"),
            begun.elapsed(),
            None,
            format!(
                "the others repaired by their pilots before; told in record and event {:.1} s after the pod was gone; another host id, the lost one retired and in no \
                 ring; 3 x UN; other databases not restarted",
                after.as_secs_f64()
            ),
        );
        Ok(Told::Shown)
    }
}
