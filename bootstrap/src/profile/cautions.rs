//! The settings that may stop a server or exceed its pod. Whether they do depends on the image, the node or the load.

use super::rules::Harmful;
use serde::Serialize;

/// A database's reasons for a warning. Patterns must match the whole text.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Cautions {
    /// The names that get no warning if the catalog lacks them.
    pub(crate) unlisted: &'static str,
    /// The settings that work only with some images or nodes.
    pub(crate) risky: &'static [Harmful],
    /// The settings that name directories to write to, separated by colons.
    pub(crate) directories: &'static str,
    /// The settings that take a part of the pod's memory or volume.
    pub(crate) sizes: &'static [Size],
}

impl Cautions {
    /// No warnings.
    pub(crate) const NONE: Self = Self { unlisted: ".*", risky: &[], directories: "", sizes: &[] };
}

/// A row of [`Cautions::sizes`].
#[derive(Serialize)]
pub(crate) struct Size {
    pub(crate) names: &'static str,
    /// The bytes that a number without a unit counts.
    pub(crate) unit: u64,
    pub(crate) of: Capacity,
    /// The largest share that gets no warning.
    pub(crate) percent: u8,
}

/// What a pod has a fixed amount of.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Capacity {
    /// The database container's memory limit.
    Memory,
    /// The size of the data volume.
    Volume,
}
