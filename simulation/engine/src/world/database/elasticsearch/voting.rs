//! The voting configuration: it follows the nodes that are there, by itself.

use crate::world::database::consensus::{Configuration, quorum};
use protocol::id::DatabaseIdentity;
use std::collections::BTreeSet;

/// Who is to vote from now on. Pure.
///
/// An odd number, since one more would tolerate no more losses: of the nodes that are there, who leads first, then those that
/// vote already. Where three vote it never falls below three while nobody is excluded, so that of two nodes that go one after the
/// other the second does not take the quorum with it. Nobody votes who is excluded. Where those that are there would be no
/// quorum of what came of it, all stays as it is.
pub(super) fn voters(
    configuration: &Configuration,
    there: &BTreeSet<DatabaseIdentity>,
    excluded: impl Fn(&DatabaseIdentity) -> bool,
    leader: &DatabaseIdentity,
) -> BTreeSet<DatabaseIdentity> {
    let before: BTreeSet<DatabaseIdentity> = configuration.voters().cloned().collect();
    let mut candidates: Vec<&DatabaseIdentity> = there.union(&before).filter(|node| !excluded(node)).collect();
    candidates.sort_by_key(|node| (*node != leader, !there.contains(*node), !before.contains(*node), (*node).clone()));
    let present = candidates.iter().filter(|node| there.contains(**node)).count();
    let voting = candidates.iter().filter(|node| before.contains(**node)).count();
    let odd = present - usize::from(present > 0 && present.is_multiple_of(2));
    let least = if voting < 3 { 1 } else { 3 };
    let after: BTreeSet<DatabaseIdentity> = candidates.into_iter().take(odd.max(least)).cloned().collect();
    let agree = after.intersection(there).count();
    if !after.is_empty() && agree >= quorum(after.len()) { after } else { before }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::id::PilotName;

    fn ids(names: &[&str]) -> BTreeSet<DatabaseIdentity> {
        names.iter().map(|name| DatabaseIdentity::new(*name)).collect()
    }

    /// Who votes after `voting` did, with `there` being there, `out` excluded, and `a` leading.
    fn after(voting: &[&str], there: &[&str], out: &[&str]) -> BTreeSet<DatabaseIdentity> {
        let pod = PilotName::parse("db-0").expect("a name");
        let configuration = ids(voting).iter().fold(Configuration::default(), |all, id| all.with(id, &pod, true));
        voters(&configuration, &ids(there), |node| ids(out).contains(node), &DatabaseIdentity::new("a"))
    }

    #[test]
    fn it_grows_by_two_and_stays_odd() {
        assert_eq!(after(&["a"], &["a", "b"], &[]), ids(&["a"]));
        assert_eq!(after(&["a"], &["a", "b", "c"], &[]), ids(&["a", "b", "c"]));
        assert_eq!(after(&["a", "b", "c"], &["a", "b", "c", "d"], &[]), ids(&["a", "b", "c"]));
    }

    #[test]
    fn one_that_is_away_is_replaced_by_one_that_is_there_and_three_stay_three() {
        assert_eq!(after(&["a", "b", "c"], &["a", "b", "d"], &[]), ids(&["a", "b", "d"]));
        assert_eq!(after(&["a", "b", "c"], &["a", "b"], &[]), ids(&["a", "b", "c"]));
        assert_eq!(after(&["a", "b", "c", "d", "e"], &["a", "b", "c"], &[]), ids(&["a", "b", "c"]));
    }

    #[test]
    fn of_three_one_that_is_excluded_leaves_one_with_the_vote() {
        assert_eq!(after(&["a", "b", "c"], &["a", "b", "c"], &["c"]), ids(&["a"]));
        assert_eq!(after(&["a", "b", "c"], &["a", "b", "c", "d"], &["c"]), ids(&["a", "b", "d"]));
    }

    #[test]
    fn where_those_that_are_there_would_be_no_quorum_nothing_changes() {
        assert_eq!(after(&["a", "b", "c"], &["a"], &[]), ids(&["a", "b", "c"]));
    }
}
