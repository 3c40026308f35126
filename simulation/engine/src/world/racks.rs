//! Clusters with a StatefulSet for each rack.
//!
//! Faults name a pod by one number, that of its machine. In the first set it is the pod's ordinal.

use super::chance::Chance;
use super::cluster::SET;
use super::database::Kind;
use super::fault::schedule::Action;
use super::run::Options;
use bootstrap::pod::DEFAULT_RACK;
use policies::world::Kept;
use protocol::id::{DatabaseIdentity, PilotName};
use std::ops::Range;

/// The racks that a document may name, with their zones.
pub(super) const RACKS: [(&str, &str); 4] =
    [(DEFAULT_RACK, "node-a"), ("b", "node-b"), ("c", "node-c"), ("d", "node-a")];
/// Their sets.
pub(super) const SETS: [&str; 4] = [SET, "db-b", "db-c", "db-d"];
/// No set of a cluster with racks has more pods.
const MOST: u32 = 32;
/// No cluster without racks has.
const FURTHER: u32 = 10_000;

/// The machines of all further racks.
pub(super) fn further_machines() -> Range<u32> {
    machine(1, 0)..machine(SETS.len(), 0)
}

/// The machine of the pod with this ordinal in the rack of this number.
pub fn machine(rack: usize, ordinal: u32) -> u32 {
    if rack == 0 { ordinal } else { FURTHER + u32::try_from(rack).unwrap_or(0) * MOST + ordinal }
}

fn rack_and_ordinal(machine: u32) -> (usize, u32) {
    if further_machines().contains(&machine) {
        (((machine - FURTHER) / MOST) as usize, (machine - FURTHER) % MOST)
    } else {
        (0, machine)
    }
}

/// The pod on this machine.
pub(crate) fn pod_name(machine: u32) -> Option<PilotName> {
    let (rack, ordinal) = rack_and_ordinal(machine);
    PilotName::parse(&format!("{}-{ordinal}", SETS.get(rack)?)).ok()
}

/// A small number that no other pod of the run has.
pub(super) fn dense(pod: &PilotName) -> usize {
    let (rack, ordinal) = rack_and_ordinal(pod.machine().unwrap_or(0));
    rack * MOST as usize + ordinal as usize
}

/// What runs on a machine.
pub(crate) trait OnMachine {
    /// Its number.
    fn machine(&self) -> Option<u32>;
}

impl OnMachine for PilotName {
    fn machine(&self) -> Option<u32> {
        let own = self.set();
        Some(machine(SETS.iter().position(|set| *set == own)?, self.ordinal()?))
    }
}

/// How many pods the set of each rack has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sizes(pub [u32; 4]);

impl Sizes {
    /// The smallest with which all these have pods.
    pub fn including<'a>(pods: impl Iterator<Item = &'a PilotName> + Clone) -> Self {
        let last = |set: &str| pods.clone().filter(|pod| pod.set() == set).filter_map(PilotName::ordinal).max();
        Self(SETS.map(|set| last(set).map_or(0, |last| last + 1)))
    }

    /// All together.
    pub fn sum(self) -> u32 {
        self.0.iter().sum()
    }

    pub(super) fn include(self, machine: u32) -> bool {
        let (rack, ordinal) = rack_and_ordinal(machine);
        self.0.get(rack).is_some_and(|size| ordinal < *size)
    }

    pub(super) fn machines(self) -> impl Iterator<Item = u32> {
        self.0.into_iter().enumerate().flat_map(|(rack, size)| machine(rack, 0)..machine(rack, size))
    }
}

/// What somebody does to a set that is the pilots'.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meddling {
    /// Deletes it with its pods.
    Delete,
    /// Deletes it and leaves its pods.
    Orphan,
    /// Sets this size.
    Scale(u32),
    /// Sets this version of the template.
    Template(u32),
}

/// What the database takes for a member's rack.
#[derive(Debug, Clone, Copy)]
pub(super) enum Placement {
    /// The zone of its pod: there are so many, and pods go to one after the other.
    Zones(u32),
    /// The set of its pod.
    Sets,
}

impl Placement {
    /// The rack of a member, whose identity ends in the name of its pod; none where all are in one.
    pub(super) fn of(self, identity: &DatabaseIdentity) -> Option<usize> {
        let parts = || identity.as_str().rsplit_once('-');
        match self {
            Self::Zones(0 | 1) => None,
            Self::Zones(zones) => Some((parts()?.1.parse::<u32>().ok()? % zones) as usize),
            Self::Sets => SETS.iter().position(|set| parts().is_some_and(|(before, _)| before.ends_with(set))),
        }
    }
}

impl Options {
    pub(super) fn placement(&self) -> Placement {
        if self.further_racks.is_some() { Placement::Sets } else { Placement::Zones(self.racks) }
    }

    /// The same, and its document names these racks after the first.
    #[must_use]
    pub fn with_racks(self, further: &[usize]) -> Self {
        Self { document: Some(Kept::Object), further_racks: Some(further.to_vec()), ..self }
    }

    /// A run of a ring in two or three racks, with the faults of one without. It is founded among them, has been founded before they begin,
    /// or has been one set so far. Its user adds racks and gives some up, and others meddle with what pilots keep.
    pub fn racked(seed: u64) -> Self {
        let mut chance = Chance::of(seed, "racked");
        let further: &[usize] = if chance.happens(700) { &[1, 2] } else { &[1] };
        let mut options = Self { database: Kind::default(), ..Self::drawn_on_others(seed) }.with_racks(further);
        for (per_mille, with) in [
            (300, Self::with_rarer_faults as fn(Self) -> Self),
            (100, Self::with_broken_settings),
            (150, Self::with_other_pilots),
        ] {
            if chance.happens(per_mille) {
                options = with(options);
            }
        }
        options.schedule.retain(|(_, action)| !matches!(action, Action::CutMemberCall(_)));
        let racks = further.len() + 1;
        for pod in options.schedule.iter_mut().flat_map(|(_, action)| action.pods_mut()) {
            *pod = machine(*pod as usize % racks, *pod / u32::try_from(racks).unwrap_or(1));
        }
        for _ in 0..chance.below(6) {
            options.schedule.push((chance.between(5_000, options.faults_end), draw(&mut chance)));
        }
        if options.prepared && chance.happens(700) {
            let founded = 60_000 * u64::from(options.members);
            options.schedule.iter_mut().for_each(|(at, _)| *at += founded);
            options = Self { prepared: false, faults_end: options.faults_end + founded, ..options };
        }
        options.schedule.sort_by_key(|(at, _)| *at);
        options
    }
}

fn draw(chance: &mut Chance) -> Action {
    let rack = *chance.pick(&[1, 2, 3]).unwrap_or(&1);
    let number = *chance.pick(&[0, 1, 2]).unwrap_or(&0);
    match chance.below(8) {
        0 => Action::ToRack(rack, Meddling::Delete),
        1 => Action::ToRack(rack, Meddling::Orphan),
        2 => Action::ToRack(rack, Meddling::Scale(number * number)),
        3 => Action::ToRack(rack, Meddling::Template(number)),
        4 => Action::Drift { deleted: number == 0 },
        _ => Action::Racks((1..SETS.len()).filter(|_| chance.happens(600)).collect()),
    }
}
