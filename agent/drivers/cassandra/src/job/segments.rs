//! Divides this datacenter's token ranges into repairs, in a ring that has other datacenters.
//!
//! The first local replica of a token repairs it, so the members of one datacenter cover all of its data once. Cassandra refuses
//! to repair a range that spans the token of any node, so one repair takes many small ranges.

use super::topology::{Node, TokenRange, Topology};
use std::collections::BTreeSet;
use std::ops::Bound::{Excluded, Unbounded};

/// The most ranges in one repair. Each has a Merkle tree of its own.
pub(super) const MOST_RANGES: usize = 256;

/// Why ranges cannot be divided.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DivisionError {
    #[error("the pilots cannot repair several datacenters with {0}: use `nodetool repair` instead")]
    Partitioner(String),
    #[error("Cassandra reports `{0}`, which is not a token of its partitioner")]
    Token(String),
    #[error("the datacenter of replica {0} is not in system.peers_v2")]
    UnknownReplica(std::net::IpAddr),
}

/// The distance of a token from the partitioner's minimum, which no row has.
type Position = u128;

/// The tokens after the first position, up to and including the second.
type Span = (Position, Position);

/// The ranges of one repair.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    /// Sorts as its last token does.
    pub(crate) key: String,
    /// Its first and last token. Ranges of other members may lie between them.
    pub(crate) start: String,
    pub(crate) end: String,
    /// Each is `START:END`.
    pub(crate) ranges: Vec<String>,
}

/// The tokens of a ring, in order.
pub(crate) struct Tokens<'a> {
    topology: &'a Topology,
    minimum: i128,
    last: Position,
}

impl<'a> Tokens<'a> {
    pub(crate) fn of(topology: &'a Topology) -> Result<Self, DivisionError> {
        match topology.partitioner.rsplit('.').next() {
            Some("Murmur3Partitioner") => Ok(Self { topology, minimum: i64::MIN.into(), last: u64::MAX.into() }),
            Some("RandomPartitioner") => Ok(Self { topology, minimum: -1, last: (1 << 127) + 1 }),
            Some(_) | None => Err(DivisionError::Partitioner(topology.partitioner.clone())),
        }
    }

    fn position(&self, token: &str) -> Result<Position, DivisionError> {
        let number: i128 = token.parse().map_err(|_| DivisionError::Token(token.to_owned()))?;
        Ok(number.abs_diff(self.minimum))
    }

    fn token(&self, position: Position) -> String {
        match self.minimum.checked_add_unsigned(position) {
            Some(number) => number.to_string(),
            // The last token of RandomPartitioner exceeds an i128.
            None => (position - self.minimum.unsigned_abs()).to_string(),
        }
    }

    fn positions<'n>(&self, nodes: impl Iterator<Item = &'n Node>) -> Result<BTreeSet<Position>, DivisionError> {
        nodes.flat_map(|(_, _, tokens)| tokens).map(|token| self.position(token)).collect()
    }

    fn text(&self, (start, end): Span) -> String {
        format!("{}:{}", self.token(start), self.token(end))
    }

    /// A range as one span, or as two if it wraps around the ring.
    fn unwrapped(&self, range: &TokenRange) -> Result<Vec<Span>, DivisionError> {
        let start = self.position(&range.start)?;
        let end = self.position(&range.end)?;
        let mut spans = if start < end { vec![(start, end)] } else { vec![(start, self.last), (0, end)] };
        // To Cassandra, an empty range is the whole ring.
        spans.retain(|(start, end)| start < end);
        Ok(spans)
    }

    /// The ranges that this datacenter would have if it were alone.
    pub(super) fn cut_at_local_tokens(&self, ranges: &[TokenRange]) -> Result<Vec<TokenRange>, DivisionError> {
        let local = self.positions(self.topology.local())?;
        let mut parts = Vec::new();
        for range in ranges {
            for (start, end) in cut((self.position(&range.start)?, self.position(&range.end)?), &local) {
                parts.push(TokenRange {
                    start: self.token(start),
                    end: self.token(end),
                    replicas: range.replicas.clone(),
                });
            }
        }
        Ok(parts)
    }

    /// One range as parts that Cassandra accepts, each `START:END`.
    pub(super) fn cut_at_all_tokens(&self, start: &str, end: &str) -> Result<Vec<String>, DivisionError> {
        let all = self.positions(self.topology.nodes.iter())?;
        let parts = cut((self.position(start)?, self.position(end)?), &all);
        Ok(parts.into_iter().map(|span| self.text(span)).collect())
    }

    /// The reverse of [`merge`], for the tokens that the ring has now.
    pub(super) fn cut_merged(&self, merged: &str) -> Result<String, DivisionError> {
        let all = self.positions(self.topology.nodes.iter())?;
        let mut parts = Vec::new();
        for range in merged.split(',') {
            let (start, end) = range.split_once(':').ok_or_else(|| DivisionError::Token(range.to_owned()))?;
            let spans = cut((self.position(start)?, self.position(end)?), &all);
            parts.extend(spans.into_iter().map(|span| self.text(span)));
        }
        Ok(parts.join(","))
    }

    /// This member's share, divided so that all data on it would make `wanted` segments. `ranges` have their local replicas.
    ///
    /// Segments are in the order of their tokens, and none wraps. So whatever the division, those with a greater key than a
    /// finished one cover all that is left.
    pub(super) fn share(
        &self,
        ranges: &[TokenRange],
        wanted: u64,
        halvings: u32,
    ) -> Result<Vec<Segment>, DivisionError> {
        let own = self.topology.own;
        let local: BTreeSet<_> = self.topology.local().map(|(address, _, _)| *address).collect();
        let all = self.positions(self.topology.nodes.iter())?;
        let mut held: Position = 0;
        let mut spans: Vec<Span> = Vec::new();
        for range in ranges {
            // It may be a foreign node, and then no member would repair its ranges.
            if let Some(unknown) = range.replicas.iter().find(|replica| !local.contains(*replica)) {
                return Err(DivisionError::UnknownReplica(*unknown));
            }
            for (start, end) in self.unwrapped(range)? {
                if range.replicas.contains(&own) {
                    held += end - start;
                }
                if range.replicas.first() == Some(&own) {
                    spans.extend(cut((start, end), &all));
                }
            }
        }
        spans.sort_unstable();
        let share: Position = spans.iter().map(|(start, end)| end - start).sum();
        let width = held.div_ceil(wanted.max(1).into()).min(share).div_ceil(1 << halvings).max(1);
        let groups = group(spans, width, (MOST_RANGES >> halvings).max(1));
        Ok(groups.iter().filter_map(|spans| self.segment(spans)).collect())
    }

    fn segment(&self, spans: &[Span]) -> Option<Segment> {
        let start = spans.first()?.0;
        let end = spans.last()?.1;
        Some(Segment {
            key: format!("{end:039}"),
            start: self.token(start),
            end: self.token(end),
            ranges: spans.iter().map(|span| self.text(*span)).collect(),
        })
    }
}

/// Joins a segment's adjacent ranges, so that a plan does not hold every foreign token for every keyspace.
pub(super) fn merge(ranges: &[String]) -> Vec<String> {
    let mut merged: Vec<(&str, &str)> = Vec::new();
    for (start, end) in ranges.iter().filter_map(|range| range.split_once(':')) {
        match merged.last_mut() {
            Some(last) if last.1 == start => last.1 = end,
            Some(_) | None => merged.push((start, end)),
        }
    }
    merged.iter().map(|(start, end)| format!("{start}:{end}")).collect()
}

/// Cuts a span, which may wrap around the ring, at these positions.
fn cut((start, end): Span, positions: &BTreeSet<Position>) -> Vec<Span> {
    let mut borders = vec![start];
    if start < end {
        borders.extend(positions.range(start + 1..end));
    } else {
        borders.extend(positions.range((Excluded(start), Unbounded)));
        borders.extend(positions.range(..end));
    }
    borders.push(end);
    borders.windows(2).map(|pair| (pair[0], pair[1])).collect()
}

/// Fills groups up to this total width or this number of spans.
fn group(spans: Vec<Span>, width: Position, most: usize) -> Vec<Vec<Span>> {
    let mut groups = Vec::new();
    let mut current = Vec::new();
    let mut room = width;
    for (mut start, end) in spans {
        while start < end {
            let taken = room.min(end - start);
            current.push((start, start + taken));
            start += taken;
            room -= taken;
            if room == 0 || current.len() == most {
                groups.push(std::mem::take(&mut current));
                room = width;
            }
        }
    }
    if !current.is_empty() {
        groups.push(current);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::IpAddr;

    fn topology() -> Topology {
        Topology::example(&[(1, "new", &[100]), (2, "new", &[0]), (9, "old", &[-50, 30, 60, 500])])
    }

    fn ranges() -> [TokenRange; 2] {
        [TokenRange::example(0, 100, &[1, 2]), TokenRange::example(100, 0, &[2, 1])]
    }

    fn share(topology: &Topology, ranges: &[TokenRange], wanted: u64, halvings: u32) -> Vec<Segment> {
        Tokens::of(topology).unwrap().share(ranges, wanted, halvings).unwrap()
    }

    fn texts(segments: &[Segment]) -> Vec<String> {
        segments.iter().map(|segment| segment.ranges.join(",")).collect()
    }

    #[test]
    fn members_cover_the_ring_once_also_where_a_foreign_node_is_primary() {
        let mut topology = topology();
        assert_eq!(texts(&share(&topology, &ranges(), 0, 0)), ["0:30,30:60,60:100"]);
        topology.own = IpAddr::from([10, 0, 0, 2]);
        let wrapped = format!("{}:-50,-50:0,100:500,500:{}", i64::MIN, i64::MAX);
        assert_eq!(texts(&share(&topology, &ranges(), 0, 0)), [wrapped]);
    }

    #[test]
    fn size_and_timeouts_make_smaller_segments() {
        let held = [TokenRange::example(0, 100, &[1, 2]), TokenRange::example(100, 200, &[2, 1])];
        assert_eq!(texts(&share(&topology(), &held, 5, 0)), ["0:30,30:40", "40:60,60:80", "80:100"]);
        assert_eq!(texts(&share(&topology(), &held, 1, 1)), ["0:30,30:50", "50:60,60:100"]);
    }

    #[test]
    fn changed_division_skips_nothing_after_the_last_finished_segment() {
        let last = share(&topology(), &ranges(), 1, 1).remove(0);
        assert_eq!(last.end, "50");
        let mut left = share(&topology(), &ranges(), 1, 2);
        left.retain(|segment| segment.key > last.key);
        assert_eq!(texts(&left), ["50:60,60:75", "75:100"]);
    }

    #[test]
    fn thousands_of_foreign_tokens_need_few_repairs() {
        let foreign: Vec<i64> = (1..4_800).collect();
        let topology = Topology::example(&[(1, "new", &[4_800]), (2, "new", &[0]), (9, "old", &foreign)]);
        assert_eq!(share(&topology, &[TokenRange::example(0, 4_800, &[1, 2])], 1, 0).len(), 19);
    }

    #[test]
    fn only_member_covers_the_whole_ring_of_random_partitioner() {
        let mut topology = Topology::example(&[(1, "new", &[7]), (9, "old", &[3])]);
        topology.partitioner = "org.apache.cassandra.dht.RandomPartitioner".to_owned();
        let whole = format!("-1:3,3:7,7:{}", 1_u128 << 127);
        assert_eq!(texts(&share(&topology, &[TokenRange::example(7, 7, &[1])], 1, 0)), [whole]);
    }

    #[test]
    fn replica_of_an_unknown_datacenter_fails_the_plan() {
        let error = Tokens::of(&topology()).unwrap().share(&[TokenRange::example(0, 100, &[7, 1])], 1, 0);
        assert_eq!(error, Err(DivisionError::UnknownReplica(IpAddr::from([10, 0, 0, 7]))));
    }

    #[test]
    fn wrapping_range_is_cut_at_local_or_at_all_tokens() {
        let topology = topology();
        let tokens = Tokens::of(&topology).unwrap();
        assert_eq!(tokens.cut_at_all_tokens("100", "0").unwrap(), ["100:500", "500:-50", "-50:0"]);
        let parts = tokens.cut_at_local_tokens(&[TokenRange::example(0, 0, &[1])]).unwrap();
        assert_eq!(parts, [TokenRange::example(0, 100, &[1]), TokenRange::example(100, 0, &[1])]);
    }

    #[test]
    fn merged_ranges_are_cut_at_the_tokens_of_the_time_of_the_repair() {
        let mut topology = topology();
        topology.own = IpAddr::from([10, 0, 0, 2]);
        let segment = share(&topology, &ranges(), 0, 0).remove(0);
        let merged = merge(&segment.ranges).join(",");
        assert_eq!(merged, format!("{}:0,100:{}", i64::MIN, i64::MAX));
        assert_eq!(Tokens::of(&topology).unwrap().cut_merged(&merged).unwrap(), segment.ranges.join(","));
        topology.nodes[2].2.push("45".to_owned());
        assert_eq!(Tokens::of(&topology).unwrap().cut_merged("30:60").unwrap(), "30:45,45:60");
    }
}
