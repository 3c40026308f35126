//! Whether the replica set can do without a locked member, which stores neither a write nor a vote.

use crate::wire::{documents, integer};
use bson::Document;

const PRIMARY: i64 = 1;
const SECONDARY: i64 = 2;

/// Why the member must not stay locked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Need {
    #[error("the member has become the primary, which takes no writes while it is locked")]
    Writes,
    #[error("there is no primary, and a locked member cannot vote")]
    Election,
    #[error("another member is down, so writes would reach no majority while this one is locked")]
    Majority,
    #[error("the site is being fenced, and a locked member does not receive the write block")]
    Fence,
}

/// Judges by the member's `replSetGetStatus` and its configuration. One or two voters have none to spare, so they must wait.
pub(super) fn need(status: &Document, configuration: &Document) -> Option<Need> {
    let is_voter =
        |member: &&Document| integer(member, "votes") != Some(0) && !member.get_bool("arbiterOnly").unwrap_or(false);
    let voters: Vec<i64> =
        documents(configuration, "members").filter(is_voter).filter_map(|member| integer(member, "_id")).collect();
    if integer(status, "myState") == Some(PRIMARY) {
        return (voters.len() > 1).then_some(Need::Writes);
    }
    let others: Vec<&Document> =
        documents(status, "members").filter(|member| !member.get_bool("self").unwrap_or(false)).collect();
    if !others.iter().any(|member| integer(member, "state") == Some(PRIMARY)) {
        return Some(Need::Election);
    }
    let serving = others
        .iter()
        .filter(|member| matches!(integer(member, "state"), Some(PRIMARY | SECONDARY)))
        .filter(|member| integer(member, "_id").is_some_and(|id| voters.contains(&id)))
        .count();
    (voters.len() > 2 && serving * 2 <= voters.len()).then_some(Need::Majority)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bson::doc;

    const DOWN: i64 = 8;
    const ARBITER: i64 = 7;

    /// Each member's state and votes. The first is the locked one.
    fn judge(members: &[(i64, i32)]) -> Option<Need> {
        let mut seen = Vec::new();
        let mut listed = Vec::new();
        for (id, &(state, votes)) in (0_i32..).zip(members) {
            seen.push(doc! { "_id": id, "state": state, "self": id == 0 });
            listed.push(doc! { "_id": id, "votes": votes, "arbiterOnly": state == ARBITER });
        }
        need(&doc! { "myState": members[0].0, "members": seen }, &doc! { "members": listed })
    }

    #[test]
    fn lock_ends_when_the_set_cannot_work_without_the_member() {
        assert_eq!(judge(&[(SECONDARY, 1), (DOWN, 1), (SECONDARY, 1)]), Some(Need::Election));
        assert_eq!(judge(&[(SECONDARY, 1), (PRIMARY, 1), (DOWN, 1)]), Some(Need::Majority));
        assert_eq!(judge(&[(SECONDARY, 1), (PRIMARY, 1), (DOWN, 1), (SECONDARY, 0)]), Some(Need::Majority));
        assert_eq!(judge(&[(PRIMARY, 1), (SECONDARY, 1), (SECONDARY, 1)]), Some(Need::Writes));
    }

    #[test]
    fn lock_stays_on_a_spare_member_and_in_a_set_that_never_has_one() {
        assert_eq!(judge(&[(SECONDARY, 1), (PRIMARY, 1), (SECONDARY, 1)]), None);
        assert_eq!(judge(&[(SECONDARY, 1), (PRIMARY, 1), (SECONDARY, 1), (SECONDARY, 1), (DOWN, 1)]), None);
        assert_eq!(judge(&[(PRIMARY, 1)]), None);
        assert_eq!(judge(&[(SECONDARY, 1), (PRIMARY, 1)]), None);
        assert_eq!(judge(&[(SECONDARY, 1), (PRIMARY, 1), (ARBITER, 1)]), None);
    }
}
