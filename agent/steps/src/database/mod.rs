//! Membership procedures of databases that are changed through admin calls. Production drivers and the simulator run the same
//! functions.

pub(crate) mod embedded;
pub mod etcd;
pub mod mongodb;
pub mod mysql;
pub mod postgresql;
pub mod search;
pub mod topology_lock;
