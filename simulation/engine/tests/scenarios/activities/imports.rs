//! An import's claim under faults.

use super::doing::Doing;
use super::setting::Setting;
use super::{WITHIN, finish, held, step};
use crate::support::{at_rest, pass, sound, until};
use engine::world::World;
use engine::world::schedule::{Action, Whom};
use steps::import::Step;
use summary::sample;

/// An offline copy has begun, and a rollout waits for it.
fn copying() -> World {
    let mut world = Setting::Postgresql.cluster();
    Doing::OfflineImport.prepare(&mut world);
    Doing::OfflineImport.begin(&mut world);
    until(&mut world, 30_000, "the copy", |world| step(world) == Some(Step::Copy));
    Doing::Rollout.begin(&mut world);
    world
}

#[test]
fn rollout_waits_for_an_offline_copy_through_every_fault() {
    let start = copying();
    let primary = start.primary_ordinal().expect("a primary");
    let faults = [
        Action::KillAgent(Whom::Ordinal(primary)),
        Action::KillAgent(Whom::Coordinator),
        Action::LoseNode(primary, 30_000),
        Action::LoseVolume(primary),
        Action::ApiOutage(90_000),
        Action::CutApi(Whom::Ordinal(primary), 90_000),
        Action::Pause(Whom::Coordinator, 30_000),
    ];
    for fault in sample(1, faults) {
        println!("{fault}");
        let mut world = start.clone();
        world.act(&fault);
        until(&mut world, WITHIN, "the cut-over", |world| step(world) == Some(Step::Done));
        finish(&mut world);
    }
}

#[test]
fn claim_of_an_abandoned_import_lapses_and_the_rollout_ends() {
    let mut world = copying();
    world.import_mut().expect("an import").is_removed = true;
    pass(&mut world, 30_000);
    assert!(held(&world).is_some());
    until(&mut world, 60_000, "the lapse", |world| held(world).is_none());
    at_rest(&mut world, WITHIN);
}

#[test]
fn routine_work_runs_beside_an_online_import() {
    let mut start = Setting::Postgresql.cluster();
    Doing::CutOver.prepare(&mut start);
    let routine = [
        Doing::Switchover,
        Doing::Backup,
        Doing::Rollout,
        Doing::Drill,
        Doing::DryRun,
        Doing::ScaleIn,
        Doing::PilotUpgrade,
        Doing::LoseNode,
    ];
    for doing in sample(3, routine) {
        let mut world = start.clone();
        doing.begin(&mut world);
        let has_effect = doing.takes_effect(&start, &mut world);
        sound(&world);
        assert!(has_effect && held(&world).is_some(), "{doing:?}");
    }
}

#[test]
fn invariants_catch_each_overlap_of_an_import_without_a_claim() {
    let mut start = Setting::Postgresql.cluster();
    Doing::OfflineImport.prepare(&mut start);
    start.import_mut().expect("an import").claims_nothing = true;
    Doing::OfflineImport.begin(&mut start);
    until(&mut start, 30_000, "the copy", |world| step(world) == Some(Step::Copy));
    for doing in [
        Doing::Restore,
        Doing::Demote,
        Doing::Follow,
        Doing::Rollout,
        Doing::Switchover,
        Doing::ScaleIn,
        Doing::PilotUpgrade,
    ] {
        let mut world = start.clone();
        doing.begin(&mut world);
        world.run_until(start.now() + 40_000);
        let verdict = world.oracle.verdict;
        assert!(verdict.as_ref().is_some_and(|(_, why)| why.contains("an import")), "{doing:?}: {verdict:?}");
    }
}
