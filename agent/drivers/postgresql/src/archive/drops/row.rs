//! The leading columns of a row in a system catalog. They have fixed places, which the headers in `catalog/` define.

use crate::archive::records::field;
use driver_core::text::escaped;
use std::rc::Rc;

/// The bytes that have all columns of interest.
const KEPT: usize = 136;
/// Lower OIDs are those of PostgreSQL's own objects.
const FIRST_USER_OID: u32 = 16_384;
/// The connection limit of a database whose `DROP DATABASE` has begun.
const INVALID_DATABASE: i32 = -2;

pub(super) const TABLE: &str = "table";
pub(super) const PARTITION: &str = "partition";

/// The catalogs that are followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Table {
    Class,
    Database,
    Constraint,
    Inherits,
    Namespace,
}

impl Table {
    /// The catalog with this OID, which is also the number of its first file.
    pub(super) fn with_oid(oid: u32) -> Option<Self> {
        match oid {
            1259 => Some(Self::Class),
            1262 => Some(Self::Database),
            2606 => Some(Self::Constraint),
            2611 => Some(Self::Inherits),
            2615 => Some(Self::Namespace),
            _ => None,
        }
    }
}

/// A row of any of those catalogs. Each method says for which it is meant.
#[derive(Clone)]
pub(super) struct Row {
    bytes: Rc<[u8; KEPT]>,
    /// By how many bytes a column of PostgreSQL 18 moves the later ones, in both `pg_class` and `pg_constraint`.
    shift: u8,
}

impl Row {
    pub(super) fn new(data: &[u8], major: u32) -> Self {
        Self { bytes: Rc::new([0; KEPT]), shift: if major >= 18 { 4 } else { 0 } }.with(0, data)
    }

    /// This row, with other bytes from an offset on.
    pub(super) fn with(&self, offset: usize, data: &[u8]) -> Self {
        let mut bytes = *self.bytes;
        for (byte, new) in bytes.iter_mut().skip(offset).zip(data) {
            *byte = *new;
        }
        Self { bytes: Rc::new(bytes), shift: self.shift }
    }

    fn number(&self, offset: usize) -> u32 {
        u32::from_ne_bytes(field(self.bytes.as_slice(), offset))
    }

    fn shifted(&self, offset: usize) -> usize {
        offset + usize::from(self.shift)
    }

    pub(super) fn oid(&self) -> u32 {
        self.number(0)
    }

    pub(super) fn is_users(&self) -> bool {
        self.oid() >= FIRST_USER_OID
    }

    pub(super) fn name(&self) -> String {
        let name = self.bytes[4..68].split(|byte| *byte == 0).next().unwrap_or_default();
        escaped(name)
    }

    /// `pg_class.relnamespace`.
    pub(super) fn schema(&self) -> u32 {
        self.number(68)
    }

    /// `pg_class.relfilenode`. It is 0 if `pg_filenode.map` has the file.
    pub(super) fn file(&self) -> u32 {
        self.number(88)
    }

    /// `pg_class.relrewrite`: the table for which this one is a new copy, as in `VACUUM FULL`.
    pub(super) fn rewrites(&self) -> u32 {
        self.number(self.shifted(128))
    }

    /// What users call this row of `pg_class`. `None` for an index, a sequence, a temporary table and the like.
    pub(super) fn relation_kind(&self) -> Option<&'static str> {
        if self.bytes[self.shifted(114)] == b't' || self.rewrites() != 0 {
            return None;
        }
        match self.bytes[self.shifted(115)] {
            b'r' | b'p' if self.bytes[self.shifted(127)] != 0 => Some(PARTITION),
            b'r' | b'p' => Some(TABLE),
            b'f' => Some("foreign table"),
            b'm' => Some("materialized view"),
            b'v' => Some("view"),
            _ => None,
        }
    }

    /// Whether this row of `pg_constraint` is a foreign key, and not a partition's copy of one.
    pub(super) fn is_foreign_key(&self) -> bool {
        self.bytes[72] == b'f' && self.number(self.shifted(88)) == 0
    }

    /// `pg_inherits.inhparent`. The child has the place of the OID.
    pub(super) fn parent(&self) -> u32 {
        self.number(4)
    }

    /// `pg_constraint.conrelid`.
    pub(super) fn constrained_table(&self) -> u32 {
        self.number(self.shifted(76))
    }

    /// Whether this row of `pg_database` is marked as being dropped.
    pub(super) fn is_invalid_database(&self) -> bool {
        self.number(80).cast_signed() == INVALID_DATABASE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_in_another_encoding_shows_its_bytes() {
        assert_eq!(Row::new(b"\0\0\0\0caf\xe9", 17).name(), r"caf\xe9");
    }
}
