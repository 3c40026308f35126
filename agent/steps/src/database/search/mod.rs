//! The membership procedures of OpenSearch and Elasticsearch.
//!
//! A node that is down appears in none of the server's own lists, so the pilots keep the list of members in the cluster settings,
//! and allow shards only on members. A node is admitted once it has found the cluster manager, and removed once it holds nothing.
//!
//! [`next`] derives one call from the observed state. Every call is idempotent, so an interrupted procedure resumes by looking again.

mod observe;
pub mod tolerance;
mod view;
pub mod zone;

pub use observe::{observe, ring_without_manager};
pub use protocol::search::Goal;
pub use view::{AdminView, DynamicSettings, Node, Shard};

use derive_more::Display;
use protocol::id::DatabaseIdentity;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A voter that is not a member loses its vote after this absence. A shorter one may be the restart of a joining node.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);

/// One change of the cluster state.
#[derive(Debug, Clone, PartialEq, Eq, Display)]
pub enum AdminCall {
    /// Writes the first list of members, from [`AdminView::members`]. Admitting the nodes of an adopted cluster one by one would
    /// start moving all shards to the first.
    #[display("write the list of members")]
    Enrol,
    /// Adds the node to the members, in place of an absent member with the same name.
    #[display("admit node {_0}")]
    Admit(DatabaseIdentity),
    /// Excludes the node from shard allocation.
    #[display("exclude node {_0} from shard allocation")]
    Exclude(DatabaseIdentity),
    /// Lifts the allocation exclusion of a member that stays.
    #[display("allow shards on node {_0} again")]
    CancelExclusion(DatabaseIdentity),
    /// Excludes the node from the voting configuration.
    #[display("exclude node {_0} from voting")]
    ExcludeVote(DatabaseIdentity),
    /// Removes the node from the members.
    #[display("remove node {_0} from the members")]
    Remove(DatabaseIdentity),
    /// Clears all voting exclusions.
    #[display("clear the voting exclusions")]
    ClearVotes {
        /// Whether the server refuses while an excluded node is still in the cluster.
        wait_for_removal: bool,
    },
    /// Drops the allocation exclusion of a node that has left.
    #[display("clear the allocation exclusion of node {_0}")]
    Forget(DatabaseIdentity),
    /// Rewrites the allocation filters from the list of members.
    #[display("restore the allocation filters")]
    RestoreFilters,
    /// Retries allocations that have failed too often.
    #[display("retry failed shard allocations")]
    RetryFailed,
    /// Allows only primaries to be allocated.
    #[display("hold replica allocation")]
    HoldAllocation,
    /// Undoes [`Self::HoldAllocation`].
    #[display("resume replica allocation")]
    ReleaseAllocation,
    /// Changes persistent cluster settings for the user.
    #[display("apply the dynamic settings")]
    Configure {
        /// The new values. Null resets a setting.
        changes: BTreeMap<String, Value>,
        /// The new value of [`DynamicSettings::applied`].
        applied: BTreeSet<String>,
    },
}

/// The next step towards a goal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Make this call, then look again.
    Call(AdminCall),
    /// Look again later, for this reason.
    Wait(String),
    /// The goal is reached.
    Done,
}

/// The next step towards `goal` for `member`. The goals that concern the whole cluster ignore `member`.
pub fn next(goal: Goal, member: &DatabaseIdentity, seen: &AdminView) -> Next {
    let node = seen.node(member);
    match goal {
        Goal::Admit => admit(member, seen),
        Goal::Drain => drain(member, node, seen.undrained(member)),
        Goal::CancelDrain if seen.is_member(member) && node.excluded => {
            Next::Call(AdminCall::CancelExclusion(member.clone()))
        }
        Goal::Remove => remove(member, seen),
        // A restriction that the user has set stays the user's: it is neither replaced nor lifted.
        Goal::PrepareRestart if !seen.allocation_restricted => Next::Call(AdminCall::HoldAllocation),
        Goal::FinishRestart if seen.allocation_held => Next::Call(AdminCall::ReleaseAllocation),
        Goal::Tidy => tidy(seen).map_or(Next::Done, Next::Call),
        Goal::Enrol if !seen.is_listed() => Next::Call(AdminCall::Enrol),
        Goal::Configure => configure(&seen.settings),
        Goal::CancelDrain | Goal::PrepareRestart | Goal::FinishRestart | Goal::Enrol => Next::Done,
        Goal::Unknown => Next::Wait("this pilot is too old for the command".to_owned()),
    }
}

fn admit(member: &DatabaseIdentity, seen: &AdminView) -> Next {
    let node = seen.node(member);
    if seen.is_member(member) {
        return Next::Done;
    }
    if !node.is_present() {
        return Next::Wait("the node has not joined the cluster yet".to_owned());
    }
    if !seen.is_listed() {
        return Next::Wait("the cluster has no list of members yet".to_owned());
    }
    match seen.namesakes(member).find(|(_, other)| other.is_present()) {
        Some((other, _)) => Next::Wait(format!("member {other} is running under the same name, {}", node.name)),
        None => Next::Call(AdminCall::Admit(member.clone())),
    }
}

fn drain(member: &DatabaseIdentity, node: &Node, undrained: Option<&Shard>) -> Next {
    if !node.excluded {
        return Next::Call(AdminCall::Exclude(member.clone()));
    }
    match undrained {
        Some(shard) => Next::Wait(format!("shard {} of index {} has not moved yet", shard.number, shard.index)),
        None => Next::Done,
    }
}

fn remove(member: &DatabaseIdentity, seen: &AdminView) -> Next {
    let node = seen.node(member);
    // A node without a vote is excluded too: it would get one as soon as another node goes down. The server ignores the exclusion
    // of a node that is not manager-eligible.
    let may_vote = node.votes || (node.manager_eligible && !node.vote_excluded);
    match drain(member, node, seen.undrained_after_grant(member)) {
        Next::Done if may_vote => Next::Call(AdminCall::ExcludeVote(member.clone())),
        Next::Done if node.member => Next::Call(AdminCall::Remove(member.clone())),
        next @ (Next::Call(_) | Next::Wait(_) | Next::Done) => next,
    }
}

fn configure(settings: &DynamicSettings) -> Next {
    let Some(wanted) = &settings.wanted else { return Next::Done };
    let set = wanted.iter().filter(|(name, value)| settings.current.get(*name) != Some(value));
    let reset = settings.applied.iter().filter(|name| !wanted.contains_key(*name)).map(|name| (name, &Value::Null));
    let changes: BTreeMap<String, Value> =
        set.chain(reset).map(|(name, value)| (name.clone(), value.clone())).collect();
    match &settings.rejected {
        _ if changes.is_empty() && wanted.keys().eq(&settings.applied) => Next::Done,
        Some(why) => Next::Wait(why.clone()),
        None => Next::Call(AdminCall::Configure { changes, applied: wanted.keys().cloned().collect() }),
    }
}

fn tidy(seen: &AdminView) -> Option<AdminCall> {
    // Without the list, a member that is down cannot be told from one that has left.
    if !seen.is_listed() {
        return None;
    }
    if seen.filters_changed {
        return Some(AdminCall::RestoreFilters);
    }
    if seen.retry_due {
        return Some(AdminCall::RetryFailed);
    }
    let find = |wanted: fn(&Node) -> bool| seen.nodes.iter().find(|(_, node)| wanted(node)).map(|(id, _)| id.clone());
    // A node gets its vote when it finds the cluster manager, even if its join is abandoned afterwards.
    let abandoned = |node: &Node| {
        node.votes && !node.member && !node.vote_excluded && node.absent_for.is_some_and(|time| time > ABANDONED_AFTER)
    };
    if let Some(id) = find(abandoned) {
        return Some(AdminCall::ExcludeVote(id));
    }
    // The server clears voting exclusions only all at once.
    let stays = |node: &Node| node.member && !node.excluded;
    let excluded: Vec<&Node> = seen.nodes.values().filter(|node| node.vote_excluded).collect();
    if !excluded.is_empty() && excluded.iter().all(|node| node.has_left() || stays(node)) {
        return Some(AdminCall::ClearVotes { wait_for_removal: excluded.iter().all(|node| node.has_left()) });
    }
    find(|node| node.excluded && node.has_left()).map(AdminCall::Forget)
}

#[cfg(test)]
mod tests;
