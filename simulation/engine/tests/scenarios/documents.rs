//! Clusters with a document in the Kubernetes API.

use crate::support::{at_rest, pass, size, world};
use engine::world::run::Options;
use engine::world::schedule::Action;
use policies::world::Kept;

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn the_size_that_a_document_asks_for_is_followed_wherever_it_is_kept() {
    for kept in Kept::ALL {
        let mut world = world(Options { document: Some(kept), ..Options::calm(3, 3) });
        at_rest(&mut world, 600_000);
        for wanted in [4, 3] {
            // At every fourth moment somebody sets the size at the set instead.
            let odd = world.now().is_multiple_of(4);
            pass(&mut world, u64::from(odd));
            world.act(&Action::Scale(wanted));
            at_rest(&mut world, 600_000);
            assert_eq!((size(&world), world.kubernetes().replicas()), (wanted as usize, Some(wanted)), "{kept:?}");
        }
    }
}
