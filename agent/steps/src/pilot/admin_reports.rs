//! The admin reports of this pilot's member and of its peers.

use super::Pilot;
use super::coordinator::leadership::Leadership;
use super::pause::Chore;
use policies::assess::departures::member_token;
use policies::assess::downtime::DATA_DAMAGED;
use policies::reconcile::conditions::DATABASE_CRASHING;
use protocol::admin::{AdminReport, AdminReports, Drain};
use protocol::id::PilotName;
use protocol::rebuild::RebuildStage;
use protocol::regroup::Standing;
use protocol::time::Timestamp;
use std::sync::Arc;

/// A report has room for this many departed members.
const MOST_DEPARTURES: usize = 8;

#[derive(Debug, Clone, Default)]
pub(super) struct Reports {
    /// What the driver reported with its last probe.
    own: Option<AdminReport>,
    peers: AdminReports,
    /// The highest stage of the rebuild that this pilot has read in the cluster state as the coordinator.
    pub(super) recorded_rebuild: Option<RebuildStage>,
    /// When the driver's list of unreplicated tables last changed.
    pub(super) tables_changed: Timestamp,
    /// What was gossiped last.
    pub(super) published: Option<AdminReport>,
}

impl Reports {
    /// The report of the last probe, before the pilot has added to it.
    pub(super) fn of_driver(&self) -> Option<&AdminReport> {
        self.own.as_ref()
    }

    /// The last report of each peer, reachable or not.
    pub(super) fn of_peers(&self) -> &AdminReports {
        &self.peers
    }
}

impl Pilot {
    /// The admin reports of all pilots that send one, including this pilot.
    pub fn admin_reports(&self, now: Timestamp) -> AdminReports {
        let mut reports = self.admin.peers.clone();
        if let Some(own) = self.admin_report(now) {
            reports.insert(self.own().clone(), Arc::new(own));
        }
        reports
    }

    /// Whether this datacenter has its data, as far as this member, a peer or the cluster state knows. The caller keeps it on the
    /// volume, and the driver reports it from there.
    pub fn rebuild_stage(&self) -> Option<RebuildStage> {
        // Before its database starts, the volume may have a note from earlier data.
        let own = if self.runs() { self.admin.own.as_ref().and_then(|report| report.rebuild) } else { None };
        let of_peers = self.admin.peers.values().filter_map(|report| report.rebuild);
        of_peers.chain(own).chain(self.admin.recorded_rebuild).max()
    }

    /// The transactions name every member that the cluster has ever had.
    fn drop_former_members(&self, tokens: &mut Vec<u64>) {
        if let Some(Some(facts)) = &self.learning.record {
            let members: Vec<u64> =
                facts.record.members.values().map(|member| member_token(&member.identity)).collect();
            let retired: Vec<u64> = facts.record.retired.keys().map(member_token).collect();
            tokens.retain(|token| !retired.contains(token));
            tokens.sort_by_key(|token| !members.contains(token));
        }
        tokens.truncate(MOST_DEPARTURES);
    }

    /// This pilot's report. While a failed call backs off none is due, so that the coordinator backs off too.
    pub(super) fn admin_report(&self, now: Timestamp) -> Option<AdminReport> {
        let of_driver = self.admin.own.as_ref()?;
        if !self.runs() {
            // The last probe describes a process that may have exited.
            let mut report = AdminReport::default();
            // Why a member does not start is known without a process.
            if let Some(problem) = of_driver.datacenters.as_ref().and_then(|view| view.problem.clone()) {
                report.datacenters.get_or_insert_default().problem = Some(problem);
            }
            // So is that its data has left the ring.
            report.removal = of_driver.removal.clone().filter(|removal| removal.left);
            report.standby.clone_from(&of_driver.standby);
            // And that its files are damaged, or why it has exited.
            for kind in [DATA_DAMAGED, DATABASE_CRASHING] {
                report
                    .conditions
                    .extend(of_driver.conditions.get(kind).map(|message| (kind.to_owned(), message.clone())));
            }
            return Some(report);
        }
        let mut report = of_driver.clone();
        if let Some(departures) = report.group.as_mut().and_then(|group| group.departures.as_mut()) {
            self.drop_former_members(&mut departures.members);
        }
        if !self.local.pauses.over(Chore::Administer, now) {
            report.due.clear();
            report.maintenance.clear();
        }
        report.rebuild = self.rebuild_stage();
        report.busy = self.local.is_making_named_call();
        report.hand_over = self.hand_over_status();
        report.labelled_primary = self.labelled_primary().cloned();
        self.narrow_unreplicated(&mut report);
        Some(report)
    }

    /// Whether each reachable peer is in a replication group, as far as it reports that.
    pub(super) fn standings_of_peers(&self) -> Vec<Standing> {
        let reachable = self.admin.peers.iter().filter(|(name, _)| self.view.hears(name));
        reachable.filter_map(|(_, report)| Some(report.group.as_ref()?.standing)).collect()
    }

    pub(super) fn take_own_admin_report(&mut self, now: Timestamp, report: Option<AdminReport>) {
        if self.admin.own.as_ref().map(|own| &own.unreplicated) != report.as_ref().map(|new| &new.unreplicated) {
            self.admin.tables_changed = now;
        }
        if let Some(leadership) = &mut self.leadership {
            leadership.poked |= is_admin_news(self.admin.own.as_ref(), report.as_ref());
            note_preparation(leadership, &self.setup.id.name, self.admin.own.as_ref(), report.as_ref());
        }
        self.admin.own = report;
    }

    pub(super) fn take_admin_reports_of_peers(&mut self, now: Timestamp, reports: AdminReports) {
        let old = std::mem::replace(&mut self.admin.peers, reports);
        let new = &self.admin.peers;
        if let Some(leadership) = &mut self.leadership {
            for (name, report) in new {
                note_preparation(leadership, name, old.get(name).map(Arc::as_ref), Some(report.as_ref()));
            }
        }
        let has_news = |name| is_admin_news(old.get(name).map(Arc::as_ref), new.get(name).map(Arc::as_ref));
        if old.keys().chain(new.keys()).any(has_news) {
            self.poke(now);
        }
    }
}

/// A member that has been prepared for a regroup can get its next command at once, because clients are waiting.
fn note_preparation(
    leadership: &mut Leadership,
    name: &PilotName,
    old: Option<&AdminReport>,
    new: Option<&AdminReport>,
) {
    let prepared_for = |report: Option<&AdminReport>| Some(report?.group.as_ref()?.holdings.as_ref()?.generation);
    if prepared_for(new) > prepared_for(old) {
        leadership.told_to_administer.remove(&(name.clone(), None));
    }
}

/// Whether a new admin report differs from the last in something that a decision can depend on.
pub fn is_admin_news(old: Option<&AdminReport>, new: Option<&AdminReport>) -> bool {
    old != new && old.map(without_figures) != new.map(without_figures)
}

/// Lag and counts change all the time under load. A reconcile pass for each change would flood the Kubernetes API.
fn without_figures(report: &AdminReport) -> AdminReport {
    let mut report = report.clone();
    report.columns.clear();
    report.notes.clear();
    report.health = None;
    report.shards = None;
    if let Some(copy) = report.standby.as_mut().and_then(|standby| standby.copy.as_mut()) {
        copy.applied = copy.applied.and(Some(0));
        copy.archived = None;
        copy.staging = None;
    }
    if let Some(archive) = &mut report.archive {
        archive.complete_until = None;
        archive.restorable.clear();
    }
    if let Some(departures) = report.group.as_mut().and_then(|group| group.departures.as_mut()) {
        departures.size = 0;
    }
    if let Some(lag) = &mut report.lag {
        lag.behind = 0;
        lag.millis = None;
    }
    if let Drain::Running { remaining: Some(remaining) } = &mut report.drain {
        *remaining = (*remaining).min(1);
    }
    report
}
