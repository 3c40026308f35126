//! What the step machine asks of the driver for a job, and what the driver answers.

use protocol::job::{Job, Piece};

/// A request to the driver. At most one `Plan` or `Run` is outstanding, and each gets exactly one [`JobReply`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobCall {
    /// List all pieces of this member's share, finished or not.
    Plan(Job),
    /// Run one piece to its end, unless the database is still busy with an earlier one.
    Run(Job, Piece),
    /// Try to stop the running piece. It has no reply of its own: the `Run` fails or finishes.
    Cancel(Job),
}

/// The result of a [`JobCall`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobReply {
    /// All pieces, in any order.
    Planned(Vec<Piece>),
    /// The piece is finished.
    Finished,
    /// Nothing was started, because work of this kind is still running in the database. It outlives the agent that started it.
    Busy,
    /// The call failed, or its outcome is unknown.
    Failed(String),
}
