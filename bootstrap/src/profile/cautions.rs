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
    /// The settings that name directories or files to write to, separated by colons or commas.
    pub(crate) directories: &'static str,
    /// The settings that take a part of the pod's memory or volume.
    pub(crate) sizes: &'static [Size],
    /// The names that the driver refuses for a declared user.
    pub(crate) reserved_users: &'static str,
    /// Whether a database can have only one owner.
    pub(crate) has_one_owner: bool,
    /// The limit that a pooler must stay within.
    pub(crate) connections: Option<Connections>,
    /// Whether the official image starts only as its own user.
    pub(crate) needs_image_user: bool,
}

impl Cautions {
    /// No warnings.
    pub(crate) const NONE: Self = Self {
        unlisted: ".*",
        risky: &[],
        directories: "",
        sizes: &[],
        reserved_users: "",
        has_one_owner: false,
        connections: None,
        needs_image_user: false,
    };
}

/// A server's limit of connections.
#[derive(Clone, Copy, Serialize)]
pub(crate) struct Connections {
    pub(crate) setting: &'static str,
    pub(crate) default: u64,
    /// How many of them applications must leave free.
    pub(crate) reserved: u64,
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
