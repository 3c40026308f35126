//! Which members count as down.

use crate::voters::Cluster;
use crate::world::*;
use policies::assess::downtime::Downtimes;
use policies::database::mongodb::{TRAITS, VERSION_RULES};
use protocol::database::DatabasePhase;
use protocol::time::Timestamp;

#[test]
fn member_whose_container_does_not_run_is_down_if_its_peers_agree() {
    for (pid, is_seen_up, is_down) in [(None, false, true), (None, true, false), (Some(7), false, false)] {
        let mut cluster = Cluster::new(healthy(&[0, 1, 2], 3), &TRAITS, VERSION_RULES);
        let database = &mut pilot(&mut cluster.world, 2).database;
        database.phase = DatabasePhase::Unknown;
        database.pid = pid;
        for peer in [0, 1] {
            sees(&mut cluster.world, peer, 2, |line| line.up = Some(is_seen_up));
        }
        let down_for = Downtimes::default().follow(Timestamp::from_millis(1_000), &cluster.world);
        assert_eq!(down_for.contains_key(&name(2)), is_down, "process {pid:?}, seen up: {is_seen_up}");
    }
}
