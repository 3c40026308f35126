//! The binary log, as a source for the log archive, and its purge.
//!
//! The archive's history is the group's lineage, and it has one entry for each [`position`]. So any member that becomes the
//! primary continues the archive, although its files differ from those of the others in names, order and bytes.

mod binlog;
mod cursor;
mod drops;
mod entry;
mod event;
mod heartbeat;
mod position;
mod purge;
mod query;
mod relay;
mod schedule;
mod server;
mod source;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod unreplayable;
mod watch;
mod words;

pub(crate) use drops::BinlogScanner;
pub(crate) use heartbeat::seal;
pub(crate) use purge::purge;
pub(crate) use relay::{Relay, download, write_relay};
pub(crate) use source::Source;
pub(crate) use watch::{Watch, last_position};

use driver_core::backup::Result;
use driver_core::backup::log::{Base, Point};
use position::Positions;
use protocol::backup::Failure;
use steps::database::mysql::group::GroupName;
use steps::database::mysql::gtid::GtidSet;

/// Where the log continues after a backup that has at least the `executed` GTIDs, and no write later than `time`.
///
/// `None` for a server that is in no group, whose log is not archived.
pub(crate) fn base(group_name: &str, executed: &str, time: u64) -> Result<Option<Base>> {
    let Ok(group) = group_name.parse::<GroupName>() else { return Ok(None) };
    let executed: GtidSet = executed.parse().map_err(Failure::transient)?;
    let position = settled_position(group, &executed);
    Ok(Some(Base::new(group.lineage().to_string(), Point::new(position, 0, time))))
}

/// The position up to which a server with these GTIDs has the archive of this group's lineage.
pub(crate) fn settled_position(group: GroupName, executed: &GtidSet) -> u64 {
    Positions::new(group.lineage(), executed).settled()
}
