//! All that a pilot may want done. The runtime does it and decides nothing.

use crate::backup::BackupCall;
use crate::decisions::Entry;
use crate::durable::Durable;
use crate::event::CallId;
use crate::job::JobCall;
use crate::kubernetes::call::Call;
use protocol::admin::{AdminReport, Goal};
use protocol::command::OldData;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, PilotName};
use protocol::maintenance::StorageMode;
use protocol::message::Message;
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::report::Report;
use protocol::time::Millis;
use std::collections::BTreeSet;

/// Something to be done.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Keep this on disk, then say [`crate::event::Event::Kept`].
    Keep(u64, Box<Durable>),
    /// Tell the mesh.
    Publish {
        /// The main report.
        report: Box<Report>,
        /// The admin report, if the driver has one.
        admin: Option<Box<AdminReport>>,
    },
    /// Keep streams to these peers.
    Streams(BTreeSet<PilotName>),
    /// Say something to a peer, if there is a stream.
    Send(PilotName, Message),
    /// Ask the API, once. The answer must come within the time, or is a failure.
    Api {
        /// Which.
        id: CallId,
        /// What.
        call: Box<Call>,
        /// How long at most.
        within: Millis,
    },
    /// Act on the own database.
    Local(u64, LocalAct),
    /// Kill the server, without writing to its volume.
    KillDatabase {
        /// Its process group in the database's container.
        pid: u32,
    },
    /// Plan, run or cancel a piece of a job. The reply comes back as [`crate::event::Event::Job`].
    Job(JobCall),
    /// Run or stop a step of a backup task. Its news comes back as [`crate::event::Event::Backup`].
    Backup(BackupCall),
    /// A decision for the log and the story.
    Decided(Box<Entry>),
    /// End this process.
    Exit,
}

/// How a database is started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartAs {
    /// The first member of a new cluster.
    Founder,
    /// A new member.
    Joiner,
    /// A member that was one before.
    Returner,
    /// A member of a cluster that ran before there were pilots, which nobody has recorded yet: just as it started then.
    Adoptee,
}

/// Something done to the own database, through its launcher or on its volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LocalAct {
    /// Start, or only renew the permission where it runs.
    Start {
        /// How.
        role: StartAs,
        /// The identity the permission is for, once known.
        identity: Option<DatabaseIdentity>,
        /// The operation under which the data of a new member is begun.
        begun_under: Option<OperationId>,
        /// The cluster it belongs to: told by the coordinator's order, by the record, or remembered.
        cluster: Option<ClusterId>,
        /// Whose part a joiner takes over, where that one's data is lost.
        replaces: Option<DatabaseIdentity>,
        /// The storage mode that an upgrade has reached. The driver keeps it for all later starts.
        storage_mode: Option<StorageMode>,
    },
    /// Leave the database's cluster for good.
    Leave {
        /// Under which operation.
        operation: OperationId,
    },
    /// Stop for good after a confirmed leave.
    EndAfterLeave {
        /// Under which operation.
        operation: OperationId,
    },
    /// Drain, stop, and end where the pod is ending.
    DrainAndStop,
    /// Stop, and never start again in this pod unless told to, also where its launcher is ending.
    Stop,
    /// Stop the database and start it again where it stands.
    Restart,
    /// One step of cleaning up after a join that did not finish.
    CleanUpJoin(JoinCleanup),
    /// Tell the running database where the others are now.
    TellSeeds {
        /// The cluster it belongs to.
        cluster: ClusterId,
    },
    /// Make the next admin call towards this goal, if there is one: see [`crate::database::search::next`].
    Administer(Goal),
    /// Make this admin call.
    Call(NamedCall),
    /// Make this member the primary.
    Switchover(Successor),
    /// Tell the launcher how long the pod still has.
    Deadline(Millis),
    /// Move data that nobody needs any more aside; nothing is deleted.
    MoveAside {
        /// Which data.
        data: OldData,
        /// Under which operation.
        operation: OperationId,
    },
}

/// The steps that delete the data of an unfinished join, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinCleanup {
    /// Succeeds only if the volume holds received data and proves that the join did not finish. Changes nothing.
    Check,
    /// Stops the database and withdraws its start permission.
    Stop,
    /// Repeats the check on the stopped database's volume, and deletes the received data if it holds.
    Discard,
}
