//! What must always hold, judged with the true time and all state. Names as in the design's list of invariants.

use super::bounds::Bounds;
pub use super::rule::Rule;
use super::written::{decided_on, epoch_of};
use crate::world::agents::Life;
use crate::world::cluster::LeaseSeen;
use crate::world::fault::planted::Planted;
use crate::world::racks::OnMachine;
use crate::world::volumes::given_up_by;
use crate::world::{World, marks};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, PilotId, PilotName, Uid, Voter};
use protocol::record::spares::vacancies;
use protocol::record::{ClusterState, Operation, OperationKind};
use std::collections::{BTreeMap, BTreeSet};
use steps::event::CallId;
use steps::kubernetes::call::Call;
use steps::kubernetes::translate::HttpCall;

/// A write that reached the API.
pub(crate) struct Commit<'a> {
    pub(crate) now: u64,
    pub(crate) life: Life,
    pub(crate) id: CallId,
    pub(crate) from: &'a PilotId,
    pub(crate) call: &'a Call,
    pub(crate) http: &'a HttpCall,
    /// Uid and stamp of its object before.
    pub(crate) before: Option<(String, u64)>,
    /// Its object is a pod in which nothing has ever run: that needs no majority, so that where somebody took the Lease's
    /// memory away two lives may come to it at one epoch. Nothing can be lost with it.
    pub(crate) untouched: bool,
    pub(crate) committed: bool,
    /// The API said no.
    pub(crate) failed: bool,
}

/// The highest promise that was given from one claim.
#[derive(Debug, Clone)]
struct Word {
    epoch: Epoch,
    to: PilotName,
    /// Somebody has taken the Lease's memory away since it stood there.
    meddled: bool,
    /// The claim's own memory was lost since, or is older: the epoch of the record then.
    forgotten: Option<u64>,
}

/// A word of a pilot about another's silence is believed for so long: where a cut keeps a newer word from coming, the one
/// from before it stands as long as the cut does.
const EVIDENCE_HOLDS: u64 = 60_000;
/// So long before a write, in milliseconds, what it was decided on may have been read: a request and its answer.
const READ_BEFORE: u64 = 5_000;

/// The judge of one run: the first broken rule ends it.
#[derive(Debug, Clone)]
pub struct Oracle {
    /// What was broken first, and how.
    pub verdict: Option<(Rule, String)>,
    pub(crate) lives: BTreeMap<Life, PilotId>,
    planted: Option<Planted>,
    holders: BTreeMap<u64, Life>,
    /// Who wrote the Lease at which epoch, since nobody meddled with it.
    lease_holders: BTreeMap<u64, Life>,
    /// The last write of the Lease by each life: true time, and how long it holds.
    renewals: BTreeMap<Life, (u64, u64)>,
    /// By claim.
    words: BTreeMap<Uid, Word>,
    /// The highest epoch that was promised for each claim.
    spoken_for: BTreeMap<Uid, Epoch>,
    /// The claims whose pilots have ever forgotten anything.
    forgot: BTreeSet<Uid>,
    /// Somebody has taken the Lease's memory away.
    meddled: bool,
    /// The set was made again: all lives up to this one are of the set before, and so are these objects.
    before: Option<(Life, BTreeSet<String>)>,
    highest: u64,
    record_epoch: u64,
    records: u32,
    founders: u32,
    /// The cluster of whose record the first was.
    founded: Option<ClusterId>,
    /// The record that somebody has deleted.
    deleted: Option<ClusterState>,
    /// Whoever a record has named as retired: nobody may forget it.
    pub(crate) retired: BTreeSet<DatabaseIdentity>,
    /// Operations that a person has approved.
    pub(crate) approved: BTreeSet<String>,
    /// Replacements that were judged as they began.
    replacements: BTreeSet<OperationId>,
    /// Writes refused because somebody of a higher epoch was there before.
    pub refused: u64,
    /// Writes of anything but the Lease that were committed.
    pub(crate) writes: u64,
    /// Changes of membership begun and ended.
    pub changes: u64,
    pub(crate) bounds: Bounds,
}

impl Oracle {
    pub(crate) fn new(planted: Option<Planted>) -> Self {
        Self {
            verdict: None,
            lives: BTreeMap::new(),
            planted,
            holders: BTreeMap::new(),
            lease_holders: BTreeMap::new(),
            renewals: BTreeMap::new(),
            words: BTreeMap::new(),
            spoken_for: BTreeMap::new(),
            forgot: BTreeSet::new(),
            meddled: false,
            before: None,
            highest: 0,
            record_epoch: 0,
            records: 0,
            founders: 0,
            founded: None,
            deleted: None,
            retired: BTreeSet::new(),
            approved: BTreeSet::new(),
            replacements: BTreeSet::new(),
            refused: 0,
            writes: 0,
            changes: 0,
            bounds: Bounds::default(),
        }
    }

    /// A rule is broken.
    pub(crate) fn broken(&mut self, rule: Rule, how: impl Into<String>) {
        if self.verdict.is_none() {
            self.verdict = Some((rule, how.into()));
        }
    }

    /// Somebody took the Lease's memory away: a candidate that nobody told of an epoch may take it again. What then
    /// holds is that nobody but one life writes anything else at that epoch, which is judged all the same.
    pub(crate) fn lease_is_gone(&mut self) {
        self.lease_holders.clear();
        self.highest = 0;
        self.meddled = true;
        for word in self.words.values_mut() {
            word.meddled = true;
        }
    }

    /// What the pilot on this claim remembers is lost, or is older; the record that it can read stands at this epoch.
    pub(crate) fn forgets(&mut self, claim: &Uid, record: u64) {
        self.forgot.insert(claim.clone());
        if let Some(word) = self.words.get_mut(claim) {
            let known = word.forgotten.get_or_insert(record);
            *known = record.min(*known);
        }
    }

    /// A promise is given from this claim: never lower than one before, nor of the same epoch to another. What was
    /// promised stood in the Lease before, so that also who has forgotten it reads it there; only where somebody took
    /// it out of the Lease the record alone knows, as far as the front end shows it that this pilot reads.
    pub(crate) fn judge_promise(&mut self, by: &PilotId, claim: &Uid, epoch: Epoch, to: &PilotName) {
        if let Some(word) = self.words.get(claim).cloned() {
            let lower = epoch < word.epoch || (epoch == word.epoch && *to != word.to);
            let unknown = word.meddled && word.forgotten.is_some_and(|record| epoch.0 >= record);
            if lower && !unknown {
                let why = format!(
                    "{by} promises epoch {epoch} to {to}; from its claim epoch {} was promised to {}",
                    word.epoch, word.to
                );
                self.broken(Rule::Epoch, why);
            }
            if !lower && epoch == word.epoch {
                return;
            }
        }
        // It may have been taken out between the answer and now.
        let meddled = epoch.0 > self.highest;
        let word = Word { epoch, to: to.clone(), meddled, forgotten: None };
        self.words.insert(claim.clone(), word);
    }

    /// A pilot promises, and says which claim it speaks for: the one that it was shown.
    pub(crate) fn speaks_for(&mut self, claim: Option<&Uid>, epoch: Epoch) {
        if let Some(claim) = claim {
            let promised = self.spoken_for.entry(claim.clone()).or_insert(epoch);
            *promised = epoch.max(*promised);
        }
    }

    /// Whether this epoch, or a later one, was promised for this claim.
    pub(crate) fn has_promised(&self, claim: &Uid, epoch: Epoch) -> bool {
        self.spoken_for.get(claim).is_some_and(|promised| *promised >= epoch)
    }

    /// A request is sent.
    pub(crate) fn judge_sent(&mut self, now: u64, life: Life, by: &PilotId) {
        if let Some(why) = self.bounds.sends(now, life) {
            self.broken(Rule::Bound, format!("{by} {why}"));
        }
    }

    /// Nothing is promised in a life that has not read Lease and record.
    pub(crate) fn judge_floor(&mut self, by: &PilotId, epoch: Epoch, read: bool) {
        // The pilot with the planted bug does this by construction; it has to be found by what comes of it.
        if !read && self.planted != Some(Planted::NoFloor) {
            self.broken(Rule::Epoch, format!("{by} promises epoch {epoch} before it has read Lease and record"));
        }
    }

    /// What the founder made is lost before anybody was a member: it founds again.
    pub(crate) fn founding_is_lost(&mut self) {
        self.founders = 0;
    }

    /// Somebody deleted the record: it is written once more, as that of the same cluster.
    pub(crate) fn record_is_gone(&mut self, deleted: Option<&ClusterState>) {
        self.records = 0;
        self.deleted = deleted.cloned();
    }

    /// Whether this is the one that was deleted.
    pub(crate) fn is_as_deleted(&self, made: &ClusterState) -> bool {
        self.deleted.as_ref().is_some_and(|deleted| *made == ClusterState { epoch: made.epoch, ..deleted.clone() })
    }

    /// Another set of the same name: what held of the old one does not bind it. Only these claims are the old one's.
    pub(crate) fn new_set(&mut self, claims: Vec<String>) {
        self.before = self.lives.keys().max().map(|life| (*life, claims.into_iter().collect()));
        self.holders.clear();
        self.lease_is_gone();
        self.record_epoch = 0;
        self.records = 0;
        self.founders = 0;
        self.founded = None;
        self.deleted = None;
    }

    pub(crate) fn judge_write(
        &mut self,
        commit: &Commit<'_>,
        lease: Option<&LeaseSeen>,
        record: Option<&ClusterState>,
    ) {
        let Commit { now, life, id, from, call, http, before, untouched, committed, failed } = commit;
        if self.bounds.arrives(*life, *id) {
            self.broken(Rule::NoRetry, format!("{from} sent one call twice: {}", crate::world::api::word(call)));
        }
        if *failed && let Some(why) = self.bounds.fails(*now, *life) {
            self.broken(Rule::Bound, format!("{from} {why}; the last: {}", crate::world::api::word(call)));
        }
        let Some(Epoch(epoch)) = epoch_of(call) else { return };
        let creates = matches!(call, Call::CreateLease(_) | Call::CreateRecord(_));
        let evicts = matches!(call, Call::EvictPod(_));
        let meta =
            http.body.as_ref().map(|b| if evicts { &b["deleteOptions"]["preconditions"] } else { &b["metadata"] });
        let guarded = meta.is_some_and(|m| m["uid"].is_string() && m["resourceVersion"].is_string());
        // Some planted bugs break this by construction; they have to be found by what they do.
        if !creates && !guarded && !self.planted.is_some_and(Planted::writes_blindly) {
            self.broken(
                Rule::Pre,
                format!("{from} sent {} {} without uid and resourceVersion", http.method, http.path),
            );
        }
        if !committed {
            self.refused += u64::from(before.as_ref().is_some_and(|(_, stamp)| *stamp > epoch));
            return;
        }
        let what = crate::world::api::word(call);
        if let Some((last, objects)) = &self.before
            && life <= last
            && before.as_ref().is_none_or(|(uid, _)| !objects.contains(uid))
        {
            let why = format!("{from} of a set that is no more {what} at epoch {epoch}");
            self.broken(Rule::Fence, why);
        }
        if let (Some((aimed, _)), Some((uid, _))) = (decided_on(call), before)
            && aimed.as_str() != uid
        {
            let why = format!("{from} {what} at epoch {epoch}: it was decided on {aimed} and has met {uid}");
            self.broken(Rule::Fence, why);
        }
        if let Some((_, stamp)) = before
            && *stamp > epoch
        {
            let why = format!("{from} {what} at epoch {epoch} on an object stamped {stamp}");
            let rule = if matches!(call, Call::ReplaceLease { .. }) { Rule::Epoch } else { Rule::Fence };
            self.broken(rule, why);
        }
        let destructive = matches!(call, Call::Scale(..) | Call::EvictPod(_));
        if let Some((_, stamp)) = before
            && destructive
            && *stamp < epoch
        {
            let why = format!("{from} {what} at epoch {epoch} on an object that still carries {stamp}");
            self.broken(Rule::Claim, why);
        }
        let lease_is_written = matches!(call, Call::CreateLease(_) | Call::ReplaceLease { .. });
        self.writes += u64::from(!lease_is_written);
        let holders = if lease_is_written { &mut self.lease_holders } else { &mut self.holders };
        let holder = if *untouched { *life } else { *holders.entry(epoch).or_insert(*life) };
        // A single voter that has forgotten is its own majority, and a Lease that was deleted tells it nothing.
        let sole = |record: &ClusterState| match record.roster.as_slice() {
            [only] => only.name == from.name && self.forgot.contains(&only.claim),
            _ => false,
        };
        let excused = self.meddled && record.is_some_and(sole);
        if holder != *life && !excused {
            let other = self.lives.get(&holder).map(ToString::to_string).unwrap_or_default();
            self.broken(Rule::Epoch, format!("{from} {what} at epoch {epoch}, which {other} has written at"));
        }
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "only the Lease and the cluster state have rules of their own"
        )]
        match call {
            Call::CreateLease(content) | Call::ReplaceLease { content, .. } => {
                if content.holder.is_some() {
                    self.renewals.insert(*life, (*now, content.duration.0));
                }
                let stands = lease.map_or(0, |l| l.epoch);
                if stands < self.highest {
                    self.broken(
                        Rule::Epoch,
                        format!("the Lease went back from epoch {} to {stands} by {from}", self.highest),
                    );
                }
                self.highest = self.highest.max(stands);
            }
            Call::CreateRecord(made) => {
                self.records += 1;
                let of_before = self.founded.get_or_insert_with(|| made.cluster.clone()).clone();
                if of_before != made.cluster {
                    let why = format!("{from} makes the record of {}, and the cluster is {of_before}", made.cluster);
                    self.broken(Rule::Boot, why);
                }
                if self.records > 1 {
                    self.broken(Rule::Boot, format!("{from} made a second record"));
                }
            }
            Call::ReplaceRecord(..) => {
                let stands = record.map_or(0, |r| r.epoch.0);
                if stands < self.record_epoch {
                    self.broken(
                        Rule::Epoch,
                        format!("the record went back from epoch {} to {stands}", self.record_epoch),
                    );
                }
                self.record_epoch = stands;
                self.retired.extend(record.iter().flat_map(|r| r.retired.keys().cloned()));
            }
            _ => {}
        }
    }

    /// A database is started on data.
    pub(crate) fn judge_start(
        &mut self,
        pod: &str,
        identity: Option<&str>,
        founder: bool,
        record: Option<&ClusterState>,
    ) {
        match identity {
            Some(identity) => {
                let retired = self.retired.iter().any(|i| i.as_str() == identity);
                if retired {
                    self.broken(Rule::Reuse, format!("{pod} starts on data of {identity}, which is retired"));
                }
            }
            None if founder => {
                self.founders += 1;
                if self.founders > 1 {
                    self.broken(Rule::Boot, format!("{pod} is started as a second founder"));
                }
                let named = record.and_then(|r| r.intent.as_ref()).is_some_and(
                    |i| matches!(&i.kind, OperationKind::Initialize { founder, .. } if founder.name.as_str() == pod),
                );
                if !named {
                    self.broken(Rule::Intent, format!("{pod} founds without an intent that names it"));
                }
            }
            None => {
                if record.is_some_and(|r| r.members.keys().any(|name| name.as_str() == pod)) {
                    self.broken(Rule::Reuse, format!("{pod} starts empty although the record has it as a member"));
                }
                let named = record
                    .and_then(|r| r.intent.as_ref())
                    .is_some_and(|i| matches!(&i.kind, OperationKind::Join { joiner, .. } | OperationKind::Replace { joiner, .. } if joiner.name.as_str() == pod));
                if !named {
                    self.broken(Rule::Intent, format!("{pod} starts as a new member without an intent that names it"));
                }
            }
        }
    }

    /// A database begins to leave.
    pub(crate) fn judge_leave(&mut self, pod: &str, identity: &str, record: Option<&ClusterState>) {
        self.changes += 1;
        let named = record.and_then(|r| r.intent.as_ref()).is_some_and(|i| {
            matches!(&i.kind, OperationKind::Decommission { leaver, identity: own, .. }
                if leaver.name.as_str() == pod && own.as_str() == identity)
        });
        // One that was cut off during its decommission keeps trying, and cannot know that it was retired meanwhile.
        let is_retired = record.is_some_and(|r| vacancies(r).values().any(|(own, _)| own.as_str() == identity));
        if !named && !is_retired {
            self.broken(Rule::Intent, format!("{pod} leaves as {identity} without an intent that names it"));
        }
    }

    /// Databases that move their part just now.
    pub(crate) fn judge_moving(&mut self, moving: &[String]) {
        if moving.len() > 1 {
            self.broken(Rule::One, format!("{} join or leave at the same time", moving.join(" and ")));
        }
    }
}

impl World {
    /// S-APPROVE: as a replacement begins.
    pub(crate) fn judge_replacement(&mut self, by: &PilotId) {
        let Some(record) = self.cluster.record() else { return };
        // That a node is out of service is said of whatever operation is to follow. Who was there is kept of members only, and this one's
        // turn may come later.
        let is_out = |node: &String| self.out_of_service.contains(node);
        let fenced = record.retired.values().filter(|gone| record.only_on.get(&gone.claim).is_some_and(is_out));
        let alone = fenced.map(|gone| &gone.operation).filter(|word| given_up_by(word).count() == 1);
        self.oracle.approved.extend(alone.map(ToString::to_string));
        let Some(Operation { operation, kind: OperationKind::Replace { joiner, identity, .. }, .. }) = &record.intent
        else {
            return;
        };
        if !self.oracle.replacements.insert(operation.clone()) {
            return;
        }
        // A spare needs no approval. The model checks that the old server never starts again, and that no row is lost.
        if vacancies(&record).values().any(|(retired, _)| *retired == identity) {
            return;
        }
        let pod = &joiner.name;
        // The word may have been given for several at once: then it names them all.
        let word = record.retired.get(identity).map_or(operation, |retirement| &retirement.operation);
        let has_copies = self.model.replaces_without_approval(self, identity);
        let approved = has_copies || self.oracle.approved.contains(word.as_str());
        if !approved || !given_up_by(word).any(|name| name == pod.as_str()) {
            self.oracle.broken(Rule::Approve, format!("{by} begins {operation}, which nobody has approved"));
        }
        let mut data = self.volumes.values().filter_map(|volume| volume.data.as_ref());
        let outlived = self.has_missed_too_much(identity);
        if !outlived && data.any(|data| data.identity == *identity && data.is_full_member()) {
            let why = format!("{by} gives {identity} up as lost, and the volume of {pod} holds what it owns");
            self.oracle.broken(Rule::Approve, why);
        }
    }

    /// S-VALID, for all pilots at once.
    pub(crate) fn judge_leaders(&mut self) {
        let mut able: Vec<(&PilotId, u64)> = Vec::new();
        let mut expired = None;
        // Nobody begins to believe it without having heard something.
        for agent in self.leading.iter().filter_map(|life| self.agents.get(life)).filter(|a| !a.paused) {
            let at = self.reads(agent.place());
            if agent.pilot.believes_it_coordinates(at).is_none() {
                continue;
            }
            let until = self.oracle.renewals.get(&agent.life).map_or(0, |(at, length)| at + length);
            if until <= self.now && self.options.honest_clocks() {
                expired = Some(format!("{} believes that it coordinates; its Lease ended at {until} ms", agent.id));
            }
            if let Some(epoch) = agent.pilot.may_change_membership(at) {
                able.push((&agent.id, epoch.0));
            }
        }
        // Before there is a record nobody is a member. Whoever makes it creates it, and of two that do the API refuses one.
        let recorded = self.cluster.record().is_some();
        let two = (recorded && able.len() > 1 && self.options.honest_clocks()).then(|| {
            let able: Vec<String> = able.iter().map(|(id, epoch)| format!("{id} at epoch {epoch}")).collect();
            format!("two may change membership at the same time: {}", able.join(", "))
        });
        for why in expired.into_iter().chain(two) {
            self.oracle.broken(Rule::Valid, why);
        }
    }

    /// The Lease has passed from this holder to a pilot: given back, run out, its process ended, it heard no other
    /// pilot, or held silent by a majority of the roster. Nothing else gives the right.
    pub(crate) fn judge_taking(&mut self, by: &PilotId, holder: &str) {
        let of_holder = self.agents.values().find(|a| a.id.to_string() == holder && a.id != *by);
        let (Some(agent), Some(record)) = (of_holder, self.cluster.record()) else { return };
        let Some((renewed, length)) = self.oracle.renewals.get(&agent.life).copied() else { return };
        // The fastest clock that a run draws is the first to see it run out.
        let runs_out = renewed + length * 1_000_000 / self.options.rates.1.max(1_000_000);
        if self.now >= runs_out || !self.options.honest_clocks() {
            return;
        }
        self.marks.mark(marks::TAKEN_EARLY);
        if self.lonely_at.get(&agent.life).is_some_and(|at| at + EVIDENCE_HOLDS >= renewed) {
            return;
        }
        let id = agent.id.clone();
        let witness = |name: &PilotName| {
            let seen = self.held_silent.get(&(name.clone(), id.clone())).copied();
            // Nor does anybody listen to a life who has heard of a later one.
            let later = || self.agents.values().any(|voter| voter.id.name == *name && voter.gossip.refuses(&id));
            seen.is_some_and(|at| at + EVIDENCE_HOLDS >= renewed) || later()
        };
        let count = |roster: &[Voter]| roster.iter().filter(|v| v.name != id.name && witness(&v.name)).count();
        let enough = |roster: &[Voter]| count(roster) * 2 > roster.len();
        // The roster it counts by is the one its front end shows, or showed when it was read: the record before the Lease.
        let (ordinal, read) = (by.name.machine().unwrap_or(0), self.now.saturating_sub(READ_BEFORE));
        let mut shown = [self.now, read].into_iter().filter_map(|at| self.broken.fronts.shown(at, ordinal)?.record());
        if !enough(&record.roster) && !shown.any(|shown| enough(&shown.roster)) {
            let why = format!(
                "{by} took the Lease of {holder}, renewed at {renewed} ms for {length} ms, while {} of {} pilots held \
                 that one silent",
                count(&record.roster),
                record.roster.len()
            );
            self.oracle.broken(Rule::Valid, why);
        }
    }
}
