//! Notes on the volume in which namespace its database serves, so that a restored copy can tell whether it has moved.

use super::settings::AgentSettings;
use driver_core::notes;
use policies::assess::copies::{Namespaces, describe, operation};
use protocol::time::Timestamp;
use std::path::PathBuf;
use steps::pilot::Pilot;

const NOTE: &str = "namespace";

pub(super) struct Whereabouts {
    cluster: String,
    present: String,
    noted: Option<String>,
    /// The note's directory, until this process has written it.
    unwritten: Option<PathBuf>,
}

impl Whereabouts {
    pub(super) fn read(settings: &AgentSettings, has_real_volume: bool) -> Self {
        let directory = has_real_volume.then(|| settings.state_dir.clone());
        let noted = directory.as_ref().and_then(|directory| notes::read(directory, NOTE).ok()?);
        Self {
            cluster: settings.set.clone(),
            present: settings.namespace.clone(),
            noted: noted.filter(|text| notes::is_id(text)),
            unwritten: directory,
        }
    }

    /// Call this while the database serves.
    pub(super) fn note(&mut self) {
        let Some(directory) = self.unwritten.take() else { return };
        let namespace = self.present.clone();
        tokio::task::spawn_blocking(move || {
            if let Err(error) = notes::write(&directory, NOTE, &namespace) {
                tracing::warn!(%error, "cannot note the namespace, so a restored copy of this volume may be refused");
            }
        });
    }

    /// What to report if the cluster is a restored copy.
    pub(super) fn problem(&self, pilot: &Pilot, now: Timestamp) -> Option<String> {
        let namespaces = Namespaces { present: &self.present, noted: self.noted.as_deref() };
        let verdict = pilot.judge_copies(now, namespaces)?;
        let mut problem = describe(&self.cluster, &verdict);
        if verdict.is_ok() {
            problem += &format!(", then run `pilot approve -n {} {}`", self.present, operation(&self.cluster));
        }
        Some(problem)
    }
}
