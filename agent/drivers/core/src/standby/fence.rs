//! Keeps clients out of a member that is not of the primary site, and has the primary tell the other sites.

use super::trouble::Trouble;
use super::{LogWatch, Seal, StandbyDriver, within};
use crate::BackupDriver;
use crate::backup::log::{HURRY, TIMELINE_CHANGED, now};
use crate::backup::site::{FirstSeal, HandOver, Notice};
use crate::backup::staging::Staging;
use crate::backup::timeline::{Observation, Timeline};
use crate::backup::{Repository, Result, io_failure};
use crate::volume::Volume;
use protocol::backup::Failure;
use protocol::standby::{Site, SiteRole};
use std::net::IpAddr;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// The kind of staging directory with the fence. It outlasts the data.
pub const FENCE: &str = "fence";
const CLOSED: &str = "closed";
/// Exists until [`StandbyDriver::lift_fence`] has succeeded.
const TO_LIFT: &str = "to-lift";
/// Exists while an open site is fenced for a restore.
const FOR_RESTORE: &str = "for-restore";
const SITE: &str = "site";
/// The serial of the site whose fence an administrator has passed.
const BREACH: &str = "breach";
/// The last seal with its site's serial, by which a restarted pilot notices the writes in between.
const SEALED: &str = "sealed";
const FIRST_SEAL: &str = "first-seal";
/// The site's serial and the time at which the fence was last lifted. The destination may be down then.
const LIFTED: &str = "lifted";
/// A deposed primary may have overwritten the notice.
const REPEAT_EVERY: Duration = Duration::from_secs(30);
/// An abandoned command that sets the fence may overtake the first that lifts it.
const LIFT_FOR: Duration = Duration::from_secs(60);
const BREACHED: &str = "an administrator has passed the fence, and the other site may lack those writes: stop that client, and \
    save what it wrote. `pilot demote` then clears this";

/// Whether the server must admit no client. `directory` is that of [`FENCE`]. A volume that cannot tell counts as fenced.
pub fn is_fenced(volume: Volume<'_>, directory: &Path) -> bool {
    volume.exists(&directory.join(CLOSED)).unwrap_or(true)
}

/// What the member knows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FenceInput {
    /// The cluster's folder in its destination.
    pub home: String,
    /// Whether its server answers, and is not about to be replaced by a promotion.
    pub serves: bool,
    /// Whether that is the primary.
    pub is_primary: bool,
    /// The lowest serial at which the other live members are fenced. `None` if one is not.
    pub others_fenced: Option<u64>,
    /// When the site's source was promoted in place of it.
    pub replaced: Option<u64>,
    /// Whether a restore is about to replace the data, or `restoreFrom` has yet to bring it. With `None`, the fence stays as it is.
    pub awaits_data: Option<bool>,
}

/// One member's fence.
pub struct Fence<'a> {
    backups: &'a dyn BackupDriver,
    driver: &'a dyn StandbyDriver,
    address: IpAddr,
    staging: Staging<'a>,
    /// The site that the volume has.
    pub site: Site,
    /// Whether no client can write here.
    pub holds: bool,
    /// Since when this primary has had no client, while it awaits a restore's data.
    pub closed_at: Option<u64>,
    seal: Option<Seal>,
    first_seal: Option<FirstSeal>,
    watch: Option<Box<dyn LogWatch + 'a>>,
    /// The passes that still hurry the archiver after the seal.
    hurried_passes: u32,
    is_breached: bool,
    lifted: Option<Instant>,
    published: Option<(Notice, Instant)>,
    /// What this primary has last recorded.
    timeline: Option<Timeline>,
    /// The last [`FenceInput::replaced`].
    replaced: Option<u64>,
    trouble: Trouble,
    notice_trouble: Trouble,
}

impl<'a> Fence<'a> {
    /// Reads the site from the volume.
    pub fn new(backups: &'a dyn BackupDriver, driver: &'a dyn StandbyDriver, address: IpAddr) -> Self {
        let staging = driver.staging(FENCE);
        let site: Site = staging.load(SITE).unwrap_or_default();
        let is_breached = staging.load(BREACH).ok() == Some(site.serial);
        let trouble = Trouble::default();
        Self {
            backups,
            driver,
            address,
            staging,
            site,
            holds: false,
            closed_at: None,
            seal: None,
            first_seal: None,
            watch: None,
            hurried_passes: 0,
            is_breached,
            lifted: None,
            published: None,
            timeline: None,
            replaced: None,
            trouble,
            notice_trouble: Trouble::default(),
        }
    }

    /// Whether a hand-over is waiting for this member.
    pub fn is_urgent(&self, input: &FenceInput) -> bool {
        self.site.successor.is_some()
            && (!self.holds || input.is_primary && (self.seal.is_none() || self.hurried_passes > 0))
    }

    /// Up to when the archive may lack a record of the site's fences. Only the primary knows.
    pub fn unrecorded_until(&self) -> Option<u64> {
        self.timeline.as_ref()?.unrecorded.as_ref().map(|past| past.until)
    }

    /// Whether it needs passes while its input stays the same.
    pub fn is_active(&self, input: &FenceInput) -> bool {
        input.awaits_data == Some(true) || self.staging.has(TO_LIFT).unwrap_or(true)
    }

    /// Brings the fence in line with the site. Returns a lasting problem.
    pub async fn pass(&mut self, site: &Site, input: &FenceInput) -> Option<Failure> {
        let started = Instant::now();
        let result = within(300, "the database or the destination", self.work(site, input)).await;
        if input.awaits_data != Some(true) || !input.is_primary {
            self.closed_at = None;
        } else if result.is_ok() && self.closed_at.is_none() {
            self.closed_at = Some(now());
        }
        if self.closed_at.is_some() {
            HURRY.notify_one();
        }
        self.trouble.note("set or lift the fence", started, result)
    }

    async fn work(&mut self, site: &Site, input: &FenceInput) -> Result<()> {
        let directory = self.staging.directory();
        let failed = &io_failure("write to", &directory);
        if site.serial == 0 {
            return self.await_data(input).await;
        }
        if *site != self.site {
            self.staging.volume.create_directories(&directory).map_err(failed)?;
            self.staging.save(SITE, site).map_err(failed)?;
            self.site = site.clone();
            self.is_breached = false;
            self.lifted = None;
            self.forget_seal();
        }
        if !input.is_primary {
            self.forget_seal();
            self.timeline = None;
        }
        if site.is_fenced() || self.note_restore(input)? {
            self.lifted = None;
            self.close(input).await?;
        } else {
            self.open(input).await?;
        }
        if input.is_primary {
            self.keep_seal(input).await?;
            let started = Instant::now();
            let published = self.publish(input).await;
            if site.successor.is_some() && !self.is_breached {
                return published;
            }
            // Only a hand-over depends on the notice. The log archive reports a failing destination.
            self.notice_trouble.note("publish the site's notice", started, published);
        }
        if self.is_breached { Err(Failure::permanent(BREACHED)) } else { Ok(()) }
    }

    /// Keeps clients out of data that a restore will replace. A pooler or a list of hosts reaches pods that are not ready.
    async fn await_data(&mut self, input: &FenceInput) -> Result<()> {
        let directory = self.staging.directory();
        let failed = &io_failure("write to", &directory);
        if self.staging.has(SITE).map_err(failed)? {
            return Err(Failure::transient(
                "the site's role on the volume is unreadable, so the fence stays as it is: check that the pilot reaches the API",
            ));
        }
        if !input.awaits_data.unwrap_or(self.staging.has(CLOSED).map_err(failed)?) {
            return self.open(input).await;
        }
        self.staging.volume.create_directories(&directory).map_err(failed)?;
        self.lifted = None;
        self.close(input).await
    }

    /// Whether an open site is fenced for a restore. The volume answers for a pilot that has just started.
    fn note_restore(&self, input: &FenceInput) -> Result<bool> {
        let directory = self.staging.directory();
        let failed = &io_failure("write to", &directory);
        let is_noted = self.staging.has(FOR_RESTORE).map_err(failed)?;
        let is_wanted = input.awaits_data.unwrap_or(is_noted);
        if is_wanted && !is_noted {
            self.staging.save(FOR_RESTORE, &true).map_err(failed)?;
        } else if is_noted && !is_wanted {
            self.staging.volume.remove_file(&self.staging.path(FOR_RESTORE)).map_err(failed)?;
        }
        Ok(is_wanted)
    }

    fn forget_seal(&mut self) {
        self.seal = None;
        self.first_seal = None;
        self.watch = None;
        self.published = None;
    }

    async fn close(&mut self, input: &FenceInput) -> Result<()> {
        let directory = self.staging.directory();
        let failed = &io_failure("write to", &directory);
        if !self.staging.has(CLOSED).map_err(failed)? {
            if input.is_primary && self.site.successor.is_some() {
                // The hand-over needs the destination.
                self.publish(input).await?;
                self.driver.prepare_fence(self.address).await?;
            }
            self.staging.save(TO_LIFT, &true).map_err(failed)?;
            self.staging.save(CLOSED, &true).map_err(failed)?;
            tracing::info!("fencing the database, because it does not have the current data");
        }
        if input.serves {
            self.driver.keep_fence(self.address).await?;
        }
        self.holds = true;
        Ok(())
    }

    async fn open(&mut self, input: &FenceInput) -> Result<()> {
        let directory = self.staging.directory();
        let failed = &io_failure("write to", &directory);
        self.holds = false;
        if self.staging.has(CLOSED).map_err(failed)? {
            // A full volume must not keep the fence up.
            if let Err(error) = self.staging.save(LIFTED, &(self.site.serial, now())) {
                tracing::warn!(%error, "cannot record when the fence was lifted");
            }
            self.staging.volume.remove_file(&self.staging.path(CLOSED)).map_err(failed)?;
            tracing::info!("lifting the fence");
        }
        if input.serves && self.staging.has(TO_LIFT).map_err(failed)? {
            self.driver.lift_fence(self.address).await?;
            if self.lifted.get_or_insert_with(Instant::now).elapsed() >= LIFT_FOR {
                self.staging.volume.remove_file(&self.staging.path(TO_LIFT)).map_err(failed)?;
            }
        }
        Ok(())
    }

    /// The seal counts only once no failover can bring an unfenced primary.
    async fn keep_seal(&mut self, input: &FenceInput) -> Result<()> {
        if self.site.role != SiteRole::Demoted {
            return Ok(());
        }
        let seal = match self.seal {
            Some(seal) => seal,
            None if self.site.successor.is_none() || input.others_fenced >= Some(self.site.serial) => {
                self.make_seal().await?
            }
            None => return Err(Failure::transient("another member is not fenced: see `pilot follow status`")),
        };
        if self.hurried_passes > 0 {
            self.hurried_passes -= 1;
            HURRY.notify_one();
        }
        self.check_counter(seal).await?;
        if self.first_seal.is_none() {
            self.first_seal = self.own_first_seal(seal).await?;
        }
        self.check_log().await
    }

    async fn make_seal(&mut self) -> Result<Seal> {
        if let Ok((serial, earlier)) = self.staging.load::<(u64, Seal)>(SEALED)
            && serial == self.site.serial
        {
            self.check_counter(earlier).await?;
        }
        let seal = if self.site.successor.is_some() {
            self.hurried_passes = 8;
            self.driver.seal(self.address).await?
        } else {
            self.driver.mark(self.address).await?
        };
        let saved = self.staging.save(SEALED, &(self.site.serial, seal));
        saved.map_err(io_failure("write to", &self.staging.directory()))?;
        Ok(*self.seal.insert(seal))
    }

    /// An earlier pilot of this member has left its seal on the volume.
    async fn own_first_seal(&self, seal: Seal) -> Result<Option<FirstSeal>> {
        let Some(mut log) = self.backups.log_source(self.address) else { return Ok(None) };
        let history = log.history().await?;
        let mut first = FirstSeal { serial: self.site.serial, history, position: seal.position, breached: false };
        first.extend_to(self.staging.load(FIRST_SEAL).ok());
        self.staging.save(FIRST_SEAL, &first).map_err(io_failure("write to", &self.staging.directory()))?;
        Ok(Some(first))
    }

    /// An earlier primary has left its seal in the notice, so this comes before the first one is published.
    async fn inherit_first_seal(&mut self, home: &str) -> Result<()> {
        let Some(first) = &mut self.first_seal else { return Ok(()) };
        let repository = Repository::open(&self.backups.settings().storage)?;
        let notice = within(10, "the backup destination", repository.notice(home)).await?;
        let own_position = first.position;
        first.extend_to(notice.and_then(|notice| notice.first_seal));
        if first.breached {
            self.note_breach()?;
        } else if first.position < own_position {
            self.watch = None;
            self.check_log().await?;
        }
        Ok(())
    }

    async fn check_counter(&mut self, seal: Seal) -> Result<()> {
        if !self.is_breached && self.driver.client_writes(self.address).await? > seal.writes {
            self.note_breach()?;
        }
        Ok(())
    }

    async fn check_log(&mut self) -> Result<()> {
        if !self.is_breached
            && let Some(first) = &self.first_seal
            && let Some(mut watch) = self.watch.take().or_else(|| self.driver.watch_log(first.position, self.address))
        {
            if watch.has_write().await? {
                return self.note_breach();
            }
            self.watch = Some(watch);
        }
        Ok(())
    }

    fn note_breach(&mut self) -> Result<()> {
        self.is_breached = true;
        self.staging.save(BREACH, &self.site.serial).map_err(io_failure("write to", &self.staging.directory()))
    }

    /// Adds the site's present state to the timeline that this or an earlier primary has left.
    async fn record(&mut self, repository: &Repository, history: &str, input: &FenceInput) -> Result<Timeline> {
        if self.published.is_none() {
            let stored = within(10, "the backup destination", repository.timeline(&input.home)).await?;
            if self.timeline.as_ref().is_none_or(|known| known.serial < stored.serial) {
                self.timeline = Some(stored);
            }
        }
        let timeline = self.timeline.get_or_insert_default();
        timeline.record(Observation {
            site: &self.site,
            holds: self.holds,
            history,
            lifted: self.staging.load(LIFTED).ok(),
            replaced: input.replaced,
            now: now(),
        });
        Ok(timeline.clone())
    }

    async fn publish(&mut self, input: &FenceInput) -> Result<()> {
        let home = &input.home;
        if std::mem::replace(&mut self.replaced, input.replaced) != input.replaced {
            self.published = None;
        }
        if self.published.is_none() {
            self.inherit_first_seal(home).await?;
        }
        if let Some(first) = &mut self.first_seal {
            first.breached = self.is_breached;
        }
        let fenced = self.holds && !self.is_breached;
        let sealed = if fenced { self.site.successor.clone().zip(self.seal) } else { None };
        let hand_over = sealed.map(|(successor, seal)| HandOver { successor, position: seal.position });
        let is_current = |(old, at): &(Notice, Instant)| {
            let is_same = old.fenced == fenced && old.hand_over == hand_over && old.first_seal == self.first_seal;
            is_same && at.elapsed() < REPEAT_EVERY
        };
        if self.published.as_ref().is_some_and(is_current) {
            return Ok(());
        }
        let Some(mut log) = self.backups.log_source(self.address) else { return Ok(()) };
        let history = log.history().await?;
        let repository = Repository::open(&self.backups.settings().storage)?;
        let timeline = Some(self.record(&repository, &history, input).await?);
        let notice = Notice { history, fenced, hand_over, first_seal: self.first_seal.clone(), timeline };
        within(10, "the backup destination", repository.write_notice(home, &notice)).await?;
        if self.published.as_ref().is_none_or(|(old, _)| old.timeline != notice.timeline) {
            TIMELINE_CHANGED.store(true, Ordering::Relaxed);
        }
        self.published = Some((notice, Instant::now()));
        Ok(())
    }
}

/// Whether this member has the fence, or may have it.
pub fn has_fence(driver: &dyn StandbyDriver) -> bool {
    driver.staging(FENCE).has(CLOSED).unwrap_or(true)
}

/// When this member last lifted its fence.
pub(super) fn lifted_at(driver: &dyn StandbyDriver) -> Option<u64> {
    driver.staging(FENCE).load::<(u64, u64)>(LIFTED).ok().map(|(_, time)| time)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fence_that_cannot_be_read_counts_as_set() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join(FENCE);
        assert!(!is_fenced(Volume::new(root.path()), &directory));
        std::fs::write(&directory, "").unwrap();
        assert!(is_fenced(Volume::new(root.path()), &directory));
    }
}
