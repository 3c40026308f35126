//! The content of an output that is no part of the released API.

use crate::event::CallId;
use crate::kubernetes::call::Call;
use policies::plan::pod_patch::PodChange;
use protocol::time::Millis;

/// A [`Call::StampPod`] that also annotates or resizes the pod.
#[derive(Debug, Clone, PartialEq)]
pub struct PodWrite {
    /// The ID under which the result comes back.
    pub id: CallId,
    /// The write.
    pub call: Box<Call>,
    /// Its timeout.
    pub within: Millis,
    /// What is added to its request.
    pub change: PodChange,
}
