//! The inputs and outputs of [`Pilot::step`](crate::pilot::Pilot::step).
//!
//! [`Event`] and [`Effect`] are released types that cannot grow. These wrap them, and take every later addition.

use crate::effect::Effect;
use crate::event::{CallId, Event};
use crate::kubernetes::call::Call;
use crate::pod_write::PodWrite;
use protocol::admin::{AdminReport, AdminReports};
use protocol::database::DatabaseState;
use protocol::named_call::NamedCall;
use protocol::primary::{RoleLabel, Successor};
use protocol::report::Report;
use protocol::time::Millis;
use protocol::view::View;

/// Something that happened.
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "nearly every input is an event")]
pub enum Input {
    /// An event that needs no more than its released form.
    Event(Event),
    /// [`Event::Database`] with the driver's admin report, if it has one.
    Probe(Box<DatabaseState>, Option<Box<AdminReport>>),
    /// [`Event::View`] with the admin reports that the peers gossip.
    View(Box<View>, AdminReports),
}

/// Something to be done.
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// An effect that needs no more than its released form.
    Effect(Effect),
    /// [`Effect::Publish`] with an admin report to gossip beside it.
    Publish(Box<Report>, Box<AdminReport>),
    /// [`Effect::Api`] for a [`Call::StampPod`] that also changes the pod's role label. See
    /// [`set_role_label`](crate::kubernetes::translate::set_role_label).
    LabelPod {
        /// The ID under which the result comes back as [`Event::Api`].
        id: CallId,
        /// The write.
        call: Box<Call>,
        /// Its timeout.
        within: Millis,
        /// The new label. `None` removes it.
        label: Option<RoleLabel>,
    },
    /// Make another member the primary.
    HandOver {
        /// The ID under which the result comes back as [`Event::Local`].
        id: u64,
        /// The member.
        successor: Successor,
    },
    /// Make an admin call that has no goal.
    NamedCall {
        /// The ID under which the result comes back as [`Event::Local`].
        id: u64,
        /// The call.
        call: NamedCall,
    },
    /// Kill the server, without writing to its volume. Unstable: it only follows from the calls of the `internal` module.
    KillDatabase {
        /// Its process group in the database's container.
        pid: u32,
    },
    /// [`Effect::Api`] for a [`Call::StampPod`] that also annotates or resizes the pod. Unstable, like its content.
    PatchPod(PodWrite),
}
