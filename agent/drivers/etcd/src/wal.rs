//! Reads the member's ID from the start of a file of etcd's write-ahead log.
//!
//! Each record is a little-endian length, a protobuf message and padding. The second record of every file is the metadata.

/// The record type of the metadata.
const METADATA: u64 = 1;

/// The ID in the first bytes of a log file.
pub(crate) fn member_id(mut bytes: &[u8]) -> Option<u64> {
    let _checksum = next_record(&mut bytes)?;
    let mut record = next_record(&mut bytes)?;
    let kind = number_field(&mut record, 1)?;
    let _checksum = number_field(&mut record, 2)?;
    // Field 3 holds a message, whose length follows its tag.
    let mut metadata = record.strip_prefix(&[3 << 3 | 2]).filter(|_| kind == METADATA)?;
    let _length = varint(&mut metadata)?;
    number_field(&mut metadata, 1)
}

fn next_record<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (frame, rest) = bytes.split_first_chunk::<8>()?;
    let length = usize::try_from(u64::from_le_bytes(*frame) & (u64::MAX >> 8)).ok()?;
    *bytes = rest.get(length.checked_next_multiple_of(8)?..)?;
    rest.get(..length)
}

fn number_field(bytes: &mut &[u8], field: u8) -> Option<u64> {
    *bytes = bytes.strip_prefix(&[field << 3])?;
    varint(bytes)
}

fn varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = *bytes.split_off_first()?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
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
}
