//! `nodetool cleanup`, in pieces: a flush, each large table, then all tables.

use super::error::JobError;
use super::server::{DISK_USAGE, Server, words};
use protocol::coverage::STAGING_PREFIX;
use protocol::datacenter::is_lock_keyspace;
use protocol::job::Piece;
use std::time::Duration;

/// Tables from this size on get a piece of their own. Each piece starts a JVM, which takes longer than cleaning a small table.
pub(super) const LARGE_TABLE_MIB: i64 = 64;
/// The time allowed for one piece. Cleanup rewrites a table at the compaction throughput limit.
const PIECE_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3_600);
/// Keyspaces that are not replicated. Cassandra refuses to clean them.
const LOCAL_KEYSPACES: [&str; 2] = ["system", "system_schema"];

pub(super) async fn plan(server: Server<'_>) -> Result<Vec<Piece>, JobError> {
    Ok(pieces(server.query(DISK_USAGE).await?))
}

pub(super) async fn run(server: Server<'_>, piece: &Piece) -> Result<(), JobError> {
    // A restore may have begun since the pieces were planned.
    let keyspaces: Vec<(String,)> = server.query("SELECT keyspace_name FROM system_schema.keyspaces").await?;
    let keyspaces: Vec<&str> = keyspaces.iter().map(|(name,)| name.as_str()).collect();
    for arguments in commands(piece, &keyspaces) {
        rewrite(server, &arguments).await?;
    }
    Ok(())
}

/// Runs a `nodetool` command that rewrites SSTables.
pub(super) async fn rewrite(server: Server<'_>, arguments: &[String]) -> Result<(), JobError> {
    check_output(&server.nodetool(arguments, PIECE_TIMEOUT).await?)
}

/// The commands of a piece. One that names no keyspace would include a restore's, so the others are then named in turn.
fn commands(piece: &Piece, keyspaces: &[&str]) -> Vec<Vec<String>> {
    let names_keyspace = piece.arguments.iter().any(|argument| argument == "--");
    if names_keyspace || !keyspaces.iter().any(|keyspace| keyspace.starts_with(STAGING_PREFIX)) {
        return vec![piece.arguments.clone()];
    }
    let cleaned = keyspaces.iter().filter(|keyspace| needs_cleanup(keyspace));
    cleaned.map(|keyspace| [piece.arguments.clone(), words(["--", keyspace])].concat()).collect()
}

fn needs_cleanup(keyspace: &str) -> bool {
    !LOCAL_KEYSPACES.contains(&keyspace) && !keyspace.starts_with(STAGING_PREFIX) && !is_lock_keyspace(keyspace)
}

fn pieces(tables: Vec<(String, String, Option<i64>)>) -> Vec<Piece> {
    // Cleanup reads SSTables only. Rows written while the join was streaming may still be in a memtable.
    let flush = Piece { key: "1".to_owned(), description: "flush".to_owned(), arguments: words(["flush"]) };
    let large = tables
        .into_iter()
        .filter(|(keyspace, _, size)| needs_cleanup(keyspace) && *size >= Some(LARGE_TABLE_MIB))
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
fn check_output(output: &str) -> Result<(), JobError> {
    match output.lines().map(str::trim).find(|line| line.starts_with("Aborted") || line.starts_with("Failed")) {
        Some(line) => Err(JobError::Aborted { line: line.to_owned() }),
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
            table("pilotmesh_restore_1", "orders", Some(900)),
        ]);
        pieces.sort_by(|a, b| a.key.cmp(&b.key));
        let commands: Vec<String> = pieces.iter().map(|piece| piece.arguments.join(" ")).collect();
        assert_eq!(
            commands,
            ["flush", "cleanup -j 1 -- archive orders", "cleanup -j 1 -- shop orders", "cleanup -j 1"]
        );
    }

    #[test]
    fn staging_keyspace_is_neither_flushed_nor_cleaned() {
        let pieces = pieces(vec![("shop".to_owned(), "orders".to_owned(), Some(64))]);
        let run = |keyspaces: &[&str]| -> Vec<String> {
            pieces.iter().flat_map(|piece| commands(piece, keyspaces)).map(|command| command.join(" ")).collect()
        };
        assert_eq!(run(&["system", "shop"]), ["flush", "cleanup -j 1 -- shop orders", "cleanup -j 1"]);
        assert_eq!(
            run(&["system", "pilotmesh_restore_1", "pilotmesh_lock_1", "shop"]),
            ["flush -- shop", "cleanup -j 1 -- shop orders", "cleanup -j 1 -- shop"]
        );
    }

    #[test]
    fn aborted_cleanup_fails_although_nodetool_succeeds() {
        let aborted =
            "Aborted cleaning up for at least one table in keyspace shop, check server logs for more information.";
        let error = check_output(&format!("WARN slow clock\n{aborted}\n")).expect_err("was aborted");
        assert_eq!(error.to_string(), format!("nodetool: {aborted}"));
        check_output("").expect("has succeeded");
    }
}
