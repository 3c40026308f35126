//! Takes and uploads the snapshot.

use super::{Contents, REVISION_PREFIX, Task};
use crate::gateway::Gateway;
use crate::http::within;
use crate::probe::Probe;
use crate::{Etcd, SNAPSHOT_FILE, hashes};
use driver_core::backup::format::{Manifest, Marker, Member};
use driver_core::backup::single::Snapshots;
use driver_core::backup::{Repository, Result, io_failure};
use driver_core::system::evict_from_cache;
use protocol::backup::{Failure, StepResult};
use ring::digest::{Context, SHA256};
use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;
use steps::database::etcd::hashes::Comparison;

/// The workspace entry with the manifest.
const SAVED: &str = "manifest";
/// The longest pause in the stream, and the limit for a read.
const SILENCE: Duration = Duration::from_secs(30);
/// The field of a message in the stream that has a part of the snapshot.
const BLOB: u64 = 3;
/// The kernel is asked to begin a flush after this many bytes, so that the last one has little to do.
const FLUSH_EVERY: u64 = 8 << 20;
/// Room that the server must keep for its log while the snapshot is on its volume.
const RESERVE: u64 = 128 << 20;

impl Snapshots for Etcd {
    async fn take(task: &Task<'_>) -> Result<StepResult> {
        let etcd = task.driver;
        let workspace = task.workspace();
        let Probe { seen, entries, metrics, cluster_version, is_corrupt } =
            etcd.probe_now(task.context.address).await.map_err(Failure::transient)?;
        if is_corrupt {
            return Err(Failure::permanent("etcd has raised its CORRUPT alarm: see the condition DataInconsistent"));
        }
        workspace.remove()?;
        workspace.require_space(seen.storage.size + RESERVE)?;
        let mut gateway = etcd.gateway(task.context.address);
        // A snapshot is local, so it has every acknowledged write only after this.
        let revision = within(SILENCE, gateway.catch_up()).await.map_err(Failure::transient)?.revision;
        task.meter.set(0, seen.storage.size);
        let (saved, comparison) = tokio::join!(save(task, &mut gateway), hashes::compare(&entries, &etcd.access));
        saved?;
        if matches!(&comparison, Comparison::Minority(names) if names.contains(&etcd.name)) {
            return Err(Failure::permanent(hashes::describe(&comparison).unwrap_or_default()));
        }
        let member = Member {
            pod: etcd.name.clone(),
            cluster_name: task.settings.cluster.clone(),
            version: metrics.version.unwrap_or_default(),
            compatibility_mode: cluster_version,
            schema_version: format!("{REVISION_PREFIX}{revision}"),
            ..Member::default()
        };
        workspace.save(SAVED, &Manifest { member, ..Manifest::default() })?;
        let warning =
            (comparison == Comparison::NoMajority).then(|| "the members' data differed when it was taken".to_owned());
        Ok(StepResult::of_notes(warning))
    }

    async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
        let workspace = task.workspace();
        let manifest: Manifest = workspace.require(SAVED)?;
        let sources = BTreeMap::from([(SNAPSHOT_FILE.to_owned(), workspace.0.join(SNAPSHOT_FILE))]);
        let home = task.home();
        repository.upload(workspace.volume(), task.target(&home), manifest, &sources, task.meter).await
    }

    fn require_own(marker: &Marker) -> Result<()> {
        Contents::of(marker).map(drop)
    }
}

/// Writes the stream to the workspace, and checks it against the hash that it ends with.
async fn save(task: &Task<'_>, gateway: &mut Gateway) -> Result<()> {
    let workspace = task.workspace();
    let path = workspace.0.join(SNAPSHOT_FILE);
    let mut file = workspace.volume().create(&path, 0o600).map_err(io_failure("create", &path))?;
    let mut stream = within(SILENCE, gateway.snapshot()).await.map_err(Failure::transient)?;
    let mut checksum = Checksum::new();
    let mut written = 0;
    let mut flushed = 0;
    while let Some(message) = within(SILENCE, stream.next()).await.map_err(Failure::transient)? {
        let data = message.bytes(BLOB).unwrap_or_default();
        checksum.add(data);
        file.write_all(data).map_err(io_failure("write", &path))?;
        task.meter.advance(data.len() as u64);
        written += data.len() as u64;
        if written - flushed >= FLUSH_EVERY {
            evict_from_cache(&file, flushed).map_err(|error| io_failure("write", &path)(error.into()))?;
            flushed = written;
        }
    }
    checksum.check()?;
    file.sync_all().map_err(io_failure("write", &path))
}

/// The last part of a snapshot is the SHA-256 of those before it.
struct Checksum {
    hash: Context,
    /// The latest part, which is hashed once another follows.
    latest: Vec<u8>,
}

impl Checksum {
    fn new() -> Self {
        Self { hash: Context::new(&SHA256), latest: Vec::new() }
    }

    fn add(&mut self, part: &[u8]) {
        self.hash.update(&self.latest);
        part.clone_into(&mut self.latest);
    }

    fn check(self) -> Result<()> {
        if self.hash.finish().as_ref() != self.latest {
            return Err(Failure::transient("the snapshot was cut off, or does not match its hash"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_accepted(parts: &[&[u8]]) -> bool {
        let mut checksum = Checksum::new();
        for part in parts {
            checksum.add(part);
        }
        checksum.check().is_ok()
    }

    #[test]
    fn snapshot_is_accepted_only_with_its_hash() {
        let hash = ring::digest::digest(&SHA256, b"onetwo");
        assert!(is_accepted(&[b"one", b"two", hash.as_ref()]));
        assert!(!is_accepted(&[]));
        assert!(!is_accepted(&[b"one", b"two"]));
        assert!(!is_accepted(&[b"one", hash.as_ref()]));
    }
}
