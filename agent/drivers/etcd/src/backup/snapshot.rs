//! Takes and uploads the snapshot.

use super::{REVISION_PREFIX, Task, api_failure};
use crate::gateway::{Gateway, refusal};
use crate::http::{unreachable, within};
use crate::probe::Probe;
use crate::{SNAPSHOT_FILE, hashes};
use base64::prelude::{BASE64_STANDARD, Engine};
use driver_core::backup::format::{Manifest, Member};
use driver_core::backup::{Repository, Result, io_failure};
use http_body_util::BodyExt;
use protocol::backup::{Failure, Summary};
use protocol::restore::with_notes;
use ring::digest::{Context, SHA256};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;
use steps::database::etcd::hashes::Comparison;

/// The workspace entry with the manifest.
const SAVED: &str = "manifest";
/// The longest pause in the stream, and the limit for a read.
const SILENCE: Duration = Duration::from_secs(30);
/// The longest line of the stream, in bytes. etcd sends 32 kB of data in each.
const LONGEST_LINE: usize = 4 << 20;
/// Room that the server must keep for its log while the snapshot is on its volume.
const RESERVE: u64 = 128 << 20;

pub(super) async fn take(task: &Task<'_>) -> Result<Summary> {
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
    let revision = within(SILENCE, gateway.catch_up()).await.map_err(api_failure)?.revision;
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
    Ok(with_notes(Summary::default(), warning))
}

/// Writes the stream to the workspace, and checks it against the hash that it ends with.
async fn save(task: &Task<'_>, gateway: &mut Gateway) -> Result<()> {
    let workspace = task.workspace();
    let path = workspace.0.join(SNAPSHOT_FILE);
    let mut file = workspace.volume().create(&path, 0o600).map_err(io_failure("create", &path))?;
    let mut stream = within(SILENCE, gateway.snapshot()).await.map_err(api_failure)?;
    let mut decoder = Decoder::new();
    loop {
        let next = async { stream.frame().await.transpose().map_err(unreachable) };
        let Some(frame) = within(SILENCE, next).await.map_err(api_failure)? else { break };
        let Ok(bytes) = frame.into_data() else { continue };
        let data = decoder.feed(&bytes)?;
        file.write_all(&data).map_err(io_failure("write", &path))?;
        task.meter.advance(data.len() as u64);
    }
    decoder.finish()?;
    file.sync_all().map_err(io_failure("write", &path))
}

/// Turns the gateway's lines into the bytes of the snapshot. The last line is the SHA-256 of those before it.
struct Decoder {
    line: Vec<u8>,
    hash: Context,
    /// The data of the latest line, which is hashed once another follows.
    latest: Vec<u8>,
}

#[derive(Deserialize)]
struct Line<'a> {
    #[serde(borrow)]
    result: Part<'a>,
}

#[derive(Deserialize)]
struct Part<'a> {
    #[serde(default)]
    blob: &'a str,
}

impl Decoder {
    fn new() -> Self {
        Self { line: Vec::new(), hash: Context::new(&SHA256), latest: Vec::new() }
    }

    /// The data of the lines that these bytes complete.
    fn feed(&mut self, bytes: &[u8]) -> Result<Vec<u8>> {
        let mut data = Vec::new();
        let mut rest = bytes;
        while !rest.is_empty() {
            std::io::BufRead::read_until(&mut rest, b'\n', &mut self.line).map_err(Failure::transient)?;
            if self.line.len() > LONGEST_LINE {
                return Err(Failure::transient("a part of the snapshot is too long"));
            }
            if self.line.ends_with(b"\n") {
                let line: Line<'_> =
                    serde_json::from_slice(&self.line).map_err(|_| api_failure(refusal(&self.line)))?;
                self.hash.update(&self.latest);
                self.latest = BASE64_STANDARD.decode(line.result.blob).map_err(Failure::transient)?;
                data.extend_from_slice(&self.latest);
                self.line.clear();
            }
        }
        Ok(data)
    }

    fn finish(self) -> Result<()> {
        if !self.line.is_empty() {
            return Err(api_failure(refusal(&self.line)));
        }
        if self.hash.finish().as_ref() != self.latest {
            return Err(Failure::transient("the snapshot was cut off, or does not match its hash"));
        }
        Ok(())
    }
}

pub(super) async fn upload(task: &Task<'_>, repository: &Repository) -> Result<()> {
    let workspace = task.workspace();
    let manifest: Manifest = workspace.require(SAVED)?;
    let sources = BTreeMap::from([(SNAPSHOT_FILE.to_owned(), workspace.0.join(SNAPSHOT_FILE))]);
    let home = task.home();
    repository.upload_from(Some(workspace.volume()), task.target(&home), manifest, &sources, task.meter).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(data: &[u8]) -> String {
        format!("{{\"result\":{{\"blob\":\"{}\"}}}}\n", BASE64_STANDARD.encode(data))
    }

    fn decode(stream: &str) -> Result<Vec<u8>> {
        let mut decoder = Decoder::new();
        let mut data = Vec::new();
        for bytes in stream.as_bytes().chunks(7) {
            data.extend(decoder.feed(bytes)?);
        }
        decoder.finish().map(|()| data)
    }

    #[test]
    fn snapshot_is_accepted_only_with_its_hash() {
        let hash = ring::digest::digest(&SHA256, b"onetwo");
        let whole = line(b"one") + &line(b"two") + &line(hash.as_ref());
        assert_eq!(decode(&whole).unwrap(), [b"onetwo", hash.as_ref()].concat());
        assert!(decode("").is_err());
        assert!(decode(&(line(b"one") + &line(b"two"))).is_err());
        assert!(decode(&(line(b"one") + &line(hash.as_ref()))).is_err());
        let refused = line(b"one") + "{\"error\":{\"message\":\"etcdserver: server stopped\"}}\n";
        assert!(decode(&refused).unwrap_err().message.contains("server stopped"));
    }
}
