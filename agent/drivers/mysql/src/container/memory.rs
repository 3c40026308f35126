//! Whether a private server fits into the container beside the live one. An overrun of the limit would kill both.

use super::TaskError;
use crate::backup::files::tablespace_bytes;
use crate::launch::Launch;
use driver_core::memory::memory_limit;
use protocol::cause::no_room;
use std::fs;
use std::time::Duration;
use tokio::time::sleep;

const MIB: u64 = 1 << 20;
/// What a private server with a full buffer pool takes, together with the task.
pub(super) const TO_RESTORE: u64 = 384 * MIB;
/// The same for one that only receives a clone.
pub(super) const TO_CLONE: u64 = 256 * MIB;
/// With less memory left, the private server is given up.
const LEAST_SPARE: u64 = 48 * MIB;
const CHECK_EVERY: Duration = Duration::from_millis(200);
const REMEDY: &str = "raise the memory limit, or lower `innodb_buffer_pool_size`";
const UNFILLED_POOL: &str = "SELECT GREATEST(0, CAST(@@innodb_buffer_pool_size AS SIGNED) - CAST(VARIABLE_VALUE AS SIGNED)) \
    FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Innodb_buffer_pool_bytes_data'";

/// Fails unless `needed` bytes stay free when the live server has cached its data, and the staged data of this kind.
pub(super) async fn require(launch: &Launch, kind: &str, needed: u64) -> Result<(), TaskError> {
    let Some(spare) = spare() else { return Ok(()) };
    let mut live = launch.access.local().await?;
    let unfilled = live.row(UNFILLED_POOL).await?.and_then(|row| row.number(0)).unwrap_or(0);
    live.close().await;
    let files = &launch.files;
    let mut data = 0;
    for directory in [files.data_dir.clone(), files.staging_dir(kind).join("data")] {
        data += tablespace_bytes(files, &directory).unwrap_or(unfilled);
    }
    check(spare.saturating_sub(unfilled.min(data)), needed)
}

/// Fails unless `needed` bytes are free beside a live server that has no clients.
pub(super) fn require_spare(needed: u64) -> Result<(), TaskError> {
    spare().map_or(Ok(()), |spare| check(spare, needed))
}

fn check(left: u64, needed: u64) -> Result<(), TaskError> {
    if left >= needed {
        return Ok(());
    }
    Err(TaskError::Backup(no_room(format!(
        "a second server needs {} MiB of memory in the database's container, but the running one leaves {} MiB: {REMEDY}",
        needed / MIB,
        left / MIB
    ))))
}

/// Completes when the container is about to run out of memory.
pub(super) async fn exhausted() -> TaskError {
    while spare().is_none_or(|spare| spare >= LEAST_SPARE) {
        sleep(CHECK_EVERY).await;
    }
    TaskError::Refused(format!(
        "the second server was stopped, because the container was running out of memory: {REMEDY}"
    ))
}

/// What the container may still take, if it has a limit.
fn spare() -> Option<u64> {
    let limit = memory_limit()?;
    let paths = ["/sys/fs/cgroup/memory.stat", "/sys/fs/cgroup/memory/memory.stat"];
    let statistics = paths.iter().find_map(|path| fs::read_to_string(path).ok())?;
    Some(limit.saturating_sub(unreclaimable(&statistics)))
}

/// The bytes in a `memory.stat` of either version of cgroups that the kernel cannot take back. That excludes the page cache.
fn unreclaimable(statistics: &str) -> u64 {
    let is_first_version = statistics.contains("total_rss ");
    let counted: &[&str] = if is_first_version {
        &["total_rss", "total_shmem"]
    } else {
        &["anon", "shmem", "slab_unreclaimable", "pagetables", "kernel_stack", "sock"]
    };
    let lines = statistics.lines().filter_map(|line| line.split_once(' '));
    lines.filter(|(name, _)| counted.contains(name)).filter_map(|(_, bytes)| bytes.parse::<u64>().ok()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_cache_does_not_count_as_used() {
        assert_eq!(unreclaimable("anon 700\nfile 9000\nshmem 20\npagetables 3\nanon_thp 500\n"), 723);
        assert_eq!(unreclaimable("cache 9000\nrss 700\nshmem 20\ntotal_rss 700\ntotal_shmem 20\n"), 720);
    }

    #[test]
    fn refusal_names_both_amounts() {
        assert!(check(TO_RESTORE, TO_RESTORE).is_ok());
        let refusal = check(100 * MIB, TO_RESTORE).unwrap_err().to_string();
        assert!(refusal.contains("needs 384 MiB") && refusal.contains("leaves 100 MiB"), "{refusal}");
    }
}
