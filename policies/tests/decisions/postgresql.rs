//! PostgreSQL: which survivor a recovery starts from, and which versions read which data.

use crate::voters::Cluster;
use crate::world::*;
use policies::database::postgresql::{CAPABILITIES, TRAITS, VERSION_RULES, position};
use policies::replace::DATA_LOST;
use protocol::admin::AdminReport;
use protocol::database::{Versions, VolumeState};

#[test]
fn recovery_prefers_the_later_timeline_to_the_longer_wal() {
    let mut world = healthy(&[0, 1, 2, 3, 4], 5);
    for emptied in 0..3 {
        newcomer(&mut world, emptied, VolumeState::Empty);
        marked(&mut world, emptied);
    }
    let mut cluster = Cluster::new(world, &TRAITS, CAPABILITIES, VERSION_RULES);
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
fn minor_versions_go_both_ways_and_major_ones_only_forwards() {
    for (program, data, is_refused) in [("18.4", "18.6", false), ("18.6", "17.10", false), ("17.10", "18.6", true)] {
        let data = Some(data.to_owned());
        let versions = Versions { program: Some(program.to_owned()), last: data.clone(), readable_from: data };
        assert_eq!(VERSION_RULES.refuse(&versions).is_some(), is_refused, "{versions:?}");
    }
}
