//! Picks the next member to decommission, and opens its operation.

use crate::assess::activity::Activity;
use crate::assess::availability::{is_quiet, will_not_come_up};
use crate::assess::peers::{PeersSay, peers_say, without_pod_beyond_the_size};
use crate::assess::{down, removal, size};
use crate::guard::{self, Blocked, Check, Guard, scale_in};
use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use protocol::id::{PilotName, Voter};
use protocol::record::{ClusterState, MemberRecord, OperationKind};

/// Checked before a decommission is opened. A failure of [`scale_in::may_start`] is reported first.
const GUARDS: &[Guard] = &[
    |cx, _| guard::old_commands_expired(cx),
    |cx, _| guard::settled(cx, cx.limits.settle),
    |cx, _| no_remaining_member_terminating(cx),
    |cx, name| guard::enough_serving(cx.world, &without_deleted_pods(cx), Some(name)),
    |cx, name| guard::schema_agreed(cx.world, &without_deleted_pods(cx), Some(name)),
    |cx, _| guard::no_unknown_ring_member(cx),
    |cx, _| guard::membership_may_change(cx),
    |cx, _| guard::member_change_admitted(cx, Activity::Decommission),
];

/// Opens a decommission if a member is above the desired size, or its datacenter is being removed, and it may leave.
pub(crate) fn begin(cx: &Context<'_>, plan: Plan) -> Decision {
    let wanted = size::wanted(cx);
    let removed = removal::leaver(cx);
    let Some((name, member)) = removed.or_else(|| size::beyond(cx.world, cx.record, &wanted)) else { return Ok(plan) };
    match (scale_in::may_start(cx), guard::check(cx, name, GUARDS)) {
        (Ok(()), Ok(())) => {}
        (Err(_), Ok(())) if is_already_removed(cx, name, member) => {}
        (Err(blocked), _) | (Ok(()), Err(blocked)) => return Ok(blocked.explain(plan, name)),
    }
    if down::left_out(cx.world, cx.record).contains(name) {
        return cx.retire(plan, name, "was scaled in");
    }
    let leaver = Voter { name: name.clone(), claim: member.claim.clone() };
    let kind = OperationKind::Decommission { leaver, identity: member.identity.clone(), granted: false };
    let fact = match removed {
        Some(_) => format!("removing this datacenter: {name} will be decommissioned"),
        None => format!("scaling in to {} members: {name} will be decommissioned", wanted.sum()),
    };
    cx.open_operation(plan, kind, Rule::LeaveByGrant, fact)
}

fn no_remaining_member_terminating(cx: &Context<'_>) -> Check {
    let wanted = size::wanted(cx);
    let is_restarting = |name: &&PilotName| {
        !wanted.exclude(cx.world, name) && cx.world.live_report(name).is_some_and(|report| report.database.terminating)
    };
    let Some(name) = cx.record.members.keys().find(is_restarting) else { return Ok(()) };
    let why = format!("pod {name} is terminating and must be back before a decommission starts");
    Err(Blocked::wait(Rule::ReturnOnClaim, why))
}

/// The cluster state without the members whose pods were already scaled away. The operation has to be opened to bring
/// them back, so it cannot wait for them. They are checked again before the grant.
fn without_deleted_pods(cx: &Context<'_>) -> ClusterState {
    let mut record = cx.record.clone();
    record.members.retain(|name, _| !without_pod_beyond_the_size(cx.world, name));
    record
}

/// Whether the member is down and in no peer's ring, as after `nodetool removenode`. Retiring it moves no data.
fn is_already_removed(cx: &Context<'_>, name: &PilotName, member: &MemberRecord) -> bool {
    let phase = cx.world.live_report(name).map(|report| report.database.phase);
    (is_quiet(cx.world, name) || will_not_come_up(phase))
        && peers_say(cx.world, cx.record, name, &member.identity) == PeersSay::Gone
}
