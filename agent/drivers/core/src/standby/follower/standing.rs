//! Keeps track of whether the source is still the site that takes the writes.

use super::{Follower, Instruction};
use crate::backup::clusters::earlier_clusters;
use crate::backup::{Result, io_failure};
use crate::standby::outdated::{self, Facts, Outdated, Standing};
use crate::standby::{FENCE, within};
use policies::job::backup::time;
use protocol::backup::Failure;
use protocol::standby::PromotionGoal;
use std::time::Duration;
use tokio::time::Instant;

/// The entry with the [`Standing`].
const STANDING: &str = "source";
const RETRY_EVERY: Duration = Duration::from_secs(60);

impl Follower<'_> {
    pub(super) fn load_standing(&mut self) {
        if self.standing.is_none() {
            self.standing = self.driver.staging(FENCE).load(STANDING).ok();
        }
    }

    fn standing(&self) -> Option<&Standing> {
        self.standing.as_ref().filter(|standing| Some(&standing.home) == self.source.home.as_ref())
    }

    /// Takes up what the last survey of the source has found.
    pub(super) async fn update_standing(&mut self, wanted: &Instruction) -> Result<()> {
        let Some(home) = self.source.home.clone() else { return Ok(()) };
        let is_due = self.earlier.as_ref().is_none_or(|(found, at)| found.is_err() && at.elapsed() >= RETRY_EVERY);
        // Clients wait for a promotion.
        if is_due && wanted.site.promoting().is_none() {
            let found = within(20, "it", earlier_clusters(self.own, &wanted.cluster_id)).await;
            self.earlier = Some((found, Instant::now()));
        }
        let earlier = self.earlier.as_ref().and_then(|(found, _)| found.as_deref().ok());
        let timeline = self.source.timeline.clone();
        let outdated = match self.standing().and_then(|standing| standing.outdated.as_ref()) {
            Some(known @ Outdated::OwnIsNewer { .. }) if earlier.is_none() => Some(known.clone()),
            Some(_) | None => outdated::find(Facts {
                source: &home,
                timeline: &timeline,
                archived: self.source.archived().unwrap_or_default(),
                replacement: self.source.replacement.as_deref(),
                began: self.source.began().unwrap_or_default(),
                own_id: &wanted.cluster_id,
                completed: wanted.site.completed,
                earlier: earlier.unwrap_or_default(),
            }),
        };
        self.report.source_promoted = timeline.promoted_from(&wanted.home());
        let standing = Standing { home, timeline, outdated };
        if self.standing.as_ref() != Some(&standing) {
            let staging = self.driver.staging(FENCE);
            let directory = staging.directory();
            let saved = staging.volume.create_directories(&directory).and_then(|()| staging.save(STANDING, &standing));
            saved.map_err(io_failure("write to", &directory))?;
            self.standing = Some(standing);
        }
        Ok(())
    }

    /// Corrects the report, so that the heartbeats of a fenced source do not count as data.
    pub(super) fn report_standing(&mut self) {
        self.report.outdated = false;
        self.report.source_fenced = None;
        if let Some((Err(error), _)) = &self.earlier {
            let problem = format!("cannot look for newer data in this cluster's own destination: {error}");
            self.report.problem.get_or_insert(problem);
        }
        let Some(Standing { timeline, outdated, .. }) = self.standing().cloned() else { return };
        let limit = outdated.as_ref().and_then(Outdated::since).unwrap_or(u64::MAX);
        let date = |time: u64, history: Option<&str>| {
            // Behind a present fence that no other cluster has used, the data is still the newest.
            let left = timeline.fence_of(history.unwrap_or_default(), time).filter(|period| period.end.is_some());
            left.map_or(time, |period| period.complete_until().min(time)).min(limit)
        };
        let report = &mut self.report;
        report.applied = report.applied.map(|time| date(time, report.history.as_deref()));
        report.archived = report.archived.map(|time| date(time, self.source.newest().map(|base| &*base.history)));
        report.source_fenced = timeline.fence().map(|period| period.from);
        if let Some(outdated) = outdated {
            report.outdated = true;
            report.silent = false;
            report.problem = Some(outdated.to_string());
        }
    }

    /// A source that has handed over has no commit to leave out, and may have no backup from before its fence any more.
    pub(super) fn simplify(&self, goal: PromotionGoal) -> PromotionGoal {
        let outdated = self.standing().filter(|standing| standing.outdated.is_some());
        let fence = outdated.and_then(|standing| standing.timeline.fence());
        match (goal, fence) {
            (PromotionGoal::Until(time), Some(fence)) if time >= fence.from => PromotionGoal::AtLeast(fence.from),
            _ => goal,
        }
    }

    /// Refuses a promotion that would lack writes which another site has taken before its goal.
    pub(super) fn require_complete(&self, goal: PromotionGoal) -> Result<()> {
        let Some(Standing { timeline, outdated, .. }) = self.standing() else { return Ok(()) };
        let until = if let PromotionGoal::Until(time) = goal { time } else { u64::MAX };
        let names_time = matches!(goal, PromotionGoal::Until(_));
        let is_refused = |outdated: &&Outdated| !names_time || outdated.since().is_some_and(|since| until > since);
        if let Some(outdated) = outdated.as_ref().filter(is_refused) {
            return Err(Failure::permanent(outdated));
        }
        let left =
            timeline.fence_of("", until).filter(|period| period.end.is_some() && until > period.complete_until());
        if let Some(period) = left {
            return Err(Failure::permanent(format!(
                "{} took the writes at {}, and not the source: restore that time from its backups",
                period.other_site(),
                time::format(until)
            )));
        }
        let bases = self.source.seeds.iter().filter_map(|(_, base)| base.as_ref());
        let history = bases.rev().find(|base| base.point.time <= until).map(|base| &base.history);
        let present = self.source.notice.as_ref().map(|notice| &notice.history);
        if history != present && history.is_some_and(|history| timeline.is_unrecorded(history, until)) {
            return Err(Failure::permanent(format!(
                "the source's archive cannot tell whether another site took the writes at {}: restore that time into a \
                 new cluster, from the backups of the site that did",
                time::format(until)
            )));
        }
        Ok(())
    }
}
