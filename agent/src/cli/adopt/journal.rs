//! The approved steps of an adoption or of its undo, and how many are done.
//!
//! It is stored in a Secret, because a workload's manifest may hold passwords. Later releases must keep reading it.

use super::object::{CLAIM, Key, SECRET, SET, VOLUME, entry, has_pilots, text};
use super::running;
use crate::cli::cluster::objects::name_of;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fmt;

const ENTRY: &str = "journal-1.json";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Journal {
    /// The workload before the adoption.
    pub(super) original: Value,
    /// The database's container.
    pub(super) container: String,
    /// Present if a single server is stopped, and absent if members restart in turn.
    pub(super) single: Option<SingleServer>,
    /// What the user's repository should hold.
    pub(super) manifests: Vec<Value>,
    pub(super) is_undo: bool,
    pub(super) steps: Vec<Step>,
    pub(super) done: usize,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct SingleServer {
    /// Its PVC before the adoption.
    pub(super) original_claim: Value,
    /// The name of its PVC in the StatefulSet.
    pub(super) claim: String,
    /// The reclaim policy that its volume had, if that moves to another PVC.
    pub(super) reclaim_policy: Option<String>,
    /// The pod that takes the pilots' changes off the volume.
    pub(super) release: Option<Value>,
}

/// A state to reach. Each can be resumed after any of its writes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Step {
    Create(Vec<Value>),
    Delete(Vec<Key>),
    /// A merge patch. An undo applies `reverse`.
    Patch {
        key: Key,
        patch: Value,
        reverse: Value,
        purpose: String,
    },
    /// The Job runs the pilot image, so a wrong image is found while the server still runs.
    CreateKey {
        job: Value,
        secret: String,
    },
    StopOriginal,
    StopPilots,
    /// Binds the volume that `to` names to that PVC, and deletes the PVC `from`.
    Rebind {
        from: String,
        to: Value,
    },
    /// Gives the name of a deleted PVC to a placeholder.
    Reserve {
        claim: String,
    },
    RestorePolicy {
        volume: String,
        claim: String,
        policy: String,
    },
    /// Runs a pod to completion on the stopped server's volume.
    Run {
        pod: Value,
        claim: String,
        purpose: String,
    },
    Start {
        workload: Value,
        claim: String,
    },
    /// Replaces a StatefulSet, and keeps its pods.
    Replace(Value),
    Restart {
        with_pilots: bool,
    },
    AwaitAdoption,
    AwaitPrimary,
    AwaitOriginal,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "Secret {0} holds no adoption that this release can read: use the `pilot` that wrote it, or rename it if it \
     is your own"
)]
pub(super) struct Unreadable(String);

/// The name of the journal's Secret, and of the pod that works on the volume.
pub(super) fn name_for(workload: &str) -> String {
    format!("{workload}-adoption")
}

impl Journal {
    pub(super) fn name(&self) -> &str {
        name_of(&self.original)
    }

    pub(super) fn key(&self) -> Key {
        Key::new(SECRET, &name_for(self.name()))
    }

    pub(super) fn remaining(&self) -> &[Step] {
        self.steps.get(self.done..).unwrap_or_default()
    }

    pub(super) fn read(secret: &Value) -> Result<Self, Unreadable> {
        let bytes = entry(secret, ENTRY);
        serde_json::from_slice(&bytes).map_err(|_| Unreadable(name_of(secret).to_owned()))
    }

    pub(super) fn to_secret(&self) -> Value {
        json!({
            "apiVersion": "v1",
            "kind": SECRET,
            "metadata": { "name": self.key().name },
            "data": { ENTRY: STANDARD.encode(json!(self).to_string()) },
        })
    }

    /// What the next decision needs, besides the pods.
    pub(super) fn inputs(&self) -> Vec<Key> {
        let mut keys = vec![Key::of(&self.original), Key::new(SET, self.name())];
        keys.extend(self.remaining().first().map(Step::objects).unwrap_or_default());
        keys.extend(running::inputs(self.name()));
        keys
    }
}

impl Step {
    fn objects(&self) -> Vec<Key> {
        match self {
            Self::Create(objects) => objects.iter().map(Key::of).collect(),
            Self::Delete(keys) => keys.clone(),
            Self::Patch { key, .. } => vec![key.clone()],
            Self::CreateKey { job, secret } => vec![Key::of(job), Key::new(SECRET, secret)],
            Self::Rebind { from, to } => {
                vec![Key::new(CLAIM, from), Key::of(to), Key::new(VOLUME, text(&to["spec"]["volumeName"]))]
            }
            Self::RestorePolicy { volume, claim, .. } => vec![Key::new(CLAIM, claim), Key::new(VOLUME, volume)],
            Self::Reserve { claim } | Self::Run { claim, .. } | Self::Start { claim, .. } => {
                vec![Key::new(CLAIM, claim)]
            }
            Self::StopOriginal
            | Self::StopPilots
            | Self::Replace(_)
            | Self::Restart { .. }
            | Self::AwaitAdoption
            | Self::AwaitPrimary
            | Self::AwaitOriginal => Vec::new(),
        }
    }

    /// The objects that the step must be able to create.
    pub(super) fn creations(&self) -> &[Value] {
        match self {
            Self::Create(objects) => objects,
            Self::CreateKey { job: object, .. }
            | Self::Rebind { to: object, .. }
            | Self::Run { pod: object, .. }
            | Self::Start { workload: object, .. }
            | Self::Replace(object) => std::slice::from_ref(object),
            Self::Delete(_)
            | Self::Patch { .. }
            | Self::StopOriginal
            | Self::StopPilots
            | Self::Reserve { .. }
            | Self::RestorePolicy { .. }
            | Self::Restart { .. }
            | Self::AwaitAdoption
            | Self::AwaitPrimary
            | Self::AwaitOriginal => &[],
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let objects = Vec::from_iter(self.objects().iter().map(Key::to_string)).join(", ");
        let pilots = |workload| if has_pilots(workload) { "with pilots" } else { "without pilots" };
        match self {
            Self::Create(_) => write!(f, "create {objects}"),
            Self::Delete(_) => write!(f, "delete {objects}"),
            Self::Patch { key, purpose, .. } => write!(f, "change {key}: {purpose}"),
            Self::CreateKey { secret, .. } => write!(f, "run the pilot image in a Job that creates Secret {secret}"),
            Self::StopOriginal => write!(f, "STOP THE SERVER: delete its workload, whose manifest is saved"),
            Self::StopPilots => write!(f, "STOP THE SERVER: delete the StatefulSet with pilots"),
            Self::Rebind { from, to } => {
                write!(f, "delete PVC {from}, and bind its retained volume to {}", Key::of(to))
            }
            Self::Reserve { claim } => {
                write!(f, "create PVC {claim} without a volume, so that the old manifests start no empty server")
            }
            Self::RestorePolicy { volume, policy, .. } => {
                write!(f, "set the reclaim policy of {VOLUME} {volume} back to {policy}")
            }
            Self::Run { pod, purpose, .. } => write!(f, "run {} to {purpose}", Key::of(pod)),
            Self::Start { workload, .. } => {
                write!(f, "start the server: create {} {}", Key::of(workload), pilots(workload))
            }
            Self::Replace(set) => write!(
                f,
                "replace {} with one {} and with the update strategy {}. Its pods keep running",
                Key::of(set),
                pilots(set),
                text(&set["spec"]["updateStrategy"]["type"])
            ),
            Self::Restart { .. } => write!(f, "RESTART THE PODS, one at a time"),
            Self::AwaitAdoption => write!(f, "wait until the pilots have adopted every member"),
            Self::AwaitPrimary => write!(f, "wait until the primary's pod has its label"),
            Self::AwaitOriginal => write!(f, "wait until the workload stays ready"),
        }
    }
}
