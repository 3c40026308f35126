//! The `ring` section. It is read again while the pilot runs, because a change of it restarts no pod.

use crate::error_text::shown;
use anyhow::{Context, Error};
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::Instant;

const READ_EVERY: Duration = Duration::from_secs(5);

/// How a cluster takes part in a ring with other datacenters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ring {
    /// Cassandra's `cluster_name`, used without a suffix. A member with data keeps the name that it has.
    pub cluster_name: Option<String>,
    /// Names or addresses of nodes in other datacenters. If there are any, the first member joins their ring.
    pub seeds: Vec<String>,
    /// The other datacenters. This cluster's own name is ignored.
    pub datacenters: Vec<String>,
    /// The keyspaces that are deliberately not replicated in this datacenter.
    pub excluded_keyspaces: Vec<String>,
    /// Whether the seeds' client port uses TLS. By default it does if this cluster's does.
    pub seed_tls: Option<bool>,
}

impl Ring {
    /// Whether `datacenters` has this name.
    pub(crate) fn lists(&self, datacenter: &str) -> bool {
        self.datacenters.iter().any(|listed| listed == datacenter)
    }
}

/// What is read from a settings file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(super) struct Section {
    pub(super) ring: Option<Ring>,
    /// The superuser of an adopted cluster, which has no other settings file.
    pub(super) superuser: Option<PathBuf>,
}

/// The section, and the files that it comes from.
#[derive(Default)]
pub(super) struct Source {
    /// The first file with a `ring` section counts.
    files: Vec<PathBuf>,
    read_at: Option<Instant>,
    /// As it was last read without an error.
    pub(super) section: Section,
    pub(super) error: Option<String>,
}

impl Source {
    pub(super) fn files(files: Vec<PathBuf>) -> Self {
        Self { files, ..Self::default() }
    }

    /// Reads the files if that is due. They are small and local, so this does not need a thread.
    pub(super) fn refresh(&mut self) {
        if self.files.is_empty() || self.read_at.is_some_and(|at| at.elapsed() < READ_EVERY) {
            return;
        }
        self.read_at = Some(Instant::now());
        match first_section(&self.files).map_err(shown) {
            Ok(section) => {
                self.section = section;
                self.error = None;
            }
            Err(error) => {
                if self.error.as_ref() != Some(&error) {
                    tracing::warn!(%error, "keeping the previous `ring` settings");
                }
                self.error = Some(error);
            }
        }
    }
}

fn first_section(files: &[PathBuf]) -> anyhow::Result<Section> {
    for file in files {
        let section = read(file).with_context(|| format!("cannot read `ring` from {}", file.display()))?;
        if section.ring.is_some() {
            return Ok(section);
        }
    }
    Ok(Section::default())
}

fn read(file: &Path) -> anyhow::Result<Section> {
    match std::fs::read_to_string(file) {
        Ok(text) if text.trim().is_empty() => Ok(Section::default()),
        Ok(text) => serde_saphyr::from_str(&text).map_err(Error::msg),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Section::default()),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn section_can_appear_later_and_survives_a_broken_file() {
        let folder = tempfile::tempdir().unwrap();
        let [driver, ring] = ["driver.yaml", "ring.yaml"].map(|name| folder.path().join(name));
        std::fs::write(&driver, "run: entry-point\n").unwrap();
        let mut source = Source::files(vec![driver, ring.clone()]);
        source.refresh();
        assert_eq!((&source.section.ring, &source.error), (&None, &None));
        for (text, is_broken) in [("ring: {datacenters: [dc1]}", false), ("ring: {seeds: {a: b}}", true)] {
            std::fs::write(&ring, text).unwrap();
            tokio::time::advance(READ_EVERY).await;
            source.refresh();
            assert!(source.section.ring.as_ref().unwrap().lists("dc1"));
            assert_eq!(source.error.is_some(), is_broken);
        }
    }
}
