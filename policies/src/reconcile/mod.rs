//! Corrections that need no operation: replica counts, StatefulSets, pods, PVCs, the pilot image and status.

pub(crate) mod absence;
pub(crate) mod conditions;
pub(crate) mod datacenters;
pub(crate) mod diverged;
pub(crate) mod document;
pub(crate) mod drift;
pub(crate) mod expansion;
pub(crate) mod group_size;
mod health;
pub(crate) mod marks;
pub(crate) mod members;
pub(crate) mod memory;
pub(crate) mod pilots;
pub(crate) mod pods;
pub(crate) mod replicas;
pub(crate) mod resize;
pub(crate) mod restarted_pilot;
pub(crate) mod routing;
pub(crate) mod sets;
pub(crate) mod sidecar;
pub(crate) mod stale;
pub(crate) mod stop;
pub(crate) mod storage_mode;
pub(crate) mod stuck_scale_out;
pub(crate) mod upgrade_pause;
pub(crate) mod versions;
pub(crate) mod volumes;
