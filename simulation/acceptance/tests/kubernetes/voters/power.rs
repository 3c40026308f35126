//! Nodes that lose their power: one that returns, and a majority that does not.

use super::operations::isolate_leader;
use super::{Inspector, approval_in, await_clean, check_same, eventually, keys, node_of, run_pilot};
use crate::Outcome;
use crate::cluster::{kubectl, run_hook};
use crate::observe::View;
use crate::site::Site;
use serde_json::{Value, json};
use simulation::scenario::{ScenarioError, must, steps};
use std::collections::BTreeSet;
use std::time::Duration;

pub(crate) const NODE_POWER: &str = "PILOT_E2E_NODE_POWER";
/// How long the test watches that a recovery does not start by itself.
const HELD_FOR: Duration = Duration::from_secs(8);

/// Nodes without power. Dropping it turns them on again, also after a failure.
struct Outage<'a>(BTreeSet<&'a str>);

impl<'a> Outage<'a> {
    /// Turns the nodes off, and waits until Kubernetes has noticed.
    fn begin(nodes: BTreeSet<&'a str>) -> Result<Self, String> {
        let outage = Self(nodes);
        for node in outage.0.iter().copied() {
            run_hook(NODE_POWER, ["off", node])?;
        }
        outage.await_readiness("Unknown")?;
        Ok(outage)
    }

    fn await_readiness(&self, status: &str) -> Result<(), String> {
        let condition = format!("--for=condition=Ready={status}");
        for node in &self.0 {
            kubectl(&["wait", &format!("node/{node}"), &condition, "--timeout=600s"], None)?;
        }
        Ok(())
    }

    fn end(&self) -> Result<(), String> {
        for node in self.0.iter().copied() {
            run_hook(NODE_POWER, ["on", node])?;
        }
        self.await_readiness("True")
    }
}

impl Drop for Outage<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            eprintln!("the nodes {:?} did not return: {error}", self.0);
        }
    }
}

pub(crate) async fn cut_leader<I: Inspector>(site: &Site) -> Outcome {
    let (before, members) = await_clean::<I>(site, 3).await?;
    let pod = isolate_leader::<I>(site, &before).await?;
    let outage = Outage::begin(BTreeSet::from([node_of(&before, &pod)?]))?;
    keys::await_more(site).await?;
    site.until("a coordinator on another node", |view| view.mesh.coordinator().is_some_and(|(name, _)| name != pod))
        .await?;
    drop(outage);
    let (_, members_after) = await_clean::<I>(site, 3).await?;
    check_same(&members, &members_after)?;
    keys::await_more(site).await
}

/// Lets the pilots add a spare after the shortest delay. All pods of the set then fit on three nodes.
pub(crate) fn allow_spares(values: &mut Value) {
    values["policy"]["replace"] = json!({ "after": "30s" });
}

/// The leader's node dies, and after its spare has joined, a second one. No command is run. When both are back, the spare leaves.
pub(crate) async fn lose_two_nodes_in_a_row<I: Inspector>(site: &Site) -> Outcome {
    let (before, _) = await_clean::<I>(site, 3).await?;
    let first = isolate_leader::<I>(site, &before).await?;
    let first_outage = Outage::begin(BTreeSet::from([node_of(&before, &first)?]))?;
    keys::await_more(site).await?;
    let is_replaced = |view: &View| {
        let condition = view.mesh.record.as_ref().and_then(|record| record.condition("MemberRetired"));
        condition.is_some_and(|condition| condition.message.contains("stands in")) && view.ready() == 3
    };
    let replaced = site.until("a spare that stands in", is_replaced).await?;
    must(replaced.uid(&first) == before.uid(&first), "the silent pod was deleted")?;
    keys::await_more(site).await?;

    let spare_node = node_of(&replaced, "orders-3")?;
    let nodes = before.pods.keys().filter(|pod| **pod != first).filter_map(|pod| node_of(&before, pod).ok());
    let second: BTreeSet<&str> = nodes.filter(|node| *node != spare_node).take(1).collect();
    must(!second.is_empty(), "no other member is on a node without the spare")?;
    let second_outage = Outage::begin(second)?;
    keys::await_more(site).await?;

    drop(first_outage);
    drop(second_outage);
    site.until("the first three pods", |view| view.pods.keys().eq(before.pods.keys())).await?;
    await_clean::<I>(site, 3).await?;
    keys::await_more(site).await
}

/// The leader survives. It has every acknowledged key, so the recovery may lose none.
pub(crate) async fn lose_majority<I: Inspector>(site: &Site) -> Outcome {
    let (before, members) = await_clean::<I>(site, 3).await?;
    let survivor = isolate_leader::<I>(site, &before).await?;
    let lost: Vec<&str> = before.pods.keys().map(String::as_str).filter(|pod| *pod != survivor).collect();
    let nodes = lost.iter().map(|pod| node_of(&before, pod)).collect::<Result<BTreeSet<&str>, String>>()?;
    let outage = Outage::begin(nodes)?;
    let acknowledged = keys::writer(site)?.acknowledged();

    for pod in &lost {
        let replace = site.command("pilot replace -n shop orders-3")?.replace("orders-3", &format!("{pod} --yes"));
        // It refuses for as long as the survivor still reports the member as up.
        eventually(|| run_pilot(site, &replace).map_err(ScenarioError::from)).await?;
    }
    let list = site.command("pilot approve -n shop")?;
    let approve = eventually(|| approval_in(&run_pilot(site, &list)?).map_err(ScenarioError::from)).await?;
    must(approve.ends_with(&format!("-recover-{survivor}")), format!("`{approve}` does not recover from {survivor}"))?;
    tokio::time::sleep(HELD_FOR).await;
    check_held(&before, &site.view(), &lost)?;
    must(keys::writer(site)?.acknowledged() == acknowledged, "a minority acknowledged a write")?;

    run_pilot(site, &approve)?;
    let (_, recovered) = await_clean::<I>(site, 3).await?;
    for pod in lost {
        must(recovered.voters.get(pod) != members.voters.get(pod), format!("{pod} votes under its old ID"))?;
    }
    keys::await_more(site).await?;

    // The old volumes return with their nodes, and must change nothing.
    drop(outage);
    let (_, members_after) = await_clean::<I>(site, 3).await?;
    check_same(&recovered, &members_after)
}

/// Checks that the lost members have neither started on their empty volumes nor been retired.
fn check_held(before: &View, now: &View, lost: &[&str]) -> Outcome {
    for pod in lost {
        must(now.mesh.database_pid(pod).is_none(), format!("{pod} started without an approval"))?;
        let id = before.mesh.identity(pod).ok_or_else(|| format!("{pod} had no ID"))?;
        must(!steps::is_retired(&now.mesh, &id), format!("{pod} was retired without an approval"))?;
    }
    Ok(())
}
