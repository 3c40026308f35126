//! Keeps a launcher from starting its database without the pilot's word.
//!
//! In a token ring, a replaced server takes its tokens back if it starts after its replacement. So where a spare may replace a
//! member whose node is silent, that member's launcher must not act on its stored permission alone.
//!
//! The launcher's protocol is frozen. The request is a variable in the database's program, which a launcher without the gate ignores, and the
//! answer is a higher protocol version in the status.

use crate::launcher::{DatabaseProgram, LauncherStatus};
use std::time::Duration;

const VARIABLE: &str = "PILOTMESH_START_GATE";

/// The protocol version that a launcher reports while its stored program is gated.
pub const GATED_PROTOCOL: u32 = 2;
/// The pilot confirms a start only on a cluster state that is younger than this.
pub const STATE_LASTS: Duration = Duration::from_secs(10);
/// For how long the pilot's request to start lets the launcher start a gated program.
pub const CONFIRMATION_LASTS: Duration = Duration::from_secs(15);
/// This long after the cluster state has named a spare for a member, no confirmation for that member is valid any more.
pub const CLOSES_WITHIN: Duration = Duration::from_secs(30);

/// Makes each start of this program depend on a request that the pilot has just made.
pub fn add(program: &mut DatabaseProgram) {
    program.run.env.insert(VARIABLE.to_owned(), "1".to_owned());
}

/// Whether [`add`] was called on this program.
pub fn applies(program: &DatabaseProgram) -> bool {
    program.run.env.contains_key(VARIABLE)
}

/// Whether this launcher has stored a gated program, and heeds the gate.
pub fn is_in_force(status: &LauncherStatus) -> bool {
    status.protocol >= GATED_PROTOCOL
}
