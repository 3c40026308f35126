//! Scaling, hand-overs, evictions and deleted pods.

use super::{etcdctl, eventually, keys, node_of, run_pilot};
use crate::Outcome;
use crate::cluster::kubectl;
use crate::observe::View;
use crate::site::Site;
use simulation::scenario::{ScenarioError, Target, must, steps};

pub(super) async fn scale_out_and_in(site: &Site) -> Outcome {
    let (_, before) = etcdctl::await_clean(site, 3).await?;
    for members in [4, 3] {
        steps::scale(site, members, || site.set_replicas(members), |_| {}).await?;
        etcdctl::await_agreement(site).await?;
        keys::await_more(site).await?;
    }
    etcdctl::check_same(&before, &etcdctl::await_agreement(site).await?)
}

pub(super) async fn switch_over(site: &Site) -> Outcome {
    let (before, _) = etcdctl::await_clean(site, 3).await?;
    let leader = etcdctl::leader(site).await?;
    let follower = before.pods.keys().find(|pod| **pod != leader).ok_or_else(|| "there is no follower".to_owned())?;
    let output = hand_over_to(site, follower)?;
    must(output.contains(&format!("{follower} is the primary")), format!("the command printed {output}"))?;
    let now = etcdctl::leader(site).await?;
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
pub(super) async fn isolate_leader(site: &Site, view: &View) -> Result<String, ScenarioError> {
    let neighbors = |pod: &str| view.pods.keys().filter(|other| node_of(view, other) == node_of(view, pod)).count();
    let alone = view.pods.keys().find(|pod| neighbors(pod) == 1);
    let pod = alone.ok_or_else(|| "no member is alone on its node: use a cluster with three nodes".to_owned())?;
    if etcdctl::leader(site).await? != *pod {
        eventually(|| hand_over_to(site, pod).map_err(ScenarioError::from)).await?;
    }
    Ok(pod.clone())
}

/// The volume may be bound to the node, so the node is uncordoned before the member can return.
pub(super) async fn drain_node(site: &Site) -> Outcome {
    let (before, members) = etcdctl::await_clean(site, 3).await?;
    let pod = isolate_leader(site, &before).await?;
    let node = node_of(&before, &pod)?;
    let only = "--pod-selector=app.kubernetes.io/name=etcd";
    let while_drained = match kubectl(&["drain", node, only, "--delete-emptydir-data", "--timeout=900s"], None) {
        Ok(_) => keys::await_more(site).await,
        Err(error) => Err(error.into()),
    };
    kubectl(&["uncordon", node], None)?;
    while_drained?;

    site.until("a new pod", |view| view.uid(&pod) != before.uid(&pod)).await?;
    let (mut after, members_after) = etcdctl::await_clean(site, 3).await?;
    after.pods.remove(&pod);
    Site::check_not_restarted(&before, &after)?;
    etcdctl::check_same(&members, &members_after)
}

pub(super) async fn delete_all_pods(site: &Site) -> Outcome {
    let (before, members) = etcdctl::await_clean(site, 3).await?;
    site.cluster.kubectl(&["delete", "pod", "-l", "statefulset.kubernetes.io/pod-name", "--timeout=300s"])?;
    site.until("three new pods", |view| before.pods.keys().all(|pod| view.uid(pod) != before.uid(pod))).await?;
    let (_, members_after) = etcdctl::await_clean(site, 3).await?;
    etcdctl::check_same(&members, &members_after)?;
    keys::await_more(site).await
}
