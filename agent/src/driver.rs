//! The database drivers. The traits are in the crate `driver-core`, and each family has a crate in `agent/drivers`.

pub(crate) mod registry;
