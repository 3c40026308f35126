//! What a standby reads about its source besides the log: its backups, and the notice `HOME/site.json`.

use super::log::cursor::{last_entry, time_reaching};
use super::log::{Base, now};
use super::timeline::{Period, Timeline};
use super::{Backup, Repository, Result};
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};

/// What a cluster tells the other sites. One that has always been the primary site writes none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Notice {
    /// The present history of its log.
    pub(crate) history: String,
    pub(crate) fenced: bool,
    pub(crate) hand_over: Option<HandOver>,
    /// For the cluster's own next primary.
    pub(crate) first_seal: Option<FirstSeal>,
    /// A notice from before 0.3.0 has none.
    pub(crate) timeline: Option<Timeline>,
}

/// The position after which a client's write has passed the fence of a demoted site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FirstSeal {
    /// That of the demotion.
    pub(crate) serial: u64,
    pub(crate) history: String,
    pub(crate) position: u64,
    /// Whether a primary has noticed such a write.
    #[serde(default)]
    pub(crate) breached: bool,
}

impl FirstSeal {
    /// Takes over an earlier seal of the same demotion and history.
    pub(crate) fn extend_to(&mut self, other: Option<Self>) {
        if let Some(other) = other
            && other.serial == self.serial
            && other.history == self.history
        {
            self.position = self.position.min(other.position);
            self.breached |= other.breached;
        }
    }
}

/// The end of the clients' commits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HandOver {
    /// The token of the one promotion that may rely on it.
    pub(crate) successor: String,
    pub(crate) position: u64,
}

/// A complete backup, and where the log continues it.
pub(crate) type Seed = (Backup, Option<Base>);

impl Repository {
    pub(crate) async fn notice(&self, home: &str) -> Result<Option<Notice>> {
        let key = format!("{home}/site.json");
        let corrupt = |_| Failure::transient(format!("{key} is corrupt: remove it, and the source writes it again"));
        self.store.get(&key).await?.map(|json| serde_json::from_slice(&json).map_err(corrupt)).transpose()
    }

    /// A cluster's fences. A damaged notice makes them unknown, because it must not prevent a restore.
    pub(crate) async fn timeline(&self, home: &str) -> Result<Timeline> {
        let json = self.store.get(&format!("{home}/site.json")).await?;
        match json.map(|json| serde_json::from_slice::<Notice>(&json)).transpose() {
            Ok(notice) => self.timeline_in(home, notice.as_ref()).await,
            Err(_) => Ok(Timeline::unknown(now(), None)),
        }
    }

    /// The timeline in a notice, or what can be told without one.
    pub(crate) async fn timeline_in(&self, home: &str, notice: Option<&Notice>) -> Result<Timeline> {
        let Some(notice) = notice else { return Ok(Timeline::default()) };
        if let Some(timeline) = &notice.timeline {
            return Ok(timeline.clone());
        }
        let history = &notice.history;
        if !notice.fenced && notice.first_seal.is_none() {
            return Ok(Timeline::unknown(now(), Some(history.clone())));
        }
        // The successor has opened only after that segment was stored.
        let handed_over = match &notice.hand_over {
            Some(hand_over) => time_reaching(self, home, history, hand_over.position).await?,
            None => None,
        };
        let from = match handed_over {
            Some(time) => time,
            None => last_entry(self, home, history).await?.map_or_else(now, |last| last.time),
        };
        let mut timeline = Timeline::unknown(now(), handed_over.map(|_| history.clone()));
        timeline.periods.push(Period {
            from,
            undated: handed_over.is_none(),
            successor: notice.hand_over.as_ref().map(|hand_over| hand_over.successor.clone()),
            follows: notice.first_seal.is_none(),
            ..Period::default()
        });
        Ok(timeline)
    }

    pub(crate) async fn write_notice(&self, home: &str, notice: &Notice) -> Result<()> {
        let json = serde_json::to_vec(notice).map_err(Failure::permanent)?;
        self.store.put(&format!("{home}/site.json"), json).await
    }

    /// Brings a list of a cluster's backups up to date, oldest first. Only new ones are read.
    pub(crate) async fn update_seeds(&self, home: &str, seeds: &mut Vec<Seed>) -> Result<()> {
        let files = self.store.names(&format!("{home}/complete")).await?;
        let names: Vec<&str> = files.iter().filter_map(|file| file.strip_suffix(".json")).collect();
        seeds.retain(|(backup, _)| backup.home == home && names.contains(&backup.marker.name.as_str()));
        for name in names {
            if seeds.iter().all(|(known, _)| known.marker.name != name)
                && let Some(backup) = self.read_marker(home, name).await?
            {
                let base = self.base(&backup).await?;
                seeds.push((backup, base));
                seeds.sort_by_key(|(backup, _)| backup.marker.generation);
            }
        }
        Ok(())
    }
}
