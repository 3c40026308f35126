//! An import's claim: when it is granted, what it holds up, and how it ends.

use crate::log_archive::{NOW, backed_up, backups, task};
use crate::voters::Cluster;
use crate::world::*;
use policies::plan::Rule;
use protocol::health::MemberHealth;
use protocol::record::import_claim::ImportStage::{CutOver, Import};
use protocol::record::import_claim::{Answer, ImportReport, ImportStage};
use protocol::request::PAUSE;
use serde_json::json;

fn cluster() -> Cluster {
    backed_up(&[0, 1, 2])
}

fn reports(cluster: &mut Cluster, import: Option<ImportReport>) {
    cluster.world.health.insert(name(0), MemberHealth { import, ..MemberHealth::default() });
    cluster.settle();
}

fn claims(cluster: &mut Cluster, sequence: u64, stage: impl Into<Option<ImportStage>>) -> Answer {
    let report = ImportReport { sequence, stage: stage.into(), begun: false };
    reports(cluster, Some(report));
    report.answer(cluster.record())
}

fn held(cluster: &mut Cluster) -> Option<ImportStage> {
    cluster.settle();
    cluster.record().import_claim.as_ref()?.held
}

fn requests(cluster: &mut Cluster, key: &str, value: &str) {
    cluster.world.set.requests.insert(key.to_owned(), value.to_owned());
    cluster.settle();
}

#[test]
fn import_refuses_a_restore_unless_that_only_adds_a_part() {
    let mut cluster = cluster();
    assert_eq!(claims(&mut cluster, 2, Import), Answer::Granted);
    assert_eq!(json!(cluster.record())["importClaim"], json!({ "sequence": 2, "held": "import" }));
    requests(&mut cluster, "backup", r#"{"id": "1", "action": "replace"}"#);
    assert_eq!(task(&mut cluster), None);
    assert!(backups(&mut cluster).outcomes[0].error.as_ref().unwrap().contains("pilot follow cancel"));
    requests(&mut cluster, "backup", r#"{"id": "2", "action": "restore", "only": ["a"], "as": "b"}"#);
    assert!(!task(&mut cluster).unwrap().members.is_empty());
    assert!(matches!(claims(&mut cluster, 5, CutOver), Answer::Refused(_)));
    assert_eq!(held(&mut cluster), Some(Import));
}

#[test]
fn import_starts_after_a_pause_but_a_cut_over_stays_refused() {
    for (stage, starts_later) in [(Import, true), (CutOver, false)] {
        let mut cluster = cluster();
        requests(&mut cluster, PAUSE, "test");
        assert_ne!(claims(&mut cluster, 2, stage), Answer::Granted);
        cluster.world.set.requests.clear();
        assert_eq!(claims(&mut cluster, 2, stage) == Answer::Granted, starts_later);
    }
}

#[test]
fn rollout_waits_for_a_cut_over_but_not_for_an_online_import() {
    let mut cluster = cluster();
    claims(&mut cluster, 5, CutOver);
    outdated(&mut cluster.world, &[2]);
    assert!(waits_for(&cluster.settle(), Rule::OneAtATime));
    claims(&mut cluster, 6, Import);
    assert!(intent_of(&cluster.settle()).is_some());
}

#[test]
fn grant_counts_only_for_its_own_step() {
    let mut cluster = cluster();
    assert_eq!(claims(&mut cluster, 5, CutOver), Answer::Granted);
    let again = ImportReport { sequence: 7, stage: Some(CutOver), begun: false };
    assert_eq!(again.answer(cluster.record()), Answer::Pending);
}

#[test]
fn older_report_releases_a_claim_only_after_a_minute() {
    let mut cluster = cluster();
    claims(&mut cluster, 5, CutOver);
    claims(&mut cluster, 1, None);
    assert_eq!(held(&mut cluster), Some(CutOver));
    cluster.world.clock = Some(NOW + 60);
    assert_eq!(held(&mut cluster), None);
    assert_eq!(claims(&mut cluster, 2, Import), Answer::Granted);
}

#[test]
fn cut_over_that_has_begun_gets_its_claim() {
    let mut cluster = cluster();
    reports(&mut cluster, Some(ImportReport { sequence: 6, stage: Some(CutOver), begun: true }));
    assert_eq!(held(&mut cluster), Some(CutOver));
}

#[test]
fn unreadable_claim_holds_everything_until_it_lapses() {
    let mut cluster = cluster();
    edit_stored(cluster.record(), |stored| stored["importClaim"] = json!("newer"));
    assert_eq!(held(&mut cluster), Some(CutOver));
    cluster.world.clock = Some(NOW + 60);
    assert_eq!(held(&mut cluster), None);
}
