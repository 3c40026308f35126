//! The calls that change the members.

use crate::world::World;
use crate::world::database::consensus::{self, Failed, MemberCallKind, Peer};
use crate::world::fault::planted::Planted;
use protocol::id::{DatabaseIdentity, PilotName};
use std::fmt;
use steps::database::etcd::membership;

/// A change of the members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    /// A new member at the address of this pod.
    Add(PilotName),
    /// A learner becomes a voter.
    Promote(DatabaseIdentity),
    /// A member is removed.
    Remove(DatabaseIdentity),
}

impl Call {
    /// The call that a procedure asks for. In the model, a member's peer URL is the name of its pod.
    pub(super) fn of(call: membership::Call) -> Result<Self, String> {
        match call {
            membership::Call::AddLearner(url) => {
                PilotName::parse(&url).map(Self::Add).map_err(|_| format!("{url} is not the name of a pod"))
            }
            membership::Call::Promote(identity) => Ok(Self::Promote(identity)),
            membership::Call::Remove(identity) => Ok(Self::Remove(identity)),
        }
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add(pod) => write!(f, "member add {pod}"),
            Self::Promote(identity) => write!(f, "member promote {identity}"),
            Self::Remove(identity) => write!(f, "member remove {identity}"),
        }
    }
}

impl consensus::Call for Call {
    fn kind(&self) -> MemberCallKind {
        match self {
            Self::Add(_) => MemberCallKind::Add,
            Self::Promote(_) => MemberCallKind::Promote,
            Self::Remove(_) => MemberCallKind::Remove,
        }
    }

    fn apply(&self, world: &mut World, leader: &Peer) -> Result<(), Failed> {
        world.change_members(self, leader)
    }
}

impl World {
    /// The leader carries it out.
    pub(crate) fn change_members(&mut self, call: &Call, leader: &Peer) -> Result<(), Failed> {
        let Some(before) = self.configuration_of(leader).cloned() else { return Err(Failed::NoQuorum) };
        let after = match call {
            Call::Add(pod) => {
                if before.at(pod).is_some() {
                    return Err(Failed::Refused("names an address that is a member's"));
                }
                if before.learner().is_some() {
                    return Err(Failed::Refused("meets another learner"));
                }
                let votes = self.options.planted == Some(Planted::AddsVoters);
                let identity = self.consensus.mint(pod);
                before.with(&identity, pod, votes)
            }
            Call::Promote(identity) => {
                let Some((_, member)) = before.members().find(|(i, _)| *i == identity) else {
                    return Err(Failed::Refused("names no member"));
                };
                if member.votes {
                    return Ok(());
                }
                if !self.has_caught_up(identity, leader) {
                    return Err(Failed::Refused("names a learner that lacks too much"));
                }
                before.with(identity, &member.pod.clone(), true)
            }
            Call::Remove(identity) => {
                if !before.has(identity) {
                    return Ok(());
                }
                let after = before.without(identity);
                if after.votes() == 0 {
                    return Err(Failed::Refused("names the last member"));
                }
                after
            }
        };
        self.judge_change(call, &before, &after);
        if !self.commit(Some(after)) {
            return Err(Failed::NoQuorum);
        }
        if let Call::Remove(identity) = call {
            self.states.etcd.removed.insert(identity.clone(), self.now);
        }
        Ok(())
    }

    fn has_caught_up(&self, identity: &DatabaseIdentity, leader: &Peer) -> bool {
        let peers = self.peers();
        let learner = peers.iter().find(|p| p.identity == *identity && self.is_led(p, leader));
        // As etcd counts it: nine tenths of what the leader has.
        learner.is_some_and(|p| p.entries * 10 >= leader.entries * 9)
    }
}
