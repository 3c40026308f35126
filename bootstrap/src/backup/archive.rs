//! `follow.archive`: the destination that a standby reads. The comments on the fields are the reference that people read.

use super::Backup;
use super::source::FOLLOW;
use crate::constraint::Check;
use crate::manifest::digest::digest;
use crate::manifest::tree::{Map, map};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

/// The pod annotation with a digest of [`SourceArchive`]. A change to the pilot container alone would restart no pod.
pub(crate) const DIGEST: &str = "pilotmesh.io/follow";
pub(crate) const CLUSTER: &str = "^[a-z]([-a-z0-9]{0,61}[a-z0-9])?(/[-a-z0-9]{1,64})?$";
pub(crate) const DELAY: &str = "^[0-9]{1,4}[smhd]$";

/// Another cluster's backups and log archive.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct SourceArchive {
    /// The source's name. If several clusters in the destination have had it, use `NAME/CLUSTER-ID`.
    #[schemars(regex(pattern = CLUSTER))]
    #[schemars(extend("x-check" = Check::Pattern("be NAME or NAME/CLUSTER-ID", "for example, orders")))]
    #[schemars(extend("x-missing" = "name the cluster to follow"))]
    pub cluster: String,
    /// How far the copies stay behind, in whole seconds, minutes, hours or days, such as `90m`. Default: no delay.
    #[schemars(regex(pattern = DELAY))]
    #[schemars(extend("x-check" = Check::Pattern("be up to 9999 whole seconds, minutes, hours or days", "for example, 90m")))]
    pub delay: Option<String>,
    /// Where they are stored.
    #[serde(flatten)]
    pub storage: Backup,
}

impl SourceArchive {
    /// The value of the annotation [`DIGEST`].
    pub(crate) fn digest(&self) -> String {
        let fields = self.storage.fields().with("cluster", Some(&self.cluster)).with("delay", self.delay.as_ref());
        digest(&json!(fields))
    }

    /// Adds the variables and the read-only mounts to the pilot container.
    pub(crate) fn add_to_pilot(&self, pilot: &mut Map) {
        for (name, value) in
            [("PILOT_FOLLOW_CLUSTER", Some(&self.cluster)), ("PILOT_FOLLOW_DELAY", self.delay.as_ref())]
        {
            pilot.append("env", value.map(|value| map! { "name": name, "value": value }));
        }
        FOLLOW.add_to_pilot(&self.storage, pilot);
    }

    /// The pod's additional volumes.
    pub(crate) fn volumes(&self) -> Vec<Map> {
        FOLLOW.volumes(&self.storage)
    }
}

/// Adds the CEL rules to the CRD's schema of `spec`, if it has `follow`.
pub(super) fn add_validations(spec: &mut Value) {
    let Some(follow) = spec.pointer_mut("/properties/follow") else { return };
    follow["x-kubernetes-validations"] = json!([{
        "rule": "has(self.server) != has(self.archive)",
        "message": "follow must have either server or archive",
    }]);
    if let Some(rules) = spec["x-kubernetes-validations"].as_array_mut() {
        rules.push(json!({
            "rule": "!has(self.follow) || !has(self.follow.archive) || has(self.backup) && !has(self.restoreFrom)",
            "message": "follow.archive needs backup.destination, and cannot be combined with restoreFrom",
        }));
    }
}
