//! Reads the facts that the pilots of a running cluster have kept, for `pilot policy test`.
//!
//! The pilots keep only facts. So each moment of the hour is the cluster as it is now, with the facts that it had then.

use super::replay::Replay;
use crate::cli::cluster::KubeArgs;
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::source::Source;
use crate::cli::output::text::quiet;
use crate::forecast::Snapshot;
use crate::signs::facts::FactHistory;
use crate::signs::history::SAMPLE_EVERY;
use anyhow::{Context, anyhow};
use policies::policy::automation::sample::MemberSample;
use policies::world::ObservedState;
use protocol::admin::MemberRole;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::scaling::Reading;
use protocol::view::Liveness;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
/// A member whose newest sample is older than this was not measured.
const STALE_AFTER_SECONDS: u64 = 3 * SAMPLE_EVERY.as_secs();
const HOUR_SECONDS: u64 = 3600;

/// A member's history, or `None` if its pilot does not serve one.
pub(super) type Histories = Vec<(PilotName, Option<FactHistory>)>;

pub(super) async fn feed(replay: &mut Replay, kube: &KubeArgs, name: Option<&str>) -> anyhow::Result<()> {
    let source = Source::connect(kube, name, TIMEOUT).await?;
    let cluster = source.cluster().context("no cluster was found")?;
    let mut present = Snapshot::read(cluster, source.get("/state").await?).await?.observe()?;
    // The size was chosen under the deployed policy. The test takes it as given, and not as a request to be revised.
    for set in present.racks.sets.values_mut().chain([&mut present.set]) {
        set.automation.scaled_under = None;
    }
    let pods = cluster.pods().await?;
    let mut histories = Histories::new();
    for member in present.record.iter().flat_map(|facts| facts.record.members.keys()) {
        let history = match pods.iter().find(|pod| name_of(pod) == member.as_str()) {
            Some(pod) => Source::pod(cluster, pod, TIMEOUT).get::<FactHistory>("/facts").await,
            None => Err(anyhow!("it has no pod")),
        };
        if let Err(error) = &history {
            eprintln!("warning: the facts of {member} are unknown: {}", quiet(&format!("{error:#}")));
        }
        histories.push((member.clone(), history.ok()));
    }
    for member in latecomers(&histories) {
        eprintln!(
            "warning: {member} has joined or restarted in the tested time: it counts as down before that, which holds rules"
        );
    }
    run(replay, &present, &histories)
}

/// The members whose facts begin later than another's.
fn latecomers(histories: &Histories) -> Vec<&PilotName> {
    let start = |history: &Option<FactHistory>| history.as_ref()?.times.front().copied();
    let Some(earliest) = histories.iter().filter_map(|(_, history)| start(history)).min() else { return Vec::new() };
    let is_late = |history| start(history).is_some_and(|start| start > earliest + STALE_AFTER_SECONDS);
    histories.iter().filter(|(_, history)| is_late(history)).map(|(name, _)| name).collect()
}

pub(super) fn run(replay: &mut Replay, present: &ObservedState, histories: &Histories) -> anyhow::Result<()> {
    let times = || histories.iter().flat_map(|(_, history)| history).flat_map(|history| history.times.iter().copied());
    let end = times().max().context("no pilot has kept any facts: wait a minute, or upgrade the pilots")?;
    let mut time = times().min().unwrap_or(end).max(end.saturating_sub(HOUR_SECONDS));
    let earlier = without_running_work(present);
    while time < end {
        let next = end.min(time + SAMPLE_EVERY.as_secs());
        replay.hold(world_at(&earlier, histories, time), Duration::from_secs(next - time))?;
        time = next;
    }
    replay.hold(world_at(present, histories, end), Duration::ZERO)
}

/// What runs now has rarely run for the whole hour.
fn without_running_work(present: &ObservedState) -> ObservedState {
    let mut world = present.clone();
    if let Some(facts) = &mut world.record {
        facts.record.intent = None;
        if let Some(backups) = &mut facts.record.jobs.backups {
            backups.task = None;
        }
    }
    world
}

fn world_at(present: &ObservedState, histories: &Histories, time: u64) -> ObservedState {
    let mut world = present.clone();
    world.clock = Some(time);
    for (name, history) in histories {
        match history.as_ref().and_then(|history| measured(name, history, time)) {
            Some(sample) => put(&mut world, &sample),
            // It may not have joined yet, or its pilot may have restarted since.
            None => _ = world.pilots.entry(name.clone()).and_modify(|pilot| pilot.liveness = Liveness::Silent),
        }
    }
    world.derive_admin_reports();
    world
}

fn measured(name: &PilotName, history: &FactHistory, time: u64) -> Option<MemberSample> {
    let index = history.times.iter().rposition(|sampled| *sampled <= time)?;
    (time - history.times[index] <= STALE_AFTER_SECONDS).then(|| history.member(name.clone(), index))
}

/// Makes a member report this sample. The facts in its health report outrank those that follow from its other reports.
fn put(world: &mut ObservedState, sample: &MemberSample) {
    let Some(pilot) = world.pilots.get_mut(&sample.name) else { return };
    let database = &mut Arc::make_mut(&mut pilot.report).database;
    database.traffic = None;
    if sample.is_serving {
        database.phase = DatabasePhase::Serving;
    } else if database.phase == DatabasePhase::Serving {
        database.phase = DatabasePhase::Unknown;
    }
    if let Some(admin) = world.admin.get_mut(&sample.name).map(Arc::make_mut) {
        admin.lag = None;
        if sample.is_elected {
            admin.role = Some(MemberRole::Primary);
        } else if admin.role == Some(MemberRole::Primary) {
            admin.role = Some(MemberRole::Secondary);
        }
    }
    let facts = sample
        .values
        .iter()
        .filter_map(|(measure, value)| Some((measure.name().to_owned(), Reading::rounded(*value)?)));
    world.health.entry(sample.name.clone()).or_default().facts = facts.collect();
}
