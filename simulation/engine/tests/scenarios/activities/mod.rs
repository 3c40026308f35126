//! Any two activities, the second while the first is under way.
//!
//! Nothing here asks the table. The simulator's invariants say what must not overlap, and each run must end with a cluster
//! that serves and a source that is free. `PAIR=Import,Restore` runs one pair, and `PAIR=Import` all with that word.

mod doing;
mod imports;
mod setting;

use crate::support::{at_rest, pass, sound, until};
use doing::{Doing, step_back};
use engine::world::World;
use engine::world::schedule::Action;
use policies::job::backup::RESTORE_PENDING;
use policies::plan::condition::{GROUP_DOWN, REBUILD_NEEDED, UPGRADE_PAUSED};
use policies::plan::record::DATA_LOST;
use protocol::maintenance::RunState;
use protocol::rebuild::RebuildStage;
use protocol::record::ClusterState;
use protocol::record::import_claim::ImportStage;
use protocol::request::PAUSE;
use protocol::standby::SiteRole;
use setting::Setting;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use steps::import::Step;
use summary::sample;

/// One more than a token ring needs, so that it can be scaled in.
const MEMBERS: u32 = 4;
const WITHIN: u64 = 900_000;
/// The second comes so long after the first: before any pilot has seen that, and in the middle of it.
const AFTER: [u64; 2] = [0, 12_000];

fn record(world: &World) -> Arc<ClusterState> {
    world.kubernetes().record().expect("a cluster state")
}

fn role(world: &World) -> SiteRole {
    record(world).jobs.site.role
}

fn step(world: &World) -> Option<Step> {
    world.import().map(|import| import.stored.step)
}

fn held(world: &World) -> Option<ImportStage> {
    record(world).import_claim.as_ref()?.held
}

fn is_idle(world: &World) -> bool {
    let record = record(world);
    record.intent.is_none()
        && record.awaited().next().is_none()
        && record.jobs.backups.as_ref().is_some_and(|backups| backups.task.is_none())
        && record.jobs.repair.as_ref().is_none_or(|repair| repair.state != RunState::Active)
        && [DATA_LOST, REBUILD_NEEDED.name].iter().all(|name| record.condition(name).is_none())
        && role(world) == SiteRole::Primary
        && step(world).is_none_or(|step| matches!(step, Step::Ready | Step::Done | Step::Cancelled))
}

/// Gives each approval and reopens the site, until no work is left.
fn see_through(world: &mut World) {
    let start = world.now();
    let end = start + WITHIN;
    while !is_idle(world) {
        assert!(world.now() < end, "the work does not end\n{}", world.story.last(40).join("\n"));
        if record(world).condition(RESTORE_PENDING).is_some() {
            world.approve_restore();
        }
        if [DATA_LOST, UPGRADE_PAUSED.name].iter().any(|name| record(world).condition(name).is_some()) {
            world.act(&Action::Approve);
        }
        // A group starts by itself once a lost node is back, unless a member has lost its data.
        if record(world).condition(GROUP_DOWN.name).is_some() && world.now() > start + 2 * doing::LONG {
            world.act(&Action::Approve);
        }
        if record(world).jobs.rebuild.stage == Some(RebuildStage::Awaited) {
            Doing::Rebuild.begin(world);
        }
        if role(world) != SiteRole::Promoting {
            step_back(world);
        }
        pass(world, 3_000);
    }
}

/// The cluster must come to rest beside an import that still replicates. Only then is that cancelled.
fn finish(world: &mut World) {
    world.request(PAUSE, None);
    pass(world, 10_000);
    see_through(world);
    at_rest(world, WITHIN);
    see_through(world);
    assert_eq!(world.backups.violations, [""; 0]);
    Doing::Cancel.begin(world);
    let is_free = |world: &World| {
        world.import().is_none_or(|import| !import.source.has_slot && import.source.is_fenced == import.is_open)
    };
    until(world, 30_000, "a free source and cluster", |world| is_free(world) && held(world).is_none());
}

fn play(mut world: World, first: Doing, after: u64, second: Doing) {
    first.prepare(&mut world);
    second.prepare(&mut world);
    first.begin(&mut world);
    pass(&mut world, after);
    second.begin(&mut world);
    pass(&mut world, 15_000);
    finish(&mut world);
}

fn is_played(setting: Setting, first: Doing, second: Doing) -> bool {
    let name = format!("{first:?},{second:?}");
    let is_chosen = std::env::var("PAIR").map_or(true, |chosen| name.contains(&chosen));
    first != second && is_chosen && setting.purpose().is_none_or(|purpose| [first, second].contains(&purpose))
}

fn every_pair(setting: Setting, sampled: usize) {
    let doings = setting.doings();
    let pairs = doings.iter().flat_map(|first| doings.iter().map(move |second| (*first, *second)));
    let pairs = pairs.filter(|(first, second)| is_played(setting, *first, *second));
    let pairs: Vec<_> = sample(sampled, pairs).collect();
    assert!(!pairs.is_empty(), "PAIR names none of {doings:?}");
    let start = setting.cluster();
    let mut failed = Vec::new();
    for (first, second) in pairs {
        // Two that come at once have no order.
        for after in AFTER.into_iter().filter(|after| *after > 0 || first < second) {
            println!("{first:?}, and {after} ms later {second:?}");
            if catch_unwind(AssertUnwindSafe(|| play(start.clone(), first, after, second))).is_err() {
                failed.push((first, after, second));
            }
        }
    }
    assert_eq!(failed, []);
}

#[test]
fn every_pair_ends_well_on_postgresql() {
    every_pair(Setting::Postgresql, 3);
}

#[test]
fn every_pair_ends_well_on_a_token_ring() {
    every_pair(Setting::Ring, 1);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn every_pair_with_a_regroup_ends_well() {
    every_pair(Setting::Mysql, 1);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn every_pair_with_a_defragmentation_ends_well() {
    every_pair(Setting::Etcd, 1);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn every_pair_with_a_paused_upgrade_ends_well() {
    every_pair(Setting::Mongodb, 1);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn every_pair_with_a_rebuild_ends_well() {
    every_pair(Setting::NewDatacenter, 1);
}

#[test]
fn scale_in_after_the_repair_for_an_unneeded_spare_revives_no_row() {
    play(Setting::Ring.cluster(), Doing::ScaleIn, 0, Doing::LoseNode);
}

/// The pairs would also pass if everything were refused.
#[test]
fn each_doing_takes_effect_alone() {
    for setting in sample(1, Setting::ALL) {
        let start = setting.cluster();
        let doings = setting.purpose().map_or_else(|| setting.doings(), |purpose| [purpose].into());
        for doing in sample(2, doings) {
            println!("{doing:?} in {setting:?}");
            let mut world = start.clone();
            doing.prepare(&mut world);
            doing.begin(&mut world);
            let has_effect = doing.takes_effect(&start, &mut world);
            sound(&world);
            assert!(has_effect, "{}", world.story.last(40).join("\n"));
            finish(&mut world);
        }
    }
}
