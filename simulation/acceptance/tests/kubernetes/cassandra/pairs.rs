//! Two things at once: what people and nodes do while something else is under way.

use crate::cluster::{hook, kubectl};
use super::story::{KILL, Outcome, PATIENCE, Story, Told, is_retired, must, uid};
use super::watch::{SET, Seen, node_of};
use protocol::database::DatabasePhase::{Joining, Leaving, Serving, Starting};
use std::time::Instant;

/// The fourth.
const LAST: &str = "cassandra-3";

impl Story {
    /// `kubectl drain`, as before work on a node.
    async fn drain_node(&self, node: &str, patience: &str) -> Result<String, String> {
        let node = node.to_owned();
        let timeout = format!("--timeout={patience}");
        let drain = move || {
            let all = ["drain", &node, "--ignore-daemonsets", "--delete-emptydir-data", &timeout];
            kubectl(&all, None)
        };
        // The watcher looks on meanwhile.
        tokio::task::spawn_blocking(drain).await.map_err(|error| error.to_string())?
    }

    /// A node is drained and taken back into use.
    pub(crate) async fn drain(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let pod = format!("{SET}-1");
        let node = node_of(&before, &pod).ok_or("it is on no node")?;
        let begun = Instant::now();
        // Where other members are on the node, too, they wait for this one to be back.
        let drained = self.drain_node(&node, "60s").await;
        let away = begun.elapsed();
        let held = drained.is_err();
        kubectl(&["uncordon", &node], None)?;
        let anew = |seen: &Seen| seen.mesh.is_settled(3) && uid(seen, &pod) != uid(&before, &pod);
        let seen = self.watcher.until("three members, one in another pod", PATIENCE, anew).await?;
        self.same_members(&before, &seen)?;
        self.nodetool_shows(3)?;
        self.evidence.step(
            &format!("kubectl drain {node}, kubectl uncordon {node}"),
            begun.elapsed(),
            Some(away),
            if held { "one member at a time was let go; same host ids" } else { "its member returned, same host id" },
        );
        Ok(Told::Shown)
    }

    /// The coordinator's container is killed once the first pod is away.
    pub(crate) async fn kill_while_rolling(&mut self) -> Outcome {
        if let Err(why) = hook(KILL, "a command that takes node and container id and kills the container") {
            return Ok(Told::NotShown(why));
        }
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let begun = Instant::now();
        self.ask_for_a_roll()?;
        let away = |seen: &Seen| before.pods.keys().any(|pod| uid(seen, pod) != uid(&before, pod));
        self.watcher.until("the first pod made anew", PATIENCE, away).await?;
        let killed = self.kill_pilot_that_coordinates().await?;
        self.all_anew(&before, 3).await?;
        self.evidence.step(
            "kubectl rollout restart, SIGKILL to the coordinator's container meanwhile",
            begun.elapsed(),
            None,
            format!("{}; each pod made anew, one away at a time; 3 x UN", killed.summary),
        );
        Ok(Told::Shown)
    }

    /// The node on which a fourth member joins is drained before it has joined.
    pub(crate) async fn drain_while_joining(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let begun = Instant::now();
        self.cluster.kubectl(&["scale", "statefulset", SET, "--replicas=4"])?;
        let joins = |seen: &Seen| matches!(seen.mesh.phase(LAST), Some(Starting | Joining));
        let joining = self.watcher.until("a member that joins", PATIENCE, joins).await?;
        let node = node_of(&joining, LAST).ok_or("it is on no node")?;
        // Whoever else is on the node stays until the fourth is back: kubectl gives up then.
        let drained = self.drain_node(&node, "30s").await;
        let evicted = |seen: &Seen| uid(seen, LAST) != uid(&joining, LAST);
        let now = self.watcher.until("the joining member's pod evicted", PATIENCE, evicted).await;
        // Whatever has come of it: the next line of stories wants all nodes.
        kubectl(&["uncordon", &node], None)?;
        let now = now.map_err(|error| format!("{error}; kubectl drain: {drained:?}"))?;
        let serve = before.pods.keys().filter(|pod| now.mesh.phase(pod) == Some(Serving)).count();
        must(serve >= 2, format!("{serve} of the other three serve: {}", now.mesh.describe()))?;
        let seen = self.watcher.until("four members", PATIENCE, |seen| seen.mesh.is_settled(4)).await?;
        self.same_members(&before, &seen)?;
        self.nodetool_shows(4)?;
        self.evidence.step(
            "kubectl scale out 3 -> 4, kubectl drain of the node on which it joins",
            begun.elapsed(),
            None,
            "evicted while it joined; joined once the node took pods again; 4 x UN",
        );
        Ok(Told::Shown)
    }

    /// Asks for three of four, and waits until the fourth leaves.
    async fn leaves(&self) -> Result<(Seen, String), String> {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(4)).await?;
        let identity = before.mesh.identity(LAST).ok_or_else(|| format!("{LAST} has no identity"))?;
        self.cluster.kubectl(&["scale", "statefulset", SET, "--replicas=3"])?;
        let leaves = |seen: &Seen| seen.mesh.phase(LAST) == Some(Leaving);
        self.watcher.until("a member that leaves", PATIENCE, leaves).await?;
        Ok((before, identity))
    }

    /// Four are wanted again while the fourth leaves: it cannot turn back, so a new member follows it.
    pub(crate) async fn back_while_leaving(&mut self) -> Outcome {
        let (before, old) = self.leaves().await?;
        let begun = Instant::now();
        self.cluster.kubectl(&["scale", "statefulset", SET, "--replicas=4"])?;
        let new = |seen: &Seen| seen.mesh.is_settled(4) && seen.mesh.identity(LAST).is_some_and(|now| now != old);
        let seen = self.watcher.until("four members, one of them new", PATIENCE, new).await?;
        must(is_retired(&seen, &old), format!("{old} is not retired in the record"))?;
        self.unchanged_but(&before, &seen, LAST)?;
        self.nodetool_shows(4)?;
        self.evidence.step(
            "kubectl scale in 4 -> 3, and back to 4 while it leaves",
            begun.elapsed(),
            None,
            "left, and a new member joined under its name; 4 x UN; other databases not restarted",
        );
        Ok(Told::Shown)
    }

    /// The pod that leaves is deleted with hardly any time left.
    pub(crate) async fn delete_while_leaving(&mut self) -> Outcome {
        let (before, old) = self.leaves().await?;
        let begun = Instant::now();
        self.cluster.kubectl(&["delete", "pod", LAST, "--grace-period=1", "--wait=false"])?;
        let left = |seen: &Seen| seen.mesh.is_settled(3) && seen.mesh.replicas == 3 && is_retired(seen, &old);
        let seen = self.watcher.until("three members, the fourth retired", PATIENCE, left).await?;
        self.unchanged_but(&before, &seen, LAST)?;
        self.nodetool_shows(3)?;
        self.evidence.step(
            "kubectl scale in 4 -> 3, kubectl delete pod --grace-period=1 of the one that leaves",
            begun.elapsed(),
            None,
            "its leave was finished; retired in the record; 3 x UN; other databases not restarted",
        );
        Ok(Told::Shown)
    }

    /// A restart of all is asked for while the fourth leaves.
    pub(crate) async fn roll_while_leaving(&mut self) -> Outcome {
        let (before, old) = self.leaves().await?;
        let begun = Instant::now();
        self.ask_for_a_roll()?;
        let seen = self.all_anew(&before, 3).await?;
        must(is_retired(&seen, &old), format!("{old} is not retired in the record"))?;
        self.evidence.step(
            "kubectl scale in 4 -> 3, kubectl rollout restart while it leaves",
            begun.elapsed(),
            None,
            "left first; then each pod made anew, one away at a time; 3 x UN",
        );
        Ok(Told::Shown)
    }

    /// Two claims are deleted with their pods, and with them the majority of those who decide: told all the same, and nothing is done
    /// before a person has given both up. Then they are replaced one after the other, from what the third has: every row.
    pub(crate) async fn lose_two(&mut self) -> Outcome {
        let before = self.watcher.until("a settled mesh", PATIENCE, |seen| seen.mesh.is_settled(3)).await?;
        let lost = [format!("{SET}-1"), format!("{SET}-2")];
        // A row that was acknowledged at QUORUM may lie on just these two. Nobody writes any more, so after this the third has all.
        self.cluster.exec(&format!("{SET}-0"), "database", &["nodetool", "repair", "--full"])?;
        let begun = Instant::now();
        for pod in &lost {
            self.cluster.kubectl(&["delete", "pvc", &format!("data-{pod}"), "--wait=false"])?;
        }
        self.cluster.kubectl(&["delete", "pod", &lost[0], &lost[1], "--wait=true"])?;
        let word = |seen: &Seen| {
            let record = seen.mesh.record.as_ref()?;
            let (_, approval) = record.awaited().find(|(said, _)| lost.iter().all(|pod| said.message.contains(pod)))?;
            Some(approval.operation.clone())
        };
        let seen = self.watcher.until("the loss of both told", PATIENCE, |seen| word(seen).is_some()).await?;
        let (after, operation) = (begun.elapsed(), word(&seen).ok_or("it is told no more")?);
        let now = self.watcher.look_on(|_| {}).await?;
        let members = |seen: &Seen| seen.mesh.record.as_ref().map(|record| record.members.clone());
        must(members(&now) == members(&before), format!("the members are others now: {:?}", members(&now)))?;
        for pod in &lost {
            let phase = now.mesh.phase(pod);
            must(phase != Some(Serving), format!("{pod} serves on an empty volume"))?;
        }
        let out = before.mesh.identity(&lost[1]).ok_or_else(|| format!("{} had no identity", lost[1]))?;
        let remove = "kubectl -n shop exec orders-0 -c database -- nodetool removenode ";
        self.types(remove, &[("062f57f6-…", &out)])?;
        let approved = Instant::now();
        let both = "7-repair-and-replace-cassandra-1+cassandra-2";
        self.types("pilot approve -n shop 7-repair-and-replace-orders-1+", &[(both, operation.as_str())])?;
        let new = |seen: &Seen, pod: &String| {
            seen.mesh.identity(pod).is_some_and(|new| Some(new) != before.mesh.identity(pod))
        };
        let back = |seen: &Seen| seen.mesh.is_settled(3) && lost.iter().all(|pod| new(seen, pod));
        self.watcher.until("three members again, two of them new", PATIENCE, back).await?;
        self.nodetool_shows(3)?;
        self.evidence.step(
            "two claims deleted with their pods; one removed by nodetool, both given up by pilot approve",
            approved.elapsed(),
            None,
            format!(
                "told after {:.1} s although two of three who decide were gone; replaced one after the other; 3 x UN",
                after.as_secs_f64()
            ),
        );
        if self.writer.is_some() {
            self.rows_are_still_there("rows that the third member had kept alone").await?;
        }
        Ok(Told::Shown)
    }
}
