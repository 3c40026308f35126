//! `replSetReconfig`.

use crate::world::World;
use crate::world::database::consensus::{self, Configuration, Failed, MemberCallKind, Peer};
use policies::database::mongodb::MOST_VOTERS;
use protocol::id::{DatabaseIdentity, PilotName};
use std::fmt;
use steps::database::mongodb::member::Standing;
use steps::database::mongodb::membership::Call;

/// The kinds of reconfiguration that a fault can interrupt.
pub(super) const KINDS: [MemberCallKind; 3] = [MemberCallKind::Add, MemberCallKind::Promote, MemberCallKind::Remove];

/// One change of the configuration.
#[derive(Debug)]
pub(super) struct Reconfiguration {
    call: Call,
    kind: MemberCallKind,
    /// The configuration that the caller has read.
    pub(super) before: Configuration,
    pub(super) after: Configuration,
}

impl Reconfiguration {
    /// The change that a procedure asks for. In the model, a member's host is the name of its pod.
    pub(super) fn of(call: Call, before: Configuration) -> Result<Self, String> {
        let (kind, after) = match &call {
            Call::Add(identity, host) => {
                let pod = PilotName::parse(host).map_err(|_| format!("{host} is not the name of a pod"))?;
                (MemberCallKind::Add, before.with(identity, &pod, false))
            }
            Call::Set(identity, standing) => (MemberCallKind::Promote, with_standing(&before, identity, *standing)),
            Call::Remove(identity) => (MemberCallKind::Remove, before.without(identity)),
        };
        Ok(Self { call, kind, before, after })
    }
}

fn with_standing(configuration: &Configuration, identity: &DatabaseIdentity, standing: Standing) -> Configuration {
    configuration.map(|listed, member| {
        if listed == identity {
            member.votes = standing.votes();
            member.full = standing != Standing::Joining;
        }
    })
}

impl fmt::Display for Reconfiguration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the call to {}", self.call)
    }
}

impl consensus::Call for Reconfiguration {
    fn kind(&self) -> MemberCallKind {
        self.kind
    }

    fn apply(&self, world: &mut World, leader: &Peer) -> Result<(), Failed> {
        if world.configuration_of(leader) != Some(&self.before) {
            return Err(Failed::Refused("has an outdated version"));
        }
        if !self.after.is_voter(&leader.identity) {
            return Err(Failed::Refused("removes the primary"));
        }
        if self.after.votes() > MOST_VOTERS {
            return Err(Failed::Refused("has more than seven voters"));
        }
        world.judge_reconfiguration(self);
        if world.commit(Some(self.after.clone())) { Ok(()) } else { Err(Failed::NoQuorum) }
    }
}
