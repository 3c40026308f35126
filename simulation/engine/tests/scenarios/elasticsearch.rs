//! Nodes of Elasticsearch: shards that move by themselves, votes that follow the nodes, and exclusions that have to end.

use crate::support::{at_rest, pass, size, sound, until, world};
use engine::world::World;
use engine::world::consensus::{CutCall, MemberCallKind, Moment, What};
use engine::world::database::Kind;
use engine::world::oracle::Rule;
use engine::world::outcome::report;
use engine::world::planted::Planted;
use engine::world::run::{Options, minimise, run};
use engine::world::schedule::{Action, Whom};
use policies::database::search::conditions::SHARDS_UNAVAILABLE;
use policies::plan::record::DATA_LOST;
use std::collections::{BTreeMap, BTreeSet};
use summary::sample;

fn elasticsearch(options: Options) -> Options {
    Options { database: Kind::Elasticsearch, ..options }
}

/// A cluster that has been founded long ago, at rest.
fn of(seed: u64, members: u32) -> World {
    let mut world = world(elasticsearch(Options::large(seed, members)));
    at_rest(&mut world, 600_000);
    world
}

fn ids(world: &World) -> BTreeMap<String, String> {
    world.nodes_of_elasticsearch().into_iter().map(|(pod, node, _)| (pod, node)).collect()
}

fn votes(world: &World) -> usize {
    world.nodes_of_elasticsearch().iter().filter(|(_, _, votes)| *votes).count()
}

#[track_caller]
fn is_of(world: &World, members: usize) {
    assert_eq!((ids(world).len(), size(world)), (members, members), "{:?}", world.nodes_of_elasticsearch());
    assert_eq!(votes(world) % 2, 1, "an odd number votes: {:?}", world.nodes_of_elasticsearch());
    assert_eq!(world.exclusions_of_elasticsearch(), (0, 0));
}

#[test]
fn a_cluster_of_elasticsearch_forms_grows_and_shrinks_and_takes_a_kept_claim_again_under_a_new_id() {
    let mut world = world(elasticsearch(Options::calm(1, 3)));
    at_rest(&mut world, 600_000);
    is_of(&world, 3);
    let mut seen: BTreeSet<String> = ids(&world).into_values().collect();
    for wanted in [5, 3, 4] {
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 900_000);
        is_of(&world, wanted as usize);
        seen.extend(ids(&world).into_values());
    }
    assert_eq!(seen.len(), 6, "an id is never used again");
    assert_eq!(world.kubernetes().record().map_or(0, |r| r.retired.len()), 2);
    assert!(world.rows() > 100, "{} documents were acknowledged meanwhile", world.rows());
}

#[test]
fn of_two_nodes_one_votes() {
    let mut world = of(2, 3);
    world.act(&Action::Scale(2));
    at_rest(&mut world, 900_000);
    is_of(&world, 2);
    assert_eq!(votes(&world), 1);
}

#[test]
fn rollout_waits_until_a_retired_node_has_lost_its_vote() {
    let mut degraded = of(3, 3);
    degraded.act(&Action::LoseNode(2, 900_000));
    pass(&mut degraded, 30_000);
    degraded.act(&Action::Template(1));
    for delay in [0, 10_000, 120_000] {
        let mut world = degraded.clone();
        pass(&mut world, delay);
        world.act(&Action::Scale(2));
        until(&mut world, 300_000, "the first restart", |world| {
            size(world) == 2 && world.kubernetes().record().is_some_and(|record| record.intent.is_some())
        });
        assert_eq!(votes(&world), 1, "scaled in after {delay} ms");
    }
}

/// What it is called, and whether it is there.
type Named = (&'static str, fn(&World) -> bool);

/// The moments of a leave at which the coordinator ends.
fn moments() -> [Named; 4] {
    [
        ("its shards are told to move", |world| world.exclusions_of_elasticsearch().0 > 0),
        ("it is excluded from the vote", |world| world.exclusions_of_elasticsearch().1 > 0),
        ("it has left", |world| ids(world).len() == 4),
        ("its exclusions are to be cleared", |world| {
            ids(world).len() == 4 && !world.database_runs("db-4") && world.exclusions_of_elasticsearch().1 > 0
        }),
    ]
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f48_two_leave_while_another_is_down_and_whenever_the_coordinator_ends_no_exclusion_stays() {
    for (number, (moment, is_there)) in sample(1, moments().into_iter().enumerate()) {
        let mut world = of(480 + number as u64, 5);
        let before = ids(&world);
        world.act(&Action::LoseNode(1, 120_000));
        pass(&mut world, 15_000);
        world.act(&Action::Scale(3));
        pass(&mut world, 14_000);
        assert_eq!(ids(&world), before, "a scale-in waits while the absence may be a restart");
        until(&mut world, 900_000, moment, is_there);
        world.act(&Action::KillAgent(Whom::Coordinator));
        at_rest(&mut world, 1_800_000);
        is_of(&world, 3);
        assert!(ids(&world).iter().all(|(pod, node)| before.get(pod) == Some(node)), "who stays is who it was");
    }
}

/// 3 -> 5 -> 3, and the next call of this kind is cut.
fn there_and_back_with(cut: CutCall) {
    let mut world = of(500, 3);
    let members = ids(&world);
    world.act(&Action::CutMemberCall(cut));
    for wanted in [5, 3] {
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 1_800_000);
        is_of(&world, wanted as usize);
    }
    assert_eq!(world.marks.count(&format!("{:?} is cut, {:?}", cut.kind, cut.moment)), 1, "{cut:?}");
    assert_eq!(ids(&world), members, "{cut:?}: those that were not asked to leave are who they were");
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f48_whatever_call_of_a_join_or_a_leave_is_cut_off_at_whatever_moment_it_ends_the_same() {
    let others = [MemberCallKind::Reroute, MemberCallKind::Hold, MemberCallKind::Release];
    for kind in sample(1, MemberCallKind::OF_ELASTICSEARCH.into_iter().filter(|kind| !others.contains(kind))) {
        for moment in Moment::ALL {
            for what in [What::Pilot, What::Pod, What::CutOff(60_000)] {
                there_and_back_with(CutCall { kind, moment, what });
            }
        }
    }
}

#[test]
fn f49_a_roll_restarts_nobody_who_has_the_last_copy_of_anything_and_ends() {
    let mut world = of(490, 4);
    let before = ids(&world);
    world.act(&Action::Template(1));
    at_rest(&mut world, 1_800_000);
    assert_eq!((world.kubernetes().outdated(), ids(&world)), (None, before));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f49_a_roll_goes_on_where_an_index_has_no_replicas_or_more_than_there_are_nodes() {
    for replicas in [0, 5] {
        let mut world = of(491, 3);
        world.act(&Action::Replicas(replicas));
        pass(&mut world, 120_000);
        world.act(&Action::Template(1));
        at_rest(&mut world, 1_800_000);
        assert_eq!(world.kubernetes().outdated(), None, "{replicas} replicas");
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f49_while_data_is_not_served_nobody_is_restarted_and_a_template_that_broke_a_node_heals_it() {
    let mut world = of(492, 3);
    world.act(&Action::Replicas(0));
    pass(&mut world, 120_000);
    world.act(&Action::Template(engine::world::cluster::NO_IMAGE));
    pass(&mut world, 300_000);
    let starts = world.database_starts();
    pass(&mut world, 300_000);
    assert_eq!(world.database_starts(), starts, "the others are left alone");
    world.act(&Action::Template(1));
    at_rest(&mut world, 1_800_000);
    assert_eq!(world.kubernetes().outdated(), None);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn a_leave_waits_while_all_other_disks_are_full_and_ends_when_there_is_room() {
    // With the shorter one its pod ends meanwhile, and comes back with shards on its disk that nobody gives back to it.
    for grace in [1_200, 120] {
        let mut world = world(Options { grace, ..elasticsearch(Options::large(493, 4)) });
        at_rest(&mut world, 600_000);
        for ordinal in 0..3 {
            world.act(&Action::FillDisk(ordinal, 400_000));
        }
        world.act(&Action::Scale(3));
        pass(&mut world, 390_000);
        assert_eq!(ids(&world).len(), 4, "what lies there has nowhere to go");
        at_rest(&mut world, 1_800_000);
        is_of(&world, 3);
    }
}

#[test]
fn shards_that_the_master_has_given_up_to_move_are_tried_again() {
    let mut world = of(494, 4);
    world.act(&Action::Scale(3));
    until(&mut world, 300_000, "its shards move", |w| w.exclusions_of_elasticsearch().0 > 0);
    for _ in 0..4 {
        world.act(&Action::FailMove(3));
        pass(&mut world, 3_000);
    }
    at_rest(&mut world, 1_800_000);
    is_of(&world, 3);
}

#[test]
fn lost_volume_whose_shards_have_copies_is_replaced_without_approval() {
    let mut world = of(495, 4);
    let before = ids(&world);
    world.act(&Action::LoseVolume(1));
    at_rest(&mut world, 1_800_000);
    is_of(&world, 4);
    let after = ids(&world);
    assert_ne!(after.get("db-1"), before.get("db-1"));
    assert!(["db-0", "db-2", "db-3"].iter().all(|pod| after.get(*pod) == before.get(*pod)));
}

#[test]
fn lost_last_copy_names_its_index_and_waits_for_approval() {
    let mut world = of(497, 4);
    world.act(&Action::Replicas(0));
    pass(&mut world, 120_000);
    let before = ids(&world);
    let data_lost = |world: &World| world.kubernetes().record()?.condition(DATA_LOST).cloned();
    let held = (0..4).find_map(|ordinal| {
        let mut world = world.clone();
        world.act(&Action::LoseVolume(ordinal));
        pass(&mut world, 150_000);
        Some((data_lost(&world)?, world))
    });
    let (condition, mut world) = held.expect("one member has the only copy");
    assert!(condition.message.contains("[index-0]") && condition.approval.is_some(), "{condition:?}");
    assert_eq!(ids(&world), before);
    world.act(&Action::Approve);
    pass(&mut world, 60_000);
    assert_ne!(ids(&world), before);
    is_of(&world, 4);
    assert!(world.kubernetes().record().is_some_and(|record| record.condition(SHARDS_UNAVAILABLE).is_some()));
}

#[test]
fn raising_the_size_during_a_drain_keeps_the_member() {
    let mut world = of(498, 5);
    let before = ids(&world);
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "its shards move", |world| world.exclusions_of_elasticsearch().0 > 0);
    world.act(&Action::Scale(5));
    at_rest(&mut world, 1_800_000);
    assert_eq!((ids(&world), world.exclusions_of_elasticsearch()), (before, (0, 0)));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn allocation_is_held_for_a_restart_and_resumes_after_a_cut_call() {
    for (kind, moment) in
        [MemberCallKind::Hold, MemberCallKind::Release].into_iter().zip([Moment::Applied, Moment::Unsent])
    {
        let mut world = of(499, 3);
        world.act(&Action::CutMemberCall(CutCall { kind, moment, what: What::Pilot }));
        world.act(&Action::Template(1));
        until(&mut world, 300_000, "a node stops", |world| ids(world).keys().any(|pod| !world.database_runs(pod)));
        let all_run = |world: &World| ids(world).keys().all(|pod| world.database_runs(pod));
        until(&mut world, 300_000, "it starts again", |world| all_run(world) || !world.allocation_is_held());
        assert!(world.allocation_is_held());
        at_rest(&mut world, 1_800_000);
        assert_eq!(world.marks.count(&format!("{kind:?} is cut, {moment:?}")), 1);
        assert!(!world.allocation_is_held());
    }
}

#[test]
fn running_cluster_is_adopted_and_can_then_grow() {
    let mut world = world(elasticsearch(Options { adopts: true, ..Options::calm(501, 3) }));
    pass(&mut world, 30_000);
    let before = ids(&world);
    world.act(&Action::Pilots(true));
    at_rest(&mut world, 1_800_000);
    assert_eq!((ids(&world), size(&world)), (before, 3));
    world.act(&Action::Scale(4));
    at_rest(&mut world, 1_800_000);
    is_of(&world, 4);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f39_of_three_nodes_two_lose_their_volumes_and_nothing_is_done_that_discards_data() {
    let mut world = of(496, 3);
    let (nodes, record) = (ids(&world), world.kubernetes().record().map(|r| r.members.clone()));
    world.act(&Action::LoseVolume(0));
    world.act(&Action::LoseVolume(1));
    world.act(&Action::KillAgent(Whom::Coordinator));
    pass(&mut world, 900_000);
    world.act(&Action::Approve);
    pass(&mut world, 900_000);
    assert!(world.waits_for_a_person().is_some());
    let starts = world.database_starts();
    assert_eq!((starts.get("db-0"), starts.get("db-1")), (Some(&0), Some(&0)), "nothing is started empty");
    assert_eq!(ids(&world), nodes, "nobody is thrown out, and nobody else is taken in");
    assert_eq!(world.kubernetes().record().map(|r| r.members.clone()), record);
    assert_eq!(world.identities().get("db-2"), nodes.get("db-2"), "what is left of the data lies where it lay");
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn a_swarm_of_faults_on_elasticsearch_breaks_no_rule() {
    for seed in sample(1, 1_000..1_020) {
        let options = Options::elasticsearch(seed);
        let outcome = run(options.clone());
        if outcome.verdict.is_some() {
            let (smaller, outcome) = minimise(&options, 10);
            panic!("{}", report(&smaller, &outcome, 60));
        }
    }
}

/// Seeds that once showed a bug on Elasticsearch, with what was wrong then.
const MENDED: [(u64, &str); 2] = [
    (
        78,
        "the driver's: a joiner that was given up lost its vote, came back, became a member, and could never vote again",
    ),
    (
        1_797_530_414_000_026,
        "the driver's: one that had left was cut off while its exclusions were cleared, came back, and seemed to join",
    ),
];

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn seeds_that_once_showed_a_bug_on_elasticsearch_show_none() {
    for (seed, bug) in sample(1, MENDED) {
        let options = Options::elasticsearch(seed);
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none(), "{bug}\n{}", report(&options, &outcome, 60));
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn the_same_seed_gives_the_same_run_on_elasticsearch() {
    let hash = |seed| run(Options::elasticsearch(seed)).hash;
    assert_eq!(hash(7), hash(7));
    sound(&World::new(Options::elasticsearch(7)));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn each_bug_that_is_planted_for_elasticsearch_is_found_by_the_rule_that_it_breaks() {
    let bugs = [
        (Planted::CopiesUncounted, Rule::LastCopy),
        (Planted::HealthUnread, Rule::Health),
        (Planted::LeavesWithVote, Rule::VoteFirst),
        (Planted::ClearsAtOnce, Rule::Exclusions),
        (Planted::ExclusionsForgotten, Rule::Exclusions),
        (Planted::NamesMastersAgain, Rule::BootstrapOnce),
        (Planted::DrainUncounted, Rule::Drained),
        (Planted::ThresholdOff, Rule::DiskRoom),
        (Planted::AllocatesEmpty, Rule::DataStays),
    ];
    for (bug, rule) in bugs {
        let breaks = |seed: u64| run(bug.options(seed)).verdict.map(|(broken, _)| broken);
        let found = (0..30).find(|seed| breaks(*seed) == Some(rule));
        println!("{bug:?}: {found:?}, {rule}");
        assert!(found.is_some(), "{bug:?} was not found as {rule} in 30 seeds");
    }
}
