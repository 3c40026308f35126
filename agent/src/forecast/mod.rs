//! Runs the coordinator's decisions on a snapshot, and lists the actions that users would notice.
//!
//! This module does no IO. `pilot plan` reads the snapshot and prints the result.

mod error;
mod members;
mod named_calls;
mod primary;
mod racks;
mod snapshot;
mod spares;

pub(crate) use error::Error;
pub(crate) use snapshot::Snapshot;

use policies::automation::Tracker;
use policies::database::{DatabaseTraits, Predicted};
use policies::decide::decide;
use policies::job;
use policies::plan::condition::UPGRADE_PAUSED;
use policies::plan::{self, Reason, Rule, Verdict};
use policies::policy::automation::Outcome;
use policies::policy::automation::rule::Step as RuleStep;
use policies::policy::{Limits, Policy};
use policies::world::amounts::Container;
use policies::world::{ClaimSize, ObservedState, Owned, RuleFacts, WANTED_SIZE};
use protocol::admin::Goal;
use protocol::command::CommandKind;
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::job::{JobAssignment, JobKind, JobState, JobStatus};
use protocol::primary::Switchover;
use protocol::record::{Approval, Condition, Operation, OperationKind};
use protocol::repair::{RepairState, RepairWish};
use protocol::time::Timestamp;
use serde::Serialize;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use steps::kubernetes::translate::{self, EPOCH};

/// No operation needs this many decisions for one member.
const PASSES_PER_MEMBER: usize = 60;
const RESIZE_NOTE: &str =
    "if the pilots may not patch pods/resize, or the QoS class changes, the members restart instead";

/// The output of `pilot plan`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Forecast {
    pub(crate) cluster: String,
    pub(crate) members_before: usize,
    pub(crate) members_after: usize,
    pub(crate) steps: Vec<Step>,
    /// What the coordinator would refuse, or still wait for after the last step.
    pub(crate) blocked: Vec<Reason>,
    pub(crate) notes: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Step {
    pub(crate) action: Action,
    pub(crate) subject: String,
    pub(crate) description: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    Wait,
    Rule,
    UpdateStatefulSet,
    Terminate,
    Join,
    Replace,
    Cleanup,
    #[serde(rename = "hand-over")]
    Switchover,
    Drain,
    Decommission,
    Restart,
    UpdatePilot,
    Resize,
    ExpandVolume,
    RemoveMember,
    Maintain,
}

struct Run {
    cluster: Snapshot,
    steps: Vec<Step>,
    /// Listed before the next step, if there is one.
    wait: Option<Step>,
}

/// Decides and acts until nothing is left to do. In a long run, `progress` is called periodically with the number of steps so far.
pub(crate) fn run(mut cluster: Snapshot, mut policy: Policy, progress: impl Fn(usize)) -> Result<Forecast, Error> {
    let limits = Limits::from(&policy);
    policy.repair.schedule = policies::policy::recurrence::Recurrence::Never;
    policy.backup.schedule = policies::policy::recurrence::Recurrence::Never;
    policy.backup.verify_schedule = None;
    cluster.world.policy = Arc::new(policy);
    let members_before = cluster.world.member_reports().len();
    let mut run = Run { cluster, steps: Vec::new(), wait: None };
    run.assume_rules_hold();
    run.finish_evictions_of_rack(&run.cluster.observe()?);
    run.assume_members_stay_down(&run.cluster.observe()?);
    run.finish_running_work(&run.cluster.observe()?);
    let mut passes = 0;
    let mut pods = members_before;
    while run.pass(limits)? {
        passes += 1;
        pods = pods.max(run.cluster.world.pods.len());
        if passes > PASSES_PER_MEMBER * (pods + 1) {
            return Err(Error::DoesNotSettle);
        }
        if passes % 1_000 == 0 {
            progress(run.steps.len());
        }
    }
    run.note_rollout_by_rack();
    let Snapshot { names, world, blocked, notes, .. } = run.cluster;
    let members_after = world.member_reports().len();
    Ok(Forecast { cluster: names.set, members_before, members_after, steps: run.steps, blocked, notes })
}

fn approval_note(traits: &DatabaseTraits, condition: &Condition, approval: &Approval) -> String {
    // The name of this approval contains the time at which the pause begins, which a plan cannot know.
    if condition.kind == UPGRADE_PAUSED.name && !traits.last_restart_finalizes {
        return "the upgrade pauses before its last step, and waits for `pilot approve`".to_owned();
    }
    if condition.kind == UPGRADE_PAUSED.name {
        return "the upgrade pauses before its last member, and waits for `pilot approve`".to_owned();
    }
    format!("{} waits for `pilot approve`", approval.operation)
}

impl Run {
    /// One reconcile pass. Returns whether another is needed.
    fn pass(&mut self, limits: Limits) -> Result<bool, Error> {
        for name in self.cluster.follow_replicas(&self.cluster.observe()?).iter().rev() {
            self.step(
                Action::Terminate,
                name,
                format!("Kubernetes terminates pod {name}, and its grace period starts"),
            );
        }
        let seen = self.cluster.observe()?;
        let facts = seen.record.as_ref().ok_or(Error::NotInitialized)?;
        if let Some(intent) = &facts.record.intent
            && intent.kind.reseed().is_some()
        {
            self.wait_for_reseed(&intent.operation);
            return Ok(false);
        }
        let plan = decide(&seen, limits, facts).map_err(|_| Error::CoordinatorChanged)?;
        if let Some(act) = plan.act.filter(|act| !act.only_tells()) {
            let Some(reason) = plan.reasons.last() else {
                self.write_silently(act)?;
                return Ok(true);
            };
            // A refused replica count is set back, and is no longer reported after that.
            if matches!(act, plan::Action::Scale(..)) && reason.verdict == Verdict::Refuse {
                self.cluster.blocked.push(reason.clone());
            }
            return self.perform(&seen, act, reason);
        }
        if self.finish_job(limits, &seen) || self.open_window() {
            return Ok(true);
        }
        let is_obstacle = |reason: &Reason| {
            matches!(reason.verdict, Verdict::Wait | Verdict::Refuse)
                && !matches!(reason.rule, Rule::Stopped | Rule::Backup | Rule::RepairInTime)
        };
        self.cluster.blocked.extend(plan.reasons.into_iter().filter(is_obstacle));
        let traits = self.cluster.world.traits;
        let approvals = facts.record.awaited().map(|(condition, approval)| approval_note(traits, condition, approval));
        self.cluster.notes.extend(approvals);
        self.note_members_still_down(&facts.record);
        if seen.is_stopped() {
            self.cluster.notes.push("the cluster stops: all members drain, and none is decommissioned".to_owned());
        } else if seen.set.rolls_itself && seen.pods.values().any(|pod| seen.is_outdated(pod)) {
            self.cluster.notes.push(
                "Kubernetes itself restarts the outdated pods, because updateStrategy is RollingUpdate".to_owned(),
            );
        }
        Ok(false)
    }

    /// Bookkeeping in the cluster state has no reason, because it posts no Event. It is no step either.
    fn write_silently(&mut self, act: plan::Action) -> Result<(), Error> {
        let plan::Action::WriteRecord(_, record) = act else { return Err(Error::NoReason) };
        self.cluster.world.record.as_mut().ok_or(Error::NotInitialized)?.record = *record;
        Ok(())
    }

    fn step(&mut self, action: Action, subject: impl ToString, description: String) {
        self.steps.extend(self.wait.take());
        self.steps.push(Step { action, subject: subject.to_string(), description });
        // The facts after a step are unknown, but a cooldown ends whatever they are.
        let rules = &mut self.cluster.world.rules;
        rules.outcomes.clear();
        rules.forecast = Default::default();
    }

    fn assume_rules_hold(&mut self) {
        let world = &mut self.cluster.world;
        world.derive_admin_reports();
        let mut rules = Tracker::default().update(Timestamp::default(), world);
        let outcomes = &mut rules.outcomes;
        for rule in world.policy.all_rules() {
            if outcomes.get(&rule.name) == Some(&Outcome::Unknown) {
                let note = "is unknown now: `pilot policy test` evaluates it on the last hour";
                self.cluster.notes.push(format!("rule {} {note}", rule.name));
            }
            if let Some(outcome @ (Outcome::Pending | Outcome::Due)) = outcomes.get_mut(&rule.name) {
                *outcome = Outcome::Due;
                let cooldown = if matches!(rule.step, RuleStep::Condition(_)) { "" } else { ", after its cooldown" };
                self.cluster.notes.push(format!("rule {} is true now: {rule}{cooldown}", rule.name));
            }
        }
        world.rules = RuleFacts { members_settled_for: Duration::MAX, volumes_settled_for: Duration::MAX, ..rules };
    }

    /// Completes a backup, an admin call, and a bootstrap, decommission or restart that needs no further command.
    fn finish_running_work(&mut self, seen: &ObservedState) {
        for report in self.cluster.world.admin.values_mut().filter(|report| report.busy) {
            Arc::make_mut(report).busy = false;
        }
        let Some(facts) = &mut self.cluster.world.record else { return };
        // A backup or drill that is due would start again and again, because none completes here.
        let protection = &mut facts.record.jobs.protection;
        protection.due = None;
        protection.drills.last_scheduled = seen.clock.unwrap_or_default();
        if let Some(backups) = &mut facts.record.jobs.backups
            && let Some(task) = backups.task.take_if(|task| !task.work.restores())
        {
            self.cluster.notes.push(format!("{} is running, and may delay the steps", task.id));
        }
        let Some(intent) = facts.record.intent.clone() else { return };
        let Some(kind) = self.running_command(seen, &intent) else { return };
        self.cluster.notes.push(format!("operation {} is already running", intent.operation));
        self.accept(seen, &intent.kind.subject().name, intent.operation.clone(), kind);
    }

    /// The command that the operation's member is carrying out.
    fn running_command(&self, seen: &ObservedState, intent: &Operation) -> Option<CommandKind> {
        use DatabasePhase::{Draining, Joining, Leaving, Starting};
        let name = &intent.kind.subject().name;
        let cluster = seen.record.as_ref()?.record.cluster.clone();
        let phase = seen.live_report(name).map(|report| report.database.phase);
        let is_stuck = seen.pods.get(name).is_some_and(|pod| pod.stuck.is_some());
        match (intent.kind.clone(), phase) {
            (OperationKind::Join { .. }, Some(Starting | Joining)) => {
                Some(CommandKind::Join { cluster, move_aside: None })
            }
            (OperationKind::Replace { identity, .. }, Some(Starting | Joining)) => {
                Some(CommandKind::Replace { cluster, identity, move_aside: None })
            }
            (OperationKind::Decommission { identity, .. }, Some(Leaving)) => {
                Some(CommandKind::Decommission { identity })
            }
            (OperationKind::Decommission { .. }, _) if self.cluster.is_draining(name) => {
                Some(CommandKind::Administer { goal: Goal::Drain })
            }
            (OperationKind::Restart { .. }, None | Some(Starting | Draining)) if !is_stuck => {
                Some(CommandKind::DrainForRestart)
            }
            _ => None,
        }
    }

    /// Completes one member's share of a cleanup, or of the repair before a replacement. Returns whether there was one.
    fn finish_job(&mut self, limits: Limits, seen: &ObservedState) -> bool {
        let Some(facts) = &seen.record else { return false };
        if let Some(RepairWish { before, by, .. }) = policies::job::repair::repair_wanted(seen, &facts.record) {
            let Some(report) = self.cluster.report(&by) else { return false };
            report.database.repair = Some(RepairState::Done(before));
            self.step(Action::Maintain, &by, format!("repair {by}"));
            return true;
        }
        let assigned = job::assignment(seen, limits, &facts.record);
        let Some(JobAssignment { job, kind: JobKind::Cleanup, member: Some(name), .. }) = assigned else {
            return false;
        };
        let Some(report) = self.cluster.report(&name) else { return false };
        report.jobs.own = Some(JobStatus {
            job,
            kind: JobKind::Cleanup,
            state: JobState::Done,
            pieces_done: 1,
            pieces_total: 1,
            piece: None,
            failures: 0,
            error: None,
        });
        self.step(Action::Cleanup, &name, format!("run cleanup on {name}"));
        true
    }

    /// Moves on to the next maintenance window, once. Returns whether the policy has windows.
    fn open_window(&mut self) -> bool {
        let world = &mut self.cluster.world;
        let Some(opens) =
            world.policy.windows.schedule().zip(world.clock).and_then(|(windows, now)| windows.next_after(now))
        else {
            return false;
        };
        Arc::make_mut(&mut world.policy).windows.schedule = None;
        let description = format!("wait for the maintenance window at {}", policies::policy::schedule::rfc3339(opens));
        self.wait = Some(Step { action: Action::Wait, subject: self.cluster.names.set.clone(), description });
        true
    }

    /// Returns false if nothing after the action can be predicted.
    fn perform(&mut self, seen: &ObservedState, act: plan::Action, reason: &Reason) -> Result<bool, Error> {
        let cluster = &mut self.cluster;
        let subject = &reason.subject;
        let pod = |name: &str| PilotName::parse(name).map_err(|error| Error::Unreadable(error.to_string()));
        let mut action = None;
        match act {
            plan::Action::WriteRecord(_, record) => {
                if let Some(facts) = &mut cluster.world.record {
                    let before = std::mem::replace(&mut facts.record, *record);
                    self.note_spares(&before, reason);
                    self.note_single_restart(reason);
                }
            }
            plan::Action::StampSet(set) => cluster
                .patch_set(set.name(), &json!({ "metadata": { "annotations": { EPOCH: seen.epoch.to_string() } } }))?,
            plan::Action::Scale(set, size) => {
                let patch = json!({ "metadata": { "annotations": { WANTED_SIZE: size.annotation() } }, "spec": { "replicas": size.now } });
                cluster.patch_set(set.name(), &patch)?;
                action = Some(Action::UpdateStatefulSet);
            }
            plan::Action::Make(_, set) => {
                cluster.put_set(set)?;
                action = Some(Action::UpdateStatefulSet);
            }
            plan::Action::Correct(Owned::Claim(name), _, patch) => {
                let bytes = translate::bytes(&patch["spec"]["resources"]["requests"]["storage"]);
                for claim in cluster.world.claims.values_mut().filter(|claim| claim.object.name == name) {
                    claim.size = bytes.map(|bytes| ClaimSize { requested: bytes, capacity: bytes });
                }
                action = Some(Action::ExpandVolume);
            }
            plan::Action::Correct(_, set, patch) => {
                cluster.patch_set(set.name(), &patch)?;
                action = Some(if reason.rule == Rule::PolicyRule { Action::Rule } else { Action::UpdateStatefulSet });
            }
            plan::Action::MarkClaim(target, marks) => {
                if let Some(claim) = cluster.world.claims.values_mut().find(|claim| claim.object.uid == *target.uid()) {
                    claim.cluster = Some(marks.cluster);
                    claim.identity = marks.identity;
                    claim.retired = marks.retired;
                    claim.object.stamp = seen.epoch;
                }
            }
            plan::Action::StampPod(target) => {
                cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| pod.object.stamp = seen.epoch);
            }
            plan::Action::LabelPod { pod: target, role } => {
                cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| {
                    pod.role = role;
                    pod.object.stamp = seen.epoch;
                });
            }
            plan::Action::RecordResize { pod: target, resize } => {
                cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| pod.resize = Some(*resize));
            }
            plan::Action::MarkMemoryLowered { pod: target, lowered } => {
                cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| pod.memory_lowered = lowered);
            }
            plan::Action::ResizePod { pod: target, container, resources } => {
                let resized = Container::running(container, resources);
                cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| pod.container = resized);
                if !cluster.notes.iter().any(|note| note == RESIZE_NOTE) {
                    cluster.notes.push(RESIZE_NOTE.to_owned());
                }
                action = Some(Action::Resize);
            }
            plan::Action::GiveImage { pod: target, .. } => {
                // Like the pods that the plan creates, it has no pilot image left to update.
                cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| pod.sidecar = None);
                action = Some(Action::UpdatePilot);
            }
            plan::Action::Evict(target) => {
                let name = pod(target.name())?;
                self.restart(seen, &name, &racks::eviction_purpose(seen, &name));
            }
            plan::Action::Command { to, operation, kind, .. } => return Ok(self.command(seen, &to, operation, kind)),
            plan::Action::CreateRecord(_) | plan::Action::Tell(..) | plan::Action::TellPilot { .. } => {}
        }
        if let Some(action) = action {
            self.step(action, subject, format!("{subject}: {}", reason.fact));
        }
        Ok(true)
    }

    fn restart(&mut self, seen: &ObservedState, name: &PilotName, why: &str) {
        self.cluster.recreate(seen, name);
        if seen.record.as_ref().is_some_and(|facts| facts.record.members.contains_key(name)) {
            self.step(Action::Restart, name, format!("restart {name} {why}"));
        }
    }

    /// Makes the command succeed, and returns as [`Self::perform`] does.
    fn command(&mut self, seen: &ObservedState, name: &PilotName, operation: OperationId, kind: CommandKind) -> bool {
        if let CommandKind::Call(call) = &kind {
            return self.call(name, call);
        }
        if let CommandKind::Switchover(Switchover { successor, .. }) = &kind {
            self.cluster.switch_over(name, successor);
            self.step(Action::Switchover, name, format!("hand the primary role from {name} to {successor}"));
        } else {
            self.accept(seen, name, operation, kind);
        }
        true
    }

    fn accept(&mut self, seen: &ObservedState, name: &PilotName, operation: OperationId, kind: CommandKind) {
        let new_identity = DatabaseIdentity::new(self.cluster.next_id());
        let Some(report) = self.cluster.report(name) else { return };
        report.mesh.obeyed = Some((operation, kind.name()));
        let database = &mut report.database;
        let joiner = match &database.identity {
            Some(identity) if !database.wants_start => identity.clone(),
            Some(_) | None => new_identity,
        };
        match kind {
            CommandKind::Initialize { .. } | CommandKind::Join { .. } => {
                self.cluster.forget_joiners(seen);
                self.cluster.serve(name, joiner);
                self.step(Action::Join, name, format!("add {name} to the cluster"));
            }
            CommandKind::Replace { identity, .. } => {
                self.cluster.forget_joiners(seen);
                self.cluster.update_rings(&identity, false);
                self.cluster.serve(name, joiner);
                self.step(Action::Replace, name, format!("{name} takes the place of the lost member"));
            }
            CommandKind::Decommission { identity } => {
                database.phase = DatabasePhase::Left;
                self.cluster.update_rings(&identity, false);
                self.step(Action::Decommission, name, format!("decommission {name}"));
            }
            CommandKind::EndAfterLeave => {
                database.phase = DatabasePhase::Stopped;
                self.cluster.predict(name, Predicted::Stopped);
            }
            CommandKind::DrainForRestart => self.restart(seen, name, "because its pod is terminating"),
            CommandKind::Administer { goal } => {
                self.cluster.predict(name, Predicted::Reached(goal));
                if goal == Goal::Drain {
                    let data = self.cluster.world.traits.terms.data;
                    self.step(Action::Drain, name, format!("move the {data} of {name} to the other members"));
                }
            }
            CommandKind::Switchover(_) | CommandKind::Call(_) | CommandKind::Unknown => {}
        }
    }
}
