//! Elects a PostgreSQL primary without losing an acknowledged commit.
//!
//! Each member runs two state machines. The [`pilot::Pilot`] votes and talks to its peers. The [`gate::Gate`] runs in the
//! server's supervisor, and is the only one that acts on the server. Neither does IO or reads a clock.
//!
//! Both return effects, which the caller performs **in order**. A `Persist` must be durable before the next effect or
//! event. If it fails, the caller drops the machine with its remaining effects, and builds a new one from the disk.
//!
//! The serialized forms of memories, commands and messages are stable.

pub mod command;
pub mod gate;
mod guard;
pub mod message;
pub mod pilot;
mod voters;
pub mod wal;

pub use voters::{Stamp, VoterId, Voters};
pub use wal::{History, Lsn, Position, Term};

// Compiled with the crate, because only `cfg(test)` can remove a guard.
#[cfg(test)]
#[path = "../tests/check/mod.rs"]
mod check;
