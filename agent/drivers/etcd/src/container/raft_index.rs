//! Moves a freshly restored data directory to a higher Raft index.
//!
//! etcd's default tokens hold the index of their login, and a member waits for that index before it judges one. A restored
//! cluster counts from 1, so it would never answer a client that was logged in before. `etcdutl` has no flag for the index. It
//! is in the log, in the Raft snapshot and in the database file, and etcd refuses to start unless they agree.

use crate::bolt::Database;
use crate::protobuf::Message;
use crate::wal::{self, DATA, TYPE};
use crc_fast::CrcAlgorithm;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::Path;

/// The index and the term of a restored cluster with one member.
const RESTORED: u64 = 1;
const LOG: &str = "wal/0000000000000000-0000000000000000.wal";
/// Its six records are at the start of a preallocated file.
const LONGEST_LOG: u64 = 1 << 20;
/// The record types of an entry, the hard state and a snapshot, each with the field that has its index.
const INDEX_FIELDS: [(u64, u64); 3] = [(2, 3), (3, 3), (5, 1)];

/// The fields of a snapshot file, of the snapshot in it, and of that snapshot's metadata.
const FILE_CHECKSUM: u64 = 1;
const FILE_SNAPSHOT: u64 = 2;
const SNAPSHOT_METADATA: u64 = 2;
const METADATA_INDEX: u64 = 2;

/// Changes the files in this `member` directory. It syncs none of them.
pub(super) fn raise(member: &Path, index: u64) -> io::Result<()> {
    let unknown =
        || io::Error::new(ErrorKind::InvalidData, "this release of etcd has restored it in an unknown format");

    let mut log = Vec::new();
    File::open(member.join(LOG))?.take(LONGEST_LOG).read_to_end(&mut log)?;
    let log = raised_log(&log, index).ok_or_else(unknown)?;
    // The records only grow, so they cover the old ones.
    File::options().write(true).open(member.join(LOG))?.write_all(&log)?;

    let snapshot_at = |index: u64| member.join(format!("snap/{RESTORED:016x}-{index:016x}.snap"));
    // From 3.7 on, the server does not read this file.
    if let Some(snapshot) = driver_core::volume::if_found(fs::read(snapshot_at(RESTORED)))? {
        fs::write(snapshot_at(RESTORED), raised_snapshot(&snapshot, index).ok_or_else(unknown)?)?;
        fs::rename(snapshot_at(RESTORED), snapshot_at(index))?;
    }

    Database::open(&member.join("snap/db"))?.set_applied_index(index)
}

fn raised_log(log: &[u8], index: u64) -> Option<Vec<u8>> {
    let mut records = wal::decode(log)?;
    let mut raised = 0;
    for record in &mut records {
        let Some((_, field)) = INDEX_FIELDS.iter().find(|(kind, _)| record.number(TYPE) == Some(*kind)) else {
            continue;
        };
        // Every log begins with an empty snapshot at the index 0.
        if let Some(mut data) = record.message(DATA).filter(|data| data.number(*field) == Some(RESTORED)) {
            data.set_number(*field, index);
            record.set_message(DATA, &data);
            raised += 1;
        }
    }
    (raised == INDEX_FIELDS.len()).then(|| wal::encode(records))
}

fn raised_snapshot(file: &[u8], index: u64) -> Option<Vec<u8>> {
    let mut file = Message::decode(file)?;
    let mut snapshot = file.message(FILE_SNAPSHOT)?;
    let mut metadata = snapshot.message(SNAPSHOT_METADATA)?;
    metadata.set_number(METADATA_INDEX, index);
    snapshot.set_message(SNAPSHOT_METADATA, &metadata);
    file.set_message(FILE_SNAPSHOT, &snapshot);
    file.set_number(FILE_CHECKSUM, crc_fast::checksum(CrcAlgorithm::Crc32Iscsi, &snapshot.encode()));
    Some(file.encode())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_that_is_not_that_of_a_restore_is_refused() {
        assert_eq!(raised_log(wal::tests::HEAD, 9), None);
    }
}
