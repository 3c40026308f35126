//! Reads the facts that the pilots of a running cluster have kept, for `pilot policy test`.

use super::replay::{Moment, Replay};
use crate::cli::cluster::KubeArgs;
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::source::Source;
use crate::cli::cluster::state::PilotState;
use crate::cli::output::text::quiet;
use crate::signs::facts::FactHistory;
use crate::signs::history::SAMPLE_EVERY;
use anyhow::{Context, anyhow};
use policies::policy::automation::sample::MemberSample;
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
    let source = Source::connect(kube, name, TIMEOUT).await?;
    let state: PilotState = source.get("/state").await?;
    let cluster = source.cluster().context("no cluster was found")?;
    let pods = cluster.pods().await?;
    let mut histories = Histories::new();
    for voter in &state.document.roster {
        let history = match pods.iter().find(|pod| name_of(pod) == voter.name.as_str()) {
            Some(pod) => Source::pod(cluster, pod, TIMEOUT).get::<FactHistory>("/facts").await,
            None => Err(anyhow!("it has no pod")),
        };
        if let Err(error) = &history {
            eprintln!("warning: the facts of {} are unknown: {}", voter.name, quiet(&format!("{error:#}")));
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

/// Before its first sample, a member may not have joined, or its pilot may have restarted since. So its facts are unknown.
fn members_at(histories: &Histories, time: u64) -> Vec<MemberSample> {
    let measured = |name: &PilotName, history: &FactHistory| {
        let index = history.times.iter().rposition(|sampled| *sampled <= time)?;
        (time - history.times[index] <= STALE_AFTER_SECONDS).then(|| history.member(name.clone(), index))
    };
    let member = |(name, history): &(PilotName, Option<FactHistory>)| {
        let sample = history.as_ref().and_then(|history| measured(name, history));
        sample.unwrap_or_else(|| MemberSample::unreachable(name.clone()))
    };
    histories.iter().map(member).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_whose_pilot_has_restarted_still_counts() {
        let name = PilotName::parse("orders-0").unwrap();
        let mut history = FactHistory::default();
        history.record(100, &MemberSample { is_serving: true, ..MemberSample::unreachable(name.clone()) });
        let histories = vec![(name, Some(history))];
        assert_eq!([99, 100, 200].map(|time| members_at(&histories, time)[0].is_serving), [false, true, false]);
    }
}
