//! What a pilot may do with the Kubernetes API: one list, from which the Role is made.
//!
//! The agent tells of each of its calls which of these accesses it is, by a match without a catch-all: a new call without
//! a rule does not compile, and its tests hold the request that is sent against the rule here.

use crate::api;
use crate::names;
use crate::profile::Profile;
use policies::world::Kept;
use strum::VariantArray;

/// One thing a pilot does with the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
pub enum Access {
    /// Looks at its own pod.
    GetPod,
    /// Looks at all pods of the namespace.
    ListPods,
    /// Writes the epoch on a pod before it is evicted, or gives its pilot another image.
    PatchPod,
    /// Asks for a pod's end.
    EvictPod,
    /// Reads the set.
    GetSet,
    /// Writes the epoch and the size on the set.
    PatchSet,
    /// Reads from which template a pod was made.
    GetRevision,
    /// Looks at its own claim.
    GetClaim,
    /// Looks at all claims of the namespace.
    ListClaims,
    /// Marks a claim with cluster and identity.
    PatchClaim,
    /// Reads the record.
    GetRecord,
    /// Replaces the record.
    UpdateRecord,
    /// Makes the record.
    CreateRecord,
    /// Reads the Lease.
    GetLease,
    /// Takes, renews or releases the Lease.
    UpdateLease,
    /// Makes the Lease.
    CreateLease,
    /// Posts an Event.
    CreateEvent,
    /// Reads the cluster's document.
    GetDocument,
    /// Writes the document's status.
    TellDocument,
    /// Looks at the objects of pilots in the namespace.
    ListPilots,
    /// Makes the object of a pilot.
    CreatePilot,
    /// Writes there how a pilot is.
    PatchPilot,
    /// Reads the cluster's document in its ConfigMap.
    GetDocumentMap,
    /// Writes the status there.
    TellDocumentMap,
    /// Reads a Service of the cluster.
    GetService,
    /// Corrects one.
    PatchService,
    /// Makes one that is missing.
    CreateService,
    /// Reads the disruption budget.
    GetBudget,
    /// Corrects it.
    PatchBudget,
    /// Makes it where it is missing.
    CreateBudget,
    /// Looks at all sets of the namespace.
    ListSets,
    /// Makes the set of a further rack.
    CreateRack,
    /// Writes its template, epoch and size.
    PatchRack,
    /// Reads on which node a volume is.
    GetVolume,
    /// Reads whether a node is out of service.
    GetNode,
}

impl Access {
    /// All of them, in the order of the Role.
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().expect("the same length");

    /// What it takes.
    pub fn right(self) -> Right {
        let (verb, rule) = match self {
            Self::GetPod => ("get", Rule::Pods),
            Self::ListPods => ("list", Rule::Pods),
            Self::PatchPod => ("patch", Rule::Pods),
            Self::EvictPod => ("create", Rule::Evictions),
            Self::GetSet => ("get", Rule::Set),
            Self::PatchSet => ("patch", Rule::Set),
            Self::GetRevision => ("get", Rule::Revisions),
            Self::GetClaim => ("get", Rule::Claims),
            Self::ListClaims => ("list", Rule::Claims),
            Self::PatchClaim => ("patch", Rule::Claims),
            Self::GetRecord => ("get", Rule::Record),
            Self::UpdateRecord => ("update", Rule::Record),
            Self::CreateRecord => ("create", Rule::NewRecord),
            Self::GetLease => ("get", Rule::Lease),
            Self::UpdateLease => ("update", Rule::Lease),
            Self::CreateLease => ("create", Rule::NewLease),
            Self::CreateEvent => ("create", Rule::Events),
            Self::GetDocument => ("get", Rule::Document),
            Self::TellDocument => ("patch", Rule::DocumentStatus),
            Self::ListPilots => ("list", Rule::Pilots),
            Self::CreatePilot => ("create", Rule::Pilots),
            Self::PatchPilot => ("patch", Rule::Pilots),
            Self::GetDocumentMap => ("get", Rule::DocumentMap),
            Self::TellDocumentMap => ("patch", Rule::DocumentMap),
            Self::GetService => ("get", Rule::Services),
            Self::PatchService => ("patch", Rule::Services),
            Self::CreateService => ("create", Rule::Services),
            Self::GetBudget => ("get", Rule::Budget),
            Self::PatchBudget => ("patch", Rule::Budget),
            Self::CreateBudget => ("create", Rule::Budget),
            Self::ListSets => ("list", Rule::Racks),
            Self::CreateRack => ("create", Rule::Racks),
            Self::PatchRack => ("patch", Rule::Racks),
            Self::GetVolume => ("get", Rule::Volumes),
            Self::GetNode => ("get", Rule::Nodes),
        };
        Right { verb, rule }
    }
}

/// A verb, and the rule of the Role that carries it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Right {
    /// The verb, as RBAC calls it.
    pub verb: &'static str,
    /// The rule.
    pub rule: Rule,
}

/// A rule of the Role: which objects, and for what.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// Pods.
    Pods,
    /// Evictions of pods.
    Evictions,
    /// The set.
    Set,
    /// The set's templates of before.
    Revisions,
    /// Claims.
    Claims,
    /// The record.
    Record,
    /// A record that is not there yet.
    NewRecord,
    /// The Lease.
    Lease,
    /// A Lease that is not there yet.
    NewLease,
    /// Events.
    Events,
    /// The cluster's document.
    Document,
    /// What the document tells.
    DocumentStatus,
    /// The objects of pilots.
    Pilots,
    /// The cluster's document and what it tells, in a ConfigMap.
    DocumentMap,
    /// The Services.
    Services,
    /// The disruption budget.
    Budget,
    /// The sets of further racks.
    Racks,
    /// Volumes, which belong to no namespace.
    Volumes,
    /// Nodes, likewise.
    Nodes,
}

impl Rule {
    /// The API group; empty for the core.
    pub fn group(self) -> &'static str {
        match self {
            Self::Pods
            | Self::Evictions
            | Self::Claims
            | Self::Record
            | Self::NewRecord
            | Self::DocumentMap
            | Self::Volumes
            | Self::Services
            | Self::Nodes => "",
            Self::Budget => "policy",
            Self::Set | Self::Racks | Self::Revisions => "apps",
            Self::Lease | Self::NewLease => "coordination.k8s.io",
            Self::Events => "events.k8s.io",
            Self::Document | Self::DocumentStatus | Self::Pilots => api::GROUP,
        }
    }

    /// The resource, with its subresource.
    pub fn resource(self, profile: &Profile) -> &'static str {
        match self {
            Self::Pods => "pods",
            Self::Evictions => "pods/eviction",
            Self::Set | Self::Racks => "statefulsets",
            Self::Services => "services",
            Self::Budget => "poddisruptionbudgets",
            Self::Revisions => "controllerrevisions",
            Self::Claims => "persistentvolumeclaims",
            Self::Record | Self::NewRecord | Self::DocumentMap => "configmaps",
            Self::Lease | Self::NewLease => "leases",
            Self::Events => "events",
            Self::Document => profile.plural,
            Self::Pilots => api::PILOTS,
            Self::DocumentStatus => profile.status_resource,
            Self::Volumes => "persistentvolumes",
            Self::Nodes => "nodes",
        }
    }

    /// The only objects it is about; none where Kubernetes cannot narrow it, or their names are not known beforehand.
    pub fn objects(self, set: &str) -> Vec<String> {
        match self {
            Self::Set | Self::Document | Self::DocumentStatus | Self::Budget => vec![set.to_owned()],
            Self::Services => vec![set.to_owned(), names::members(set)],
            Self::Record => vec![names::record(set)],
            Self::DocumentMap => vec![names::document(set)],
            Self::Lease => vec![names::lease(set)],
            Self::Pods
            | Self::Evictions
            | Self::Revisions
            | Self::Claims
            | Self::NewRecord
            | Self::NewLease
            | Self::Events
            | Self::Pilots
            | Self::Volumes
            | Self::Racks
            | Self::Nodes => Vec::new(),
        }
    }

    /// The feature that needs it: the comment above the rule.
    pub fn why(self, profile: &Profile) -> String {
        let Profile { kind, pool_noun: pool, .. } = profile;
        let why = match self {
            Self::Pods => {
                "List the cluster's pods, and read the pilot's own pod to see whether it is terminating. `patch` writes the\n\
                 coordinator's epoch to a pod before evicting it, and updates its pilot image. Pod names are not known in advance."
            }
            Self::Evictions => "Evict pods for rolling restarts, within the PodDisruptionBudget.",
            Self::Set => {
                "Read the replica count, and hold it up until decommissions finish. The coordinator's epoch on the StatefulSet\n\
                 fences writes from earlier coordinators."
            }
            Self::Revisions => {
                "Read the template that a pod was created from, so that changes by admission webhooks do not cause restarts."
            }
            Self::Claims => "Record the cluster ID and the host ID on each PVC. PVC names are not known in advance.",
            Self::Record => "Read and update the cluster state: the members and the operation in progress.",
            Self::NewRecord => "Create the cluster state ConfigMap. Kubernetes cannot restrict `create` to a name.",
            Self::Lease => "Elect the coordinator through its Lease.",
            Self::NewLease => "Create the Lease at the first election. Kubernetes cannot restrict `create` to a name.",
            Self::Events => "Report decisions as Events.",
            Self::Document => &format!("Read the desired member count from the {kind}."),
            Self::DocumentStatus => &format!("Write the {kind}'s status."),
            Self::Pilots => "Maintain a Pilot object for each pod, for `kubectl get pilots`.",
            Self::DocumentMap => {
                &format!("Read the desired member count from the {kind}'s ConfigMap, and write the status there.")
            }
            Self::Services => {
                "Keep the Services as rendered. A missing one is recreated by server-side apply, which RBAC can restrict to a name."
            }
            Self::Budget => {
                "Raise the PodDisruptionBudget while a member is retired. With a cluster resource, also keep it as rendered."
            }
            Self::Racks => &format!(
                "Create a StatefulSet for each additional {pool} and keep it in sync with the first. {} names are not known in advance.",
                capitalized(pool)
            ),
            Self::Volumes => {
                "Find the node that a member's volume is bound to, which is the only node the member can run on."
            }
            Self::Nodes => {
                "Check whether that node is tainted out-of-service. If so, deleting the member's PVC replaces it without manual approval."
            }
        };
        why.to_owned()
    }
}

fn capitalized(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(letters).collect()
}

/// The rules of the Role with their verbs, in order: each rule once, and only with verbs that an access needs. Those of a document
/// only where there is one, as it is kept, and those of racks only where it names some.
pub fn rules(document: Option<Kept>, racks: bool) -> Vec<(Rule, Vec<&'static str>)> {
    let mut rules: Vec<(Rule, Vec<&'static str>)> = Vec::new();
    let needed = |right: &Right| match right.rule {
        Rule::Document | Rule::DocumentStatus | Rule::Pilots => document == Some(Kept::Object),
        Rule::DocumentMap => document == Some(Kept::ConfigMap),
        Rule::Services => document.is_some(),
        Rule::Budget => document.is_some() || *right != Access::CreateBudget.right(),
        Rule::Racks => racks,
        Rule::Volumes | Rule::Nodes => false,
        Rule::Pods
        | Rule::Evictions
        | Rule::Set
        | Rule::Revisions
        | Rule::Claims
        | Rule::Record
        | Rule::NewRecord
        | Rule::Lease
        | Rule::NewLease
        | Rule::Events => true,
    };
    for Right { verb, rule } in Access::ALL.into_iter().map(Access::right).filter(needed) {
        match rules.iter_mut().find(|(known, _)| *known == rule) {
            Some((_, verbs)) => verbs.push(verb),
            None => rules.push((rule, vec![verb])),
        }
    }
    for (rule, verbs) in &mut rules {
        if matches!(rule, Rule::Set | Rule::Record | Rule::Document | Rule::DocumentMap) {
            verbs.insert(1, WATCH);
        }
    }
    rules
}

/// The one verb of the Role that is optional. Without it the coordinator polls.
pub const WATCH: &str = "watch";

/// The rules of a ClusterRole about what belongs to no namespace. Pilots do without it.
pub fn cluster_rules() -> [(Rule, &'static str); 2] {
    [Access::GetVolume, Access::GetNode].map(|access| (access.right().rule, access.right().verb))
}
