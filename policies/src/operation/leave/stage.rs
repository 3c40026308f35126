//! The stages of an open decommission.

use super::Leaving;
use crate::assess::availability::{is_quiet, will_not_come_up};
use crate::assess::peers::{PeersSay, all_see, is_asked_to_leave, line_of, peers_say, phase_word, rings};
use crate::assess::{clients, datacenters, down, loss, removal, size, stranger};
use crate::guard::{self, Blocked, Check, Guard, scale_in};
use crate::operation::{admin, hand_over, has_obeyed};
use crate::plan::{ClaimMarks, Rule};
use crate::reconcile::marks;
use crate::world::{ClaimFacts, Context};
use protocol::command::CommandName;
use protocol::database::{DatabasePhase, RingMember, RingStatus};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::regroup::Standing;
use protocol::report::Report;

/// Checked before the grant, and again before every command to decommission.
const GUARDS: &[Guard] = &[
    leaver_serves,
    |cx, name| guard::enough_serving(cx.world, cx.record, Some(name)),
    |cx, _| guard::other_datacenters_are_steady(cx),
];

/// Where a decommission stands, from its opening to its end.
pub(super) enum Stage<'a> {
    /// It stays down, and a majority has all data without it.
    Down,
    /// Its pilot does not report.
    Unreachable,
    /// Its pod was deleted before the peers confirmed the decommission.
    PodMissing,
    /// A guard fails that passes again without another operation.
    Blocked(Blocked),
    /// The cluster can no longer spare it, but it may have begun, or too little is known.
    OnHold(Blocked),
    /// It must not go on and nothing irreversible has happened, so the operation is closed. Otherwise a member that is
    /// needed could wait indefinitely to be started.
    Postponed(Blocked),
    /// The replica count was raised before the grant.
    ScaledOutAgain,
    /// Its data has not all moved to other members. This can still be cancelled.
    Draining,
    /// It is the primary.
    HandingOver(hand_over::Progress),
    /// It has left the Services, and its clients are finishing. This can still be cancelled.
    AwaitingClients(String),
    /// All guards pass. The grant is recorded before the command is sent.
    ReadyForGrant,
    /// The command can be sent.
    Granted(&'a Report),
    /// It is streaming its data to its peers.
    Decommissioning { report: &'a Report, peers: PeersSay },
    /// It is out of the ring, and its launcher keeps restarting a database that refuses to start.
    LeftButRestarting(&'a Report),
    /// It is out of the ring and has stopped streaming. Its host ID can be retired.
    Left,
    /// Its host ID is retired, but its PVC does not say so yet.
    PvcNotRetired { claim: &'a ClaimFacts, annotations: ClaimMarks },
    /// It rejoined its peers after the decommission, was given data again, and is handing that over.
    DecommissioningAgain,
    /// Its launcher waits for the command to stop.
    DatabaseNotStopped(&'a Report),
    /// Its pod is terminating.
    PodTerminating,
    /// Its pod is above the replica count and still exists.
    PodNotDeleted,
    /// Nothing is left to do, and the replica count may fall.
    Complete,
}

pub(super) fn stage<'a>(cx: &Context<'a>, leaving: Leaving<'_>) -> Stage<'a> {
    let Context { world, record, .. } = *cx;
    let (name, operation) = (&leaving.leaver.name, &leaving.intent.operation);
    if !record.members.contains_key(name) {
        return after_retirement(cx, leaving);
    }
    let report = world.live_report(name);
    let peers = peers_view(cx, leaving);
    if peers == PeersSay::Gone && is_quiet(world, name) {
        return Stage::Left;
    }
    if down::left_out(world, record).contains(name) && !world.patience {
        let stays = !leaving.granted && !size::wanted(cx).exclude(world, name);
        return if stays { Stage::ScaledOutAgain } else { Stage::Down };
    }
    if !world.pods.contains_key(name) {
        return Stage::PodMissing;
    }
    let Some(report) = report else { return Stage::Unreachable };
    let phase = report.database.phase;
    if peers == PeersSay::Gone
        && will_not_come_up(Some(phase))
        && !has_obeyed(report, operation, CommandName::EndAfterLeave)
    {
        return Stage::LeftButRestarting(report);
    }
    // A report may lag behind the commands, so a leaving database counts as under way even without a grant.
    if has_obeyed(report, operation, CommandName::Decommission) || (phase == DatabasePhase::Leaving && !leaving.granted)
    {
        if !world.database_rules().can_remove_primary()
            && let Some(due @ hand_over::Progress::Due(_)) = hand_over::before_stop(cx, name, hand_over::REMOVAL)
        {
            return Stage::HandingOver(due);
        }
        return Stage::Decommissioning { report, peers };
    }
    if let Err(blocked) = guard::old_commands_expired(cx) {
        return Stage::Blocked(blocked);
    }
    if leaving.granted { after_grant(cx, leaving, report) } else { before_grant(cx, name) }
}

fn before_grant<'a>(cx: &Context<'a>, name: &PilotName) -> Stage<'a> {
    match scale_in::may_start(cx) {
        Ok(()) => {}
        Err(blocked) if blocked.rule == Rule::UnknownHolds => return Stage::OnHold(blocked),
        Err(blocked) => return Stage::Postponed(blocked),
    }
    if !size::wanted(cx).exclude(cx.world, name) && !removal::is_approved(cx.record) {
        return Stage::ScaledOutAgain;
    }
    if let Some(why) = datacenters::reason_to_postpone(cx.world) {
        return Stage::Postponed(Blocked::defer(Rule::OneAtATime, why));
    }
    if let Err(blocked) = guard::check(cx, name, GUARDS) {
        return Stage::Blocked(blocked);
    }
    // An unknown ring member is only recorded while no operation is open.
    if let Some(why) = stranger::one_owns_data(cx.world, cx.record) {
        return Stage::Postponed(Blocked::defer(Rule::OneAtATime, why));
    }
    if let Some(progress) = hand_over::before_stop(cx, name, hand_over::REMOVAL) {
        return Stage::HandingOver(progress);
    }
    match guard::schema_agreed(cx.world, cx.record, Some(name)) {
        Ok(()) if admin::needs_drain(cx.world, name) => Stage::Draining,
        Ok(()) => clients::wait_reason(cx, name).map_or(Stage::ReadyForGrant, Stage::AwaitingClients),
        Err(blocked) => Stage::Blocked(blocked),
    }
}

fn after_grant<'a>(cx: &Context<'a>, leaving: Leaving<'_>, report: &'a Report) -> Stage<'a> {
    match scale_in::may_continue(cx) {
        Ok(()) => {}
        Err(blocked) if blocked.rule != Rule::UnknownHolds && can_stay(cx, leaving, report) => {
            return Stage::Postponed(blocked);
        }
        Err(blocked) => return Stage::OnHold(blocked),
    }
    if let Some(why) = datacenters::reason_to_postpone(cx.world)
        && can_stay(cx, leaving, report)
    {
        return Stage::Postponed(Blocked::defer(Rule::OneAtATime, why));
    }
    let name = &leaving.leaver.name;
    if let Err(blocked) = guard::check(cx, name, GUARDS) {
        return Stage::Blocked(blocked);
    }
    // It may have been elected since the grant.
    match hand_over::before_stop(cx, name, hand_over::REMOVAL) {
        Some(progress) => Stage::HandingOver(progress),
        None => Stage::Granted(report),
    }
}

fn after_retirement<'a>(cx: &Context<'a>, leaving: Leaving<'_>) -> Stage<'a> {
    let Context { world, record, .. } = *cx;
    let (name, operation) = (&leaving.leaver.name, &leaving.intent.operation);
    let annotations =
        ClaimMarks { cluster: record.cluster.clone(), identity: Some(leaving.identity.clone()), retired: true };
    if let Some(claim) = world.claims.get(name)
        && claim.object.uid == leaving.leaver.claim
        && marks::lacks(claim, &annotations)
    {
        return Stage::PvcNotRetired { claim, annotations };
    }
    if let Some(report) = world.live_report(name)
        && !has_obeyed(report, operation, CommandName::EndAfterLeave)
    {
        if report.database.phase == DatabasePhase::Leaving {
            return Stage::DecommissioningAgain;
        }
        // The database may exit by itself, but in the pod that ran the decommission its launcher and pilot still wait for
        // the command. A later pod has nothing to stop.
        let in_later_pod = !report.database.terminating && !has_obeyed(report, operation, CommandName::Decommission);
        if !(report.database.phase.is_down() && in_later_pod) {
            return Stage::DatabaseNotStopped(report);
        }
    }
    match world.pods.get(name) {
        Some(pod) if pod.terminating => Stage::PodTerminating,
        Some(_) if !world.declares(name) => Stage::PodNotDeleted,
        Some(_) | None => Stage::Complete,
    }
}

fn leaver_serves(cx: &Context<'_>, name: &PilotName) -> Check {
    let phase = cx.world.live_report(name).map_or(DatabasePhase::Unknown, |report| report.database.phase);
    if matches!(phase, DatabasePhase::Serving | DatabasePhase::Leaving) {
        return Ok(());
    }
    // A member outside its group has nothing to hand over, and may never get back in.
    if cx
        .world
        .admin(name)
        .and_then(|report| report.group.as_ref())
        .is_some_and(|group| group.standing == Standing::Outside)
    {
        return Ok(());
    }
    let why = format!("{name} is {}: it must be serving before it can be decommissioned", phase_word(phase));
    Err(Blocked::wait(Rule::UnfinishedLeave, why))
}

/// Whether a granted decommission is certainly not running, so that the member can stay.
fn can_stay(cx: &Context<'_>, leaving: Leaving<'_>, report: &Report) -> bool {
    let Context { world, record, .. } = *cx;
    let name = &leaving.leaver.name;
    if world.told_to_leave.contains(name) || is_asked_to_leave(report, leaving.intent) {
        return false;
    }
    // A database that rebalances itself keeps draining a member after the command, unless the coordinator can cancel that.
    if world.traits.rebalances_itself && !world.traits.takes_admin_calls {
        return false;
    }
    // If all other members were declared lost, no peer is left to see it or to have received its data.
    let alone = record.members.keys().all(|member| member == name);
    let seen = |so: fn(&RingMember) -> bool| alone || all_see(world, record, name, leaving.identity, so);
    let database = &report.database;
    let serves = database.phase == DatabasePhase::Serving
        && seen(|line| line.status == RingStatus::Normal && line.up == Some(true));
    // A database that waits to be started accepts no command to decommission.
    let awaits_start = database.phase == DatabasePhase::Held && !database.terminating;
    serves || (awaits_start && seen(|line| line.status.is_of_a_member()))
}

/// What the peers say about the leaver. Members whose data is lost are not waited for: they never report a ring again,
/// and cannot be replaced until this operation ends.
fn peers_view(cx: &Context<'_>, leaving: Leaving<'_>) -> PeersSay {
    let name = &leaving.leaver.name;
    let identity = leaving.identity;
    if leaving.granted && group_runs_without(cx, name, identity) {
        return PeersSay::Gone;
    }
    if removal::last_member_has_left(cx, name, &leaving.intent.operation) {
        return PeersSay::Gone;
    }
    let peers = peers_say(cx.world, cx.record, name, identity);
    if matches!(peers, PeersSay::Unsettled(_)) && survivors_see_it_left(cx, name, identity) {
        PeersSay::Gone
    } else {
        peers
    }
}

/// A group also forgets its other members that are down, so a view that lacks them is complete all the same.
fn group_runs_without(cx: &Context<'_>, name: &PilotName, identity: &DatabaseIdentity) -> bool {
    let views: Vec<&[RingMember]> = rings(cx.world, cx.record, name).map(|(_, ring)| ring).collect();
    cx.world.traits.regroups && !views.is_empty() && views.iter().all(|view| line_of(view, identity).is_none())
}

fn survivors_see_it_left(cx: &Context<'_>, name: &PilotName, identity: &DatabaseIdentity) -> bool {
    let lost = loss::all_lost_names(cx.world, cx.record);
    let mut survivors = cx.record.members.keys().filter(|other| *other != name && !lost.contains(other)).peekable();
    let sees_it_left = |other: &PilotName| {
        let ring = cx.world.live_report(other).and_then(|report| report.ring.as_deref());
        ring.and_then(|ring| line_of(ring, identity)).is_some_and(|line| line.status == RingStatus::Left)
    };
    survivors.peek().is_some() && survivors.all(sees_it_left)
}
