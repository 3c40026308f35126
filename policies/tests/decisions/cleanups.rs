//! Cleanup after joins, and the operations that wait for it.

use crate::world::*;
use policies::job::cleanup::{new_record, outstanding};
use policies::job::repair::repair_wanted;
use policies::job::{JOB_FAILING, assignment};
use policies::plan::record::DATA_LOST;
use policies::plan::{Action, Rule};
use policies::world::{ObservedState, Size};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{OperationId, PilotName};
use protocol::job::{JobAssignment, JobKind, JobState, JobStatus};
use protocol::record::{MemberRecord, Operation, OperationKind};
use std::sync::Arc;

/// The same cluster with pilots that run jobs. Its record has no cleanup, as after an adoption or an earlier release.
fn with_jobs(mut world: ObservedState) -> ObservedState {
    for pilot in world.pilots.values_mut() {
        Arc::make_mut(&mut pilot.report).jobs.supported = vec![JobKind::Cleanup, JobKind::Repair];
    }
    world
}

fn cleaned(world: &mut ObservedState, ordinals: &[u32]) {
    let mut cleanup = new_record(record(world));
    cleanup.members.extend(ordinals.iter().map(|ordinal| (identity(*ordinal), true)));
    record(world).jobs.cleanup = Some(cleanup);
}

fn job(world: &ObservedState) -> Option<JobAssignment> {
    assignment(world, LIMITS, &world.record.as_ref().expect("a record").record)
}

fn assigned(world: &ObservedState) -> Option<PilotName> {
    job(world)?.member
}

fn paused_because(world: &ObservedState) -> String {
    let job = job(world).expect("the cleanup is outstanding");
    assert_eq!(job.member, None, "{job:?}");
    job.step
}

fn reports(world: &mut ObservedState, ordinal: u32, state: JobState, failures: u32) {
    let job = record(world).jobs.cleanup.as_ref().expect("started").job.clone();
    let (piece, error) = (Some("table shop.items".to_owned()), (failures > 0).then(|| "no space left".to_owned()));
    let status =
        JobStatus { job, kind: JobKind::Cleanup, state, pieces_done: 1, pieces_total: 3, piece, failures, error };
    pilot(world, ordinal).jobs.own = Some(status);
}

/// Four members, of which three are wanted.
fn scaling_in() -> ObservedState {
    let mut world = with_jobs(healthy(&[0, 1, 2, 3], 4));
    kept_for(&mut world, 3);
    world
}

#[test]
fn cluster_without_recorded_cleanup_is_cleaned_member_by_member() {
    let mut world = with_jobs(healthy(&[0, 1, 2], 3));
    assert_eq!(assigned(&world), None, "the job is recorded first");
    written(&mut world);
    for ordinal in 0..3 {
        let job = job(&world).expect("unfinished");
        assert_eq!((job.member, job.members_done, job.members_total), (Some(name(ordinal)), ordinal, 3));
        reports(&mut world, ordinal, JobState::Running, 0);
        assert_eq!(plan(&world).act, None);
        reports(&mut world, ordinal, JobState::Done, 0);
        written(&mut world);
        assert_eq!(record(&mut world).intent, None);
    }
    assert_eq!((job(&world), plan(&world).act), (None, None));
}

#[test]
fn no_cleanup_for_one_member_or_a_database_without_the_job() {
    for world in [with_jobs(healthy(&[0], 1)), healthy(&[0, 1, 2], 3)] {
        assert_eq!((job(&world), plan(&world).act), (None, None));
    }
}

#[test]
fn join_by_any_release_invalidates_the_cleanup_but_a_leave_does_not() {
    let mut world = with_jobs(healthy(&[0, 1, 2, 3], 4));
    cleaned(&mut world, &[0, 1, 2, 3]);
    gone(&mut world, 3);
    assert_eq!(outstanding(record(&mut world)).count(), 0);
    record(&mut world).members.insert(name(3), MemberRecord { claim: claim(3), identity: identity(7) });
    assert_eq!(outstanding(record(&mut world)).count(), 4);
}

#[test]
fn result_of_an_earlier_cleanup_does_not_count() {
    let mut world = with_jobs(healthy(&[0, 1, 2], 3));
    cleaned(&mut world, &[]);
    reports(&mut world, 0, JobState::Done, 0);
    record(&mut world).next_operation += 1;
    cleaned(&mut world, &[]);
    assert_eq!((assigned(&world), plan(&world).act), (Some(name(0)), None));
}

#[test]
fn cleanup_pauses_for_operations_and_for_members_that_are_down() {
    let started = || {
        let mut world = with_jobs(healthy(&[0, 1, 2], 3));
        cleaned(&mut world, &[]);
        world
    };
    let mut world = started();
    world.set.replicas = 4;
    assert_eq!(paused_because(&world), "cleanup is paused: c-3 has yet to join");
    let mut world = started();
    outdated(&mut world, &[1]);
    assert_eq!(paused_because(&world), "cleanup is paused: c-1 has yet to be restarted");
    restarting(&mut world);
    assert_eq!(paused_because(&world), "cleanup is paused: operation 8-restart-c-2 is running");
    let mut world = started();
    pilot(&mut world, 2).database.phase = DatabasePhase::Restarting;
    assert!(paused_because(&world).contains("c-2"));
}

#[test]
fn member_that_has_not_seen_the_join_is_not_assigned() {
    let mut world = with_jobs(healthy(&[0, 1, 2, 3], 4));
    cleaned(&mut world, &[]);
    pilot(&mut world, 0).ring = Some(ring(&[0, 1, 2]).into());
    assert!(paused_because(&world).contains("c-3"));
}

#[test]
fn decommission_waits_until_every_other_member_is_cleaned() {
    let mut world = scaling_in();
    cleaned(&mut world, &[0, 1]);
    reports(&mut world, 2, JobState::Running, 0);
    let waiting = plan(&world);
    assert!(waits_for(&waiting, Rule::CleanupFirst), "{waiting:?}");
    let progress = "cleanup is running on c-2: table shop.items (1 of 3 pieces done); 2 of 4 members done";
    assert!(waiting.reasons.iter().any(|reason| reason.fact.ends_with(progress)), "{waiting:?}");
    cleaned(&mut world, &[0, 1, 2]);
    assert_eq!(assigned(&world), None, "the leaving member is not cleaned");
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Decommission { .. })));
}

#[test]
fn scale_in_keeps_the_pod_while_cleanup_is_outstanding() {
    let mut world = with_jobs(healthy(&[0, 1, 2, 3], 3));
    assert_eq!(scaled(&mut world), Size { now: 4, wanted: 3 });
}

#[test]
fn cleanup_that_a_decommission_needs_does_not_wait_for_a_rollout() {
    let mut world = scaling_in();
    cleaned(&mut world, &[]);
    outdated(&mut world, &[1]);
    assert_eq!(assigned(&world), Some(name(0)));
}

#[test]
fn decommission_that_is_not_granted_yet_is_withdrawn_for_cleanup() {
    let mut world = scaling_in();
    leaving(&mut world, 3);
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
}

#[test]
fn withdrawing_a_granted_decommission_requires_a_new_cleanup() {
    let mut world = scaling_in();
    cleaned(&mut world, &[0, 1, 2, 3]);
    let kind = OperationKind::Decommission { leaver: voter(3), identity: identity(3), granted: true };
    record(&mut world).intent = Some(Operation { operation: OperationId::new("9-leave"), begun: EPOCH, kind });
    pilot(&mut world, 0).database.replication = Some(4);
    sized(&mut world);
    written(&mut world);
    assert_eq!(record(&mut world).intent, None);
    assert_eq!(outstanding(record(&mut world)).count(), 4);
}

#[test]
fn pilot_that_predates_jobs_blocks_the_decommission_and_is_named() {
    let mut world = scaling_in();
    pilot(&mut world, 0).jobs.supported.clear();
    assert!(waits_for(&plan(&world), Rule::CleanupFirst));
    assert!(paused_because(&world).ends_with("the pilot of c-0 is too old to run it: upgrade the pilot image"));
}

#[test]
fn replacement_cleans_the_survivors_then_repairs_them() {
    let mut world = with_jobs(with_a_lost_disk());
    written(&mut world);
    assert_eq!(assigned(&world), None, "nothing is dropped before the approval");
    approve(&mut world, "9-repair-and-replace-c-2");
    written(&mut world);
    for ordinal in 0..2 {
        assert!(waits_for(&plan(&world), Rule::CleanupFirst), "{:?}", plan(&world));
        assert_eq!(repair_wanted(&world, record(&mut world.clone())), None);
        assert_eq!(assigned(&world), Some(name(ordinal)));
        reports(&mut world, ordinal, JobState::Done, 0);
        written(&mut world);
    }
    let repair = job(&world).expect("the repair");
    assert_eq!((repair.kind, repair.member, repair.members_total), (JobKind::Repair, Some(name(0)), 2));
    repaired(&mut world, "9-repair-and-replace-c-2");
    assert_eq!(intent_of(&plan(&world)), Some(replacement()));
}

#[test]
fn request_for_removenode_warns_of_outstanding_cleanup() {
    let message = |clean: &[u32]| {
        let mut world = healthy(&[0, 1, 2, 3, 4], 5);
        for lost in [3, 4] {
            newcomer(&mut world, lost, VolumeState::Empty);
            marked(&mut world, lost);
        }
        let mut world = with_jobs(world);
        cleaned(&mut world, clean);
        written(&mut world);
        record(&mut world).condition(DATA_LOST).expect("reported").message.clone()
    };
    assert!(message(&[0]).contains("run `nodetool flush` and `nodetool cleanup` on c-1, c-2"), "{}", message(&[0]));
    assert!(!message(&[0, 1, 2]).contains("cleanup"));
}

#[test]
fn repeated_failures_raise_a_condition_until_a_piece_succeeds() {
    let mut world = with_jobs(healthy(&[0, 1, 2], 3));
    cleaned(&mut world, &[]);
    reports(&mut world, 0, JobState::Waiting, 2);
    assert_eq!(plan(&world).act, None);
    reports(&mut world, 0, JobState::Waiting, 3);
    written(&mut world);
    assert!(record(&mut world).condition(JOB_FAILING).is_some_and(|condition| condition.message.contains("c-0")));
    assert!(job(&world).is_some_and(|job| job.step.ends_with("no space left")));
    assert!(!matches!(plan(&world).act, Some(Action::WriteRecord(..))), "it is written once");
    reports(&mut world, 0, JobState::Running, 0);
    written(&mut world);
    assert_eq!(record(&mut world).condition(JOB_FAILING), None);
}
