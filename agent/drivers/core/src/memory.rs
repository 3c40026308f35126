//! The memory of the container that this process runs in.

use std::fs;

/// The container's memory limit in bytes, if it has one.
pub fn memory_limit() -> Option<u64> {
    let paths = ["/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"];
    let limit: u64 = paths.iter().find_map(|path| fs::read_to_string(path).ok())?.trim().parse().ok()?;
    // Version 1 of cgroups has a huge number for "none".
    (limit < 1 << 60).then_some(limit)
}
