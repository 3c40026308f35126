//! Backup tasks whose member goes down.

use crate::log_archive::{backed_up, backups, has_condition, surveys, task};
use crate::protection::{named, request, step_ends};
use crate::voters::Cluster;
use crate::world::name;
use protocol::backup::StepResult;
use protocol::backup::{Action, Step, Task};
use std::time::Duration;

const CREATE: &str = r#""action": "create""#;

fn goes_down(cluster: &mut Cluster, member: u32, seconds: u64) {
    cluster.world.pilots.remove(&name(member));
    cluster.world.admin.remove(&name(member));
    cluster.world.down_for.insert(name(member), Duration::from_secs(seconds));
}

fn running(cluster: &mut Cluster) -> Task {
    task(cluster).expect("a task")
}

fn worker(cluster: &mut Cluster) -> Option<u32> {
    running(cluster).members.keys().next()?.ordinal()
}

/// The last member is uploading a requested backup.
fn uploading(members: &[u32]) -> Cluster {
    let mut cluster = backed_up(members);
    request(&mut cluster, CREATE);
    step_ends(&mut cluster, Ok(named("").into()));
    cluster
}

#[test]
fn backup_starts_over_on_another_member_after_30_seconds() {
    let cluster = &mut uploading(&[0, 1, 2]);
    let first = running(cluster);
    goes_down(cluster, 2, 29);
    assert_eq!(worker(cluster), Some(2));
    goes_down(cluster, 2, 30);
    assert_eq!(worker(cluster), Some(1));

    let second = running(cluster);
    assert_eq!(second.id, first.id);
    assert_ne!(second.work.backup(), first.work.backup());
    for step in [Step::Snapshot, Step::Upload, Step::Commit] {
        assert_eq!(running(cluster).step, step);
        step_ends(cluster, Ok(named(second.work.backup()).into()));
    }
    let [outcome] = &backups(cluster).outcomes[..] else { panic!("a request has one outcome") };
    assert_eq!(outcome.request, first.request);
    assert!(!has_condition(cluster, "BackupFailed"));
}

#[test]
fn snapshot_of_the_first_member_does_not_count_when_it_returns() {
    let cluster = &mut uploading(&[0, 1, 2]);
    let pilots = cluster.world.pilots.clone();
    let admin = cluster.world.admin.clone();
    goes_down(cluster, 2, 30);
    cluster.settle();
    cluster.world.pilots = pilots;
    cluster.world.admin = admin;
    cluster.world.down_for.clear();
    assert_eq!(worker(cluster), Some(1));
    assert_eq!(running(cluster).step, Step::Snapshot);
}

#[test]
fn uploaded_backup_is_completed_by_another_member() {
    let cluster = &mut uploading(&[0, 1, 2]);
    step_ends(cluster, Ok(named("").into()));
    let work = running(cluster).work;
    goes_down(cluster, 2, 30);
    assert_eq!(worker(cluster), Some(1));
    assert_eq!(running(cluster).step, Step::Commit);
    assert_eq!(running(cluster).work, work);
}

#[test]
fn uploaded_backup_with_a_warning_starts_over() {
    let cluster = &mut uploading(&[0, 1, 2]);
    step_ends(cluster, Ok(StepResult::of_notes(["a page is corrupt".to_owned()])));
    goes_down(cluster, 2, 30);
    assert_eq!(running(cluster).step, Step::Snapshot);
}

#[test]
fn backup_that_loses_a_second_member_gets_no_third() {
    let cluster = &mut uploading(&[0, 1, 2, 3, 4]);
    goes_down(cluster, 4, 30);
    assert_eq!(worker(cluster), Some(3));
    goes_down(cluster, 3, 30);
    assert_eq!(worker(cluster), Some(3));
    goes_down(cluster, 3, 600);
    assert!(has_condition(cluster, "BackupFailed"));
}

#[test]
fn gap_backup_is_still_one_after_a_take_over() {
    let cluster = &mut backed_up(&[0, 1, 2]);
    surveys(cluster, true);
    assert_eq!(worker(cluster), Some(2));
    goes_down(cluster, 2, 30);
    assert_eq!(worker(cluster), Some(1));
    let backup = running(cluster).work.backup().to_owned();
    assert!(backup.ends_with("-gap"), "{backup}");
    assert_eq!(cluster.record().jobs.backup_details.gap_backup.clone().map(|gap| gap.backup), Some(backup));
}

#[test]
fn verification_on_a_dead_member_gives_way_to_a_backup() {
    let cluster = &mut uploading(&[0, 1, 2]);
    let stuck = backups(cluster).task.as_mut().expect("a task");
    stuck.work = protocol::backup::BackupTask::verify(stuck.work.backup());
    stuck.step = Step::Verify;
    goes_down(cluster, 2, 30);
    assert_eq!(running(cluster).work.action(), Action::Verify);
    request(cluster, CREATE);
    assert_eq!(running(cluster).work.action(), Action::Create);
    assert_eq!(worker(cluster), Some(1));
}
