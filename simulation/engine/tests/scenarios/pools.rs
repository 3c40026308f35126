//! Elasticsearch with pools: dedicated managers in `db`, data nodes in `db-b` and `db-c`, and both roles in `db-d`.

use crate::support::{at_rest, pass, until, world};
use engine::world::World;
use engine::world::outcome::report;
use engine::world::racks::{Sizes, machine};
use engine::world::run::{Options, run};
use engine::world::schedule::Action;
use policies::plan::record::SIZE_REFUSED;
use protocol::record::OperationKind;
use summary::sample;

const WITHIN: u64 = 1_800_000;

fn formed(sizes: [u32; 4]) -> World {
    let mut world = world(Options::calm(46, 0).with_pools(Sizes(sizes)));
    at_rest(&mut world, WITHIN);
    assert_eq!(members(&world), sizes);
    world
}

fn members(world: &World) -> [u32; 4] {
    let record = world.kubernetes().record();
    Sizes::including(record.iter().flat_map(|record| record.members.keys())).0
}

fn restarting(world: &World) -> Option<String> {
    let intent = world.kubernetes().record()?.intent.clone()?;
    matches!(intent.kind, OperationKind::Restart { .. }).then(|| intent.kind.subject().name.set().to_owned())
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn pools_are_resized_added_and_removed_without_losing_documents() {
    let mut world = formed([3, 2, 0, 0]);
    for sizes in [[5, 3, 0, 0], [3, 0, 1, 2], [3, 2, 0, 0]] {
        world.act(&Action::Pools(Sizes(sizes)));
        at_rest(&mut world, WITHIN);
        assert_eq!((members(&world), world.exclusions_of_elasticsearch()), (sizes, (0, 0)));
    }
    let voters = world.nodes_of_elasticsearch().into_iter().filter(|(_, _, votes)| *votes);
    assert_eq!(
        voters.map(|(pod, ..)| pod).collect::<std::collections::BTreeSet<_>>(),
        ["db-0", "db-1", "db-2"].map(String::from).into()
    );
    assert!(world.rows() > 100, "{} documents were acknowledged", world.rows());
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn sizes_that_lose_the_quorum_a_role_or_a_copy_are_refused() {
    let mut world = formed([3, 2, 0, 0]);
    for (sizes, why) in [([1, 2, 0, 0], "quorum needs 2"), ([3, 1, 0, 0], "2 copies"), ([3, 0, 2, 0], "`ingest`")] {
        world.act(&Action::Pools(Sizes(sizes)));
        pass(&mut world, 120_000);
        let refusal = world.kubernetes().record().and_then(|record| record.condition(SIZE_REFUSED).cloned());
        assert!(refusal.as_ref().is_some_and(|refusal| refusal.message.contains(why)), "{sizes:?}: {refusal:?}");
        assert_eq!(members(&world), [3, 2, 0, 0]);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn managers_restart_after_all_data_nodes() {
    let mut world = formed([3, 2, 1, 0]);
    world.act(&Action::Template(1));
    let mut order = Vec::new();
    for _ in 0..6 {
        until(&mut world, WITHIN, "a restart", |world| restarting(world).is_some());
        order.extend(restarting(&world));
        until(&mut world, WITHIN, "its end", |world| restarting(world).is_none());
    }
    assert_eq!(order, ["db-c", "db-b", "db-b", "db", "db", "db"]);
    at_rest(&mut world, WITHIN);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn two_lost_data_nodes_are_replaced_while_the_managers_have_a_quorum() {
    let mut world = formed([3, 3, 0, 0]);
    for ordinal in [0, 1] {
        world.act(&Action::LoseVolume(machine(1, ordinal)));
    }
    let retired = |world: &World| world.kubernetes().record().map_or(0, |record| record.retired.len());
    pass(&mut world, 120_000);
    assert_eq!(retired(&world), 0, "some shards had both copies there");
    world.act(&Action::Approve);
    pass(&mut world, 180_000);
    assert_eq!((retired(&world), world.nodes_of_elasticsearch().len(), members(&world)), (2, 6, [3, 3, 0, 0]));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn swarm_of_faults_with_pools_breaks_no_rule() {
    for seed in sample(1, 0..6) {
        let options = Options::pooled(seed);
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none(), "{}", report(&options, &outcome, 60));
    }
}
