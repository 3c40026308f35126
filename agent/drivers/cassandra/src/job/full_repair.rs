//! A full repair of this member's primary token ranges, in segments. The primary ranges of all members cover the ring once.
//!
//! It is never incremental, so no SSTable is anticompacted, and never forced, so it fails if a replica is down.
//!
//! With other datacenters, a primary replica may be foreign. A member then repairs the ranges whose first local replica it is.

use super::error::JobError;
use super::limits::QUERY_TIMEOUT;
use super::ranges::{REPAIR_RANGES, RangeRepair, share};
use super::repair::describe_ring;
use super::segments::{Segment, Tokens, merge};
use super::server::{DISK_USAGE, Server, output, words};
use super::topology::TokenRange;
use crate::replication::needs_repair;
use crate::tools;
use protocol::id::OperationId;
use protocol::job::{Job, Piece};
use protocol::maintenance::covers;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

/// Ranges are not divided further than into about this many segments on one member, which bounds the pilot's memory.
const MAX_SEGMENTS: u64 = 8_192;
/// After this many timeouts, smaller segments are unlikely to help.
const MAX_HALVINGS: u32 = 4;

/// How often a segment of each keyspace has timed out in the current run.
#[derive(Default)]
pub(crate) struct Timeouts(Mutex<BTreeMap<(OperationId, String), u32>>);

impl Timeouts {
    fn of(&self, job: &Job, keyspace: &str) -> u32 {
        let counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        counts.get(&(job.id.clone(), keyspace.to_owned())).map_or(0, |count| MAX_HALVINGS.min(*count))
    }

    fn count(&self, job: &Job, keyspace: &str) {
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        counts.retain(|(id, _), _| *id == job.id);
        *counts.entry((job.id.clone(), keyspace.to_owned())).or_default() += 1;
    }
}

pub(super) async fn plan(server: Server<'_>, job: &Job, timeouts: &Timeouts) -> Result<Vec<Piece>, JobError> {
    let topology = server.topology().await?;
    let is_shared = topology.has_others();
    let selected = select(job.repair.scope.as_deref(), server.query(DISK_USAGE).await?);
    let total: u64 = selected.values().map(|selection| selection.mebibytes).sum();
    let segment = u64::from(job.repair.segment_mebibytes).max(total / MAX_SEGMENTS).max(1);
    let keyspaces: Vec<(String, BTreeMap<String, String>)> =
        server.query("SELECT keyspace_name, replication FROM system_schema.keyspaces").await?;
    let (mut rings, mut pieces) = (BTreeMap::new(), Vec::new());
    for (keyspace, replication) in keyspaces {
        let Some(Selection { tables, mebibytes: size }) = selected.get(&keyspace) else { continue };
        if topology.is_elsewhere(&replication) {
            continue;
        }
        let target = Target { keyspace: &keyspace, tables };
        let halvings = timeouts.of(job, &keyspace);
        if *size <= segment && halvings == 0 && !is_shared {
            pieces.push(target.whole());
            continue;
        }
        let ranges = match rings.entry(replication) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) if is_shared => unknown.insert(server.local_ring(&topology, &keyspace).await?),
            Entry::Vacant(unknown) => unknown.insert(describe_ring(server, &keyspace).await?),
        };
        let wanted = size.div_ceil(segment);
        if is_shared {
            let segments = share(&topology, ranges, wanted, halvings)?;
            pieces.extend(segments.iter().map(|part| target.across_datacenters(part)));
        } else {
            pieces.extend(target.segments(topology.own, ranges, wanted, halvings));
        }
    }
    Ok(pieces)
}

/// What a repair covers of one keyspace.
#[derive(Default)]
struct Selection {
    /// Empty if it covers the whole keyspace.
    tables: Vec<String>,
    mebibytes: u64,
}

/// The keyspaces with at least one table in the scope, from the rows of [`DISK_USAGE`].
fn select(scope: Option<&str>, tables: Vec<(String, String, Option<i64>)>) -> BTreeMap<String, Selection> {
    let mut selected: BTreeMap<String, Selection> = BTreeMap::new();
    let mut partial = BTreeSet::new();
    for (keyspace, table, size) in tables {
        if needs_repair(&keyspace) && covers(scope, &format!("{keyspace}.{table}")) {
            let selection = selected.entry(keyspace).or_default();
            selection.tables.push(table);
            selection.mebibytes += size.unwrap_or(0).unsigned_abs();
        } else {
            partial.insert(keyspace);
        }
    }
    for (keyspace, selection) in &mut selected {
        if !partial.contains(keyspace) {
            selection.tables.clear();
        }
    }
    selected
}

pub(super) async fn run(server: Server<'_>, job: &Job, piece: &Piece, timeouts: &Timeouts) -> Result<(), JobError> {
    let keyspace = piece.key.split('/').next().unwrap_or_default();
    // Each table adds a fixed time that smaller segments do not save.
    let within = job.repair.segment_timeout.saturating_mul(1 + timeouts.of(job, keyspace));
    let program = if piece.arguments.first().is_some_and(|first| first == REPAIR_RANGES) {
        let topology = server.topology().await?;
        let mut call = piece.arguments.clone();
        if let Some(ranges) = call.last_mut() {
            *ranges = Tokens::of(&topology)?.cut_merged(ranges.as_str())?;
        }
        server.java(call)?
    } else {
        tools::nodetool(server.settings, &piece.arguments.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let outcome = server.context.tools.run(&program, within).await?;
    if outcome.timed_out {
        timeouts.count(job, keyspace);
        terminate(server).await?;
        return Err(JobError::SegmentTimedOut { keyspace: keyspace.to_owned() });
    }
    output(outcome).map(drop).map_err(|failure| JobError::Segment { keyspace: keyspace.to_owned(), failure })
}

/// Fails the repair sessions of this member. Killing `nodetool` would leave them running.
pub(super) async fn terminate(server: Server<'_>) -> Result<(), JobError> {
    let bean = "org.apache.cassandra.db:type=StorageService";
    let arguments = words(["sjk", "mx", "-mc", "-b", bean, "-op", "forceTerminateAllRepairSessions"]);
    server.nodetool(&arguments, QUERY_TIMEOUT).await.map(drop)
}

/// A keyspace, or some of its tables.
///
/// The division may change between two plans of one run. A piece's key is therefore its end: every piece that reaches beyond the
/// last finished one has a greater key, so nothing is skipped.
struct Target<'a> {
    keyspace: &'a str,
    tables: &'a [String],
}

impl Target<'_> {
    /// All primary ranges at once. Starting a JVM for each would take longer than repairing little data.
    fn whole(&self) -> Piece {
        self.piece("~", "primary ranges", &["--partitioner-range"])
    }

    /// The primary ranges, divided so that all data on this member would make `wanted` segments.
    fn segments(&self, own: IpAddr, ranges: &[TokenRange], wanted: u64, halvings: u32) -> Vec<Piece> {
        let held = ranges.iter().filter(|range| range.replicas.contains(&own)).count().max(1);
        let parts = wanted.div_ceil(held as u64).max(1) << halvings;
        let primary = ranges.iter().filter(|range| range.replicas.len() > 1 && range.replicas.first() == Some(&own));
        let pieces = primary.flat_map(|range| {
            divide(range, parts).into_iter().map(|(offset, start, end)| {
                self.piece(
                    &format!("{}/{offset:020}", range.start),
                    &format!("range ({start}, {end}]"),
                    &["-st", &start, "-et", &end],
                )
            })
        });
        pieces.collect()
    }

    /// Its key sorts before those of a single datacenter, so a keyspace starts over if the last other datacenter leaves. If one
    /// joins, the coordinator starts the whole run over.
    fn across_datacenters(&self, segment: &Segment) -> Piece {
        let Self { keyspace, tables } = *self;
        let Segment { key, start, end, ranges } = segment;
        Piece {
            key: format!("{keyspace}/!{key}"),
            description: format!("keyspace {keyspace}, {} ranges in ({start}, {end}], all datacenters", ranges.len()),
            arguments: RangeRepair { keyspace, tables, hosts: "", paxos: true }.call(&merge(ranges)),
        }
    }

    fn piece(&self, key: &str, ranges: &str, options: &[&str]) -> Piece {
        let Self { keyspace, tables } = self;
        let arguments = [&["repair", "--full", "--ignore-unreplicated-keyspaces"], options, &["--", keyspace]];
        Piece {
            key: format!("{keyspace}/{key}"),
            description: format!("keyspace {keyspace}, {ranges}"),
            arguments: arguments.concat().into_iter().map(str::to_owned).chain(tables.iter().cloned()).collect(),
        }
    }
}

/// Divides a range evenly. Returns the distance of each part's end from the start of the range, and its two tokens.
fn divide(range: &TokenRange, parts: u64) -> Vec<(u64, String, String)> {
    // Only Murmur3Partitioner has 64-bit tokens.
    let tokens = range.start.parse::<i64>().ok().zip(range.end.parse::<i64>().ok());
    let Some((start, end)) = tokens.filter(|(start, end)| start != end) else {
        return vec![(u64::MAX, range.start.clone(), range.end.clone())];
    };
    let width = end.wrapping_sub(start).cast_unsigned();
    // An empty part would mean the whole ring to Cassandra.
    let parts = parts.min(width);
    let offset = |part: u64| if part == parts { width } else { width / parts * part };
    let token = |part| start.wrapping_add_unsigned(offset(part)).to_string();
    (1..=parts).map(|part| (offset(part), token(part - 1), token(part))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHOP: Target<'_> = Target { keyspace: "shop", tables: &[] };

    fn member(number: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, number])
    }

    fn range(start: i64, end: i64, replicas: &[u8]) -> TokenRange {
        TokenRange::example(start, end, replicas)
    }

    fn tokens(pieces: &[Piece]) -> Vec<String> {
        pieces.iter().map(|piece| format!("{} {}", piece.arguments[4], piece.arguments[6])).collect()
    }

    #[test]
    fn tables_are_named_only_if_part_of_their_keyspace_is_left_out() {
        let targets = |scope: Option<&str>| -> Vec<String> {
            let tables = ["logs.lines", "shop.a", "shop.ab", "shop.c", "pilotmesh_restore_1.a", "system.local"];
            let rows = tables.iter().filter_map(|name| name.split_once('.'));
            let selected = select(scope, rows.map(|(keyspace, table)| (keyspace.into(), table.into(), None)).collect());
            let pieces = selected.iter().map(|(keyspace, it)| Target { keyspace, tables: &it.tables }.whole());
            pieces.map(|piece| piece.arguments[5..].join(" ")).collect()
        };
        let except = |names: &[&str]| targets(protocol::maintenance::all_except(names).as_deref());
        assert_eq!(except(&[]), ["logs", "shop"]);
        assert_eq!(except(&["shop.a"]), ["logs", "shop ab c"]);
        assert_eq!(except(&["logs.lines", "sho"]), ["shop"]);
        assert_eq!(targets(Some("shop.a")), ["shop a"]);
        assert_eq!(targets(Some("pilotmesh_restore_1")), [""; 0]);
    }

    #[test]
    fn only_replicated_primary_ranges_are_repaired_and_a_timeout_halves_them() {
        let ring = [range(0, 100, &[1, 2]), range(100, 200, &[2, 1]), range(200, 0, &[1])];
        assert_eq!(tokens(&SHOP.segments(member(1), &ring, 3, 0)), ["0 100"]);
        assert_eq!(tokens(&SHOP.segments(member(1), &ring, 9, 0)), ["0 33", "33 66", "66 100"]);
        assert_eq!(tokens(&SHOP.segments(member(1), &ring, 0, 1)), ["0 50", "50 100"]);
    }

    #[test]
    fn piece_across_datacenters_names_no_hosts_and_sorts_before_local_ones() {
        let segment = Segment { key: "9".into(), start: "0".into(), end: "9".into(), ranges: words(["0:4", "7:9"]) };
        let piece = SHOP.across_datacenters(&segment);
        assert_eq!(piece.arguments, ["repair-ranges", "shop", "", "", "true", "0:4,7:9"]);
        assert!(piece.key < SHOP.segments(member(1), &[range(-5, 0, &[1, 2])], 1, 0)[0].key);
    }

    #[test]
    fn parts_are_adjacent_and_never_empty_also_across_the_end_of_the_ring() {
        for (start, end) in [(i64::MAX - 5, i64::MIN + 5), (7, 9), (5, -5), (i64::MIN, i64::MAX)] {
            let mut reached = start.to_string();
            for (_, from, to) in divide(&range(start, end, &[]), 7) {
                assert!(from == reached && from != to, "({from}, {to}] after {reached}");
                reached = to;
            }
            assert_eq!(reached, end.to_string());
        }
    }

    #[test]
    fn changed_division_skips_nothing_after_the_last_finished_piece() {
        let ring = [range(0, 120, &[1, 2])];
        let last = SHOP.segments(member(1), &ring, 3, 0).remove(0).key;
        for (parts, next) in [(1, "0 120"), (2, "0 60"), (4, "30 60"), (6, "40 60")] {
            let mut left = SHOP.segments(member(1), &ring, parts, 0);
            left.retain(|piece| piece.key > last);
            assert_eq!(tokens(&left)[0], next);
        }
        assert!(SHOP.whole().key > last);
    }
}
