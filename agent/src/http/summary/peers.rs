//! Separates the pilots that are gone on purpose from those that are missing.
//!
//! Gossip lists a pilot for a while after it has gone, and the others remember its earlier processes for longer.

use protocol::database::DatabasePhase;
use protocol::id::{PilotId, PilotName};
use protocol::report::{DatabaseReport, MeshReport};
use protocol::view::Liveness;
use std::collections::BTreeSet;
use steps::pilot::state::{MemberState, StateDocument};

/// Whether this pod has gone after its decommission, or was shut down before it joined.
pub(crate) fn is_removed(state: &StateDocument, member: &MemberState) -> bool {
    if state.roster.is_empty() || state.roster.iter().any(|voter| voter.name == member.name) {
        return false;
    }
    let is_needed =
        state.operation.as_ref().is_some_and(|open| open.subject == member.name.as_str() && open.kind != "leave");
    match member.liveness {
        Liveness::Live => false,
        Liveness::Departed => !is_needed,
        // A pod may be killed before it announces its shutdown. A new pod that fails is no voting member either.
        Liveness::Silent => !is_needed && member.database.as_ref().is_some_and(was_leaving),
    }
}

/// Whether the coordinator is restarting this member, so that its pilot is expected to be gone for a while.
pub(crate) fn is_restarting(state: &StateDocument, member: &MemberState) -> bool {
    state.operation.as_ref().is_some_and(|open| open.subject == member.name.as_str() && open.kind == "restart")
}

fn was_leaving(database: &DatabaseReport) -> bool {
    database.terminating || database.leave.is_some() || database.phase == DatabasePhase::Left
}

/// The pilots that should be running, but that this member's pilot cannot reach.
pub(crate) fn unreachable<'a>(state: &'a StateDocument, member: &'a MemberState) -> BTreeSet<&'a PilotName> {
    current_report(member).map(|mesh| expected(state, &mesh.silent)).unwrap_or_default()
}

/// The pilots that should be running, but whose process this member's pilot saw exit.
pub(crate) fn exited<'a>(state: &'a StateDocument, member: &'a MemberState) -> BTreeSet<&'a PilotName> {
    current_report(member).map(|mesh| expected(state, &mesh.ended)).unwrap_or_default()
}

/// The pilots that run another policy than the one that answered.
pub(crate) fn with_other_policy(state: &StateDocument) -> Vec<&PilotName> {
    let is_gone =
        |name: &PilotName| state.members.iter().any(|member| member.name == *name && is_removed(state, member));
    state.policy.differing.iter().filter(|name| !is_gone(name)).collect()
}

/// The last report of an unreachable pilot says nothing about the present.
fn current_report(member: &MemberState) -> Option<&MeshReport> {
    let report = member.report.as_ref()?;
    (member.liveness == Liveness::Live).then_some(&report.mesh)
}

/// Leaves out the processes that have a successor, announced their shutdown, or belong to a removed or restarting member.
fn expected<'a>(state: &StateDocument, processes: &'a [PilotId]) -> BTreeSet<&'a PilotName> {
    let is_expected = |process: &&PilotId| match state.members.iter().find(|member| member.name == process.name) {
        Some(member) => {
            member.generation <= process.generation
                && member.liveness != Liveness::Departed
                && !is_removed(state, member)
                && !is_restarting(state, member)
        }
        None => state.roster.iter().any(|voter| voter.name == process.name),
    };
    processes.iter().filter(is_expected).map(|process| &process.name).collect()
}
