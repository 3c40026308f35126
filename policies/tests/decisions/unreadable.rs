//! A cluster state with an entry that this release cannot read.

use crate::log_archive::{backed_up, has_condition, surveys, task};
use crate::voters::{Cluster, serving};
use crate::world::{edit_stored, given, name, pilot, plan, record, rewritten, set_role, with_pilots};
use policies::job::backup::overview;
use protocol::primary::RoleLabel;
use protocol::standby::{Site, SiteRole};
use serde_json::{Map, Value, json};

const TOP: [&str; 7] = ["spares", "gatedMembers", "regroup", "stale", "upgradePause", "acceptedCopies", "rackRestart"];
const JOBS: [&str; 12] = [
    "retention",
    "replicationChange",
    "backupDetails",
    "protection",
    "site",
    "siteSetback",
    "handledRequests",
    "repairLeftOut",
    "rebuild",
    "recoveryRepair",
    "datacenterRemoval",
    "topologyLock",
];

fn map_of<'a>(stored: &'a mut Value, key: &str) -> &'a mut Map<String, Value> {
    let place = if TOP.contains(&key) { stored } else { &mut stored["jobs"] };
    place.as_object_mut().expect("an object")
}

fn store(cluster: &mut Cluster, key: &str, value: Value) {
    edit_stored(cluster.record(), |stored| _ = map_of(stored, key).insert(key.to_owned(), value));
}

#[test]
fn unreadable_entry_is_reported_and_kept_and_holds_up_work() {
    for key in TOP.into_iter().chain(JOBS) {
        let cluster = &mut backed_up(&[0, 1, 2]);
        store(cluster, key, json!(7));
        surveys(cluster, true);
        assert!(cluster.condition("StateUnreadable").message.contains(key));
        assert_eq!(task(cluster), None, "{key}");

        edit_stored(cluster.record(), |stored| assert_eq!(map_of(stored, key).remove(key), Some(json!(7))));
        assert!(!has_condition(cluster, "StateUnreadable"));
        assert!(task(cluster).is_some(), "{key}");
    }
}

#[test]
fn entry_that_only_a_newer_pilot_knows_holds_up_nothing() {
    let cluster = &mut backed_up(&[0, 1, 2]);
    store(cluster, "newer", json!(7));
    surveys(cluster, true);
    assert!(task(cluster).is_some());
}

fn with_unreadable_site(known_role: SiteRole) -> Cluster {
    let mut cluster = backed_up(&[0, 1, 2]);
    for member in 0..3 {
        cluster.admin(member).standby.get_or_insert_default().site =
            Site { serial: 3, role: known_role, ..Site::default() };
    }
    cluster.settle();
    store(&mut cluster, "site", json!({ "serial": 4, "role": "witness" }));
    cluster.settle();
    cluster
}

#[test]
fn unreadable_site_is_neither_primary_nor_replaced() {
    let mut cluster = with_unreadable_site(SiteRole::Demoted);
    assert!(cluster.record().jobs.site.is_fenced());
    assert!(cluster.world.pods.values().all(|pod| pod.role.is_none()));
    assert_eq!(json!(cluster.record())["jobs"]["site"]["role"], "witness");
}

#[test]
fn serving_cluster_fails_over_while_its_site_is_unreadable() {
    let mut cluster = with_unreadable_site(SiteRole::Primary);
    // The successor may have lost its label during the election.
    set_role(&mut cluster.world, 1, None);
    for member in [0, 1] {
        *cluster.admin(member) = serving(member == 1);
    }
    cluster.settle();
    assert_eq!(cluster.world.pods[&name(1)].role, Some(RoleLabel::Primary));
}

#[test]
fn unreadable_mark_of_a_restore_keeps_the_pods_unready() {
    let cluster = &mut backed_up(&[0, 1, 2]);
    store(cluster, "backupDetails", json!({ "incomplete": "newer" }));
    pilot(&mut cluster.world, 1).jobs.backup.get_or_insert_default().restoring = true;
    let record = cluster.record().clone();
    assert!(overview(&cluster.world, &record).expect("an overview").restoring);
}

#[test]
fn pilots_are_upgraded_beside_work_that_cannot_end() {
    let mut world = with_pilots(&[0, 1, 2], "pilot:1", "pilot:2");
    // An unreadable claim counts as a cut-over.
    for key in ["spares", "importClaim"] {
        edit_stored(record(&mut world), |stored| stored[key] = json!(7));
    }
    *record(&mut world) = rewritten(&plan(&world)).expect("the condition").clone();
    assert!(given(&world).is_some());
}
