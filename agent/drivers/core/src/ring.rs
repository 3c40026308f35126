//! The part of a driver for a token ring, whose members join and leave by streaming data.

use crate::{BoxFuture, VolumeError};
use protocol::id::DatabaseIdentity;
use std::net::IpAddr;

/// Replacements and interrupted joins of a ring member.
pub trait RingDriver: Send + Sync {
    /// The last address of a lost member, according to the members at these addresses. Its replacement starts with it as
    /// [`StartContext::replaces`](crate::StartContext::replaces).
    ///
    /// Returns `None` if all of them answered and none lists it, which means that the replacement has already taken over.
    ///
    /// # Errors
    /// If no member reported the address and some could not be queried.
    fn find_address<'a>(
        &'a self,
        identity: &'a DatabaseIdentity,
        members: &'a [IpAddr],
    ) -> BoxFuture<'a, Result<Option<IpAddr>, RingError>>;

    /// Whether the volume proves that its data comes from a join that did not finish. If in doubt, `false`. May block.
    fn has_partial_data(&self) -> bool {
        false
    }

    /// Deletes that data if [`Self::has_partial_data`], and returns whether it did. The member keeps its identity.
    ///
    /// Called only while the database is stopped. May block.
    ///
    /// # Errors
    /// If the file system fails. The call can be repeated.
    fn discard_partial_data(&self) -> Result<bool, VolumeError> {
        Ok(false)
    }
}

/// Why a replacement cannot start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RingError {
    /// No member has reported the lost member's address. The start is retried.
    #[error(
        "cannot replace host ID {identity} yet: no member has reported its last address [{}]",
        failures.join(", ")
    )]
    AddressUnknown {
        /// The lost member.
        identity: DatabaseIdentity,
        /// For each member that could not be queried, its address and the reason.
        failures: Vec<String>,
    },
    /// The database cannot replace members.
    #[error("cannot replace host ID {identity}: the {driver} database does not support replacement")]
    NoReplacement {
        /// The lost member.
        identity: DatabaseIdentity,
        /// The driver's name.
        driver: &'static str,
    },
}
