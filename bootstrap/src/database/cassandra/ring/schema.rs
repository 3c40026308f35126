//! The CEL rules for `spec.ring`.

use serde_json::{Value, json};

/// The CEL rules of `spec` that concern `ring`.
pub(crate) fn validations() -> [Value; 3] {
    let with_seeds = |rule: &str, message: &str| {
        let rule = format!("!has(self.ring) || !has(self.ring.seeds) || size(self.ring.seeds) == 0 || {rule}");
        json!({ "rule": rule, "message": message })
    };
    [
        with_seeds(
            "has(self.ring.clusterName) && has(self.ring.datacenters) && size(self.ring.datacenters) > 0",
            "ring.seeds needs ring.clusterName, and the seeds' datacenter in ring.datacenters",
        ),
        with_seeds(
            "!has(self.restoreFrom)",
            "ring.seeds cannot be combined with restoreFrom: a datacenter that joins gets its data from a rebuild",
        ),
        with_seeds(
            "!has(self.authentication) || has(self.authentication.superuser)",
            "ring.seeds needs authentication.superuser, with an existing superuser of the ring",
        ),
    ]
}
