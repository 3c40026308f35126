//! Whether the mesh has a coordinator that can act, or is about to have one.

use super::{Finding, Level, overview};
use protocol::id::PilotName;
use protocol::report::{ApiReach, Role};
use protocol::view::Liveness;
use steps::pilot::state::{MemberState, StateDocument};

const NEEDS_QUORUM: &str = "make sure that most pilots run, and reach each other and the Kubernetes API";
const WAIT: &str = "wait; if this lasts a minute, check that the pilots reach each other and the Kubernetes API";

pub(super) fn finding(state: &StateDocument) -> Option<Finding> {
    let Some(coordinator) = &state.coordinator else { return Some(vacancy(state)) };
    let pilot = &coordinator.pilot;
    if let Some(reason) = &coordinator.degraded {
        let message = format!("the coordinator {pilot} cannot act: {reason}");
        return Some(Finding::new(Level::Attention, message, NEEDS_QUORUM));
    }
    if overview(state).is_some_and(|overview| overview.desired.is_some()) {
        return None;
    }
    let report = member(state, pilot).and_then(|member| member.report.as_ref());
    if state.me.api == ApiReach::Unreachable || report.is_some_and(|report| report.mesh.api == ApiReach::Unreachable) {
        let message = format!("the coordinator {pilot} does not report, and the Kubernetes API is unreachable");
        return Some(Finding::new(Level::Attention, message, NEEDS_QUORUM));
    }
    if report.is_some_and(|report| report.mesh.role == Role::Follower) {
        return Some(Finding::new(Level::Working, format!("{pilot} does not report as the coordinator"), WAIT));
    }
    // Until then, its conditions and any unfinished rollout are unknown.
    Some(Finding::new(Level::Working, format!("the new coordinator {pilot} has not reported yet"), WAIT))
}

fn vacancy(state: &StateDocument) -> Finding {
    if state.me.api != ApiReach::Unreachable {
        if state.roster.is_empty() {
            return Finding::new(Level::Working, "the first coordinator is being elected", WAIT);
        }
        if let Some(last) = retiring_coordinator(state)
            && has_majority(state)
        {
            let message = format!("the coordinator {last} has stepped down, and the next one is being elected");
            return Finding::new(Level::Working, message, WAIT);
        }
    }
    Finding::new(Level::Attention, "there is no coordinator", NEEDS_QUORUM)
}

fn member<'a>(state: &'a StateDocument, name: &PilotName) -> Option<&'a MemberState> {
    state.members.iter().find(|member| member.name == *name)
}

/// The pilot that has this pilot's vote, if it is shutting down in order, as it does in every rollout.
fn retiring_coordinator(state: &StateDocument) -> Option<&PilotName> {
    let holder = &state.me.promise.as_ref()?.holder;
    let last = member(state, &holder.name)?;
    let is_retiring = match last.liveness {
        Liveness::Departed => true,
        Liveness::Live => last.database.as_ref().is_some_and(|database| database.terminating),
        Liveness::Silent => false,
    };
    is_retiring.then_some(&last.name)
}

fn has_majority(state: &StateDocument) -> bool {
    let voters = state.roster.iter().filter_map(|voter| member(state, &voter.name));
    let live = voters.filter(|member| member.liveness == Liveness::Live).count();
    live * 2 > state.roster.len()
}
