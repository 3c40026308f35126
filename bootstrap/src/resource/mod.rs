//! Reads, validates and renders the fields that the cluster resources of all databases share.

pub(crate) mod access;
pub(crate) mod accounts;
pub mod check;
pub mod cpu_request;
pub(crate) mod customize;
pub(crate) mod defaults;
pub(crate) mod definition;
mod desired;
pub(crate) mod features;
pub(crate) mod fields;
mod follow;
mod follow_members;
pub(crate) mod foreign_fields;
mod generated;
pub(crate) mod guard;
pub(crate) mod normalize;
pub(crate) mod pool_pod;
pub(crate) mod pooler;
mod pooler_objects;
mod quantity;
pub(crate) mod read;
pub(crate) mod reader;
pub(crate) mod render;
pub(crate) mod secure;
pub(crate) mod shape;
pub(crate) mod spec;
mod traits;
pub(crate) mod transition;
pub(crate) mod validate;
pub(crate) mod voters;

pub(crate) use desired::{AWARENESS, DatabaseSpec};
pub use desired::{Cluster, Pool, SharedSpec, pool_fields};
pub use features::{Binding, Features, ObjectMetadata, Service};
pub use quantity::Quantity;
pub(crate) use spec::*;
pub(crate) use traits::{PoolsError, Resource};

use crate::manifest::digest::digest;
use crate::profile::Registry;
use policies::world::digests::Digests;
use serde_json::Value;

/// The digest of each field of a spec, without what the pilots follow by themselves: member counts and additional pools.
/// `followMembers` is left out too, because the chart does not store it.
pub(crate) fn digests(registry: &Registry, spec: &Value) -> Digests {
    let fields =
        spec.as_object().into_iter().flatten().filter(|(name, _)| *name != "members" && *name != "followMembers");
    let of = |(name, value): (&String, &Value)| {
        let first = value.get(0).filter(|_| registry.all.iter().any(|profile| profile.pools_field == name));
        let mut rendered = first.unwrap_or(value).clone();
        if let (Some(_), Some(pool)) = (first, rendered.as_object_mut()) {
            pool.remove("members");
        }
        (name.clone(), digest(&rendered))
    };
    Digests(fields.map(of).collect())
}

/// The CEL rule that an optional field is neither added, removed nor changed.
pub(crate) fn unchanged(field: &str) -> String {
    format!("has(self.{field}) == has(oldSelf.{field}) && (!has(self.{field}) || self.{field} == oldSelf.{field})")
}
