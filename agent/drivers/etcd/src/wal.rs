//! The records in a file of etcd's write-ahead log.
//!
//! Each record is a little-endian length, a protobuf message and padding. The second record of every file is the metadata.

use crate::protobuf::Message;
use crc_fast::{CrcAlgorithm, Digest};
use std::io::{self, ErrorKind, Read};

/// The field of a record with its type.
pub(crate) const TYPE: u64 = 1;
/// The field with the checksum of all data in the log so far.
const CHECKSUM: u64 = 2;
/// The field with the record's own message.
pub(crate) const DATA: u64 = 3;
/// The record type of the metadata.
const METADATA: u64 = 1;
/// The record type that carries the checksum over from the previous file.
const CARRY: u64 = 4;
/// A longer record is not checked, because it would have to be in memory.
const LONGEST_CHECKED: u64 = 16 << 20;
/// A write that a power loss has interrupted leaves whole sectors of zeros.
const SECTOR: u64 = 512;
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

/// The offset of the first record with a wrong checksum. An interrupted write does not count, because etcd repairs that.
pub(crate) fn first_damaged(mut file: impl Read) -> io::Result<Option<u64>> {
    let mut offset = 0;
    let mut checksum = 0;
    loop {
        let bytes = match read_frame(&mut file) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Ok(None),
            result => result?,
        };
        let Some(bytes) = bytes else { return Ok(None) };
        match next_record(&mut bytes.as_slice()).and_then(|record| continued(checksum, &record)) {
            Some(next) => checksum = next,
            None => return Ok((!is_torn(offset + 8, &bytes[8..])).then_some(offset)),
        }
        offset += bytes.len() as u64;
    }
}

/// The next record with its length and padding. `None` at the end, and for one that is too long.
fn read_frame(file: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
    let mut frame = [0; 8];
    file.read_exact(&mut frame)?;
    let length = u64::from_le_bytes(frame) & (u64::MAX >> 8);
    if length == 0 || length > LONGEST_CHECKED {
        return Ok(None);
    }
    let mut bytes = frame.to_vec();
    bytes.resize(8 + length.next_multiple_of(8) as usize, 0);
    file.read_exact(&mut bytes[8..])?;
    Ok(Some(bytes))
}

/// The log's checksum after this record, if the record has the right one.
fn continued(before: u64, record: &Message) -> Option<u64> {
    let stated = record.number(CHECKSUM).unwrap_or_default();
    if record.number(TYPE)? == CARRY {
        return Some(stated);
    }
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, before ^ u64::from(u32::MAX));
    digest.update(record.bytes(DATA).unwrap_or_default());
    (digest.finalize() == stated).then_some(stated)
}

/// Whether these bytes, which begin at `offset` in their file, are all zeros in one of its sectors.
fn is_torn(offset: u64, bytes: &[u8]) -> bool {
    let (first, rest) = bytes.split_at(bytes.len().min((SECTOR - offset % SECTOR) as usize));
    let mut sectors = std::iter::once(first).chain(rest.chunks(SECTOR as usize));
    sectors.any(|sector| sector.iter().all(|byte| *byte == 0))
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
    fn changed_record_is_damage_but_an_interrupted_write_is_not() {
        let mut records = decode(HEAD).unwrap();
        let entry = [&b"\x08\x02\x10\0\x1a\x80\x10"[..], &[7; 2048]].concat();
        records.push(Message::decode(&entry).unwrap());
        let log = encode(records);
        let check = |bytes: &[u8]| first_damaged(bytes).unwrap();
        assert_eq!(check(&[&log[..], &[0; 64]].concat()), None);
        assert_eq!(check(&log[..1000]), None);
        let mut changed = log.clone();
        changed[1000] ^= 1;
        assert_eq!(check(&changed), Some(HEAD.len() as u64));
        changed[1024..1536].fill(0);
        assert_eq!(check(&changed), None);
    }

    #[test]
    fn records_are_written_as_etcd_writes_them() {
        let preallocated = [HEAD, &[0; 64]].concat();
        let mut records = decode(&preallocated).unwrap();
        records[1].set_number(CHECKSUM, 0);
        assert_eq!(encode(records), HEAD);
    }
}
