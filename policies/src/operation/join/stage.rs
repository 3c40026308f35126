//! The stages of an open join or replacement.

use super::{Joining, down_voter_in_the_way, old_data};
use crate::assess::availability::{not_all_serving, will_not_come_up};
use crate::assess::peers::{PeersSay, line_of, most_have_told, peers_say, peers_see_it_own_data, rings};
use crate::assess::stranger::{may_hold, owner_that_is_down, strangers};
use crate::assess::{datacenters, down, loss, regroup, size, voters};
use crate::guard::{self, Blocked, Guard};
use crate::operation::has_obeyed;
use crate::plan::Rule;
use crate::reconcile::pods;
use crate::world::{Context, PodFacts};
use protocol::command::{CommandName, OldData};
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, PilotName, Uid, Voter};
use protocol::report::Report;
use std::collections::BTreeSet;

/// Checked before every start of the new member's database.
const GUARDS: &[Guard] = &[
    |cx, _| match down_voter_in_the_way(cx) {
        Some(_) => guard::all_serving(cx.world, cx.record, None),
        None => super::begin::enough_serving(cx),
    },
    |cx, _| guard::datacenters_are_listed(cx),
    |cx, _| guard::other_datacenters_are_steady(cx),
    // The template may have changed since the operation was opened.
    guard::version_fits,
    |cx, _| guard::wait_if(Rule::RetiredStaysOut, voters::retired_member_is_listed(cx.world, cx.record)),
    |cx, _| guard::wait_on(cx.world.database_rules().start_objection(cx.world)),
];

/// Where a join stands, in order of precedence.
pub(super) enum Stage<'a> {
    /// The peers see it up and normal, or have elected it. If its pilot is unreachable or terminating, it could be one voter too many, so it
    /// gets its vote later.
    Joined { identity: DatabaseIdentity, votes: bool },
    /// It was scaled in, its pod is gone, and no peer sees it.
    ScaledInOutsideRing,
    /// It came to own data as its pod was scaled in. It is a member without a pod, and has to be decommissioned.
    ScaledInOwningData(DatabaseIdentity),
    /// The PVC of a replacement was recreated, and no peer sees the earlier attempt.
    ReplacementHasNewPvc { claim: &'a Uid, replaces: &'a DatabaseIdentity },
    /// The same for a plain join.
    JoinHasNewPvc,
    /// Its pilot does not report from the operation's PVC.
    Unreachable,
    /// Its node has been silent for `replace.after`. The database may list it already, with this host ID.
    Dead(Option<DatabaseIdentity>),
    /// Its database exited after it came to own data, but before that was recorded.
    ExitedOwningData { identity: DatabaseIdentity, volume_is_empty: bool },
    /// It has copied the data, and is stale or has diverged since. As a member it gets the remedy for that.
    KeptOutOfGroup(&'a DatabaseIdentity),
    /// The stale member that it replaces is out of the cluster, and still runs in its pod.
    StaleMemberRuns(&'a Report),
    /// Its database is running, or its pilot does not request a start.
    Bootstrapping { report: &'a Report, identity: Option<DatabaseIdentity> },
    /// It is to be withdrawn, but a command to start may still be in flight.
    Withdrawing(Withdrawal),
    /// It has not begun, and gives way.
    Withdrawn { withdrawal: Withdrawal, volume_is_empty: bool },
    /// A guard fails, or the data on its volume may be a member's.
    Blocked(Blocked),
    /// Its pod is recreated from the current template first.
    PodOutdated(&'a PodFacts),
    /// Its database may start.
    Ready { report: &'a Report, move_aside: Option<OldData> },
}

/// Why a join that has not begun gives way.
pub(super) struct Withdrawal {
    pub(super) rule: Rule,
    pub(super) fact: String,
}

/// The ring members that are not recorded. The joiner is one of them once it has begun.
type Unrecorded = BTreeSet<(DatabaseIdentity, RingStatus)>;

pub(super) fn stage<'a>(cx: &Context<'a>, joining: Joining<'a>) -> Stage<'a> {
    let Context { world, record, .. } = *cx;
    let Joining { joiner, .. } = joining;
    let report = world.live_report(&joiner.name).filter(|report| report.about.claim.as_ref() == Some(&joiner.claim));
    let unrecorded = strangers(world, record);
    let identity = host_id(cx, joiner, report, &unrecorded);
    if let Some(identity) = &identity
        && (peers_say(world, record, &joiner.name, identity) == PeersSay::Normal || leads_the_group(cx, identity))
    {
        let pod_stays = world.pods.get(&joiner.name).is_some_and(|pod| !pod.terminating);
        return Stage::Joined { identity: identity.clone(), votes: report.is_some() && pod_stays };
    }
    let Some(report) = report else { return without_report(cx, joining, &unrecorded) };
    let volume_is_empty = report.database.volume == Some(VolumeState::Empty);
    if let Some(identity) = owned_before_exit(cx, joining, report) {
        return Stage::ExitedOwningData { identity, volume_is_empty };
    }
    if let Some(identity) = kept_out_of_group(cx, &joiner.name, report) {
        return Stage::KeptOutOfGroup(identity);
    }
    if stale_member_runs(cx, joining, report) {
        return Stage::StaleMemberRuns(report);
    }
    if report.database.phase == DatabasePhase::Serving || !report.database.wants_start {
        return Stage::Bootstrapping { report, identity };
    }
    if can_be_withdrawn(cx, joining, report, &unrecorded)
        && let Some(withdrawal) = reason_to_withdraw(cx, &joiner.name, report)
    {
        let command_in_flight = world.patience || world.told_to_join.contains(&joiner.name);
        return if command_in_flight {
            Stage::Withdrawing(withdrawal)
        } else {
            Stage::Withdrawn { withdrawal, volume_is_empty }
        };
    }
    if let Err(blocked) = guard::check(cx, &joiner.name, GUARDS) {
        return Stage::Blocked(blocked);
    }
    if let Some(pod) = pods::outdated_before_bootstrap(cx, &joiner.name) {
        return Stage::PodOutdated(pod);
    }
    match old_data::of_a_joiner(world, record, joining, report, unrecorded) {
        Ok(move_aside) => Stage::Ready { report, move_aside },
        Err(why) => Stage::Blocked(Blocked::wait(Rule::UnknownDataStays, why)),
    }
}

/// A joiner that is the only full member of the group has no peer to confirm it, and admits no clients until it is recorded.
/// The same holds for one that the group has made its primary.
fn leads_the_group(cx: &Context<'_>, identity: &DatabaseIdentity) -> bool {
    if !cx.world.traits.regroups {
        return false;
    }
    let Some(group) = regroup::running_group(cx.world, cx.record) else { return false };
    // A regroup has gone on without it.
    if group.generation < cx.record.regroup.generation {
        return false;
    }
    let participants = regroup::participants(cx.world, cx.record);
    let Some(joiner) = participants.iter().find(|member| member.is_new && member.identity == identity) else {
        return false;
    };
    let Some(ring) = cx.world.live_report(joiner.name).and_then(|report| report.ring.as_deref()) else { return false };
    let is_alone = ring.iter().all(|line| line.identity == *identity || line.status != RingStatus::Normal);
    joiner.report.active() == Some(group) && (is_alone || cx.world.is_leader(joiner.name))
}

fn kept_out_of_group<'a>(cx: &Context<'_>, name: &PilotName, report: &'a Report) -> Option<&'a DatabaseIdentity> {
    let admin = cx.world.admin(name)?;
    if admin.group.is_none() || !(admin.stale || admin.diverged.is_some()) {
        return None;
    }
    report.database.identity.as_ref().filter(|identity| !cx.record.retired.contains_key(*identity))
}

/// A stale member keeps its vote until the database has removed it, so it is stopped only then, or if it does not answer.
fn stale_member_runs(cx: &Context<'_>, joining: Joining<'_>, report: &Report) -> bool {
    let phase = report.database.phase;
    let is_replaced = joining.replaces.is_some() && joining.replaces == report.database.identity.as_ref();
    // A group has forgotten its stale member already.
    let is_out = (cx.world.traits.regroups && !phase.is_down())
        || matches!(phase, DatabasePhase::Left | DatabasePhase::Unresponsive)
        || will_not_come_up(Some(phase));
    cx.world.traits.resyncs
        && is_replaced
        && is_out
        && !has_obeyed(report, joining.operation, CommandName::EndAfterLeave)
        && !has_obeyed(report, joining.operation, CommandName::Join)
}

fn without_report<'a>(cx: &Context<'a>, joining: Joining<'a>, unrecorded: &Unrecorded) -> Stage<'a> {
    let Context { world, record, .. } = *cx;
    let Joining { joiner, replaces, .. } = joining;
    let lost = loss::all_lost_names(world, record);
    let outside_ring = unrecorded.is_empty() && most_have_told(world, record, &lost);
    let scaled_in = replaces.is_none()
        && world.pod_that_ran(&joiner.name).is_none()
        && size::wanted(cx).exclude(world, &joiner.name);
    if scaled_in && outside_ring {
        return Stage::ScaledInOutsideRing;
    }
    if scaled_in
        && datacenters::unlisted(world).is_none()
        && let Some((identity, _)) = only(unrecorded)
        && peers_see_it_own_data(world, record, identity, &lost)
    {
        return Stage::ScaledInOwningData(identity.clone());
    }
    let new_claim = world.claims.get(&joiner.name).map(|claim| &claim.object.uid).filter(|uid| **uid != joiner.claim);
    match (new_claim, replaces) {
        (Some(claim), Some(replaces)) if outside_ring => Stage::ReplacementHasNewPvc { claim, replaces },
        (Some(_), None) if outside_ring => Stage::JoinHasNewPvc,
        (Some(_) | None, None) if stays_down(cx, &joiner.name, unrecorded) => {
            Stage::Dead(only(unrecorded).map(|(identity, _)| identity.clone()))
        }
        (Some(_) | None, _) => Stage::Unreachable,
    }
}

/// Whether the pilots and the database have seen this joiner down for `replace.after`, beside a majority that has all data.
fn stays_down(cx: &Context<'_>, name: &PilotName, unrecorded: &Unrecorded) -> bool {
    let Context { world, record, .. } = *cx;
    let Some(delay) = world.policy.replace.delay() else { return false };
    if down::downtime(world, name) < Some(delay) || world.patience || !down::majority_has_all_data(world, record) {
        return false;
    }
    let Some((identity, _)) = only(unrecorded) else { return unrecorded.is_empty() };
    let may_be_another = record.abandoned.keys().any(|other| other != name);
    let mut lines = rings(world, record, name).filter_map(|(_, ring)| line_of(ring, identity));
    !may_be_another && lines.all(|line| line.up != Some(true))
}

/// The joiner's host ID. A database may not report it before it serves, so the only unrecorded full member of the ring
/// is taken to be the joiner, unless it could be another.
fn host_id(
    cx: &Context<'_>,
    joiner: &Voter,
    report: Option<&Report>,
    unrecorded: &Unrecorded,
) -> Option<DatabaseIdentity> {
    let record = cx.record;
    if let Some(reported) = report.and_then(|report| report.database.identity.as_ref())
        && !record.retired.contains_key(reported)
    {
        return Some(reported.clone());
    }
    // Another member may have finished an abandoned join. Recording it under this name would declare its data lost.
    let may_be_another = report.is_some_and(|report| report.database.phase.is_down())
        || record.abandoned.keys().any(|name| *name != joiner.name)
        || datacenters::unlisted(cx.world).is_some();
    match only(unrecorded) {
        Some((identity, RingStatus::Normal)) if !may_be_another => Some(identity.clone()),
        Some(_) | None => None,
    }
}

fn only(unrecorded: &Unrecorded) -> Option<&(DatabaseIdentity, RingStatus)> {
    if unrecorded.len() == 1 { unrecorded.first() } else { None }
}

/// The host ID under which the joiner came to own data before its database exited.
///
/// It is then a member: it restarts on its data even while others are down, or is replaced if the data is lost. A second
/// bootstrap would get a new host ID and leave this one in the ring indefinitely.
fn owned_before_exit(cx: &Context<'_>, joining: Joining<'_>, report: &Report) -> Option<DatabaseIdentity> {
    let volume = report.database.volume.as_ref().filter(|_| report.database.wants_start)?;
    let identity = owner_that_is_down(cx.world, cx.record)?;
    let may_be_elsewhere = || {
        let mut others = cx.record.abandoned.iter().filter(|(name, _)| **name != joining.joiner.name);
        others.any(|(name, claim)| may_hold(cx.world, name, claim, &identity))
    };
    let is_its_own = match volume {
        VolumeState::Holds(found) => *found == identity,
        VolumeState::Empty => !may_be_elsewhere(),
        // The database exited before it reported its host ID.
        VolumeState::Begun(operation) => operation == joining.operation && !may_be_elsewhere(),
        VolumeState::HoldsUnknown | VolumeState::Unreadable => false,
    };
    is_its_own.then_some(identity)
}

/// Whether this is a plain join that has certainly left no trace in the ring.
fn can_be_withdrawn(cx: &Context<'_>, joining: Joining<'_>, report: &Report, unrecorded: &Unrecorded) -> bool {
    if !unrecorded.is_empty() || joining.replaces.is_some() {
        return false;
    }
    match &report.database.volume {
        Some(VolumeState::Empty | VolumeState::Holds(_)) => true,
        // It may own data by now, so enough peers must have reported their ring.
        Some(VolumeState::Begun(_)) => most_have_told(cx.world, cx.record, &loss::all_lost_names(cx.world, cx.record)),
        Some(VolumeState::HoldsUnknown | VolumeState::Unreadable) | None => false,
    }
}

/// A join gives way if it is no longer wanted, or waits for something that needs an operation of its own.
fn reason_to_withdraw(cx: &Context<'_>, name: &PilotName, report: &Report) -> Option<Withdrawal> {
    let Context { world, record, .. } = *cx;
    let postponed =
        |rule, why: String| Some(Withdrawal { rule, fact: format!("the join of {name} is postponed: {why}") });
    if let Err(blocked) = guard::one_release_line(cx).and_then(|()| guard::image_matches_members(cx, report)) {
        return postponed(blocked.rule, blocked.why);
    }
    if size::wanted(cx).exclude(world, name) {
        let fact = format!("the join of {name} is cancelled: it was scaled in before it began to bootstrap");
        return Some(Withdrawal { rule: Rule::JoinByGrant, fact });
    }
    if let Some(lost) = record.given_up.keys().next() {
        return postponed(Rule::JoinByGrant, format!("{lost} must be replaced first"));
    }
    if let Some(down) = down_voter_in_the_way(cx) {
        return postponed(Rule::AllServing, format!("the database accepts no new member while {down} is down"));
    }
    if let Some(why) = datacenters::reason_to_postpone(world) {
        return postponed(Rule::OneAtATime, why);
    }
    if let Some(why) = loss::undecided(world, record)
        && not_all_serving(world, record, None).is_some()
    {
        return postponed(Rule::JoinByGrant, why);
    }
    None
}
