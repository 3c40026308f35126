//! Builds the [`StatusOverview`], and reports a wait that has lasted too long.

use super::progress::{self, Meter};
use crate::decisions::waits::Wait;
use crate::kubernetes::call::{Call, EventContent};
use crate::pilot::{Pilot, Purpose};
use policies::assess::approval::with_repairs_done;
use policies::assess::clients::write_endpoints;
use policies::operation::restart::pods_to_update;
use policies::plan::{Action, Decision, Plan, Reason, Rule, Verdict};
use policies::world::ObservedState;
use protocol::epoch::Epoch;
use protocol::id::{OperationId, PilotName};
use protocol::overview::{Notice, STALLED, StatusOverview};
use protocol::record::{Approval, Condition};
use protocol::time::Timestamp;
use std::time::Duration;

/// How long a wait may last without any progress. A start with a long commit log replay takes less.
const STALL_AFTER: Duration = Duration::from_mins(30);

/// The rules whose waits should end by themselves. The others wait for a set time, for a job or for the user.
const SHOULD_END: [Rule; 14] = [
    Rule::FoundOnce,
    Rule::OneAtATime,
    Rule::AllServing,
    Rule::SchemaAgreed,
    Rule::JoinByGrant,
    Rule::LeaveByGrant,
    Rule::UnfinishedLeave,
    Rule::PeersDecide,
    Rule::UnknownHolds,
    Rule::RollInBudget,
    Rule::PilotsInPlace,
    Rule::RacksBalanced,
    Rule::DrainFirst,
    Rule::AllocationHeld,
];

/// What a coordinator remembers between reconcile passes for its overview.
#[derive(Debug, Clone, Default)]
pub(crate) struct Review {
    desired: Option<u32>,
    write_endpoints: Option<Vec<PilotName>>,
    conditions: Vec<Notice>,
    /// Counted only in a pass that acts between two operations. Any other pass reports its operation, or why it waits.
    pods_to_update: usize,
    operation: Meter,
    job: Meter,
    backup: Meter,
    open: Option<OperationId>,
    progressed_at: Option<Timestamp>,
    announced: bool,
}

impl Pilot {
    /// The overview of a follower, or of the coordinator with this review.
    pub(super) fn overview(&self, now: Timestamp, review: Option<&Review>) -> StatusOverview {
        let rack = self.setup.rack.clone();
        let Some(review) = review else { return StatusOverview { rack, ..StatusOverview::default() } };
        let mut notices = review.conditions.clone();
        for Wait { reason, since, .. } in self.reporting.log.waits.current() {
            let condition = notices.iter().position(|notice| notice.subject.is_none() && notice.message == reason.fact);
            // Every change of the age is gossiped, so it moves in coarse steps.
            let age = now.since(*since).as_secs();
            let notice = Notice {
                subject: Some(reason.subject.clone()),
                rule: reason.rule.word().to_owned(),
                message: reason.fact.clone(),
                refused: reason.verdict == Verdict::Refuse,
                seconds: Some(age - age % if age < 60 { 5 } else { 60 }),
                ..condition.map(|index| notices.remove(index)).unwrap_or_default()
            };
            notices.push(notice);
        }
        // A rule's wait holds up no rollout.
        let is_waiting = self.reporting.log.waits.current().any(|wait| wait.reason.rule != Rule::PolicyRule);
        if review.pods_to_update > 0 && !is_waiting {
            notices.push(unfinished_rollout(review.pods_to_update));
        }
        notices.sort_by_key(|notice| (notice.approval.is_none(), notice.condition.is_none(), !notice.refused));
        let progress = review
            .operation
            .estimate
            .iter()
            .chain(&review.job.estimate)
            .chain(&review.backup.estimate)
            .cloned()
            .collect();
        let write_endpoints = review.write_endpoints.clone();
        StatusOverview { rack, desired: review.desired, write_endpoints, notices, progress }
    }

    /// Updates the overview after a reconcile pass. A plan without an action may get one that sets or clears `Stalled`.
    pub(crate) fn review(&mut self, now: Timestamp, world: &ObservedState, mut plan: Plan) -> Decision {
        let Some(leadership) = &mut self.leadership else { return Ok(plan) };
        let review = &mut leadership.review;
        let is_first_pass = review.desired.is_none();
        review.desired = Some(world.requested_size().unwrap_or_else(|| world.wanted()));
        review.write_endpoints = write_endpoints(world);
        review.pods_to_update = match (&plan.act, &plan.operation) {
            (Some(_), None) => pods_to_update(world, self.setup.rules.limits),
            (None, _) | (_, Some(_)) => 0,
        };
        let Some(facts) = &world.record else { return Ok(plan) };
        let record = &facts.record;
        review.conditions = record.conditions.iter().filter(|c| c.status).map(|c| notice(world, c)).collect();
        // Backups run beside a stalled operation, so their progress does not count below.
        review.backup.record(now, progress::of_backup(world));
        let open = record.intent.as_ref().map(|intent| intent.operation.clone());
        let changes = [
            review.operation.record(now, progress::of_operation(world)),
            review.job.record(now, leadership.job.as_ref().map(|job| progress::of_job(world, job))),
            std::mem::replace(&mut review.open, open) != review.open,
        ];
        if changes.contains(&true) && !is_first_pass {
            review.progressed_at = Some(now);
        }
        if plan.act.is_some() || world.patience {
            return Ok(plan);
        }

        // A new coordinator does not know how old a wait is, so it keeps the condition until something moves.
        let has_moved = review.progressed_at.is_some_and(|at| now.since(at) < STALL_AFTER);
        let is_blocked = !has_moved && plan.reasons.iter().any(should_end);
        review.announced &= is_blocked;
        let overdue =
            self.reporting.log.waits.current().find(|w| should_end(&w.reason) && now.since(w.since) >= STALL_AFTER);
        let mut changed;
        match (record.condition(STALLED), overdue) {
            (None, Some(wait)) if is_blocked => {
                let condition = stalled(&wait.reason);
                if !std::mem::replace(&mut review.announced, true) {
                    self.announce_stall(now, world.epoch, &condition);
                }
                changed = record.clone();
                changed.say(condition);
            }
            (Some(_), _) if !is_blocked => {
                changed = record.clone();
                changed.say_no_more(STALLED);
            }
            (Some(_) | None, _) => return Ok(plan),
        }
        changed.epoch = world.epoch;
        plan.act = Some(Action::WriteRecord(facts.object.target(world.epoch)?, Box::new(changed)));
        Ok(plan)
    }

    fn announce_stall(&mut self, now: Timestamp, epoch: Epoch, condition: &Condition) {
        let event = EventContent {
            reason: STALLED.to_owned(),
            note: condition.message.clone(),
            warning: true,
            unique: format!("{epoch}.stalled.{}", now.as_millis()),
            set: self.leadership.as_ref().and_then(|leadership| leadership.set.clone()),
        };
        self.call(now, Purpose::Tell, Call::PostEvent(event));
    }
}

fn unfinished_rollout(pods: usize) -> Notice {
    let message = match pods {
        1 => "the rollout has 1 pod left to update".to_owned(),
        _ => format!("the rollout has {pods} pods left to update"),
    };
    Notice { rule: Rule::Settle.word().to_owned(), message, ..Notice::default() }
}

fn should_end(reason: &Reason) -> bool {
    matches!(reason.verdict, Verdict::Wait | Verdict::Refuse) && SHOULD_END.contains(&reason.rule)
}

fn stalled(reason: &Reason) -> Condition {
    let minutes = STALL_AFTER.as_secs() / 60;
    Condition {
        kind: STALLED.to_owned(),
        status: true,
        reason: reason.rule.word().to_owned(),
        message: format!("{} has made no progress for over {minutes} minutes: {}", reason.subject, reason.fact),
        approval: None,
    }
}

fn notice(world: &ObservedState, condition: &Condition) -> Notice {
    let is_given = |approval: &Approval| {
        let short_form = with_repairs_done(&approval.operation);
        let claim = world.claims.values().find(|claim| claim.object.name == approval.claim);
        let given = claim.and_then(|claim| claim.approved.as_ref());
        given.is_some_and(|given| *given == approval.operation || Some(given) == short_form.as_ref())
    };
    Notice {
        condition: Some(condition.kind.clone()),
        rule: condition.reason.clone(),
        message: condition.message.clone(),
        approval: condition.approval.as_ref().map(|approval| approval.operation.clone()),
        approved: condition.approval.as_ref().is_some_and(is_given),
        ..Notice::default()
    }
}
