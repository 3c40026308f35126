//! The decision of one reconcile pass: update the voters and job assignments, choose a plan, and start on it.

use super::leadership::{Leadership, Seen, Step};
use crate::pilot::{Pilot, Purpose, Setup};
use policies::assess::approval::electorate;
use policies::assess::fence::questions;
use policies::job::repair::repair_wanted;
use policies::plan::{Plan, Reason, Rule};
use policies::world::{ObservedState, Outranked, RecordFacts};
use policies::{decide, formation, job};
use protocol::id::Voter;
use protocol::record::ClusterState;
use protocol::time::Timestamp;
use std::time::Duration;

/// The shortest time between a pass that found nothing to do and the next, whatever gossip reports meanwhile.
const IDLE_REST: Duration = Duration::from_millis(500);

/// What a plan is chosen from.
struct Context<'a> {
    world: &'a ObservedState,
    setup: &'a Setup,
    /// The coordinator reaches no other voter, so what it knows about them is stale.
    isolated: bool,
}

/// Which planner is responsible for this pass.
enum Stage<'a> {
    /// There is no cluster state, and none is created while the cluster is paused or stopped.
    Halted,
    /// There is no cluster state, and the user asked to adopt a running cluster.
    Adopt,
    /// Nothing is decided on stale reports.
    Isolated,
    /// There is no cluster state: the cluster is new, or its state was lost.
    Initialize,
    /// The cluster state exists.
    Reconcile(&'a RecordFacts),
}

impl Pilot {
    /// Decides on what a reconcile pass has read, and starts on the resulting plan.
    pub(super) fn decide(&mut self, now: Timestamp, seen: Seen) {
        let Some(world) = self.build_world(now, seen) else { return };
        let Some(leadership) = &mut self.leadership else { return };
        leadership.update_voters(&world);
        let isolated = leadership.hears_nobody(&self.view);
        let cx = Context { world: &world, setup: &self.setup, isolated };
        leadership.assign_jobs(&cx);
        leadership.rule_statuses = leadership.rules.statuses(now, &world, self.setup.rules.limits);
        self.reporting.log.rule_actions.add_to(&mut leadership.rule_statuses, now, world.clock);
        let plan =
            leadership.plan(&cx).and_then(|plan| if isolated { Ok(plan) } else { self.review(now, &world, plan) });

        self.look_for_drift(now, &world);
        if let Some(facts) = &world.record {
            self.ask_outside(now, questions(&world, &facts.record));
            self.remember_membership(&facts.record);
            self.admin.recorded_rebuild = self.admin.recorded_rebuild.max(facts.record.jobs.rebuild.stage);
        }
        match plan {
            Err(outranked) => {
                self.raise_floor(outranked.found);
                self.step_down(now, &outranked.to_string());
            }
            Ok(plan) if isolated => self.follow_in_isolation(now, plan),
            Ok(plan) => self.follow(now, plan),
        }
    }

    /// Copies the voters, and the cluster ID once this member is recorded, into the state that the pilot persists.
    fn remember_membership(&mut self, record: &ClusterState) {
        if self.durable.roster != record.roster {
            self.durable.roster.clone_from(&record.roster);
        }
        if self.durable.cluster.is_none() && record.members.contains_key(self.own()) {
            self.durable.cluster = Some(record.cluster.clone());
        }
    }

    /// Performs the action that is safe without a majority or, if there is none, reports the plan's reasons.
    fn follow_in_isolation(&mut self, now: Timestamp, plan: Plan) {
        if self.act_alone(now) {
            return;
        }
        let Some(leadership) = &mut self.leadership else { return };
        leadership.step = Step::Idle;
        let epoch = leadership.epoch;
        if !plan.reasons.is_empty() {
            self.tell(now, epoch, plan.reasons);
        }
    }

    /// Requests fresh votes for the plan's action or, if it has none, reports its reasons and goes idle.
    fn follow(&mut self, now: Timestamp, plan: Plan) {
        let Some(leadership) = &mut self.leadership else {
            return;
        };
        leadership.operation = plan.operation;
        // A pause, a closed window or a cooldown may last for days.
        let may_end_soon =
            |reason: &Reason| !matches!(reason.rule, Rule::Paused | Rule::MaintenanceWindow | Rule::PolicyRule);
        leadership.hurry = leadership.operation.is_some() || plan.reasons.iter().any(may_end_soon);
        let epoch = leadership.epoch;
        // An unreadable cluster resource is reported as part of the decision, so that it is logged once.
        let reasons: Vec<Reason> = plan.reasons.into_iter().chain(leadership.unread.clone()).collect();
        match plan.act {
            // The reasons are reported with the action, which may never get its majority.
            Some(act) => {
                let round = self.ask(now);
                if let Some(leadership) = &mut self.leadership {
                    leadership.step = Step::Asking { act: Box::new(act), reasons, round, since: now };
                }
            }
            None => {
                leadership.step = Step::Idle;
                leadership.rest_for(IDLE_REST);
                self.calls.forget_overdue(&Purpose::Act);
                self.tell(now, epoch, reasons);
            }
        }
    }
}

impl Leadership {
    /// Counts votes of the recorded voters or, before there is a cluster state, of every declared member that has a PVC.
    fn update_voters(&mut self, world: &ObservedState) {
        if let Some(facts) = &world.record {
            self.record = Some(facts.record.clone());
        }
        let voters = match &self.record {
            Some(record) => electorate(world, record),
            None => declared_voters(world),
        };
        let changed = self.promises.count_for(voters);
        if changed {
            self.told.clear();
        }
    }

    /// Updates the repair request and the job assignment that the coordinator gossips.
    fn assign_jobs(&mut self, cx: &Context<'_>) {
        let record = cx.world.record.as_ref().map(|facts| &facts.record);
        self.backups = record.and_then(|record| job::backup::overview(cx.world, record));
        self.protection =
            record.and_then(|record| policies::job::backup::automatic::protection_report(cx.world, record));
        self.unrepaired_step = record.and_then(policies::assess::replicas::Replicas::unrepaired_step);
        self.repair = record.and_then(|record| repair_wanted(cx.world, record));
        self.summary = job::summary(cx.world, cx.setup.rules.limits);
        self.job = record.and_then(|record| job::assignment(cx.world, cx.setup.rules.limits, record));
    }

    /// Chooses the plan, and keeps in `harmless` what may be done if no majority votes for it.
    fn plan(&mut self, cx: &Context<'_>) -> Result<Plan, Outranked> {
        self.harmless = decide::without_majority(cx.world)?;
        match stage(cx) {
            Stage::Halted => Ok(self.harmless.clone()),
            Stage::Adopt => self.adopt(cx),
            Stage::Isolated => Ok(Plan::default()),
            Stage::Initialize => self.initialize(cx),
            Stage::Reconcile(facts) => decide::decide(cx.world, cx.setup.rules.limits, facts),
        }
    }

    /// Changes nothing until every member is adopted. An isolated coordinator still reports what the adoption waits for,
    /// because at first only one member has a pilot.
    fn adopt(&mut self, cx: &Context<'_>) -> Result<Plan, Outranked> {
        self.harmless = Plan::default();
        let restored = formation::restore(cx.world, self.record.as_ref())?;
        let mut plan = restored.unwrap_or_else(|| formation::adopt(cx.world, &cx.setup.mint));
        if cx.isolated {
            plan.act = None;
        }
        Ok(plan)
    }

    /// Restores a lost cluster state or initializes the cluster. A harmless change comes first, and a status write last.
    fn initialize(&self, cx: &Context<'_>) -> Result<Plan, Outranked> {
        let harmless = self.harmless.act.as_ref();
        if harmless.is_some_and(|act| !act.only_tells()) {
            return Ok(self.harmless.clone());
        }
        let restored = formation::restore(cx.world, self.record.as_ref())?;
        let mut plan = restored.unwrap_or_else(|| formation::found(cx.world, &cx.setup.mint));
        if plan.act.is_none() {
            plan.act = harmless.cloned();
        }
        Ok(plan)
    }
}

fn stage<'a>(cx: &Context<'a>) -> Stage<'a> {
    match &cx.world.record {
        None if cx.world.is_paused() || cx.world.is_stopped() => Stage::Halted,
        None if cx.setup.adopts => Stage::Adopt,
        None | Some(_) if cx.isolated => Stage::Isolated,
        None => Stage::Initialize,
        Some(facts) => Stage::Reconcile(facts),
    }
}

fn declared_voters(world: &ObservedState) -> Vec<Voter> {
    let with_pvc = |name| Some(Voter { claim: world.claims.get(&name)?.object.uid.clone(), name });
    world.declared().into_iter().filter_map(with_pvc).collect()
}
