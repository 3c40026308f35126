//! Scaling, hand-overs, evictions and deleted pods.

use super::{Inspector, SET, await_clean, check_same, eventually, keys, node_of, run_pilot};
use crate::Outcome;
use crate::cluster::kubectl;
use crate::observe::View;
use crate::site::Site;
use simulation::scenario::{ScenarioError, Target, must, steps};

pub(crate) async fn scale_out_and_in<I: Inspector>(site: &Site) -> Outcome {
    let (_, before) = await_clean::<I>(site, 3).await?;
    for members in [4, 3] {
        steps::scale(site, members, || site.set_replicas(members), |_| {}).await?;
        I::await_agreement(site).await?;
        keys::await_more(site).await?;
    }
    check_same(&before, &I::await_agreement(site).await?)
}

pub(crate) async fn switch_over<I: Inspector>(site: &Site) -> Outcome {
    let (before, _) = await_clean::<I>(site, 3).await?;
    let leader = I::leader(site).await?;
    let follower = before.pods.keys().find(|pod| **pod != leader).ok_or_else(|| "there is no follower".to_owned())?;
    let output = hand_over_to(site, follower)?;
    must(output.contains(&format!("{follower} is the primary")), format!("the command printed {output}"))?;
    let now = I::leader(site).await?;
    must(now == *follower, format!("{now} leads instead of {follower}"))?;
    let is_labelled = |view: &View| {
        let labelled = view.pods.iter().filter(|(_, pod)| pod["metadata"]["labels"]["pilotmesh.io/role"] == "primary");
        labelled.map(|(name, _)| name).eq([follower])
    };
    let after = site.until("the role label to move", is_labelled).await?;
    Site::check_not_restarted(&before, &after)
}

fn hand_over_to(site: &Site, pod: &str) -> Result<String, String> {
    run_pilot(site, &site.command("pilot switchover -n shop ")?.replace("orders-1", pod))
}

/// Gives the leadership to a member that shares its node with no other, and returns that member.
pub(crate) async fn isolate_leader<I: Inspector>(site: &Site, view: &View) -> Result<String, ScenarioError> {
    let neighbors = |pod: &str| view.pods.keys().filter(|other| node_of(view, other) == node_of(view, pod)).count();
    let alone = view.pods.keys().find(|pod| neighbors(pod) == 1);
    let pod = alone.ok_or_else(|| "no member is alone on its node: use a cluster with three nodes".to_owned())?;
    if I::leader(site).await? != *pod {
        eventually(|| hand_over_to(site, pod).map_err(ScenarioError::from)).await?;
    }
    Ok(pod.clone())
}

/// The volume may be bound to the node, so the node is uncordoned before the member can return.
pub(crate) async fn drain_node<I: Inspector>(site: &Site) -> Outcome {
    let (before, members) = await_clean::<I>(site, 3).await?;
    let pod = isolate_leader::<I>(site, &before).await?;
    let node = node_of(&before, &pod)?;
    let only = format!("--pod-selector=app.kubernetes.io/name={}", site.database.name);
    let while_drained = match kubectl(&["drain", node, &only, "--delete-emptydir-data", "--timeout=900s"], None) {
        Ok(_) => keys::await_more(site).await,
        Err(error) => Err(error.into()),
    };
    kubectl(&["uncordon", node], None)?;
    while_drained?;

    site.until("a new pod", |view| view.uid(&pod) != before.uid(&pod)).await?;
    let (mut after, members_after) = await_clean::<I>(site, 3).await?;
    after.pods.remove(&pod);
    Site::check_not_restarted(&before, &after)?;
    check_same(&members, &members_after)
}

pub(crate) async fn delete_all_pods<I: Inspector>(site: &Site) -> Outcome {
    let (before, members) = await_clean::<I>(site, 3).await?;
    site.cluster.kubectl(&["delete", "pod", "-l", "statefulset.kubernetes.io/pod-name", "--timeout=300s"])?;
    site.until("three new pods", |view| before.pods.keys().all(|pod| view.uid(pod) != before.uid(pod))).await?;
    let (_, members_after) = await_clean::<I>(site, 3).await?;
    check_same(&members, &members_after)?;
    keys::await_more(site).await
}

/// It ends when the claim template has the new size, because not every StorageClass lets the PVCs grow.
pub(crate) async fn expand_volumes<I: Inspector>(site: &Site) -> Outcome {
    let (before, members) = await_clean::<I>(site, 3).await?;
    run_pilot(site, &format!("pilot expand -n {} {SET} 2Gi", site.cluster.namespace))?;
    let field = "-ojsonpath={.spec.volumeClaimTemplates[0].spec.resources.requests.storage}";
    let size = site.cluster.kubectl(&["get", "statefulset", SET, field])?;
    must(size == "2Gi", format!("the claim template has the size {size}"))?;
    keys::await_more(site).await?;
    check_same(&members, &I::await_agreement(site).await?)?;
    Site::check_not_restarted(&before, &site.view())
}
