//! Whose files a member must import to hold all rows that it owns.

use std::collections::{BTreeMap, BTreeSet};

/// A cluster, as far as it decides where a keyspace's rows are.
pub(super) struct Layout<'a> {
    /// Each member's rack and sorted tokens, in the order of the host IDs.
    pub(super) members: Vec<(&'a str, &'a [String])>,
    pub(super) replication: &'a BTreeMap<String, String>,
}

impl Layout<'_> {
    /// The number of members that hold each row, unless the keyspace has several datacenters.
    pub(super) fn replicas(&self) -> Option<usize> {
        let factor = crate::replication::only_factor(self.replication)?;
        Some(factor.min(self.members.len()))
    }

    pub(super) fn all_own_everything(&self) -> bool {
        self.replicas() == Some(self.members.len())
    }

    /// The token sets, grouped by rack. The racks' names do not matter.
    fn racks(&self) -> BTreeSet<BTreeSet<&[String]>> {
        let mut racks: BTreeMap<&str, BTreeSet<&[String]>> = BTreeMap::new();
        for (rack, tokens) in &self.members {
            racks.entry(rack).or_default().insert(tokens);
        }
        racks.into_values().collect()
    }
}

/// The saved member that owned exactly the rows of the live member at `rank`, if every live member has one of its own.
///
/// Otherwise a member needs the files of all. One replica is not enough, because it may have missed acknowledged writes.
pub(super) fn counterpart(saved: &Layout<'_>, live: &Layout<'_>, rank: usize) -> Option<usize> {
    if saved.replication == live.replication && saved.racks() == live.racks() {
        let (_, own) = live.members.get(rank)?;
        return saved.members.iter().position(|(_, tokens)| tokens == own);
    }
    (saved.members.len() == live.members.len() && saved.all_own_everything() && live.all_own_everything())
        .then_some(rank)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A cluster is its replication factor and its members, such as `a1` for rack `a` and token 1.
    fn of_first(saved: (u8, &str), live: (u8, &str)) -> Option<usize> {
        let parsed = [saved, live].map(|(factor, members)| {
            let members: Vec<_> =
                members.split(' ').map(|member| (&member[..1], vec![member[1..].to_owned()])).collect();
            (BTreeMap::from([("dc".to_owned(), factor.to_string())]), members)
        });
        let [saved, live] = parsed.each_ref().map(|(replication, members)| Layout {
            members: members.iter().map(|(rack, tokens)| (*rack, tokens.as_slice())).collect(),
            replication,
        });
        counterpart(&saved, &live, 0)
    }

    #[test]
    fn members_are_matched_by_token_whatever_the_racks_are_called() {
        assert_eq!(of_first((2, "a1 a2 b3"), (2, "y3 x1 x2")), Some(2));
    }

    #[test]
    fn other_tokens_racks_or_replication_need_all_files() {
        for live in [(2, "a1 a2 b4"), (2, "a1 b2 b3"), (3, "a1 a2 b3"), (2, "a1 a2")] {
            assert_eq!(of_first((2, "a1 a2 b3"), live), None, "{live:?}");
        }
    }

    #[test]
    fn full_replicas_are_matched_only_at_the_same_size() {
        assert_eq!(of_first((3, "a1 a2 a3"), (3, "a4 a5 a6")), Some(0));
        assert_eq!(of_first((3, "a1 a2 a3"), (3, "a4 a5")), None);
    }
}
