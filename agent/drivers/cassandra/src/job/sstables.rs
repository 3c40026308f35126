//! `nodetool upgradesstables`, in pieces: each large table, then all tables.

use super::cleanup::{self, LARGE_TABLE_MIB};
use super::error::JobError;
use super::server::{DISK_USAGE, Server, words};
use crate::{maintenance, versions};
use protocol::job::Piece;
use protocol::maintenance::StorageMode;

const LAST_KEY: &str = "2";

pub(super) async fn plan(server: Server<'_>) -> Result<Vec<Piece>, JobError> {
    let tables: Vec<(String, String, Option<i64>)> = server.query(DISK_USAGE).await?;
    let large =
        tables.into_iter().filter(|(_, _, size)| *size >= Some(LARGE_TABLE_MIB)).map(|(keyspace, table, _)| Piece {
            key: format!("1/{keyspace}/{table}"),
            description: format!("table {keyspace}.{table}"),
            arguments: words(["upgradesstables", "-j", "1", "--", &keyspace, &table]),
        });
    let rest = Piece {
        key: LAST_KEY.to_owned(),
        description: "remaining tables".to_owned(),
        arguments: words(["upgradesstables", "-j", "1"]),
    };
    Ok(large.chain([rest]).collect())
}

pub(super) async fn run(server: Server<'_>, piece: &Piece) -> Result<(), JobError> {
    cleanup::rewrite(server, &piece.arguments).await?;
    if piece.key != LAST_KEY {
        return Ok(());
    }
    // nodetool gives up on a keyspace after five errors and still exits with 0, so only the files prove success.
    let uses_five =
        maintenance::storage_mode(server.query(maintenance::STORAGE_MODE).await?) > Some(StorageMode::Compatible);
    let volume = server.settings.volume.clone();
    let found = tokio::task::spawn_blocking(move || versions::old_sstable(&volume, uses_five)).await;
    match found? {
        Ok(None) => Ok(()),
        Ok(Some(file)) => Err(JobError::OldSstable(file)),
        Err(error) => Err(JobError::ListSstables(error)),
    }
}
