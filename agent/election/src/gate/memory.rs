//! What the gate must not forget.

use crate::Term;
use serde::{Deserialize, Serialize};

/// The gate's state on the member's volume, outside the data directory.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Memory {
    /// Commands of lower terms are ignored.
    pub term: Term,
    /// The last term in which a promotion began.
    pub promoted: Term,
    /// False while the data directory is empty or partly rewound. No server starts on it then.
    pub intact: bool,
}

impl Memory {
    /// For the first member, whose initialized or adopted data is on `timeline`.
    pub fn founder(timeline: Term) -> Self {
        Self { term: timeline, promoted: timeline, intact: true }
    }

    /// For a member that has to clone.
    pub fn joiner() -> Self {
        Self { term: Term(0), promoted: Term(0), intact: false }
    }
}
