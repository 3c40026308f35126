//! Runs on the etcd model, and the faults that only it has.

use crate::world::chance::Chance;
use crate::world::database::Kind;
use crate::world::database::consensus::{CutCall, MemberCallKind, Moment, What};
use crate::world::fault::planted::Planted;
use crate::world::fault::schedule::{Action, draw};
use crate::world::run::Options;

/// The fault families that a run on etcd has in addition.
pub const OF_ETCD: [&str; 1] = ["call"];

impl MemberCallKind {
    /// Those of etcd.
    pub const OF_ETCD: [Self; 3] = [Self::Add, Self::Promote, Self::Remove];
}

impl Options {
    /// A run of the swarm on etcd: the faults of the same seed, and those that only etcd has.
    pub fn etcd(seed: u64) -> Self {
        Self::swarm(seed).on_etcd()
    }

    /// The same run on etcd, with the faults that only it has.
    #[must_use]
    pub fn on_etcd(mut self) -> Self {
        self.database = Kind::Etcd;
        self.schedule.extend(draw(self.seed, self.members, self.faults_end, &OF_ETCD));
        self.schedule.sort_by_key(|(at, _)| *at);
        self
    }

    /// A run in which a member of etcd is to leave and reaches nobody for a while, and two others are lost meanwhile: from
    /// then on its removal would cost the quorum.
    pub fn etcd_halved(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "halved");
        let mut options = Self { database: Kind::Etcd, ..Self::large(seed, 5) };
        let at = 120_000;
        let lost = at + chance.between(2_000, 30_000);
        options.schedule = vec![
            (at, Action::Scale(4)),
            (lost, Action::Cut(vec![4], 30_000)),
            (lost, Action::LoseNode(0, 120_000)),
            (lost, Action::LoseNode(1, 120_000)),
        ];
        options.grace = 600;
        options.faults_end = at + 180_000;
        options
    }
}

/// A run in which this bug shows, if it is one of this model's.
pub(super) fn planted(bug: Planted, seed: u64) -> Option<Options> {
    if bug == Planted::RemovesUnasked {
        return Some(Options::etcd_halved(seed));
    }
    if bug == Planted::AdoptsStarted {
        // A joiner loses its disk after it has been added.
        let lost = 62_000 + seed % 30 * 500;
        let schedule = vec![(60_000, Action::Scale(4)), (lost, Action::LoseVolume(3))];
        return Some(Options { database: Kind::Etcd, schedule, faults_end: 200_000, ..Options::large(seed, 3) });
    }
    if bug == Planted::BeginsNewAgain {
        // A joiner is cut off between being added and its start.
        let cut = CutCall { kind: MemberCallKind::Add, moment: Moment::Answered, what: What::CutOff(30_000) };
        let schedule = vec![(50_000, Action::CutMemberCall(cut)), (60_000, Action::Scale(4))];
        return Some(Options { database: Kind::Etcd, schedule, faults_end: 200_000, ..Options::large(seed, 3) });
    }
    if matches!(bug, Planted::AddsVoters | Planted::NoSync | Planted::ForcesNew) {
        return Some(Options::etcd(seed));
    }
    None
}
