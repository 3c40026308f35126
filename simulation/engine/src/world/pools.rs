//! Search clusters with pools. They use the StatefulSets of the racks, and each has fixed roles.

use super::chance::Chance;
use super::database::Kind;
use super::fault::schedule::Action;
use super::racks::{SETS, Sizes, machine};
use super::run::Options;
use policies::document::Kept;
use protocol::id::PilotName;
use protocol::search::Roles;

/// The roles of each pool, in the order of [`SETS`].
pub(super) const ROLES: [&[&str]; 4] = [&["master"], &["data", "ingest"], &["data"], &["master", "data", "ingest"]];

impl Options {
    /// The same on Elasticsearch, in a new cluster with pools of these sizes. A pool of size 0 is not listed.
    #[must_use]
    pub fn with_pools(self, sizes: Sizes) -> Self {
        let [members, ..] = sizes.0;
        Self {
            members,
            pools: Some(sizes),
            database: Kind::Elasticsearch,
            document: Some(Kept::Object),
            further_racks: Some(Vec::new()),
            prepared: false,
            ..self
        }
    }

    /// A run with pools. Its faults begin during the formation or after it, and its user resizes, adds and removes pools.
    pub fn pooled(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "pooled");
        let mut options = Self::elasticsearch(seed).with_pools(Sizes([3, 2, 0, 0]));
        let founded = if chance.happens(800) { 400_000 } else { 0 };
        let kept = chance.between(100, 1_000);
        options
            .schedule
            .retain(|(_, action)| matches!(action, Action::Scale(_) | Action::Template(_)) || chance.happens(kept));
        for (at, action) in &mut options.schedule {
            *at += founded;
            for pod in action.pods_mut() {
                *pod = machine(*pod as usize % 3, *pod / 3);
            }
            if matches!(action, Action::Scale(_)) {
                *action = Action::Pools(draw_sizes(&mut chance));
            }
        }
        Self { faults_end: options.faults_end + founded, ..options }
    }

    /// The roles of the node in this pod.
    pub(crate) fn roles_of(&self, pod: &PilotName) -> Roles {
        let pool = SETS.iter().zip(ROLES).find(|(set, _)| self.pools.is_some() && **set == pod.set());
        pool.into_iter().flat_map(|(_, roles)| roles).map(ToString::to_string).collect()
    }
}

fn draw_sizes(chance: &mut Chance) -> Sizes {
    let choices: [&[u32]; 4] = [&[1, 3, 3, 4], &[0, 1, 2, 3], &[0, 0, 1, 2], &[0, 0, 0, 2]];
    Sizes(choices.map(|sizes| chance.pick(sizes).copied().unwrap_or(1)))
}
