//! Operations change membership or availability. Only one runs at a time, and the cluster state's `intent` names it.
//!
//! Join, leave, restart and replace have the same parts:
//!
//! - `begin` picks a member, checks an ordered list of guards and opens the operation.
//! - `stage` derives a named stage from the observed state. It holds the conditions, in order of precedence. Stages are
//!   never stored, so a new coordinator arrives at the same one.
//! - `advance` plans the action for that stage, in one flat `match`.
//!
//! An opened replacement runs through the stages of a join.

pub(crate) mod admin;
pub(crate) mod form;
pub(crate) mod hand_over;
pub(crate) mod join;
pub(crate) mod leave;
mod named_calls;
pub(crate) mod regroup;
pub(crate) mod removal;
pub(crate) mod replace;
pub(crate) mod replication;
pub(crate) mod reseed;
pub mod restart;
pub(crate) mod retired;
pub(crate) mod spare;
pub(crate) mod switchover;
pub(crate) mod termination;
pub(crate) mod topology_lock;

use crate::assess::peers::phase_word;
use protocol::command::CommandName;
use protocol::id::{OperationId, PilotName};
use protocol::report::Report;

/// What a member is doing, for example "orders-3 is joining, 10 of 20 bytes".
fn streaming_status(name: &PilotName, report: &Report) -> String {
    let bytes = report.database.streaming.map_or(String::new(), |p| format!(", {} of {} bytes", p.done, p.total));
    format!("{name} is {}{bytes}", phase_word(report.database.phase))
}

/// Whether this was the last command that the pilot accepted.
fn has_obeyed(report: &Report, operation: &OperationId, order: CommandName) -> bool {
    report.mesh.obeyed.as_ref().is_some_and(|(of, obeyed)| of == operation && *obeyed == order)
}
