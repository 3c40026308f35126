//! What the pilots of an OpenSearch or Elasticsearch cluster report.

use crate::world::ObservedState;
use protocol::id::PilotName;
use protocol::report::Report;
use protocol::search::{Health, SearchReport, worst_health};

/// The reports of all reachable pilots.
pub(super) fn reports(world: &ObservedState) -> impl Iterator<Item = (&PilotName, &Report, &SearchReport)> {
    world.pilots.keys().filter_map(|name| Some((name, world.live_report(name)?, search_of(world, name)?)))
}

/// The report of this pilot, if it is reachable.
pub(super) fn search_of<'a>(world: &'a ObservedState, name: &PilotName) -> Option<&'a SearchReport> {
    world.live_report(name)?.database.search.as_deref()
}

/// An index that needs this pod's node to stay up.
pub(super) fn needed_by<'a>(world: &'a ObservedState, name: &PilotName) -> Option<&'a str> {
    search_of(world, name)?.needed_by.as_deref()
}

/// The worst health that any node reports. `None` if none has an elected cluster manager.
pub(super) fn health(world: &ObservedState) -> Option<&Health> {
    worst_health(reports(world).map(|(_, _, search)| search))
}
