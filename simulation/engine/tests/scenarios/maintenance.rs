//! Repairs, major upgrades, pausing and stopping, under faults.

use crate::support::{at_rest, founded, pass, seeds, size, until, world};
use engine::world::World;
use engine::world::run::Options;
use engine::world::schedule::{Action, Whom, draw};
use engine::world::versions::holding;
use policies::policy::recurrence::Recurrence;
use policies::policy::schedule::Cron;
use policies::world::Kept;
use protocol::job::JobKind;
use protocol::maintenance::{RunState, StorageMode};
use std::sync::Arc;

const MINUTE: u64 = 60_000;
const FAULTS: [&str; 15] = [
    "kill", "pause", "cut", "outage", "fates", "held", "lease", "wall", "delete", "database", "memory", "reply",
    "hang", "stale", "node",
];

fn maintained(seed: u64) -> Options {
    Options { maintained: true, versions: true, budget: Some(1), ..Options::large(seed, 4) }
}

/// Injects a third of the seed's faults, so that work goes on between them, and then heals everything.
fn suffer(world: &mut World, seed: u64, length: u64) {
    let start = world.now();
    for (at, fault) in draw(seed, 4, length, &FAULTS).into_iter().step_by(3) {
        pass(world, (start + at).saturating_sub(world.now()));
        world.act(&fault);
    }
    world.heal();
}

/// Waits until a run is recorded as finished, and checks that every member really did its share.
fn finishes(world: &mut World, kind: JobKind) {
    let state = |world: &World| Some(world.kubernetes().record()?.jobs.run(kind)?.state);
    until(world, 40 * MINUTE, "the job finishes", |world| state(world) == Some(RunState::Finished));
    let record = world.kubernetes().record().expect("a cluster state");
    let run = record.jobs.run(kind).expect("a run");
    let members = record.members.iter().filter(|(_, member)| run.done.contains(&member.identity));
    assert!(
        run.done.len() >= 3 && members.into_iter().all(|(pod, _)| world.has_run_all_pieces(&run.job, pod)),
        "{run:?}"
    );
}

#[test]
fn scheduled_repair_finishes_despite_faults_and_scaling() {
    for seed in seeds(6) {
        let mut options = maintained(seed);
        Arc::make_mut(&mut options.rules.policy).repair.schedule =
            Recurrence::At(Box::new(Cron::parse("* * * * *").expect("a schedule")));
        let mut world = world(options);
        until(&mut world, 10 * MINUTE, "a repair", |world| {
            world.running_jobs().any(|(_, job)| job.kind == JobKind::FullRepair)
        });
        world.act(&Action::Scale([3, 4, 5][seed as usize % 3]));
        suffer(&mut world, seed, 4 * MINUTE);
        finishes(&mut world, JobKind::FullRepair);
        at_rest(&mut world, 20 * MINUTE);
        let last = |world: &World| world.kubernetes().record()?.jobs.repaired.all;
        let before = last(&world);
        until(&mut world, 70 * MINUTE, "another repair", |world| last(world) != before);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn major_upgrade_finishes_despite_faults_and_scaling() {
    let mut rolled_out = world(maintained(1));
    at_rest(&mut rolled_out, 10 * MINUTE);
    rolled_out.act(&Action::Template(holding(1)));
    at_rest(&mut rolled_out, 20 * MINUTE);
    assert!(rolled_out.approve_upgrade());
    for seed in seeds(6) {
        let mut world = rolled_out.clone();
        pass(&mut world, seed * 67_000 % (7 * MINUTE));
        world.act(&Action::Scale([3, 4, 5][seed as usize % 3]));
        suffer(&mut world, seed, 5 * MINUTE);
        finishes(&mut world, JobKind::UpgradeSstables);
        world.act(&Action::Scale(5));
        at_rest(&mut world, 20 * MINUTE);
        let record = world.kubernetes().record().expect("a cluster state");
        assert!(record.members.keys().all(|pod| world.storage_mode(pod) == Some(StorageMode::Current)));
    }
}

#[test]
fn pause_survives_failover_and_crashed_databases_still_restart() {
    let mut world = founded(2, 3);
    world.request("pause", Some("test"));
    for action in
        [Action::Scale(4), Action::KillAgent(Whom::Coordinator), Action::KillDatabase(1), Action::DeletePod(2)]
    {
        world.act(&action);
        pass(&mut world, MINUTE);
    }
    assert_eq!(["db-0", "db-1", "db-2", "db-3"].map(|pod| world.database_runs(pod)), [true, true, true, false]);
    world.request("pause", None);
    at_rest(&mut world, 10 * MINUTE);
    assert_eq!(size(&world), 4);
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn stopped_cluster_drains_promptly_and_returns_with_the_same_members() {
    let calm = |members| Options { grace: 600, ..Options::calm(3, members) };
    for (options, replicas) in [
        (calm(4), 4),
        (calm(4), 1),
        (Options { document: Some(Kept::Object), ..calm(3) }, 3),
        (calm(3).with_racks(&[1, 2]), 1),
        (calm(4).with_racks(&[1]), 2),
        (calm(3).on_elasticsearch(), 1),
    ] {
        let mut world = world(options);
        at_rest(&mut world, 20 * MINUTE);
        let members = world.identities();
        world.scale_first_set(0);
        until(&mut world, 2 * MINUTE, "all pods exit", |world| world.kubernetes().pods().is_empty());
        world.scale_first_set(replicas);
        until(&mut world, 5 * MINUTE, "all members return", |world| world.unrest().is_none());
        at_rest(&mut world, 10 * MINUTE);
        assert_eq!((world.identities(), world.rescued()), (members, false));
    }
}
