//! The clusters in which activities are paired.

use super::doing::Doing;
use super::{MEMBERS, WITHIN, record};
use crate::spares::{REPLACE, policy};
use crate::support::{at_rest, pass, until};
use engine::world::World;
use engine::world::database::{Model, RingAction, RingLayout};
use engine::world::run::Options;
use policies::assess::activity::Activity;
use policies::plan::condition::REBUILD_NEEDED;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Setting {
    Postgresql,
    Ring,
    Mysql,
    Etcd,
    Mongodb,
    /// It has joined a ring, and has no data yet.
    NewDatacenter,
}

impl Setting {
    pub(super) const ALL: [Self; 6] =
        [Self::Postgresql, Self::Ring, Self::Mysql, Self::Etcd, Self::Mongodb, Self::NewDatacenter];

    pub(super) fn is_ring(self) -> bool {
        matches!(self, Self::Ring | Self::NewDatacenter)
    }

    /// The doing that only this setting has. If there is one, only its pairs are played here.
    pub(super) fn purpose(self) -> Option<Doing> {
        match self {
            Self::Postgresql | Self::Ring => None,
            Self::Mysql => Some(Doing::KillAll),
            Self::Etcd => Some(Doing::Defragment),
            Self::Mongodb => Some(Doing::FinishUpgrade),
            Self::NewDatacenter => Some(Doing::Rebuild),
        }
    }

    pub(super) fn doings(self) -> BTreeSet<Doing> {
        let all = Activity::ALL.iter().flat_map(|activity| Doing::causing(*activity));
        all.copied().filter(|doing| doing.applies(self)).collect()
    }

    /// A cluster at rest. It has one backup, unless it has no data.
    pub(super) fn cluster(self) -> World {
        let mut world = self.world();
        world.backups.enabled = true;
        world.measure_health();
        if self == Self::NewDatacenter {
            await_members(&mut world);
            return world;
        }
        until(&mut world, WITHIN, "the first backup", |world| !world.backups.complete.is_empty());
        if self == Self::Postgresql {
            world.follow_archive();
        }
        at_rest(&mut world, WITHIN);
        world
    }

    fn world(self) -> World {
        let mut options = Options { aloud: std::env::var_os("ALOUD").is_some(), ..Options::calm(1, MEMBERS) };
        options.maintained = self.is_ring();
        options.versions = self == Self::Mongodb;
        options.rules.policy = Arc::new(policy(REPLACE));
        let model = match self {
            Self::Postgresql => "postgresql",
            Self::Ring => "ring",
            Self::Mysql => "mysql",
            Self::Etcd => "etcd",
            Self::Mongodb => "mongodb",
            Self::NewDatacenter => {
                return World::in_ring(options, RingLayout::new("dc2").with_plain("dc1", 3).joining());
            }
        };
        World::with_model(options, Model::named(model).expect("a registered model"))
    }
}

fn await_members(world: &mut World) {
    until(world, WITHIN, "a cluster state", |world| world.kubernetes().record().is_some());
    until(world, 2 * WITHIN, "all members", |world| {
        let record = record(world);
        let has_formed = record.members.len() == MEMBERS as usize && record.intent.is_none();
        has_formed && record.condition(REBUILD_NEEDED.name).is_some()
    });
    world.act_on_ring(&RingAction::Replicate(true));
    pass(world, 10_000);
}
