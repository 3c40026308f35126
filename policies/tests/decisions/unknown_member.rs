//! A member that a user has added to a database of voters, and never started.

use crate::log_archive::has_condition;
use crate::voters::Cluster;
use crate::world::*;
use policies::database::{UNKNOWN_MEMBER, etcd, mongodb};
use policies::world::ObservedState;
use protocol::database::DatabasePhase;

fn with_fourth_member() -> ObservedState {
    let mut world = healthy(&[0, 1, 2], 3);
    for ordinal in 0..3 {
        pilot(&mut world, ordinal).ring = Some(ring(&[0, 1, 2, 3]).into());
        sees(&mut world, ordinal, 3, |line| line.up = Some(false));
    }
    world
}

fn clusters(world: &ObservedState) -> [Cluster; 2] {
    [
        Cluster::new(world.clone(), &etcd::TRAITS, etcd::VERSION_RULES),
        Cluster::new(world.clone(), &mongodb::TRAITS, mongodb::VERSION_RULES),
    ]
}

#[test]
fn unknown_member_that_is_down_is_a_condition_until_it_is_removed() {
    for (mut cluster, command) in clusters(&with_fourth_member()).into_iter().zip(["member remove", "rs.remove()"]) {
        let message = cluster.condition(UNKNOWN_MEMBER).message;
        assert!(message.contains(identity(3).as_str()) && message.contains(command), "{message}");
        for ordinal in 0..3 {
            pilot(&mut cluster.world, ordinal).ring = Some(ring(&[0, 1, 2]).into());
        }
        assert!(!has_condition(&mut cluster, UNKNOWN_MEMBER));
    }
}

#[test]
fn unknown_member_that_is_up_or_only_in_an_old_list_is_no_condition() {
    let mut up = with_fourth_member();
    sees(&mut up, 1, 3, |line| line.up = Some(true));
    let mut old = with_fourth_member();
    pilot(&mut old, 0).ring = Some(ring(&[0, 1, 2]).into());
    for mut cluster in [up, old].iter().flat_map(clusters) {
        assert!(!has_condition(&mut cluster, UNKNOWN_MEMBER));
    }
}

#[test]
fn single_member_without_a_majority_is_told_to_start_the_unknown_one() {
    let mut world = healthy(&[0], 1);
    pilot(&mut world, 0).ring = Some(ring(&[0, 1]).into());
    pilot(&mut world, 0).database.phase = DatabasePhase::Starting;
    sees(&mut world, 0, 1, |line| line.up = Some(false));
    for mut cluster in clusters(&world) {
        let message = cluster.condition(UNKNOWN_MEMBER).message;
        assert!(message.contains("start it, and then") && message.contains("restoreFrom"), "{message}");
    }
}
