//! Gives our other crates the list of families, which is not part of the public API.

use super::DatabaseTraits;

/// The traits of every family.
pub static FAMILIES: [&DatabaseTraits; 6] = super::ALL;
