//! Backups: one member's snapshot, which its pilot uploads. A restore stages it, and the coordinator reseeds the cluster from that.

mod drills;
mod offline;
mod restore;
mod snapshot;

pub(crate) use offline::Offline;

use crate::Etcd;
use driver_core::backup::format::{Marker, MemberSummary};
use driver_core::backup::{Result, single};
use protocol::backup::Failure;

/// The format has no field for a revision, so a member's `schemaVersion` is this text followed by it.
const REVISION_PREFIX: &str = "etcd-revision-";

/// What every step works with.
type Task<'a> = single::Task<'a, Etcd>;

/// The one member of an etcd backup.
struct Contents<'a> {
    host: &'a str,
    summary: &'a MemberSummary,
    /// The snapshot has this revision, or a later one.
    revision: u64,
}

impl<'a> Contents<'a> {
    fn of(marker: &'a Marker) -> Result<Self> {
        let contents = marker.members.first_key_value().and_then(|(host, summary)| {
            let revision = summary.member.schema_version.strip_prefix(REVISION_PREFIX)?.parse().ok()?;
            Some(Self { host, summary, revision })
        });
        contents.ok_or_else(|| Failure::permanent(format!("backup {} is not of etcd: name another", marker.name)))
    }
}
