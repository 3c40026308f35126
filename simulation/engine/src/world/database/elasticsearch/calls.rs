//! The calls that change the cluster state: the master carries them out.

use crate::world::database::consensus::{self, Configuration, Failed, MemberCallKind, Peer};
use crate::world::{World, marks};
use protocol::id::DatabaseIdentity;
use std::fmt;

/// A change of the cluster state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    /// Shards may be allocated to this node from now on: it is a member. One that is not there and had its name before is none.
    Admit(DatabaseIdentity),
    /// What lies on this node moves away.
    Exclude(DatabaseIdentity),
    /// This node votes no more.
    ExcludeVote(DatabaseIdentity),
    /// This node is no member any more.
    Strike(DatabaseIdentity),
    /// All who were excluded may vote again.
    ClearVotes {
        /// Refused while one of them is there (`wait_for_removal`).
        waits: bool,
    },
    /// The exclusion of this node, which is not there any more, is forgotten.
    Include(DatabaseIdentity),
    /// What has been given up is tried again.
    Reroute,
    /// What is not served begins anew, empty, on this node: only a planted bug calls for it.
    AllocateEmpty(DatabaseIdentity),
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Admit(node) => write!(f, "the admission of {node}"),
            Self::Exclude(node) => write!(f, "the exclusion of {node}"),
            Self::ExcludeVote(node) => write!(f, "the exclusion of {node} from the vote"),
            Self::Strike(node) => write!(f, "striking {node} off"),
            Self::ClearVotes { .. } => f.write_str("clearing the exclusions from the vote"),
            Self::Include(node) => write!(f, "clearing the exclusion of {node}"),
            Self::Reroute => f.write_str("the reroute"),
            Self::AllocateEmpty(node) => write!(f, "the allocation of empty shards to {node}"),
        }
    }
}

impl Call {
    /// Its kind.
    pub(crate) fn kind(&self) -> MemberCallKind {
        match self {
            Self::Admit(_) => MemberCallKind::Admit,
            Self::Exclude(_) => MemberCallKind::Exclude,
            Self::ExcludeVote(_) => MemberCallKind::ExcludeVote,
            Self::Strike(_) => MemberCallKind::Strike,
            Self::ClearVotes { .. } => MemberCallKind::ClearVotes,
            Self::Include(_) => MemberCallKind::Include,
            Self::Reroute | Self::AllocateEmpty(_) => MemberCallKind::Reroute,
        }
    }
}

impl From<Call> for consensus::Call {
    fn from(call: Call) -> Self {
        Self::Elasticsearch(call)
    }
}

impl World {
    /// The master carries it out.
    pub(crate) fn change_cluster_state(&mut self, call: &Call, leader: &Peer) -> Result<(), Failed> {
        let Some(before) = self.configuration_of(leader).cloned() else { return Err(Failed::NoQuorum) };
        self.judge_state_change(call, &before);
        let committed = match call {
            Call::Admit(node) => {
                let Some(name) = before.member(node).map(|member| member.pod.clone()) else {
                    return Err(Failed::Refused("names no node of the cluster"));
                };
                let namesake = before.members().find(|(other, member)| *other != node && member.pod == name);
                let lost = namesake.filter(|(other, _)| self.elasticsearch.absent.contains_key(*other));
                if namesake.is_some() && lost.is_none() {
                    return Err(Failed::Refused("names a node whose namesake is there"));
                }
                let lost = lost.map(|(other, _)| other.clone());
                let after = before
                    .map(|other, member| member.full = (member.full || other == node) && Some(other) != lost.as_ref());
                let done = self.commit(Some(after));
                if done && let Some(lost) = lost {
                    self.elasticsearch.excluded.remove(&lost);
                    if before.is_full(&lost) {
                        self.marks.mark(marks::REPLACED);
                    }
                }
                done
            }
            Call::Exclude(node) => {
                let done = self.commit(None);
                if done {
                    self.elasticsearch.excluded.insert(node.clone());
                }
                done
            }
            Call::ExcludeVote(node) => {
                let done = self.commit(None);
                if done {
                    let now = self.now;
                    self.elasticsearch.vote_exclusions.entry(node.clone()).or_insert(now);
                    // It waits until the voting configuration has followed.
                    self.vote_anew();
                }
                if done && self.consensus.is_voter(node) {
                    return Err(Failed::Refused("would leave no quorum"));
                }
                done
            }
            Call::Strike(node) => self.commit(Some(struck_off(&before, node))),
            Call::ClearVotes { waits } => {
                let there = |node: &DatabaseIdentity| self.elasticsearch.is_there(node, &before);
                if *waits && self.elasticsearch.vote_exclusions.keys().any(there) {
                    return Err(Failed::Refused("waits for a node that is there"));
                }
                let done = self.commit(None);
                if done {
                    self.elasticsearch.vote_exclusions.clear();
                }
                done
            }
            Call::Include(node) => {
                let done = self.commit(None);
                if done {
                    self.elasticsearch.excluded.remove(node);
                }
                done
            }
            Call::Reroute => {
                let done = self.commit(None);
                if done {
                    self.elasticsearch.shards.retry();
                }
                done
            }
            Call::AllocateEmpty(node) => {
                let done = self.commit(None);
                if done {
                    self.elasticsearch.shards.allocate_empty(node);
                }
                done
            }
        };
        if committed { Ok(()) } else { Err(Failed::NoQuorum) }
    }
}

fn struck_off(before: &Configuration, node: &DatabaseIdentity) -> Configuration {
    before.map(|other, member| member.full &= other != node)
}
