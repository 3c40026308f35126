//! Keeps a drill from filling the volume of the live data.

use crate::backup::{self, Result, disk_space};
use crate::headroom::disk_shortage;
use protocol::cause::no_room;
use std::path::Path;

const LEAST_FLOOR: u64 = 128 << 20;

/// The bytes that a drill leaves free: 5% of the volume.
fn floor(volume: &Path) -> Result<u64> {
    let (_, total) = disk_space(volume)?;
    Ok(LEAST_FLOOR.max(total / 20))
}

/// Fails unless a drill may write this many bytes.
pub fn require_space(volume: &Path, needed: u64) -> Result<()> {
    backup::require_space(volume, needed.saturating_add(floor(volume)?))
}

/// Stops `work` if the volume fills up.
pub async fn while_space_lasts<T>(volume: &Path, work: impl Future<Output = Result<T>>) -> Result<T> {
    let floor = floor(volume)?;
    tokio::select! {
        result = work => result,
        shortage = disk_shortage(volume, floor) => Err(no_room(shortage)),
    }
}
