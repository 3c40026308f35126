//! The member count that a deployment tool declares in an annotation, so that it need not own `replicas`.

use super::ObservedState;

/// The request with that count. With it, the pilots also own the limit of the PodDisruptionBudget.
pub const MEMBERS: &str = "members";

impl ObservedState {
    /// The declared count, if it is valid. A cluster resource outranks it, also while that cannot be read.
    pub(crate) fn annotated_size(&self) -> Option<u32> {
        if self.has_resource() {
            return None;
        }
        self.set.requests.get(MEMBERS)?.parse().ok()
    }

    /// The same, or the size that a rule has chosen in its place.
    pub(super) fn annotated_size_after_rules(&self) -> Option<u32> {
        let declared = self.annotated_size()?;
        let scaled = self.set.automation.scaled.filter(|scaled| scaled.overrides(declared));
        Some(scaled.map_or(declared, |scaled| scaled.to))
    }

    /// Whether a cluster resource sets the size, even if it cannot be read now.
    pub(crate) fn has_resource(&self) -> bool {
        self.document.is_some() || self.set.document.is_some() || self.racks.are_in_use()
    }
}
