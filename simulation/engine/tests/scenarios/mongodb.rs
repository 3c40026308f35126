//! A MongoDB replica set, and the ways in which one loses writes or gets stuck.

use crate::support::{at_rest, pass, size, until};
use engine::world::World;
use engine::world::consensus::{CutCall, MemberCallKind, Moment, What};
use engine::world::database::Model;
use engine::world::oracle::Rule;
use engine::world::outcome::report;
use engine::world::run::{Options, minimise_on, run_on};
use engine::world::schedule::{Action, Whom};
use engine::world::versions::holding;
use policies::plan::condition::UPGRADE_PAUSED;
use std::collections::BTreeMap;
use summary::sample;

const SYNC_BEGINS: &str = "an initial sync begins";
const HANDS_OVER: &str = "the leader hands over";
const CALLS: [MemberCallKind; 3] = [MemberCallKind::Add, MemberCallKind::Promote, MemberCallKind::Remove];

fn model() -> Model {
    Model::named("mongodb").expect("the model is registered")
}

fn world(options: Options) -> World {
    World::with_model(Options { aloud: std::env::var_os("ALOUD").is_some(), ..options }, model())
}

fn rested(options: Options) -> World {
    let mut world = world(options);
    at_rest(&mut world, 600_000);
    world
}

fn with_pilots(seed: u64, members: u32) -> World {
    rested(Options::large(seed, members))
}

fn without_pilots(seed: u64) -> World {
    let mut world = world(Options { adopts: true, ..Options::calm(seed, 3) });
    pass(&mut world, 30_000);
    world
}

fn ids(world: &World) -> BTreeMap<String, String> {
    world.listed_members().into_iter().map(|(pod, identity, _)| (pod, identity)).collect()
}

fn voters(world: &World) -> usize {
    world.listed_members().iter().filter(|(_, _, votes)| *votes).count()
}

#[track_caller]
fn all_vote(world: &World, members: usize) {
    assert_eq!((voters(world), ids(world).len(), size(world)), (members, members, members));
}

fn pod(ordinal: u32) -> String {
    format!("db-{ordinal}")
}

/// The ordinals of the primary and the two secondaries of a set of three.
fn roles(world: &World) -> [u32; 3] {
    let primary = world.leading_pod().expect("a primary");
    let mut ordinals = [0, 1, 2];
    ordinals.sort_by_key(|ordinal| pod(*ordinal) != primary);
    ordinals
}

#[track_caller]
fn only_this_member_is_new(world: &World, mut before: BTreeMap<String, String>, ordinal: u32) {
    all_vote(world, before.len());
    let mut now = ids(world);
    assert_ne!(now.remove(&pod(ordinal)), before.remove(&pod(ordinal)));
    assert_eq!(now, before);
}

/// Writes reach only the primary and one secondary, and then the primary's node fails. Returns that secondary.
fn leave_writes_on_one_secondary(world: &mut World) -> u32 {
    let [primary, current, behind] = roles(world);
    let acknowledged = world.rows();
    world.act(&Action::Cut(vec![behind], 20_000));
    pass(world, 10_000);
    assert!(world.rows() > acknowledged + 5);
    world.act(&Action::LoseNode(primary, 120_000));
    current
}

#[test]
fn without_pilots_an_empty_member_elects_one_that_lacks_majority_writes() {
    let mut world = without_pilots(1);
    let current = leave_writes_on_one_secondary(&mut world);

    let mut intact = world.clone();
    pass(&mut intact, 60_000);
    assert_eq!(intact.leading_pod(), Some(pod(current)));

    world.wipe_mongodb(current);
    world.run_until(world.now() + 60_000);
    let (rule, why) = world.oracle.verdict.clone().expect("a write is lost");
    assert_eq!(rule, Rule::Register, "{why}");
}

#[test]
fn member_with_a_lost_volume_stays_down_until_its_vote_is_removed() {
    let mut world = with_pilots(1, 3);
    let members = ids(&world);
    let current = leave_writes_on_one_secondary(&mut world);
    world.act(&Action::LoseVolume(current));
    pass(&mut world, 100_000);
    assert!(!world.database_runs(&pod(current)));
    assert_eq!(world.leading_pod(), None);
    at_rest(&mut world, 900_000);
    only_this_member_is_new(&world, members, current);
}

#[test]
fn launcher_does_not_restart_a_voter_whose_files_have_vanished() {
    let mut world = with_pilots(1, 3);
    let members = ids(&world);
    let current = leave_writes_on_one_secondary(&mut world);
    world.wipe_mongodb(current);
    pass(&mut world, 100_000);
    assert!(!world.database_runs(&pod(current)));
    assert_eq!(world.leading_pod(), None);
    at_rest(&mut world, 900_000);
    only_this_member_is_new(&world, members, current);
}

#[test]
fn set_forms_grows_and_shrinks_and_never_reuses_an_id() {
    let mut world = rested(Options::calm(2, 3));
    all_vote(&world, 3);
    let mut seen = Vec::new();
    for wanted in [5, 3, 4] {
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 600_000);
        all_vote(&world, wanted as usize);
        seen.extend(ids(&world).into_values());
    }
    seen.sort();
    seen.dedup();
    assert_eq!(seen.len(), 6);
}

#[test]
fn interrupted_formation_finishes_with_the_same_first_member() {
    let mut world = world(Options::calm(3, 3));
    until(&mut world, 120_000, "the set is initiated", |w| voters(w) == 1);
    let (name, identity) = ids(&world).pop_first().expect("the first member");
    let first = (0..3).find(|ordinal| pod(*ordinal) == name).expect("its ordinal");
    for fault in [Action::KillDatabase(first), Action::KillAgent(Whom::Coordinator), Action::LoseNode(first, 20_000)] {
        let mut interrupted = world.clone();
        interrupted.act(&fault);
        at_rest(&mut interrupted, 900_000);
        all_vote(&interrupted, 3);
        assert_eq!(ids(&interrupted)[&name], identity, "{fault}");
    }
}

#[test]
fn first_pod_joins_the_same_set_after_it_has_lost_its_volume() {
    let mut world = rested(Options::calm(4, 3));
    let members = ids(&world);
    world.act(&Action::LoseVolume(0));
    at_rest(&mut world, 900_000);
    only_this_member_is_new(&world, members, 0);
}

/// Scales to four members and back, while one reconfiguration is interrupted.
fn there_and_back_with(mut world: World, cut: CutCall) {
    let members = ids(&world);
    world.act(&Action::CutMemberCall(cut));
    for wanted in [4, 3] {
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 1_800_000);
        all_vote(&world, wanted as usize);
    }
    assert_eq!(world.marks.count(&format!("{:?} is cut, {:?}", cut.kind, cut.moment)), 1, "{cut:?}");
    assert_eq!(ids(&world), members, "{cut:?}");
}

#[test]
fn each_reconfiguration_survives_a_lost_answer() {
    let world = with_pilots(5, 3);
    for kind in sample(1, CALLS) {
        there_and_back_with(world.clone(), CutCall { kind, moment: Moment::Applied, what: What::Answer });
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn each_reconfiguration_survives_any_interruption() {
    let world = with_pilots(5, 3);
    for kind in CALLS {
        for moment in Moment::ALL {
            for what in What::all(60_000) {
                there_and_back_with(world.clone(), CutCall { kind, moment, what });
            }
        }
    }
}

#[test]
fn entry_of_an_abandoned_join_is_removed() {
    let mut world = with_pilots(6, 3);
    let members = ids(&world);
    let cut = CutCall { kind: MemberCallKind::Add, moment: Moment::Applied, what: What::Answer };
    world.act(&Action::CutMemberCall(cut));
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "the entry is added", |w| ids(w).len() == 4);
    world.act(&Action::Scale(3));
    at_rest(&mut world, 900_000);
    assert_eq!(ids(&world), members);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn slow_initial_sync_has_no_vote_and_is_not_restarted_by_a_rollout() {
    let mut world = with_pilots(7, 3);
    world.lengthen_initial_sync(1_500_000);
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "the initial sync begins", |w| w.joins("db-3"));
    world.act(&Action::Template(1));
    pass(&mut world, 1_400_000);
    assert!(world.joins("db-3"));
    assert_eq!(voters(&world), 3);
    at_rest(&mut world, 900_000);
    all_vote(&world, 4);
    assert_eq!(world.marks.count(SYNC_BEGINS), 1);
}

#[test]
fn member_that_is_killed_in_its_initial_sync_starts_over_under_the_same_id() {
    let mut world = with_pilots(8, 3);
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "the initial sync begins", |w| w.joins("db-3"));
    let members = ids(&world);
    world.act(&Action::KillDatabase(3));
    at_rest(&mut world, 900_000);
    all_vote(&world, 4);
    assert_eq!(ids(&world), members);
    assert_eq!(world.marks.count(SYNC_BEGINS), 2);
}

#[test]
fn members_beyond_seven_serve_without_a_vote_and_get_one_that_is_free() {
    let mut world = with_pilots(9, 8);
    world.act(&Action::Scale(9));
    at_rest(&mut world, 900_000);
    assert_eq!((size(&world), voters(&world)), (9, 7));
    world.act(&Action::Scale(7));
    at_rest(&mut world, 900_000);
    all_vote(&world, 7);
    assert!(world.marks.count("maintenance give-vote-h-db-0") > 0);
}

#[test]
fn scale_in_to_one_member_moves_the_primary_there() {
    let mut world = with_pilots(10, 3);
    if world.leading_pod() == Some(pod(0)) {
        world.act(&Action::KillDatabase(0));
        at_rest(&mut world, 300_000);
    }
    world.act(&Action::Scale(1));
    at_rest(&mut world, 900_000);
    all_vote(&world, 1);
    assert_eq!(world.leading_pod(), Some(pod(0)));
    assert!(world.marks.count(HANDS_OVER) > 0);
}

#[test]
fn rollout_restarts_the_primary_last_and_waits_for_no_election() {
    let mut world = with_pilots(11, 3);
    let primary = world.leading_pod().expect("a primary");
    let starts = world.database_starts();
    let began = world.now();
    let acknowledged = world.rows();
    world.act(&Action::Template(1));
    until(&mut world, 900_000, "the primary steps down", |w| w.marks.count(HANDS_OVER) == 1);
    for (name, now) in world.database_starts() {
        assert_eq!(now > starts[&name], name != primary, "{name}");
    }
    at_rest(&mut world, 900_000);
    assert_eq!(world.marks.count("the leader is evicted"), 0);
    // The client writes once a second, and may pick a member that has just stopped.
    let refused = world.now() / 1_000 - began / 1_000 - (world.rows() - acknowledged) as u64;
    assert!(refused <= 3, "{refused} writes were refused");
}

/// The simulated milliseconds from the death of the primary's process to the next acknowledged write.
fn outage_after_a_crash(world: &mut World) -> u64 {
    let [primary, ..] = roles(world);
    let began = world.now();
    let acknowledged = world.rows();
    world.act(&Action::KillDatabase(primary));
    until(world, 60_000, "a write is acknowledged", |w| w.rows() > acknowledged);
    world.now() - began
}

#[test]
fn pilot_of_a_crashed_primary_spares_the_election_timeout() {
    let plain = outage_after_a_crash(&mut without_pilots(12));
    let mut world = with_pilots(12, 3);
    let piloted = outage_after_a_crash(&mut world);
    assert_eq!(world.marks.count("a secondary steps up"), 1);
    assert!(piloted * 4 <= plain, "{piloted} ms with pilots, and {plain} ms without");
}

#[test]
fn rollout_waits_while_the_oplog_window_is_too_short() {
    let mut world = with_pilots(13, 3);
    let starts = world.database_starts();
    world.resize_oplog(60);
    pass(&mut world, 10_000);
    world.act(&Action::Template(1));
    pass(&mut world, 200_000);
    assert_eq!(world.database_starts(), starts);
    world.resize_oplog(3_600);
    at_rest(&mut world, 900_000);
    assert_eq!(world.kubernetes().outdated(), None);
}

#[test]
fn member_that_fell_out_of_the_oplog_window_is_synced_again() {
    let mut world = with_pilots(14, 3);
    let members = ids(&world);
    let [.., behind] = roles(&world);
    world.resize_oplog(400);
    world.act(&Action::Cut(vec![behind], 450_000));
    pass(&mut world, 452_000);
    at_rest(&mut world, 900_000);
    only_this_member_is_new(&world, members, behind);
    assert_eq!((world.marks.count("old data is moved aside"), world.marks.count(SYNC_BEGINS)), (1, 1));
}

fn is_paused(world: &World) -> bool {
    world.kubernetes().record().is_some_and(|record| record.condition(UPGRADE_PAUSED.name).is_some())
}

/// A set whose members all run the next release, and whose upgrade waits for an approval.
fn upgraded(seed: u64) -> World {
    let mut world = rested(Options { versions: true, ..Options::large(seed, 3) });
    world.act(&Action::Template(holding(1)));
    at_rest(&mut world, 900_000);
    assert!(world.releases().values().all(|release| *release == 1));
    assert!(is_paused(&world));
    assert_eq!(world.compatibility_of_mongodb(), 0);
    world
}

#[test]
fn compatibility_version_needs_an_approval_and_every_member() {
    let mut world = upgraded(15);
    let [.., away] = roles(&world);
    world.act(&Action::LoseNode(away, 120_000));
    pass(&mut world, 30_000);
    world.act(&Action::Approve);
    pass(&mut world, 60_000);
    assert_eq!(world.compatibility_of_mongodb(), 0);
    until(&mut world, 300_000, "the upgrade is finished", |w| w.compatibility_of_mongodb() == 1);
    at_rest(&mut world, 300_000);
    assert!(!is_paused(&world));
}

#[test]
fn upgrade_can_be_reverted_until_it_is_approved() {
    let mut world = upgraded(16);
    world.act(&Action::Template(holding(0)));
    at_rest(&mut world, 900_000);
    assert!(world.releases().values().all(|release| *release == 0));
    assert!(!is_paused(&world));
}

#[test]
fn lost_majority_is_held_and_recovered_from_the_newest_survivor_after_an_approval() {
    let mut world = with_pilots(17, 5);
    let members = ids(&world);
    world.act(&Action::Cut(vec![3], 20_000));
    pass(&mut world, 15_000);
    for lost in 0..3 {
        world.act(&Action::LoseVolume(lost));
    }
    pass(&mut world, 120_000);
    assert_eq!((world.leading_pod(), ids(&world)), (None, members.clone()));
    world.act(&Action::Approve);
    at_rest(&mut world, 1_800_000);
    all_vote(&world, 5);
    assert_eq!(world.marks.count("a recovery starts from db-4"), 1);
    assert!(ids(&world).values().all(|id| members.values().all(|old| old != id)));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn same_seed_gives_the_same_run() {
    let hash = |seed| run_on(model().options(seed), model()).hash;
    assert_eq!(hash(7), hash(7));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn swarm_of_faults_breaks_no_rule() {
    for seed in 1_000..1_020 {
        let options = model().options(seed);
        if run_on(options.clone(), model()).verdict.is_some() {
            let (smaller, outcome) = minimise_on(&options, 10, model());
            panic!("{}", report(&smaller, &outcome, 60));
        }
    }
}
