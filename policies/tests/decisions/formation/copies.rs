//! A cluster that was restored over copies of all its volumes.

use super::world::{EPOCH, all_empty, claim, identity, name, report_of, voter};
use crate::world::edit_stored;
use policies::assess::copies::{Namespaces, Obstacle, accept, judge};
use policies::database::{DatabaseTraits, etcd, mongodb, mysql, postgresql};
use policies::world::ObservedState;
use protocol::backup::{BackupsRecord, Summary};
use protocol::database::{DatabasePhase, VolumeState};
use protocol::id::{ClusterId, OperationId, PilotName, Uid};
use protocol::record::copies::stem;
use protocol::record::{ClusterState, MemberRecord, Operation, OperationKind};
use serde_json::json;
use std::collections::BTreeMap;

fn original() -> ClusterState {
    let member = |n| (name(n), MemberRecord { claim: Uid::new(format!("old-{n}")), identity: identity(n) });
    ClusterState::of_members(ClusterId::new("0123456789abcdef"), EPOCH, (0..3).map(member).collect())
}

fn restored() -> ObservedState {
    let mut world = all_empty(3);
    for ordinal in 0..3 {
        let report = report_of(&mut world, ordinal);
        report.about.cluster = Some(original().cluster);
        report.database.volume = Some(VolumeState::Holds(identity(ordinal)));
    }
    world
}

fn claims(first: u32) -> BTreeMap<PilotName, Uid> {
    (0..3).map(|n| (name(n), claim(first + n))).collect()
}

fn verdict(world: &ObservedState, traits: &DatabaseTraits, noted: Option<&str>) -> Option<Result<(), Obstacle>> {
    judge(&original(), traits, Namespaces { present: "shop", noted }, |name| world.live_report(name))
}

fn verdict_after(change: fn(&mut ObservedState)) -> Option<Result<(), Obstacle>> {
    let mut world = restored();
    change(&mut world);
    verdict(&world, &postgresql::TRAITS, Some("east"))
}

#[test]
fn copies_are_recognized_only_if_all_wait_on_new_pvcs() {
    assert_eq!(verdict_after(|_| {}), Some(Ok(())));
    assert_eq!(verdict_after(|world| report_of(world, 2).about.claim = Some(Uid::new("old-2"))), None);
    assert_eq!(verdict_after(|world| report_of(world, 2).about.claim = None), None);
    assert_eq!(verdict_after(|world| report_of(world, 2).database.phase = DatabasePhase::Serving), None);
    assert_eq!(verdict_after(|world| drop(world.pilots.remove(&name(2)))), None);
    assert_eq!(verdict_after(|world| *world = all_empty(3)), None);
}

#[test]
fn empty_swapped_or_foreign_volume_is_refused() {
    let refused = Some(Err(Obstacle::OtherData(name(1))));
    assert_eq!(verdict_after(|it| report_of(it, 1).database.volume = Some(VolumeState::Empty)), refused);
    assert_eq!(verdict_after(|it| report_of(it, 1).database.volume = Some(VolumeState::Holds(identity(0)))), refused);
    assert_eq!(verdict_after(|it| report_of(it, 1).about.cluster = Some(ClusterId::new("other"))), refused);
}

#[test]
fn data_with_host_names_starts_only_in_its_namespace() {
    for traits in [&mysql::TRAITS, &mongodb::TRAITS] {
        assert_eq!(verdict(&restored(), traits, Some("shop")), Some(Ok(())));
        assert_eq!(verdict(&restored(), traits, Some("east")), Some(Err(Obstacle::OtherNamespace("east".into()))));
        assert_eq!(verdict(&restored(), traits, None), Some(Err(Obstacle::UnknownNamespace)));
    }
}

#[test]
fn ring_and_several_etcd_members_are_refused() {
    let world = restored();
    for traits in [world.traits, &etcd::TRAITS] {
        assert!(matches!(verdict(&world, traits, Some("shop")), Some(Err(Obstacle::Database(_)))));
    }
}

#[test]
fn copy_of_open_work_is_refused() {
    let changes: [fn(&mut ClusterState); 4] = [
        |record| {
            let kind = OperationKind::Join { joiner: voter(3), move_aside: None };
            record.intent = Some(Operation { operation: OperationId::new("4-join-c-3"), begun: EPOCH, kind });
        },
        |record| record.jobs.backups.get_or_insert_default().awaits_restore = true,
        |record| edit_stored(record, |stored| stored["jobs"]["site"] = json!({ "serial": 1, "role": "standby" })),
        |record| edit_stored(record, |stored| stored["importClaim"] = json!({ "sequence": 1, "held": "import" })),
    ];
    for change in changes {
        let mut record = original();
        change(&mut record);
        assert!(matches!(accept(&record, &claims(0), 9), Err(Obstacle::OpenWork(_))), "{record:?}");
    }
}

#[test]
fn each_copy_gets_its_own_id_and_keeps_the_database_name() {
    let copy = accept(&original(), &claims(0), 9).expect("accepted");
    let sibling = accept(&original(), &claims(3), 9).expect("accepted");
    assert_ne!(copy.cluster, original().cluster);
    assert_ne!(copy.cluster, sibling.cluster);
    assert_eq!(stem(&copy.cluster), "0123456789");
    assert_eq!(copy.roster, [voter(0), voter(1), voter(2)]);

    let copy_of_copy = accept(&copy, &claims(6), 9).expect("accepted").accepted_copies;
    assert_eq!(copy_of_copy.earlier_ids, [original().cluster, copy.cluster].into());
    assert_eq!(copy_of_copy.voting_claims, [claim(6), claim(7)].into());
}

#[test]
fn copy_forgets_the_backups_but_not_the_handled_request() {
    let mut record = original();
    let request = Some("digest".to_owned());
    let backups = BackupsRecord { complete: vec![Summary::default()], request: request.clone(), ..Default::default() };
    record.jobs.backups = Some(Box::new(backups));
    let copy = accept(&record, &claims(0), 9).expect("accepted");
    assert!(copy.jobs.protection.due.is_some());
    let backups = copy.jobs.backups.expect("configured");
    assert!(backups.complete.is_empty());
    assert_eq!(backups.request, request);
}
