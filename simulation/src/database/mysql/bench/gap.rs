//! The longest pause in commits through the write Service, when the primary is killed and when it hands over.

use super::group::PlainGroup;
use super::to_primary;
use super::writer::Writer;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::gap::{failover_figures, switch_over_to};
use crate::bench::voters::{admin, figure};
use crate::database::mysql::ENTRY;
use crate::database::mysql::servers::{APPLICATION, log_in};
use crate::sandbox::engine::PodView;
use crate::sandbox::manifests::NAMESPACE;
use crate::sandbox::process::{Signal, signal};
use crate::scenario::sandbox::{StoryError, failed};
use protocol::primary::{ROLE_LABEL, RoleLabel};
use std::fs;
use std::net::SocketAddr;
use std::sync::PoisonError;

/// The most that a failover should take, as a multiple of its time with default timeouts.
const FAILOVER_AIM: f64 = 0.4;
/// The longest gap that a switchover should cause, in seconds.
const SWITCHOVER_AIM: f64 = 1.0;

/// The pilots' killed member restarts during its gap. The other one restarts afterwards, which favors the group without pilots.
pub(super) async fn of_failover(mesh: &Mesh, repeat: usize) -> Result<[Figure; 3], BenchError> {
    eprintln!("starting a group without pilots");
    let mut group = PlainGroup::form(&mesh.sandbox).await?;
    let contacts = group.contacts();
    let all_members = || contacts.clone();
    let root = admin(mesh)?;
    let mut piloted = Vec::new();
    let mut plain = Vec::new();
    let load = Load::begin();
    for round in 1..=repeat {
        eprintln!("killed primary, {round} of {repeat}");
        group.rejoin().await?;
        piloted.push(through_the_service(mesh, kill_primary(mesh)).await?);
        mesh.rest().await?;
        let writer = Writer::start(&all_members, &root).await?;
        plain.push(writer.longest_gap(group.kill_primary()).await?);
    }
    Ok(failover_figures(piloted, plain, FAILOVER_AIM, load.end()))
}

pub(super) async fn of_switchover(mesh: &Mesh, repeat: usize) -> Result<Figure, BenchError> {
    let mut gaps = Vec::new();
    let load = Load::begin();
    for round in 1..=repeat {
        eprintln!("switchover, {round} of {repeat}");
        if round > 1 {
            mesh.rest().await?;
        }
        gaps.push(through_the_service(mesh, switch_over(mesh)).await?);
    }
    Ok(figure("switchover: longest write gap", "s", Some(SWITCHOVER_AIM), gaps, load.end()))
}

/// The gap for the application's account, which cannot log in to a member in offline mode.
pub(super) async fn through_the_service(
    mesh: &Mesh,
    disruption: impl Future<Output = Result<(), StoryError>>,
) -> Result<f64, StoryError> {
    let user = log_in(&mesh.sandbox.options().layout, APPLICATION, admin(mesh)?).map_err(failed)?;
    let endpoints = || write_service(mesh);
    let writer = Writer::start(&endpoints, &user).await?;
    writer.longest_gap(disruption).await
}

/// The sandbox has no proxy, so this evaluates the Service's selector.
fn write_service(mesh: &Mesh) -> Vec<SocketAddr> {
    let selected = mesh.sandbox.pods().into_iter().filter(|pod| has_primary_label(mesh, pod));
    selected.map(|pod| SocketAddr::new(pod.address, ENTRY.client_port)).collect()
}

fn has_primary_label(mesh: &Mesh, pod: &PodView) -> bool {
    let api = mesh.sandbox.api().lock().unwrap_or_else(PoisonError::into_inner);
    let Some(kind) = api.kind("", "pods") else { return false };
    let object = api.get(kind, NAMESPACE, &pod.name);
    object.is_some_and(|object| object["metadata"]["labels"][ROLE_LABEL] == RoleLabel::Primary.as_str())
}

async fn kill_primary(mesh: &Mesh) -> Result<(), StoryError> {
    let file = to_primary(mesh)?.text("SELECT @@pid_file").await?;
    let pid: u32 = fs::read_to_string(file).map_err(failed)?.trim().parse().map_err(failed)?;
    signal(pid, Signal::Kill);
    Ok(())
}

pub(super) async fn switch_over(mesh: &Mesh) -> Result<(), StoryError> {
    let secondary = mesh.sandbox.pods().into_iter().find(|pod| !has_primary_label(mesh, pod));
    let secondary = secondary.ok_or_else(|| failed("there is no secondary"))?;
    switch_over_to(mesh, &secondary.name).await
}
