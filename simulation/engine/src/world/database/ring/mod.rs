//! A model of a Cassandra-like database: a ring that every process knows by gossip of its own, joins and leaves that
//! take time and can be cut off, and an identity that lives on the volume.

mod datacenters;
mod jobs;
mod model;
mod process;
mod repairs;
mod rows;
mod stale;
mod turn;

pub use datacenters::{RingAction, RingLayout};
pub(super) use model::MODEL;

/// What the model remembers besides its processes and volumes.
#[derive(Clone, Default)]
pub(crate) struct State {
    deletes: stale::Deletes,
    /// Present if the cluster is one datacenter of a larger ring.
    site: Option<datacenters::Site>,
}
