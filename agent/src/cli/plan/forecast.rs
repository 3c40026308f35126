//! Runs the coordinator's decisions on a snapshot, and lists the actions that users would notice.

use super::snapshot::Snapshot;
use crate::kubernetes::translate::{self, EPOCH, WANTED_SIZE};
use policies::decide::{Limits, decide};
use policies::job;
use policies::plan::{Act, Reason, Rule, Verdict};
use policies::policy::Policy;
use policies::policy::automation::{self, Outcome, Timers};
use policies::world::{ClaimSize, Owned, RuleFacts, World};
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::job::{JobKind, JobState, JobStatus};
use protocol::order::OrderKind;
use protocol::record::IntentKind;
use protocol::search::Goal;
use protocol::time::Timestamp;
use serde::Serialize;
use serde_json::json;
use std::io::IsTerminal;
use std::sync::Arc;
use std::time::Duration;

/// No operation needs this many decisions for one member.
const PASSES_PER_MEMBER: usize = 60;

/// The output of `pilot plan`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Forecast {
    pub(super) cluster: String,
    pub(super) members_before: usize,
    pub(super) members_after: usize,
    pub(super) steps: Vec<Step>,
    /// What the coordinator would refuse, or still wait for after the last step.
    pub(super) blocked: Vec<Reason>,
    pub(super) notes: Vec<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct Step {
    pub(super) action: Action,
    pub(super) subject: String,
    pub(super) description: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Action {
    Wait,
    Rule,
    UpdateStatefulSet,
    Terminate,
    Join,
    Replace,
    Cleanup,
    Drain,
    Decommission,
    Restart,
    UpdatePilot,
    ExpandVolume,
}

struct Run {
    cluster: Snapshot,
    steps: Vec<Step>,
    /// Listed before the next step, if there is one.
    wait: Option<Step>,
}

/// Decides and acts until nothing is left to do.
pub(super) fn run(mut cluster: Snapshot, mut policy: Policy) -> Result<Forecast, String> {
    let limits = Limits::from(&policy);
    (policy.repair.schedule, policy.backup.schedule, policy.backup.verify_schedule) = (None, None, None);
    cluster.world.policy = Arc::new(policy);
    let members_before = cluster.world.member_reports().len();
    let mut run = Run { cluster, steps: Vec::new(), wait: None };
    run.assume_rules_hold();
    run.finish_running_work(&run.cluster.observe()?);
    let (mut passes, mut pods) = (0, members_before);
    while run.pass(limits)? {
        (passes, pods) = (passes + 1, pods.max(run.cluster.world.pods.len()));
        if passes > PASSES_PER_MEMBER * (pods + 1) {
            return Err("cannot predict the steps from the cluster's current state: see `pilot why`".to_owned());
        }
        if passes % 1_000 == 0 && std::io::stderr().is_terminal() {
            eprintln!("planned {} steps so far", run.steps.len());
        }
    }
    let Snapshot { names, world, blocked, notes, .. } = run.cluster;
    let members_after = world.member_reports().len();
    Ok(Forecast { cluster: names.set, members_before, members_after, steps: run.steps, blocked, notes })
}

impl Run {
    /// One reconcile pass. Returns whether another is needed.
    fn pass(&mut self, limits: Limits) -> Result<bool, String> {
        for name in self.cluster.follow_replicas(&self.cluster.observe()?).iter().rev() {
            self.step(
                Action::Terminate,
                name,
                format!("Kubernetes terminates pod {name}, and its grace period starts"),
            );
        }
        let seen = self.cluster.observe()?;
        let facts = seen.record.as_ref().ok_or("the cluster is not initialized")?;
        let plan = decide(limits, &seen, facts).map_err(|_| "the coordinator has just changed: try again")?;
        if let Some(act) = plan.act.filter(|act| !act.only_tells()) {
            let reason = plan.reasons.last().ok_or("an action has no reason: please report this bug")?;
            // A refused replica count is set back, and is no longer reported after that.
            if matches!(act, Act::Scale(..)) && reason.verdict == Verdict::Refuse {
                self.cluster.blocked.push(reason.clone());
            }
            self.perform(&seen, act, reason)?;
            return Ok(true);
        }
        if self.finish_job(limits, &seen).is_some() || self.open_window() {
            return Ok(true);
        }
        let is_obstacle = |reason: &Reason| {
            matches!(reason.verdict, Verdict::Wait | Verdict::Refuse)
                && !matches!(reason.rule, Rule::Stopped | Rule::Backup | Rule::RepairInTime)
        };
        self.cluster.blocked.extend(plan.reasons.into_iter().filter(is_obstacle));
        let approvals =
            facts.record.awaited().map(|(_, approval)| format!("{} waits for `pilot approve`", approval.operation));
        self.cluster.notes.extend(approvals);
        if seen.is_stopped() {
            self.cluster.notes.push("the cluster stops: all members drain, and none is decommissioned".to_owned());
        } else if seen.set.rolls_itself && seen.pods.values().any(|pod| seen.is_outdated(pod)) {
            self.cluster.notes.push(
                "Kubernetes itself restarts the outdated pods, because updateStrategy is RollingUpdate".to_owned(),
            );
        }
        Ok(false)
    }

    fn step(&mut self, action: Action, subject: impl ToString, description: String) {
        self.steps.extend(self.wait.take());
        self.steps.push(Step { action, subject: subject.to_string(), description });
        // The facts after a step are unknown.
        self.cluster.world.rules = RuleFacts::default();
    }

    fn assume_rules_hold(&mut self) {
        let world = &mut self.cluster.world;
        let mut outcomes = Timers::default().update(Timestamp::default(), &world.policy.rules, &world.member_reports());
        for rule in &world.policy.rules {
            if let Some(outcome @ (Outcome::Pending | Outcome::Due)) = outcomes.get_mut(&rule.name) {
                *outcome = Outcome::Due;
                let cooldown = if matches!(rule.action, automation::Action::Condition(_)) {
                    ""
                } else {
                    ", after `scale.cooldown`"
                };
                self.cluster.notes.push(format!("rule {} is true now: {rule}{cooldown}", rule.name));
            }
        }
        world.rules = RuleFacts { outcomes, members_settled_for: Duration::MAX, volumes_settled_for: Duration::MAX };
    }

    /// Completes a backup, and a bootstrap, decommission or restart that needs no further command.
    fn finish_running_work(&mut self, seen: &World) -> Option<()> {
        use DatabasePhase::{Draining, Joining, Leaving, Starting};
        let record = &mut self.cluster.world.record.as_mut()?.record;
        if let Some(task) =
            record.jobs.backups.as_mut().and_then(|all| all.task.take_if(|task| !task.work.action.restores()))
        {
            self.cluster.notes.push(format!("{} is running, and may delay the steps", task.id));
        }
        let intent = record.intent.clone()?;
        let (name, cluster) = (&intent.kind.subject().name, record.cluster.clone());
        let phase = seen.live_report(name).map(|report| report.database.phase);
        let is_stuck = seen.pods.get(name).is_some_and(|pod| pod.stuck.is_some());
        let order = match (intent.kind.clone(), phase) {
            (IntentKind::Join { .. }, Some(Starting | Joining)) => OrderKind::Join { cluster, move_aside: None },
            (IntentKind::Replace { identity, .. }, Some(Starting | Joining)) => {
                OrderKind::Replace { cluster, identity, move_aside: None }
            }
            (IntentKind::Leave { identity, .. }, Some(Leaving)) => OrderKind::Leave { identity },
            (IntentKind::Leave { .. }, _) if seen.live_report(name)?.database.search.as_ref()?.draining => {
                OrderKind::Administer { goal: Goal::Drain }
            }
            (IntentKind::Restart { .. }, None | Some(Starting | Draining)) if !is_stuck => OrderKind::EndAndReturn,
            _ => return None,
        };
        self.cluster.notes.push(format!("operation {} is already running", intent.operation));
        self.command(seen, name, intent.operation.clone(), order)
    }

    /// Completes one member's share of a cleanup.
    fn finish_job(&mut self, limits: Limits, seen: &World) -> Option<()> {
        let assigned =
            job::assignment(limits, seen, &seen.record.as_ref()?.record).filter(|job| job.kind == JobKind::Cleanup)?;
        let (name, job, kind) = (assigned.member?, assigned.job, assigned.kind);
        self.cluster.report(&name)?.jobs.own = Some(JobStatus {
            job,
            kind,
            state: JobState::Done,
            pieces_done: 1,
            pieces_total: 1,
            piece: None,
            failures: 0,
            error: None,
        });
        self.step(Action::Cleanup, &name, format!("run cleanup on {name}"));
        Some(())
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

    fn perform(&mut self, seen: &World, act: Act, reason: &Reason) -> Result<(), String> {
        let (cluster, subject) = (&mut self.cluster, &reason.subject);
        let pod = |name: &str| PilotName::parse(name).map_err(|error| error.to_string());
        let mut action = None;
        match act {
            Act::WriteRecord(_, record) => {
                cluster.world.record.iter_mut().for_each(|facts| facts.record = (*record).clone())
            }
            Act::StampSet(set) => cluster
                .patch_set(set.name(), &json!({ "metadata": { "annotations": { EPOCH: seen.epoch.to_string() } } }))?,
            Act::Scale(set, size) => {
                let patch = json!({ "metadata": { "annotations": { WANTED_SIZE: size.annotation() } }, "spec": { "replicas": size.now } });
                cluster.patch_set(set.name(), &patch)?;
                action = Some(Action::UpdateStatefulSet);
            }
            Act::Make(_, set) => {
                cluster.put_set(set)?;
                action = Some(Action::UpdateStatefulSet);
            }
            Act::Correct(Owned::Claim(name), _, patch) => {
                let bytes = translate::bytes(&patch["spec"]["resources"]["requests"]["storage"]);
                for claim in cluster.world.claims.values_mut().filter(|claim| claim.object.name == name) {
                    claim.size = bytes.map(|bytes| ClaimSize { requested: bytes, capacity: bytes });
                }
                action = Some(Action::ExpandVolume);
            }
            Act::Correct(_, set, patch) => {
                cluster.patch_set(set.name(), &patch)?;
                action = Some(if reason.rule == Rule::PolicyRule { Action::Rule } else { Action::UpdateStatefulSet });
            }
            Act::MarkClaim(target, marks) => {
                if let Some(claim) = cluster.world.claims.values_mut().find(|claim| claim.object.uid == *target.uid()) {
                    (claim.cluster, claim.identity, claim.retired) =
                        (Some(marks.cluster), marks.identity, marks.retired);
                    claim.object.stamp = seen.epoch;
                }
            }
            Act::StampPod(target) => {
                _ = cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| pod.object.stamp = seen.epoch)
            }
            Act::GiveImage { pod: target, .. } => {
                // Like the pods that the plan creates, it has no pilot image left to update.
                cluster.world.pods.entry(pod(target.name())?).and_modify(|pod| pod.sidecar = None);
                action = Some(Action::UpdatePilot);
            }
            Act::Evict(target) => self.restart(seen, &pod(target.name())?, "to apply the new pod template"),
            Act::Order { to, operation, kind, .. } => _ = self.command(seen, &to, operation, kind),
            Act::CreateRecord(_) | Act::Tell(..) | Act::TellPilot { .. } => {}
        }
        if let Some(action) = action {
            self.step(action, subject, format!("{subject}: {}", reason.fact));
        }
        Ok(())
    }

    fn restart(&mut self, seen: &World, name: &PilotName, why: &str) {
        self.cluster.recreate(seen, name);
        if seen.record.as_ref().is_some_and(|facts| facts.record.members.contains_key(name)) {
            self.step(Action::Restart, name, format!("restart {name} {why}"));
        }
    }

    fn command(&mut self, seen: &World, name: &PilotName, operation: OperationId, order: OrderKind) -> Option<()> {
        let new_identity = DatabaseIdentity::new(self.cluster.next_id());
        let report = self.cluster.report(name)?;
        report.mesh.obeyed = Some((operation, order.name()));
        let database = &mut report.database;
        let joiner = database.identity.clone().filter(|_| !database.wants_start).unwrap_or(new_identity);
        match order {
            OrderKind::Found { .. } | OrderKind::Join { .. } => {
                self.cluster.forget_joiners(seen);
                self.cluster.serve(name, joiner);
                self.step(Action::Join, name, format!("add {name} to the cluster"));
            }
            OrderKind::Replace { identity, .. } => {
                self.cluster.forget_joiners(seen);
                self.cluster.update_rings(&identity, false);
                self.cluster.serve(name, joiner);
                self.step(Action::Replace, name, format!("replace the lost member {name}"));
            }
            OrderKind::Leave { identity } => {
                database.phase = DatabasePhase::Left;
                self.cluster.update_rings(&identity, false);
                self.step(Action::Decommission, name, format!("decommission {name}"));
            }
            OrderKind::EndAfterLeave => (database.phase, database.search) = (DatabasePhase::Stopped, None),
            OrderKind::EndAndReturn => self.restart(seen, name, "because its pod is terminating"),
            OrderKind::Administer { goal } => {
                let search = database.search.as_mut()?;
                search.due.retain(|due| *due != goal);
                search.allocation_restricted |= goal == Goal::PrepareRestart;
                if goal == Goal::Drain {
                    (search.draining, search.drained) = (true, search.drain_blocked.is_none());
                    self.step(Action::Drain, name, format!("move the shards of {name} to the other members"));
                }
            }
        }
        Some(())
    }
}
