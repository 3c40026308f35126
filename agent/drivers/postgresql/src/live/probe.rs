//! The member's reports, from what the voter and the statistics know.

use super::{Shared, figures, unlogged};
use crate::Postgresql;
use driver_core::{Figure, Look};
use protocol::admin::{AdminReport, ClusterHealth, HealthLevel};
use protocol::database::{DatabasePhase, DatabaseState};
use std::time::{Duration, Instant};
use steps::database::postgresql::voter::{Voter, with_backlog};
use steps::pilot::is_admin_news;

/// The voter has an input twice a second, unless a write to the volume hangs.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// The part of a voter's reports that the coordinator may be waiting for.
pub(super) struct Headline {
    state: DatabaseState,
    report: AdminReport,
}

impl Headline {
    pub(super) fn of(voter: &Voter) -> Self {
        let state = DatabaseState { load: None, streaming: None, ..voter.state() };
        Self { state, report: voter.report() }
    }

    pub(super) fn is_news(old: Option<&Self>, new: Option<&Self>) -> bool {
        match (old, new) {
            (Some(old), Some(new)) => old.state != new.state || is_admin_news(Some(&old.report), Some(&new.report)),
            (None, None) => false,
            (Some(_), None) | (None, Some(_)) => true,
        }
    }
}

impl Postgresql {
    /// Probes the member without waiting for anything.
    pub(crate) async fn look(&self, _look: Look<'_>) -> DatabaseState {
        let settings_problem = self.settings_problem();
        let mut shared = self.live.shared();
        let (mut state, mut report) = shared.reports();
        state.disk = shared.statistics.disk;
        if let Some(problem) = settings_problem {
            report.checks.insert("settings".to_owned(), Some(problem));
        }
        let replayed = shared.voter.as_ref().and_then(|voter| voter.observation()?.replayed);
        shared.backlog.observe(Instant::now(), replayed.zip(report.lag.map(|lag| lag.behind)));
        report.lag = report.lag.map(|lag| with_backlog(lag, shared.backlog.age()));
        shared.report = report;
        state
    }

    /// Completes when a probe will find something new.
    pub(crate) async fn next_probe(&self) {
        self.live.changed.notified().await;
    }

    pub(crate) fn process_has_ended(&self) {
        self.live.shared().report = AdminReport::default();
    }

    pub(crate) fn last_figures(&self) -> Vec<Figure> {
        let shared = self.live.shared();
        let mut all = shared.statistics.figures.clone();
        all.extend(shared.statistics.sizes.clone());
        if let Some(voter) = &shared.voter {
            all.extend(figures::of_voter(voter, &shared.report, shared.backlog.age()));
        }
        all
    }
}

impl Shared {
    fn reports(&self) -> (DatabaseState, AdminReport) {
        let Some(voter) = &self.voter else {
            let report = self.abstention.as_deref().map(without_vote).unwrap_or_default();
            return (DatabaseState::bare(DatabasePhase::Starting), report);
        };
        let mut state = voter.state();
        if self.stepped.is_some_and(|at| at.elapsed() > STALLED_AFTER) {
            state.phase = DatabasePhase::Unresponsive;
            state.ring = None;
            state.dispensable = None;
            return (state, without_vote("a write to its volume hangs: check the volume and its node"));
        }
        let mut report = voter.report();
        report.unreplicated = unlogged::reported(self.unlogged.as_ref());
        if voter.opened_term().is_some() {
            for (name, warning) in &self.statistics.checks {
                // The supervisor's own warning comes first.
                let reported = report.checks.entry(name.clone()).or_default();
                if reported.is_none() {
                    reported.clone_from(warning);
                }
            }
            report.checks.extend(self.table_checks.clone());
        }
        if let Some(staged) = &self.staged
            && report.position == Some(staged.position)
        {
            report.staged = Some(staged.operation.clone());
        }
        (state, report)
    }
}

fn without_vote(why: &str) -> AdminReport {
    let health = Some(ClusterHealth::new(HealthLevel::Degraded, "a member cannot vote", why));
    AdminReport { health, notes: vec!["cannot vote".to_owned()], ..AdminReport::default() }
}
