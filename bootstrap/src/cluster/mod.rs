//! The cluster resource: its types, schemas and CRDs.

mod definition;
pub mod schema;

pub use crate::api::{API_VERSION, DOCUMENT, GROUP, PILOTS, SETTINGS, STATUS, STOPPED, TEXT};
pub use crate::database::input::Loaded;
pub use crate::resource::defaults::{Omissions, Omitted};
pub use crate::resource::spec::*;
pub use crate::resource::{
    Binding, Cluster, Features, ObjectMetadata, Pool, Quantity, Service, SharedSpec, pool_fields,
};
pub use definition::{all_definitions, digests, roles};
