//! What a standby reads about its source besides the log: its backups, and the notice `HOME/site.json`.

use super::log::Base;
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

    /// The one cluster of this name that has backups, other than the `own` home.
    pub(crate) async fn find_source(&self, name: &str, own: &str) -> Result<String> {
        let mut homes = if name.contains('/') { vec![name.to_owned()] } else { self.homes(name).await? };
        homes.retain(|home| home != own);
        let mut found = Vec::new();
        for home in homes {
            if !self.store.names(&format!("{home}/complete")).await?.is_empty() {
                found.push(home);
            }
        }
        let destination = &self.store.destination;
        match found.as_slice() {
            [home] => Ok(home.clone()),
            [] => Err(Failure::permanent(format!(
                "{destination} has no backup of another cluster `{name}`: check `follow.archive.cluster` and `destination`, or \
                 wait for the source's first backup"
            ))),
            _ => Err(Failure::permanent(format!(
                "several clusters have had the name `{name}`: set `follow.archive.cluster` to one of {}",
                found.join(", ")
            ))),
        }
    }
}
