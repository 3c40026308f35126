//! Any two activities, the second while the first is under way.
//!
//! Nothing here asks the table. The simulator's invariants say what must not overlap, and each run must end with a cluster
//! that serves and a source that is free. `PAIR=Import,Restore` runs one pair, and `PAIR=Import,` all that begin so.

mod doing;
mod imports;

use crate::spares::{REPLACE, policy};
use crate::support::{at_rest, pass, sound, until};
use doing::{Doing, step_back};
use engine::internal::{follow_archive, import, measure_health};
use engine::world::World;
use engine::world::database::Model;
use engine::world::run::Options;
use engine::world::schedule::Action;
use policies::internal::Activity;
use policies::job::backup::RESTORE_PENDING;
use policies::replace::DATA_LOST;
use protocol::internal::import_claim::{ImportClaim, ImportStage};
use protocol::internal::standby::{Site, SiteRole};
use protocol::maintenance::RunState;
use protocol::record::ClusterRecord;
use protocol::request::PAUSE;
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use steps::internal::import::Step;
use summary::internal::sample;

/// One more than a token ring needs, so that it can be scaled in.
const MEMBERS: u32 = 4;
const WITHIN: u64 = 900_000;
/// The second comes so long after the first: before any pilot has seen that, and in the middle of it.
const AFTER: [u64; 2] = [0, 12_000];
const POSTGRESQL: &str = "postgresql";
const RING: &str = "ring";

fn record(world: &World) -> Arc<ClusterRecord> {
    world.kubernetes().record().expect("a cluster state")
}

fn role(world: &World) -> SiteRole {
    Site::of(&record(world).jobs).role
}

fn step(world: &World) -> Option<Step> {
    import(world).map(|import| import.stored.step)
}

fn held(world: &World) -> Option<ImportStage> {
    ImportClaim::of(&record(world))?.held
}

/// A cluster at rest, with one backup.
fn cluster(model: &str) -> World {
    let mut options = Options { aloud: std::env::var_os("ALOUD").is_some(), ..Options::calm(1, MEMBERS) };
    options.maintained = model == RING;
    options.rules.policy = Arc::new(policy(REPLACE));
    let mut world = World::with_model(options, Model::named(model).expect("a registered model"));
    world.backups.enabled = true;
    measure_health(&mut world);
    until(&mut world, WITHIN, "the first backup", |world| !world.backups.complete.is_empty());
    if model == POSTGRESQL {
        follow_archive(&mut world);
    }
    at_rest(&mut world, WITHIN);
    world
}

fn doings(model: &str) -> BTreeSet<Doing> {
    let applies = |doing: &Doing| if model == RING { !doing.needs_primary() } else { *doing != Doing::Repair };
    Activity::ALL.iter().flat_map(|activity| Doing::causing(*activity)).copied().filter(applies).collect()
}

fn is_idle(world: &World) -> bool {
    let record = record(world);
    record.intent.is_none()
        && record.awaited().next().is_none()
        && record.jobs.backups.as_ref().is_some_and(|backups| backups.task.is_none())
        && record.jobs.repair.as_ref().is_none_or(|repair| repair.state != RunState::Active)
        && role(world) == SiteRole::Primary
        && step(world).is_none_or(|step| matches!(step, Step::Ready | Step::Done | Step::Cancelled))
}

/// Gives each approval and reopens the site, until no work is left.
fn see_through(world: &mut World) {
    let end = world.now() + WITHIN;
    while !is_idle(world) {
        assert!(world.now() < end, "the work does not end\n{}", world.story.last(40).join("\n"));
        if record(world).condition(RESTORE_PENDING).is_some() {
            world.approve_restore();
        }
        if record(world).condition(DATA_LOST).is_some() {
            world.act(&Action::Approve);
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
        import(world).is_none_or(|import| !import.source.has_slot && import.source.is_fenced == import.is_open)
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

fn every_pair(model: &str, sampled: usize) {
    let doings = doings(model);
    let chosen = std::env::var("PAIR").unwrap_or_default();
    let pairs = doings.iter().flat_map(|first| doings.iter().map(move |second| (*first, *second)));
    let pairs = pairs.filter(|(first, second)| first != second && format!("{first:?},{second:?}").starts_with(&chosen));
    let pairs: Vec<_> = sample(sampled, pairs).collect();
    assert!(!pairs.is_empty(), "PAIR names none of {doings:?}");
    let start = cluster(model);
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
    every_pair(POSTGRESQL, 3);
}

#[test]
fn every_pair_ends_well_on_a_token_ring() {
    every_pair(RING, 1);
}

#[test]
fn scale_in_after_the_repair_for_an_unneeded_spare_revives_no_row() {
    play(cluster(RING), Doing::ScaleIn, 0, Doing::LoseNode);
}

/// The pairs would also pass if everything were refused.
#[test]
fn each_doing_takes_effect_alone() {
    for model in sample(1, [POSTGRESQL, RING]) {
        let start = cluster(model);
        for doing in sample(2, doings(model)) {
            println!("{doing:?} on {model}");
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
