//! Compares the replacement of a dead standby by a spare with an ordinary scale-out of the same data.

use super::data::Data;
use super::writer::longest_gap;
use super::{address_of, await_standbys, members, rest, to_primary};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::{BenchError, Mesh};
use crate::bench::voters::{MEMBERS, admin, figure, ratios};
use crate::sandbox::process_tree::Frozen;
use crate::scenario::sandbox::spares::allow_spares_in;
use crate::scenario::sandbox::{StoryError, failed};
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;
use std::time::{Duration, Instant};

const RATIO_AIM: f64 = 1.2;
/// In seconds.
const GAP_AIM: f64 = 1.0;
const POLL: Duration = Duration::from_millis(50);

pub(super) async fn compare(mesh: &Mesh, megabytes: u32, repeat: usize) -> Result<[Figure; 4], BenchError> {
    allow_spares_in(mesh.sandbox.options())?;
    let primary = to_primary(mesh)?.client();
    Data::load(&primary, megabytes).await?;
    primary.execute("CHECKPOINT").await?;
    let load = Load::begin();
    let mut scale_outs = Vec::new();
    let mut replacements = Vec::new();
    let mut gaps = Vec::new();
    for round in 1..=repeat {
        eprintln!("scale-out and spare, {round} of {repeat}");
        rest(mesh).await?;
        let (seconds, _) = under_writes(mesh, scale_out(mesh)).await?;
        scale_outs.push(seconds);
        mesh.sandbox.scale(3)?;
        rest(mesh).await?;
        let (seconds, gap) = replace_standby(mesh).await?;
        replacements.push(seconds);
        gaps.push(gap);
    }
    rest(mesh).await?;
    to_primary(mesh)?.client().execute("DROP TABLE public.orders").await?;
    let load = load.end();
    let ratios = ratios(&replacements, &scale_outs);
    Ok([
        figure("scale-out by one member", "s", None, scale_outs, load),
        figure("spare: from the end of `replace.after` to full redundancy", "s", None, replacements, load),
        figure("spare: against the scale-out", "x", Some(RATIO_AIM), ratios, load),
        figure("spare: write gap", "s", Some(GAP_AIM), gaps, load),
    ])
}

/// Returns the seconds that the step reports, and the longest write gap meanwhile.
async fn under_writes(
    mesh: &Mesh,
    step: impl Future<Output = Result<Duration, StoryError>>,
) -> Result<(f64, f64), BenchError> {
    let mut took = Duration::ZERO;
    let timed = async {
        took = step.await?;
        Ok(())
    };
    let gap = longest_gap(&members(mesh), &admin(mesh)?, timed).await?;
    Ok((took.as_secs_f64(), gap))
}

async fn scale_out(mesh: &Mesh) -> Result<Duration, StoryError> {
    let begun = Instant::now();
    mesh.sandbox.scale(4)?;
    await_state(mesh, |record| record.members.len() > MEMBERS).await;
    Ok(begun.elapsed())
}

/// Silences a standby's pod until a spare has replaced it, and then lets it return.
async fn replace_standby(mesh: &Mesh) -> Result<(f64, f64), BenchError> {
    let primary = to_primary(mesh)?.client();
    let address = address_of(&primary).await?;
    let standby = mesh.sandbox.pods().into_iter().rfind(|pod| pod.address != address);
    let standby = standby.ok_or_else(|| failed("there is no standby"))?;
    let mut silent = None;
    let replace = async {
        mesh.sandbox.hold_pod(&standby.name);
        silent = Some(Frozen::new(standby.processes.values().copied()));
        await_state(mesh, |record| !record.spares.0.is_empty()).await;
        let begun = Instant::now();
        await_state(mesh, |record| !vacancies(record).is_empty() && record.members.len() == MEMBERS).await;
        await_standbys(&primary).await?;
        Ok(begun.elapsed())
    };
    let measured = under_writes(mesh, replace).await;
    if let Some(mut silent) = silent {
        silent.kill();
    }
    mesh.sandbox.release_pod(&standby.name);
    measured
}

/// The caller's time limit applies.
async fn await_state(mesh: &Mesh, holds: impl Fn(&ClusterState) -> bool) {
    while !mesh.record().is_some_and(|record| holds(&record)) {
        tokio::time::sleep(POLL).await;
    }
}
