//! What is judged of a write besides who sends it: whose object it is, who had promised its epoch, who is to leave by it, and whether it
//! was decided on what its sender had seen last.

use super::oracle::Rule;
use crate::world::World;
use crate::world::cluster::pod_name;
use crate::world::racks::OnMachine;
use policies::world::{ObjectRead, ResourceVersion};
use protocol::epoch::Epoch;
use protocol::id::{PilotId, PilotName, Uid, Voter};
use protocol::record::{ClusterState, OperationKind};
use std::collections::BTreeMap;
use steps::kubernetes::call::{Answer, Call};

/// What a pilot has known for so long it does not decide against: between a look at the API and the write that follows from it are seconds.
const KNOWN: u64 = 10_000;

/// The newest version of each object that a pilot has been shown, and when it was.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shown(BTreeMap<Uid, (u64, u64)>);

/// Planted bugs make names of them.
fn number(version: &ResourceVersion) -> u64 {
    version.0.trim_start_matches(|c: char| !c.is_ascii_digit()).parse().unwrap_or(0)
}

impl Shown {
    pub(crate) fn take(&mut self, now: u64, answer: &Answer) {
        match answer {
            Answer::Record(Some(facts)) => self.see(now, &facts.object),
            Answer::Set(Some(set)) => self.see(now, &set.object),
            Answer::Sets(sets, _) => sets.own.values().for_each(|(set, _)| self.see(now, &set.object)),
            Answer::Pods(pods, _) => pods.values().for_each(|pod| self.see(now, &pod.object)),
            Answer::Claims(claims, _) => claims.values().for_each(|claim| self.see(now, &claim.object)),
            // Who holds the Lease renews it without a look.
            Answer::Lease(_)
            | Answer::Record(None)
            | Answer::Set(None)
            | Answer::OwnPod(_)
            | Answer::OwnClaim(_)
            | Answer::Document(_)
            | Answer::Outside(_)
            | Answer::Owned(_)
            | Answer::Revision(_)
            | Answer::Pilots(_)
            | Answer::Written => {}
        }
    }

    fn see(&mut self, now: u64, object: &ObjectRead) {
        let version = number(&object.version);
        match self.0.get_mut(&object.uid) {
            Some(newest) if version > newest.0 => *newest = (version, now),
            Some(_) => {}
            None => {
                self.0.insert(object.uid.clone(), (version, now));
            }
        }
    }

    /// Whether something newer has been known for long.
    fn is_old(&self, now: u64, uid: &Uid, version: &ResourceVersion) -> bool {
        self.0.get(uid).is_some_and(|(newest, since)| number(version) < *newest && now > since + KNOWN)
    }
}

/// A write that was done, and what held before it.
pub(crate) struct Done<'a> {
    pub(crate) from: &'a PilotId,
    pub(crate) call: &'a Call,
    pub(crate) record: Option<&'a ClusterState>,
    /// Its object is the set's.
    pub(crate) owned: bool,
    /// Nothing can be lost by it: see [`super::oracle::Commit::untouched`].
    pub(crate) untouched: bool,
}

impl World {
    /// S-CACHE: as a write is sent.
    pub(crate) fn judge_knowledge(&mut self, life: crate::world::Life, from: &PilotId, call: &Call) {
        let Some((uid, version)) = decided_on(call) else { return };
        if self.agents.get(&life).is_some_and(|agent| agent.shown.is_old(self.now, uid, version)) {
            let what = crate::world::api::word(call);
            let why = format!("{from} {what}, decided on version {}, and has known a later one for long", version.0);
            self.oracle.broken(Rule::Cache, why);
        }
    }

    /// S-OWN, S-PROMISE and S-ORD: as it has been done.
    pub(crate) fn judge_done(&mut self, done: &Done<'_>) {
        let Done { from, call, record, owned, untouched } = done;
        if !owned {
            let why = format!("{from} {}, which somebody else has made", crate::world::api::word(call));
            self.oracle.broken(Rule::Own, why);
        }
        let Some(record) = record else { return };
        if let Call::Scale(set, size) = call {
            self.judge_size(from, record, set.name(), size.now);
        }
        if let Call::Correct(_, _, patch) = call {
            self.note_resize(record, patch);
        }
        if let Call::GiveImage { .. } = call {
            self.judge_disruption("the upgrade of a pilot");
        }
        let changes = if let Call::ReplaceRecord(_, after) = call {
            self.judge_leaver(from, record, after);
            self.judge_moves(record, after);
            self.model.judge_record(self, record, after);
            changes_anything(record, after)
        } else if let Some(target) = crate::world::api::stamped_or_evicted(call) {
            // Nothing is lost with a pod in which no database runs.
            self.databases.processes.keys().any(|name| name.as_str() == target.name())
        } else {
            // The Lease is asked for before anybody has promised, and the record is made where there is nobody yet who counts.
            !untouched && !matches!(call, Call::CreateLease(_) | Call::ReplaceLease { .. } | Call::CreateRecord(_))
        };
        if let Some(epoch) = epoch_of(call).filter(|_| changes) {
            self.judge_promised(from, call, record, epoch);
        }
    }

    /// L-COORD: no pilot takes away the pods of those without whom nobody can coordinate.
    fn judge_size(&mut self, from: &PilotId, record: &ClusterState, set: &str, size: u32) {
        let able: Vec<u32> = self.able_voters(record).collect();
        let stay = able
            .iter()
            .filter_map(|machine| pod_name(*machine))
            .filter(|pod| pod.set() != set || pod.ordinal() < Some(size))
            .count();
        if able.len() * 2 > record.roster.len() && stay * 2 <= record.roster.len() {
            let why = format!(
                "{from} sets the size to {size}: of the {} who count {stay} keep their pods",
                record.roster.len()
            );
            self.oracle.broken(Rule::Coordinator, why);
        }
    }

    /// S-PROMISE. Where most of those who count are lost a person's word lets the others decide.
    fn judge_promised(&mut self, from: &PilotId, call: &Call, record: &ClusterState, epoch: Epoch) {
        if !self.oracle.approved.is_empty() && self.able_voters(record).count() * 2 <= record.roster.len() {
            return;
        }
        // Its own promise goes over no wire, and may be older than what it has learnt of its claim.
        let own = self.agents.values().find(|agent| agent.id == *from).map(|agent| agent.pilot.durable());
        let own = own.filter(|own| own.promise.as_ref().is_some_and(|p| p.epoch >= epoch && p.holder == *from));
        let own = own.and_then(|own| own.claim.as_ref());
        let promised = |voter: &&Voter| self.oracle.has_promised(&voter.claim, epoch) || own == Some(&voter.claim);
        let promised: Vec<&PilotName> = record.roster.iter().filter(promised).map(|voter| &voter.name).collect();
        if promised.len() * 2 <= record.roster.len() {
            let why = format!(
                "{from} {} at epoch {epoch}, which of the {} who count only {promised:?} have promised",
                crate::world::api::word(call),
                record.roster.len()
            );
            self.oracle.broken(Rule::Promise, why);
        }
    }

    /// S-ORD: who is to leave is one whose pod the set ends for the size that is wanted, or was a moment ago. Where the size was raised for
    /// somebody's sake it is the last.
    fn judge_leaver(&mut self, from: &PilotId, before: &ClusterState, after: &ClusterState) {
        let Some(intent) = after.intent.as_ref() else { return };
        let OperationKind::Decommission { leaver, .. } = &intent.kind else { return };
        if before.intent.as_ref().is_some_and(|known| known.operation == intent.operation) {
            return;
        }
        let last =
            after.members.keys().filter(|name| name.set() == leaver.name.set()).filter_map(PilotName::ordinal).max();
        if last == leaver.name.ordinal() {
            return;
        }
        let ordinal = from.name.machine().unwrap_or(0);
        let shown = self.broken.fronts.smallest_size(self.now, ordinal);
        let smallest = self.smallest_size_lately().into_iter().chain(shown).min();
        if smallest.is_some_and(|size| leaver.name.ordinal().is_some_and(|leaves| leaves < size)) {
            let why = format!("{from} has {} leave, and {smallest:?} are wanted", leaver.name);
            self.oracle.broken(Rule::Order, why);
        }
    }
}

/// Whether more is said than what people are told, and for how long members have been away, which needs nobody's promise.
fn changes_anything(before: &ClusterState, after: &ClusterState) -> bool {
    let bare = |record: &ClusterState| ClusterState {
        epoch: Epoch::NONE,
        conditions: Vec::new(),
        missed: BTreeMap::new(),
        only_on: BTreeMap::new(),
        abandoned: BTreeMap::new(),
        ..record.clone()
    };
    bare(before) != bare(after)
}

/// The epoch at which a write is decided; none of a read, and of what only people are told.
pub(crate) fn epoch_of(call: &Call) -> Option<Epoch> {
    if let Call::CreateLease(content) | Call::ReplaceLease { content, .. } = call {
        Some(content.epoch)
    } else if let Call::CreateRecord(record) = call {
        Some(record.epoch)
    } else if matches!(call, Call::TellDocument(..) | Call::TellPilot { .. }) {
        None
    } else {
        Some(call.target()?.epoch())
    }
}

/// The object that a write was decided on, and its version then.
pub(crate) fn decided_on(call: &Call) -> Option<(&Uid, &ResourceVersion)> {
    if let Call::ReplaceLease { uid, version, .. } = call {
        return Some((uid, version));
    }
    let target = call.target()?;
    Some((target.uid(), target.version()))
}
