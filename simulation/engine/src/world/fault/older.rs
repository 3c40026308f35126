//! Pilots of the build before beside those of this one, as while a mesh is upgraded, or set back.
//!
//! The machine is the same. What an older build lacks is words that have come since: it says nothing with them, and what
//! reaches it in them is refused as a message or a record that cannot be read, never taken for something else. Here it lacks
//! those for replacements, approvals and repairs, which stand for whatever a next build brings. Its fields are those of this
//! build: that none goes which another build needs is held by `agent/steps/tests/pilot/earlier_builds.rs`.

use crate::world::World;
use crate::world::racks::OnMachine;
use protocol::message::Message;
use protocol::order::OrderKind;
use protocol::record::IntentKind;
use protocol::report::Report;
use std::sync::Arc;
use steps::event::Event;
use steps::kubernetes::call::{Answer, Failure};

/// A mark: something was said to an older pilot that it could not read.
pub(crate) const UNREAD: &str = "an older pilot was told what it cannot read";

impl World {
    /// The sidecar of this pod gets the image of the build before, or of this one: its agent is started anew, and its database
    /// is not.
    pub(crate) fn change_build(&mut self, ordinal: u32, older: bool) {
        let changed = if older { self.older.insert(ordinal) } else { self.older.remove(&ordinal) };
        let runs = self.agents.values().find(|agent| agent.place().machine() == Some(ordinal)).map(|agent| agent.life);
        if let Some(life) = runs.filter(|_| changed) {
            self.end_agent(life, true);
        }
    }

    /// What of an event reaches a pilot of this pod: nothing where its build has no word for it.
    pub(crate) fn as_read(&mut self, ordinal: Option<u32>, event: Event) -> Option<Event> {
        if !ordinal.is_some_and(|ordinal| self.older.contains(&ordinal)) {
            return Some(event);
        }
        #[expect(clippy::wildcard_enum_match_arm, reason = "all that has not changed since is read as it is")]
        match event {
            Event::Message(_, Message::Deliver { order, .. }) if matches!(order.kind, OrderKind::Replace { .. }) => {
                self.marks.mark(UNREAD);
                None
            }
            Event::Api { id, result: Ok(Answer::Record(Some(facts))) }
                if matches!(
                    facts.record.intent.as_ref().map(|intent| &intent.kind),
                    Some(IntentKind::Replace { .. })
                ) =>
            {
                self.marks.mark(UNREAD);
                let why = "the record: unknown variant `replace`".to_owned();
                Some(Event::Api { id, result: Err(Failure::Unreadable(why)) })
            }
            Event::Api { id, result: Ok(Answer::Claims(mut claims, version)) } => {
                for claim in claims.values_mut() {
                    claim.approved = None;
                }
                Some(Event::Api { id, result: Ok(Answer::Claims(claims, version)) })
            }
            Event::View(mut view) => {
                for report in view.peers.values_mut().filter_map(|peer| peer.report.as_mut()) {
                    if report.mesh.repair.is_some() {
                        self.marks.mark(UNREAD);
                        *report = Arc::new(as_said((**report).clone()));
                    }
                }
                Some(Event::View(view))
            }
            event => Some(event),
        }
    }
}

/// What an older pilot says of itself, or reads of others.
pub(crate) fn as_said(mut report: Report) -> Report {
    report.mesh.repair = None;
    report.database.repair = None;
    report.jobs = protocol::job::JobsReport::default();
    report
}
