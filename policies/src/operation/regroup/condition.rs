//! The `GroupDown` condition: why the pilots cannot start the group, and what the user can approve.

use super::choice::{self, Candidate};
use super::{Next, RULE};
use crate::assess::approval::APPROVE;
use crate::assess::departures::awaits_only_expected;
use crate::assess::loss::{self, Lost};
use crate::assess::regroup::{Attendance, Waiver};
use crate::plan::condition::GROUP_DOWN;
use crate::plan::{Plan, Rule, Verdict};
use crate::world::Context;
use protocol::id::Voter;
use protocol::record::{Approval, ClusterState, Condition};

/// Names the members that the group waits for. Members that are only starting raise no condition.
pub(super) fn report_missing<L>(cx: &Context<'_, L>, plan: &mut Plan, attendance: &Attendance<'_>) -> Next {
    let Context { world, record, .. } = *cx;
    let locked_out = attendance.locked_out(world);
    if !locked_out.is_empty() {
        let message = format!(
            "no replication group can be started while the database refuses the pilot's login on {}, where a group may still \
             be running. If this lasts, delete those pods one at a time, and keep their PVCs: a start restores the accounts",
            locked_out.join(" and ")
        );
        return set(cx, plan, message, None);
    }
    let Some(Waiver { operation, claim }) = attendance.waiver(world, record) else { return Ok(None) };
    let reasons = attendance.missing.iter().map(|member| member.why.as_str()).collect::<Vec<_>>().join(", and ");
    let is_reported = record.condition(GROUP_DOWN.name).is_some() && !start_has_failed(record);
    if awaits_only_expected(record, attendance) && !is_reported {
        plan.note(
            Verdict::Wait,
            &world.set.object.name,
            RULE,
            format!("the group starts once the members that were in it have reported: {reasons}"),
        );
        return Ok(None);
    }
    let names = attendance.missing_names(" and ");
    let mut problem = format!(
        "no replication group is running, and {reasons}. A missing member may have the only copy of acknowledged writes. If \
         all return with their data, the group starts by itself and nothing is lost"
    );
    let torn = attendance.present.iter().filter(|member| member.report.torn_log);
    let torn = torn.map(|member| member.name.as_str()).collect::<Vec<_>>().join(" and ");
    if !torn.is_empty() {
        problem = format!(
            "{problem}. The relay log is torn on {torn}, as after a power cut, so the last writes that arrived there \
             cannot be read"
        );
    }
    if !can_act_on_approval(cx) {
        let message = format!(
            "{problem}. Too few pilots are reachable to go on without {names}: run `pilot replace` for each member that will \
             not return, and then `pilot approve`"
        );
        return set(cx, plan, message, None);
    }
    let claim = claim.object.name.clone();
    let message = format!(
        "{problem}. To start without {names} and lose such writes, make sure that no database of theirs is serving, then run \
         `pilot approve {operation}`, or annotate PVC {claim} with {APPROVE}={operation} yourself."
    );
    set(cx, plan, message, Some(Approval { operation, claim }))
}

/// Reports that each choice loses transactions, and proposes the first candidate.
pub(super) fn report_fork(cx: &Context<'_>, plan: &mut Plan, candidates: &[Candidate<'_>]) -> Next {
    let Some(best) = candidates.first() else { return Ok(None) };
    let Some(claim) = cx.world.claims.get(best.name).map(|claim| claim.object.name.clone()) else { return Ok(None) };
    let mut sizes = Vec::new();
    let mut ahead = Vec::new();
    for candidate in candidates {
        sizes.push(format!("{} has {}", candidate.name, candidate.holdings.size));
        if best.holdings.covers(candidate.holdings) != Some(true) {
            ahead.push(candidate.name.as_str());
        }
    }
    let operation = choice::approval(cx.record, best.name);
    let message = format!(
        "no replication group is running, and no member has all transactions ({sizes}). Starting from {best} leaves out some \
         that are on {ahead}, whose data is then kept outside the group. To do that, run `pilot approve {operation}`, or \
         annotate PVC {claim} with {APPROVE}={operation} yourself. To start from another member, annotate its PVC instead, \
         with its name in place of {best}.",
        sizes = sizes.join(", "),
        best = best.name,
        ahead = ahead.join(" and "),
    );
    set(cx, plan, message, Some(Approval { operation, claim }))
}

/// Reports the database's error, if the start of this generation has failed. The condition stays until a group runs.
pub(super) fn report_failed_start(record: &mut ClusterState, generation: u32, attendance: &Attendance<'_>) {
    let mut tried = attendance.present.iter().filter(|member| member.last_generation() == generation);
    let Some((name, error)) = tried.find_map(|member| Some((member.name, member.report.failure.as_ref()?))) else {
        return;
    };
    let message = format!(
        "no replication group is running, because {name} has failed to start one: {error}. The members that have all \
         transactions keep trying in turn. If this lasts, check the database's log on {name}"
    );
    let reason = RULE.word().to_owned();
    record.say(Condition { kind: GROUP_DOWN.name.to_owned(), status: true, reason, message, approval: None });
}

/// Whether the condition is the one of [`report_failed_start`].
pub(super) fn start_has_failed(record: &ClusterState) -> bool {
    record.condition(GROUP_DOWN.name).is_some_and(|condition| condition.reason == RULE.word())
}

/// Clears the condition if it waits for members or for an approval.
pub(super) fn withdraw_request(record: &mut ClusterState) {
    if !start_has_failed(record) {
        GROUP_DOWN.withdraw(record);
    }
}

/// Whether a coordinator would have a majority once the members that have lost their PVCs no longer count.
fn can_act_on_approval<L>(cx: &Context<'_, L>) -> bool {
    let Context { world, record, .. } = *cx;
    let lost: Vec<Lost<'_>> = loss::all_lost(world, record).collect();
    let remaining: Vec<&Voter> = loss::left_to_decide(record, &lost).collect();
    let electorate = if loss::can_decide(record, &lost) { record.roster.len() } else { remaining.len() };
    remaining.iter().filter(|voter| world.live_report(&voter.name).is_some()).count() * 2 > electorate
}

/// Writes the condition, or only notes the refusal if it is already recorded.
fn set<L>(cx: &Context<'_, L>, plan: &mut Plan, message: String, approval: Option<Approval>) -> Next {
    let written = cx.update_condition(plan, GROUP_DOWN, Some(message.clone()), approval)?;
    if written.is_none() {
        plan.note(Verdict::Refuse, &cx.world.set.object.name, Rule::ReplaceByApproval, message);
    }
    Ok(written)
}
