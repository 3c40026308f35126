//! What the launcher does to the server. The guarantee depends on each contract stated here.

use crate::{History, Position, Term, VoterId, Voters};

/// One piece of work, answered by one [`Outcome`]. Any action may end as [`Outcome::Failed`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// Fence any running server, remove the files of unreached timelines, and start a disconnected standby that admits
    /// no clients and whose `synchronous_standby_names` matches no standby. Ends as [`Action::Disconnect`] does.
    ///
    /// After a clean shutdown, the position may be read from the WAL instead. The next action then starts the server.
    Restart,
    /// End replication and replay all WAL. Clients may go on reading. Restart instead if the standby refuses connections
    /// or has a history file above its replayed timeline. Ends as [`Outcome::Sealed`] or [`Outcome::Inconsistent`].
    ///
    /// An incomplete last record that crosses a segment's end is erased first, so that streaming resumes in its segment.
    Disconnect,
    /// Create slots, confirm [`Voters::synchronous_standby_names`], and promote onto the timeline `term`.
    /// No client has a session from then until [`Action::Admit`]. Ends as [`Outcome::Promoted`].
    Promote {
        /// The term, and the new timeline.
        term: Term,
        /// The list to commit under.
        voters: Voters,
    },
    /// As [`Action::Reconfigure`], but with [`Voters::narrowed_standby_names`].
    Narrow(Voters),
    /// Reload [`Voters::synchronous_standby_names`], and reconnect each WAL sender. Ends as [`Outcome::Done`] once every
    /// sender from before the reload has exited.
    ///
    /// If the list had one voter, a commit must first have been seen to wait. A reload alone does not ensure that.
    Reconfigure(Voters),
    /// Stream through [`VoterId::slot_name`], as [`VoterId::standby_name`]. Ends as [`Outcome::Done`] once configured.
    Connect(Upstream),
    /// Stop cleanly and run `pg_rewind`, connecting with `target_session_attrs=primary`.
    /// Ends as [`Outcome::Copied`] or [`Outcome::Untouched`].
    Rewind(Upstream),
    /// Start the rewound server, connected as by [`Action::Connect`]. Either may admit clients if the term is open.
    /// Ends as [`Outcome::Done`] once it is consistent.
    CatchUp(Upstream),
    /// Copy a base backup with its WAL **beside** the data directory, connecting with `target_session_attrs=primary`.
    /// Ends as [`Outcome::Copied`].
    ///
    /// A member that has never had data may instead take any consistent data of its lineage, and report the upstream's term. It
    /// is then like a learner that cloned earlier, and has been down since.
    Clone {
        /// Where to copy from.
        upstream: Upstream,
        /// Whether the data directory is useless, and may be deleted first to make room.
        discard: bool,
    },
    /// Stop the server, and atomically exchange the data directory for the clone. Ends as [`Outcome::Done`].
    Install,
    /// Admit clients. Ends as [`Outcome::Done`].
    Admit,
    /// Take a checkpoint, let running transactions finish, and stop in fast mode. Ends as [`Outcome::Done`].
    Stop,
}

/// The server to replicate or copy from. By the time of the connection, its address may lead to any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Upstream {
    /// The term's primary.
    pub primary: VoterId,
    /// The term.
    pub term: Term,
}

/// How an [`Action`] ended. None of its processes is still working.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// It succeeded.
    Done,
    /// The disconnected standby has replayed all its WAL, up to here. That WAL is durable.
    Sealed(Position),
    /// The WAL ends before the point at which the data becomes consistent.
    Inconsistent,
    /// The server is a primary, with this history file.
    Promoted(History),
    /// The copy is durable. It was taken from a primary on this timeline, as read from the copy itself.
    Copied(Term),
    /// `pg_rewind` found nothing to do, or gave up before its first write.
    Untouched,
    /// It failed or was interrupted, and may have had any part of its effect.
    Failed,
}
