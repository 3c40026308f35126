//! What has to be done around a node so that it can join and leave: by the leave program, and by drivers after a look.

use super::{Call, Elasticsearch};
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::consensus::{Configuration, Errand};
use crate::world::database::{FORGOTTEN_AFTER, Stage};
use crate::world::fault::planted::Planted;
use protocol::id::{DatabaseIdentity, PilotName};

/// The bug of who takes what is not served for lost does it after so long.
const ALLOCATES_EMPTY_AFTER: u64 = 45_000;

/// What a leave program does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Next {
    /// It calls for this.
    Call(Call),
    /// Its shards are on their way.
    Wait,
    /// It has left.
    Done,
}

/// What it sees.
#[derive(Debug, Clone, Copy)]
pub(super) struct Leaver<'a> {
    pub(super) node: &'a DatabaseIdentity,
    /// What lies on it moves away.
    pub(super) excluded: bool,
    /// Shards of which something lies on it, or may.
    pub(super) holds: bool,
    /// It counts in the voting configuration.
    pub(super) votes: bool,
    /// It is kept out of it.
    pub(super) excluded_from_vote: bool,
    /// It is a member.
    pub(super) full: bool,
}

/// Decides that. Pure.
pub(super) fn next(leaver: Leaver<'_>) -> Next {
    let node = || leaver.node.clone();
    if !leaver.excluded {
        Next::Call(Call::Exclude(node()))
    } else if leaver.holds {
        Next::Wait
    } else if leaver.votes || !leaver.excluded_from_vote {
        Next::Call(Call::ExcludeVote(node()))
    } else if leaver.full {
        Next::Call(Call::Strike(node()))
    } else {
        Next::Done
    }
}

/// What the driver beside the master does for the others that are gone. Pure.
pub(super) fn tidy(state: &Elasticsearch, configuration: &Configuration, now: u64) -> Option<Call> {
    let is_member = |node: &DatabaseIdentity| configuration.is_full(node);
    if state.shards.has_given_up() {
        return Some(Call::Reroute);
    }
    // Its join was given up, and it got the vote when it found the master.
    let long = |node: &DatabaseIdentity| state.absent.get(node).is_some_and(|since| now > since + FORGOTTEN_AFTER);
    let votes = |node: &&DatabaseIdentity| !is_member(node) && !state.vote_exclusions.contains_key(*node) && long(node);
    if let Some(node) = configuration.voters().find(votes) {
        return Some(Call::ExcludeVote(node.clone()));
    }
    let over = |node: &DatabaseIdentity| !state.is_there(node, configuration) && !is_member(node);
    // It came back after all, and has become a member.
    let returned = |node: &DatabaseIdentity| is_member(node) && !state.excluded.contains(node);
    if !state.vote_exclusions.is_empty() && state.vote_exclusions.keys().all(|node| over(node) || returned(node)) {
        return Some(Call::ClearVotes { waits: !state.vote_exclusions.keys().any(returned) });
    }
    state.excluded.iter().find(|node| over(node)).map(|node| Call::Include(node.clone()))
}

/// What the driver beside a node does that has left and came up once more: it was away when an exclusion of it was cleared, and got a
/// vote, or seems to join. Pure.
pub(super) fn back_after_it_left(
    state: &Elasticsearch,
    configuration: &Configuration,
    node: &DatabaseIdentity,
) -> Option<Call> {
    let excluded = state.is_excluded(node);
    if !state.vote_exclusions.contains_key(node) && (!excluded || configuration.is_voter(node)) {
        return Some(Call::ExcludeVote(node.clone()));
    }
    (!excluded).then(|| Call::Exclude(node.clone()))
}

impl World {
    /// The leave program: gone is who has no shard, no vote, and is no member.
    pub(crate) fn leave_elasticsearch_on(&mut self, errand: &Errand, pod: &PilotName) {
        let Some(claim) = self.pods.get(pod).map(|p| p.claim.clone()) else { return };
        let Some(node) = self.volumes.get(&claim).and_then(|v| v.data.as_ref()).map(|d| d.identity.clone()) else {
            return;
        };
        let others = self.others_that_serve(pod);
        let Some((through, leader)) = self.reached_through(pod, others) else {
            self.leave_fails(pod, "no other node is reached that knows a master");
            return;
        };
        let Some(configuration) = self.configuration_of(&leader) else { return };
        let state = &self.elasticsearch;
        let planted = self.options.planted;
        // Excluded, it gets nothing back after a restart: it looks empty, and its disk has what others lack.
        let full = configuration.is_full(&node);
        let lack = full && state.shards.lack_copies_without(&node, self.full_nodes().saturating_sub(1));
        let holds = state.shards.copies_on(&node) > 0 || lack;
        let keeps_vote = planted == Some(Planted::LeavesWithVote);
        let leaver = Leaver {
            node: &node,
            excluded: state.excluded.contains(&node),
            holds: holds && planted != Some(Planted::DrainUncounted),
            votes: configuration.is_voter(&node) && !keeps_vote,
            excluded_from_vote: state.vote_exclusions.contains_key(&node) || keeps_vote,
            full,
        };
        match next(leaver) {
            Next::Call(call) => {
                self.elasticsearch.threshold_off |= planted == Some(Planted::ThresholdOff);
                self.call_members(errand.clone(), call.into(), through);
            }
            Next::Wait => self.errand_again(errand),
            Next::Done => {
                self.tell(format!("the leave of {pod} is done: {node} holds nothing, and is no member"));
                self.node_is(pod, &claim, Stage::Left);
                self.end_leave(pod, 0);
            }
        }
    }

    /// A driver admits its own node when that has found its master; the one beside the master looks after what others left behind.
    pub(crate) fn tend_elasticsearch(&mut self, life: Life) {
        let Some(agent) = self.agents.get(&life).filter(|a| !a.paused && !self.consensus.calling.contains(&life))
        else {
            return;
        };
        let pod = agent.place().clone();
        let Some(address) = self.pods.get(&pod).map(|own| own.address.clone()) else { return };
        let Some(process) = self.databases.processes.get(&pod) else { return };
        let Some(leader) = self.leader_of(&pod) else { return };
        let Some(configuration) = self.configuration_of(&leader) else { return };
        let call = if matches!(process.stage, Stage::Joining(_)) && !configuration.is_full(&process.identity) {
            Some(Call::Admit(process.identity.clone()))
        } else if process.stage == Stage::Left {
            back_after_it_left(&self.elasticsearch, configuration, &process.identity)
        } else if leader.pod == pod {
            self.tidy_with_bugs(configuration, &leader.identity)
        } else {
            None
        };
        if let Some(call) = call {
            self.consensus.calling.insert(life);
            self.call_members(Errand::Tend { life }, call.into(), (pod, address));
        }
    }

    fn tidy_with_bugs(&self, configuration: &Configuration, own: &DatabaseIdentity) -> Option<Call> {
        let state = &self.elasticsearch;
        match self.options.planted {
            Some(Planted::ClearsAtOnce) if !state.vote_exclusions.is_empty() => Some(Call::ClearVotes { waits: false }),
            Some(Planted::ExclusionsForgotten) => state.shards.has_given_up().then_some(Call::Reroute),
            Some(Planted::AllocatesEmpty)
                if state.red_since.is_some_and(|since| self.now > since + ALLOCATES_EMPTY_AFTER) =>
            {
                Some(Call::AllocateEmpty(own.clone()))
            }
            Some(_) | None => tidy(state, configuration, self.now),
        }
    }
}

#[cfg(test)]
mod tests;
