//! The number that orders coordinators for good.

use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The number of a coordinator's term, attached to every write and command. Zero means that there has been no
/// coordinator yet.
///
/// A new coordinator takes the highest epoch that it can find, plus one. After that, pilots reject commands and vote
/// requests of lower epochs.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema, Display,
)]
#[serde(transparent)]
pub struct Epoch(pub u64);

impl Epoch {
    /// Before the first coordinator.
    pub const NONE: Self = Self(0);

    /// The epoch after this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}
