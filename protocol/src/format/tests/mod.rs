//! The literals here are what released pilots have written. Never change one to fit the code.

mod backups;
mod commands;
mod notes;
mod state;

use crate::epoch::Epoch;
use crate::id::ClusterId;
use crate::record::ClusterState;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// Decodes the text, and checks that it is written back byte for byte.
#[track_caller]
fn round_trip<T: Serialize + DeserializeOwned>(stored: &str) -> T {
    let value = serde_json::from_str(stored).unwrap();
    assert_eq!(serde_json::to_string(&value).unwrap(), stored);
    value
}

/// A cluster whose next operation has the number 7.
fn state() -> ClusterState {
    ClusterState { next_operation: 7, ..ClusterState::of_members(ClusterId::new("c"), Epoch(1), BTreeMap::new()) }
}
