//! etcd: named calls, the recovery of a lost majority, the switch of a restore, and the pause of an upgrade.

use crate::voters::{Cluster, serving};
use crate::world::*;
use policies::assess::evictions::holds_evictions;
use policies::database::etcd::{TRAITS, VERSION_RULES};
use policies::plan::record::DATA_LOST;
use policies::plan::{Plan, Rule};
use policies::world::ObservedState;
use protocol::admin::{AdminReport, Goal};
use protocol::backup::{Action, BackupReport, BackupTask, BackupsRecord, StepStatus, Task};
use protocol::command::{CommandKind, CommandName};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::named_call::{Maintenance, MaintenanceScope, NamedCall};
use protocol::record::OperationKind;
use protocol::reseed::Reseed;
use protocol::restore::{BackupDetails, Restore, RestoreStep};
use protocol::upgrade_pause::UpgradePause;
use protocol::view::Liveness;

const RECOVERY: &str = "9-recover-c-4";
const UPGRADE_PAUSED: &str = "UpgradePaused";
const NOW: u64 = 1_000;

impl Cluster {
    fn of(world: ObservedState) -> Self {
        Self::new(world, &TRAITS, VERSION_RULES)
    }

    fn of_three() -> Self {
        Self::of(healthy(&[0, 1, 2], 3))
    }

    /// Three of five volumes are empty. Of the survivors, member 4 has applied more.
    fn without_majority() -> Self {
        let mut world = healthy(&[0, 1, 2, 3, 4], 5);
        for lost in [0, 1, 2] {
            newcomer(&mut world, lost, VolumeState::Empty);
            marked(&mut world, lost);
        }
        let mut cluster = Self::of(world);
        cluster.loses_leader(3, Some(90));
        cluster.loses_leader(4, Some(100));
        cluster
    }

    /// The last check of a restore has passed on member 0.
    fn before_switch(action: Action) -> Self {
        Self::after_step(action, RestoreStep::Recheck)
    }

    /// Member 0 has finished this step of a restore.
    fn after_step(action: Action, step: RestoreStep) -> Self {
        let mut cluster = Self::of_three();
        let id = OperationId::new("restore-1");
        let task = Task {
            id: id.clone(),
            request: None,
            work: if action == Action::Replace {
                BackupTask::replace("nightly")
            } else {
                BackupTask::restore("nightly")
            },
            step: step.step(),
            members: [(name(0), identity(0))].into(),
            step_started: NOW,
            started: NOW,
            progress: String::new(),
            progress_at: NOW,
        };
        let status = StepStatus {
            task: id.clone(),
            part: step.part(),
            step: step.step(),
            done: Some(Default::default()),
            bytes_done: 0,
            bytes_total: 0,
            failures: 0,
            error: None,
        };
        let mut restore = Restore::new(id, None, false);
        restore.step = Some(step);
        let details = BackupDetails { restore: Some(restore), ..BackupDetails::default() };

        cluster.world.clock = Some(NOW);
        let report = BackupReport { own: Some(status), ..BackupReport::default() };
        pilot(&mut cluster.world, 0).jobs.backup = Some(report.into());
        let jobs = &mut cluster.record().jobs;
        jobs.backups = Some(Box::new(BackupsRecord { task: Some(task), since: NOW, ..BackupsRecord::default() }));
        jobs.backup_details = details;
        cluster
    }

    /// These members still run 3.5 in outdated pods, and the others run 3.6.
    fn upgrading(behind: &[u32]) -> Self {
        let mut cluster = Self::of_three();
        for member in 0..3 {
            runs(&mut cluster.world, member, if behind.contains(&member) { "3.5.32" } else { "3.6.5" });
        }
        outdated(&mut cluster.world, behind);
        cluster
    }

    fn needs(&mut self, member: u32, scope: MaintenanceScope) {
        self.admin(member).maintenance = vec![Maintenance::new("work", scope, "it is due")];
    }

    fn loses_leader(&mut self, member: u32, position: Option<u64>) {
        pilot(&mut self.world, member).database.phase = DatabasePhase::Starting;
        let admin = self.admin(member);
        *admin = AdminReport::default();
        admin.voter = true;
        admin.position = position;
    }

    fn set_liveness(&mut self, member: u32, liveness: Liveness) {
        self.world.pilots.get_mut(&name(member)).expect("a pilot").liveness = liveness;
    }

    /// The member accepts the command to stop, which must be the next one.
    #[track_caller]
    fn accepts_stop(&mut self, member: u32) {
        let (to, operation, kind) = self.command().expect("a command");
        assert_eq!((to, kind), (name(member), CommandKind::EndAfterLeave));
        pilot(&mut self.world, member).mesh.obeyed = Some((operation, CommandName::EndAfterLeave));
    }

    fn has_stopped(&mut self, member: u32) {
        *self.admin(member) = AdminReport::default();
        let report = pilot(&mut self.world, member);
        report.ring = None;
        report.database.phase = DatabasePhase::Stopped;
        report.database.volume = Some(VolumeState::Holds(identity(member)));
        report.database.wants_start = true;
    }

    /// The member accepts the command to start first, which must be the next one, and serves under a new ID.
    #[track_caller]
    fn starts_first(&mut self, member: u32) -> DatabaseIdentity {
        let (to, operation, kind) = self.command().expect("a command");
        assert_eq!((to, kind.name()), (name(member), CommandName::Initialize));
        *self.admin(member) = serving(true);
        let report = pilot(&mut self.world, member);
        report.mesh.obeyed = Some((operation, CommandName::Initialize));
        report.ring = Some(ring(&[7]).into());
        report.database.phase = DatabasePhase::Serving;
        report.database.identity = Some(identity(7));
        report.database.volume = None;
        report.database.wants_start = false;
        identity(7)
    }

    fn restore_step(&mut self) -> Option<RestoreStep> {
        self.record().jobs.backup_details.restore.as_ref()?.step
    }
}

fn work_on(member: u32) -> Option<(PilotName, NamedCall)> {
    Some((name(member), NamedCall::Maintain("work".to_owned())))
}

#[test]
fn healthy_cluster_gets_no_command() {
    assert_eq!(Cluster::of_three().plan().act, None);
}

#[test]
fn leader_removes_a_retired_member_before_its_replacement_starts() {
    let mut cluster = Cluster::of(with_a_lost_disk());
    assert_eq!(intent_of(&cluster.plan()), Some(replacement()));
    cluster.write();
    let removal = Some((name(0), NamedCall::RemoveMember(identity(2))));
    assert_eq!(cluster.call(), removal);

    cluster.admin(0).busy = true;
    assert_eq!(cluster.plan().act, None);
    cluster.admin(0).busy = false;
    pilot(&mut cluster.world, 0).ring = Some(ring(&[0, 1]).into());
    assert_eq!(cluster.call(), removal, "member 1 still lists it");

    pilot(&mut cluster.world, 1).ring = Some(ring(&[0, 1]).into());
    let (to, _, kind) = cluster.command().expect("a command");
    assert!(to == name(2) && matches!(kind, CommandKind::Replace { .. }), "{kind:?}");
}

#[test]
fn cluster_maintenance_needs_one_report_and_prefers_the_leader() {
    let mut cluster = Cluster::of_three();
    cluster.needs(2, MaintenanceScope::Cluster);
    assert_eq!(cluster.call(), work_on(2));
    cluster.needs(0, MaintenanceScope::Cluster);
    assert_eq!(cluster.call(), work_on(0));
}

#[test]
fn unanimous_maintenance_waits_for_every_member() {
    let mut cluster = Cluster::of_three();
    for member in 0..3 {
        assert_eq!(cluster.plan().act, None);
        cluster.needs(member, MaintenanceScope::Unanimous);
    }
    assert_eq!(cluster.call(), work_on(0));
    cluster.set_liveness(2, Liveness::Silent);
    assert_eq!(cluster.command(), None);
}

#[test]
fn blocking_maintenance_runs_on_one_member_at_a_time() {
    let mut cluster = Cluster::of_three();
    for member in 0..3 {
        cluster.needs(member, MaintenanceScope::Blocking);
    }
    assert_eq!(cluster.call(), work_on(1));

    cluster.admin(1).maintenance.clear();
    cluster.world.told_to_administer.insert((name(1), None));
    assert_eq!(cluster.command(), None, "the command is in flight");
    cluster.world.told_to_administer.clear();
    cluster.admin(1).busy = true;
    assert_eq!(cluster.command(), None, "the call is running");
    cluster.admin(1).busy = false;
    pilot(&mut cluster.world, 1).database.phase = DatabasePhase::Unresponsive;
    assert_eq!(cluster.command(), None, "the member does not serve yet");

    pilot(&mut cluster.world, 1).database.phase = DatabasePhase::Serving;
    assert_eq!(cluster.call(), work_on(2));
}

#[test]
fn leader_hands_over_before_its_blocking_maintenance() {
    let mut cluster = Cluster::of_three();
    cluster.needs(0, MaintenanceScope::Blocking);
    let Some((to, _, CommandKind::Switchover(switchover))) = cluster.command() else { panic!("no switchover") };
    assert_eq!((to, switchover.successor), (name(0), name(1)));

    *cluster.admin(1) = serving(true);
    *cluster.admin(0) = serving(false);
    cluster.needs(0, MaintenanceScope::Blocking);
    assert_eq!(cluster.call(), work_on(0));
}

#[test]
fn no_maintenance_runs_during_an_operation() {
    for scope in [MaintenanceScope::Cluster, MaintenanceScope::Unanimous, MaintenanceScope::Blocking] {
        let mut cluster = Cluster::of(healthy(&[0, 1, 2], 4));
        add(&mut cluster.world, 3, report(3, ring(&[0, 1, 2])));
        pilot(&mut cluster.world, 3).database.phase = DatabasePhase::Joining;
        joining(&mut cluster.world, 3);
        for member in 0..3 {
            cluster.needs(member, scope);
        }
        assert_eq!(cluster.command(), None, "{scope:?}");

        cluster.admin(3).due = vec![Goal::Admit];
        let (to, _, kind) = cluster.command().expect("the join goes on");
        assert_eq!((to, kind), (name(3), CommandKind::Administer { goal: Goal::Admit }));
    }
}

#[test]
fn recovery_is_proposed_from_the_survivor_that_applied_most() {
    for (position, best) in [(90, 4), (110, 3)] {
        let mut cluster = Cluster::without_majority();
        cluster.admin(3).position = Some(position);
        let condition = cluster.condition(DATA_LOST);
        let approval = condition.approval.expect("a proposal");
        assert_eq!(approval.operation.as_str(), format!("9-recover-c-{best}"));
        assert_eq!(approval.claim, format!("data-c-{best}"));
        assert!(condition.message.contains(&format!("c-3 has applied {position} ")), "{}", condition.message);
    }
}

#[test]
fn recovery_waits_until_every_survivor_can_be_compared() {
    type Obstacle = fn(&mut Cluster);
    let obstacles: [(Obstacle, &str); 3] = [
        (|cluster| cluster.set_liveness(3, Liveness::Silent), "the pilot of c-3 is unreachable"),
        (|cluster| cluster.admin(3).position = None, "c-3 is starting"),
        (|cluster| cluster.admin(3).available = Some(true), "c-3 still reports a leader"),
    ];
    for (obstruct, why) in obstacles {
        let mut cluster = Cluster::without_majority();
        obstruct(&mut cluster);
        cluster.approves(4, RECOVERY);
        let condition = cluster.condition(DATA_LOST);
        assert!(condition.approval.is_none() && condition.message.contains(why), "{condition:?}");
        assert_eq!(cluster.plan().act, None, "{why}");
    }
}

#[test]
fn recovery_does_nothing_without_its_own_approval() {
    let wrong = [(4, "8-recover-c-4"), (3, "9-recover-c-3"), (3, RECOVERY), (0, "9-replace-c-0+c-1+c-2")];
    for approval in wrong.map(Some).into_iter().chain([None]) {
        let mut cluster = Cluster::without_majority();
        if let Some((member, operation)) = approval {
            cluster.approves(member, operation);
        }
        assert_eq!(cluster.settle().act, None, "{approval:?}");
        assert!(cluster.record().retired.is_empty(), "{approval:?}");
    }
}

#[test]
fn recovery_stages_before_it_retires() {
    let mut cluster = Cluster::without_majority();
    cluster.settle();
    cluster.approves(4, RECOVERY);
    let staging = Some((name(4), NamedCall::StageRecovery(OperationId::new(RECOVERY))));
    assert_eq!(cluster.call(), staging);
    cluster.admin(4).staged = Some(OperationId::new("8-recover-c-4"));
    assert_eq!(cluster.call(), staging, "the copy is of an earlier recovery");
    cluster.admin(4).busy = true;
    assert!(waits_for(&cluster.plan(), Rule::ReplaceByApproval));

    cluster.admin(4).busy = false;
    cluster.admin(4).staged = Some(OperationId::new(RECOVERY));
    cluster.world.patience = true;
    assert_eq!(cluster.plan().act, None, "a former coordinator's commands may still arrive");

    cluster.world.patience = false;
    assert_eq!(
        intent_of(&cluster.plan()),
        Some(OperationKind::Initialize { founder: voter(4), reseed: Some(Reseed::Recover) })
    );
    cluster.write();
    let record = cluster.record();
    assert_eq!((record.members.len(), record.retired.len()), (0, 5));
    assert_eq!((record.open_reseed(), record.condition(DATA_LOST)), (Some(Reseed::Recover), None));
}

#[test]
fn recovery_stops_all_survivors_before_it_starts_one() {
    let mut cluster = Cluster::without_majority();
    cluster.approves(4, RECOVERY);
    cluster.admin(4).staged = Some(OperationId::new(RECOVERY));
    cluster.write();
    cluster.accepts_stop(3);
    cluster.accepts_stop(4);
    cluster.has_stopped(4);
    assert_eq!(cluster.command(), None, "member 3 still runs");

    cluster.has_stopped(3);
    cluster.set_liveness(3, Liveness::Silent);
    assert_eq!(cluster.command(), None, "it is unknown whether member 3 runs");

    cluster.set_liveness(3, Liveness::Live);
    let recovered = cluster.starts_first(4);
    cluster.write();
    let record = cluster.record();
    let members: Vec<_> = record.members.iter().map(|(name, member)| (name.clone(), member.identity.clone())).collect();
    assert_eq!(members, [(name(4), recovered)]);
    assert_eq!(record.intent, None);
}

#[test]
fn first_member_of_a_reseed_gets_its_pod_back_after_a_scale_in() {
    let mut cluster = Cluster::without_majority();
    cluster.approves(4, RECOVERY);
    cluster.admin(4).staged = Some(OperationId::new(RECOVERY));
    cluster.write();
    cluster.world.set.replicas = 4;
    cluster.world.pods.remove(&name(4));
    cluster.world.pilots.remove(&name(4));
    let plan = cluster.plan();
    let Some(policies::plan::Action::Scale(_, size)) = &plan.act else { panic!("no scaling: {plan:?}") };
    assert_eq!((size.now, size.wanted), (5, 4));
}

#[test]
fn staged_restore_goes_straight_to_its_approval_or_last_check() {
    for (action, next) in [(Action::Restore, RestoreStep::Recheck), (Action::Replace, RestoreStep::Approval)] {
        let mut cluster = Cluster::after_step(action, RestoreStep::Fetch);
        cluster.write();
        assert_eq!(cluster.restore_step(), Some(next));
    }
}

#[test]
fn restore_reseeds_from_the_member_that_staged_it() {
    let mut cluster = Cluster::before_switch(Action::Replace);
    assert_eq!(
        intent_of(&cluster.plan()),
        Some(OperationKind::Initialize { founder: voter(0), reseed: Some(Reseed::Restore) })
    );
    cluster.write();
    assert_eq!(cluster.record().open_reseed(), Some(Reseed::Restore));
    assert_eq!(cluster.record().retired.len(), 3);

    for member in 0..3 {
        cluster.accepts_stop(member);
    }
    for member in 0..3 {
        assert_eq!(cluster.command(), None, "member {member} still runs");
        cluster.has_stopped(member);
    }
    let restored = cluster.starts_first(0);
    cluster.write();
    assert_eq!(cluster.restore_step(), Some(RestoreStep::Prepare));

    // Otherwise the first join would be opened before the restore goes on.
    for member in [1, 2] {
        pilot(&mut cluster.world, member).database.wants_start = false;
    }
    let plan = cluster.settle();
    assert_eq!(cluster.world.claims[&name(0)].identity.as_ref(), Some(&restored));
    assert_eq!(cluster.restore_step(), Some(RestoreStep::Load), "{plan:?}");
    let task = cluster.record().jobs.backups.as_ref().and_then(|backups| backups.task.clone()).expect("the task");
    assert_eq!(task.members.get(&name(0)), Some(&restored));
}

#[test]
fn restore_retires_no_member_while_one_is_down() {
    // Only a restore that was approved to replace data may wait, because clients can write meanwhile.
    for (action, waits) in [(Action::Replace, true), (Action::Restore, false)] {
        let mut cluster = Cluster::before_switch(action);
        cluster.loses_leader(2, None);
        cluster.world.clock = Some(NOW + 31);
        assert_eq!(intent_of(&cluster.settle()), None, "{action}");
        let record = cluster.record();
        assert!(record.retired.is_empty(), "{action}");
        assert_eq!(record.jobs.backups.as_ref().is_some_and(|backups| backups.task.is_some()), waits, "{action}");
    }
}

fn restart_of(plan: &Plan) -> Option<PilotName> {
    let Some(OperationKind::Restart { member, .. }) = intent_of(plan) else { return None };
    Some(member.name)
}

#[test]
fn upgrade_does_not_pause_before_the_last_but_one_member() {
    let mut cluster = Cluster::upgrading(&[0, 1]);
    assert_eq!(restart_of(&cluster.settle()), Some(name(1)));
    assert_eq!(cluster.record().upgrade_pause.as_ref(), None);
}

#[test]
fn last_member_of_an_upgrade_restarts_only_after_its_approval() {
    let mut cluster = Cluster::upgrading(&[0]);
    let approval = cluster.condition(UPGRADE_PAUSED).approval.expect("an approval");
    assert_eq!(approval.claim, "data-c-0");
    assert_eq!(cluster.plan().act, None);

    cluster.approves(0, "finish-upgrade-3.5-0");
    assert_eq!(cluster.settle().act, None, "that approval is of an earlier upgrade");

    cluster.approves(0, approval.operation.as_str());
    assert_eq!(restart_of(&cluster.settle()), Some(name(0)));
    assert!(UpgradePause::approves(cluster.record(), "3.6"));
    assert_eq!(cluster.record().condition(UPGRADE_PAUSED), None);
}

#[test]
fn paused_upgrade_holds_evictions_until_approved_or_reverted() {
    let mut cluster = Cluster::upgrading(&[0]);
    assert!(!holds_evictions(&cluster.world));
    let approval = cluster.condition(UPGRADE_PAUSED).approval.expect("an approval");
    assert!(holds_evictions(&cluster.world));

    let mut reverted = cluster.world.clone();
    outdated(&mut reverted, &[1, 2]);
    assert!(!holds_evictions(&reverted));

    cluster.approves(0, approval.operation.as_str());
    assert_eq!(restart_of(&cluster.settle()), Some(name(0)));
    assert!(!holds_evictions(&cluster.world));
}

#[test]
fn rollback_ends_the_pause_of_an_upgrade() {
    let mut cluster = Cluster::upgrading(&[0]);
    cluster.condition(UPGRADE_PAUSED);
    runs(&mut cluster.world, 1, "3.5.32");
    cluster.settle();
    assert_eq!(cluster.record().upgrade_pause.as_ref(), None);
    assert_eq!(cluster.record().condition(UPGRADE_PAUSED), None);
}
