//! What becomes of a rule's request when the policy or the facts change, and how scaling and backups give way to each other.

use crate::log_archive::{NOW, backed_up, backups, task};
use crate::protection::{named, request, step_ends};
use crate::voters::Cluster;
use crate::world::*;
use policies::automation::Tracker;
use policies::plan::record::SIZE_REFUSED;
use policies::plan::{Action, Plan, Verdict};
use policies::policy::{Limits, Policy};
use policies::world::automation::SCALED_UNDER;
use policies::world::{ObservedState, SCALED_BY_RULE, Scaled, Size, SizeOwner, WANTED_SIZE};
use protocol::backup::{BackupTask, BackupsRecord, Step, Task};
use protocol::database::VolumeState;
use protocol::id::OperationId;
use protocol::record::OperationKind;
use protocol::scaling::RuleState;
use protocol::time::Timestamp;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

const MORE: &str = "rules: [{name: more, when: cluster.members < 7, for: 0s, add: 4}]";
const FEWER: &str = "rules: [{name: fewer, when: 'true', for: 0s, remove: 4}]";
/// Its rules are false.
const STEADY: &str = "rules: [{name: more, when: 'false', add: 1}]";
/// Longer than the default cooldown.
const AN_HOUR: Timestamp = Timestamp::from_millis(3_600_000);

fn policy(spec: &str) -> Arc<Policy> {
    let file =
        format!("{{apiVersion: pilotmesh.io/v1alpha1, kind: ClusterPolicy, metadata: {{name: t}}, spec: {{{spec}}}}}");
    Policy::parse(&file, "p.yaml").expect("a policy").into()
}

fn scale_policy(scale: &str) -> Arc<Policy> {
    policy(&format!("scale: {{{scale}}}"))
}

/// A replica set with one backup. `members` is declared, unless it is `None`.
fn replica_set(size: u32, members: Option<u32>, scale: &str) -> Cluster {
    let mut cluster = backed_up(&(0..size).collect::<Vec<_>>());
    cluster.world.policy = scale_policy(scale);
    if let Some(members) = members {
        cluster.world.set.requests.insert("members".to_owned(), members.to_string());
        cluster.record().size_declared_on = Some(cluster.world.set.object.uid.clone());
    }
    cluster
}

/// The world as a coordinator sees it after an hour, and that coordinator's tracker.
fn watched(world: &ObservedState) -> (ObservedState, Tracker) {
    let mut world = world.clone();
    let mut tracker = Tracker::default();
    world.apply_rule_sizes();
    tracker.update(Timestamp::default(), &world);
    world.rules = tracker.update(AN_HOUR, &world);
    (world, tracker)
}

fn patch_set(world: &mut ObservedState, patch: &Value) {
    let set = &mut world.set;
    let annotations = &patch["metadata"]["annotations"];
    if let Some(text) = annotations.get(SCALED_BY_RULE) {
        set.automation.scaled = text.as_str().and_then(Scaled::parse);
    }
    if let Some(text) = annotations.get(SCALED_UNDER) {
        set.automation.scaled_under = text.as_str().map(str::to_owned);
    }
    if let Some(replicas) = patch["spec"]["replicas"].as_u64() {
        set.replicas = replicas.try_into().expect("a size");
        let wanted = annotations[WANTED_SIZE].as_str().and_then(|text| text.split_once(" of "));
        set.noted = wanted.map(|(wanted, _)| Size { now: set.replicas, wanted: wanted.parse().expect("a size") });
    }
}

/// Carries out the plans up to the first that opens an operation, commands a member or does nothing. Returns that one.
fn run(world: &mut ObservedState) -> Plan {
    for _ in 0..50 {
        let plan = plan_under(Limits::from(&*world.policy), &watched(world).0);
        if apply_label(world, &plan).is_some() {
            continue;
        }
        if let Some(Action::Correct(_, _, patch)) = &plan.act {
            patch_set(world, patch);
        } else if let Some(Action::Scale(_, size)) = &plan.act {
            world.set.replicas = size.now;
            world.set.noted = size.note();
        } else if let Some(Action::WriteRecord(_, written)) = &plan.act
            && written.intent == record(world).intent
        {
            assert_eq!(written.condition(SIZE_REFUSED), None);
            *record(world) = (**written).clone();
        } else {
            return plan;
        }
    }
    panic!("the decisions do not settle");
}

/// The size that is wanted once the coordinator has acted. It must not ask for a user.
#[track_caller]
fn wanted(cluster: &mut Cluster) -> u32 {
    let plan = run(&mut cluster.world);
    assert!(plan.reasons.iter().all(|reason| reason.verdict != Verdict::Refuse), "{plan:?}");
    cluster.world.set.wanted()
}

/// The same StatefulSet and policy, after members have joined or left.
fn with_members(before: &Cluster, size: u32) -> Cluster {
    let mut cluster = replica_set(size, None, "");
    cluster.world.policy = before.world.policy.clone();
    cluster.world.set = before.world.set.clone();
    cluster.record().size_declared_on = before.world.record.as_ref().and_then(|it| it.record.size_declared_on.clone());
    cluster
}

fn grant_decommission(cluster: &mut Cluster, member: u32) {
    leaving(&mut cluster.world, member);
    let intent = cluster.record().intent.as_mut().expect("an operation");
    intent.kind = OperationKind::Decommission { leaver: voter(member), identity: identity(member), granted: true };
}

#[test]
fn minimum_raised_during_a_scale_in_is_reached() {
    for members in [Some(5), None] {
        for has_digest in [true, false] {
            let mut cluster = replica_set(5, members, &format!("bounds: {{min: 3}}, {FEWER}"));
            assert_eq!(wanted(&mut cluster), 3);
            let mut cluster = with_members(&cluster, 4);
            cluster.world.set.automation.scaled_under.take_if(|_| !has_digest);
            cluster.world.policy = scale_policy(&format!("bounds: {{min: 5}}, {FEWER}"));
            assert_eq!(wanted(&mut cluster), 5, "{members:?} {has_digest}");
        }
    }
}

#[test]
fn own_take_back_is_no_revert() {
    let mut cluster = replica_set(3, None, &format!("bounds: {{max: 5}}, {MORE}"));
    assert_eq!(wanted(&mut cluster), 5);
    joining(&mut cluster.world, 3);
    cluster.world.policy = scale_policy(&format!("bounds: {{max: 3}}, {STEADY}"));
    assert_eq!(wanted(&mut cluster), 3);

    let mut cluster = with_members(&cluster, 3);
    cluster.world.policy = scale_policy(&format!("bounds: {{max: 5}}, {MORE}"));
    assert_eq!(wanted(&mut cluster), 5);
}

#[test]
fn revert_stops_only_the_policy_that_was_reverted() {
    let mut cluster = replica_set(3, None, MORE);
    assert_eq!(wanted(&mut cluster), 7);
    cluster.world.set.replicas = 3;
    let plan = run(&mut cluster.world);
    assert!(plan.reasons.iter().any(|reason| reason.fact.contains("was reverted")), "{plan:?}");
    cluster.world.policy = scale_policy(&format!("bounds: {{max: 5}}, {MORE}"));
    assert_eq!(wanted(&mut cluster), 5);
}

#[test]
fn edited_rules_end_a_request_after_the_open_step() {
    for members in [Some(3), None] {
        let mut out = replica_set(3, members, MORE);
        assert_eq!(wanted(&mut out), 7);
        joining(&mut out.world, 3);
        out.world.policy = scale_policy(STEADY);
        assert_eq!(wanted(&mut out), 4, "{members:?}");

        let mut inward = replica_set(7, members.map(|_| 7), &format!("bounds: {{min: 3}}, {FEWER}"));
        assert_eq!(wanted(&mut inward), 3);
        grant_decommission(&mut inward, 6);
        inward.world.policy = scale_policy(STEADY);
        assert_eq!(wanted(&mut inward), 6, "{members:?}");
    }
}

#[test]
fn edit_of_other_settings_interrupts_nothing() {
    let mut cluster = replica_set(3, None, MORE);
    assert_eq!(wanted(&mut cluster), 7);
    let before = cluster.world.set.clone();
    // A request that had ended would be made again, but not within this cooldown.
    cluster.world.policy = policy(&format!("scale: {{cooldown: 2h, {MORE}}}, backup: {{keep: 3}}"));
    assert_eq!(wanted(&mut cluster), 7);
    assert_eq!(cluster.world.set, before);
}

#[test]
fn end_of_a_period_takes_back_pods_that_never_joined() {
    let mut cluster = replica_set(3, Some(3), "bounds: {min: 3}, schedule: [{min: 5, to: '01:00'}]");
    assert_eq!(wanted(&mut cluster), 5);
    cluster.world.clock = Some(3_600);
    assert_eq!(wanted(&mut cluster), 3);
}

#[test]
fn start_of_a_period_ends_a_scale_in() {
    let mut cluster = replica_set(7, None, "bounds: {min: 3}, schedule: [{min: 7, from: '01:00'}]");
    assert_eq!(wanted(&mut cluster), 3);
    let mut cluster = with_members(&cluster, 5);
    cluster.world.clock = Some(3_600);
    assert_eq!(wanted(&mut cluster), 7);
}

/// A rule has taken three members to seven.
fn scaled_out(members: Option<u32>) -> Cluster {
    let mut cluster = replica_set(3, members, MORE);
    assert_eq!(wanted(&mut cluster), 7);
    with_members(&cluster, 7)
}

#[test]
fn size_returns_to_members_once_no_rule_is_left() {
    let mut cluster = scaled_out(Some(3));
    cluster.world.policy = scale_policy("cooldown: 2h");
    assert_eq!(wanted(&mut cluster), 7);
    cluster.world.policy = Arc::default();
    assert_eq!(wanted(&mut cluster), 3);

    let mut cluster = with_members(&cluster, 3);
    assert_eq!(wanted(&mut cluster), 3);
    assert_eq!(cluster.world.set.automation, Default::default());
}

#[test]
fn removal_of_the_last_rule_starts_the_cooldown_over() {
    let (mut world, mut tracker) = watched(&scaled_out(Some(3)).world);
    assert_eq!(world.rules.members_settled_for, Duration::from_hours(1));
    world.policy = Arc::default();
    let mut settled_after = |wait: Duration| tracker.update(AN_HOUR.plus(wait), &world).members_settled_for;
    assert_eq!(settled_after(Duration::ZERO), Duration::ZERO);
    assert_eq!(settled_after(Duration::from_mins(30)), Duration::from_mins(30));
}

#[test]
fn end_of_the_cooldown_wakes_a_coordinator_without_rules() {
    let (mut world, mut tracker) = watched(&scaled_out(Some(3)).world);
    world.policy = scale_policy("cooldown: 40s");
    tracker.update(AN_HOUR, &world);
    assert!(!tracker.is_due(AN_HOUR.plus(Duration::from_secs(39))));
    assert!(tracker.is_due(AN_HOUR.plus(Duration::from_secs(40))));
}

#[test]
fn schedule_says_how_many_members_have_joined() {
    let mut cluster = replica_set(3, Some(3), "bounds: {min: 3}, schedule: [{min: 7, from: '01:00'}]");
    cluster.world.clock = Some(3_600);
    assert_eq!(wanted(&mut cluster), 7);
    let (world, tracker) = watched(&cluster.world);
    let status = tracker.statuses(AN_HOUR, &world, Limits::from(&*world.policy)).remove(0);
    assert_eq!(status.reason.as_deref(), Some("7 members are requested, and 3 have joined so far"));
}

#[test]
fn size_stays_without_rules_if_nothing_is_declared() {
    let mut cluster = scaled_out(None);
    cluster.world.policy = Arc::default();
    assert_eq!(wanted(&mut cluster), 7);
    assert_eq!(cluster.world.set.automation, Default::default());
}

#[test]
fn size_that_the_previous_release_chose_outlasts_its_rule() {
    let mut cluster = scaled_out(Some(3));
    cluster.world.set.automation.scaled_under = None;
    cluster.world.policy = Arc::default();
    assert_eq!(wanted(&mut cluster), 7);
}

#[test]
fn size_follows_the_bounds_whatever_the_load() {
    for members in [Some(3), None] {
        let mut cluster = scaled_out(members);
        cluster.world.policy = scale_policy(&format!("bounds: {{max: 5}}, {STEADY}"));
        assert_eq!(wanted(&mut cluster), 5);
        assert_eq!(wanted(&mut replica_set(3, members, &format!("bounds: {{min: 5}}, {STEADY}"))), 5);
    }
    assert_eq!(wanted(&mut replica_set(7, None, "bounds: {max: 5}")), 7);
    assert_eq!(wanted(&mut replica_set(7, Some(7), &format!("bounds: {{max: 5}}, {STEADY}"))), 7);
}

#[test]
fn applied_replicas_get_a_remedy_before_any_rule_is_due() {
    let mut cluster = replica_set(3, None, STEADY);
    cluster.world.set.automation.size_owner = Some(SizeOwner::AppliedManifest);
    assert_eq!(wanted(&mut cluster), 3);
    let message = &cluster.record().condition("PolicyRuleUnsupported").expect("the condition").message;
    assert!(message.contains("`kubectl apply edit-last-applied statefulset/c`"), "{message}");

    cluster.world.policy = scale_policy(MORE);
    assert_eq!(wanted(&mut cluster), 3);
    cluster.world.set.automation.size_owner = None;
    assert_eq!(wanted(&mut cluster), 7);
    assert_eq!(cluster.record().condition("PolicyRuleUnsupported"), None);
}

#[test]
fn rule_at_the_replication_factor_says_so() {
    let mut world = healthy(&[0, 1, 2], 3);
    world.policy = scale_policy(&format!("bounds: {{min: 1}}, {FEWER}"));
    let (world, tracker) = watched(&world);
    let status = tracker.statuses(AN_HOUR, &world, Limits::from(&*world.policy)).remove(0);
    assert_eq!(status.state, RuleState::Met);
    assert!(status.reason.as_ref().is_some_and(|why| why.contains("the replication factor is 3")), "{status:?}");
}

const CREATE: &str = r#""action": "create""#;

fn worker(cluster: &mut Cluster) -> Option<u32> {
    backups(cluster).task.as_ref()?.members.keys().next()?.ordinal()
}

/// The last member is uploading a requested backup.
fn uploading(size: u32) -> Cluster {
    let mut cluster = replica_set(size, None, "");
    request(&mut cluster, CREATE);
    step_ends(&mut cluster, Ok(named("").into()));
    assert_eq!(worker(&mut cluster), Some(size - 1));
    cluster
}

#[test]
fn scale_in_waits_for_a_backup_and_a_scale_out_does_not() {
    let mut cluster = uploading(5);
    cluster.world.policy = scale_policy(FEWER);
    assert_eq!(wanted(&mut cluster), 5);
    backups(&mut cluster).task = None;
    assert_eq!(wanted(&mut cluster), 3);

    let mut cluster = uploading(3);
    cluster.world.policy = scale_policy(MORE);
    assert_eq!(wanted(&mut cluster), 7);
}

#[test]
fn scale_in_goes_before_a_backup_that_is_due_too() {
    let mut cluster = replica_set(5, None, "");
    cluster.world.policy = policy(&format!("backup: {{schedule: '* * * * *'}}, scale: {{{FEWER}}}"));
    assert_eq!(wanted(&mut cluster), 3);
}

/// The fifth member has joined before the fourth, which now waits.
fn joined_out_of_order(scale: &str) -> Cluster {
    let mut cluster = backed_up(&[0, 1, 2, 4]);
    cluster.world.policy = scale_policy(scale);
    cluster.world.set.replicas = 5;
    newcomer(&mut cluster.world, 3, VolumeState::Empty);
    cluster
}

#[test]
fn lowered_maximum_ends_a_scale_out_that_has_left_a_gap() {
    let mut cluster = joined_out_of_order(&format!("bounds: {{min: 3, max: 4}}, {STEADY}"));
    run(&mut cluster.world);
    assert_eq!(cluster.world.set.wanted(), 4);
}

#[test]
fn gap_is_filled_first_if_the_minimum_keeps_the_last_member() {
    let mut cluster = joined_out_of_order("bounds: {min: 4, max: 4}");
    kept_for(&mut cluster.world, 4);
    let plan = run(&mut cluster.world);
    assert!(matches!(intent_of(&plan), Some(OperationKind::Join { .. })), "{plan:?}");
}

#[test]
fn backup_avoids_members_that_are_to_leave() {
    let mut cluster = replica_set(5, None, "");
    kept_for(&mut cluster.world, 3);
    // The next decommission waits for `scale.settle`.
    cluster.world.quiet_for = Default::default();
    request(&mut cluster, CREATE);
    run(&mut cluster.world);
    assert_eq!(worker(&mut cluster), Some(2));
}

#[test]
fn another_member_takes_over_from_one_that_has_left() {
    let mut cluster = uploading(5);
    gone(&mut cluster.world, 4);
    cluster.world.pods.remove(&name(4));
    cluster.world.admin.remove(&name(4));
    cluster.world.set.replicas = 4;
    kept_for(&mut cluster.world, 3);
    cluster.world.quiet_for = Default::default();
    run(&mut cluster.world);
    assert_eq!(worker(&mut cluster), Some(2));
    assert_eq!(backups(&mut cluster).outcomes, []);
}

#[test]
fn scheduled_backup_that_loses_its_member_is_repeated_twice() {
    let mut cluster = replica_set(3, None, "");
    cluster.world.policy = policy("backup: {schedule: '5 0 * * *', drillSchedule: never}");
    for attempt in 1..=3 {
        assert_eq!(task(&mut cluster).map(|task| task.step), Some(Step::Snapshot), "attempt {attempt}");
        let running = backups(&mut cluster).task.as_mut().expect("a backup");
        running.members.values_mut().for_each(|replaced| *replaced = identity(9));
    }
    assert_eq!(task(&mut cluster), None);
    assert_eq!(backups(&mut cluster).outcomes.len(), 3);
}

#[test]
fn decommission_from_a_ring_waits_for_its_share_of_a_backup() {
    let mut world = healthy(&[0, 1, 2, 3], 4);
    kept_for(&mut world, 3);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })));
    let upload = Task {
        id: OperationId::new("backup-b"),
        request: None,
        work: BackupTask::create("b"),
        step: Step::Upload,
        members: (0..4).map(|member| (name(member), identity(member))).collect(),
        step_started: NOW,
        started: NOW,
        progress: String::new(),
        progress_at: NOW,
    };
    record(&mut world).jobs.backups = Some(Box::new(BackupsRecord { task: Some(upload), ..BackupsRecord::default() }));
    let plan = plan(&world);
    assert_eq!(intent_of(&plan), None);
    assert!(plan.reasons.iter().any(|reason| reason.fact == "c-3 takes part in the running backup"), "{plan:?}");
}
