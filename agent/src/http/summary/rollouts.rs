//! The moments of a rollout in which a pilot counts as unreachable, although nothing is wrong.

use super::overview;
use crate::pilot::state::{MemberState, StateDocument};
use policies::plan::Rule;
use protocol::internal::rack_restart::split_step;
use protocol::overview::Notice;

/// An update of one pilot that takes longer than this many seconds may be stuck.
const UPDATE_WITHIN: u64 = 60;

/// Whether this unreachable pilot is one that the coordinator is restarting.
pub(super) fn explain_silence(state: &StateDocument, member: &MemberState) -> bool {
    // A new process counts as unreachable until its second heartbeat, from which it has a timeout.
    let is_new = member.timeout.is_none();
    let is_terminating = member.database.as_ref().is_some_and(|database| database.terminating);
    (restarts_rack(state) && (is_new || is_terminating)) || (updates_pilots(state) && is_new)
}

fn restarts_rack(state: &StateDocument) -> bool {
    state.operation.as_ref().is_some_and(|open| open.kind == "restart" && split_step(&open.step).is_some())
}

fn updates_pilots(state: &StateDocument) -> bool {
    let is_recent_wait = |notice: &Notice| {
        notice.rule == Rule::PilotsInPlace.word()
            && !notice.refused
            && notice.seconds.is_some_and(|seconds| seconds < UPDATE_WITHIN)
    };
    overview(state).is_some_and(|overview| overview.notices.iter().any(is_recent_wait))
}
