//! Nodes that lose their power: one that comes back, and one that does not.

use super::losses::BY_PILOT;
use super::story::{Outcome, PATIENCE, Story, Told, must, uid};
use super::target::NODE_POWER;
use super::watch::{Container, SET, Seen, node_of};
use crate::cluster::{hook, kubectl, run_hook};
use policies::assess::approval::APPROVE;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// What says that a node will not come back by itself: its pods are let go, and their volumes detached.
const TAINT: &str = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute";

/// What its stories need beside the cluster and the images.
pub(crate) fn needs() -> Result<(), String> {
    hook(NODE_POWER, "nodes whose power can be cut").map(drop)
}

fn power(word: &str, node: &str) -> Result<(), String> {
    run_hook(NODE_POWER, [word, node])
}

fn is_let_go(seen: &Seen, pod: &str) -> bool {
    seen.pods.get(pod).is_some_and(|pod| pod["metadata"]["deletionTimestamp"].is_string())
}

impl Story {
    /// Three members at rest, one of which is alone on its node: the coordinator, or rather another one; or why that cannot be.
    async fn apart(&self, leads: bool) -> Result<Result<(Seen, String, String), String>, String> {
        let seen = self
            .watcher
            .until("a settled mesh with a coordinator", PATIENCE, |seen| {
                seen.mesh.is_settled(3) && seen.mesh.coordinator().is_some()
            })
            .await?;
        let coordinator = seen.mesh.coordinator().map(|(name, _)| name);
        let on = |node: &String| seen.pods.keys().filter(|pod| node_of(&seen, pod).as_ref() == Some(node)).count();
        let coordinates = |pod: &String| Some(pod) == coordinator.as_ref();
        let alone = seen.pods.keys().filter_map(|pod| {
            let node = node_of(&seen, pod).filter(|node| on(node) == 1)?;
            Some((pod.clone(), node))
        });
        let found = alone.filter(|(pod, _)| !leads || coordinates(pod)).min_by_key(|(pod, _)| coordinates(pod));
        Ok(match found {
            Some((pod, node)) => Ok((seen, pod, node)),
            None => Err("no such member is alone on its node: with that the quorum would go".to_owned()),
        })
    }

    /// While a node is dark, whoever is not on it goes on as it was, and nobody is given up.
    async fn nobody_is_given_up(&self, before: &Seen, dark: &str) -> Result<(), String> {
        let members = |seen: &Seen| seen.mesh.record.as_ref().map(|record| record.members.clone());
        let now = self.watcher.look_on(|_| {}).await?;
        must(members(&now) == members(before), format!("the members are others now: {:?}", members(&now)))?;
        must(uid(&now, dark) == uid(before, dark), format!("{dark} was taken away without proof"))?;
        self.unchanged_but(before, &now, dark)
    }

    /// A person who knows that a node will not come back has had its pod taken away, and gives up the disk in it.
    async fn give_up(&self, before: &Seen, pod: &str) -> Result<(), String> {
        let old = uid(before, pod);
        self.watcher.until("another pod", PATIENCE, |seen| uid(seen, pod).is_some_and(|new| Some(new) != old)).await?;
        self.types("kubectl -n shop delete pvc data-orders-2 ", &[("cassandra-2", pod)])?;
        self.types("kubectl -n shop delete pod orders-2", &[("cassandra-2", pod)])?;
        Ok(())
    }

    /// All nodes go dark and come back together. Where pods come back at other addresses no member is left at the one that others remember.
    pub(crate) async fn power_of_all(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let nodes: BTreeSet<String> = before.pods.keys().filter_map(|pod| node_of(&before, pod)).collect();
        let addresses = |seen: &Seen| seen.pods.values().map(|pod| pod["status"]["podIP"].clone()).collect::<Vec<_>>();
        // It notices within a second that nobody answers any more.
        let clock = |story: &Self| story.writer.as_ref().map_or(Duration::ZERO, |writer| writer.elapsed());
        let from = clock(self).saturating_sub(Duration::from_secs(1));
        for word in ["off", "on"] {
            for node in &nodes {
                power(word, node)?;
            }
        }
        let returned = Instant::now();
        let anew =
            |(pod, now): (&String, &Option<Container>)| now.is_some() && before.databases().get(pod) != Some(now);
        let restarted = |seen: &Seen| seen.databases().iter().all(anew);
        let seen =
            self.watcher.until("all three back", PATIENCE, |seen| restarted(seen) && seen.mesh.is_settled(3)).await?;
        for pod in before.pods.keys() {
            must(seen.mesh.identity(pod) == before.mesh.identity(pod), format!("{pod} came back as somebody else"))?;
        }
        self.nodetool_shows(3)?;
        self.outages.push((from, clock(self)));
        let moved = addresses(&seen).iter().filter(|now| !addresses(&before).contains(now)).count();
        self.evidence.step(
            "power cut of all nodes at once",
            returned.elapsed(),
            None,
            format!("every member back with its host id, {moved} of them at another address; 3 x UN"),
        );
        Ok(Told::Shown)
    }

    /// The node of the coordinator goes dark, until its pod is told to end, and comes back.
    pub(crate) async fn power_comes_back(&mut self) -> Outcome {
        let (before, pod, node) = match self.apart(true).await? {
            Ok(found) => found,
            Err(why) => return Ok(Told::NotShown(why)),
        };
        let (_, epoch) = before.mesh.coordinator().ok_or("nobody coordinates")?;
        let begun = Instant::now();
        power("off", &node)?;
        let next = |seen: &Seen| seen.mesh.coordinator().is_some_and(|(name, later)| name != pod && later > epoch);
        self.watcher.until("another coordinator", PATIENCE, next).await?;
        let led = begun.elapsed();
        self.watcher.until("its pod told to end", PATIENCE, |seen| is_let_go(seen, &pod)).await?;
        self.nobody_is_given_up(&before, &pod).await?;
        let dark = begun.elapsed();
        power("on", &node)?;
        let returned = Instant::now();
        let seen = self.watcher.until("all three back", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let same = seen.mesh.identity(&pod) == before.mesh.identity(&pod);
        must(same, format!("{pod} came back as somebody else"))?;
        self.unchanged_but(&before, &seen, &pod)?;
        self.nodetool_shows(3)?;
        self.evidence.step(
            &format!("power cut of the coordinator's node for {:.0} s", dark.as_secs_f64()),
            returned.elapsed(),
            Some(led),
            format!("another coordinator after {:.1} s; {pod} back with the same host id; 3 x UN", led.as_secs_f64()),
        );
        Ok(Told::Shown)
    }

    /// Another node goes dark for good: its member is replaced when a person has said so, and not before.
    pub(crate) async fn power_never_comes(&mut self) -> Outcome {
        let (before, pod, node) = match self.apart(false).await? {
            Ok(found) => found,
            Err(why) => return Ok(Told::NotShown(why)),
        };
        let lost = before.mesh.identity(&pod).ok_or_else(|| format!("{pod} has no identity"))?;
        power("off", &node)?;
        self.watcher.until("its pod told to end", PATIENCE, |seen| is_let_go(seen, &pod)).await?;
        self.nobody_is_given_up(&before, &pod).await?;
        self.types("kubectl -n shop delete --force pod ", &[("cassandra-2", &pod)])?;
        self.give_up(&before, &pod).await?;
        let done =
            format!("power cut of {node} for good, no taint, its pod deleted by force, kubectl delete pvc data-{pod}");
        let told = self.replaced(&before, &pod, &lost, &done, BY_PILOT).await?;
        let now = self.watcher.now();
        must(node_of(&now, &pod).is_some_and(|now| now != node), format!("{pod} is on {node}, which is dark"))?;
        Ok(told)
    }

    /// Another node goes dark for good, and pilots may read nodes: whoever marks it and deletes the claim has said enough.
    pub(crate) async fn power_marked(&mut self) -> Outcome {
        let (before, pod, node) = match self.apart(false).await? {
            Ok(found) => found,
            Err(why) => return Ok(Told::NotShown(why)),
        };
        self.types("pilot rbac orders -n shop --nodes", &[])?;
        let known = |seen: &Seen| seen.mesh.record.as_ref().is_some_and(|record| record.only_on.len() == 3);
        self.watcher.until("in the record on which nodes the volumes are", PATIENCE, known).await?;
        let lost = before.mesh.identity(&pod).ok_or_else(|| format!("{pod} has no identity"))?;
        power("off", &node)?;
        let begun = Instant::now();
        self.types("kubectl taint nodes worker-3 ", &[("worker-3", &node)])?;
        self.give_up(&before, &pod).await?;
        let given_up = Instant::now();
        let replaced = |seen: &Seen| seen.mesh.is_settled(3) && seen.mesh.identity(&pod).is_some_and(|new| new != lost);
        let seen = self.watcher.until("three members again, one of them new", PATIENCE, replaced).await?;
        let elsewhere = node_of(&seen, &pod).is_some_and(|now| now != node);
        must(elsewhere, format!("{pod} is on {node}, which is dark"))?;
        let claims = self.cluster.kubectl(&["get", "pvc", "-o", "jsonpath={.items[*].metadata.annotations}"])?;
        must(!claims.contains(APPROVE), format!("somebody has approved it: {claims}"))?;
        self.unchanged_but(&before, &seen, &pod)?;
        self.nodetool_shows(3)?;
        // What belongs to no namespace does not go with it.
        self.types("pilot rbac orders -n shop --nodes", &[("apply", "delete")])?;
        self.evidence.step(
            &format!("power cut of {node} for good, its taint out-of-service, kubectl delete pvc data-{pod}, and no other word"),
            given_up.elapsed(),
            None,
            format!(
                "the claim could be given up {:.0} s after the power went; the others repaired by their pilots before; another host id on another \
                 node; 3 x UN; other databases not restarted",
                given_up.duration_since(begun).as_secs_f64()
            ),
        );
        Ok(Told::Shown)
    }

    /// The node comes back, with the old data on its disk: nobody starts on that.
    pub(crate) async fn power_after_all(&mut self) -> Outcome {
        let nodes = kubectl(
            &["get", "nodes", "-o", "jsonpath={range .items[*]}{.metadata.name} {.spec.taints}{\"\\n\"}{end}"],
            None,
        )?;
        let dark = nodes.lines().find(|line| line.contains("node.kubernetes.io/unreachable"));
        let Some((node, taints)) = dark.and_then(|line| line.split_once(' ')) else {
            return Ok(Told::NotShown("no node is dark".to_owned()));
        };
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        power("on", node)?;
        kubectl(&["wait", "--for=condition=Ready", &format!("node/{node}"), "--timeout=180s"], None)?;
        if taints.contains("out-of-service") {
            kubectl(&["taint", "nodes", node, &format!("{TAINT}-")], None)?;
        }
        let seen = self.watcher.look_on(|_| {}).await?;
        must(seen.mesh.is_settled(3), format!("the mesh is disturbed: {}", seen.mesh.describe()))?;
        for ordinal in 0..3 {
            let pod = format!("{SET}-{ordinal}");
            must(seen.mesh.identity(&pod) == before.mesh.identity(&pod), format!("{pod} is somebody else now"))?;
        }
        self.unchanged_but(&before, &seen, "")?;
        self.nodetool_shows(3)?;
        self.evidence.fact(
            "the dark node is back, and its old member stays out",
            "3 x UN, the same host ids".to_owned(),
            true,
        );
        Ok(Told::Shown)
    }
}
