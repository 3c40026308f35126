//! What is known of the own member's versions, looked at no more often than they can change.

use crate::machine::Machine;
use driver_core::{Driver, ToolRunner, UpgradeDriver};
use protocol::database::{Versions, VolumeState};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Between two looks at the data of a database that runs: it may be written anew in a later form at any time.
const DATA_EVERY: Duration = Duration::from_secs(60);
/// A tool that cannot be run so often says nothing of the version: a member is not held for that.
const TRIES: u32 = 5;

/// What the looks before have found.
#[derive(Default)]
pub(crate) struct KnownVersions {
    /// The program's, by the life of the launcher that was asked.
    program: Option<(Option<u64>, Option<String>)>,
    failures: u32,
    /// What lay on the volume when its versions were looked at.
    volume: Option<VolumeState>,
    noted: Option<String>,
    looked: Option<Instant>,
    versions: Versions,
}

/// What came of asking.
pub(crate) enum Asked {
    /// All that can be known, where it is news.
    Known(Option<Versions>),
    /// The launcher has not told yet.
    Again,
}

impl KnownVersions {
    /// Before a start.
    pub(crate) async fn of_held(
        &mut self,
        machine: &impl Machine,
        driver: &Arc<dyn Driver>,
        tools: &Arc<dyn ToolRunner>,
        launcher: Option<u64>,
        volume: &VolumeState,
    ) -> Asked {
        // What runs next may do so on other data, which has no note yet.
        self.noted = None;
        let mut news = false;
        if self.program.as_ref().is_none_or(|(life, _)| *life != launcher) {
            let installed = match driver.upgrades() {
                Some(upgrades) => upgrades.installed_version(tools).await,
                None => Ok(None),
            };
            let version = match installed {
                Ok(version) => version,
                Err(error) => {
                    self.failures += 1;
                    if self.failures < TRIES {
                        return Asked::Again;
                    }
                    tracing::warn!(%error, "cannot determine the database version in the image: skipping the version compatibility check");
                    None
                }
            };
            self.failures = 0;
            self.versions.program.clone_from(&version);
            self.program = Some((launcher, version));
            // Another container: what ran before it is over.
            self.volume = None;
            news = true;
        }
        if self.volume.as_ref() != Some(volume) {
            self.look_at_data(machine, driver).await;
            self.volume = Some(volume.clone());
            news = true;
        }
        Asked::Known(news.then(|| self.versions.clone()))
    }

    /// While it runs, and says which version it is.
    pub(crate) async fn of_running(
        &mut self,
        machine: &impl Machine,
        driver: &Arc<dyn Driver>,
        version: &str,
    ) -> Option<Versions> {
        // The next look at a volume finds what this process has written.
        self.volume = None;
        if self.noted.as_deref() != Some(version) {
            let (driver, text) = (Arc::clone(driver), version.to_owned());
            let record = move || driver.upgrades().map_or(Ok(()), |upgrades| upgrades.record_version(&text));
            match machine.beside(move || record().map_err(|e| e.to_string())).await.flatten() {
                Ok(()) => self.noted = Some(version.to_owned()),
                Err(error) => tracing::warn!(%error, "cannot record the running database version on the volume"),
            }
            self.looked = None;
        }
        if self.looked.is_some_and(|at| at.elapsed() < DATA_EVERY) {
            return None;
        }
        let before = self.versions.clone();
        let asked = Arc::clone(driver);
        let image = machine.beside(move || asked.upgrades()?.image_version()).await.unwrap_or_default();
        self.versions.program = Some(image.unwrap_or_else(|| version.to_owned()));
        self.look_at_data(machine, driver).await;
        (self.versions != before).then(|| self.versions.clone())
    }

    async fn look_at_data(&mut self, machine: &impl Machine, driver: &Arc<dyn Driver>) {
        self.looked = Some(Instant::now());
        let driver = Arc::clone(driver);
        match machine.beside(move || driver.upgrades().map(UpgradeDriver::volume_versions).unwrap_or_default()).await {
            Ok(data) => self.versions = Versions { program: self.versions.program.take(), ..data },
            Err(error) => tracing::error!(%error, "cannot determine which database version wrote the data"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::Host;
    use driver_cassandra::{Cassandra, Run, Settings};
    use driver_core::{BoxFuture, ToolError};
    use protocol::launcher::{Program, ToolOutcome};

    struct NoLauncher;

    impl ToolRunner for NoLauncher {
        fn run<'a>(&'a self, _: &'a Program, _: Duration) -> BoxFuture<'a, Result<ToolOutcome, ToolError>> {
            Box::pin(async { Err(ToolError::NoLauncher { program: "sh".into(), reason: "a test".into() }) })
        }
    }

    #[tokio::test]
    async fn a_version_is_noted_anew_beside_the_data_of_a_member_that_joins_anew() {
        let volume = tempfile::tempdir().expect("a folder");
        let settings = Settings::new(Run::EntryPoint, volume.path().into(), "/r".into());
        let driver: Arc<dyn Driver> = Arc::new(Cassandra::new(settings));
        let tools: Arc<dyn ToolRunner> = Arc::new(NoLauncher);
        let mut known = KnownVersions::default();
        let note = volume.path().join("cassandra-version");
        for _ in 0..2 {
            known.of_running(&Host, &driver, "5.0.9").await;
            // With the data, it is moved aside.
            std::fs::remove_file(&note).expect("it was noted");
            known.of_held(&Host, &driver, &tools, None, &VolumeState::Empty).await;
        }
    }
}
