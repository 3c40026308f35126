//! PostgreSQL: which survivor a recovery starts from, and which versions read which data.

use crate::voters::Cluster;
use crate::world::*;
use policies::database::postgresql::{TRAITS, VERSION_RULES, position};
use policies::plan::record::DATA_LOST;
use protocol::admin::AdminReport;
use protocol::database::{Versions, VolumeState};
use protocol::named_call::{Maintenance, MaintenanceScope, NamedCall};

#[test]
fn recovery_prefers_the_later_timeline_to_the_longer_wal() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    for emptied in 0..3 {
        newcomer(&mut world, emptied, VolumeState::Empty);
        marked(&mut world, emptied);
    }
    let mut cluster = Cluster::new(world, &TRAITS, VERSION_RULES);
    for (survivor, timeline, lsn) in [(3, 6, 0x9000), (4, 7, 0x5000)] {
        let report = cluster.admin(survivor);
        *report = AdminReport::default();
        report.voter = true;
        report.position = Some(position(timeline, lsn));
    }
    let condition = cluster.condition(DATA_LOST);
    assert!(condition.message.contains("c-3 has WAL up to 0/9000 on timeline 6"), "{}", condition.message);
    assert_eq!(condition.approval.expect("a proposal").claim, "data-c-4");
}

#[test]
fn member_without_consistent_data_is_neither_a_voter_nor_a_survivor() {
    let (none, some) = (Some(0), Some(position(7, 0x5000)));
    for (positions, proposed) in
        [([none, some], Some("data-c-2")), ([None, some], None), ([some, some], None), ([none, none], None)]
    {
        let mut world = healthy(&[0, 1, 2], 3);
        newcomer(&mut world, 0, VolumeState::Empty);
        marked(&mut world, 0);
        let mut cluster = Cluster::new(world, &TRAITS, VERSION_RULES);
        for (member, position) in [1, 2].into_iter().zip(positions) {
            let report = cluster.admin(member);
            *report = AdminReport::default();
            report.voter = true;
            report.position = position;
        }
        cluster.settle();
        let approval = cluster.record().condition(DATA_LOST).and_then(|condition| condition.approval.clone());
        assert_eq!(approval.map(|approval| approval.claim).as_deref(), proposed, "{positions:?}");
    }
}

#[test]
fn minor_versions_go_both_ways_and_major_ones_only_forwards() {
    for (program, data, is_refused) in [("18.4", "18.6", false), ("18.6", "15.18", false), ("17.10", "18.6", true)] {
        let data = Some(data.to_owned());
        let versions = Versions { program: Some(program.to_owned()), last: data.clone(), readable_from: data };
        assert_eq!(VERSION_RULES.refuse(&versions).is_some(), is_refused, "{versions:?}");
    }
}

/// All members run 17 in the image of 18, and report this maintenance.
fn upgrade_is_due(cluster: &mut Cluster, maintenance: &str) {
    for member in 0..3 {
        runs(&mut cluster.world, member, "17.10");
        pilot(&mut cluster.world, member).database.versions.program = Some("18.6".to_owned());
        cluster.admin(member).maintenance = vec![Maintenance::new(maintenance, MaintenanceScope::Irreversible, "due")];
    }
}

#[test]
fn major_upgrade_names_the_images_version_and_each_attempt_needs_an_approval() {
    let mut cluster = Cluster::new(healthy(&[0, 1, 2], 3), &TRAITS, VERSION_RULES);
    upgrade_is_due(&mut cluster, "attempt-1");
    let condition = cluster.condition("UpgradePaused");
    assert!(condition.message.contains("the image of version 18, and still run"), "{}", condition.message);
    assert_eq!(cluster.call(), None);
    cluster.approves(0, condition.approval.expect("an approval").operation.as_str());
    cluster.settle();
    assert_eq!(cluster.call(), Some((name(0), NamedCall::Maintain("attempt-1".to_owned()))));

    upgrade_is_due(&mut cluster, "attempt-2");
    cluster.world.clock = Some(cluster.world.clock.unwrap_or_default() + 1);
    assert!(cluster.condition("UpgradePaused").approval.is_some());
    assert_eq!(cluster.call(), None);
}
