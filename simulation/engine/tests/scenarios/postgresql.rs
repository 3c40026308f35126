//! PostgreSQL's election under the coordinator, and the ways in which a failover loses commits or does not happen.

use crate::support::{at_rest, pass, size, until};
use engine::world::World;
use engine::world::database::Model;
use engine::world::oracle::Rule;
use engine::world::outcome::report;
use engine::world::run::{Options, minimise_on, run_on};
use engine::world::schedule::{Action, Whom};
use protocol::primary::ROLE_LABEL;

const CLONES: &str = "a clone begins";
const REWINDS: &str = "a rewind begins";
const HAND_OVERS: &str = "the leader hands over";
const LOST_WRITES: &str = "a recovery loses a write";

fn model() -> Model {
    Model::named("postgresql").expect("the model is registered")
}

fn world(options: Options) -> World {
    World::with_model(Options { aloud: std::env::var_os("ALOUD").is_some(), ..options }, model())
}

/// A cluster of long standing, at rest.
fn cluster(seed: u64, members: u32) -> World {
    let mut world = world(Options::large(seed, members));
    at_rest(&mut world, 300_000);
    world
}

#[track_caller]
fn primary(world: &World) -> u32 {
    world.postgresql_primaries().pop().expect("a primary admits clients")
}

/// The primary of three members, and its standbys.
#[track_caller]
fn roles(world: &World) -> [u32; 3] {
    let primary = primary(world);
    [primary, (primary + 1) % 3, (primary + 2) % 3]
}

#[track_caller]
fn fails_over(world: &mut World, from: u32, within: u64) {
    until(world, within, "another primary opens", |w| w.postgresql_primaries().iter().any(|open| *open != from));
}

#[track_caller]
fn commits(world: &mut World, within: u64) {
    let rows = world.rows();
    until(world, within, "a row is acknowledged", |w| w.rows() > rows);
}

/// Waits for one primary from which all other members stream. That needs no coordinator.
#[track_caller]
fn all_follow(world: &mut World, within: u64) {
    let standbys = size(world) - 1;
    let is_whole = |w: &World| w.postgresql_primaries().len() == 1 && w.postgresql_standbys() == standbys;
    until(world, within, "all standbys stream", is_whole);
}

/// Waits for rest with so many voters, of which only the primary has the write Service.
#[track_caller]
fn rests_with(world: &mut World, members: u32) {
    at_rest(world, 900_000);
    assert_eq!(size(world), members as usize);
    assert_eq!(world.listed_members().len(), members as usize);
    for ordinal in 0..members {
        let expected = if ordinal == primary(world) { "primary" } else { "replica" };
        let label = world.kubernetes().pod_label(&format!("db-{ordinal}"), ROLE_LABEL);
        assert_eq!(label.as_deref(), Some(expected), "db-{ordinal}");
    }
}

/// The ordinals of the members that are no longer on the data that they had.
fn with_new_identity(before: &World, after: &World) -> Vec<u32> {
    let identity = |world: &World, ordinal: u32| world.identities().remove(&format!("db-{ordinal}"));
    (0..3).filter(|ordinal| identity(before, *ordinal) != identity(after, *ordinal)).collect()
}

#[test]
fn cluster_forms_and_scales_out_and_in_while_it_commits() {
    let mut world = world(Options::calm(1, 3));
    rests_with(&mut world, 3);
    let timeline = world.postgresql_timeline();
    for members in [5, 3] {
        let rows = world.rows();
        world.act(&Action::Scale(members));
        rests_with(&mut world, members);
        assert!(world.rows() > rows + 20);
    }
    assert_eq!(world.postgresql_timeline(), timeline, "a change of voters needs no election");
}

#[test]
fn second_voter_is_added_without_an_election() {
    let mut world = cluster(2, 1);
    let timeline = world.postgresql_timeline();
    world.act(&Action::Scale(2));
    rests_with(&mut world, 2);
    assert_eq!(world.postgresql_timeline(), timeline);

    // Replication never turns asynchronous by itself.
    world.act(&Action::LoseNode(1 - primary(&world), 30_000));
    let rows = world.rows();
    pass(&mut world, 25_000);
    assert_eq!(world.rows(), rows);
    commits(&mut world, 120_000);
}

#[test]
fn primary_hands_over_before_it_is_scaled_in() {
    let elected = |seed| {
        let mut world = world(Options::large(seed, 4));
        until(&mut world, 120_000, "a primary opens", |w| !w.postgresql_primaries().is_empty());
        world
    };
    let mut world = (100..140).map(elected).find(|world| primary(world) == 3).expect("a seed that elects db-3");
    at_rest(&mut world, 300_000);
    world.act(&Action::Scale(3));
    rests_with(&mut world, 3);
    assert_eq!(world.marks.count(HAND_OVERS), 1);
}

#[test]
fn rollout_hands_over_once_and_needs_no_rewind() {
    let before = cluster(3, 3);
    let mut world = before.clone();
    world.act(&Action::Template(1));
    rests_with(&mut world, 3);
    assert_ne!(primary(&world), primary(&before));
    assert_eq!(world.postgresql_timeline(), before.postgresql_timeline() + 1);
    assert_eq!(world.marks.count(HAND_OVERS), 1);
    for mark in ["the leader is evicted", REWINDS, CLONES] {
        assert_eq!(world.marks.count(mark), 0, "{mark}");
    }
}

#[test]
fn stopped_cluster_starts_with_the_same_voters() {
    let before = cluster(4, 3);
    let mut world = before.clone();
    world.scale_first_set(0);
    until(&mut world, 180_000, "all pods exit", |w| w.kubernetes().pods().is_empty());
    world.scale_first_set(3);
    commits(&mut world, 120_000);
    rests_with(&mut world, 3);
    assert_eq!(world.identities(), before.identities());
}

#[test]
fn member_with_a_lost_volume_is_replaced_without_approval() {
    let before = cluster(5, 3);
    let [primary, standby, _] = roles(&before);
    for lost in [primary, standby] {
        let mut world = before.clone();
        world.act(&Action::LoseVolume(lost));
        commits(&mut world, 5_000);
        rests_with(&mut world, 3);
        assert_eq!(with_new_identity(&before, &world), [lost]);
    }
}

#[test]
fn lost_majority_waits_for_approval_and_loses_only_what_the_survivor_missed() {
    let before = cluster(6, 3);
    let [primary, standby, other] = roles(&before);
    for (survivor, lost) in [(primary, [standby, other]), (standby, [primary, other])] {
        let mut world = before.clone();
        pass(&mut world, 500);
        let rows = world.rows();
        world.act(&Action::Cut(vec![standby], 6_000));
        pass(&mut world, 5_000);
        let missed = if survivor == primary { 0 } else { (world.rows() - rows) as u64 };
        for ordinal in lost {
            world.act(&Action::LoseVolume(ordinal));
        }
        let rows = world.rows();
        let is_proposed = |w: &World| w.kubernetes().record().is_some_and(|record| record.awaited().count() > 0);
        until(&mut world, 300_000, "a recovery is proposed", is_proposed);
        pass(&mut world, 20_000);
        assert_eq!(world.rows(), rows);

        world.act(&Action::Approve);
        rests_with(&mut world, 3);
        assert_eq!(world.marks.count(&format!("a recovery starts from db-{survivor}")), 1);
        assert_eq!(with_new_identity(&before, &world), [0, 1, 2]);
        // The survivor may have been one commit behind when it was cut off.
        assert!((missed..=missed + 1).contains(&world.marks.count(LOST_WRITES)), "{missed} were missed");
    }
}

#[test]
fn failover_needs_no_api_even_in_a_restarted_pilot() {
    let mut calm = cluster(7, 3);
    let [primary, standby, _] = roles(&calm);
    calm.act(&Action::ApiOutage(70_000));
    calm.act(&Action::KillAgent(Whom::Ordinal(standby)));
    pass(&mut calm, 10_000);
    for (fault, within) in [
        (Action::KillDatabase(primary), 3_000),
        (Action::HangDatabase(primary, 15_000), 7_000),
        (Action::LoseNode(primary, 15_000), 7_000),
    ] {
        let mut world = calm.clone();
        world.act(&fault);
        fails_over(&mut world, primary, within);
        commits(&mut world, 1_500);
        rests_with(&mut world, 3);
    }
}

#[test]
fn cut_off_primary_acknowledges_nothing_and_is_rewound() {
    let mut world = cluster(8, 3);
    let deposed = primary(&world);
    world.act(&Action::Cut(vec![deposed], 20_000));
    fails_over(&mut world, deposed, 7_000);
    assert_eq!(world.postgresql_primaries().len(), 2, "clients still reach both");
    until(&mut world, 10_000, "the old primary closes", |w| !w.postgresql_primaries().contains(&deposed));
    all_follow(&mut world, 30_000);
    assert_eq!((world.marks.count(REWINDS), world.marks.count(CLONES)), (1, 0));
    rests_with(&mut world, 3);
}

#[test]
fn standby_that_cannot_reach_the_primary_does_not_depose_it() {
    let calm = cluster(9, 3);
    let [primary, standby, _] = roles(&calm);
    for fault in [Action::Cut(vec![standby], 20_000), Action::Part(vec![(primary, standby)], 20_000)] {
        let mut world = calm.clone();
        world.act(&fault);
        pass(&mut world, 30_000);
        assert_eq!(world.rows(), calm.rows() + 30, "{fault}");
        assert_eq!(world.postgresql_timeline(), calm.postgresql_timeline(), "{fault}");
        assert_eq!(world.postgresql_standbys(), 2, "{fault}");
    }
}

#[test]
fn members_that_are_all_killed_elect_a_primary_without_the_api() {
    let mut world = cluster(10, 3);
    world.act(&Action::ApiOutage(40_000));
    for ordinal in 0..3 {
        world.act(&Action::KillDatabase(ordinal));
    }
    commits(&mut world, 20_000);
    all_follow(&mut world, 20_000);

    for ordinal in 0..3 {
        world.act(&Action::LoseNode(ordinal, 5_000));
    }
    rests_with(&mut world, 3);
}

#[test]
fn dead_pilot_beside_a_working_primary_causes_no_election() {
    let calm = cluster(11, 3);
    let primary = primary(&calm);
    let pause = Action::Pause(Whom::Ordinal(primary), 20_000);
    for fault in [&pause, &Action::KillAgent(Whom::Ordinal(primary))] {
        let mut world = calm.clone();
        world.act(fault);
        pass(&mut world, 30_000);
        assert_eq!(world.rows(), calm.rows() + 30, "{fault}");
        assert_eq!(world.postgresql_timeline(), calm.postgresql_timeline(), "{fault}");
    }

    let mut world = calm;
    world.act(&pause);
    pass(&mut world, 5_000);
    world.crash_postgresql_server(primary);
    fails_over(&mut world, primary, 3_000);
}

#[test]
fn standby_that_is_ahead_on_the_old_timeline_is_rewound_before_it_connects() {
    let mut world = cluster(12, 5);
    let deposed = primary(&world);
    world.act(&Action::Cut(vec![deposed, (deposed + 1) % 5], 15_000));
    fails_over(&mut world, deposed, 14_000);
    all_follow(&mut world, 40_000);
    assert_eq!(world.marks.count(REWINDS), 2);
}

/// Covers a winner that promotes and dies unseen, and a pilot or supervisor that acts on an old term when it thaws.
#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn failover_survives_a_second_fault_at_each_step() {
    let mut world = cluster(13, 3);
    let [primary, one, other] = roles(&world);
    world.act(&Action::KillDatabase(primary));
    for step in 0..10 {
        pass(&mut world, 200);
        let member = if step % 2 == 0 { one } else { other };
        for fault in [
            Action::KillDatabase(member),
            Action::HangDatabase(member, 7_000),
            Action::Pause(Whom::Ordinal(member), 7_000),
        ] {
            println!("{fault} after step {step}");
            let mut interrupted = world.clone();
            interrupted.act(&fault);
            all_follow(&mut interrupted, 90_000);
            commits(&mut interrupted, 30_000);
        }
    }
}

#[test]
fn diverged_member_keeps_its_data_while_the_new_term_cannot_open() {
    let mut world = cluster(14, 3);
    let [deposed, winner, lagging] = roles(&world);
    world.stall_postgresql_receiver(lagging);
    world.lengthen_postgresql_clones(80_000);
    pass(&mut world, 3_000);
    world.act(&Action::Cut(vec![deposed], 8_000));
    until(&mut world, 60_000, "the old primary clones", |w| w.marks.count(CLONES) > 0);
    pass(&mut world, 2_000);

    // The term needs this clone, so it outlasts the longest timeout.
    let mut patient = world.clone();
    commits(&mut patient, 110_000);
    assert_eq!(primary(&patient), winner);

    // Only the old primary still has the last commits, and its clone now fails again and again.
    world.act(&Action::LoseVolume(winner));
    world.heal();
    commits(&mut world, 90_000);
    assert_eq!(primary(&world), deposed);
    assert_eq!(world.marks.count(REWINDS), 0);
}

#[test]
fn restarted_standbys_do_not_return_to_the_deposed_primary() {
    let mut world = cluster(15, 3);
    let [deposed, one, other] = roles(&world);
    world.act(&Action::Pause(Whom::Ordinal(deposed), 40_000));
    world.act(&Action::Cut(vec![deposed], 7_000));
    fails_over(&mut world, deposed, 7_000);
    world.crash_postgresql_server(one);
    world.crash_postgresql_server(other);
    commits(&mut world, 20_000);
    assert_ne!(primary(&world), deposed);
    all_follow(&mut world, 60_000);
}

#[test]
fn crashed_primary_admits_no_clients_until_a_majority_follows_it() {
    let mut world = cluster(16, 3);
    let [primary, one, other] = roles(&world);
    world.act(&Action::Part(vec![(primary, one), (primary, other), (one, other)], 20_000));
    pass(&mut world, 2_000);
    world.crash_postgresql_server(primary);
    assert!(!world.run_while_not(17_000, |w| !w.postgresql_primaries().is_empty()));
    commits(&mut world, 15_000);
}

#[test]
fn primary_that_dies_while_five_shrink_to_three_loses_nothing() {
    let mut world = cluster(17, 5);
    world.act(&Action::Scale(3));
    for leaver in ["db-4", "db-3"] {
        until(&mut world, 300_000, "a member leaves", |w| w.leaves(leaver) && !w.postgresql_primaries().is_empty());
        pass(&mut world, 300);
        world.crash_postgresql_server(primary(&world));
    }
    rests_with(&mut world, 3);
}

#[test]
fn standby_that_needs_removed_wal_is_cloned_and_keeps_its_vote() {
    let before = cluster(18, 3);
    let mut world = before.clone();
    let [primary, behind, _] = roles(&world);
    world.act(&Action::Cut(vec![behind], 6_000));
    pass(&mut world, 5_000);
    world.remove_postgresql_wal();
    until(&mut world, 10_000, "the standby clones", |w| w.marks.count(CLONES) > 0);

    // Its failing clone must not put off the election that needs its vote.
    let mut orphaned = world.clone();
    orphaned.act(&Action::LoseNode(primary, 120_000));
    commits(&mut orphaned, 40_000);

    rests_with(&mut world, 3);
    assert_eq!((world.marks.count(CLONES), world.identities()), (1, before.identities()));
}

#[test]
fn long_replay_delays_only_an_election_that_needs_it() {
    let mut calm = cluster(19, 3);
    let [primary, slow, other] = roles(&calm);
    calm.lengthen_postgresql_replay(slow, 40_000);
    calm.crash_postgresql_server(slow);
    pass(&mut calm, 2_000);

    let mut world = calm.clone();
    world.crash_postgresql_server(primary);
    world.crash_postgresql_server(other);
    commits(&mut world, 10_000);

    let mut world = calm;
    world.act(&Action::LoseNode(primary, 200_000));
    commits(&mut world, 50_000);
}

#[test]
fn promotion_by_hand_breaks_each_invariant() {
    let calm = cluster(20, 3);
    let [_, standby, _] = roles(&calm);
    for (lags, rule) in [(false, Rule::NewOnce), (true, Rule::Register)] {
        let mut world = calm.clone();
        if lags {
            world.stall_postgresql_receiver(standby);
        }
        // Until just before a row is written.
        let wait = 3_990 - world.now() % 1_000;
        pass(&mut world, wait);
        world.promote_postgresql_by_hand(standby);
        world.run_until(world.now() + 2_000);
        assert_eq!(world.oracle.verdict.as_ref().map(|(broken, _)| *broken), Some(rule));
    }
}

#[test]
fn same_seed_gives_the_same_run() {
    let hash = || {
        let mut world = world(model().options(7));
        world.run_until(60_000);
        world.story.hash()
    };
    assert_eq!(hash(), hash());
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn seeded_faults_lose_no_commit_and_come_to_rest() {
    for seed in 1_000..1_020 {
        let options = model().options(seed);
        if run_on(options.clone(), model()).verdict.is_some() {
            let (smaller, outcome) = minimise_on(&options, 10, model());
            panic!("{}", report(&smaller, &outcome, 60));
        }
    }
}
