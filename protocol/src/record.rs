//! What the cluster must never forget: kept in one Kubernetes object, changed only by compare-and-set.

pub mod copies;
pub mod entry;
pub mod import_claim;
pub mod rack_restart;
pub mod spares;

use crate::command::OldData;
use crate::epoch::Epoch;
use crate::factors::RecordedFactors;
use crate::id::{ClusterId, DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use crate::job::JobsRecord;
use crate::load_history::LoadHistory;
use crate::record::copies::AcceptedCopies;
use crate::record::entry::Preserved;
use crate::record::import_claim::ImportClaim;
use crate::record::rack_restart::RackRestart;
use crate::record::spares::{GatedMembers, Spares};
use crate::regroup::RegroupRecord;
use crate::reseed::Reseed;
use crate::time::Millis;
use crate::upgrade_pause::UpgradePause;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The durable record of one cluster. It exists from the moment its founding was decided, and is never made twice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterState {
    /// Its name for good.
    pub cluster: ClusterId,
    /// The highest epoch that has written here.
    pub epoch: Epoch,
    /// The pilots that count for quorum, in order of name.
    pub roster: Vec<Voter>,
    /// Counts changes of the roster.
    pub roster_revision: u64,
    /// The members, by the pod they live under.
    pub members: BTreeMap<PilotName, MemberRecord>,
    /// Identities that left, were removed or replaced: never started again.
    pub retired: BTreeMap<DatabaseIdentity, Retirement>,
    /// Members whose data is lost and was given up together with that of others, with whom a new member has to replace: one after
    /// the other, before anything else is begun.
    pub given_up: BTreeMap<PilotName, DatabaseIdentity>,
    /// What members that are away have missed.
    pub missed: BTreeMap<DatabaseIdentity, Missed>,
    /// Claims of members whose volume can be used on this node only: no process of such a member can be on another one.
    pub only_on: BTreeMap<Uid, String>,
    /// The claims on which a join was given up after it had begun. One that was cut off only may still end it, and own data.
    pub abandoned: BTreeMap<PilotName, Uid>,
    /// The one operation under way, written before its first irreversible step.
    pub intent: Option<Operation>,
    /// The number of the next operation.
    pub next_operation: u64,
    /// The earliest release line that a member runs, or ran last: nobody goes on to a version that it could not follow to. None where
    /// versions have no rules.
    pub behind: Option<String>,
    /// The paths of the [fields](crate::defaults::Field) whose defaults the cluster runs with.
    pub defaults: BTreeSet<String>,
    /// The StatefulSet whose declared size has covered all members once. Only a later, lower one removes members.
    pub size_declared_on: Option<Uid>,
    /// The PVCs that the storage driver has yet to expand, by pod. Their deadline thus outlasts a coordinator.
    pub expansions: BTreeMap<PilotName, ExpansionTimer>,
    /// What holds now, for people and tools.
    pub conditions: Vec<Condition>,
    /// The progress of jobs, which run beside the operation in `intent`.
    pub jobs: JobsRecord,
    /// The members that have a spare.
    pub spares: Spares,
    /// The members whose launchers heed the start gate.
    pub gated_members: GatedMembers,
    /// The generations of the replication group.
    pub regroup: RegroupRecord,
    /// The members that are too far behind to catch up, and must copy all data again.
    pub stale: BTreeSet<DatabaseIdentity>,
    /// The pause before an upgrade's point of no return.
    pub upgrade_pause: Option<UpgradePause>,
    /// Empty unless the cluster was made from restored volumes.
    pub accepted_copies: AcceptedCopies,
    /// `None` until a coordinator has seen the keyspaces.
    pub replication_factors: Option<RecordedFactors>,
    /// The last restart of a whole rack. [`RackRestart::open_in`] tells whether it still runs.
    pub rack_restart: Option<RackRestart>,
    /// An import's claim. One that cannot be read holds everything and answers no report, until it lapses.
    pub import_claim: Option<ImportClaim>,
    /// True while a scale-out that is stuck waits for a rolling restart.
    pub scale_out_postponed: bool,
    /// What `scale.target.learn` has learned. One that cannot be read is learned again.
    pub load_history: LoadHistory,
    /// What only a newer pilot understands, kept across a rollback.
    pub preserved: Preserved,
}

/// One member, as peers confirmed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRecord {
    /// The claim that holds its data.
    pub claim: Uid,
    /// Its identity.
    pub identity: DatabaseIdentity,
}

/// Since when the expansion of a PVC has made no progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ExpansionTimer {
    /// The capacity that it had then, in bytes.
    pub capacity: u64,
    /// Whether only its file system was left to grow.
    pub awaits_node: bool,
    /// In Unix seconds.
    pub since: u64,
}

/// How much a member that is away has missed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Missed {
    /// For so long the others have served without it.
    pub time: Millis,
    /// The others have dropped tombstones since, or are about to: it is not started on its data, or deleted rows would come back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub too_long: bool,
}

/// How an identity ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retirement {
    /// The pod it lived under.
    pub name: PilotName,
    /// The claim that still holds its data, perhaps.
    pub claim: Uid,
    /// The operation that ended it.
    pub operation: OperationId,
}

/// One multi-step change and what is needed to carry it on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// Its name for good.
    pub operation: OperationId,
    /// The epoch that began it.
    pub begun: Epoch,
    /// What is to be done.
    pub kind: OperationKind,
}

/// The kinds of change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperationKind {
    /// The first member starts, with an empty volume or with staged data.
    #[serde(rename = "form")]
    Initialize {
        /// Who founds.
        founder: Voter,
        /// Where its staged data comes from. The operation must then have the name of [`Reseed::operation`].
        #[serde(skip)]
        reseed: Option<Reseed>,
    },
    /// A new member takes over its part.
    Join {
        /// Who joins.
        joiner: Voter,
        /// This data lies on its claim and is moved aside first.
        move_aside: Option<OldData>,
    },
    /// A member hands its part over and goes.
    #[serde(rename = "leave")]
    Decommission {
        /// Who leaves.
        leaver: Voter,
        /// As whom.
        identity: DatabaseIdentity,
        /// Written before the leaver is told for the first time: from then on it may be leaving, whatever is reported, and the
        /// intent is withdrawn only where it is certain that nothing of the leave has begun.
        #[serde(default)]
        granted: bool,
    },
    /// A member's pod ends and is made again from the set's present template. Its data and its identity stay.
    Restart {
        /// Whose.
        member: Voter,
        /// Which of its pods: the one that has to go.
        pod: Uid,
    },
    /// A member's data is lost, and a new member takes its part over under the same name, from those who hold copies. Never
    /// without an approval: nobody else can tell that the old process will not come back.
    Replace {
        /// Who joins in its place.
        joiner: Voter,
        /// Whom it replaces: retired by the write that opens this.
        identity: DatabaseIdentity,
    },
}

impl OperationKind {
    /// Whom it is about.
    pub fn subject(&self) -> &Voter {
        match self {
            Self::Initialize { founder, .. } => founder,
            Self::Join { joiner, .. } | Self::Replace { joiner, .. } => joiner,
            Self::Decommission { leaver, .. } => leaver,
            Self::Restart { member, .. } => member,
        }
    }

    /// Whose part a new member takes over.
    pub fn replaces(&self) -> Option<&DatabaseIdentity> {
        match self {
            Self::Replace { identity, .. } => Some(identity),
            Self::Initialize { .. } | Self::Join { .. } | Self::Decommission { .. } | Self::Restart { .. } => None,
        }
    }

    /// Where the staged data comes from, if this is a reseed.
    pub fn reseed(&self) -> Option<Reseed> {
        match self {
            Self::Initialize { reseed, .. } => *reseed,
            Self::Join { .. } | Self::Decommission { .. } | Self::Restart { .. } | Self::Replace { .. } => None,
        }
    }

    /// One word for people.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Initialize { .. } => "form",
            Self::Join { .. } => "join",
            Self::Decommission { .. } => "leave",
            Self::Restart { .. } => "restart",
            Self::Replace { .. } => "replace",
        }
    }
}

/// A statement about the cluster, after the Kubernetes convention.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// What it is about, in PascalCase.
    #[serde(rename = "type")]
    pub kind: String,
    /// Whether it holds.
    pub status: bool,
    /// Why, in one PascalCase word.
    pub reason: String,
    /// Why, in a sentence.
    pub message: String,
    /// What a person may approve to end it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<Approval>,
}

/// An operation that waits for a person's word, and where that word is given: in an annotation of this claim, whose value is
/// the operation's name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    /// What is approved. No other operation of the cluster ever has this name: a word that comes too late approves nothing.
    pub operation: OperationId,
    /// The claim's name.
    pub claim: String,
}

impl ClusterState {
    /// What waits for a person's word, each with the condition that says why.
    pub fn awaited(&self) -> impl Iterator<Item = (&Condition, &Approval)> {
        self.conditions.iter().filter(|c| c.status).filter_map(|c| Some((c, c.approval.as_ref()?)))
    }

    /// What is said under this type, if anything.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions.iter().find(|c| c.kind == kind)
    }

    /// Says this in the place of whatever was said under its type.
    pub fn say(&mut self, condition: Condition) {
        self.say_no_more(&condition.kind);
        self.conditions.push(condition);
    }

    /// Nothing holds under this type any more.
    pub fn say_no_more(&mut self, kind: &str) {
        self.conditions.retain(|c| c.kind != kind);
    }

    /// What this identity has missed, where it was away for so long that it is not started on its data.
    pub fn missed_too_much(&self, identity: &DatabaseIdentity) -> Option<Missed> {
        self.missed.get(identity).copied().filter(|missed| missed.too_long)
    }

    /// That of a cluster that runs: all of these count, nothing is under way, and nothing has happened yet.
    pub fn of_members(cluster: ClusterId, epoch: Epoch, members: BTreeMap<PilotName, MemberRecord>) -> Self {
        Self {
            cluster,
            epoch,
            roster: members.iter().map(|(name, m)| Voter { name: name.clone(), claim: m.claim.clone() }).collect(),
            roster_revision: 1,
            members,
            retired: BTreeMap::new(),
            given_up: BTreeMap::new(),
            missed: BTreeMap::new(),
            only_on: BTreeMap::new(),
            abandoned: BTreeMap::new(),
            intent: None,
            next_operation: 1,
            behind: None,
            defaults: BTreeSet::new(),
            expansions: BTreeMap::new(),
            size_declared_on: None,
            conditions: Vec::new(),
            jobs: JobsRecord::default(),
            spares: Spares::default(),
            gated_members: GatedMembers::default(),
            regroup: RegroupRecord::default(),
            stale: BTreeSet::new(),
            upgrade_pause: None,
            accepted_copies: AcceptedCopies::default(),
            replication_factors: None,
            rack_restart: None,
            import_claim: None,
            scale_out_postponed: false,
            load_history: LoadHistory::default(),
            preserved: Preserved::default(),
        }
    }

    /// Whether the first member has been confirmed.
    pub fn is_formed(&self) -> bool {
        !self.members.is_empty() || !self.retired.is_empty()
    }

    /// The kind of the open operation, if it is a reseed.
    pub fn open_reseed(&self) -> Option<Reseed> {
        self.intent.as_ref()?.kind.reseed()
    }

    /// Whether it was written after that operation had begun. Where it was not, it says nothing of what came of it.
    pub fn knows(&self, operation: &OperationId) -> bool {
        Self::operation_number(operation).is_none_or(|number| number < self.next_operation)
    }
}
