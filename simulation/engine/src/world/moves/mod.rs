//! Imports and sites, which move a database between clusters. The decisions are those of production.
//!
//! The other side is a model: a source server with a fence and a log, or an archive of which every member has a copy.

pub mod import;
mod judge;
mod site;

use protocol::id::Uid;
use protocol::standby::Site;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Default)]
pub(crate) struct Moves {
    /// Present once the cluster has `follow.server`.
    import: Option<import::ImportModel>,
    /// The site that each volume has stored. Present once the cluster has `follow.archive`.
    sites: Option<BTreeMap<Uid, Site>>,
}
