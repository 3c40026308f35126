//! What a decision comes to: at most one act, and the reasons for it and for everything that waits.

pub mod condition;
pub mod record;
pub(crate) mod reseed;
pub(crate) mod retirement;

pub use crate::rule::Rule;

use crate::world::amounts::{Amounts, Resize};
use crate::world::{DocumentStatus, GivenImage, Kept, Outranked, Owned, PilotStatus, Size, Target};
use protocol::command::CommandKind;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, PilotName, Uid};
use protocol::primary::RoleLabel;
use protocol::record::ClusterState;
use protocol::report::{OperationReport, Report};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// One step of a coordinator. Every one of them needs a fresh majority right before it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Founds: makes the record, which can only be made once.
    CreateRecord(Box<ClusterState>),
    /// Writes the record: an intent, its end, a change of roster, conditions.
    WriteRecord(Target, Box<ClusterState>),
    /// Writes the epoch on the set, so that whatever an earlier coordinator still has in flight is refused.
    StampSet(Target),
    /// Tells the set its size, and which one is wanted.
    Scale(Target, Size),
    /// Makes an owned object that is missing.
    Make(Owned, Value),
    /// Corrects one that has drifted, by this merge patch.
    Correct(Owned, Target, Value),
    /// Writes on a claim whose data it holds.
    MarkClaim(Target, ClaimMarks),
    /// Writes the epoch on a pod, so that an earlier coordinator's eviction of it is refused.
    StampPod(Target),
    /// Changes a pod's role label.
    LabelPod {
        /// The pod.
        pod: Target,
        /// The new label. `None` removes it.
        role: Option<RoleLabel>,
    },
    /// Writes the annotation [`RESIZE`](crate::world::amounts::RESIZE) on a pod.
    RecordResize {
        /// The pod.
        pod: Target,
        /// The change of its CPU and memory.
        resize: Box<Resize>,
    },
    /// Sets or removes a pod's annotation [`MEMORY_LOWERED`](crate::world::amounts::MEMORY_LOWERED).
    MarkMemoryLowered {
        /// The pod.
        pod: Target,
        /// Whether it gets the annotation.
        lowered: bool,
    },
    /// Gives a container of a running pod other CPU and memory.
    ResizePod {
        /// The pod.
        pod: Target,
        /// The container's name.
        container: String,
        /// What it gets.
        resources: Amounts,
    },
    /// Asks for a pod's end, within the budgets that users set.
    Evict(Target),
    /// Changes the image of the pilot in a pod, which goes on.
    GiveImage {
        /// Which pod.
        pod: Target,
        /// Which image.
        image: GivenImage,
        /// Its pilot is a native sidecar.
        native: bool,
    },
    /// Tells people in the cluster's document how it stands.
    Tell(Kept, Target, Box<DocumentStatus>),
    /// Tells people how a pilot is, in its own object.
    TellPilot {
        /// The object as it was read; none where it is to be made.
        read: Option<Target>,
        /// Whose.
        name: PilotName,
        /// Its pod.
        pod: Uid,
        /// What.
        status: Box<PilotStatus>,
    },
    /// Sends a command to a pilot.
    Command {
        /// To whom.
        to: PilotName,
        /// Which life of the pod.
        pod: Uid,
        /// Of which operation.
        operation: OperationId,
        /// What.
        kind: CommandKind,
    },
}

impl Action {
    /// Whether it only tells people something: whatever else there is to do comes before.
    pub fn only_tells(&self) -> bool {
        match self {
            Self::Tell(..) | Self::TellPilot { .. } => true,
            Self::CreateRecord(_)
            | Self::WriteRecord(..)
            | Self::StampSet(_)
            | Self::Scale(..)
            | Self::Make(..)
            | Self::Correct(..)
            | Self::MarkClaim(..)
            | Self::StampPod(_)
            | Self::LabelPod { .. }
            | Self::RecordResize { .. }
            | Self::MarkMemoryLowered { .. }
            | Self::ResizePod { .. }
            | Self::Evict(_)
            | Self::GiveImage { .. }
            | Self::Command { .. } => false,
        }
    }
}

/// What a claim says of the data it holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimMarks {
    /// The cluster.
    pub cluster: ClusterId,
    /// The identity; none where the claim was made empty again.
    pub identity: Option<DatabaseIdentity>,
    /// That identity is retired.
    pub retired: bool,
}

/// The outcome that a reason describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The pilot takes an action.
    Act,
    /// An action is waiting for a precondition.
    Wait,
    /// A requested change is refused.
    Refuse,
    /// An action has completed.
    Done,
}

impl Verdict {
    /// What follows the subject in a sentence.
    pub fn word(self) -> &'static str {
        match self {
            Self::Act => "acts",
            Self::Wait => "waits",
            Self::Refuse => "refuses",
            Self::Done => "done",
        }
    }
}

/// Why an action is taken, is waiting or is refused.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub struct Reason {
    /// The outcome.
    pub verdict: Verdict,
    /// The name of the pod, StatefulSet, cluster or other object concerned.
    pub subject: String,
    /// The rule that applies.
    pub rule: Rule,
    /// A message for people. Its wording may change between releases.
    pub fact: String,
}

/// Why a new coordinator waits.
pub(crate) const AN_ORDER_MAY_RUN: &str =
    "waiting one Lease duration for the previous coordinator's commands to expire";

/// What a decision comes to.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Plan {
    /// The one thing to do now, if any.
    pub act: Option<Action>,
    /// Why, and why nothing else.
    pub reasons: Vec<Reason>,
    /// The operation under way, for people.
    pub operation: Option<OperationReport>,
    /// Something waits that has its turn before what else could be begun.
    pub(crate) holds_others_up: bool,
    /// Why an operation that could otherwise be opened waits for the topology lock.
    pub(crate) lock_wait: Option<LockWait>,
}

/// Why an operation waits for the topology lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LockWait {
    /// A claim is being made, or will be shortly.
    Claiming,
    /// Another datacenter has a claim, or ours is overdue. Ours is kept.
    Contested,
    /// No claim can be made.
    Blocked,
}

impl Plan {
    pub(crate) fn note(&mut self, verdict: Verdict, subject: impl ToString, rule: Rule, fact: impl Into<String>) {
        self.reasons.push(Reason { verdict, subject: subject.to_string(), rule, fact: fact.into() });
    }

    pub(crate) fn wait(mut self, subject: impl ToString, rule: Rule, fact: impl Into<String>) -> Self {
        self.note(Verdict::Wait, subject, rule, fact);
        self.holds_others_up = true;
        self
    }

    /// Waits as everybody does who coordinates after another, before anything that destroys or changes membership.
    pub(crate) fn wait_one_old_lease(self, subject: impl ToString) -> Self {
        self.wait(subject, Rule::OneOldLease, AN_ORDER_MAY_RUN)
    }

    /// Sends a command to the pilot that made this report.
    pub(crate) fn order(
        self,
        (name, report): (&PilotName, &Report),
        operation: &OperationId,
        kind: CommandKind,
        rule: Rule,
        fact: impl Into<String>,
    ) -> Self {
        let act =
            Action::Command { to: name.clone(), pod: report.about.pod.clone(), operation: operation.clone(), kind };
        self.act(act, name, rule, fact)
    }

    pub(crate) fn act(mut self, act: Action, subject: impl ToString, rule: Rule, fact: impl Into<String>) -> Self {
        self.note(Verdict::Act, subject, rule, fact);
        self.act = Some(act);
        self
    }

    /// Drops the reason of a write of the cluster state that is mere bookkeeping, so that it posts no Event.
    pub(crate) fn without_event(mut self) -> Self {
        debug_assert!(
            matches!(self.act, Some(Action::WriteRecord(..))),
            "a preview needs the reason of any other action"
        );
        self.reasons.pop();
        self
    }
}

/// A plan, or the news that another coordinates.
pub type Decision = Result<Plan, Outranked>;
