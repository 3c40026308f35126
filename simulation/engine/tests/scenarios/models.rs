//! The registry of database models.

use engine::world::World;
use engine::world::database::{Kind, Model};
use engine::world::run::Options;
use engine::world::schedule::Action;
use std::collections::BTreeSet;
use std::process::Command;

const KINDS: [Kind; 3] = [Kind::Ring, Kind::Etcd, Kind::Elasticsearch];

/// The hash of a decommission followed by a lost volume.
fn hash(mut world: World) -> u64 {
    world.run_until(30_000);
    world.act(&Action::Scale(3));
    world.run_until(120_000);
    world.act(&Action::LoseVolume(1));
    world.run_until(160_000);
    assert_eq!(world.oracle.verdict, None);
    world.story.hash()
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn the_model_alone_decides_how_a_run_goes() {
    let options = |database| Options { database, approves: true, ..Options::large(7, 4) };
    let mut hashes = BTreeSet::new();
    for kind in KINDS {
        let expected = hash(World::new(options(kind)));
        let other = if kind == Kind::Ring { Kind::Elasticsearch } else { Kind::Ring };
        assert_eq!(hash(World::with_model(options(other), kind.into())), expected, "{kind:?}");
        hashes.insert(expected);
    }
    assert_eq!(hashes.len(), KINDS.len());
}

#[test]
fn every_model_has_its_own_name() {
    let names: BTreeSet<&str> = Model::all().map(Model::name).collect();
    assert_eq!(names.len(), Model::all().count());
    for kind in KINDS {
        let model = Model::from(kind);
        assert_eq!(Model::named(model.name()), Some(model));
        assert_eq!(model.to_string(), format!("{kind:?}"));
    }
}

#[test]
fn simulate_lists_the_models_when_it_is_given_an_unknown_one() {
    let output = Command::new(env!("CARGO_BIN_EXE_simulate")).args(["--model", "none"]).output().expect("it runs");
    assert_eq!(output.status.code(), Some(2));
    let message = String::from_utf8_lossy(&output.stderr);
    for model in Model::all() {
        assert!(message.contains(model.name()), "{message}");
    }
}
