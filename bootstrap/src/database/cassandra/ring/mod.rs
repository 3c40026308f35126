//! The section `ring`, which makes a cluster one datacenter of several.

pub(super) mod inject;
pub(super) mod read;
pub(super) mod schema;
mod validate;

use crate::manifest::Map;
use crate::ring::Ring;

/// The datacenter of a cluster that pilots initialize, if it names none.
pub(super) const DEFAULT_DATACENTER: &str = "datacenter1";

/// The `ring` section of the driver's settings.
pub(super) fn driver_section(ring: &Ring) -> Map {
    let mut section = Map::default().with("cluster_name", ring.cluster_name.as_ref());
    section.append("seeds", &ring.seeds);
    section.append("datacenters", &ring.datacenters);
    section.append("excluded_keyspaces", &ring.excluded);
    section.with("seed_tls", ring.seed_tls)
}
