//! `nodetool cleanup`, in pieces: a flush, each large table, then all tables.

use super::{DISK_USAGE, Server, words};
use protocol::job::Piece;
use std::time::Duration;

/// Tables from this size on get a piece of their own. Each piece starts a JVM, which takes longer than cleaning a small table.
pub(super) const LARGE_TABLE_MIB: i64 = 64;
/// The time allowed for one piece. Cleanup rewrites a table at the compaction throughput limit.
const PIECE_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3_600);
/// Keyspaces that are not replicated. Cassandra refuses to clean them.
const LOCAL_KEYSPACES: [&str; 2] = ["system", "system_schema"];

pub(super) async fn plan(server: Server<'_>) -> Result<Vec<Piece>, String> {
    Ok(pieces(server.query(DISK_USAGE).await?))
}

pub(super) async fn run(server: Server<'_>, piece: &Piece) -> Result<(), String> {
    check_output(&server.nodetool(&piece.arguments, PIECE_TIMEOUT).await?)
}

fn pieces(tables: Vec<(String, String, Option<i64>)>) -> Vec<Piece> {
    // Cleanup reads SSTables only. Rows written while the join was streaming may still be in a memtable.
    let flush = Piece { key: "1".to_owned(), description: "flush".to_owned(), arguments: words(["flush"]) };
    let large = tables
        .into_iter()
        .filter(|(keyspace, _, size)| !LOCAL_KEYSPACES.contains(&keyspace.as_str()) && *size >= Some(LARGE_TABLE_MIB))
        .map(|(keyspace, table, _)| Piece {
            key: format!("2/{keyspace}/{table}"),
            description: format!("table {keyspace}.{table}"),
            arguments: words(["cleanup", "-j", "1", "--", &keyspace, &table]),
        });
    // This pass is what makes the cleanup complete. It skips the SSTables that are clean already.
    let rest = Piece {
        key: "3".to_owned(),
        description: "remaining tables".to_owned(),
        arguments: words(["cleanup", "-j", "1"]),
    };
    std::iter::once(flush).chain(large).chain([rest]).collect()
}

/// An aborted cleanup exits with 0. Only its output shows it.
fn check_output(output: &str) -> Result<(), String> {
    match output.lines().map(str::trim).find(|line| line.starts_with("Aborted") || line.starts_with("Failed")) {
        Some(line) => Err(format!("nodetool: {line}")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flush_comes_first_then_large_tables_then_everything() {
        let table = |keyspace: &str, name: &str, size| (keyspace.to_owned(), name.to_owned(), size);
        let mut pieces = pieces(vec![
            table("shop", "orders", Some(64)),
            table("shop", "small", Some(63)),
            table("shop", "unmeasured", None),
            table("system", "paxos", Some(900)),
            table("archive", "orders", Some(900)),
        ]);
        pieces.sort_by(|a, b| a.key.cmp(&b.key));
        let commands: Vec<String> = pieces.iter().map(|piece| piece.arguments.join(" ")).collect();
        assert_eq!(
            commands,
            ["flush", "cleanup -j 1 -- archive orders", "cleanup -j 1 -- shop orders", "cleanup -j 1"]
        );
    }

    #[test]
    fn aborted_cleanup_fails_although_nodetool_succeeds() {
        let aborted =
            "Aborted cleaning up for at least one table in keyspace shop, check server logs for more information.";
        assert_eq!(check_output(&format!("WARN slow clock\n{aborted}\n")), Err(format!("nodetool: {aborted}")));
        assert_eq!(check_output(""), Ok(()));
    }
}
