//! What a pilot asks of the Kubernetes API, and what it may hear.

use bootstrap::owned::racks::Sets;
use bootstrap::rights::Access;
use policies::plan::ClaimMarks;
use policies::world::amounts::Amounts;
use policies::world::{
    ClaimFacts, DocumentFacts, DocumentStatus, Finding, GivenImage, Kept, ObjectRead, Owned, PilotObject, PilotStatus,
    PodFacts, Question, RecordFacts, ResourceVersion, SetFacts, Size, Target, Template,
};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, PilotId, PilotName, Uid};
use protocol::primary::RoleLabel;
use protocol::record::ClusterState;
use protocol::time::Millis;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a call may take, unless it is for the Lease. An admission webhook may take 30 s, and the API server itself
/// ends a write after 34 s.
pub const TIMEOUT: Duration = Duration::from_secs(35);

/// What a Lease says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseContent {
    /// Who holds it; nobody after a release.
    pub holder: Option<PilotId>,
    /// At which epoch it was taken.
    pub epoch: Epoch,
    /// The cluster, once formed.
    pub cluster: Option<ClusterId>,
    /// How long it holds without renewal.
    pub duration: Millis,
    /// How often it changed hands, for people: not an epoch.
    pub transitions: u32,
}

/// A Lease as read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseFacts {
    /// Its uid.
    pub uid: Uid,
    /// The version read.
    pub version: ResourceVersion,
    /// What it says.
    pub content: LeaseContent,
}

/// One call. Every write but an event carries what it was decided on: a uid and a version, or "must not exist".
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Reads the Lease.
    GetLease,
    /// Makes the Lease where there is none.
    CreateLease(LeaseContent),
    /// Takes, renews or releases the Lease as it was read.
    ReplaceLease {
        /// What was read.
        uid: Uid,
        /// What was read.
        version: ResourceVersion,
        /// What it shall say.
        content: LeaseContent,
    },
    /// Reads the record.
    GetRecord,
    /// Makes the record where there is none.
    CreateRecord(Box<ClusterState>),
    /// Replaces the record as it was read.
    ReplaceRecord(Target, Box<ClusterState>),
    /// Reads the first set.
    GetSet,
    /// Lists the sets of all racks.
    ListSets,
    /// Reads an owned object.
    GetOwned(Owned),
    /// Makes one where there is none.
    Make(Owned, Value),
    /// Corrects one as it was read, by this merge patch.
    Correct(Owned, Target, Value),
    /// Reads the template of a revision of the set.
    GetRevision(String),
    /// Writes the epoch on the set.
    StampSet(Target),
    /// Tells the set its size, and which one is wanted.
    Scale(Target, Size),
    /// Lists the pods of the set.
    ListPods,
    /// Lists the claims of the set.
    ListClaims,
    /// Writes on a claim.
    MarkClaim(Target, ClaimMarks),
    /// Writes the epoch on a pod.
    StampPod(Target),
    /// Changes the role label of a pod, and stamps it.
    LabelPod {
        /// Which pod.
        pod: Target,
        /// The new label. `None` removes it.
        label: Option<RoleLabel>,
    },
    /// Changes an annotation of a pod, and stamps it.
    AnnotatePod {
        /// Which pod.
        pod: Target,
        /// Which annotation.
        name: &'static str,
        /// The new value. `None` removes it.
        value: Option<String>,
    },
    /// Changes the CPU and memory of a container in place.
    ResizePod {
        /// Which pod.
        pod: Target,
        /// Which container.
        container: String,
        /// Its new requests and limits.
        resources: Amounts,
    },
    /// Asks for a pod's end within its budgets.
    EvictPod(Target),
    /// Changes the image of the pilot in a pod.
    GiveImage {
        /// Which pod.
        pod: Target,
        /// Which image.
        image: GivenImage,
        /// Its pilot is a native sidecar.
        native: bool,
    },
    /// Reads the pilot's own pod.
    GetOwnPod,
    /// Reads the pilot's own claim.
    GetOwnClaim,
    /// Reads the cluster's document.
    GetDocument(Kept),
    /// Writes the document's status.
    TellDocument(Kept, Target, Box<DocumentStatus>),
    /// Lists the objects of the set's pilots.
    ListPilots,
    /// Writes in the object of a pilot how it is.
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
    /// Reads something that belongs to no namespace.
    GetOutside(Question),
    /// Tells people something.
    PostEvent(EventContent),
}

/// Something for people to see under the set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventContent {
    /// One PascalCase word.
    pub reason: String,
    /// A sentence.
    pub note: String,
    /// It is a warning.
    pub warning: bool,
    /// Makes its name unique: epoch and number of the decision.
    pub unique: String,
    /// The set that it is about, once that was read: `kubectl describe` shows only what names it so.
    pub set: Option<Uid>,
}

impl Call {
    /// Which access it is: what the pilot's Role must allow for it.
    pub fn access(&self) -> Access {
        match self {
            Self::GetLease => Access::GetLease,
            Self::CreateLease(_) => Access::CreateLease,
            Self::ReplaceLease { .. } => Access::UpdateLease,
            Self::GetRecord => Access::GetRecord,
            Self::CreateRecord(_) => Access::CreateRecord,
            Self::ReplaceRecord(..) => Access::UpdateRecord,
            Self::GetSet | Self::GetOwned(Owned::Rack(_)) => Access::GetSet,
            Self::ListSets => Access::ListSets,
            Self::GetOwned(Owned::Service(_)) => Access::GetService,
            Self::GetOwned(Owned::Budget(_)) => Access::GetBudget,
            Self::Make(Owned::Rack(_), _) => Access::CreateRack,
            Self::Correct(Owned::Rack(_), ..) => Access::PatchRack,
            Self::Make(Owned::Service(_), _) => Access::CreateService,
            Self::Correct(Owned::Service(_), ..) => Access::PatchService,
            Self::Make(Owned::Budget(_), _) => Access::CreateBudget,
            Self::Correct(Owned::Budget(_), ..) => Access::PatchBudget,
            Self::GetRevision(_) => Access::GetRevision,
            Self::StampSet(_) | Self::Scale(..) => Access::PatchSet,
            Self::ListPods => Access::ListPods,
            Self::ListClaims => Access::ListClaims,
            Self::MarkClaim(..) | Self::Make(Owned::Claim(_), _) | Self::Correct(Owned::Claim(_), ..) => {
                Access::PatchClaim
            }
            Self::StampPod(_)
            | Self::LabelPod { .. }
            | Self::AnnotatePod { .. }
            | Self::ResizePod { .. }
            | Self::GiveImage { .. } => Access::PatchPod,
            Self::EvictPod(_) => Access::EvictPod,
            Self::GetOwnPod => Access::GetPod,
            Self::GetOwnClaim | Self::GetOwned(Owned::Claim(_)) => Access::GetClaim,
            Self::GetDocument(Kept::Object) => Access::GetDocument,
            Self::GetDocument(Kept::ConfigMap) => Access::GetDocumentMap,
            Self::TellDocument(Kept::Object, ..) => Access::TellDocument,
            Self::TellDocument(Kept::ConfigMap, ..) => Access::TellDocumentMap,
            Self::ListPilots => Access::ListPilots,
            Self::TellPilot { read: None, .. } => Access::CreatePilot,
            Self::TellPilot { read: Some(_), .. } => Access::PatchPilot,
            Self::GetOutside(Question::Volume(_)) => Access::GetVolume,
            Self::GetOutside(Question::Node(_)) => Access::GetNode,
            Self::PostEvent(_) => Access::CreateEvent,
        }
    }

    /// The object version that a write is conditional on. `None` for reads, creations and Lease writes.
    pub fn target(&self) -> Option<&Target> {
        match self {
            Self::ReplaceRecord(target, _)
            | Self::Correct(_, target, _)
            | Self::StampSet(target)
            | Self::Scale(target, _)
            | Self::MarkClaim(target, _)
            | Self::StampPod(target)
            | Self::LabelPod { pod: target, .. }
            | Self::AnnotatePod { pod: target, .. }
            | Self::ResizePod { pod: target, .. }
            | Self::EvictPod(target)
            | Self::GiveImage { pod: target, .. }
            | Self::TellDocument(_, target, _) => Some(target),
            Self::TellPilot { read, .. } => read.as_ref(),
            Self::GetLease
            | Self::CreateLease(_)
            | Self::ReplaceLease { .. }
            | Self::GetRecord
            | Self::CreateRecord(_)
            | Self::GetSet
            | Self::ListSets
            | Self::GetOwned(_)
            | Self::Make(..)
            | Self::GetRevision(_)
            | Self::ListPods
            | Self::ListClaims
            | Self::GetOwnPod
            | Self::GetOwnClaim
            | Self::GetDocument(_)
            | Self::ListPilots
            | Self::GetOutside(_)
            | Self::PostEvent(_) => None,
        }
    }

    /// The pod that it stamps, labels, annotates or resizes.
    pub fn stamped_pod(&self) -> Option<&Target> {
        let (Self::StampPod(pod)
        | Self::LabelPod { pod, .. }
        | Self::AnnotatePod { pod, .. }
        | Self::ResizePod { pod, .. }) = self
        else {
            return None;
        };
        Some(pod)
    }

    /// Whether it changes anything that others depend on.
    pub fn is_write(&self) -> bool {
        let creates = matches!(
            self,
            Self::CreateLease(_)
                | Self::CreateRecord(_)
                | Self::Make(..)
                | Self::TellPilot { read: None, .. }
                | Self::PostEvent(_)
        );
        creates || self.target().is_some() || matches!(self, Self::ReplaceLease { .. })
    }

    /// Whether its answer is a list of objects.
    pub fn is_list(&self) -> bool {
        matches!(self, Self::ListSets | Self::ListPods | Self::ListClaims | Self::ListPilots)
    }
}

/// What a call came to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The Lease; none where the API says that there is none.
    Lease(Option<LeaseFacts>),
    /// The record, likewise.
    Record(Option<Box<RecordFacts>>),
    /// The set, likewise.
    Set(Option<SetFacts>),
    /// The sets of all racks, and the version of the list.
    Sets(Arc<Sets>, ResourceVersion),
    /// An owned object, also as it is written; none where the API says that there is none.
    Owned(Option<(ObjectRead, Value)>),
    /// The template of a revision, likewise.
    Revision(Option<Template>),
    /// The pods of the set, and the version of the list: what was deleted since is in none of a lower one.
    Pods(BTreeMap<PilotName, PodFacts>, ResourceVersion),
    /// The claims that can be those of its sets by their names, by the pod they belong to.
    Claims(BTreeMap<PilotName, ClaimFacts>, ResourceVersion),
    /// The own pod; its grace period if it is ending.
    OwnPod(Option<OwnPod>),
    /// The own claim.
    OwnClaim(Option<ClaimFacts>),
    /// The cluster's document; none where there is none, or no such kind.
    Document(Option<Box<DocumentFacts>>),
    /// The objects of the set's pilots; none where there is no such kind.
    Pilots(Option<BTreeMap<PilotName, PilotObject>>),
    /// What belongs to no namespace.
    Outside(Finding),
    /// The write was done.
    Written,
}

/// The pilot's own pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnPod {
    /// Its uid.
    pub uid: Uid,
    /// The version read.
    pub version: ResourceVersion,
    /// It has been told to end, and gets so long for it.
    pub grace: Option<Millis>,
}

/// How a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The object is not as it was read (409, or 422 of a failed test): nothing was changed.
    #[error("the object changed after it was read: {0}")]
    Conflict(String),
    /// The API said no: nothing was changed.
    #[error("the Kubernetes API refused with {status}: {message}")]
    Refused {
        /// The HTTP status.
        status: u16,
        /// What it said.
        message: String,
    },
    /// Nobody knows whether it was done: never sent again, but read and compared.
    #[error("Kubernetes API request failed, outcome unknown: {0}")]
    Ambiguous(String),
    /// The answer cannot be understood.
    #[error("unusable response from the Kubernetes API: {0}")]
    Unreadable(String),
}
