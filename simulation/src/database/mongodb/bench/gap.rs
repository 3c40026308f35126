//! The longest pause in majority writes when the primary is killed, and during a rolling restart.

use super::to_primary;
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::gap::{failover_figures, longest_gap};
use crate::bench::voters::{figure, roll};
use crate::database::mongodb::ENTRY;
use crate::database::mongodb::plain::{Member, PlainSet};
use crate::sandbox::addresses;
use crate::sandbox::process::{Signal, signal};
use crate::scenario::sandbox::failed;
use serde_json::json;
use tokio::sync::watch;

/// The most that a failover should take, as a multiple of its time without pilots.
const FAILOVER_AIM: f64 = 0.25;
/// The longest gap that a rolling restart should cause, in seconds.
const RESTART_AIM: f64 = 1.0;

pub(super) async fn of_failover(mesh: &Mesh, repeat: usize, figures: &mut Vec<Figure>) -> Result<(), BenchError> {
    let options = mesh.sandbox.options();
    let member = |number: u8| {
        let name = format!("plain-{number}");
        Member { data: options.layout.volume(&name), name, address: addresses::spare(options.octet, number) }
    };
    let mut plain = PlainSet::form(&mesh.sandbox, &[0, 1, 2].map(member), json!({})).await?;
    let (_contacts, plain_contacts) = watch::channel(plain.contacts.clone());
    let mut piloted_gaps = Vec::new();
    let mut plain_gaps = Vec::new();
    let load = Load::begin();
    for round in 1..=repeat {
        eprintln!("killed primary, {round} of {repeat}");
        piloted_gaps.push(longest_gap(&ENTRY, mesh.sandbox.contacts(), kill_primary(mesh)).await?);
        mesh.rest().await?;
        plain_gaps.push(longest_gap(&ENTRY, plain_contacts.clone(), kill_plain_primary(&mut plain)).await?);
    }
    figures.extend(failover_figures(piloted_gaps, plain_gaps, FAILOVER_AIM, load.end()));
    Ok(())
}

async fn kill_primary(mesh: &Mesh) -> Result<(), BenchError> {
    let status = to_primary(mesh).admin("serverStatus").await.map_err(failed)?;
    let pid = status["pid"].as_u64().and_then(|pid| u32::try_from(pid).ok());
    signal(pid.ok_or_else(|| failed("the primary's serverStatus has no pid"))?, Signal::Kill);
    Ok(())
}

/// The member is started again at once, as a kubelet would do.
async fn kill_plain_primary(plain: &mut PlainSet) -> Result<(), BenchError> {
    let primary = plain.primary().await?;
    plain.kill(primary).await?;
    plain.start(primary)?;
    plain.await_serving(primary).await?;
    Ok(())
}

pub(super) async fn of_restart(mesh: &Mesh, repeat: usize) -> Result<Figure, BenchError> {
    let mut gaps = Vec::new();
    let load = Load::begin();
    for round in 1..=repeat {
        eprintln!("rolling restart, {round} of {repeat}");
        if round > 1 {
            mesh.rest().await?;
        }
        gaps.push(longest_gap(&ENTRY, mesh.sandbox.contacts(), roll(mesh)).await?);
    }
    Ok(figure("rolling restart: longest write gap", "s", Some(RESTART_AIM), gaps, load.end()))
}
