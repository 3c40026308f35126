//! Picks the next pod to join, and opens its operation.

use super::{down_voter_in_the_way, old_data};
use crate::assess::activity::Activity;
use crate::assess::peers::{PeersSay, peers_say, phase_word};
use crate::assess::planned_loss::{self, Step};
use crate::assess::size::{self, PoolSizes};
use crate::assess::stranger::strangers;
use crate::assess::{down, racks, regroup, rollout, spares, voters};
use crate::guard::{self, Blocked, Check, defer_if, wait_if};
use crate::operation::has_obeyed;
use crate::plan::record::{record_refusal, refusal_is_recorded, with_voter, without_voter};
use crate::plan::{Action, Decision, Plan, Rule, Verdict};
use crate::reconcile::{expansion, members, pods};
use crate::world::{Context, ObservedState, PodFacts, SetFacts, Size};
use humantime::format_duration;
use protocol::command::{CommandKind, CommandName, OldData};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use protocol::record::spares::vacancies;
use protocol::record::{ClusterState, MemberRecord, OperationKind};
use protocol::report::Report;

/// A pod that requests to join.
struct Candidate<'a> {
    name: &'a PilotName,
    report: &'a Report,
    wanted: &'a PoolSizes<'a>,
}

/// Checked before a join is opened.
const GUARDS: &[fn(&Context<'_>, &Candidate<'_>) -> Check] = &[
    |cx, _| guard::one_release_line(cx),
    |cx, candidate| guard::image_matches_members(cx, candidate.report),
    smaller_racks_have_grown,
    copy_is_complete,
    |cx, _| guard::old_commands_expired(cx),
    has_settled,
    |cx, _| enough_serving(cx),
    |cx, _| defer_if(Rule::JoinByGrant, regroup::why_no_join(cx.world, cx.record)),
    |cx, _| guard::schema_agreed(cx.world, cx.record, None),
    |cx, _| ring_is_recorded(cx),
    |cx, candidate| old_data_is_not_needed(cx, candidate.name),
    |cx, _| guard::membership_may_change(cx),
    |cx, _| guard::member_change_admitted(cx, Activity::Join),
    |cx, candidate| wait_if(Rule::VolumesGrow, expansion::due_before_join(cx.world, candidate.name)),
];

/// Where a pod that is not a member stands.
enum Admission<'a> {
    /// Something about this pod keeps it from joining. The next pod is considered.
    Skipped(Blocked),
    /// Its join was abandoned but succeeded unobserved. Whatever owns data is a member.
    OwnsData { claim: &'a Uid, identity: &'a DatabaseIdentity },
    /// It was decommissioned while its pilot was unreachable, and must stop before it can join again.
    RunsAfterDecommission { report: &'a Report, operation: &'a OperationId },
    /// Its pod only exists until members with higher ordinals have left.
    NotWanted,
    /// Nothing runs in it yet, and its old template may be one that does not work.
    PodOutdated(&'a PodFacts),
    /// It waits until all members run its release line.
    AwaitsRollout(Blocked),
    /// No pod may join now.
    ClusterNotReady(Blocked),
    /// The database accepts it only once this member, which stays down, is retired.
    NeedsRetirementOf(&'a PilotName),
    /// Its join can be opened.
    Ready { claim: &'a Uid, move_aside: Option<OldData> },
}

/// Opens a join for the first pod that may join, and explains why the pods before it may not.
pub(crate) fn begin(cx: &Context<'_>, mut plan: Plan) -> Decision {
    let declared = cx.world.declared();
    if let Some(name) = voter_that_never_joined(cx, &declared) {
        let fact = format!("{name} was scaled in before it joined: it is no longer a voting member");
        return cx.write(plan, |record| without_voter(record, name), Rule::OneAtATime, fact);
    }
    let wanted = size::wanted(cx);
    let vacancies = vacancies(cx.record);
    for name in &declared {
        if let Some(member) = cx.record.members.get(name) {
            if let Some(plan) = members::record_new_pvc(cx, &plan, name, member)? {
                return Ok(plan);
            }
            note_volume_problems(&mut plan, cx.world, name, member);
            continue;
        }
        // A condition reports it, and it may last for weeks.
        if vacancies.contains_key(name) && down::cause(cx.world, name).is_some() {
            continue;
        }
        match admission(cx, &wanted, name) {
            Admission::Skipped(blocked) => plan = blocked.explain(plan, name),
            Admission::OwnsData { claim, identity } => {
                let change = |record: &mut ClusterState| {
                    record
                        .members
                        .insert(name.clone(), MemberRecord { claim: claim.clone(), identity: identity.clone() });
                    with_voter(record, &Voter { name: name.clone(), claim: claim.clone() });
                };
                let fact = format!(
                    "{name} is serving with host ID {identity} and owns data in the cluster: it is recorded as a member"
                );
                return cx.write(plan, change, Rule::PeersDecide, fact);
            }
            Admission::RunsAfterDecommission { report, operation } => {
                let fact = "it was decommissioned and is needed again: stopping its old process";
                return Ok(plan.order((name, report), operation, CommandKind::EndAfterLeave, Rule::PeersDecide, fact));
            }
            Admission::NotWanted => {}
            Admission::PodOutdated(pod) => return pods::recreate(plan, cx.world, name, pod),
            Admission::AwaitsRollout(blocked) => match blocks_rollout(cx, name) {
                Some((set, size)) => return undo_scale_out(cx, plan, name, set, size, &blocked.why),
                None => plan = blocked.explain(plan, name),
            },
            Admission::ClusterNotReady(blocked) => return Ok(blocked.explain(plan, name)),
            Admission::NeedsRetirementOf(down) => {
                return cx.retire(plan, down, &format!("the database accepts {name} only without it"));
            }
            Admission::Ready { claim, move_aside } => {
                let joiner = Voter { name: name.clone(), claim: claim.clone() };
                let fact = format!("{name} begins to join: the cluster should have {} members", wanted.sum());
                return cx.open_operation(plan, OperationKind::Join { joiner, move_aside }, Rule::JoinByGrant, fact);
            }
        }
    }
    Ok(plan)
}

fn admission<'a>(cx: &Context<'a>, wanted: &PoolSizes<'_>, name: &PilotName) -> Admission<'a> {
    let Context { world, record, limits, .. } = *cx;
    let (report, claim) = match current_report(world, name) {
        Ok(found) => found,
        Err(blocked) => return Admission::Skipped(blocked),
    };
    if let Some(identity) = unrecorded_host_id(cx, name, report) {
        return Admission::OwnsData { claim, identity };
    }
    if let Some(operation) = unfinished_decommission(record, report) {
        return Admission::RunsAfterDecommission { report, operation };
    }
    if !report.database.wants_start {
        let phase = report.database.phase;
        let why = match report.database.streaming {
            Some(_) if phase.is_down() => "it is downloading the restored data".to_owned(),
            Some(_) | None => format!("it is {} and has not requested to join", phase_word(phase)),
        };
        return Admission::Skipped(Blocked::defer(Rule::JoinByGrant, why));
    }
    if wanted.exclude(world, name) {
        return Admission::NotWanted;
    }
    let move_aside = match old_data::of_who_asks(world, record, report, claim) {
        Ok(move_aside) => move_aside,
        Err(blocked) => return Admission::Skipped(blocked),
    };
    if let Some(why) = spares::lacks_room(world, record, name) {
        return Admission::Skipped(Blocked::defer(Rule::UnknownDataStays, why));
    }
    // A spare and the member that it stands in for count as one.
    let members = u32::try_from(record.members.len().saturating_sub(record.spares.0.len())).unwrap_or(u32::MAX);
    // Members can join out of order. If the cluster can spare none, the one beyond the size can leave only after this join.
    let is_smallest = size::least(cx).is_some_and(|(_, least)| members == least);
    let relieves_leaver = is_smallest && size::beyond(world, record, wanted).is_some();
    if members >= limits.max && !relieves_leaver {
        let why = format!("it is blocked from starting: the policy allows at most {} members", limits.max);
        return Admission::Skipped(Blocked::refuse(Rule::Bounds, why));
    }
    if !world.set.rolls_itself
        && let Some(pod) = pods::recreatable(world, name)
    {
        return Admission::PodOutdated(pod);
    }
    match guard::check(cx, &Candidate { name, report, wanted }, GUARDS) {
        Ok(()) => match down_voter_in_the_way(cx) {
            Some(down) => retire_first(cx, down),
            None => Admission::Ready { claim, move_aside },
        },
        Err(blocked) if blocked.rule == Rule::OneVersion => Admission::AwaitsRollout(blocked),
        // The unrecorded ring member may be one of the next pods, which is then recorded.
        Err(blocked) if blocked.rule == Rule::OneAtATime => Admission::Skipped(blocked),
        Err(blocked) if blocked.keeps_its_turn() => Admission::ClusterNotReady(blocked),
        Err(blocked) => Admission::Skipped(blocked),
    }
}

/// The PVC of a spare that is ready to take over a member's tokens.
pub(crate) fn claim_for_takeover<'a>(cx: &Context<'a>, name: &PilotName) -> Result<&'a Uid, Blocked> {
    let (report, claim) = current_report(cx.world, name)?;
    if !report.database.wants_start {
        let why = format!("it is {} and has not requested to join", phase_word(report.database.phase));
        return Err(Blocked::wait(Rule::JoinByGrant, why));
    }
    match old_data::of_who_asks(cx.world, cx.record, report, claim)? {
        None | Some(OldData::Of(_)) => Ok(claim),
        Some(OldData::BegunUnder(_)) => {
            let why = "its volume holds the data of a join that was given up: delete its PVC and its pod";
            Err(Blocked::wait(Rule::UnknownDataStays, why))
        }
    }
}

/// A retired member needs a new copy of the data when it returns, so it gets as much time as before a spare.
fn retire_first<'a>(cx: &Context<'a>, down: &'a PilotName) -> Admission<'a> {
    let Context { world, record, .. } = *cx;
    let patience = down::patience(world);
    let when = if down::template_is_suspect(world, record, down) {
        "its pod template may be the cause, so fix or revert that".to_owned()
    } else if down::settings_are_unproven(world, down) {
        "read its log, and run `pilot replace` if its data is damaged".to_owned()
    } else if down::downtime(world, down) < Some(patience) && !record.spares.0.contains_key(down) {
        format!("it is retired once it has been down for {}", format_duration(patience))
    } else {
        return Admission::NeedsRetirementOf(down);
    };
    let why = format!("the database accepts no new member while {down} is down: {when}");
    Admission::Skipped(Blocked::defer(Rule::AllServing, why))
}

/// After a restore or a recovery, the cluster lacks the redundancy that it had, so its members return without a pause.
fn has_settled(cx: &Context<'_>, candidate: &Candidate<'_>) -> Check {
    if let Some(VolumeState::Holds(identity)) = &candidate.report.database.volume
        && let Some(retirement) = cx.record.retired.get(identity)
        && retirement.operation.purpose().is_reseed()
    {
        return Ok(());
    }
    guard::settled(cx, cx.limits.settle)
}

fn copy_is_complete(cx: &Context<'_>, candidate: &Candidate<'_>) -> Check {
    let loss = planned_loss::of_step(cx, Step::Join(candidate.name));
    defer_if(Rule::ClusterHealth, loss.map(|loss| format!("its copy of the data {loss}")))
}

/// A spare does not wait for its member, even if only that member has some of the data.
pub(super) fn enough_serving(cx: &Context<'_>) -> Check {
    let Context { world, record, .. } = *cx;
    if !spares::some_data_is_unavailable(world, record) {
        return guard::enough_serving(world, record, None);
    }
    let covered = &record.spares;
    let mut rest = record.clone();
    rest.members.retain(|name, _| !covered.0.contains_key(name) || down::downtime(world, name).is_none());
    guard::all_serving(world, &rest, None)
}

/// A member that was retired while it was down may have the only copy of data that the others have lost since.
fn old_data_is_not_needed(cx: &Context<'_>, name: &PilotName) -> Check {
    if spares::take_over(cx.world) {
        return defer_if(Rule::RetiredStaysOut, voters::retired_member_is_listed(cx.world, cx.record));
    }
    if cx.world.available() == Some(true) || !vacancies(cx.record).contains_key(name) {
        return Ok(());
    }
    let why = format!("its old data stays in place while {}", cx.world.traits.terms.unavailable);
    Err(Blocked::defer(Rule::UnknownDataStays, why))
}

/// The report and PVC of a pod that stays, if its pilot and the API agree on the PVC.
fn current_report<'a>(world: &'a ObservedState, name: &PilotName) -> Result<(&'a Report, &'a Uid), Blocked> {
    let Some(report) = world.live_report(name) else {
        let why = match world.pods.get(name).and_then(|pod| pod.stuck.as_ref()) {
            Some(cause) => format!("its pilot has not reported: {cause}"),
            None => "its pilot has not reported".to_owned(),
        };
        return Err(Blocked::defer(Rule::JoinByGrant, why));
    };
    let current = world.claims.get(name).filter(|claim| !claim.terminating).map(|claim| &claim.object.uid);
    let Some(claim) = current.filter(|claim| report.about.claim.as_ref() == Some(*claim)) else {
        return Err(Blocked::defer(Rule::UnknownHolds, "its pilot has not reported the pod's current PVC yet"));
    };
    if world.pods.get(name).is_some_and(|pod| pod.terminating) {
        return Err(Blocked::defer(Rule::JoinByGrant, "its pod is terminating"));
    }
    Ok((report, claim))
}

fn smaller_racks_have_grown(cx: &Context<'_>, candidate: &Candidate<'_>) -> Check {
    defer_if(Rule::RacksBalanced, racks::is_ahead(cx.world, cx.record, candidate.wanted, candidate.name))
}

fn ring_is_recorded(cx: &Context<'_>) -> Check {
    guard::datacenters_are_listed(cx)?;
    let Some((identity, _)) = strangers(cx.world, cx.record).into_iter().next() else { return Ok(()) };
    Err(Blocked::wait(
        Rule::OneAtATime,
        format!("the cluster contains host ID {identity}, which is not a recorded member"),
    ))
}

fn voter_that_never_joined<'a>(cx: &Context<'a>, declared: &[PilotName]) -> Option<&'a PilotName> {
    let mut voters = cx.record.roster.iter().map(|voter| &voter.name);
    voters.find(|name| {
        !cx.record.members.contains_key(*name) && !declared.contains(name) && !cx.world.pods.contains_key(*name)
    })
}

/// Reports a member whose PVC is being deleted, or whose volume holds another host ID's data.
fn note_volume_problems(plan: &mut Plan, world: &ObservedState, name: &PilotName, member: &MemberRecord) {
    let Some(report) = world.live_report(name) else { return };
    if let Some(why) = rollout::disk_would_go(world, name) {
        plan.note(Verdict::Refuse, name, Rule::UnknownDataStays, why);
    }
    if report.database.wants_start
        && let Some(VolumeState::Holds(found)) = &report.database.volume
        && *found != member.identity
    {
        let why =
            format!("its volume holds the data of host ID {found}, but its recorded host ID is {}", member.identity);
        plan.note(Verdict::Refuse, name, Rule::UnknownDataStays, why);
    }
}

/// The host ID that this pod serves with, if its peers see it as a full member of this cluster.
fn unrecorded_host_id<'a>(cx: &Context<'_>, name: &PilotName, report: &'a Report) -> Option<&'a DatabaseIdentity> {
    let Context { world, record, .. } = *cx;
    let phase = report.database.phase;
    // In a replication group, a joiner serves only once it is recorded.
    let awaits_record = world.traits.regroups && phase == DatabasePhase::Joining;
    if phase != DatabasePhase::Serving && !awaits_record {
        return None;
    }
    let identity = report.database.identity.as_ref()?;
    // A copy of another member's volume reports that member's host ID.
    let is_known =
        record.retired.contains_key(identity) || record.members.values().any(|member| member.identity == *identity);
    let is_ours = report.about.cluster.as_ref() == Some(&record.cluster);
    (is_ours && !is_known && peers_say(world, record, name, identity) == PeersSay::Normal).then_some(identity)
}

/// The decommission after which this database was never told to stop.
fn unfinished_decommission<'a>(record: &'a ClusterState, report: &Report) -> Option<&'a OperationId> {
    let operation = &record.retired.get(report.database.identity.as_ref()?)?.operation;
    let still_runs =
        report.database.phase == DatabasePhase::Left && !has_obeyed(report, operation, CommandName::EndAfterLeave);
    still_runs.then_some(operation)
}

/// The StatefulSet and the replica count to go back to, if this waiting pod may be what blocks the rollout.
///
/// The pod is not ready, so it can use up the PodDisruptionBudget. The rollout and the join would then wait for each other.
fn blocks_rollout<'a>(cx: &Context<'a>, name: &PilotName) -> Option<(&'a SetFacts, u32)> {
    let set = cx.world.set_of(name)?;
    let size = set.including(cx.record.members.keys());
    let would_be_removed = set.would_be_beyond(size, name.ordinal()?);
    let may_scale = !cx.world.sizes_refused.contains_key(&set.object.uid);
    (would_be_removed && may_scale && !cx.world.evictions_refused.is_empty()).then_some((set, size))
}

/// Records the refusal, then resets the replica count. The user scales out again after the rollout.
fn undo_scale_out(cx: &Context<'_>, plan: Plan, name: &PilotName, set: &SetFacts, size: u32, why: &str) -> Decision {
    let message = format!(
        "{name} cannot join yet and would block the rollout through a PodDisruptionBudget: {why}; scale out again after the rollout"
    );
    if !refusal_is_recorded(cx.record, &message) {
        let change = |record: &mut ClusterState| record_refusal(record, Rule::OneVersion, &message);
        return cx.write(plan, change, Rule::OneVersion, message.clone());
    }
    let act = Action::Scale(
        set.object.target(cx.world.epoch)?,
        Size { now: size, wanted: size.min(size::held_by(cx.record, set)) },
    );
    Ok(plan.act(act, name, Rule::OneVersion, format!("{message}; the replica count is reset to {size}")))
}
