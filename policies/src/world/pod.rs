//! What is known of a pod, and of the template that it was made from.

use super::ObjectRead;
use super::amounts::{Amounts, Container, Resize};
use protocol::id::Generation;
use protocol::primary::RoleLabel;
use std::collections::{BTreeMap, BTreeSet};

/// One pod of the set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodFacts {
    /// The object.
    pub object: ObjectRead,
    /// It has been told to end; that cannot be withdrawn.
    pub terminating: bool,
    /// The revision of the template that it was made from.
    pub revision: Option<String>,
    /// What it was made with.
    pub template: Template,
    /// The pilot's container, if it has one.
    pub sidecar: Option<SidecarFacts>,
    /// Not all of its containers have ever run: it is not scheduled, or an image cannot be had.
    pub pending: bool,
    /// None of its containers has ever been started, init containers and sidecars left aside: nothing was ever written
    /// from it.
    pub untouched: bool,
    /// Why it does not come up, as Kubernetes says: no node takes it, or a container cannot be made. None where nothing is wrong, or
    /// where it has only begun.
    pub stuck: Option<String>,
    /// Its condition `Ready`. `None` until the kubelet reports it: unknown is not the same as unready.
    pub ready: Option<bool>,
    /// Its role label.
    pub role: Option<RoleLabel>,
    /// The database's container. It has the default value if it cannot be resized in place.
    pub container: Container,
    /// The annotation [`RESIZE`](super::amounts::RESIZE).
    pub resize: Option<Resize>,
    /// Whether it has the annotation [`MEMORY_LOWERED`](super::amounts::MEMORY_LOWERED).
    pub memory_lowered: bool,
}

impl PodFacts {
    /// A pod of which nothing else is known.
    pub fn of(object: ObjectRead) -> Self {
        Self {
            object,
            terminating: false,
            revision: None,
            template: Template::default(),
            sidecar: None,
            pending: false,
            untouched: false,
            stuck: None,
            ready: None,
            role: None,
            container: Container::default(),
            resize: None,
            memory_lowered: false,
        }
    }

    /// Whether the kubelet reports it as not ready, so that it is in no Service.
    pub fn is_unready(&self) -> bool {
        self.ready == Some(false)
    }
}

/// The pilot's container in a pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SidecarFacts {
    /// The image it is to have.
    pub image: String,
    /// It stands among the init containers, as native sidecars do.
    pub native: bool,
    /// What a coordinator gave it last.
    pub given: Option<GivenImage>,
    /// Why it does not run, as its kubelet says; nothing where it runs, or where nothing is said.
    pub waits: Option<String>,
}

/// The image that a coordinator gave a pilot in place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GivenImage {
    /// Which.
    pub image: String,
    /// The life of the pilot that it was given to, as far as that was known: each later one has it.
    pub life: Generation,
}

/// What a restart can change of a pod: its containers but for the sidecars, each as one short digest, when a user last asked for a
/// restart, and everything else. A sidecar is not part of it: its image is changed in place.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Template {
    /// Digests of the containers by name.
    pub containers: BTreeMap<String, String>,
    /// The annotation that `kubectl rollout restart` writes.
    pub restarted: Option<String>,
    /// All else that it says, piece by piece: labels, annotations, volumes, where pods may run.
    pub pieces: BTreeSet<u64>,
    /// The database's CPU and memory, if they can change in place. Otherwise they are part of its container's digest.
    pub amounts: Option<Amounts>,
    /// The pilot's image, in the template of a revision. Admission may have renamed it in the pods.
    pub pilot: Option<String>,
}

impl Template {
    /// Whether a pod made with `made` differs from this. What somebody else put into the pod does not count.
    pub(super) fn differs_from(&self, made: &Self) -> bool {
        self.restarted != made.restarted
            || !self.pieces.is_subset(&made.pieces)
            || self.containers.iter().any(|(name, digest)| made.containers.get(name) != Some(digest))
    }

    /// Whether both say the same, apart from what changes in place.
    pub(super) fn equals_but_for_amounts(&self, other: &Self) -> bool {
        self.restarted == other.restarted && self.pieces == other.pieces && self.containers == other.containers
    }
}
