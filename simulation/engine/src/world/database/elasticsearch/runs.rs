//! Runs on the Elasticsearch model, and the faults that only it has.

use crate::world::chance::Chance;
use crate::world::database::Kind;
use crate::world::database::consensus::MemberCallKind;
use crate::world::fault::planted::Planted;
use crate::world::fault::schedule::{Action, draw};
use crate::world::racks::{Sizes, machine};
use crate::world::run::Options;
use policies::world::Kept;
use std::time::Duration;

/// The fault families that a run on Elasticsearch has in addition.
pub const OF_ELASTICSEARCH: [&str; 2] = ["request", "watermark"];

/// The bugs that show whenever a node leaves.
const DECOMMISSION_BUGS: [Planted; 5] = [
    Planted::LeavesWithVote,
    Planted::ClearsAtOnce,
    Planted::ExclusionsForgotten,
    Planted::DrainUncounted,
    Planted::ThresholdOff,
];

impl MemberCallKind {
    /// Those of Elasticsearch.
    pub const OF_ELASTICSEARCH: [Self; 9] = [
        Self::Admit,
        Self::Exclude,
        Self::ExcludeVote,
        Self::Strike,
        Self::ClearVotes,
        Self::Include,
        Self::Reroute,
        Self::Hold,
        Self::Release,
    ];
}

impl Options {
    /// The same run on Elasticsearch, with the faults that only it has.
    #[must_use]
    pub fn on_elasticsearch(mut self) -> Self {
        self.database = Kind::Elasticsearch;
        self.schedule.retain(|(_, action)| !matches!(action, Action::CutMemberCall(_)));
        self.schedule.extend(draw(self.seed, self.members, self.faults_end, &OF_ELASTICSEARCH));
        self.schedule.sort_by_key(|(at, _)| *at);
        self
    }

    /// The same with all seeds on Elasticsearch.
    pub fn elasticsearch(seed: u64) -> Self {
        Self::drawn_on_others(seed).on_elasticsearch()
    }

    /// A run in which somebody joins a cluster of Elasticsearch, and may be cut off before it has found the master.
    pub fn joining_alone(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "joining alone");
        let mut options = Self { database: Kind::Elasticsearch, ..Self::large(seed, 3) };
        let cut = 100_000 + chance.between(5_000, 25_000);
        options.schedule = vec![(100_000, Action::Scale(4)), (cut, Action::Cut(vec![3], 60_000))];
        options.faults_end = cut + 60_000;
        options
    }

    /// A run in which an index of Elasticsearch has one copy only, a node is away for a while, another loses its disk, and all of
    /// them are to be restarted then.
    pub fn unreplicated(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "unreplicated");
        let mut options = Self { database: Kind::Elasticsearch, approves: true, ..Self::large(seed, 4) };
        let mut whose = || u32::try_from(chance.below(4)).unwrap_or(0);
        options.schedule = vec![
            (60_000, Action::Replicas(0)),
            (200_000, Action::LoseNode(whose(), 90_000)),
            (400_000, Action::LoseVolume(whose())),
            (420_000, Action::Template(1)),
        ];
        options.faults_end = 430_000;
        options
    }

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
}

fn draw_sizes(chance: &mut Chance) -> Sizes {
    let choices: [&[u32]; 4] = [&[1, 3, 3, 4], &[0, 1, 2, 3], &[0, 0, 1, 2], &[0, 0, 0, 2]];
    Sizes(choices.map(|sizes| chance.pick(sizes).copied().unwrap_or(1)))
}

/// A run in which this bug shows, if it is one of this model's.
pub(super) fn planted(bug: Planted, seed: u64) -> Option<Options> {
    if bug == Planted::CopiesUncounted {
        // A node returns to a roll that has waited for it, and still lacks recent writes.
        let mut options = Options::large(seed, 4).on_elasticsearch();
        options.rules.limits.rollout.settle = Duration::from_secs(1);
        let away = 60_000 + seed % 60 * 1_000;
        options.schedule = vec![(60_000, Action::LoseNode(0, away)), (70_000, Action::Template(1))];
        return Some(Options { faults_end: 240_000, ..options });
    }
    if DECOMMISSION_BUGS.contains(&bug) {
        return Some(Options::standing(seed).on_elasticsearch());
    }
    if bug == Planted::NamesMastersAgain {
        return Some(Options::joining_alone(seed));
    }
    if matches!(bug, Planted::HealthUnread | Planted::AllocatesEmpty) {
        return Some(Options::unreplicated(seed));
    }
    None
}
