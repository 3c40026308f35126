//! The part of a driver that changes the cluster through the database's own API.

use crate::{BoxFuture, JobContext};
use protocol::admin::{AdminReport, Goal};
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::regroup::Peer;
use protocol::reseed::Reseed;
use std::error::Error;
use std::net::IpAddr;

/// Makes admin calls, for a database that changes its membership through an API.
///
/// The member reports which goals need a call. The coordinator decides when a call is safe, and commands it.
pub trait AdminDriver: Send + Sync {
    /// The member's role, lag and due goals as of the last probe. Must not block. `None` if there is nothing to report.
    fn report(&self) -> Option<AdminReport> {
        None
    }

    /// Receives the other pods whenever gossip changes, if the family regroups. They may be the same as before. Must not block.
    fn set_peers(&self, _peers: Vec<Peer>) {}

    /// Makes the next call towards `goal` through the member at `address`. Does nothing if no call is due.
    ///
    /// It must read the cluster's current state first, because the coordinator repeats the command until the goal is reached.
    ///
    /// # Errors
    /// If the call failed or its outcome is unknown.
    fn call(&self, goal: Goal, address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>>;

    /// Makes `successor` the primary, through the current primary at `address`. A family with a primary must implement this.
    ///
    /// It must lose no acknowledged write. The pilot cancels it after 30 seconds, and expects a probe to show the new role
    /// within 10 seconds after it returns.
    ///
    /// # Errors
    /// If the call failed or its outcome is unknown.
    fn hand_over<'a>(&'a self, _successor: &'a Successor, _address: IpAddr) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async { Err(AdminError::NoHandOver) })
    }

    /// Looks for the tables of [`AdminReport::unreplicated`] now, because the last report may be older than their rows.
    ///
    /// # Errors
    /// If the database does not answer.
    fn unreplicated_tables(&self) -> BoxFuture<'_, Result<Vec<String>, AdminError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Makes a call that has no goal. It must read the cluster's current state first, and end even if the database hangs.
    ///
    /// # Errors
    /// If the call failed or its outcome is unknown.
    fn call_named<'a>(
        &'a self,
        call: &'a NamedCall,
        _context: JobContext<'a>,
    ) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move { Err(AdminError::NoSuchCall(call.to_string())) })
    }

    /// Makes the staged data this member's data, after the old data was moved aside. A family that reseeds must implement this.
    ///
    /// It runs before every start of the first member, which is then a [`StartKind::Return`](crate::StartKind::Return). So it must
    /// be safe to repeat. May block.
    ///
    /// # Errors
    /// If nothing is staged, or the volume holds other data.
    fn install_staged(&self, _reseed: Reseed) -> Result<(), AdminError> {
        Err(AdminError::NoSuchCall("reseed".to_owned()))
    }
}

/// Why an admin call did not succeed. Users see the message in `pilot status`.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// The driver has no call for this goal.
    #[error("the {driver} driver does not support `{goal}`")]
    Unsupported {
        /// The driver's name.
        driver: &'static str,
        /// The goal.
        goal: Goal,
    },
    /// The driver does not implement [`AdminDriver::hand_over`].
    #[error("the driver cannot switch over")]
    NoHandOver,
    /// The driver does not know this call.
    #[error("the driver does not support `{0}`")]
    NoSuchCall(String),
    /// The cluster's state could not be read, or the database did not answer in time. A call may have taken effect.
    #[error(transparent)]
    Unavailable(Box<dyn Error + Send + Sync>),
    /// The call itself failed.
    #[error("cannot {call}: {source}")]
    Failed {
        /// What the call does, such as `remove the voter orders-2`.
        call: String,
        /// The client's error.
        source: Box<dyn Error + Send + Sync>,
    },
}

impl AdminError {
    /// The failure of a call. `call` says what it does.
    pub fn failed(call: impl ToString, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::Failed { call: call.to_string(), source: source.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_the_call_or_the_goal() {
        assert_eq!(AdminError::failed("drain 127.0.0.1", "refused").to_string(), "cannot drain 127.0.0.1: refused");
        let refused = AdminError::Unsupported { driver: "minimal", goal: Goal::Drain };
        assert_eq!(refused.to_string(), format!("the minimal driver does not support `{}`", Goal::Drain));
    }
}
