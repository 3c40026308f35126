//! The names of groups. Each bootstrap takes a new one, so that two groups never assign the same GTID.

use super::gtid::{GtidSet, Source};
use super::uuid::Uuid;
use derive_more::Display;
use protocol::regroup::Group;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::str::FromStr;

/// The middle of every name. It makes a UUID of version 8, which MySQL never generates.
const MARK: u128 = 0x8d5a_b10c;
const MARK_BITS: u32 = 32;
const PART_BITS: u32 = 48;
const LARGEST_PART: u64 = (1 << PART_BITS) - 1;
/// The bits of a term that hold the view's number.
const VIEW_BITS: u32 = 24;

/// A history in which no transaction was dropped. A formation, a restore and an approved loss each begin a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Display)]
#[display("{_0:012x}")]
pub struct Lineage(u64);

impl Lineage {
    /// The lineage for a text that is unique to its beginning, such as the cluster's ID with a generation.
    pub fn derive(seed: &str) -> Self {
        let hash = Sha256::digest(seed.as_bytes());
        Self(hash.iter().take(6).fold(0, |number, byte| (number << 8) | u64::from(*byte)))
    }
}

/// A `group_replication_group_name` that the pilots chose: `LLLLLLLL-LLLL-8d5a-b10c-GGGGGGGGGGGG`, with the lineage and the
/// generation. Names order by generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Display)]
#[serde(try_from = "String", into = "String")]
#[display("{}", self.uuid())]
pub struct GroupName {
    generation: u64,
    lineage: Lineage,
}

/// Text that is not a [`GroupName`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not the name of a group that the pilots bootstrapped")]
pub struct GroupNameError(String);

impl GroupName {
    /// The name of this generation, of which 48 bits are kept.
    pub fn new(lineage: Lineage, generation: u64) -> Self {
        Self { generation: generation.min(LARGEST_PART), lineage }
    }

    /// The name of the group that the coordinator has chosen.
    pub fn of(group: Group) -> Self {
        Self::new(Lineage(group.lineage & LARGEST_PART), u64::from(group.generation))
    }

    /// The same group, as a report names it.
    pub fn group(self) -> Group {
        Group { generation: u32::try_from(self.generation).unwrap_or(u32::MAX), lineage: self.lineage.0 }
    }

    /// The name that this UUID is, unless it is a server's or another group's.
    pub fn from_uuid(uuid: Uuid) -> Option<Self> {
        let number = u128::from_be_bytes(uuid.to_bytes());
        if (number >> PART_BITS) & u128::from(u32::MAX) != MARK {
            return None;
        }
        let lineage = u64::try_from(number >> (PART_BITS + MARK_BITS)).ok()?;
        let generation = u64::try_from(number & u128::from(LARGEST_PART)).ok()?;
        Some(Self { generation, lineage: Lineage(lineage) })
    }

    /// The groups that have written a transaction of this set, oldest first. After a restore, some are another cluster's.
    pub fn all_in(set: &GtidSet) -> Vec<Self> {
        let mut names: Vec<Self> = set.intervals().filter_map(|(source, _)| Self::from_uuid(source.uuid())).collect();
        names.sort();
        names.dedup();
        names
    }

    /// Which bootstrap of the cluster this is.
    pub fn generation(self) -> u64 {
        self.generation
    }

    /// The history that the group continues.
    pub fn lineage(self) -> Lineage {
        self.lineage
    }

    /// The name as a UUID.
    pub fn uuid(self) -> Uuid {
        let lineage = u128::from(self.lineage.0) << (PART_BITS + MARK_BITS);
        let number = lineage | (MARK << PART_BITS) | u128::from(self.generation);
        Uuid::from_bytes(number.to_be_bytes())
    }

    /// The source of the group's untagged transactions.
    pub fn source(self) -> Source {
        Source::untagged(self.uuid())
    }

    /// A number that grows with each view of the group, and with each later group.
    pub fn term(self, view: u64) -> u64 {
        let views = 1 << VIEW_BITS;
        self.generation.saturating_mul(views).saturating_add(view.min(views - 1))
    }
}

impl FromStr for GroupName {
    type Err = GroupNameError;

    fn from_str(text: &str) -> Result<Self, GroupNameError> {
        text.parse().ok().and_then(Self::from_uuid).ok_or_else(|| GroupNameError(text.to_owned()))
    }
}

impl TryFrom<String> for GroupName {
    type Error = GroupNameError;

    fn try_from(text: String) -> Result<Self, GroupNameError> {
        text.parse()
    }
}

impl From<GroupName> for String {
    fn from(name: GroupName) -> Self {
        name.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_has_a_fixed_layout_and_is_read_back() {
        let name = GroupName::new(Lineage::derive("abc"), 26);
        assert_eq!(name.to_string(), "ba7816bf-8f01-8d5a-b10c-00000000001a");
        assert_eq!(name.to_string().parse::<GroupName>(), Ok(name));
        assert_eq!(GroupName::of(name.group()), name);
    }

    #[test]
    fn server_uuid_is_no_group_name() {
        assert!("3e11fa47-71ca-11e1-9e33-c80aa9429562".parse::<GroupName>().is_err());
    }

    #[test]
    fn later_generation_outranks_any_view_and_lineage() {
        let old = GroupName::new(Lineage(9), 1);
        let new = GroupName::new(Lineage(1), 2);
        assert!(old < new);
        assert!(old.term(1) < old.term(2));
        assert!(old.term(u64::MAX) < new.term(1));
    }
}
