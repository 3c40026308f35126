//! A full restore archives the clients' last commits before its switch.

use crate::log_archive::{NOW, backed_up, backups, surveys};
use crate::voters::Cluster;
use crate::world::*;
use protocol::backup::{BackupReport, BackupTask, StepStatus, Task};
use protocol::database::DatabasePhase;
use protocol::id::OperationId;
use protocol::restore::{BackupDetails, Restore, RestoreStep};

const CLOSED_AT: u64 = 5_000_000;

/// The last check of an approved restore has passed on member 1. Member 0 is the primary.
fn before_switch() -> Cluster {
    let mut cluster = backed_up(&[0, 1, 2]);
    let id = OperationId::new("restore-1");
    let step = RestoreStep::Recheck;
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
    pilot(&mut cluster.world, 1).jobs.backup =
        Some(BackupReport { own: Some(status), ..BackupReport::default() }.into());
    backups(&mut cluster).task = Some(Task {
        id: id.clone(),
        request: None,
        work: BackupTask::replace("first"),
        step: step.step(),
        members: [(name(1), identity(1))].into(),
        step_started: NOW,
        started: NOW,
        progress: String::new(),
        progress_at: NOW,
    });
    let mut restore = Restore::new(id, None, false);
    restore.step = Some(step);
    let details = BackupDetails { restore: Some(restore), ..BackupDetails::default() };
    cluster.record().jobs.backup_details = details;
    surveys(&mut cluster, false).complete_until = Some(CLOSED_AT - 2_000);
    cluster.admin(0).standby = Some(Box::default());
    cluster
}

fn switches(cluster: &mut Cluster) -> bool {
    intent_of(&cluster.settle()).is_some()
}

fn is_closing(cluster: &mut Cluster) -> bool {
    cluster.record().jobs.protection.closing.is_some()
}

fn notes_after_switch(cluster: &mut Cluster) -> String {
    assert!(switches(cluster));
    cluster.write();
    cluster
        .record()
        .jobs
        .backup_details
        .restore
        .as_ref()
        .expect("a restore")
        .notes
        .iter()
        .map(|note| note.as_str())
        .collect()
}

#[test]
fn switch_waits_until_the_archive_has_passed_the_fence() {
    let mut cluster = before_switch();
    assert!(!switches(&mut cluster));
    assert!(is_closing(&mut cluster));

    cluster.admin(0).standby.as_mut().unwrap().closed_at = Some(CLOSED_AT);
    assert!(!switches(&mut cluster));
    surveys(&mut cluster, false).complete_until = Some(CLOSED_AT + 1);
    assert_eq!(notes_after_switch(&mut cluster), "");
}

#[test]
fn archive_that_fails_or_stays_behind_does_not_prevent_the_restore() {
    let mut cluster = before_switch();
    surveys(&mut cluster, false).error = Some("the destination is down".to_owned());
    assert!(notes_after_switch(&mut cluster).starts_with("the last commits may not be in the log archive"));

    let mut cluster = before_switch();
    assert!(!switches(&mut cluster));
    cluster.world.clock = Some(NOW + 61);
    assert!(notes_after_switch(&mut cluster).starts_with("the commits after 1970-01-01T01:23:18Z may not be"));
}

#[test]
fn switch_that_cannot_start_admits_the_clients_again() {
    let mut cluster = before_switch();
    assert!(!switches(&mut cluster));
    pilot(&mut cluster.world, 2).database.phase = DatabasePhase::Starting;
    cluster.world.clock = Some(NOW + 61);
    assert!(!switches(&mut cluster));
    assert!(!is_closing(&mut cluster));
    let error = backups(&mut cluster).outcomes.last().unwrap().error.clone().unwrap();
    assert!(error.contains("clients are admitted again") && error.contains("subscriptions"), "{error}");
}
