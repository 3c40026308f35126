//! Elects a PostgreSQL primary without losing an acknowledged commit.
//!
//! Each member runs two state machines. The [`pilot::Pilot`] votes and talks to its peers. The [`gate::Gate`] runs in the
//! server's supervisor, and is the only one that acts on the server. Neither does IO or reads a clock.
//!
//! Both return effects, which the caller performs **in order**. A `Persist` must be durable before the next effect or
//! event. If it fails, the caller drops the machine with its remaining effects, and builds a new one from the disk.
//!
//! The crate serves the PostgreSQL driver only, so its items are hidden and may change. The serialized forms of memories,
//! commands and messages are stable.

#[doc(hidden)]
pub mod command;
#[doc(hidden)]
pub mod gate;
mod guard;
#[doc(hidden)]
pub mod message;
#[doc(hidden)]
pub mod pilot;
mod voters;
mod wal;

#[doc(hidden)]
pub use voters::{Stamp, VoterId, Voters};
#[doc(hidden)]
pub use wal::{History, Lsn, Position, Term};

/// Items that only pilotmesh's own crates use. **Unstable:** any release may change them.
#[doc(hidden)]
pub mod internal {
    pub use crate::wal::recent_history;
}

// Compiled with the crate, because only `cfg(test)` can remove a guard.
#[cfg(test)]
#[path = "../tests/check/mod.rs"]
mod check;
