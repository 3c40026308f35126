//! Restore drills: a member stages a backup as a restore would, has a private server check it, and discards the copy.
//!
//! The agent downloads, and a task in the database's container runs the server. The agent locks a file while it waits for that
//! task. A cancellation and a killed agent both release the lock, on which the task stops and removes the copy.

mod agent;
mod container;
mod query;
mod space;

pub use agent::{Drills, discard, run};
pub(crate) use container::released;
pub use container::{require_memory, supervise};
pub use query::{Query, QueryError, Verdict};
pub use space::{require_space, while_space_lasts};

/// The kind of a drill's staged data. No reseed installs it.
pub const KIND: &str = "drill";
/// The file that the agent locks.
const AWAITED: &str = "awaited";
/// The entry with the user's queries.
const QUERIES: &str = "queries";
/// Starts a line that a task prints for the user.
pub const NOTE: &str = "note: ";
