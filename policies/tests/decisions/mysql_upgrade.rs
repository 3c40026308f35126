//! MySQL's pause before the last member of an upgrade: the way back is a backup that the old version can open.

use crate::voters::Cluster;
use crate::world::*;
use policies::database::mysql::{TRAITS, VERSION_RULES};
use policies::plan::condition::UPGRADE_PAUSED;
use protocol::backup::{BackupReport, BackupTask, BackupsRecord, Outcome, Step, Summary, Task};
use protocol::database::DatabasePhase;
use protocol::id::OperationId;
use protocol::regroup::{Group, Standing};
use protocol::upgrade_pause::UpgradePause;
use std::collections::BTreeMap;

const NOW: u64 = 1_000;
const GROUP: Group = Group { generation: 4, lineage: 77 };
const MEMBERS: [u32; 5] = [0, 1, 2, 3, 4];

/// A group with a backup destination, in which all members but `last` run 9.6.
fn upgraded_except(last: u32) -> Cluster {
    let mut cluster = Cluster::new(healthy(&MEMBERS, 5), &TRAITS, VERSION_RULES);
    cluster.world.clock = Some(NOW);
    for member in MEMBERS {
        runs(&mut cluster.world, member, if member == last { "8.4.2" } else { "9.6.0" });
        pilot(&mut cluster.world, member).jobs.backup = Some(BackupReport::default().into());
        let report = cluster.admin(member).group.get_or_insert_default();
        report.standing = Standing::Active;
        report.promised = GROUP.generation;
        report.last = Some(GROUP);
    }
    outdated(&mut cluster.world, &[last]);
    cluster.record().regroup.generation = GROUP.generation;
    let state = BackupsRecord {
        complete: vec![Summary { name: "earlier".to_owned(), ..Summary::default() }],
        since: NOW,
        last_scheduled: NOW,
        last_verify_scheduled: NOW,
        ..BackupsRecord::default()
    };
    cluster.record().jobs.backups = Some(Box::new(state));
    cluster
}

fn backups(cluster: &mut Cluster) -> &mut BackupsRecord {
    cluster.record().jobs.backups.as_deref_mut().expect("a destination")
}

fn work() -> BackupTask {
    BackupTask::create("nightly")
}

fn queued() -> Task {
    Task {
        id: OperationId::new("9-backup"),
        request: None,
        work: work(),
        step: Step::Queued,
        members: BTreeMap::new(),
        step_started: NOW,
        started: NOW,
        progress: String::new(),
        progress_at: NOW,
    }
}

fn backup_ends(cluster: &mut Cluster, error: Option<&str>) {
    let state = backups(cluster);
    state.task = None;
    state.outcomes.push(Outcome { request: None, work: work(), ended: NOW, error: error.map(Into::into), cause: None });
}

#[test]
fn pause_advises_a_restore_instead_of_the_old_image() {
    let message = upgraded_except(0).condition(UPGRADE_PAUSED.name).message;
    assert!(message.contains("Do not revert the image"), "{message}");
    assert!(message.contains("To go back, restore a backup of the old version"), "{message}");
}

#[test]
fn running_backup_of_an_upgraded_member_is_followed_by_one_of_the_old_version() {
    let mut cluster = upgraded_except(0);
    let members = BTreeMap::from([(name(4), identity(4))]);
    backups(&mut cluster).task = Some(Task { step: Step::Snapshot, members, ..queued() });
    assert_eq!(intent_of(&cluster.settle()), None);
    backup_ends(&mut cluster, None);
    assert_eq!(intent_of(&cluster.settle()), None);

    cluster.world.clock = Some(NOW + 1);
    cluster.settle();
    let task = backups(&mut cluster).task.clone().expect("another backup");
    assert_eq!(task.members, BTreeMap::from([(name(0), identity(0))]));
}

#[test]
fn no_upgraded_member_takes_a_backup_before_the_approval() {
    let mut cluster = upgraded_except(1);
    let pause = UpgradePause::new(name(1), "9.6".to_owned(), NOW);
    cluster.record().upgrade_pause = Some(pause.clone());
    backup_ends(&mut cluster, Some("the volume is full"));
    pilot(&mut cluster.world, 1).database.phase = DatabasePhase::Starting;
    backups(&mut cluster).task = Some(queued());
    cluster.settle();
    assert_eq!(backups(&mut cluster).task.as_ref().map(|task| task.step), Some(Step::Queued));
}

#[test]
fn backup_dated_in_the_future_is_not_that_of_a_later_pause() {
    let mut cluster = upgraded_except(0);
    backup_ends(&mut cluster, None);
    backups(&mut cluster).outcomes[0].ended = NOW + 1_000_000;
    cluster.settle();
    let task = backups(&mut cluster).task.clone().expect("a backup");
    assert_eq!(task.members, BTreeMap::from([(name(0), identity(0))]));
}

#[test]
fn pause_dated_in_the_future_takes_one_backup() {
    let mut cluster = upgraded_except(0);
    let pause = UpgradePause::new(name(0), "9.6".to_owned(), NOW + 1_000_000);
    cluster.record().upgrade_pause = Some(pause.clone());
    cluster.settle();
    assert!(backups(&mut cluster).task.is_some());
    backup_ends(&mut cluster, None);
    cluster.settle();
    assert_eq!(backups(&mut cluster).task, None);
}

#[test]
fn stalled_link_of_another_member_holds_the_next_restart() {
    for is_stalled in [false, true] {
        let mut cluster = upgraded_except(1);
        runs(&mut cluster.world, 1, "9.6.0");
        pilot(&mut cluster.world, 3).database.dispensable = Some(!is_stalled);
        let plan = cluster.settle();
        let printed = format!("{plan:?}");
        assert_eq!(printed.contains("the messages of c-3 do not reach another member"), is_stalled, "{printed}");
        assert_eq!(rewritten(&plan).is_none(), is_stalled, "{printed}");
    }
}
