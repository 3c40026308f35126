//! What the cluster must never forget: kept in one Kubernetes object, changed only by compare-and-set.

pub mod copies;
pub mod entry;
pub mod import_claim;
pub mod operation;
pub mod rack_restart;
pub mod spares;

use crate::epoch::Epoch;
use crate::id::{ClusterId, DatabaseIdentity, OperationId, PilotName, Uid, Voter};
use crate::job::JobsRecord;
use crate::order::OldData;
use crate::time::Millis;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// The durable record of one cluster. It exists from the moment its founding was decided, and is never made twice.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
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
    #[serde(default)]
    pub retired: BTreeMap<DatabaseIdentity, Retirement>,
    /// Members whose data is lost and was given up together with that of others, with whom a new member has to replace: one after
    /// the other, before anything else is begun.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub given_up: BTreeMap<PilotName, DatabaseIdentity>,
    /// What members that are away have missed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub missed: BTreeMap<DatabaseIdentity, Missed>,
    /// Claims of members whose volume can be used on this node only: no process of such a member can be on another one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub only_on: BTreeMap<Uid, String>,
    /// The claims on which a join was given up after it had begun. One that was cut off only may still end it, and own data.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub abandoned: BTreeMap<PilotName, Uid>,
    /// The one operation under way, written before its first irreversible step.
    #[serde(default)]
    pub intent: Option<Intent>,
    /// The number of the next operation.
    pub next_operation: u64,
    /// The earliest release line that a member runs, or ran last: nobody goes on to a version that it could not follow to. None where
    /// versions have no rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind: Option<String>,
    /// The paths of the [fields](crate::defaults::Field) whose defaults the cluster runs with.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub defaults: BTreeSet<String>,
    /// The StatefulSet whose declared size has covered all members once. Only a later, lower one removes members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_declared_on: Option<Uid>,
    /// The PVCs that the storage driver has yet to expand, by pod. Their deadline thus outlasts a coordinator.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub expansions: BTreeMap<PilotName, ExpansionTimer>,
    /// What holds now, for people and tools.
    #[serde(default)]
    pub conditions: Vec<Condition>,
    /// The progress of jobs, which run beside the operation in `intent`.
    #[serde(default, skip_serializing_if = "JobsRecord::is_empty")]
    pub jobs: JobsRecord,
    /// What later pilots have written here. The whole record is written anew each time: where the pilots' image goes back for a while,
    /// nothing of that is lost.
    #[serde(flatten)]
    pub later: BTreeMap<String, serde_json::Value>,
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intent {
    /// Its name for good.
    pub operation: OperationId,
    /// The epoch that began it.
    pub begun: Epoch,
    /// What is to be done.
    pub kind: IntentKind,
}

/// The kinds of change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IntentKind {
    /// The first member starts with an empty volume.
    Form {
        /// Who founds.
        founder: Voter,
    },
    /// A new member takes over its part.
    Join {
        /// Who joins.
        joiner: Voter,
        /// This data lies on its claim and is moved aside first.
        move_aside: Option<OldData>,
    },
    /// A member hands its part over and goes.
    Leave {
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

impl IntentKind {
    /// Whom it is about.
    pub fn subject(&self) -> &Voter {
        match self {
            Self::Form { founder } => founder,
            Self::Join { joiner, .. } | Self::Replace { joiner, .. } => joiner,
            Self::Leave { leaver, .. } => leaver,
            Self::Restart { member, .. } => member,
        }
    }

    /// Whose part a new member takes over.
    pub fn replaces(&self) -> Option<&DatabaseIdentity> {
        match self {
            Self::Replace { identity, .. } => Some(identity),
            Self::Form { .. } | Self::Join { .. } | Self::Leave { .. } | Self::Restart { .. } => None,
        }
    }

    /// One word for people.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Form { .. } => "form",
            Self::Join { .. } => "join",
            Self::Leave { .. } => "leave",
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
            later: BTreeMap::new(),
        }
    }

    /// Whether the first member has been confirmed.
    pub fn is_formed(&self) -> bool {
        !self.members.is_empty() || !self.retired.is_empty()
    }

    /// The name of the next operation, of this kind and about this pod, or these. Names are never used twice.
    pub fn name_operation(&self, word: &str, subject: impl Display) -> OperationId {
        OperationId::new(format!("{}-{word}-{subject}", self.next_operation))
    }

    /// The number that [`Self::name_operation`] put into a name: a later operation of the same cluster has a higher one.
    pub fn operation_number(operation: &OperationId) -> Option<u64> {
        operation.as_str().split_once('-')?.0.parse().ok()
    }

    /// Whether it was written after that operation had begun. Where it was not, it says nothing of what came of it.
    pub fn knows(&self, operation: &OperationId) -> bool {
        Self::operation_number(operation).is_none_or(|number| number < self.next_operation)
    }
}
