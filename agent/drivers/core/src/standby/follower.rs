//! Keeps a member's copy current, and finishes it for a promotion. Afterwards it watches the former source.

mod restage;
mod standing;

use super::choose::{self, Need, Progress};
use super::replica::{self, Replica};
use super::source::Source;
use super::trouble::Trouble;
use super::{CURRENT, NEXT, StandbyDriver, fence, outdated, within};
use crate::JobContext;
use crate::backup::log::cursor::Limit;
use crate::backup::log::now;
use crate::backup::{BackupSettings, FollowSettings, Result, io_failure};
use policies::job::backup::time;
use protocol::backup::Failure;
use protocol::reseed::Reseed;
use protocol::standby::{CopyReport, Promotion, PromotionGoal, Site};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

const POLL_EVERY: Duration = Duration::from_secs(2);
/// While clients wait for a promotion.
const HURRIED_POLL_EVERY: Duration = Duration::from_millis(200);
const RETRY_EVERY: Duration = Duration::from_secs(5);
/// For how many seconds a promotion waits for a destination that may be gone.
const DISASTER_PATIENCE: u64 = 10;

/// What the cluster wants of this member.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Instruction {
    /// The cluster's name.
    pub name: String,
    /// Its ID.
    pub cluster_id: String,
    /// Its role.
    pub site: Site,
    /// The running promotion.
    pub task: Option<PromotionTask>,
}

impl Instruction {
    fn home(&self) -> String {
        format!("{}/{}", self.name, self.cluster_id)
    }
}

/// The task of a promotion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PromotionTask {
    /// Its name.
    pub name: String,
    /// Whether it uses this member's copy.
    pub is_mine: bool,
    /// Whether it has its data.
    pub is_staged: bool,
    /// Whether another member's copy has the approved commits too.
    pub has_fallback: bool,
    /// The serial of its approval. The member may hear of the task first.
    pub approval: Option<u64>,
}

/// One member's follower.
pub struct Follower<'a> {
    driver: &'a dyn StandbyDriver,
    context: JobContext<'a>,
    settings: &'a FollowSettings,
    publish: &'a dyn Fn(CopyReport),
    own: &'a BackupSettings,
    source: Source,
    standing: Option<outdated::Standing>,
    earlier: Option<outdated::Earlier>,
    /// The serial of the last promotion for which the source was surveyed.
    surveyed_for: Option<u64>,
    copy: Option<Replica<'a>>,
    /// Why the backups of these generations are not staged, and since when.
    rejected: BTreeMap<u32, (Failure, Instant)>,
    /// Failures in a row to apply the last batch.
    failures: u32,
    trouble: Trouble,
    report: CopyReport,
}

impl<'a> Follower<'a> {
    /// It does nothing yet.
    pub fn new(
        driver: &'a dyn StandbyDriver,
        context: JobContext<'a>,
        own: &'a BackupSettings,
        settings: &'a FollowSettings,
        publish: &'a dyn Fn(CopyReport),
    ) -> Self {
        Self {
            driver,
            context,
            settings,
            publish,
            own,
            source: Source::default(),
            standing: None,
            earlier: None,
            surveyed_for: None,
            copy: None,
            rejected: BTreeMap::new(),
            failures: 0,
            trouble: Trouble::default(),
            report: CopyReport { delay_seconds: settings.delay.as_secs(), ..CopyReport::default() },
        }
    }

    /// Does some work, and returns the pause before the next pass. It may be cancelled at any point.
    pub async fn pass(&mut self, wanted: &Instruction) -> Duration {
        let started = Instant::now();
        if let Some(pinned) = wanted.site.source.as_ref().filter(|home| self.settings.names(home))
            && self.source.home.as_ref() != Some(pinned)
        {
            self.source = Source::default();
            self.source.home = Some(pinned.clone());
        }
        if self.report.refused.is_some()
            && self.report.refused == wanted.site.promoting().map(|promotion| promotion.serial)
        {
            return POLL_EVERY;
        }
        self.report.refused = None;
        let result = if wanted.site.follows() { self.follow(wanted).await } else { self.watch(wanted).await };
        let pause = *result.as_ref().unwrap_or(&RETRY_EVERY);
        if result.is_err() {
            self.source.refresh();
        }
        self.report.problem =
            self.trouble.note("follow the source", started, result.map(drop)).map(|problem| problem.message);
        self.report.staging = None;
        self.show();
        pause
    }

    fn show(&mut self) {
        if let Some(copy) = &self.copy {
            self.report.applied = Some(copy.record.applied);
            self.report.history = Some(copy.record.end.history.clone());
            if let Some(end) = copy.cursor.end() {
                self.source.note_archived(end.time);
            }
        }
        self.report.source.clone_from(&self.source.home);
        self.report.archived = self.source.archived();
        self.report.silent = self.source.is_silent();
        self.report_standing();
        (self.publish)(self.report.clone());
    }

    async fn watch(&mut self, wanted: &Instruction) -> Result<Duration> {
        let site = &wanted.site;
        self.copy = None;
        self.report.applied = None;
        self.report.history = None;
        self.standing = None;
        self.earlier = None;
        // A member that has yet to learn the site must keep what it has.
        if site.serial > 0 {
            replica::discard(&self.driver.staging(NEXT)).await?;
            replica::discard(&self.driver.staging(CURRENT)).await?;
        }
        let promoted = site.promotion.and_then(|promotion| promotion.archived);
        if promoted.is_none() || self.source.home != site.source {
            self.source = Source::default();
            self.report.source_open = false;
            self.report.source_promoted = None;
            return Ok(RETRY_EVERY);
        }
        let repository = self.source.repository(self.settings)?;
        self.source.survey(&repository, &self.settings.cluster, "", None).await?;
        let is_fenced = self.source.notice.as_ref().is_some_and(|notice| notice.fenced);
        // After a disaster here, the former source may be the newer of two open sites.
        let opened = promoted.max(fence::lifted_at(self.driver));
        let replaced = self.source.timeline.promoted_from(&wanted.home());
        self.report.source_promoted = if !is_fenced && replaced > opened { replaced } else { None };
        self.report.source_open = !is_fenced && !site.is_fenced() && self.source.archived() > promoted;
        Ok(RETRY_EVERY)
    }

    async fn follow(&mut self, wanted: &Instruction) -> Result<Duration> {
        self.report.source_open = false;
        self.load_standing();
        if self.is_finished(wanted).await? {
            self.source.refresh();
            return Ok(POLL_EVERY);
        }
        self.open_copy().await?;
        if let Some(promotion) = wanted.site.promoting()
            && let Some(task) =
                wanted.task.as_ref().filter(|task| task.is_mine && task.approval == Some(promotion.serial))
        {
            let result = self.promote(wanted, promotion, &task.name).await;
            if result.as_ref().is_err_and(|error| error.permanent) {
                self.report.refused = Some(promotion.serial);
            }
            return result.map(|()| HURRIED_POLL_EVERY);
        }
        let mut until = match u64::try_from(self.settings.delay.as_millis()).unwrap_or(u64::MAX) {
            0 => u64::MAX,
            delay => now().saturating_sub(delay),
        };
        if let Some(Promotion { goal: PromotionGoal::Until(time), .. }) = wanted.site.promoting() {
            until = until.min(time);
        }
        let progress = self.advance(wanted, Limit::Before(until)).await?;
        let is_behind =
            progress == Progress::Advanced && self.copy.as_ref().is_some_and(|copy| copy.cursor.has_unread());
        Ok(if is_behind { Duration::ZERO } else { POLL_EVERY })
    }

    /// Whether the running promotion has its data. A copy that another one has begun to finish is removed.
    async fn is_finished(&mut self, wanted: &Instruction) -> Result<bool> {
        let staging = self.driver.staging(CURRENT);
        let restore = self.driver.staging(Reseed::Restore.word());
        let directory = staging.directory();
        let is_used = replica::purpose(&staging).map_err(io_failure("read", &directory))?.is_some();
        if is_used {
            self.copy = None;
            drop(staging.take_turn().await.map_err(io_failure("lock", &directory))?);
        }
        let is_finished = match &wanted.task {
            Some(task) => {
                task.is_staged || [&staging, &restore].iter().any(|staged| replica::is_finished_for(staged, &task.name))
            }
            // The task is not known until this pilot has heard from a coordinator.
            None => wanted.site.promoting().is_some() && (is_used || matches!(replica::purpose(&restore), Ok(Some(_)))),
        };
        if is_used && !is_finished {
            replica::discard(&staging).await?;
        }
        Ok(is_finished)
    }

    /// Finds the copy on the volume. One of another source is ignored, and stays until it is replaced.
    async fn open_copy(&mut self) -> Result<()> {
        let found = Replica::open(self.driver, self.context, CURRENT)?;
        if found.is_none() || self.copy.is_none() {
            self.copy = found;
        }
        // A replacement may have been interrupted.
        if self.copy.is_none() && Replica::open(self.driver, self.context, NEXT)?.is_some() {
            replica::replace(&self.driver.staging(CURRENT), &self.driver.staging(NEXT)).await?;
            self.copy = Replica::open(self.driver, self.context, CURRENT)?;
        }
        self.copy.take_if(|copy| Some(&copy.record.home) != self.source.home.as_ref());
        self.report.applied = None;
        self.show();
        Ok(())
    }

    /// Adds a batch to the copy, or stages another copy.
    async fn advance(&mut self, wanted: &Instruction, limit: Limit) -> Result<Progress> {
        let repository = self.source.repository(self.settings)?;
        let at_end = self
            .copy
            .as_ref()
            .filter(|copy| copy.cursor.end().is_some() && !copy.cursor.has_unread() && !copy.cursor.has_gap);
        let followed = at_end.map(|copy| copy.record.end.history.as_str());
        let own = wanted.home();
        let was_known = self.source.home.is_some();
        self.source.survey(&repository, &self.settings.cluster, &own, followed).await?;
        self.source.find_replacement(&repository, &own).await?;
        self.update_standing(wanted).await?;
        if !was_known {
            self.open_copy().await?;
        }
        let mut need =
            if self.driver.replays_late() && wanted.site.promoting().is_none() { Need::Newer } else { Need::None };
        let mut result = Err(Failure::permanent(
            "the source has no backup of its present data: wait for it, or run `pilot backup create` there",
        ));
        if let Some(copy) = &mut self.copy {
            result = copy.advance(&repository, limit).await;
            let reached = time::format(copy.record.applied);
            let is_refused = result.as_ref().is_err_and(|error| error.permanent);
            self.failures = if copy.is_applied { 0 } else { self.failures + u32::from(is_refused) };
            if matches!(limit, Limit::At(time) if copy.record.applied > time) {
                need = Need::Unusable;
                result = Err(Failure::permanent(format!(
                    "the copy is at {reached} already, and no backup is old enough: choose a later time"
                )));
            } else if is_refused && !copy.is_applied {
                // A server that was killed recovers at the next attempt.
                if self.failures < 3 {
                    return result.map_err(Failure::transient);
                }
                need = Need::Unusable;
            } else if is_refused {
                need = Need::Stuck;
            } else if result == Ok(Progress::AtEnd) && copy.cursor.has_gap {
                need = Need::Stuck;
                result = Err(Failure::permanent(format!(
                    "the source's log archive has a gap after {reached}, so the copy waits for a later backup: run `pilot backup create` there"
                )));
            }
        }
        if self.restage(&repository, need, limit).await? { Ok(Progress::Advanced) } else { result }
    }

    async fn promote(&mut self, wanted: &Instruction, promotion: Promotion, task: &str) -> Result<()> {
        // The source may have handed over to another cluster a moment ago.
        if self.surveyed_for.replace(promotion.serial) != Some(promotion.serial) {
            self.source.refresh();
        }
        // Refuse before an earlier backup replaces the copy.
        if matches!(promotion.goal, PromotionGoal::Until(_)) {
            self.require_complete(promotion.goal)?;
        }
        let goal = self.simplify(promotion.goal);
        let is_ready = match goal {
            PromotionGoal::HandOver => self.drain(wanted).await?,
            PromotionGoal::AtLeast(time) => self.catch_up(wanted, goal, time, Limit::NONE).await?,
            PromotionGoal::Until(time) => self.catch_up(wanted, goal, time, Limit::At(time)).await?,
        };
        self.show();
        self.require_complete(promotion.goal)?;
        // The survey may have found that the source's fence was undone.
        let is_ready = is_ready && goal == self.simplify(promotion.goal);
        if is_ready && let Some(copy) = &mut self.copy {
            tracing::info!(until = time::format(copy.record.applied), "promoting the copy");
            copy.finish(task).await?;
            self.copy = None;
        }
        Ok(())
    }

    /// Returns whether the copy has all that the source has committed before its fence.
    async fn drain(&mut self, wanted: &Instruction) -> Result<bool> {
        self.advance(wanted, Limit::NONE).await?;
        let (Some(copy), Some(token)) = (&self.copy, wanted.site.token(&wanted.cluster_id)) else { return Ok(false) };
        let notice = self.source.repository(self.settings)?.notice(&copy.record.home).await?;
        Ok(copy.is_applied && notice.is_some_and(|notice| choose::is_handed_over(&notice, &token, &copy.record.end)))
    }

    /// Returns whether the copy meets a goal with this time. One that has the approved commits needs no destination.
    async fn catch_up(&mut self, wanted: &Instruction, goal: PromotionGoal, time: u64, limit: Limit) -> Result<bool> {
        let has_reached = |this: &Self, progress| {
            this.copy.as_ref().is_some_and(|copy| choose::has_reached(goal, copy.record.applied, progress, now()))
        };
        if let Some(copy) = &mut self.copy
            && let Err(error) = copy.apply().await
            && !error.permanent
        {
            return Err(error);
        }
        let result = if has_reached(self, None) {
            within(DISASTER_PATIENCE, "the source's destination", self.advance(wanted, limit)).await
        } else {
            self.advance(wanted, limit).await
        };
        if has_reached(self, result.as_ref().ok().copied()) {
            let is_irreplaceable = result.is_err() && wanted.task.as_ref().is_none_or(|task| !task.has_fallback);
            if is_irreplaceable && let Some(copy) = &mut self.copy {
                copy.duplicate().await?;
            }
            return Ok(true);
        }
        if result? == Progress::AtEnd && now().saturating_sub(time) > 60_000 {
            let time = time::format(time);
            return Err(Failure::permanent(format!(
                "the source's log does not reach {time}: choose an earlier time with --to"
            )));
        }
        Ok(false)
    }
}
