//! Gossip: what pilots say of themselves, to all, sealed. Knowledge, never authority.
//!
//! [`ChitchatMembership`] runs chitchat. Its datagrams go through [`seal`]: nothing is
//! decoded, kept or answered that is not from a pilot of this mesh, new, and of its newest life.
//!
//! What a shared key cannot do: it proves *a* pilot, not *which*. A pilot that turns on its peers can still lie.

mod chitchat;
mod counters;
mod cut;
mod direct;
pub(crate) mod fallback;
pub mod frame;
mod heartbeat;
mod membership;
mod network;
mod observe;
pub mod reassembly;
mod replay;
pub mod seal;
mod settings;
mod throttle;
mod transport;
mod wake;

#[cfg(test)]
mod tests;

pub use self::chitchat::{ChitchatMembership, GossipError, GossipStart, NextGeneration};
pub use ::chitchat::ChitchatEnvelope;
pub use counters::GossipCounters;
pub use cut::{Cut, CutsNotAllowed};
pub(crate) use direct::Audience;
pub use membership::{
    DEPARTING, Incident, IncidentKind, KEYS, MembershipView, OwnView, PeerView, PublishError, Values, check_values,
};
pub use replay::ReplayWindow;
pub use settings::GossipSettings;
pub use transport::GossipCodec;
pub use wake::{WakeGuard, boottime};
