//! Pools with different roles, driven by the cluster resource.

use super::{await_clean, coordination, eventually, nodes, servers};
use crate::kubernetes::{PatchKind, Request};
use crate::sandbox::manifests::NAMESPACE;
use crate::sandbox::search::Pool;
use crate::scenario::sandbox::{PATIENCE, Snapshot, Stage, StoryError, must};
use driver_search::Product;
use serde_json::json;
use std::time::Instant;

/// The pools `managers`, `data` and, if it has members, `clients` without roles.
pub fn layout(product: Product, [managers, data, clients]: [u32; 3]) -> Vec<Pool> {
    let manager = match product {
        Product::OpenSearch => "cluster_manager",
        Product::Elasticsearch => "master",
    };
    let mut pools = vec![
        Pool { name: "managers", members: managers, roles: vec![manager], zone: None },
        Pool { name: "data", members: data, roles: vec!["data"], zone: None },
    ];
    pools.extend((clients > 0).then(|| Pool {
        name: "clients",
        members: clients,
        roles: vec!["coordinating"],
        zone: None,
    }));
    pools
}

/// Writes these pools into the cluster resource.
pub(super) fn request(stage: &Stage, pools: &[Pool]) -> Result<(), StoryError> {
    let resource = servers(stage)?.resource(pools).unwrap_or_default();
    let name = resource["metadata"]["name"].as_str().unwrap_or_default();
    let path = format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{name}");
    stage.sandbox.ask(Request::patch("admin", &path, PatchKind::Merge, json!({ "data": resource["data"] })))?;
    Ok(())
}

/// Sets the pools' sizes in the resource, and waits until the server has these nodes with these roles.
///
/// # Errors
/// If it does not come to that, a remaining server restarts, or not all managers vote.
pub async fn resize(stage: &mut Stage, sizes: [u32; 3]) -> Result<(), StoryError> {
    let (before, begun, servers) = (stage.seen(), Instant::now(), servers(stage)?);
    let pools = layout(servers.product(), sizes);
    request(stage, &pools)?;
    let members = sizes.iter().sum::<u32>() as usize;
    let after =
        stage.until(&format!("{members} members"), PATIENCE * 2, |seen: &Snapshot| seen.is_settled(members)).await?;
    let running = before.pids_but("").into_iter().filter(|(_, pid)| pid.is_some()).collect();
    after.must_run(&running, "while pools changed")?;
    await_clean(stage).await?;
    let nodes = nodes(stage).await?;
    for pool in &pools {
        let roles: Vec<&str> = pool.roles.iter().copied().filter(|role| *role != "coordinating").collect();
        let found =
            nodes.iter().filter(|node| node["attributes"]["pool"] == pool.name && node["roles"] == json!(roles));
        must(found.count() == pool.members as usize, format!("{pool:?} differs from the nodes {}", json!(nodes)))?;
    }
    eventually(async || {
        let voters = coordination(stage).await?["last_committed_config"].take();
        // The server keeps the number of voters odd, and does not reduce it below three by itself.
        let count = voters.as_array().map_or(0, Vec::len);
        must(count == sizes[0] as usize || sizes[0].is_multiple_of(2), format!("the voters are {voters}"))
    })
    .await?;
    let what = format!("{} managers, {} data, {} coordinating", sizes[0], sizes[1], sizes[2]);
    stage.evidence.step(&what, begun.elapsed(), None, "roles and voters as specified; no exclusion remains");
    Ok(())
}
