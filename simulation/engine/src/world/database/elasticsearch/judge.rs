//! What must always hold of Elasticsearch's nodes, besides what holds of every database.

use super::Call;
use crate::world::World;
use crate::world::database::consensus::{Configuration, quorum};
use crate::world::invariant::oracle::Rule;
use protocol::id::{DatabaseIdentity, PilotName, Uid};
use protocol::record::{ClusterState, Operation, OperationKind};
use protocol::search::{holds_data, is_manager_eligible};
use std::collections::BTreeMap;
use steps::database::search::AdminCall;

/// Whoever decides may not have noticed yet what is so for less than this.
const NOTICED: u64 = 30_000;
/// Who clears exclusions may not have seen one that is younger than this: its call takes its time.
const SEEN: u64 = 10_000;
/// Every pilot has reported that a node is well after this long.
const SETTLED: u64 = 15_000;

impl World {
    /// Before a change of the cluster state is carried out.
    pub(super) fn judge_state_change(&mut self, call: &Call, before: &Configuration) {
        let state = &self.states.elasticsearch;
        let there = |node: &DatabaseIdentity| state.is_there(node, before);
        let broken = match call {
            Call::Admin(AdminCall::Remove(node))
                if state.shards.copies_on(node) > 0 || state.shards.depend_on(node) =>
            {
                Some((Rule::Drained, format!("{node} leaves, and shards lie on it")))
            }
            Call::Admin(AdminCall::Remove(node)) if before.is_voter(node) => {
                Some((Rule::VoteFirst, format!("{node} leaves, and counts in the voting configuration")))
            }
            Call::Admin(AdminCall::ClearVotes { wait_for_removal: waits }) => {
                // A node that is there makes the call wait, unless it is told not to.
                let early = |(node, since): &(&DatabaseIdentity, &u64)| match there(node) {
                    true => !waits && state.excluded.contains(*node),
                    false => *waits && before.is_full(node) && self.now > **since + SEEN,
                };
                let early = state.vote_exclusions.iter().find(early);
                early.map(|(node, _)| (Rule::Exclusions, format!("{node} has not left, and may vote again")))
            }
            Call::Admin(AdminCall::Forget(node)) if before.is_full(node) => {
                Some((Rule::Exclusions, format!("{node} has not left, and may be given shards again")))
            }
            Call::AllocateEmpty(_) if state.shards.are_red() => {
                Some((Rule::DataStays, format!("{call} while what they held lies on a disk")))
            }
            Call::Admin(_) | Call::AllocateEmpty(_) => None,
        };
        if let Some((rule, why)) = broken {
            self.oracle.broken(rule, why);
        }
    }

    /// Notes since when some data depends on one node alone, or is not served, and who is cut off.
    pub(super) fn watch_copies(&mut self) {
        let (now, nodes) = (self.now, self.data_members());
        let before = std::mem::take(&mut self.states.elasticsearch.needed);
        let configuration = self.consensus.committed_configuration();
        let members = || configuration.into_iter().flat_map(Configuration::members);
        let strangers = members().filter(|(_, member)| member.votes && !member.full);
        let since =
            |node: &DatabaseIdentity| self.states.elasticsearch.voting_strangers.get(node).copied().unwrap_or(now);
        let strangers = strangers.map(|(node, _)| (node.clone(), since(node))).collect();
        let needed = members().map(|(node, _)| node).filter(|node| self.states.elasticsearch.shards.need(node, nodes));
        let needed: BTreeMap<DatabaseIdentity, u64> =
            needed.map(|node| (node.clone(), before.get(node).copied().unwrap_or(now))).collect();
        let is_alone = |pod: &&PilotName| {
            let mut others = self.databases.processes.keys().filter(|other| other != pod).peekable();
            others.peek().is_some() && !others.any(|other| self.reaches(other, pod))
        };
        let since = |pod: &PilotName| self.states.elasticsearch.alone.get(pod).copied().unwrap_or(now);
        let alone = self.databases.processes.keys().filter(is_alone).map(|pod| (pod.clone(), since(pod))).collect();
        let is_well = |pod: &&PilotName| {
            self.options.pools.is_some()
                && !self.broken.hinders_streams(now)
                && self.agents.values().any(|agent| agent.place() == *pod && !agent.paused)
        };
        let since = |pod: &PilotName| self.states.elasticsearch.well_since.get(pod).copied().unwrap_or(now);
        let well = self.consensus.led.iter().filter(is_well).map(|pod| (pod.clone(), since(pod))).collect();
        let state = &mut self.states.elasticsearch;
        state.well_since = well;
        state.alone = alone;
        state.needed = needed;
        state.voting_strangers = strangers;
        state.red_since = if state.shards.are_red() { state.red_since.or(Some(now)) } else { None };
    }

    /// E-SHARD, E-HEALTH and E-VOTE: a node that serves is evicted, by a request of that time.
    pub(crate) fn judge_eviction_of_node(&mut self, pod: &PilotName, sent: u64) {
        // One that hangs serves nobody, and tells nobody what depends on it: to restart it is what helps.
        let Some(process) = self.databases.processes.get(pod).filter(|process| !process.hangs(sent)) else { return };
        let node = process.identity.clone();
        let long = |since: &u64| sent > *since + NOTICED;
        let state = &self.states.elasticsearch;
        // Nor does one that the master does not reach, or nobody: without a master no node is told to be absent.
        if state.absent.get(&node).is_some_and(long) || state.alone.get(pod).is_some_and(long) {
            return;
        }
        if let Some(since) = state.needed.get(&node).filter(|since| long(since)) {
            let why = format!("{pod} is evicted, and has had the last copy of a shard since {since} ms");
            self.oracle.broken(Rule::LastCopy, why);
        } else if let Some(since) = state.red_since.filter(long) {
            let why = format!("{pod} is evicted, and some data has not been served since {since} ms");
            self.oracle.broken(Rule::Health, why);
        }
        let Some(configuration) = self.consensus.committed_configuration() else { return };
        let away = |voter: &&DatabaseIdentity| self.consensus.away.get(*voter).is_some_and(long);
        let well = configuration.voters().filter(|voter| **voter != node && !away(voter)).count();
        if configuration.is_voter(&node) && configuration.votes() > 2 && well < quorum(configuration.votes()) {
            let why = format!("{pod} is evicted, and {well} of {} that vote are left", configuration.votes());
            self.oracle.broken(Rule::VoteFirst, why);
        }
    }

    /// E-ORDER: as a restart is opened. A healthy manager-eligible member waits for the other members that have an outdated pod.
    pub(crate) fn judge_restart_order(&mut self, before: &ClusterState, after: &ClusterState) {
        let Some(Operation { kind: OperationKind::Restart { member, .. }, .. }) = &after.intent else { return };
        let is_manager = |name: &PilotName| is_manager_eligible(&self.options.roles_of(name));
        let state = &self.states.elasticsearch;
        // Only what has been so for long counts: an unavailable member goes first, and the pools get a template one by one.
        let is_settled = |name: &PilotName| state.well_since.get(name).is_some_and(|since| self.now > since + SETTLED);
        if before.intent.is_some() || !is_manager(&member.name) || !after.members.keys().all(is_settled) {
            return;
        }
        let template = self.cluster.template();
        let is_outdated =
            |name: &PilotName| self.pods.get(name).is_some_and(|pod| pod.template != template && !pod.is_ending());
        if let Some(other) = after.members.keys().find(|name| !is_manager(name) && is_outdated(name)) {
            self.oracle.broken(Rule::ManagersLast, format!("{} is restarted while {other} is outdated", member.name));
        }
    }

    /// A member's directory is never put aside, nor the only copy of anything.
    pub(crate) fn judge_node_aside(&mut self, pod: &PilotName, claim: &Uid, runs: bool) {
        let Some(data) = self.volumes.get(claim).and_then(|v| v.data.as_ref()) else { return };
        let ours = data.log.as_ref().is_some_and(|directory| self.consensus.cluster == Some(directory.cluster));
        let member = self.consensus.committed_configuration().is_some_and(|c| c.is_full(&data.identity));
        if !runs && ours && (member || self.states.elasticsearch.shards.depend_on(&data.identity)) {
            let why = format!("the directory of {} at {pod} is put aside, which is a member", data.identity);
            self.oracle.broken(Rule::DataStays, why);
        }
    }

    /// Whether a node still has a part in anything. A vote that it was given a moment ago nobody may have noticed yet.
    pub(crate) fn node_has_part(&self, node: &DatabaseIdentity) -> bool {
        let state = &self.states.elasticsearch;
        let member = self.consensus.committed_configuration().and_then(|configuration| configuration.member(node));
        let votes = state.voting_strangers.get(node).is_some_and(|since| self.now > *since + NOTICED);
        votes || member.is_some_and(|member| member.full) || state.shards.copies_on(node) > 0
    }

    /// What keeps the nodes of Elasticsearch from being those of the record, and its data from being whole, if anything.
    pub(crate) fn elasticsearch_unrest(&self, record: &ClusterState) -> Option<(Rule, String)> {
        let state = &self.states.elasticsearch;
        let rest = |why: String| Some((Rule::Rest, why));
        let configuration = self.consensus.committed_configuration()?;
        if let Some(member) = record.members.values().find(|m| !configuration.is_full(&m.identity)) {
            return rest(format!("{} is no member to its database", member.identity));
        }
        let known = |node: &DatabaseIdentity| record.members.values().any(|m| m.identity == *node);
        if let Some((node, _)) =
            configuration.members().find(|(node, member)| !known(node) && (member.full || member.votes))
        {
            return rest(format!("{node} has a part in the database and is in no record"));
        }
        if !state.vote_exclusions.is_empty() || !state.excluded.is_empty() {
            let why = format!("{:?} may not vote, {:?} may hold nothing", state.vote_exclusions.keys(), state.excluded);
            return Some((Rule::Exclusions, why));
        }
        if state.held || state.unlisted {
            return Some((Rule::Exclusions, "allocation is held, or the members are not listed".to_owned()));
        }
        if let Some(condition) = record
            .conditions
            .iter()
            .find(|c| policies::database::search::conditions::CONDITIONS.contains(&c.kind.as_str()))
        {
            return Some((Rule::Told, format!("{} is reported: {}", condition.kind, condition.message)));
        }
        let data_nodes = record.members.keys().filter(|name| holds_data(&self.options.roles_of(name))).count();
        state.shards.unrest(data_nodes).and_then(rest)
    }

    /// Whether the committed voting configuration has lost its quorum for good, and the pilots say that no manager is
    /// elected. A node that was down may know an older configuration, but cannot be elected with it.
    pub(crate) fn lost_voters_are_reported(&self, record: &ClusterState) -> bool {
        let remains = |voter: &&DatabaseIdentity| !self.lost_identities.contains(*voter);
        let committed = self.consensus.committed_configuration();
        committed
            .is_some_and(|configuration| configuration.voters().filter(remains).count() * 2 <= configuration.votes())
            && record.condition(policies::database::search::conditions::NO_MANAGER).is_some()
    }

    /// Whether the last copy of a shard was lost with this node, and the shard has not been restored.
    pub(crate) fn took_shards_along(&self, node: &DatabaseIdentity) -> bool {
        let state = &self.states.elasticsearch;
        state.lost_with.get(node).into_iter().flatten().any(|shard| state.shards.is_lost(*shard))
    }

    /// Whether only primaries are allocated.
    pub fn allocation_is_held(&self) -> bool {
        self.states.elasticsearch.held
    }

    /// How many nodes may hold no shards, and how many may not vote.
    pub fn exclusions_of_elasticsearch(&self) -> (usize, usize) {
        (self.states.elasticsearch.excluded.len(), self.states.elasticsearch.vote_exclusions.len())
    }

    /// The nodes of Elasticsearch as they are: pod, id, and whether it votes.
    pub fn nodes_of_elasticsearch(&self) -> Vec<(String, String, bool)> {
        let members = self.consensus.committed_configuration().into_iter().flat_map(Configuration::members);
        let full = members.filter(|(_, member)| member.full);
        full.map(|(node, member)| (member.pod.to_string(), node.to_string(), member.votes)).collect()
    }

    /// Whether, by all that is committed anywhere, the voters whose disks are there are no quorum: of two, one is enough for that.
    pub(super) fn voters_are_lost(&self) -> bool {
        let peers = self.peers();
        let mut known = peers.iter().filter_map(|peer| self.configuration_of(peer)).peekable();
        let is_there = |voter: &&DatabaseIdentity| !self.lost_identities.contains(*voter);
        known.peek().is_some() && known.all(|c| c.voters().filter(is_there).count() < quorum(c.votes()))
    }
}
