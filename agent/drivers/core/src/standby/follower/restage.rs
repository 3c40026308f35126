//! Stages a new copy beside the present one, which goes only once the new one has as much.

use super::{Follower, POLL_EVERY};
use crate::backup::log::Base;
use crate::backup::log::cursor::Limit;
use crate::backup::{Backup, Meter, Repository, Result};
use crate::standby::choose::{self, Need, Place, Progress};
use crate::standby::replica::{self, Replica};
use crate::standby::{CURRENT, NEXT};
use protocol::backup::Failure;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// For how long a backup that has failed is not downloaded again.
const REJECTED_FOR: Duration = Duration::from_mins(30);

impl Follower<'_> {
    /// Returns whether it has replaced the copy.
    pub(super) async fn restage(&mut self, repository: &Repository, need: Need, limit: Limit) -> Result<bool> {
        self.rejected.retain(|_, (_, since)| since.elapsed() < REJECTED_FOR);
        let Some((backup, base)) = self.choose(need, limit, true) else {
            let best = self.choose(need, limit, false);
            let rejection = best.and_then(|(backup, _)| self.rejected.get(&backup.marker.generation));
            if self.copy.is_some() {
                replica::discard(&self.driver.staging(NEXT)).await?;
            }
            return rejection.map_or(Ok(false), |(why, _)| Err(why.clone()));
        };
        repository.check_key(&backup)?;
        self.driver.check(repository, &backup, self.context.address).await?;
        let staged = self.stage(repository, &backup, &base, need, limit).await;
        if let Err(error) = &staged
            && error.permanent
        {
            self.rejected.insert(backup.marker.generation, (error.clone(), Instant::now()));
            replica::discard(&self.driver.staging(NEXT)).await?;
        }
        staged?;
        self.copy = None;
        self.failures = 0;
        replica::replace(&self.driver.staging(CURRENT), &self.driver.staging(NEXT)).await?;
        self.open_copy().await.map(|()| true)
    }

    fn choose(&self, need: Need, limit: Limit, skips_rejected: bool) -> Option<(Backup, Base)> {
        let seeds = || self.source.seeds.iter().filter_map(|(backup, base)| Some((backup, base.as_ref()?)));
        let mut places: Vec<Place<'_>> =
            seeds().map(|(backup, end)| Place { generation: backup.marker.generation, end }).collect();
        // An earlier backup can stand in for a rejected one only if the log leads past that.
        if skips_rejected && let Some((best, base)) = self.choose(need, limit, false) {
            let may_stand_in = |place: &Place<'_>| self.copy.is_none() && place.end.history == base.history;
            places.retain(|place| !self.rejected.contains_key(&place.generation));
            places.retain(|place| place.generation == best.marker.generation || may_stand_in(place));
        }
        let copy =
            self.copy.as_ref().map(|copy| (Place { generation: copy.record.generation, end: &copy.record.end }, need));
        let history = self.source.notice.as_ref().map(|notice| notice.history.as_str());
        let generation = choose::backup(&places, copy, limit.time(), history)?;
        seeds()
            .find(|(backup, _)| backup.marker.generation == generation)
            .map(|(backup, base)| (backup.clone(), base.clone()))
    }

    async fn stage(
        &mut self,
        repository: &Repository,
        backup: &Backup,
        base: &Base,
        need: Need,
        limit: Limit,
    ) -> Result<()> {
        let meter = Meter::new(None);
        let driver = self.driver;
        tokio::select! {
            biased;
            downloaded = replica::download(driver, repository, backup, base, &meter) => downloaded?,
            never = self.show_download(repository, &meter, (need == Need::Newer).then_some(limit)) => match never {},
        }
        let Some(old) = &mut self.copy else { return Ok(()) };
        // The container has room for one private server.
        old.rest();
        drop(driver.staging(CURRENT).take_turn().await.map_err(Failure::transient)?);
        let gone = || Failure::permanent("the description of the new copy is damaged");
        let mut new = Replica::open(driver, self.context, NEXT)?.ok_or_else(gone)?;
        new.apply().await?;
        while base.history == old.record.end.history && new.record.end.point.position < old.record.end.point.position {
            match new.advance(repository, limit).await? {
                Progress::Advanced => {}
                Progress::AtLimit => break,
                Progress::AtEnd => {
                    let name = &backup.marker.name;
                    return Err(Failure::permanent(format!(
                        "the log after backup {name} has a gap: run `pilot backup create` at the source"
                    )));
                }
            }
        }
        Ok(())
    }

    /// Reports the progress. With a limit, the present copy goes on meanwhile.
    async fn show_download(&mut self, repository: &Repository, meter: &Meter, limit: Option<Limit>) -> Infallible {
        loop {
            self.report.staging = Some(meter.progress());
            if meter.progress().0 > 0 {
                self.report.problem = None;
            }
            self.show();
            sleep(POLL_EVERY).await;
            if let Some((copy, limit)) = self.copy.as_mut().zip(limit)
                && let Err(error) = copy.advance(repository, limit).await
            {
                tracing::debug!(%error, "the present copy does not advance");
            }
        }
    }
}
