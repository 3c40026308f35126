//! MySQL's Group Replication, and the ways in which a group forks, loses writes or stays down.

use crate::support::{at_rest, pass, size, until};
use engine::world::World;
use engine::world::database::Model;
use engine::world::oracle::Rule;
use engine::world::outcome::report;
use engine::world::run::{Options, minimise_on, run_on};
use engine::world::schedule::{Action, Whom};
use engine::world::versions::holding;
use policies::database::mysql::UNSUPPORTED_TABLES;
use policies::plan::condition::{GROUP_DOWN, MEMBER_DIVERGED, UPGRADE_PAUSED};
use protocol::primary::ROLE_LABEL;
use protocol::regroup::Group;

const BOOTSTRAPS: &str = "a group is bootstrapped";
const CLONES: &str = "a clone begins";
const MOVED_ASIDE: &str = "old data is moved aside";

fn mysql() -> Model {
    Model::named("mysql").expect("the model is registered")
}

fn begun(options: Options) -> World {
    let aloud = std::env::var_os("ALOUD").is_some();
    World::with_model(Options { aloud, ..options }, mysql())
}

fn settled(options: Options) -> World {
    let mut world = begun(options);
    at_rest(&mut world, 600_000);
    world
}

fn trio(seed: u64) -> World {
    settled(Options::large(seed, 3))
}

#[track_caller]
fn group(world: &World) -> Group {
    world.mysql_primary().expect("a group takes writes").0
}

#[track_caller]
fn primary(world: &World) -> u32 {
    world.mysql_primary().expect("a group takes writes").1
}

fn secondaries(world: &World) -> [u32; 2] {
    [1, 2].map(|offset| (primary(world) + offset) % 3)
}

fn condition(world: &World, kind: &str) -> Option<String> {
    Some(world.kubernetes().record()?.condition(kind)?.message.clone())
}

fn kill_all(world: &mut World) {
    for ordinal in 0..3 {
        world.act(&Action::KillDatabase(ordinal));
    }
}

/// Runs until so many milliseconds after a commit. The secondaries receive it after 100.
fn after_commit(world: &mut World, delay: u64) {
    let wait = 1_000 - world.now() % 1_000 + delay;
    pass(world, wait);
}

fn has_write_service(world: &World, ordinal: u32) -> bool {
    world.kubernetes().pod_label(&format!("db-{ordinal}"), ROLE_LABEL).as_deref() == Some("primary")
}

/// The names of the members whose identity has changed.
fn replaced(before: &World, after: &World) -> Vec<String> {
    let old = before.identities();
    after.identities().into_iter().filter(|(pod, id)| old.get(pod) != Some(id)).map(|(pod, _)| pod).collect()
}

#[test]
fn group_is_bootstrapped_once_and_scales_by_cloning() {
    let mut world = settled(Options::calm(1, 3));
    for wanted in [5, 3] {
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 900_000);
        assert_eq!(size(&world), wanted as usize);
    }
    assert_eq!(world.marks.count(BOOTSTRAPS), 1);
    assert_eq!(world.marks.count(CLONES), 4);
    assert_eq!(world.marks.count(&format!("{CLONES} from db-{}", primary(&world))), 1);
}

#[test]
fn second_bootstrap_of_a_name_is_a_violation() {
    let mut world = trio(2);
    world.bootstrap_mysql_by_hand(secondaries(&world)[0]);
    assert_eq!(world.oracle.verdict.as_ref().map(|(rule, _)| *rule), Some(Rule::NewOnce));
}

#[test]
fn complete_outage_restarts_from_the_member_that_has_everything() {
    let mut world = trio(3);
    let before = group(&world);
    // The write Service stays with a member that is behind, and only the new primary has the last commit.
    let behind = primary(&world);
    world.act(&Action::ApiOutage(20_000));
    world.act(&Action::HangDatabase(behind, 20_000));
    pass(&mut world, 15_000);
    after_commit(&mut world, 50);
    let ahead = primary(&world);
    assert!(has_write_service(&world, behind));
    kill_all(&mut world);
    at_rest(&mut world, 600_000);
    assert_eq!(primary(&world), ahead);
    assert!(group(&world).generation > before.generation);
    assert_eq!(group(&world).lineage, before.lineage);
}

#[test]
fn relay_logs_are_applied_before_the_sets_are_compared() {
    let mut world = trio(4);
    let lost = primary(&world);
    world.stall_mysql_appliers(true);
    pass(&mut world, 10_000);
    after_commit(&mut world, 700);
    kill_all(&mut world);
    world.act(&Action::LoseVolume(lost));
    world.stall_mysql_appliers(false);
    pass(&mut world, 120_000);
    assert_eq!(world.mysql_primary(), None);
    world.act(&Action::Approve);
    at_rest(&mut world, 900_000);
    assert_eq!(world.marks.count("a regroup loses a write"), 0);
}

#[test]
fn missing_member_is_named_and_waited_for() {
    let mut world = trio(5);
    let before = group(&world);
    world.act(&Action::LoseNode(1, 500_000));
    kill_all(&mut world);
    pass(&mut world, 300_000);
    assert_eq!(world.mysql_primary(), None);
    assert!(condition(&world, GROUP_DOWN.name).is_some_and(|message| message.contains("db-1")));

    let mut approved = world.clone();
    approved.act(&Action::Approve);
    until(&mut approved, 150_000, "a group takes writes", |w| w.mysql_primary().is_some());
    assert_ne!(group(&approved).lineage, before.lineage);

    at_rest(&mut world, 600_000);
    assert_eq!(group(&world).lineage, before.lineage);
}

#[test]
fn bootstrap_in_doubt_is_followed_by_a_new_name() {
    let mut world = trio(6);
    let before = group(&world);
    world.interrupt_mysql_bootstrap();
    kill_all(&mut world);
    at_rest(&mut world, 600_000);
    assert_eq!(group(&world).generation, before.generation + 2);
}

#[test]
fn outage_during_a_join_or_a_rollout_does_not_end_it() {
    let calm = trio(7);
    for change in [Action::Scale(4), Action::Template(1)] {
        let mut world = calm.clone();
        world.act(&change);
        let is_open = |w: &World| w.kubernetes().record().is_some_and(|record| record.intent.is_some());
        until(&mut world, 300_000, "an operation is open", is_open);
        kill_all(&mut world);
        world.act(&Action::KillAgent(Whom::Coordinator));
        at_rest(&mut world, 900_000);
        assert!(group(&world).generation > group(&calm).generation, "{change}");
    }
}

#[test]
fn lost_majority_regroups_when_all_are_back() {
    let before = trio(8);
    let mut world = before.clone();
    for ordinal in secondaries(&before) {
        world.act(&Action::LoseNode(ordinal, 60_000));
    }
    pass(&mut world, 50_000);
    assert_eq!(world.mysql_primary(), None);
    at_rest(&mut world, 600_000);
    assert_eq!(replaced(&before, &world), Vec::<String>::new());
}

#[test]
fn thawed_primary_is_not_followed_and_rejoins() {
    let mut world = trio(9);
    let frozen = primary(&world);
    world.act(&Action::HangDatabase(frozen, 20_000));
    pass(&mut world, 20_001);
    assert_eq!(world.mysql_claimants().len(), 2);
    for _ in 0..30 {
        assert!(has_write_service(&world, primary(&world)) && !has_write_service(&world, frozen));
        pass(&mut world, 500);
    }
    at_rest(&mut world, 300_000);
    assert_eq!(world.mysql_claimants(), [primary(&world)]);
    assert_eq!(world.marks.count(BOOTSTRAPS), 1);
}

#[test]
fn expelled_member_rejoins_without_the_api() {
    let mut world = trio(10);
    let [expelled, other] = secondaries(&world);
    world.act(&Action::ApiOutage(120_000));
    world.act(&Action::Cut(vec![expelled], 30_000));
    pass(&mut world, 60_000);
    // A group of two would lose its majority now.
    world.act(&Action::HangDatabase(other, 20_000));
    pass(&mut world, 10_000);
    assert!(world.mysql_primary().is_some());
}

#[test]
fn errant_member_is_held_until_an_approval() {
    let before = trio(11);
    let mut world = before.clone();
    let [errant, _] = secondaries(&world);
    world.write_errant_mysql_transaction(errant);
    pass(&mut world, 200_000);
    assert!(condition(&world, MEMBER_DIVERGED.name).is_some_and(|message| message.contains("1 transaction")));
    assert_eq!(world.marks.count(MOVED_ASIDE), 0);
    world.act(&Action::Approve);
    at_rest(&mut world, 900_000);
    assert_eq!(replaced(&before, &world), [format!("db-{errant}")]);
    assert_eq!(world.marks.count(MOVED_ASIDE), 1);
}

#[test]
fn member_that_needs_purged_logs_is_cloned_again() {
    let before = trio(12);
    let mut world = before.clone();
    let [behind, _] = secondaries(&world);
    world.act(&Action::Cut(vec![behind], 40_000));
    pass(&mut world, 30_000);
    world.purge_mysql_binary_logs();
    pass(&mut world, 11_000);
    at_rest(&mut world, 900_000);
    assert_eq!(replaced(&before, &world), [format!("db-{behind}")]);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn interrupted_clone_starts_over_and_a_slow_one_is_left_alone() {
    let mut world = trio(13);
    world.lengthen_mysql_clones(700_000);
    world.act(&Action::Scale(4));
    until(&mut world, 300_000, "the clone begins", |w| w.joins("db-3"));
    world.act(&Action::KillDatabase(3));
    pass(&mut world, 600_000);
    assert_eq!(size(&world), 3);
    at_rest(&mut world, 600_000);
    assert_eq!(world.marks.count(CLONES), 2);
}

#[test]
fn member_with_a_lost_volume_is_replaced() {
    let before = trio(14);
    let mut world = before.clone();
    world.act(&Action::LoseVolume(0));
    at_rest(&mut world, 900_000);
    assert_eq!(replaced(&before, &world), ["db-0"]);
    assert_eq!(world.marks.count(BOOTSTRAPS), 1);
}

#[test]
fn rollout_counts_a_member_that_the_group_has_forgotten() {
    let mut world = trio(15);
    world.act(&Action::LoseNode(secondaries(&world)[0], 200_000));
    pass(&mut world, 40_000);
    let starts = world.database_starts();
    world.act(&Action::Template(1));
    pass(&mut world, 150_000);
    assert_eq!(world.database_starts(), starts);
    at_rest(&mut world, 900_000);
    assert_eq!(world.marks.count("the leader is evicted"), 0);
}

#[test]
fn single_member_regroups_after_each_restart() {
    let mut world = settled(Options::calm(16, 1));
    let before = group(&world);
    world.act(&Action::KillDatabase(0));
    at_rest(&mut world, 300_000);
    assert_eq!(group(&world), Group { generation: before.generation + 1, ..before });
}

#[test]
fn upgrade_restarts_the_primary_last_without_a_hand_over() {
    let mut world = settled(Options { versions: true, ..Options::large(17, 3) });
    let last = format!("db-{}", primary(&world));
    world.act(&Action::Template(holding(1)));
    until(&mut world, 900_000, "the upgrade pauses", |w| condition(w, UPGRADE_PAUSED.name).is_some());
    pass(&mut world, 60_000);
    let old: Vec<String> = world.releases().into_iter().filter(|(_, new)| *new == 0).map(|(pod, _)| pod).collect();
    assert_eq!(old, [last]);
    world.act(&Action::Approve);
    at_rest(&mut world, 900_000);
    assert_eq!(world.marks.count("the leader hands over"), 0);
}

#[test]
fn adopted_server_serves_alone_until_its_tables_allow_a_group() {
    let mut world = begun(Options { adopts: true, ..Options::calm(18, 1) });
    world.set_unsupported_mysql_tables(&["shop.log (no primary key)"]);
    pass(&mut world, 30_000);
    world.act(&Action::Pilots(true));
    until(&mut world, 600_000, "the table is named", |w| condition(w, UNSUPPORTED_TABLES).is_some());
    world.act(&Action::Scale(3));
    let rows = world.rows();
    pass(&mut world, 60_000);
    assert!(world.rows() > rows + 50);
    assert_eq!(world.marks.count(BOOTSTRAPS) + world.marks.count(CLONES), 0);
    world.set_unsupported_mysql_tables(&[]);
    at_rest(&mut world, 900_000);
    assert_eq!(size(&world), 3);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn tenth_member_does_not_begin_to_clone() {
    let mut world = settled(Options::large(19, 9));
    world.act(&Action::Scale(10));
    pass(&mut world, 120_000);
    assert_eq!(world.marks.count(CLONES), 0);
}

/// One more member has entered the group during an API outage, which lasts for another minute.
fn with_unrecorded_joiner(seed: u64, members: u32) -> World {
    let mut world = settled(Options::calm(seed, members));
    world.act(&Action::Scale(members + 1));
    until(&mut world, 300_000, "the clone begins", |w| w.joins(&format!("db-{members}")));
    world.act(&Action::ApiOutage(120_000));
    pass(&mut world, 60_000);
    assert_eq!(size(&world), members as usize);
    world
}

/// The only recorded member has left the group to the joiner, and hangs for so many milliseconds.
fn with_unrecorded_primary(seed: u64, hangs_for: u64) -> World {
    let mut world = with_unrecorded_joiner(seed, 1);
    world.leave_group_cleanly(0);
    world.act(&Action::HangDatabase(0, hangs_for));
    pass(&mut world, 5_000);
    assert_eq!(world.mysql_claimants(), [1]);
    assert_eq!(world.mysql_primary(), None);
    world
}

#[test]
fn regroup_without_an_unrecorded_primary_loses_no_write() {
    let mut regrouped = with_unrecorded_primary(20, 10_000);
    regrouped.act(&Action::LoseNode(1, 250_000));
    until(&mut regrouped, 200_000, "a group takes writes", |w| w.mysql_primary().is_some());
    // The join goes on, or is cancelled.
    for wanted in [2, 1] {
        let mut world = regrouped.clone();
        world.act(&Action::Scale(wanted));
        at_rest(&mut world, 900_000);
        assert_eq!(size(&world), wanted as usize);
    }
}

#[test]
fn unrecorded_primary_steps_down_without_a_coordinator() {
    let mut world = with_unrecorded_primary(21, 10_000);
    until(&mut world, 40_000, "a group takes writes", |w| w.mysql_primary().is_some());
    assert_eq!(primary(&world), 0);
    at_rest(&mut world, 600_000);
    assert_eq!(size(&world), 2);
}

#[test]
fn joiner_alone_in_the_group_takes_writes_once_it_is_recorded() {
    let mut world = with_unrecorded_primary(22, 200_000);
    until(&mut world, 180_000, "a group takes writes", |w| w.mysql_primary().is_some());
    assert_eq!(primary(&world), 1);
    assert_eq!(size(&world), 2);
    at_rest(&mut world, 600_000);
}

#[test]
fn power_cut_of_all_with_an_unrecorded_joiner_needs_no_approval() {
    let mut world = with_unrecorded_joiner(23, 3);
    for ordinal in 0..4 {
        world.act(&Action::LoseNode(ordinal, 70_000));
    }
    pass(&mut world, 70_000);
    at_rest(&mut world, 900_000);
    assert_eq!(size(&world), 4);
}

/// The only recorded member restarts during an API outage, and the joiner is alone in the group until its pod is deleted too.
#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn regroup_waits_for_a_joiner_that_was_seen_as_primary() {
    let schedule = vec![
        (18_306, Action::NoStoreQuorum(59_625)),
        (78_246, Action::NoStoreQuorum(38_326)),
        (79_252, Action::DeletePod(4)),
        (94_414, Action::Deaf(0, 35_187)),
        (104_162, Action::Template(99)),
        (164_390, Action::ApiOutage(21_301)),
        (182_317, Action::Template(1)),
        (215_142, Action::ApiOutage(48_016)),
        (234_458, Action::DeletePod(0)),
        (273_867, Action::Deaf(0, 16_197)),
        (278_193, Action::DeletePod(1)),
    ];
    assert_eq!(run_on(Options { schedule, ..mysql().options(4) }, mysql()).verdict, None);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn seed_determines_the_run() {
    let [one, other] = [7, 7].map(|seed| run_on(mysql().options(seed), mysql()).hash);
    assert_eq!(one, other);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn random_faults_break_no_rule() {
    let mut runs = (1_000..1_020).map(|seed| mysql().options(seed));
    if let Some(failing) = runs.find(|options| run_on(options.clone(), mysql()).verdict.is_some()) {
        let (options, outcome) = minimise_on(&failing, 10, mysql());
        panic!("{}", report(&options, &outcome, 60));
    }
}
