//! A model of a Cassandra-like database: a ring that every process knows by gossip of its own, joins and leaves that
//! take time and can be cut off, and an identity that lives on the volume.

mod datacenters;
mod jobs;
mod model;
mod process;
mod repairs;
mod rows;
mod spares;
mod stale;
mod turn;

pub use datacenters::{RingAction, RingLayout};
pub(super) use model::MODEL;

use protocol::id::{DatabaseIdentity, Uid};
use std::collections::BTreeMap;

/// What the model remembers besides its processes and volumes.
#[derive(Clone, Default)]
pub(crate) struct State {
    deletes: stale::Deletes,
    /// The members whose tokens a spare has taken or is taking over, with their PVCs.
    retired_while_down: BTreeMap<DatabaseIdentity, Uid>,
    /// Present if the cluster is one datacenter of a larger ring.
    site: Option<datacenters::Site>,
}
