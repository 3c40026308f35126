//! The log archive: its conditions, the backup that closes a gap, and the secondary that takes backups.

use crate::voters::Cluster;
use crate::world::*;
use policies::database::mongodb::{TRAITS, VERSION_RULES};
use policies::job::backup::{LOG_ARCHIVE_FAILING, LOG_ARCHIVE_GAP};
use protocol::admin::Lag;
use protocol::archive::ArchiveStatus;
use protocol::backup::{Action, BackupReport, BackupsRecord, Outcome, Step, Summary, Task};
use protocol::id::PilotName;
use std::sync::Arc;
use std::time::Duration;

pub(crate) const NOW: u64 = 1_000;

/// A cluster with one backup.
pub(crate) fn backed_up(members: &[u32]) -> Cluster {
    let size = u32::try_from(members.len()).expect("a small cluster");
    let mut cluster = Cluster::new(healthy(members, size), &TRAITS, VERSION_RULES);
    cluster.world.clock = Some(NOW);
    for member in members {
        pilot(&mut cluster.world, *member).jobs.backup = Some(BackupReport::default().into());
    }
    let complete = vec![Summary { name: "first".to_owned(), ..Summary::default() }];
    cluster.record().jobs.backups = Some(Box::new(BackupsRecord { complete, since: NOW, ..BackupsRecord::default() }));
    cluster
}

pub(crate) fn backups(cluster: &mut Cluster) -> &mut BackupsRecord {
    cluster.record().jobs.backups.as_deref_mut().expect("a destination")
}

/// The primary has listed the destination after the last task.
pub(crate) fn surveys(cluster: &mut Cluster, needs_backup: bool) -> &mut ArchiveStatus {
    let status = ArchiveStatus {
        history: "h".to_owned(),
        surveyed: Some(backups(cluster).sequence),
        needs_backup,
        ..ArchiveStatus::default()
    };
    cluster.admin(0).archive.insert(status)
}

pub(crate) fn task(cluster: &mut Cluster) -> Option<Task> {
    cluster.settle();
    backups(cluster).task.clone()
}

#[track_caller]
fn backup_ends(cluster: &mut Cluster, error: Option<&str>) {
    let work = task(cluster).expect("a backup").work;
    assert_eq!(work.action(), Action::Create);
    let state = backups(cluster);
    state.task = None;
    state.sequence += 1;
    if error.is_none() {
        state.complete.push(Summary { name: work.backup().to_owned(), ..Summary::default() });
    }
    state.outcomes.push(Outcome { request: None, work, ended: NOW, error: error.map(Into::into), cause: None });
}

pub(crate) fn has_condition(cluster: &mut Cluster, kind: &str) -> bool {
    cluster.settle();
    cluster.record().condition(kind).is_some()
}

/// The members that take the backup for a gap, or `None` while it is queued.
fn takers(cluster: &mut Cluster) -> Option<Vec<PilotName>> {
    surveys(cluster, true);
    let task = task(cluster).expect("a backup");
    (task.step != Step::Queued).then(|| task.members.into_keys().collect())
}

#[test]
fn gap_is_reported_until_a_new_backup_has_closed_it() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, true);
    assert!(has_condition(&mut cluster, LOG_ARCHIVE_GAP));
    backup_ends(&mut cluster, None);
    assert!(has_condition(&mut cluster, LOG_ARCHIVE_GAP));

    surveys(&mut cluster, false);
    assert!(!has_condition(&mut cluster, LOG_ARCHIVE_GAP));
    assert_eq!(task(&mut cluster), None);
    surveys(&mut cluster, true);
    assert!(task(&mut cluster).is_some(), "the next gap gets its own backup");
}

#[test]
fn gap_that_a_backup_does_not_close_gets_no_second_one() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, true);
    backup_ends(&mut cluster, None);
    surveys(&mut cluster, true);
    assert_eq!(task(&mut cluster), None);
    assert!(has_condition(&mut cluster, LOG_ARCHIVE_GAP));

    surveys(&mut cluster, true).history = "restored".to_owned();
    assert!(task(&mut cluster).is_some());
}

#[test]
fn unreplayable_transaction_after_the_gap_backup_gets_another() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, true).unreplayable = Some((NOW - 5) * 1000);
    backup_ends(&mut cluster, None);
    backups(&mut cluster).complete.last_mut().expect("a backup").created = NOW;
    surveys(&mut cluster, true).unreplayable = Some((NOW - 5) * 1000);
    assert_eq!(task(&mut cluster), None);

    surveys(&mut cluster, true).unreplayable = Some(NOW * 1000);
    assert!(task(&mut cluster).is_some());
}

#[test]
fn gap_after_a_later_backup_gets_its_own_without_a_survey_between() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, true);
    backup_ends(&mut cluster, None);
    add_backup(&mut cluster, "requested", NOW);
    surveys(&mut cluster, true);
    backup_ends(&mut cluster, None);
    surveys(&mut cluster, true);
    assert_eq!(task(&mut cluster), None);
}

pub(crate) fn add_backup(cluster: &mut Cluster, name: &str, created: u64) {
    backups(cluster).complete.push(Summary { name: name.to_owned(), created, ..Summary::default() });
}

#[track_caller]
fn assert_first_is_deleted(cluster: &mut Cluster) {
    let work = task(cluster).expect("a deletion").work;
    assert_eq!((work.action(), work.backup()), (Action::Delete, "first"));
}

#[test]
fn backups_for_gaps_displace_no_other_and_are_limited() {
    let mut cluster = backed_up(&[0, 1, 2]);
    Arc::make_mut(&mut cluster.world.policy).backup.keep = 1;
    for _ in 0..10 {
        surveys(&mut cluster, true);
        backup_ends(&mut cluster, None);
        surveys(&mut cluster, false);
        assert_eq!(task(&mut cluster), None);
    }
    surveys(&mut cluster, true);
    assert_eq!(task(&mut cluster), None);
    assert!(has_condition(&mut cluster, LOG_ARCHIVE_GAP));

    add_backup(&mut cluster, "scheduled", NOW);
    surveys(&mut cluster, false);
    assert_first_is_deleted(&mut cluster);
}

#[test]
fn every_time_within_keep_for_stays_restorable() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, false);
    Arc::make_mut(&mut cluster.world.policy).backup.keep = 1;
    Arc::make_mut(&mut cluster.world.policy).backup.keep_for = Some(Duration::from_secs(100));
    add_backup(&mut cluster, "second", NOW - 99);
    assert_eq!(task(&mut cluster), None);
    cluster.world.clock = Some(NOW + 1);
    assert_first_is_deleted(&mut cluster);
}

#[test]
fn member_with_a_partial_copy_takes_no_backup() {
    for (members, partial, expected) in [(&[0, 1, 2][..], 2, 1), (&[0, 1][..], 1, 0)] {
        let mut cluster = backed_up(members);
        cluster.admin(partial).partial_copy = true;
        assert_eq!(takers(&mut cluster), Some(vec![name(expected)]));
    }
}

#[test]
fn conditions_end_when_the_destination_is_removed() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, false).error = Some("access was denied".to_owned());
    assert!(has_condition(&mut cluster, LOG_ARCHIVE_FAILING));
    cluster.admin(0).archive = None;
    for member in 0..3 {
        pilot(&mut cluster.world, member).jobs.backup = None;
    }
    assert!(!has_condition(&mut cluster, LOG_ARCHIVE_FAILING));
}

#[test]
fn gap_backup_that_may_have_a_replaced_key_is_repeated_after_a_pause() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, true);
    backup_ends(&mut cluster, None);
    backups(&mut cluster).complete[1].created = NOW;
    surveys(&mut cluster, true).missing_key = Some("0a1b".to_owned());
    assert!(task(&mut cluster).is_none());
    cluster.world.clock = Some(NOW + 300);
    assert!(task(&mut cluster).is_some());
}

#[test]
fn failed_backup_for_a_gap_is_repeated_after_a_pause() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, true);
    backup_ends(&mut cluster, Some("the destination is full"));
    surveys(&mut cluster, true);
    assert_eq!(task(&mut cluster), None);
    cluster.world.clock = Some(NOW + 300);
    assert!(task(&mut cluster).is_some());
}

#[test]
fn report_from_before_the_last_task_starts_no_backup() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, true);
    backups(&mut cluster).sequence += 1;
    assert_eq!(task(&mut cluster), None);
    assert!(!has_condition(&mut cluster, LOG_ARCHIVE_GAP));
}

#[test]
fn cluster_without_any_backup_has_no_gap() {
    let mut cluster = backed_up(&[0, 1, 2]);
    backups(&mut cluster).complete.clear();
    surveys(&mut cluster, true);
    assert!(task(&mut cluster).expect("a first backup").work.backup().ends_with("-auto"));
    assert!(!has_condition(&mut cluster, LOG_ARCHIVE_GAP));
}

#[test]
fn failing_archive_is_reported_with_its_error() {
    let mut cluster = backed_up(&[0, 1, 2]);
    surveys(&mut cluster, false).error = Some("access was denied".to_owned());
    assert!(cluster.condition(LOG_ARCHIVE_FAILING).message.ends_with("access was denied"));
    cluster.admin(0).archive = None;
    assert!(has_condition(&mut cluster, LOG_ARCHIVE_FAILING), "a failover proves nothing");
    surveys(&mut cluster, false);
    assert!(!has_condition(&mut cluster, LOG_ARCHIVE_FAILING));
}

#[test]
fn last_secondary_takes_the_backup_unless_the_primary_is_alone() {
    assert_eq!(takers(&mut backed_up(&[0, 1, 2])), Some(vec![name(2)]));
    assert_eq!(takers(&mut backed_up(&[0, 1])), Some(vec![name(1)]));
    assert_eq!(takers(&mut backed_up(&[0])), Some(vec![name(0)]));
}

#[test]
fn backup_waits_while_writes_need_its_secondary() {
    for (members, expected) in [(&[0, 1, 2][..], None), (&[0, 1, 2, 3, 4][..], Some(vec![name(4)]))] {
        let mut cluster = backed_up(members);
        cluster.admin(1).lag = Some(Lag::new(900, false));
        assert_eq!(takers(&mut cluster), expected);
    }
}

#[test]
fn backup_pauses_writes_only_for_a_member_that_stays_down() {
    for (seconds, pause, expected) in [(5, 30, None), (60, 30, Some(vec![name(1)])), (60, 0, None)] {
        let mut cluster = backed_up(&[0, 1, 2]);
        cluster.world.pilots.remove(&name(2));
        cluster.world.admin.remove(&name(2));
        cluster.world.down_for.insert(name(2), Duration::from_secs(seconds));
        let spec = format!("spec: {{ health: {{ backupPause: {pause}s }} }}");
        let text = format!("apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: {{ name: t }}\n{spec}");
        cluster.world.policy = policies::policy::Policy::parse(&text, "test").expect("a policy").into();
        assert_eq!(takers(&mut cluster), expected, "down for {seconds} s, with a pause of {pause} s");
    }
}

#[test]
fn secondary_that_keeps_acknowledging_takes_the_backup_at_once() {
    let mut cluster = backed_up(&[0, 1, 2]);
    cluster.world.traits = &policies::database::mysql::TRAITS;
    cluster.admin(2).lag = Some(Lag::new(900, false));
    assert_eq!(takers(&mut cluster), Some(vec![name(1)]));
}

#[test]
fn restore_from_keeps_its_time() {
    let mut cluster = backed_up(&[0, 1, 2]);
    backups(&mut cluster).awaits_restore = true;
    let report = BackupReport { restore_from: Some("old@2500/latest".into()), ..BackupReport::default() };
    pilot(&mut cluster.world, 0).jobs.backup = Some(report.into());
    let work = task(&mut cluster).expect("a restore").work;
    assert_eq!(work.source().cluster.as_deref(), Some("old"));
    assert_eq!(work.target_time(), Ok(Some(2_500)));
}

#[test]
fn backup_before_the_last_restart_of_an_upgrade_is_of_the_old_version() {
    let mut cluster = backed_up(&[0, 1, 2]);
    cluster.world.traits = &policies::database::mysql::TRAITS;
    for (member, version) in [(0, "8.4.2"), (1, "9.6.0"), (2, "9.6.0")] {
        runs(&mut cluster.world, member, version);
    }
    let members: Vec<PilotName> = task(&mut cluster).expect("a backup").members.into_keys().collect();
    assert_eq!(members, [name(0)]);
}
