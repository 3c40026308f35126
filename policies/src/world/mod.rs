//! What a decision is made from: Kubernetes objects as facts, and what the mesh reports.
//!
//! A write can only be aimed by a [`Target`], and a `Target` can only be had from a fact that was read and whose
//! stamp is not above the writer's epoch. So a coordinator cannot build a write to something it has not read.

mod adopted;
pub mod amounts;
pub mod automation;
mod context;
mod database;
pub mod declared_size;
mod defaults;
pub mod digests;
mod document;
mod drift;
mod expansion;
mod fence;
mod measures;
mod pilots;
mod pod;
mod pool;
pub mod resize;
pub(crate) mod rules;
pub(crate) mod spares;
pub(crate) mod traits;
pub mod version;
pub(crate) mod wording;

pub use automation::{GROWN_BY_RULE, RuleFacts, SCALED_BY_RULE, Scaled, SetAutomation, SizeOwner};
pub(crate) use context::Context;
pub use document::{DocumentStatus, Kept, SearchMemberStatus, SearchStatus, StatusCondition, Truth};
pub use drift::{Drift, Owned};
pub use expansion::{Expansion, ExpansionStage};
pub use fence::{Finding, OUT_OF_SERVICE, Question};
pub use pilots::{PilotObject, PilotStatus};
pub use pod::{GivenImage, PodFacts, SidecarFacts, Template};
pub use pool::{Pool, PoolFacts, PoolSize, Rack, ZONE_AWARENESS, share};
pub(crate) use rules::DatabaseRules;
pub(crate) use traits::DatabaseTraits;

use crate::policy::Policy;
use digests::Digests;
use protocol::admin::{AdminReport, AdminReports, Goal};
use protocol::database::DatabasePhase;
use protocol::epoch::Epoch;
use protocol::factors::Factors;
use protocol::health::HealthReports;
use protocol::id::{ClusterId, DatabaseIdentity, Generation, OperationId, PilotName, Uid};
use protocol::maintenance::{MaintenanceFacts, StorageMode, Tables};
use protocol::record::ClusterState;
use protocol::report::Report;
use protocol::request;
use protocol::view::Liveness;
use resize::ResizeRefusal;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use version::VersionRules;

/// The version that a read saw, opaque.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ResourceVersion(pub String);

/// Which object, exactly as it was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectRead {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: Uid,
    /// The version read.
    pub version: ResourceVersion,
    /// The highest epoch that wrote it; none where nobody has.
    pub stamp: Epoch,
}

/// Someone of a higher epoch has written this object: whoever finds that is not the coordinator any more.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name} has epoch {found}, newer than this pilot's epoch {own}: another pilot is the coordinator")]
pub struct Outranked {
    /// The object.
    pub name: String,
    /// Its stamp.
    pub found: Epoch,
    /// The epoch of who asked.
    pub own: Epoch,
}

/// Aims one write at one object as it was read, at one epoch. Cannot be made in any other way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    name: String,
    uid: Uid,
    version: ResourceVersion,
    epoch: Epoch,
}

impl ObjectRead {
    /// Aims a write of this epoch at the object.
    ///
    /// # Errors
    /// When a higher epoch has stamped it.
    pub fn target(&self, epoch: Epoch) -> Result<Target, Outranked> {
        if self.stamp > epoch {
            return Err(Outranked { name: self.name.clone(), found: self.stamp, own: epoch });
        }
        Ok(Target { name: self.name.clone(), uid: self.uid.clone(), version: self.version.clone(), epoch })
    }
}

impl Target {
    /// The object's name.
    pub fn name(&self) -> &str {
        &self.name
    }
    /// The object's uid.
    pub fn uid(&self) -> &Uid {
        &self.uid
    }
    /// The version that was read.
    pub fn version(&self) -> &ResourceVersion {
        &self.version
    }
    /// The writer's epoch.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }
}

/// The annotation of a StatefulSet that keeps more pods than are wanted: `3 of 6`, until three of its six members have left.
pub const WANTED_SIZE: &str = "pilotmesh.io/wanted-size";

/// A size of the set that the coordinator gives it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    /// How many pods it has.
    pub now: u32,
    /// How many are wanted: where those are fewer, the members beyond them leave first.
    pub wanted: u32,
}

impl Size {
    /// The value of the annotation [`WANTED_SIZE`], if one is needed.
    pub fn annotation(self) -> Option<String> {
        self.note().map(|size| format!("{} of {}", size.wanted, size.now))
    }

    /// What has to be noted beside the number of pods: nothing where it is the one that is wanted.
    pub fn note(self) -> Option<Self> {
        (self.wanted < self.now).then_some(self)
    }

    /// How many pods are wanted of a set that has so many and this noted: any other number than the noted one is a user's.
    pub fn wanted(noted: Option<Self>, replicas: u32) -> u32 {
        noted.filter(|noted| noted.now == replicas).map_or(replicas, |noted| noted.wanted)
    }
}

/// A StatefulSet that makes pods of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetFacts {
    /// The object.
    pub object: ObjectRead,
    /// How many pods it is told to have.
    pub replicas: u32,
    /// What a coordinator noted when it kept a greater size than the one that was wanted.
    pub noted: Option<Size>,
    /// The ordinal of its first pod.
    pub start: u32,
    /// The template's revision; unknown while the set's controller has not looked at its latest change, or while that of a
    /// further rack is not in step with the first.
    pub revision: Option<String>,
    /// What the template says.
    pub template: Template,
    /// The image of the pilot's container in it, if there is one.
    pub pilot: Option<String>,
    /// Those of the document that it was rendered from, but for the number of members; none where it tells of none.
    pub document: Option<Digests>,
    /// Its own controller makes pods anew when the template changes (`RollingUpdate`): then nobody else does.
    pub rolls_itself: bool,
    /// So many of the first pods it then makes from the template before (`partition`).
    pub kept_back: u32,
    /// Its annotations that start with [`request::PREFIX`], by the rest of their name.
    pub requests: BTreeMap<String, String>,
    /// The request [`request::STORAGE_SIZE`] in bytes, if it is valid.
    pub storage: Option<u64>,
    /// What the policy's rules have changed, and whether they may.
    pub automation: SetAutomation,
}

impl SetFacts {
    /// The reason for which a user has paused the cluster.
    pub fn pause_reason(&self) -> Option<&str> {
        request::pause_reason(|name| self.requests.get(name).map(String::as_str))
    }

    /// The pods it is told to have.
    pub fn declared(&self) -> Vec<PilotName> {
        (self.start..self.start.saturating_add(self.replicas))
            .filter_map(|n| PilotName::parse(&format!("{}-{n}", self.object.name)).ok())
            .collect()
    }

    /// Whether its controller gives this pod the template before, whoever makes it anew.
    pub(crate) fn keeps_back(&self, ordinal: u32) -> bool {
        self.rolls_itself && ordinal < self.start.saturating_add(self.kept_back)
    }

    /// How many pods are wanted by whoever set the size last.
    pub fn wanted(&self) -> u32 {
        Size::wanted(self.noted, self.replicas)
    }

    /// Whether this pod is beyond the size: no pod of its name is asked for.
    pub fn is_beyond(&self, ordinal: u32) -> bool {
        self.would_be_beyond(self.replicas, ordinal)
    }

    /// The same for another size.
    pub(crate) fn would_be_beyond(&self, size: u32, ordinal: u32) -> bool {
        ordinal >= self.start.saturating_add(size)
    }

    /// The size that just includes this ordinal.
    pub(crate) fn size_including(&self, ordinal: u32) -> u32 {
        ordinal.saturating_sub(self.start).saturating_add(1)
    }

    /// The size that just includes those of these pods that are its own; 0 where there are none.
    pub fn including<'a>(&self, names: impl Iterator<Item = &'a PilotName>) -> u32 {
        let own = names.filter(|name| name.set() == self.object.name);
        own.filter_map(PilotName::ordinal).max().map_or(0, |last| self.size_including(last))
    }
}

/// One claim of the set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimFacts {
    /// The object.
    pub object: ObjectRead,
    /// The cluster it is marked with.
    pub cluster: Option<ClusterId>,
    /// The identity it is marked with.
    pub identity: Option<DatabaseIdentity>,
    /// That identity is retired.
    pub retired: bool,
    /// It is being deleted.
    pub terminating: bool,
    /// The operation that a person approves for it.
    pub approved: Option<OperationId>,
    /// The volume it is bound to.
    pub volume: Option<String>,
    /// Its requested and actual size, once it is bound.
    pub size: Option<ClaimSize>,
    /// What the storage driver says about a request above the capacity.
    pub expansion: Expansion,
}

/// The size of a bound PVC, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClaimSize {
    /// What its spec requests.
    pub requested: u64,
    /// What its status reports.
    pub capacity: u64,
}

/// The cluster's document in the API, as read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocumentFacts {
    /// The object.
    pub object: ObjectRead,
    /// Where it is kept.
    pub kept: Kept,
    /// Counts what its user has changed.
    pub generation: u64,
    /// How many members it asks for; none leaves that to the set.
    pub size: Option<u32>,
    /// The autoscaler that set that size, if one did.
    pub autoscaler: Option<String>,
    /// `spec.storage.size`, in bytes.
    pub storage: Option<u64>,
    /// The racks that it names.
    pub racks: Vec<Rack>,
    /// The fields of its spec that describe pools, unparsed. Null if it lists none. Decisions read [`ObservedState::racks`] instead.
    pub pools: serde_json::Value,
    /// Those of all else that it says.
    pub rest: Digests,
    /// Why it cannot be read: nobody has checked it where it is kept.
    pub faults: Option<String>,
    /// What it tells; none where that is nothing that can be read.
    pub status: Option<DocumentStatus>,
}

/// The record as read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordFacts {
    /// The object.
    pub object: ObjectRead,
    /// Its content.
    pub record: ClusterState,
}

/// One pilot, as the coordinator's view has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PilotFacts {
    /// Its newest life.
    pub life: Generation,
    /// Whether it lives.
    pub liveness: Liveness,
    /// What it said last.
    pub report: Arc<Report>,
}

/// What people were told.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Told {
    /// In the cluster's document.
    pub document: Option<DocumentStatus>,
    /// In the pilots' objects.
    pub pilots: BTreeMap<PilotName, PilotStatus>,
}

/// All a decision knows, read at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedState {
    /// The decider's epoch.
    pub epoch: Epoch,
    /// The first set: it has the cluster's name, and most clusters have no other.
    pub set: SetFacts,
    /// The pools, which for Cassandra are its racks.
    pub racks: PoolFacts,
    /// Services and budgets that were not as they are meant when they were read last.
    pub drift: BTreeMap<Owned, Drift>,
    /// Objects that were made or corrected a moment ago, or that the API did not let be, and what came of it: they are left alone for now.
    pub corrections_paused: BTreeMap<Owned, String>,
    /// The pods of all sets by name.
    pub pods: BTreeMap<PilotName, PodFacts>,
    /// Their claims by the pod they belong to.
    pub claims: BTreeMap<PilotName, ClaimFacts>,
    /// The cluster's document, where there is one in the API and pilots were told to follow it.
    pub document: Option<DocumentFacts>,
    /// The pilots' own objects, where such are kept.
    pub pilot_objects: Option<BTreeMap<PilotName, PilotObject>>,
    /// The record; `None` where none exists, which only a fresh read can tell.
    pub record: Option<RecordFacts>,
    /// The pilots, the decider included.
    pub pilots: BTreeMap<PilotName, PilotFacts>,
    /// The cluster that the Lease names, if it names one.
    pub lease_cluster: Option<ClusterId>,
    /// Pilots that were told to drain and return a moment ago: whether they heard it is not known yet, and meanwhile
    /// nothing else waits for them.
    pub told_to_return: BTreeSet<PilotName>,
    /// Pilots that were told to leave so lately that the order may still reach them, or their word that they obeyed it
    /// be on its way: what they say now does not prove that they stay.
    pub told_to_leave: BTreeSet<PilotName>,
    /// Likewise pilots that were told to join: that they have not begun says nothing yet.
    pub told_to_join: BTreeSet<PilotName>,
    /// The admin calls that were commanded a moment ago. Reports may not show their results yet.
    /// A switchover and the named calls have no goal.
    pub told_to_administer: BTreeSet<(PilotName, Option<Goal>)>,
    /// For how long the decider has seen the others serve without these, since the record counted that last.
    pub uncounted: BTreeMap<DatabaseIdentity, Duration>,
    /// What people were told a moment ago. An API server that does not keep all of it is not told the same again at once.
    pub told: Told,
    /// Pods whose eviction was refused a moment ago, and what was said: they are not asked for again yet, and meanwhile
    /// nothing else waits for them.
    pub evictions_refused: BTreeMap<Uid, String>,
    /// Likewise the sets that the API does not let have another size: a webhook or a quota may say so for ever.
    pub sizes_refused: BTreeMap<Uid, String>,
    /// Likewise the pods that it does not let have this image for their pilot.
    pub images_refused: BTreeMap<(Uid, String), String>,
    /// Likewise the pods whose role label could not be written.
    pub labels_refused: BTreeMap<Uid, String>,
    /// The last resize of each pod, if the API server has not accepted it.
    pub resizes_refused: BTreeMap<Uid, ResizeRefusal>,
    /// Steps that destroy or change membership must wait: a coordinator before us may still have an order running.
    pub patience: bool,
    /// For so long the decider has seen no operation under way. A new coordinator begins at nothing.
    pub quiet_for: Duration,
    /// For so long it has seen every member serve whose pod is of the set's present template.
    pub steady_for: Duration,
    /// For so long it has heard a pilot go on as it was, although its pod was given another image for it.
    pub image_ignored_for: Duration,
    /// How the database's versions follow each other; none where it has no such rules.
    pub versions: Option<VersionRules>,
    /// The database's family, as its driver declares it.
    pub traits: &'static DatabaseTraits,
    /// The last admin report that each pilot sent.
    pub admin: AdminReports,
    /// The admin reports that follow from the pilots' main reports. [`Self::derive_admin_reports`] fills them in.
    pub derived_admin: BTreeMap<PilotName, AdminReport>,
    /// The volumes and commits of the reachable members.
    pub health: HealthReports,
    /// For how long each member that is down has been so.
    pub down_for: BTreeMap<PilotName, Duration>,
    /// The replication factor of each keyspace, if the coordinator's own database serves.
    pub factors: Option<Factors>,
    /// For how long each pod that terminates or is being decommissioned has been out of the Services.
    pub out_of_service_for: BTreeMap<PilotName, Duration>,
    /// The pod whose pilot has just restarted, while it may still be in no Service.
    pub returning_to_service: Option<PilotName>,
    /// For how many further evictions the coordinator has finished raising its PodDisruptionBudget. `None` in a preview or a test.
    pub budget_raised_for: Option<usize>,
    /// The templates that pods were made from, by their revisions, as far as they could be read.
    pub revisions: BTreeMap<String, Template>,
    /// What was read lately that belongs to no namespace.
    pub outside: BTreeMap<Question, Finding>,
    /// The wall clock in Unix seconds. It may make a job due, open a maintenance window or end a wait, and decides nothing else.
    pub clock: Option<u64>,
    /// The policy in effect.
    pub policy: Arc<Policy>,
    /// The state of its rules.
    pub rules: RuleFacts,
    /// The tables that need repair, if the coordinator's own database serves.
    pub tables: Option<Tables>,
    /// The coordinator's last pod ended because the cluster was stopped, and it has not reached a majority since.
    pub was_stopped: bool,
}

impl ObservedState {
    /// The state of a cluster of which only the first StatefulSet and the database's family are known.
    pub fn of(set: SetFacts, traits: &'static DatabaseTraits) -> Self {
        Self {
            epoch: set.object.stamp,
            set,
            traits,
            patience: false,
            was_stopped: false,
            document: None,
            pilot_objects: None,
            record: None,
            lease_cluster: None,
            versions: None,
            clock: None,
            tables: None,
            factors: None,
            returning_to_service: None,
            budget_raised_for: None,
            racks: Default::default(),
            drift: Default::default(),
            corrections_paused: Default::default(),
            pods: Default::default(),
            claims: Default::default(),
            pilots: Default::default(),
            told_to_return: Default::default(),
            told_to_leave: Default::default(),
            told_to_join: Default::default(),
            told_to_administer: Default::default(),
            uncounted: Default::default(),
            told: Default::default(),
            evictions_refused: Default::default(),
            sizes_refused: Default::default(),
            images_refused: Default::default(),
            quiet_for: Default::default(),
            steady_for: Default::default(),
            image_ignored_for: Default::default(),
            labels_refused: Default::default(),
            resizes_refused: Default::default(),
            admin: Default::default(),
            derived_admin: Default::default(),
            health: Default::default(),
            down_for: Default::default(),
            out_of_service_for: Default::default(),
            revisions: Default::default(),
            outside: Default::default(),
            policy: Default::default(),
            rules: Default::default(),
        }
    }

    /// Whether a user has paused the coordinator and all jobs, or has deployed values that they must not act on.
    pub fn is_paused(&self) -> bool {
        self.set.pause_reason().is_some() || self.check_defaults().is_err()
    }

    /// Whether every reachable pilot runs the coordinator's version. Work that is new in a release starts only then.
    pub fn pilots_have_one_version(&self) -> bool {
        let reports = self.pilots.keys().filter_map(|name| self.live_report(name));
        let versions: BTreeSet<&str> = reports.map(|report| report.about.version.as_str()).collect();
        versions.len() <= 1
    }

    /// Whether a user has stopped the cluster, by scaling its first StatefulSet to zero.
    pub fn is_stopped(&self) -> bool {
        let has_members = |facts: &RecordFacts| self.set.including(facts.record.members.keys()) > 0;
        self.set.replicas == 0 && self.record.as_ref().is_none_or(has_members)
    }

    /// What a serving member reports for maintenance.
    pub fn maintenance_facts(&self, name: &PilotName) -> Option<MaintenanceFacts> {
        self.live_report(name)?.jobs.facts
    }

    /// The storage mode that an approved upgrade is moving the members to.
    pub fn next_storage_mode(&self) -> Option<StorageMode> {
        self.record.as_ref()?.record.jobs.upgrade.as_ref().filter(|upgrade| !upgrade.finished)?.mode
    }

    /// That mode, if this pod must restart to get it. A database that was started with it and ignored it is not restarted again.
    pub(crate) fn lacks_storage_mode(&self, pod: &PodFacts) -> Option<StorageMode> {
        let mode = self.next_storage_mode()?;
        let facts = self.maintenance_facts(&PilotName::parse(&pod.object.name).ok()?)?;
        (facts.storage_mode? < mode && facts.pinned_mode < Some(mode)).then_some(mode)
    }

    /// All sets, the first one first.
    pub fn sets(&self) -> impl Iterator<Item = &SetFacts> {
        std::iter::once(&self.set).chain(self.racks.sets.values())
    }

    /// The set that makes the pod of this name.
    pub fn set_of(&self, name: &PilotName) -> Option<&SetFacts> {
        self.set_named(name.set())
    }

    /// The set that has made this pod.
    pub(crate) fn maker_of(&self, pod: &PodFacts) -> Option<&SetFacts> {
        self.set_named(pod.object.name.rsplit_once('-')?.0)
    }

    fn set_named(&self, name: &str) -> Option<&SetFacts> {
        if self.set.object.name == name { Some(&self.set) } else { self.racks.sets.get(name) }
    }

    /// The pods that all sets are told to have: the first of each, then the second of each, and so on.
    pub fn declared(&self) -> Vec<PilotName> {
        let mut declared: Vec<PilotName> = self.sets().flat_map(SetFacts::declared).collect();
        declared.sort_by_key(PilotName::ordinal);
        declared
    }

    /// Whether this is one of them.
    pub fn declares(&self, name: &PilotName) -> bool {
        self.set_of(name).zip(name.ordinal()).is_some_and(|(set, n)| n >= set.start && !set.is_beyond(n))
    }

    /// How many they are.
    pub fn replicas(&self) -> u32 {
        self.sets().map(|set| set.replicas).fold(0, u32::saturating_add)
    }

    /// How many pods are wanted by whoever set the sizes last.
    pub fn wanted(&self) -> u32 {
        self.sets().map(SetFacts::wanted).fold(0, u32::saturating_add)
    }

    /// The number of members that the cluster resource asks for: the sum of its pools if all have a fixed size, otherwise
    /// its own size. Without a resource, an annotation may ask. `None` leaves the size to the StatefulSet.
    pub fn requested_size(&self) -> Option<u32> {
        self.racks.fixed_total().or_else(|| self.document.as_ref()?.size).or_else(|| self.annotated_size_after_rules())
    }

    /// The pool of this pod, if the cluster resource describes it. Roles and zone are not stored per member.
    pub fn pool_of(&self, name: &PilotName) -> Option<&Pool> {
        self.racks.pools.get(name.set())
    }

    /// Whether this pod is beyond the size of its set.
    pub fn is_beyond(&self, name: &PilotName) -> bool {
        self.set_of(name).zip(name.ordinal()).is_some_and(|(set, ordinal)| set.is_beyond(ordinal))
    }

    /// The revision that this pod would have if it were made now, where that is known.
    pub fn revision_for(&self, pod: &PodFacts) -> Option<&String> {
        self.maker_of(pod)?.revision.as_ref()
    }

    /// The pod of this name, unless nothing has ever run in it: then there is nobody in it to wait for.
    pub(crate) fn pod_that_ran(&self, name: &PilotName) -> Option<&PodFacts> {
        self.pods.get(name).filter(|pod| !pod.untouched)
    }

    /// Whether this pod was made from another template than its set has now, pilots aside: by its revision, and by what that said. Where
    /// that cannot be read the pod itself has to do, which admission may have changed. Where nothing has run in it another revision is
    /// enough. A pod that lacks the storage mode of an upgrade is outdated too. CPU and memory count only if they cannot change in place.
    pub fn is_outdated(&self, pod: &PodFacts) -> bool {
        if self.lacks_storage_mode(pod).is_some() || self.restart_for_resources(pod).is_some() {
            return true;
        }
        let Some(set) = self.maker_of(pod) else { return false };
        match (&set.revision, &pod.revision) {
            (Some(wanted), Some(made)) => {
                let differs = || match self.revisions.get(made) {
                    Some(template) => !template.equals_but_for_amounts(&set.template),
                    None => set.template.differs_from(&pod.template),
                };
                wanted != made && (pod.untouched || differs())
            }
            (None, _) | (_, None) => false,
        }
    }

    /// Whether a member whose pod is of the set's present template does not serve, as it says itself.
    pub fn is_unsteady(&self) -> bool {
        let is_present = |name| self.pods.get(name).is_some_and(|pod| !self.is_outdated(pod));
        let serves = |name| self.live_report(name).is_none_or(|report| report.database.phase == DatabasePhase::Serving);
        let mut members = self.record.iter().flat_map(|facts| facts.record.members.keys());
        members.any(|name| is_present(name) && !serves(name))
    }

    /// The report of a live pilot whose pod is the one the API shows.
    pub fn live_report(&self, name: &PilotName) -> Option<&Report> {
        let facts = self.pilots.get(name)?;
        let pod = self.pods.get(name)?;
        (facts.liveness == Liveness::Live && facts.report.about.pod == pod.object.uid).then_some(&*facts.report)
    }
}
