//! What the cluster state says about the failures that the cluster survives.

use super::{AdminView, Node};
use protocol::tolerance::Electorate;

const REMEDY: &str = "run `DELETE /_cluster/voting_config_exclusions?wait_for_removal=false`, or resume the pilots";

/// The members that can be elected, and that are not being removed. `None` for fewer than three, of which the server lets one vote.
///
/// The server keeps the number of voters odd, and gives the next eligible node a vote as soon as it needs one. So only an exclusion
/// takes a vote away for good.
pub fn electorate(seen: &AdminView) -> Option<Electorate> {
    let eligible: Vec<&Node> = staying(seen).filter(|node| node.manager_eligible).collect();
    if eligible.len() < 3 {
        return None;
    }
    let voters = eligible.iter().filter(|node| node.votes || !node.vote_excluded).count();
    let remedy = if voters < eligible.len() { REMEDY.to_owned() } else { String::new() };
    Some(Electorate { members: eligible.len(), voters, candidates: voters, remedy })
}

/// The indices that ask for one copy of a shard, or have room for one, although two members hold data.
pub fn single_copies(seen: &AdminView) -> Vec<String> {
    // An index with `auto_expand_replicas` follows the nodes that are present.
    if staying(seen).filter(|node| node.holds_data && node.is_present()).count() < 2 {
        return Vec::new();
    }
    let single = seen.shards.iter().filter(|shard| shard.wanted == 1);
    let mut indices: Vec<String> = single.map(|shard| shard.index.clone()).collect();
    indices.dedup();
    indices
}

fn staying(seen: &AdminView) -> impl Iterator<Item = &Node> {
    seen.members().map(|(_, node)| node).filter(|node| !node.excluded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::search::Shard;
    use protocol::id::DatabaseIdentity;

    fn cluster(members: usize, change_first: impl Fn(&mut Node)) -> AdminView {
        let mut view = AdminView::default();
        for number in 0..members {
            let mut node = Node { absent_for: None, member: true, votes: true, ..Node::UNKNOWN };
            if number == 0 {
                change_first(&mut node);
            }
            view.nodes.insert(DatabaseIdentity::new(number.to_string()), node);
        }
        let shard = |index: &str, wanted: usize| Shard { index: index.to_owned(), wanted, ..Shard::default() };
        view.shards = vec![shard("logs", 1), shard("logs", 1), shard("orders", 2)];
        view
    }

    #[test]
    fn only_an_exclusion_of_a_staying_member_costs_a_vote() {
        let counts = |view: AdminView| electorate(&view).map(|found| (found.members, found.voters));
        let exclude = |node: &mut Node| {
            node.votes = false;
            node.vote_excluded = true;
        };
        assert_eq!(counts(cluster(2, |node| node.votes = false)), None);
        assert_eq!(counts(cluster(4, |node| node.votes = false)), Some((4, 4)));
        assert_eq!(counts(cluster(3, exclude)), Some((3, 2)));
        assert_eq!(counts(cluster(4, |node| node.excluded = true)), Some((3, 3)));
    }

    #[test]
    fn single_copy_counts_only_if_a_second_has_a_place() {
        assert_eq!(single_copies(&cluster(2, |_| ())), ["logs"]);
        assert!(single_copies(&cluster(2, |node| node.holds_data = false)).is_empty());
    }
}
