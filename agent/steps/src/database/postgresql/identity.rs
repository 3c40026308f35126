//! The names of a member and of its cluster's history.

use election::VoterId;
use protocol::id::DatabaseIdentity;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Drawn at each formation, adoption, restore and recovery. Terms and voter lists only compare within one lineage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Lineage(pub u64);

impl fmt::Display for Lineage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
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
    fn only_sixteen_digits_are_an_identity() {
        assert_eq!(identity(VoterId(0xab)).as_str(), "00000000000000ab");
        assert_eq!(voter(&identity(VoterId(u64::MAX))), Some(VoterId(u64::MAX)));
        for text in ["ab", "+0000000000000ab", "00000000000000ag", ""] {
            assert_eq!(voter(&DatabaseIdentity::new(text)), None, "{text}");
        }
    }
}
