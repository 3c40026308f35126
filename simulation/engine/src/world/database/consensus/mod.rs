//! What databases have in common whose members agree on one log: a configuration of voters that is itself changed by entries of
//! that log, directories that hold more or less of it, and calls that change it.
//!
//! The agreement itself is taken to be right, so that an entry comes to be at once on a majority of the voters or nowhere: logs
//! differ in their length only. Who leads is computed anew from the logs, the configuration that each log ends with and who
//! reaches whom, so that whatever the mesh does to members, directories and processes shows as a quorum that is lost or as a
//! leader that lacks what was acknowledged. What is the mesh's own are the calls: they are made by drivers and by the leave
//! program, take time, and may be cut off at any moment ([`calls`]).

mod calls;
mod errands;
mod judge;
mod leader;
mod log;
mod process;
mod recovery;
mod register;
mod ring;

pub(crate) use calls::{Call, Failed, Request};
pub use calls::{CutCall, MemberCallKind, Moment, What};
pub(crate) use errands::Errand;
pub(crate) use log::Peer;

use crate::world::World;
use crate::world::agents::Life;
use crate::world::chance::Chance;
use protocol::id::{DatabaseIdentity, PilotName};
use std::collections::{BTreeMap, BTreeSet};

/// What lies of the log in a member's directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directory {
    /// The cluster it was made in; 0 where it has not heard of one yet.
    pub cluster: u64,
    /// So many entries.
    pub entries: u64,
}

/// One member of a configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The pod whose address it has.
    pub pod: PilotName,
    /// It counts.
    pub votes: bool,
    /// It has its part in the data. In some models that is every voter; others keep both apart.
    pub full: bool,
}

/// Who is a member, from some entry of the log on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Configuration(BTreeMap<DatabaseIdentity, Member>);

/// So many of these voters have to agree.
pub(crate) fn quorum(voters: usize) -> usize {
    voters / 2 + 1
}

impl Configuration {
    /// All members.
    pub fn members(&self) -> impl Iterator<Item = (&DatabaseIdentity, &Member)> {
        self.0.iter()
    }

    /// This one.
    pub fn member(&self, identity: &DatabaseIdentity) -> Option<&Member> {
        self.0.get(identity)
    }

    /// Those that count.
    pub fn voters(&self) -> impl Iterator<Item = &DatabaseIdentity> {
        self.0.iter().filter(|(_, member)| member.votes).map(|(identity, _)| identity)
    }

    /// How many count.
    pub fn votes(&self) -> usize {
        self.voters().count()
    }

    /// Whether this one counts.
    pub fn is_voter(&self, identity: &DatabaseIdentity) -> bool {
        self.0.get(identity).is_some_and(|member| member.votes)
    }

    /// Whether this one has its part in the data.
    pub fn is_full(&self, identity: &DatabaseIdentity) -> bool {
        self.0.get(identity).is_some_and(|member| member.full)
    }

    /// Whether this one is a member.
    pub fn has(&self, identity: &DatabaseIdentity) -> bool {
        self.0.contains_key(identity)
    }

    /// The one that does not count yet, in a model that allows only one.
    pub fn learner(&self) -> Option<(&DatabaseIdentity, &Member)> {
        self.0.iter().find(|(_, member)| !member.votes)
    }

    /// The member at this pod's address.
    pub fn at(&self, pod: &PilotName) -> Option<(&DatabaseIdentity, &Member)> {
        self.0.iter().find(|(_, member)| member.pod == *pod)
    }

    /// One more, or another word on this one.
    pub(crate) fn with(&self, identity: &DatabaseIdentity, pod: &PilotName, votes: bool) -> Self {
        let mut next = self.clone();
        next.0.insert(identity.clone(), Member { pod: pod.clone(), votes, full: votes });
        next
    }

    /// This one is gone.
    pub(crate) fn without(&self, identity: &DatabaseIdentity) -> Self {
        let mut next = self.clone();
        next.0.remove(identity);
        next
    }

    /// Each member as it is from now on.
    pub(crate) fn map(&self, change: impl Fn(&DatabaseIdentity, &mut Member)) -> Self {
        let mut next = self.clone();
        for (identity, member) in &mut next.0 {
            change(identity, member);
        }
        next
    }
}

/// The truth of the log, whoever knows it.
#[derive(Debug, Clone)]
pub(crate) struct Consensus {
    pub(crate) chance: Chance,
    minted: u64,
    /// The cluster there is, once it was begun.
    pub(crate) cluster: Option<u64>,
    clusters: u64,
    /// Entries that are committed.
    pub(crate) committed: u64,
    /// The configurations, each with the entry it came with.
    history: Vec<(u64, Configuration)>,
    /// The member that wins among candidates with equal logs. Without one, the first pod does.
    pub(crate) incumbent: Option<DatabaseIdentity>,
    /// The election term.
    pub(crate) term: u64,
    /// The acknowledged writes that must still be there, by their entry of the log.
    writes: BTreeMap<u64, u32>,
    recovery: recovery::Recovery,
    /// The pods whose members hear a leader.
    pub(crate) led: BTreeSet<PilotName>,
    /// Voters that hear none, and since when.
    pub(crate) away: BTreeMap<DatabaseIdentity, u64>,
    /// Pilots whose driver waits for the answer to a call of its own.
    pub(crate) calling: BTreeSet<Life>,
    /// Calls that are to be cut.
    cuts: Vec<CutCall>,
}

impl Consensus {
    /// Nothing has begun.
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            chance: Chance::of(seed, "etcd"),
            minted: 0,
            cluster: None,
            clusters: 0,
            committed: 0,
            history: Vec::new(),
            incumbent: None,
            term: 0,
            writes: BTreeMap::new(),
            recovery: recovery::Recovery::default(),
            led: BTreeSet::new(),
            away: BTreeMap::new(),
            calling: BTreeSet::new(),
            cuts: Vec::new(),
        }
    }

    /// A cluster begins, with these members.
    pub(crate) fn begin(&mut self, configuration: Configuration) -> Directory {
        self.begin_after(0, configuration)
    }

    /// Starts a new cluster on the data of this many entries of an earlier one.
    pub(crate) fn begin_after(&mut self, kept: u64, configuration: Configuration) -> Directory {
        let entries = kept + 1;
        self.clusters += 1;
        self.cluster = Some(self.clusters);
        self.committed = entries;
        self.history = vec![(entries, configuration)];
        Directory { cluster: self.clusters, entries }
    }

    /// All of it is lost before anybody else was a member, or its set was deleted: what begins next is another cluster.
    fn is_gone(&mut self) {
        self.cluster = None;
        self.committed = 0;
        self.history.clear();
        self.away.clear();
        self.term = 0;
        self.writes.clear();
        self.recovery = recovery::Recovery::default();
    }

    /// Somebody goes by a configuration of its own from here on: only a planted bug makes that.
    pub(crate) fn force(&mut self, entries: u64, configuration: Configuration) {
        self.history.push((entries, configuration));
    }

    /// Sets the members for a model that replicates by itself, and keeps them outside its log.
    pub(crate) fn set_configuration(&mut self, configuration: Configuration) {
        self.history = vec![(0, configuration)];
    }

    /// Nothing is cut any more.
    pub(crate) fn heal(&mut self) {
        self.cuts.clear();
    }

    /// The next call like this is cut.
    pub(crate) fn cut_next(&mut self, cut: CutCall) {
        self.cuts.push(cut);
    }

    /// An identity that nobody ever had.
    pub(crate) fn mint(&mut self, pod: &PilotName) -> DatabaseIdentity {
        self.minted += 1;
        DatabaseIdentity::new(format!("m{}-{pod}", self.minted))
    }

    /// The configuration that a log of so many entries ends with.
    fn configuration(&self, entries: u64) -> Option<&Configuration> {
        self.history.iter().rev().find(|(from, _)| *from <= entries).map(|(_, configuration)| configuration)
    }

    /// The configuration that is committed.
    pub(crate) fn committed_configuration(&self) -> Option<&Configuration> {
        self.configuration(self.committed)
    }

    /// Whether this one counts by the configuration that is committed.
    pub(crate) fn is_voter(&self, identity: &DatabaseIdentity) -> bool {
        self.committed_configuration().is_some_and(|configuration| configuration.is_voter(identity))
    }
}

impl World {
    /// The cluster that was there is no more, and another may begin.
    pub(crate) fn agreement_is_gone(&mut self) {
        self.consensus.is_gone();
        self.model.reset(self);
    }

    /// The members of the committed configuration, each with its pod, its identity and whether it votes.
    pub fn listed_members(&self) -> Vec<(String, String, bool)> {
        let members = self.consensus.committed_configuration().into_iter().flat_map(Configuration::members);
        members.map(|(identity, member)| (member.pod.to_string(), identity.to_string(), member.votes)).collect()
    }
}
