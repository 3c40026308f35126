//! All that can wake a pilot. A closed list: what is not here cannot move it.

use crate::backup::BackupReply;
use crate::job::JobReply;
use crate::kubernetes::call::{Answer, Failure};
use crate::rules::Rules;
use protocol::admin::{AdminReport, AdminReports};
use protocol::database::{DatabaseState, Versions, VolumeState};
use protocol::health::HealthReports;
use protocol::id::PilotId;
use protocol::launcher::LauncherStatus;
use protocol::message::Message;
use protocol::time::Millis;
use protocol::view::View;

/// Something that happened.
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "an event is moved once, and never stored")]
pub enum Event {
    /// Time went by; several times a second.
    Tick,
    /// A new look at the mesh.
    View {
        /// The peers and their main reports.
        view: Box<View>,
        /// The admin reports that they gossip.
        admin: AdminReports,
        /// The health reports that they gossip.
        health: HealthReports,
    },
    /// A stream to a peer stands.
    StreamUp(PilotId),
    /// A stream to a peer ended; whether its process was found ended too.
    StreamEnded {
        /// Whose.
        peer: PilotId,
        /// The connection closed and a new one was refused.
        process_ended: bool,
    },
    /// A peer said something. The stream has proved who it is.
    Message(PilotId, Message),
    /// A call came back.
    Api {
        /// Which.
        id: CallId,
        /// What it came to.
        result: Result<Answer, Failure>,
    },
    /// The response to a call had a `Retry-After` header. Arrives before the call's result.
    RetryAfter {
        /// The call.
        id: CallId,
        /// The pause that the API server asked for.
        wait: Millis,
    },
    /// What was to be kept is on disk: everything up to this number.
    Kept(u64),
    /// It could not be written.
    NotKept(u64, String),
    /// The launcher told its state; `None`: there is no talking to it.
    Launcher(Option<Box<LauncherStatus>>),
    /// A look at the database.
    Database {
        /// What the probe has found.
        state: Box<DatabaseState>,
        /// The driver's admin report, if it has one.
        admin: Option<Box<AdminReport>>,
    },
    /// A look at the volume.
    Volume(VolumeState),
    /// A look at the versions of the program and of the data. Where a start waits for the volume to be looked at, this comes
    /// first.
    Versions(Versions),
    /// A local act is done, or was refused.
    Local {
        /// Which.
        id: u64,
        /// What it came to.
        result: Result<(), String>,
    },
    /// The driver has answered a [`crate::job::JobCall`].
    Job(JobReply),
    /// News of a [`crate::backup::BackupCall`].
    Backup(BackupReply),
    /// The policy was replaced by a checked one.
    Policy(Box<Rules>),
    /// This process was told to end.
    Terminate,
}

/// Names one call of one pilot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);
