//! The records in a file of etcd's write-ahead log.
//!
//! Each record is a little-endian length, a protobuf message and padding. The second record of every file is the metadata.

use crate::protobuf::Message;
use crc_fast::{CrcAlgorithm, Digest};

/// The field of a record with its type.
pub(crate) const TYPE: u64 = 1;
/// The field with the checksum of all data in the log so far.
const CHECKSUM: u64 = 2;
/// The field with the record's own message.
pub(crate) const DATA: u64 = 3;
/// The record type of the metadata.
const METADATA: u64 = 1;
/// The field of the metadata with the member's ID.
const MEMBER: u64 = 1;

/// The ID in the first bytes of a log file.
pub(crate) fn member_id(mut bytes: &[u8]) -> Option<u64> {
    let _checksum = next_record(&mut bytes)?;
    let record = next_record(&mut bytes).filter(|record| record.number(TYPE) == Some(METADATA))?;
    record.message(DATA)?.number(MEMBER)
}

/// The records of a file, which may be preallocated with zeros. `None` if one is damaged.
pub(crate) fn decode(mut bytes: &[u8]) -> Option<Vec<Message>> {
    let mut records = Vec::new();
    while bytes.first_chunk::<8>().is_some_and(|frame| *frame != [0; 8]) {
        records.push(next_record(&mut bytes)?);
    }
    Some(records)
}

/// The first file of a log with these records, whose checksums it computes.
pub(crate) fn encode(records: Vec<Message>) -> Vec<u8> {
    let mut output = Vec::new();
    let mut checksum = Digest::new(CrcAlgorithm::Crc32Iscsi);
    for mut record in records {
        checksum.update(record.bytes(DATA).unwrap_or_default());
        record.set_number(CHECKSUM, checksum.finalize());
        let bytes = record.encode();
        let padding = bytes.len().next_multiple_of(8) - bytes.len();
        let mut frame = (bytes.len() as u64).to_le_bytes();
        if padding > 0 {
            frame[7] = 0x80 | padding as u8;
        }
        output.extend(frame);
        output.extend(bytes);
        output.resize(output.len() + padding, 0);
    }
    output
}

fn next_record(bytes: &mut &[u8]) -> Option<Message> {
    let (frame, rest) = bytes.split_first_chunk::<8>()?;
    let length = usize::try_from(u64::from_le_bytes(*frame) & (u64::MAX >> 8)).ok()?;
    *bytes = rest.get(length.checked_next_multiple_of(8)?..)?;
    Message::decode(rest.get(..length)?)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// The start of a log that etcd 3.5 has written for [`ID`].
    pub(crate) const HEAD: &[u8] =
        b"\x04\0\0\0\0\0\0\x84\x08\x04\x10\0\0\0\0\0\x20\0\0\0\0\0\0\0\x08\x01\x10\xee\xb5\xd3\xd2\x0d\
        \x1a\x16\x08\xaa\xea\xb6\x9f\xd5\xc1\xcf\xa0\x94\x01\x10\xeb\x93\x98\x96\x82\xde\x89\xe7\xde\x01";
    pub(crate) const ID: u64 = 0x9441_3e0d_53ed_b52a;

    #[test]
    fn id_is_read_from_a_whole_head_only() {
        assert_eq!(member_id(HEAD), Some(ID));
        for length in 0..HEAD.len() {
            assert_eq!(member_id(&HEAD[..length]), None);
        }
        assert_eq!(member_id(&[0xff; 64]), None);
    }

    #[test]
    fn records_are_written_as_etcd_writes_them() {
        let preallocated = [HEAD, &[0; 64]].concat();
        let mut records = decode(&preallocated).unwrap();
        records[1].set_number(CHECKSUM, 0);
        assert_eq!(encode(records), HEAD);
    }
}
