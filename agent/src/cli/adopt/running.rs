//! The work that an undo must not cut short.

use super::object::{CONFIG_MAP, Key, Objects, text};
use bootstrap::access::follow::follow_state_name;
use bootstrap::names;
use policies::assess::activity::{Activity, Conflict, Running};
use protocol::record::{ClusterState, entry};

/// Why the pilots cannot be removed now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Busy {
    #[error("the pilots cannot be removed, because {0}")]
    Running(Conflict),
    #[error("cannot tell what is running, because {0} is unreadable ({1}): use the pilots' version of `pilot`")]
    Unreadable(Key, String),
}

/// The ConfigMaps that [`admit_undo`] reads: the cluster state, and that of an import.
pub(super) fn inputs(cluster: &str) -> [Key; 2] {
    [names::record(cluster), follow_state_name(cluster)].map(|name| Key::new(CONFIG_MAP, &name))
}

/// The cluster state, or `None` if there is none that can be read. [`admit_undo`] refuses an unreadable one.
pub(super) fn cluster_state(cluster: &str, seen: &Objects) -> Option<ClusterState> {
    let stored = seen.get(CONFIG_MAP, &names::record(cluster))?;
    ClusterState::decode(text(&stored["data"][ClusterState::KEY])).ok()
}

pub(super) fn admit_undo(cluster: &str, seen: &Objects) -> Result<(), Busy> {
    let [state, import] = inputs(cluster);
    // Without a cluster state, the pilots have begun nothing.
    let Some(stored) = seen.find(&state) else { return Ok(()) };
    let record = ClusterState::decode(text(&stored["data"][ClusterState::KEY]))
        .map_err(|error| Busy::Unreadable(state.clone(), error.to_string()))?;
    entry::check(&record).map_err(|error| Busy::Unreadable(state.clone(), error.to_string()))?;
    // An import holds no claim while it cleans up its source, but it still needs its pilot.
    let is_importing = seen.find(&import).is_some_and(|stored| stored["data"]["active"] == "true");
    let running = Running::of(&record).with(is_importing.then_some(Activity::Import));
    running.admit(Activity::AdoptionUndo).map_err(Busy::Running)
}
