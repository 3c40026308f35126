//! The JMX calls of a repair in a ring with other datacenters. `nodetool` repairs only one range with each JVM.

use super::error::JobError;
use super::segments::{Segment, Tokens};
use super::server::{Server, output, words};
use super::topology::{TokenRange, Topology};
use crate::calls;
use driver_core::volume::Volume;
use protocol::launcher::Program;
use std::net::IpAddr;
use std::time::Duration;

/// The first argument of a call that repairs ranges.
pub(super) const REPAIR_RANGES: &str = "repair-ranges";
/// The JVM receives every range of the ring with its replicas. It uses only as much of this as they need.
const HEAP_MEBIBYTES: u32 = 256;
/// Cassandra computes the replicas of every token of every datacenter.
const RING_TIMEOUT: Duration = Duration::from_secs(300);

/// A full repair of some ranges.
pub(crate) struct RangeRepair<'a> {
    pub(crate) keyspace: &'a str,
    /// Empty means all.
    pub(crate) tables: &'a [String],
    /// The replicas that take part, separated by commas. Empty means all.
    pub(crate) hosts: &'a str,
    /// Whether unfinished lightweight transactions are repaired too, as `nodetool repair` does.
    pub(crate) paxos: bool,
}

impl RangeRepair<'_> {
    /// The call for these ranges, each `START:END`.
    pub(crate) fn call(&self, ranges: &[String]) -> Vec<String> {
        let paxos = self.paxos.to_string();
        words([REPAIR_RANGES, self.keyspace, &self.tables.join(","), self.hosts, &paxos, &ranges.join(",")])
    }
}

/// Addresses, separated by commas.
pub(crate) fn host_list(addresses: impl Iterator<Item = IpAddr>) -> String {
    addresses.map(|address| address.to_string()).collect::<Vec<_>>().join(",")
}

impl Server<'_> {
    pub(super) fn java(&self, call: Vec<String>) -> Result<Program, JobError> {
        let folder = self.settings.config.join("java");
        calls::install(Volume::around(&folder, 2), &folder)
            .map_err(|source| JobError::InstallCalls { folder: folder.clone(), source })?;
        Ok(calls::program(self.settings, &folder, HEAP_MEBIBYTES, call))
    }

    /// Makes one call, and returns its output.
    pub(crate) async fn call(&self, call: Vec<String>, within: Duration) -> Result<String, JobError> {
        let program = self.java(call)?;
        let outcome = self.context.tools.run(&program, within).await?;
        output(outcome).map_err(JobError::Call)
    }

    /// All ranges of a keyspace, without the replicas in other datacenters. A range that has a single replica in the whole ring
    /// has none here. Adjacent ranges with the same replicas are merged.
    pub(crate) async fn local_ring(&self, topology: &Topology, keyspace: &str) -> Result<Vec<TokenRange>, JobError> {
        let foreign = host_list(topology.foreign().map(|(address, _, _)| *address));
        let page = |skipped: usize| {
            let call = words(["local-ring", keyspace, &foreign, &skipped.to_string(), &RANGES_PER_PAGE.to_string()]);
            self.call(call, RING_TIMEOUT)
        };
        read_pages(keyspace, page).await
    }
}

/// This member's share of these ranges from [`Server::local_ring`].
pub(crate) fn share(
    topology: &Topology,
    ranges: &[TokenRange],
    wanted: u64,
    halvings: u32,
) -> Result<Vec<Segment>, JobError> {
    Ok(Tokens::of(topology)?.share(ranges, wanted, halvings)?)
}

/// Ranges read by one command. The launcher returns at most 64 kB of a tool's output.
pub(super) const RANGES_PER_PAGE: usize = 200;

/// All ranges, from a tool that prints one page after skipping a number of them.
pub(super) async fn read_pages<F>(keyspace: &str, print: impl Fn(usize) -> F) -> Result<Vec<TokenRange>, JobError>
where
    F: Future<Output = Result<String, JobError>>,
{
    let mut ranges = Vec::new();
    loop {
        let output = print(ranges.len()).await?;
        let (total, page) = parse_page(&output, ranges.len())
            .ok_or_else(|| JobError::UnreadableRanges { keyspace: keyspace.to_owned() })?;
        ranges.extend(page);
        if ranges.len() == total {
            return Ok(ranges);
        }
    }
}

/// The number of all ranges, and those after the first `skipped`. `None` if any is missing: it would not be repaired.
pub(super) fn parse_page(output: &str, skipped: usize) -> Option<(usize, Vec<TokenRange>)> {
    let mut lines = output.lines();
    let total: usize = lines.next()?.trim().parse().ok()?;
    let page: Vec<TokenRange> = lines.map(parse_range).collect::<Option<_>>()?;
    (total > skipped && page.len() == RANGES_PER_PAGE.min(total - skipped)).then_some((total, page))
}

pub(super) fn parse_range(line: &str) -> Option<TokenRange> {
    let mut fields = line.split([' ', ',']).filter(|field| !field.is_empty());
    let (start, end) = (fields.next()?.to_owned(), fields.next()?.to_owned());
    // Java may append a zone to an IPv6 address.
    let replicas = fields.map(|address| address.split('%').next()?.parse().ok()).collect::<Option<_>>()?;
    Some(TokenRange { start, end, replicas })
}
