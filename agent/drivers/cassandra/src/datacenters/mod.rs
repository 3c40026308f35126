//! A cluster that is one datacenter of a larger ring: its settings, its view of the others, and how it joins them.

mod admin;
mod admission;
#[cfg(test)]
pub(crate) mod fixtures;
mod isolation;
mod join;
mod name;
pub(crate) mod role;
mod seeds;
mod settings;
pub(crate) mod system_keyspaces;
pub(crate) mod view;

pub use settings::Ring;

use crate::Cassandra;
use crate::mutex::locked;
use protocol::datacenter::{DatacenterReport, RingDetails, RingProblem};
use settings::{Section, Source};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use view::View;

/// What probes, starts and reports share.
#[derive(Default)]
pub(crate) struct Datacenters {
    source: Mutex<Source>,
    view: Mutex<Option<Arc<View>>>,
    /// Why the join, or the copy of the roles that follows it, does not proceed.
    problem: Mutex<Option<RingProblem>>,
    /// `Driver::prepare` finds these, and `Driver::program` renders them.
    next_start: Mutex<join::StartOptions>,
    /// Whether the approval of the next replacement accepts that the Paxos repair is skipped.
    isolated_approval: Mutex<bool>,
    seeds: Mutex<seeds::Watch>,
    pub(crate) last_claim: crate::lock::LastClaim,
}

impl Cassandra {
    /// Follows the `ring` section of the first of these files that has one.
    pub(crate) fn with_ring_from(self, files: Vec<PathBuf>) -> Self {
        *locked(&self.datacenters.source) = Source::files(files);
        self
    }

    fn section(&self) -> Section {
        let mut source = locked(&self.datacenters.source);
        source.refresh();
        source.section.clone()
    }

    /// The `ring` section, if there is one.
    pub(crate) fn ring_section(&self) -> Option<Ring> {
        self.section().ring
    }

    /// Why the last reading of the `ring` section has failed, if it has.
    fn section_error(&self) -> Option<String> {
        locked(&self.datacenters.source).error.clone()
    }

    /// The `ring` section, or an empty one.
    pub(crate) fn ring_settings(&self) -> Ring {
        self.ring_section().unwrap_or_default()
    }

    /// The directory with the credentials of a superuser, if the pilot has any.
    pub(crate) fn superuser(&self) -> Option<PathBuf> {
        self.settings.superuser.clone().or_else(|| self.section().superuser)
    }

    /// All datacenters as of the last probe. `None` if the database does not answer.
    pub(crate) fn view(&self) -> Option<Arc<View>> {
        locked(&self.datacenters.view).clone()
    }

    pub(crate) fn set_view(&self, view: Option<Arc<View>>) {
        *locked(&self.datacenters.view) = view;
    }

    fn set_problem(&self, problem: Option<RingProblem>) {
        *locked(&self.datacenters.problem) = problem;
    }

    fn problem(&self, view: Option<&View>, ring: &Ring) -> Option<RingProblem> {
        let noted = locked(&self.datacenters.problem).clone();
        noted.or_else(|| name::conflict(view?, ring)).or_else(|| seeds::ignored(view?, ring))
    }

    /// The report for gossip. `None` without a `ring` section and other datacenters.
    pub(crate) fn datacenter_report(&self) -> Option<DatacenterReport> {
        let view = self.view();
        let ring = match self.ring_section() {
            Some(ring) => ring,
            None if view.as_ref().is_some_and(|view| view.has_others()) => Ring::default(),
            None => return None,
        };
        let problem = self.problem(view.as_deref(), &ring);
        let mut report = match &view {
            Some(view) => view.report(&ring),
            None if problem.is_some() => DatacenterReport::default(),
            None => return None,
        };
        report.lock = view.as_deref().map(|view| self.lock_report(view));
        self.report_unbuilt(&mut report);
        report.problem = problem.as_ref().map(RingProblem::brief);
        Some(report)
    }

    /// The full view. If the database does not answer, it has only the reason, if one is known.
    pub(crate) fn details(&self) -> Option<RingDetails> {
        let view = self.view();
        let ring = self.ring_settings();
        let problem = self.problem(view.as_deref(), &ring);
        let mut details = match &view {
            Some(view) => view.details(&ring),
            None if problem.is_some() => RingDetails::default(),
            None => return None,
        };
        details.claims = view.as_deref().map(|view| crate::lock::claims(&view.keyspaces)).unwrap_or_default();
        self.mark_unbuilt(&mut details);
        details.problem = problem;
        Some(details)
    }
}
