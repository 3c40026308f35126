//! Reads the facts that the pilots of a running cluster have kept, for `pilot policy test`.

use super::replay::{Moment, Replay};
use crate::cli::cluster::KubeArgs;
use crate::cli::objects::name_of;
use crate::cli::source::Source;
use crate::cli::state::ClusterState;
use crate::cli::text::quiet;
use crate::signs::facts::FactHistory;
use crate::signs::history::SAMPLE_EVERY;
use anyhow::{Context, anyhow};
use policies::internal::MemberSample;
use protocol::id::PilotName;
use protocol::time::Timestamp;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(10);
/// A member whose newest sample is older than this was not measured.
const STALE_AFTER_SECONDS: u64 = 3 * SAMPLE_EVERY.as_secs();
const HOUR_SECONDS: u64 = 3600;

/// A member's history, or `None` if its pilot does not serve one.
type Histories = Vec<(PilotName, Option<FactHistory>)>;

pub(super) async fn feed(replay: &mut Replay<'_>, kube: &KubeArgs, name: Option<&str>) -> anyhow::Result<()> {
    let source = Source::connect(kube, name, TIMEOUT).await.map_err(|error| anyhow!(error))?;
    let state: ClusterState = source.get("/state").await.map_err(|error| anyhow!(error))?;
    let cluster = source.cluster().context("no cluster was found")?;
    let pods = cluster.pods().await.map_err(|error| anyhow!(error))?;
    let mut histories = Histories::new();
    for voter in &state.document.roster {
        let history = match pods.iter().find(|pod| name_of(pod) == voter.name.as_str()) {
            Some(pod) => Source::pod(cluster, pod, TIMEOUT).get::<FactHistory>("/facts").await,
            None => Err("it has no pod".to_owned()),
        };
        if let Err(error) = &history {
            eprintln!("warning: the facts of {} are unknown: {}", voter.name, quiet(error));
        }
        histories.push((voter.name.clone(), history.ok()));
    }
    let times = || histories.iter().flat_map(|(_, history)| history).flat_map(|history| history.times.iter().copied());
    let remedy = "no pilot has kept any facts: wait a minute, or upgrade the pilots";
    let end = times().max().context(remedy)?;
    let start = times().min().unwrap_or(end).max(end.saturating_sub(HOUR_SECONDS));
    let mut time = start;
    loop {
        let next = end.min(time + SAMPLE_EVERY.as_secs());
        let since_start = |unix: u64| Timestamp::from_millis((unix - start) * 1000);
        replay.hold(Moment::of(&state, members_at(&histories, time), Some(time)), since_start(time), since_start(next));
        if time == end {
            return Ok(());
        }
        time = next;
    }
}

/// A member counts from its first sample on, because it may have joined only then.
fn members_at(histories: &Histories, time: u64) -> Vec<MemberSample> {
    let mut members = Vec::new();
    for (name, history) in histories {
        let Some(history) = history else {
            members.push(MemberSample::unreachable(name.clone()));
            continue;
        };
        let Some(index) = history.times.iter().rposition(|sampled| *sampled <= time) else { continue };
        if time - history.times[index] > STALE_AFTER_SECONDS {
            members.push(MemberSample::unreachable(name.clone()));
        } else {
            members.push(history.member(name.clone(), index));
        }
    }
    members
}
