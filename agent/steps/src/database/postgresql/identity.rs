//! The names of a member and of its cluster's history.

use derive_more::Display;
use election::VoterId;
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};

/// Drawn at each formation, adoption, restore and recovery. Terms and voter lists only compare within one lineage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Display)]
#[display("{_0:016x}")]
pub struct Lineage(pub u64);

impl Lineage {
    /// The lineage of volumes that were restored from snapshots, and accepted with this word. They will reuse timeline
    /// numbers, so their WAL must not continue the archive of this one.
    pub fn restored(self, word: &str) -> Self {
        // FNV-1a, which every release must compute alike.
        let hash = word.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        Self(((self.0 >> 32) << 32) | u64::from(hash))
    }

    /// Whether the two are equal, or differ only through [`Self::restored`].
    pub fn is_related(self, other: Self) -> bool {
        self.0 >> 32 == other.0 >> 32
    }
}

/// The identity under which the cluster state records this voter.
pub fn identity(voter: VoterId) -> DatabaseIdentity {
    DatabaseIdentity::new(format!("{:016x}", voter.0))
}

/// The voter with this identity, if it is one that [`identity`] returns.
pub fn voter(identity: &DatabaseIdentity) -> Option<VoterId> {
    parse(identity.as_str())
}

/// Reads exactly 16 hexadecimal digits.
pub(super) fn parse(text: &str) -> Option<VoterId> {
    if text.len() != 16 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    u64::from_str_radix(text, 16).ok().map(VoterId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restored_lineage_depends_only_on_the_formation_and_the_last_word() {
        let formed = Lineage(0x1234_5678_0000_0001);
        assert_eq!(formed.restored("a"), Lineage(0x1234_5678_e40c_292c));
        assert_eq!(formed.restored("b").restored("a"), formed.restored("a"));
        assert!(formed.is_related(formed.restored("a")));
        assert!(!formed.is_related(Lineage(1)));
    }

    #[test]
    fn only_sixteen_digits_are_an_identity() {
        assert_eq!(identity(VoterId(0xab)).as_str(), "00000000000000ab");
        assert_eq!(voter(&identity(VoterId(u64::MAX))), Some(VoterId(u64::MAX)));
        for text in ["ab", "+0000000000000ab", "00000000000000ag", ""] {
            assert_eq!(voter(&DatabaseIdentity::new(text)), None, "{text}");
        }
    }
}
