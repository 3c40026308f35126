//! Enforces a container's memory limit on each pilot, so that its page cache counts as it does in a pod.

use super::mesh::{BenchError, Mesh};
use crate::sandbox::cgroup::{Cgroup, Limit};
use crate::sandbox::process::agent_in;
use std::collections::btree_map::{BTreeMap, Entry};
use std::io;
use std::time::Duration;

/// A container that has been started again runs without its limit for at most this long.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Limits every pilot until this is dropped. It returns only if that fails, or if the kernel has killed a pilot.
pub(super) async fn enforce(mesh: &Mesh, mebibytes: u32) -> BenchError {
    let mut groups = BTreeMap::new();
    loop {
        match look(mesh, mebibytes, &mut groups) {
            Ok(0) => tokio::time::sleep(LOOK_EVERY).await,
            Ok(_) => return BenchError::Ended(format!("a pilot was killed at its limit of {mebibytes} MiB")),
            Err(source) => return BenchError::System { doing: "limit a pilot's memory with a cgroup", source },
        }
    }
}

/// Gives each new container a group, and returns the number of kills so far.
fn look(mesh: &Mesh, mebibytes: u32, groups: &mut BTreeMap<u32, Cgroup>) -> io::Result<u32> {
    for container in mesh.sandbox.pods().iter().filter_map(|pod| pod.processes.get("pilot").copied()) {
        if let Entry::Vacant(vacant) = groups.entry(container) {
            let group = vacant.insert(Cgroup::create(Limit::Mebibytes(mebibytes))?);
            group.add(container)?;
            group.add(agent_in(container))?;
        }
    }
    groups.values().map(Cgroup::kills).sum()
}
