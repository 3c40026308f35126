//! The members of a cluster, and where their servers are.

use election::VoterId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Where members reach a server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Address {
    /// The name or address that its certificate is valid for.
    pub host: String,
    /// The address to connect to, so that a failover does not wait for DNS.
    pub ip: Option<IpAddr>,
    /// The server's port.
    pub port: u16,
    /// The name of its pod, for messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<String>,
}

impl Address {
    /// The server at this host, address and port.
    pub fn new(host: String, ip: Option<IpAddr>, port: u16) -> Self {
        Self { host, ip, port, pod: None }
    }
}

/// Another member, for which the supervisor keeps a slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// Its volume.
    pub id: VoterId,
    /// Its server. Absent if its pilot has not been heard since this one started.
    pub address: Option<Address>,
    /// Whether it is outside the voter list.
    pub learner: bool,
}

/// The members during a major upgrade. They are reported as voters, although only the primary votes for a while.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Roster {
    /// The voters before and after the upgrade, including the primary.
    pub members: BTreeSet<VoterId>,
    /// Whether only the primary is to vote.
    pub alone: bool,
}

impl Roster {
    /// Only the primary votes, and the other members are learners.
    pub fn alone(members: BTreeSet<VoterId>) -> Self {
        Self { members, alone: true }
    }

    /// Each member votes again once it has caught up.
    pub fn restored(members: BTreeSet<VoterId>) -> Self {
        Self { members, alone: false }
    }
}
