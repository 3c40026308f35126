//! Volumes: what outlives pods, and how it is lost.

use super::agents::Life;
use super::cluster::claim_name;
use super::database::model::Replacement;
use super::database::versions::holding;
use super::database::{Data, Stage};
use super::fault::planted::Planted;
use super::racks::OnMachine;
use super::{World, marks};
use policies::assess::approval::{APPROVE, with_repairs_done};
use policies::plan::record::DATA_LOST;
use protocol::database::VolumeState;
use protocol::id::{DatabaseIdentity, OperationId, PilotName, Uid};
use protocol::record::{Approval, ClusterState, OperationKind};
use std::collections::VecDeque;
use steps::durable::Durable;
use steps::effect::JoinCleanup;
use steps::event::Event;
use steps::launch::accounts::Accounts;
use steps::launch::memory::Memory;

/// What outlives pods.
#[derive(Debug, Clone, Default)]
pub(crate) struct Volume {
    pub(crate) durable: Option<Durable>,
    /// What the pilot remembered at some times before, oldest first: somebody may have kept a copy.
    copies: VecDeque<Durable>,
    /// It has been lost, or replaced by such a copy.
    pub(crate) forgot: bool,
    /// All that was on it has been lost.
    pub(crate) lost: bool,
    pub(super) launcher: Memory,
    pub(super) accounts: Accounts,
    pub(crate) data: Option<Data>,
    /// Attempts of a join whose received data is still here.
    pub(super) join_attempts: u32,
    aside: Vec<Data>,
}

/// Copies of a pilot's memory that somebody may bring back.
const COPIES: usize = 32;

impl Volume {
    /// The pilot's memory is written, and somebody copies it.
    pub(crate) fn remember(&mut self, durable: Durable) {
        self.copies.push_back(durable.clone());
        if self.copies.len() > COPIES {
            self.copies.pop_front();
        }
        self.durable = Some(durable);
    }

    /// What lies there of a member that was one before.
    pub(crate) fn prepared(durable: Durable, data: Data) -> Self {
        Self { durable: Some(durable), data: Some(data), ..Self::default() }
    }

    /// What lies there of a database that never had a pilot.
    pub(crate) fn without_pilot(data: Data) -> Self {
        Self { data: Some(data), ..Self::default() }
    }

    pub(crate) fn starts(&self) -> u64 {
        self.accounts.starts
    }
}

/// Whose replacement is approved with this word, in their order.
pub(crate) fn given_up_by(approved: &OperationId) -> impl Iterator<Item = &str> {
    let approved = approved.as_str();
    let parts = approved.split_once("-replace-").or_else(|| approved.split_once("-regroup-without-"));
    parts.into_iter().flat_map(|(_, names)| names.split('+'))
}

impl World {
    /// The pilot's process is killed and what it remembers is lost, or is as it was at some time before.
    pub(crate) fn ruin_memory(&mut self, ordinal: u32, older: bool) {
        let Some(name) = super::cluster::pod_name(ordinal) else { return };
        let Some(pod) = self.pods.get(&name) else { return };
        let claim = pod.claim.clone();
        if let Some(agent) = pod.agent {
            self.end_agent(agent, false);
        }
        let record = self.record_shown_to(&name);
        let Some(volume) = self.volumes.get_mut(&claim) else { return };
        if older {
            let many = u64::try_from(volume.copies.len()).unwrap_or(0);
            if many == 0 {
                return;
            }
            let which = usize::try_from(self.chances.memory.below(many)).unwrap_or(0);
            volume.copies.truncate(which + 1);
            volume.durable = volume.copies.back().cloned();
        } else {
            volume.copies.clear();
            volume.durable = None;
        }
        volume.forgot = true;
        let promise = volume.durable.as_ref().and_then(|d| d.promise.as_ref());
        let promise = promise.map_or_else(|| "no promise".to_owned(), |p| format!("epoch {}", p.epoch));
        self.tell(format!("{name} has forgotten: it remembers {promise}"));
        self.oracle.forgets(&claim, record);
    }

    /// The epoch of the record that this pod can read, through whichever front end it has.
    fn record_shown_to(&self, name: &PilotName) -> u64 {
        let still = name.machine().and_then(|ordinal| self.broken.fronts.shown(self.now, ordinal));
        still.unwrap_or(&self.cluster).record().map_or(0, |r| r.epoch.0)
    }

    /// The node's disk with this pod's volume is lost: everything of the pod ends, and its claim is bound to an empty one.
    pub(crate) fn lose_volume(&mut self, ordinal: u32) {
        let Some(name) = super::cluster::pod_name(ordinal) else { return };
        if let Some(claim) = self.pods.get(&name).map(|p| p.claim.clone()) {
            self.lose_volume_of(&name, &claim);
        }
    }

    /// The same, and a person deletes the claim, whether it has a pod or not.
    pub(crate) fn lose_claim(&mut self, ordinal: u32) {
        let Some(name) = super::cluster::pod_name(ordinal) else { return };
        if let Some(claim) = self.cluster.claim(&name) {
            self.lose_volume_of(&name, &claim);
            self.cluster.delete_claim(self.now, ordinal);
        }
    }

    fn lose_volume_of(&mut self, name: &PilotName, claim: &Uid) {
        let record = self.record_shown_to(name);
        self.model.volume_lost(self, claim);
        if self.cluster_is_lost_with(claim) {
            self.agreement_is_gone();
        }
        let owned = self.volumes.get(claim).and_then(|v| v.data.as_ref());
        let owned = owned.filter(|d| d.bootstrapped || self.consensus.is_voter(&d.identity));
        self.lost_identities.extend(owned.map(|d| d.identity.clone()));
        self.kill_pod(name);
        self.cluster.delete_pod(self.now, name.as_str());
        self.volumes.insert(claim.clone(), Volume { lost: true, forgot: true, ..Volume::default() });
        self.tell(format!("the disk of {name} is lost"));
        self.oracle.forgets(claim, record);
        if self.cluster.record().is_none_or(|r| r.members.is_empty()) {
            // Whoever founded has to do it again: nobody else has joined.
            self.oracle.founding_is_lost();
        }
    }

    /// A person reads what the record says of lost data, and does as it is told there: the others are repaired first, and of all that
    /// are lost only the one that is replaced first stays in the ring.
    pub(crate) fn approve(&mut self) {
        let Some(record) = self.cluster.record() else { return };
        self.model.before_approval(self, &record);
        // An approved restore can wait for a recovery, whose approval is listed after it.
        let new = record.awaited().find(|(_, approval)| !self.oracle.approved.contains(approval.operation.as_str()));
        let Some((told, Approval { operation, claim })) = new.or(record.awaited().next()) else { return };
        let lost = record.members.keys().find(|pod| claim_name(pod) == *claim);
        let Some(lost) = lost.and_then(|pod| Some(self.pods.get(pod)?.claim.clone())) else { return };
        if self.model.features().replacement == Replacement::Never {
            return;
        }
        // What pilots do is no work of a person.
        let by_pilots = with_repairs_done(operation).is_some();
        let known = self.oracle.approved.contains(operation.as_str());
        if known || by_pilots || self.model.repair_by_hand(self, &lost) {
            let named = told.message.split_once(" remove ").and_then(|(_, rest)| rest.split_once(" from the ring"));
            for identity in named.into_iter().flat_map(|(named, _)| named.split(" and ")).map(DatabaseIdentity::new) {
                self.take_out_of_the_ring(&identity);
            }
            let stays = told.message.split_once("kubectl delete pod ").and_then(|(_, rest)| rest.split_once('`'));
            if let Some((pod, _)) = stays {
                self.cluster.delete_pod(self.now, pod);
            }
            // The loss of several is his own word, and so is whatever he repairs himself.
            let mut names = given_up_by(operation).filter_map(|name| PilotName::parse(name).ok());
            let alone = names.next().filter(|_| by_pilots && names.next().is_none());
            let node = alone.and_then(|name| {
                let old = &record.members.get(&name)?.claim;
                record.only_on.get(old).filter(|_| self.cluster.claim(&name).as_ref() != Some(old))
            });
            match node {
                Some(node) => {
                    self.tell(format!("a person marks {node} as out of service"));
                    self.out_of_service.insert(node.clone());
                    self.marks.mark(marks::FENCED);
                }
                None => {
                    self.cluster.annotate_claim(self.now, claim, APPROVE, operation.as_str());
                    self.tell(format!("a person approves {operation}"));
                }
            }
            self.oracle.approved.insert(operation.to_string());
            self.marks.mark(marks::APPROVED);
        }
    }

    pub(super) fn take_out_of_the_ring(&mut self, identity: &DatabaseIdentity) {
        for process in self.databases.processes.values_mut().filter(|process| process.knows(identity)) {
            process.removes(self.now, identity);
        }
    }

    /// What a driver sees of a volume without a running database: the identity is only what the pilot remembers.
    pub(crate) fn volume_state(&self, claim: &Uid, known: Option<DatabaseIdentity>) -> VolumeState {
        let unseen = |d: &&Data| match self.options.planted {
            Some(Planted::RetiredIsEmpty) => d.decommissioned,
            // Of one member: of several nobody would be replaced.
            Some(Planted::EmptyUnlooked) => d.identity.as_str().ends_with("db-1"),
            Some(_) | None => false,
        };
        match (self.volumes.get(claim).and_then(|v| v.data.as_ref()).filter(|d| !unseen(d)), known) {
            (None, None) if self.options.planted == Some(Planted::DataUnlooked) => VolumeState::HoldsUnknown,
            (None, _) => VolumeState::Empty,
            (Some(_), Some(known)) => VolumeState::Holds(known),
            (Some(_), None) => VolumeState::HoldsUnknown,
        }
    }

    /// A pod that is no member, between others that are, whose image is of another release than theirs: no size is without it.
    fn waits_for_a_roll_in_the_middle(&self, record: &ClusterState) -> Option<PilotName> {
        let last =
            |set: &str| record.members.keys().filter(|name| name.set() == set).filter_map(PilotName::ordinal).max();
        let release = |name: &PilotName| self.pods.get(name).map(|pod| pod.template / holding(1));
        let waits = |name: &&PilotName| {
            let other = record.members.keys().any(|member| release(member) != release(name));
            self.options.versions && !record.members.contains_key(*name) && name.ordinal() < last(name.set()) && other
        };
        self.options.budget.and_then(|_| self.pods.keys().find(waits).cloned())
    }

    /// Whether a person has given the word that the record asks for: then he has done what he can. Where the data of most members is
    /// lost, who may have come to own some is not to be found out any more. Nor is the word enough where a replacement needs all others.
    fn has_its_word(&self, record: &ClusterState) -> bool {
        let lost = record.members.values().filter(|m| self.volumes.get(&m.claim).is_some_and(|v| v.lost)).count();
        let given = |approval: &Approval| self.oracle.approved.contains(approval.operation.as_str());
        let can_replace =
            self.model.features().replacement == Replacement::WithMajority && lost * 2 < record.members.len();
        // An approved reseed must finish however many are lost.
        let suffices = |approval: &Approval| can_replace || approval.operation.purpose().is_reseed();
        record.awaited().any(|(_, approval)| given(approval) && suffices(approval))
    }

    /// Who forgot, while it founded or joined, whose data it holds, in a pod that cannot start it any more: nobody can
    /// name that data, so nobody may start, move or overwrite it, and the operation stands until a person has looked.
    pub(crate) fn left_to_a_person(&self) -> Option<String> {
        self.left_by(false)
    }

    /// The same in the end, when all is healed: a disk that is lost is no reason any more for who has given the word that was asked for.
    pub(crate) fn left_in_the_end(&self) -> Option<String> {
        self.left_by(true)
    }

    fn left_by(&self, all_are_there: bool) -> Option<String> {
        let record = self.cluster.record()?;
        let forgotten = |name: &PilotName, claim: &Uid| {
            let volume = self.volumes.get(claim).filter(|v| v.forgot)?;
            let data = volume.data.as_ref()?;
            let pilot = &self.agents.values().find(|a| a.claim == *claim)?.pilot;
            let nameless = pilot.durable().identity.is_none() && pilot.durable().begun_under.is_none();
            let runs = self.databases.processes.contains_key(name);
            (nameless && !runs).then(|| format!("{name} has forgotten that its data is of {}", data.identity))
        };
        let lost = record.members.iter().find(|(_, member)| {
            self.volumes
                .get(&member.claim)
                .is_some_and(|v| v.lost && v.data.as_ref().is_none_or(|d| d.identity != member.identity))
        });
        if let Some((name, member)) = lost
            && record.condition(DATA_LOST).is_some()
            && !(all_are_there && self.has_its_word(&record))
        {
            return Some(format!("the disk of {name} with the data of {} is lost", member.identity));
        }
        if let Some((name, _)) = lost
            && self.model.features().replacement == Replacement::WithAllOthers
            && !all_are_there
        {
            return Some(format!("the disk of {name} is lost, and its replacement needs all other members"));
        }
        let outlived = record.members.iter().find(|(_, member)| record.missed_too_much(&member.identity).is_some());
        if let Some((name, member)) = outlived
            && record.condition(DATA_LOST).is_some()
            && !(all_are_there && self.has_its_word(&record))
        {
            return Some(format!("tombstones are gone of what {name} has missed as {}", member.identity));
        }
        if self.able_voters(&record).count() * 2 <= record.roster.len() {
            return Some("most of those who decide went with their claims".to_owned());
        }
        let stranger = self.databases.processes.values().find_map(|p| {
            let mut lost = self.lost_identities.iter();
            let known = |i: &DatabaseIdentity| {
                record.retired.contains_key(i) || record.members.values().any(|m| m.identity == *i)
            };
            lost.find(|i| p.knows(i) && !known(i))
        });
        if let Some(identity) = stranger {
            // It owned data when its disk was lost, and the record had not come to know it: somebody has to remove it.
            return Some(format!("{identity} is in the ring, and its disk is lost"));
        }
        let has_left = self.databases.processes.iter().find(|(name, process)| {
            process.stage == Stage::Left
                && !record.members.contains_key(*name)
                && self.volumes.get(&process.claim).is_some_and(|volume| volume.forgot)
        });
        if let Some((name, _)) = has_left {
            // It runs in a pod that is wanted again, and nobody knows any more under which operation it left.
            return Some(format!("{name} has left, and its pilot has forgotten it"));
        }
        let unheard = record.members.iter().find(|(_, member)| {
            let left = self.volumes.get(&member.claim).and_then(|v| v.data.as_ref()).is_some_and(|d| d.decommissioned);
            let serving = || self.databases.processes.values().filter(|process| process.stage == Stage::Serving);
            left && serving().next().is_some() && serving().all(|process| process.knows(&member.identity))
        });
        if let Some((name, _)) = unheard {
            // It was cut off while it announced that, and its database starts no more.
            return Some(format!("{name} has left, and no other database has heard that"));
        }
        if self.model.has_lost_its_quorum(self, &record) {
            return Some("the disks of too many voters are lost for the others to be a quorum".to_owned());
        }
        if let Some(name) = self.waits_for_a_roll_in_the_middle(&record) {
            return Some(format!("{name} waits for a roll, and the budget that counts it as away keeps the roll back"));
        }
        match record.intent.as_ref().map(|i| &i.kind) {
            Some(OperationKind::Initialize { founder, .. }) => forgotten(&founder.name, &founder.claim),
            Some(OperationKind::Join { joiner, .. } | OperationKind::Replace { joiner, .. }) => {
                forgotten(&joiner.name, &joiner.claim)
            }
            Some(OperationKind::Decommission { .. } | OperationKind::Restart { .. }) => None,
            // Its join was given up meanwhile: nothing says under which operation that data was begun. Where a member left, it is that
            // one's or was begun after it: nobody's.
            None => self
                .pods
                .iter()
                .filter(|(name, pod)| {
                    !record.members.contains_key(*name) && !record.retired.values().any(|r| r.claim == pod.claim)
                })
                .find_map(|(name, pod)| forgotten(name, &pod.claim)),
        }
    }

    /// What a driver answers to a check or a discard.
    pub(super) fn clean_up_join(&mut self, agent: Life, step: JoinCleanup) -> Result<(), String> {
        let (name, claim) = self.agents.get(&agent).map(|a| (a.place().clone(), a.claim.clone())).ok_or("no pilot")?;
        let volume = self.volumes.get_mut(&claim).ok_or("there is no volume")?;
        let unfinished = self.model.features().proves_unfinished_joins
            && volume.join_attempts > 0
            && volume.data.as_ref().is_some_and(|data| !data.bootstrapped && !data.handed_over);
        if step == JoinCleanup::Check {
            return if unfinished { Ok(()) } else { Err("no unfinished join".to_owned()) };
        }
        if unfinished {
            volume.join_attempts = 0;
            if self.databases.processes.values().any(|process| process.claim == claim) {
                self.oracle.broken(
                    super::invariant::rule::Rule::Local,
                    format!("{name} deletes data while its database runs"),
                );
            }
        }
        Ok(())
    }

    /// The number of join attempts whose received data is on this member's volume.
    pub fn join_attempts_on_disk(&self, name: &str) -> u32 {
        let pod = self.pods.iter().find(|(pod, _)| pod.as_str() == name);
        pod.and_then(|(_, pod)| self.volumes.get(&pod.claim)).map_or(0, |volume| volume.join_attempts)
    }

    pub(crate) fn move_aside(&mut self, agent: Life, local: u64) {
        let Some((name, claim)) = self.agents.get(&agent).map(|a| (a.place().clone(), a.claim.clone())) else { return };
        let runs = self.databases.processes.contains_key(&name);
        self.model.judge_move_aside(self, &name, &claim, runs);
        let result = match self.volumes.get_mut(&claim) {
            Some(_) if runs => Err("the database runs".to_owned()),
            Some(volume) => {
                if self.options.planted != Some(Planted::NotMovedAside) {
                    volume.aside.extend(volume.data.take());
                    volume.join_attempts = 0;
                }
                self.marks.mark(marks::MOVED_ASIDE);
                Ok(())
            }
            None => Err("there is no volume".to_owned()),
        };
        self.tell(format!("the data of {name} is moved aside: {result:?}"));
        self.hear(agent, Event::Local { id: local, result });
    }
}
