//! Joins that are interrupted again and again.

use crate::support::{at_rest, founded, pass, size, until};
use engine::world::World;
use engine::world::schedule::Action;
use policies::plan::record::JOIN_FAILING;

fn is_reported(world: &World) -> bool {
    world.kubernetes().record().is_some_and(|record| record.condition(JOIN_FAILING).is_some())
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn interrupted_join_is_never_retried_on_top_of_its_data() {
    for interruption in [Action::FailMove(3), Action::KillDatabase(3)] {
        let mut world = founded(138, 3);
        world.act(&Action::Scale(4));
        for _ in 0..3 {
            until(&mut world, 300_000, "it streams", |w| w.joins("db-3") && w.join_attempts_on_disk("db-3") > 0);
            assert_eq!(world.join_attempts_on_disk("db-3"), 1, "{interruption:?}");
            world.act(&interruption);
            until(&mut world, 300_000, "its data is deleted", |w| w.join_attempts_on_disk("db-3") == 0);
        }
        pass(&mut world, 2_000);
        assert!(is_reported(&world), "{interruption:?}");
        at_rest(&mut world, 900_000);
        assert_eq!((size(&world), is_reported(&world), world.join_attempts_on_disk("db-3")), (4, false, 1));
    }
}
