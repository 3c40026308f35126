//! The policy's rules under a load that rises and falls, also beside spares, restores, imports and standbys.

use crate::spares::{FOR_GOOD, REPLACE, condition, is_replaced, members, policy, returns_to_three, spares};
use crate::support::{at_rest, pass, seeds, size, until};
use engine::world::World;
use engine::world::chance::Chance;
use engine::world::clock::WALL;
use engine::world::database::Model;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom};
use policies::job::backup::RESTORE_PENDING;
use policies::policy::Limits;
use protocol::record::ClusterState;
use protocol::standby::{Change, PromotionGoal, SiteRole};
use serde_json::json;
use std::sync::Arc;
use steps::import::{Approval, Step};
use summary::sample;

/// The databases in which more members take more reads.
const MODELS: [&str; 5] = ["postgresql", "mongodb", "mysql", "ring", "elasticsearch"];
const TARGET: &str = "target: { requestsPerSecond: 100, addAfter: 20s, removeAfter: 30s }";
const SMALLEST: u32 = 3;
const LARGEST: u32 = 7;
/// In milliseconds, as are all times here.
const COOLDOWN: u64 = 60_000;
/// Long enough for a rule to act if nothing holds it.
const TWO_COOLDOWNS: u64 = 2 * COOLDOWN;
const WITHIN: u64 = 1_200_000;

/// Reads per second that three members can take.
const QUIET: u32 = 50;
/// Too many for three replicas, and few enough for four.
const BUSY: u32 = 350;
/// Too many for the largest size.
const SPIKE: u32 = 2_000;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

fn has_voters(model: &str) -> bool {
    !["ring", "elasticsearch"].contains(&model)
}

/// The size that has four replicas.
fn busy_size(model: &str) -> u32 {
    if has_voters(model) { 5 } else { 4 }
}

/// Three members before they have formed. `scale` and `rest` are added to the policy.
fn unformed(model: &str, seed: u64, scale: &str, rest: &str) -> World {
    println!("model {model}");
    let bounds = format!("bounds: {{ min: {SMALLEST}, max: {LARGEST} }}");
    let policy = policy(&format!("scale: {{ {bounds}, cooldown: {}s, {scale} }}, {rest}", COOLDOWN / 1_000));
    let mut options = Options { aloud: std::env::var_os("ALOUD").is_some(), ..Options::calm(seed, SMALLEST) };
    options.maintained = model == "ring";
    options.rules.limits = Limits::from(&policy);
    options.rules.policy = Arc::new(policy);
    let mut world = World::with_model(options, Model::named(model).expect("a registered model"));
    world.measure_health();
    world.set_load(QUIET);
    world
}

fn rested(model: &str, seed: u64, scale: &str, rest: &str) -> World {
    let mut world = unformed(model, seed, scale, rest);
    at_rest(&mut world, WITHIN);
    world
}

fn backed_up(model: &str) -> World {
    let mut world = unformed(model, 1, TARGET, "");
    world.backups.enabled = true;
    until(&mut world, WITHIN, "the first backup", |world| !world.backups.complete.is_empty());
    at_rest(&mut world, WITHIN);
    world
}

fn record(world: &World) -> Arc<ClusterState> {
    world.kubernetes().record().expect("a cluster state")
}

fn has_size(world: &World, members: u32) -> bool {
    size(world) == members as usize && record(world).intent.is_none()
}

fn chosen_sizes(world: &World) -> Vec<u32> {
    world.resizes().iter().map(|resize| resize.to).collect()
}

#[track_caller]
fn reaches(world: &mut World, members: u32) {
    until(world, WITHIN, &format!("{members} members"), |world| has_size(world, members));
}

/// Kills the coordinator once a rule has acted, and again in the operation that follows.
#[track_caller]
fn reaches_despite_kills(world: &mut World, members: u32) {
    let before = world.resizes().len();
    until(world, WITHIN, "a rule to act", |world| world.resizes().len() > before);
    world.act(&Action::KillAgent(Whom::Coordinator));
    until(world, WITHIN, "an operation", |world| record(world).intent.is_some());
    world.act(&Action::KillAgent(Whom::Coordinator));
    reaches(world, members);
}

/// What must hold of every change that a rule has made.
#[track_caller]
fn check_resizes(world: &World, model: &str) {
    let all = world.resizes();
    for resize in all {
        assert!((SMALLEST..=LARGEST).contains(&resize.to), "out of bounds: {all:?}");
        assert!(!has_voters(model) || resize.to % 2 == 1, "an even number of voters: {all:?}");
        assert!(!resize.is_beside_bulk_work, "during a restore or an import: {all:?}");
    }
    for pair in all.windows(2) {
        // A pilot's clock may run 2% fast.
        assert!(pair[1].at - pair[0].at >= COOLDOWN * 98 / 100, "within the cooldown: {all:?}");
        assert_eq!(pair[1].from, pair[0].to, "{all:?}");
    }
}

#[test]
fn size_follows_the_load_while_coordinators_die() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 1, TARGET, "");
        world.set_load(BUSY);
        reaches_despite_kills(&mut world, busy_size(model));
        pass(&mut world, TWO_COOLDOWNS);
        assert_eq!(chosen_sizes(&world), [busy_size(model)]);
        world.set_load(QUIET);
        reaches_despite_kills(&mut world, SMALLEST);
        at_rest(&mut world, WITHIN);
        check_resizes(&world, model);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn spike_ends_at_the_upper_bound_and_a_lull_at_the_lower() {
    for model in sample(1, MODELS) {
        let mut world = rested(model, 2, TARGET, "");
        for (reads, members) in [(SPIKE, LARGEST), (0, SMALLEST)] {
            world.set_load(reads);
            reaches(&mut world, members);
            pass(&mut world, TWO_COOLDOWNS);
            assert!(has_size(&world, members));
        }
        at_rest(&mut world, WITHIN);
        check_resizes(&world, model);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn random_load_and_faults_never_make_the_size_flap() {
    for seed in seeds(5) {
        let model = MODELS[seed as usize % MODELS.len()];
        let mut chance = Chance::of(seed, "load");
        let mut world = rested(model, seed, TARGET, "");
        for round in 0..8 {
            let reads = if round % 2 == 0 { chance.between(310, 600) } else { chance.between(0, 170) };
            world.set_load(u32::try_from(reads).expect("a small number"));
            pass(&mut world, chance.between(10_000, TWO_COOLDOWNS));
            let faults = [
                Action::KillAgent(Whom::Coordinator),
                Action::Pause(Whom::Coordinator, 20_000),
                Action::HoldWrite(Whom::Coordinator, 40_000),
                Action::ApiOutage(20_000),
                Action::KillDatabase(1),
            ];
            world.act(chance.pick(&faults).expect("a fault"));
            pass(&mut world, chance.between(10_000, COOLDOWN));
        }
        world.heal();
        for (reads, members) in [(SPIKE, LARGEST), (QUIET, SMALLEST)] {
            world.set_load(reads);
            reaches(&mut world, members);
        }
        at_rest(&mut world, WITHIN);
        check_resizes(&world, model);
    }
}

/// The wall clocks jump over the rest of each day.
#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn learned_load_brings_members_early_under_a_new_coordinator() {
    const MINUTE: u64 = 60_000;
    const HOUR: u64 = 60 * MINUTE;
    const DAY: u64 = 24 * HOUR;
    for model in sample(1, MODELS) {
        let mut world = rested(model, 1, &TARGET.replace(" }", ", learn: true }"), "");
        let busy_hour = WALL.next_multiple_of(DAY);
        let mut jumped = 0;
        let mut jump_to = |world: &mut World, wall: u64| {
            let by = wall - (WALL + jumped + world.now());
            jumped += by;
            for ordinal in 0..LARGEST {
                world.act(&Action::WallJump(ordinal, by.cast_signed()));
            }
        };
        for day in 0..2 {
            jump_to(&mut world, busy_hour + day * DAY);
            world.set_load(BUSY);
            reaches(&mut world, busy_size(model));
            pass(&mut world, 6 * MINUTE);
        }
        world.set_load(QUIET);
        jump_to(&mut world, busy_hour + DAY + 12 * HOUR);
        reaches(&mut world, SMALLEST);
        assert!(record(&world).load_history.last_join.is_some());

        world.act(&Action::KillAgent(Whom::Coordinator));
        jump_to(&mut world, busy_hour + 2 * DAY - 5 * MINUTE);
        reaches(&mut world, busy_size(model));
        pass(&mut world, 3 * COOLDOWN);
        assert_eq!(chosen_sizes(&world), [busy_size(model), SMALLEST, busy_size(model)]);
        jump_to(&mut world, busy_hour + 2 * DAY + 2 * HOUR);
        reaches(&mut world, SMALLEST);
        at_rest(&mut world, WITHIN);
        check_resizes(&world, model);
    }
}

#[test]
fn etcd_ignores_its_load_and_follows_other_facts() {
    let rules = "rules: [{ name: large, when: 'disk.usedPercent.max > 50', for: 10s, atLeast: 5 }]";
    let mut world = rested("etcd", 1, &format!("{TARGET}, {rules}"), "");
    world.set_load(SPIKE);
    pass(&mut world, TWO_COOLDOWNS);
    assert_eq!(world.resizes(), []);
    assert!(condition(&world, "PolicyRuleUnsupported").contains("more members do not make this database faster"));
    world.set_load(QUIET);
    world.set_data_size(600 * MIB);
    reaches_despite_kills(&mut world, 5);
    world.set_data_size(0);
    reaches_despite_kills(&mut world, SMALLEST);
    at_rest(&mut world, WITHIN);
    check_resizes(&world, "etcd");
}

#[test]
fn volumes_grow_ahead_of_the_data_while_a_member_is_down() {
    for model in sample(1, ["etcd"].into_iter().chain(MODELS)) {
        let mut world = rested(model, 1, "volumes: { max: 3Gi }", "");
        world.act(&Action::LoseNode(1, FOR_GOOD));
        for data in (780..1_900).step_by(20) {
            world.set_data_size(data * MIB);
            // The second growth is then about to be due.
            if data == 1_660 {
                world.act(&Action::KillAgent(Whom::Coordinator));
            }
            pass(&mut world, 8_000);
            assert!(world.volume_capacity(0) > Some(data * MIB), "full at {data} MiB");
        }
        // No growth goes beyond `max`.
        world.set_data_size(2_900 * MIB);
        pass(&mut world, TWO_COOLDOWNS);
        world.set_data_size(1_900 * MIB);
        world.heal();
        world.act(&Action::Scale(4));
        at_rest(&mut world, WITHIN);
        let capacities: Vec<_> = (0..4).map(|ordinal| world.volume_capacity(ordinal)).collect();
        assert_eq!(capacities, [Some(3 * GIB); 4]);
    }
}

#[test]
fn size_follows_the_load_beside_a_spare() {
    for model in sample(1, ["mongodb", "postgresql", "mysql", "elasticsearch"]) {
        let mut world = rested(model, 1, TARGET, REPLACE);
        world.act(&Action::LoseNode(1, FOR_GOOD));
        world.set_load(BUSY);
        until(&mut world, WITHIN, "the replacement", |world| is_replaced(world, 1));
        assert_eq!(world.resizes(), []);
        reaches_despite_kills(&mut world, busy_size(model));
        pass(&mut world, TWO_COOLDOWNS);
        assert!(has_size(&world, busy_size(model)) && spares(&world) == 1, "{:?}", members(&world));
        world.set_load(QUIET);
        reaches_despite_kills(&mut world, SMALLEST);
        returns_to_three(&mut world);
        assert_eq!(chosen_sizes(&world), [busy_size(model), SMALLEST]);
        check_resizes(&world, model);
    }
}

#[test]
fn rules_wait_for_a_restore() {
    for model in sample(1, ["postgresql", "ring"]) {
        let mut world = backed_up(model);
        world.request("backup", Some(&json!({ "id": "1", "action": "replace" }).to_string()));
        until(&mut world, WITHIN, "the staged restore", |world| record(world).condition(RESTORE_PENDING).is_some());
        world.set_load(BUSY);
        pass(&mut world, TWO_COOLDOWNS);
        assert_eq!(world.resizes(), []);
        world.approve_restore();
        reaches_despite_kills(&mut world, busy_size(model));
        at_rest(&mut world, WITHIN);
        assert_eq!(world.backups.violations, [""; 0]);
        check_resizes(&world, model);
    }
}

#[test]
fn load_of_an_import_adds_no_member_even_as_it_ends() {
    let is_at = |world: &World, step| world.import().is_some_and(|import| import.stored.step == step);
    let mut world = backed_up("postgresql");
    world.follow_server(true);
    until(&mut world, WITHIN, "the copy", |world| is_at(world, Step::Ready));
    world.set_load(SPIKE);
    pass(&mut world, TWO_COOLDOWNS);
    _ = world.import_mut().expect("an import").stored.promote(Approval::default());
    until(&mut world, WITHIN, "the cut-over", |world| is_at(world, Step::Done));
    world.set_load(QUIET);
    pass(&mut world, TWO_COOLDOWNS);
    assert_eq!(world.resizes(), []);
    world.set_load(BUSY);
    reaches(&mut world, 5);
    at_rest(&mut world, WITHIN);
    check_resizes(&world, "postgresql");
}

#[test]
fn standby_follows_its_load_except_during_its_promotion() {
    let role = |world: &World| record(world).jobs.site.role;
    let mut world = backed_up("postgresql");
    world.follow_archive();
    pass(&mut world, 5_000);
    world.change_site(Change::Follow);
    until(&mut world, WITHIN, "a standby", |world| role(world) == SiteRole::Standby);
    world.set_load(BUSY);
    reaches_despite_kills(&mut world, 5);
    world.set_load(QUIET);
    // The cooldown then ends during the promotion.
    pass(&mut world, COOLDOWN - 5_000);
    world.change_site(Change::Promote(PromotionGoal::AtLeast(1)));
    until(&mut world, WITHIN, "the promotion", |world| role(world) == SiteRole::Primary);
    assert_eq!(chosen_sizes(&world), [5]);
    until(&mut world, WITHIN, "the scale-in", |world| chosen_sizes(world) == [5, SMALLEST]);
    at_rest(&mut world, WITHIN);
    assert_eq!((role(&world), members(&world)), (SiteRole::Primary, vec![0, 1, 2]));
    check_resizes(&world, "postgresql");
}
