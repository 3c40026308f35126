//! The repair before a replacement: one full repair for each keyspace and token range of the lost members.
//!
//! Each range is repaired once, by the surviving replica with the lowest host ID. The survivors are named with `-hosts`, so the
//! repair fails if one of them is down. With `--force` it would skip that replica and succeed.
//!
//! Other datacenters take no part, because the replacement streams from local replicas and they may be unreachable.

use super::error::JobError;
use super::limits::QUERY_TIMEOUT;
use super::ranges::{RANGES_PER_PAGE, RangeRepair, host_list, read_pages};
use super::segments::{MOST_RANGES, Tokens};
use super::server::{Server, words};
use super::topology::{TokenRange, Topology};
use crate::replication::needs_repair;
use crate::tools;
use protocol::id::DatabaseIdentity;
use protocol::job::Piece;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;
use std::time::Duration;

/// The time allowed for one range. A repair session that has run for longer counts as hung and is not waited for.
pub(super) const PIECE_TIMEOUT: Duration = Duration::from_secs(12 * 3_600);

/// Prints the number of ranges, then one page of `start end address, address, …`. Arguments: keyspace, lines, nodetool.
const DESCRIBE_RING: &str = r#"
keyspace=$1 lines=$2
shift 2
ring=$("$@" describering -- "$keyspace") || { code=$?; printf '%s\n' "$ring"; exit "$code"; }
printf '%s\n' "$ring" | grep -c 'TokenRange(start_token'
printf '%s\n' "$ring" |
  sed -n 's/.*TokenRange(start_token:\([^,]*\), end_token:\([^,]*\), endpoints:\[\([^]]*\)\].*/\1 \2 \3/p' |
  LC_ALL=C sort | sed -n "${lines}p"
"#;

/// The members of the ring, as this one knows them.
struct Ring<'a> {
    own: IpAddr,
    host_ids: BTreeMap<IpAddr, String>,
    lost: &'a [DatabaseIdentity],
}

pub(super) async fn plan(server: Server<'_>, lost: &[DatabaseIdentity]) -> Result<Vec<Piece>, JobError> {
    type Member = (IpAddr, Option<String>);
    let local: Vec<Member> = server.query("SELECT broadcast_address, CAST(host_id AS text) FROM system.local").await?;
    let peers: Vec<Member> = server.query("SELECT peer, CAST(host_id AS text) FROM system.peers_v2").await?;
    let own = local.first().ok_or(JobError::NoLocalRow)?.0;
    let host_ids = peers.into_iter().chain(local).filter_map(|(address, id)| Some((address, id?))).collect();
    let ring = Ring { own, host_ids, lost };
    let topology = server.topology().await?;

    let keyspaces: Vec<(String, BTreeMap<String, String>)> =
        server.query("SELECT keyspace_name, replication FROM system_schema.keyspaces").await?;
    let mut by_replication = BTreeMap::new();
    let mut pieces = Vec::new();
    for (keyspace, replication) in keyspaces.into_iter().filter(|(name, _)| needs_repair(name)) {
        if topology.is_elsewhere(&replication) {
            continue;
        }
        // Keyspaces with the same replication have the same ranges.
        let ranges = match by_replication.entry(replication) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(local_ranges(server, &topology, &keyspace).await?),
        };
        pieces.extend(ring.pieces(&keyspace, ranges)?);
    }
    Ok(pieces)
}

/// The ranges and replicas that a keyspace would have without other datacenters. So a piece has the same key with and without them.
pub(crate) async fn local_ranges(
    server: Server<'_>,
    topology: &Topology,
    keyspace: &str,
) -> Result<Vec<TokenRange>, JobError> {
    if !topology.has_others() {
        return describe_ring(server, keyspace).await;
    }
    let merged = server.local_ring(topology, keyspace).await?;
    Ok(Tokens::of(topology)?.cut_at_local_tokens(&merged)?)
}

pub(super) async fn is_running(server: Server<'_>, hung_after: Duration) -> Result<bool, JobError> {
    let repairs: Vec<(Option<bool>, Option<i64>)> =
        server.query("SELECT completed, duration_millis FROM system_views.repairs").await?;
    let is_hung = |millis: i64| Duration::from_millis(millis.unsigned_abs()) > hung_after;
    Ok(repairs.into_iter().any(|(completed, millis)| completed != Some(true) && !millis.is_some_and(is_hung)))
}

pub(super) async fn run(server: Server<'_>, piece: &Piece) -> Result<(), JobError> {
    let topology = server.topology().await?;
    if !topology.has_others() {
        return server.nodetool(&piece.arguments, PIECE_TIMEOUT).await.map(drop);
    }
    for call in calls(&topology, piece)? {
        server.call(call, PIECE_TIMEOUT).await?;
    }
    Ok(())
}

/// The calls that do what a piece's `nodetool` command would, if foreign tokens did not divide its range.
fn calls(topology: &Topology, piece: &Piece) -> Result<Vec<Vec<String>>, JobError> {
    let [_, _, _, start, _, end, _, hosts, _, keyspace] = piece.arguments.as_slice() else {
        return Err(JobError::NotOneRange { key: piece.key.clone() });
    };
    let ranges = Tokens::of(topology)?.cut_at_all_tokens(start, end)?;
    let repair = RangeRepair { keyspace, tables: &[], hosts, paxos: true };
    Ok(ranges.chunks(MOST_RANGES).map(|ranges| repair.call(ranges)).collect())
}

impl Ring<'_> {
    /// This member's share of one keyspace.
    fn pieces(&self, keyspace: &str, ranges: &[TokenRange]) -> Result<Vec<Piece>, JobError> {
        // After `nodetool removenode` nothing says which ranges the lost member had, so all of them are repaired.
        let was_removed = |lost: &DatabaseIdentity| !self.host_ids.values().any(|id| id == lost.as_str());
        let repair_all = self.lost.iter().any(was_removed);
        let mut pieces = Vec::new();
        for range in ranges {
            let survivors = self.survivors(range)?;
            let is_affected = repair_all || survivors.len() < range.replicas.len();
            // A single survivor has no replica to compare with.
            if is_affected && survivors.len() > 1 && survivors.first() == Some(&self.own) {
                let TokenRange { start, end, .. } = range;
                let hosts = host_list(survivors.iter().copied());
                pieces.push(Piece {
                    key: format!("{keyspace}/{start}"),
                    description: format!("keyspace {keyspace}, range ({start}, {end}]"),
                    arguments: words(["repair", "--full", "-st", start, "-et", end, "-hosts", &hosts, "--", keyspace]),
                });
            }
        }
        Ok(pieces)
    }

    /// The replicas of a range that are not lost, in order of host ID.
    fn survivors(&self, range: &TokenRange) -> Result<Vec<IpAddr>, JobError> {
        let mut survivors = BTreeMap::new();
        for address in &range.replicas {
            let id = self.host_ids.get(address).ok_or(JobError::UnknownReplica(*address))?;
            if !self.lost.iter().any(|lost| lost.as_str() == id) {
                survivors.insert(id, *address);
            }
        }
        Ok(survivors.into_values().collect())
    }
}

/// All ranges of a keyspace, as Cassandra places them.
pub(super) async fn describe_ring(server: Server<'_>, keyspace: &str) -> Result<Vec<TokenRange>, JobError> {
    let page = |skipped: usize| async move {
        let lines = format!("{},{}", skipped + 1, skipped + RANGES_PER_PAGE);
        let mut argv = words(["sh", "-c", DESCRIBE_RING, "describe-ring", keyspace, &lines]);
        argv.extend(tools::command(server.settings));
        server.run("describering", &tools::program(argv), QUERY_TIMEOUT).await
    };
    read_pages(keyspace, page).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job::ranges::{parse_page, parse_range};
    use std::process::Command;

    const RANGES: [&str; 4] = [
        "-90 -10 10.0.0.1, 10.0.0.2, 10.0.0.3",
        "-10 20 10.0.0.2, 10.0.0.3, 10.0.0.4",
        "20 70 10.0.0.3, 10.0.0.4, 10.0.0.1",
        "70 -90 10.0.0.4, 10.0.0.1",
    ];

    /// The commands of member `own` in a ring of four, where a higher address has a lower host ID.
    fn commands(own: u8, lost: &str, ranges: &[&str]) -> Result<Vec<String>, JobError> {
        let host_ids = (1..=4).map(|n| (IpAddr::from([10, 0, 0, n]), format!("host-{}", 5 - n))).collect();
        let ring = Ring { own: IpAddr::from([10, 0, 0, own]), host_ids, lost: &[DatabaseIdentity::new(lost)] };
        let ranges: Vec<TokenRange> = ranges.iter().map(|line| parse_range(line).expect("a range")).collect();
        Ok(ring.pieces("shop", &ranges)?.iter().map(|piece| piece.arguments.join(" ")).collect())
    }

    #[test]
    fn each_range_of_the_lost_member_is_repaired_by_one_survivor() {
        let of = |own| commands(own, "host-4", &RANGES).expect("planned");
        assert_eq!(of(2), [""; 0]);
        assert_eq!(of(3), ["repair --full -st -90 -et -10 -hosts 10.0.0.3,10.0.0.2 -- shop"]);
        assert_eq!(of(4), ["repair --full -st 20 -et 70 -hosts 10.0.0.4,10.0.0.3 -- shop"]);
    }

    #[test]
    fn all_ranges_are_repaired_if_the_lost_member_was_removed() {
        let shares: Vec<usize> = (1..=4).map(|own| commands(own, "removed", &RANGES).expect("planned").len()).collect();
        assert_eq!(shares, [0, 0, 1, 3]);
    }

    #[test]
    fn range_is_cut_at_foreign_tokens_and_repaired_among_local_survivors() {
        let topology = Topology::example(&[(1, "new", &[20]), (2, "new", &[-10]), (9, "old", &[5, 40])]);
        let host_ids = (1..=3).map(|n| (IpAddr::from([10, 0, 0, n]), format!("host-{n}"))).collect();
        let ring = Ring { own: topology.own, host_ids, lost: &[DatabaseIdentity::new("host-3")] };
        let pieces = ring.pieces("shop", &[TokenRange::example(-10, 20, &[1, 2, 3])]).expect("planned");
        let expected = words(["repair-ranges", "shop", "", "10.0.0.1,10.0.0.2", "true", "-10:5,5:20"]);
        assert_eq!(calls(&topology, &pieces[0]).expect("divided"), [expected]);
    }

    #[test]
    fn unknown_replica_fails_the_plan() {
        let error = commands(2, "host-4", &["1 2 10.0.0.2, 10.0.0.9"]).expect_err("it may be the lost member");
        assert_eq!(error.to_string(), "replica 10.0.0.9 is not in system.peers_v2");
    }

    #[test]
    fn incomplete_page_is_refused() {
        assert_eq!(
            parse_page("1\n1 2 fd00:0:0:0:0:0:0:1%2\n", 0).map(|(total, page)| (total, page.len())),
            Some((1, 1))
        );
        for output in ["2\n1 2 10.0.0.1\n", "0\n", "1 2 10.0.0.1\n", "1\n1 2 no-address\n", ""] {
            assert_eq!(parse_page(output, 0), None, "{output}");
        }
    }

    #[test]
    fn large_ring_is_read_in_pages() {
        let nodetool = r#"i=0; while [ $i -lt 250 ]; do i=$((i + 1))
            echo "	TokenRange(start_token:-$i, end_token:$i, endpoints:[10.0.0.1, 10.0.0.2], rpc_endpoints:[10.0.0.7])"; done"#;
        let page = |lines: &str, skipped| {
            let arguments = ["-c", DESCRIBE_RING, "describe-ring", "shop", lines, "sh", "-c", nodetool];
            let output = Command::new("sh").args(arguments).output().expect("sh runs");
            parse_page(&String::from_utf8_lossy(&output.stdout), skipped).expect("a whole page")
        };
        let ((total, first), (_, second)) = (page("1,200", 0), page("201,400", 200));
        assert_eq!((total, first.len(), second.len()), (250, 200, 50));
        assert_eq!(first.first(), parse_range("-1 1 10.0.0.1, 10.0.0.2").as_ref());
        assert!(second.iter().all(|range| !first.contains(range)));
    }
}
