//! Follows `driver.yaml` while the pilot runs, and passes the user's settings to the supervisor through a file.

use crate::Postgresql;
use crate::access::PRIVATE;
use crate::settings::{Reloadable, Settings, UserFiles};
use driver_core::DriverArgs;
use driver_core::volume::Volume;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The file in the configuration directory.
const FILE: &str = "settings.json";
/// Twice the size of the largest ConfigMap.
const LARGEST: u64 = 2 << 20;
const READ_EVERY: Duration = Duration::from_secs(2);

/// The newest settings that were valid.
pub(crate) struct Reload {
    args: DriverArgs,
    config: PathBuf,
    state: Mutex<State>,
    /// The text that was last parsed. Its lock also keeps two writers apart.
    text: Mutex<Option<Vec<u8>>>,
}

struct State {
    current: Reloadable,
    problem: Option<String>,
    read_at: Instant,
}

impl Reload {
    pub(crate) fn new(args: &DriverArgs, config: &Path, current: Reloadable) -> Self {
        let state = Mutex::new(State { current, problem: None, read_at: Instant::now() });
        Self { args: args.clone(), config: config.to_owned(), state, text: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs [`Self::publish`] in the background, unless it has run recently.
    pub(crate) fn begin_if_due(self: &Arc<Self>) {
        let mut state = self.state();
        if state.read_at.elapsed() < READ_EVERY {
            return;
        }
        state.read_at = Instant::now();
        let reload = Arc::clone(self);
        tokio::task::spawn_blocking(move || {
            if let Err(error) = reload.publish() {
                tracing::warn!(%error, "cannot pass the settings to the supervisor");
            }
        });
    }

    /// Reads `driver.yaml` again, and writes what [`UserFiles::read`] returns. Blocks.
    pub(crate) fn publish(&self) -> io::Result<()> {
        let mut parsed = self.text.lock().unwrap_or_else(PoisonError::into_inner);
        let text = self.args.settings_file.as_ref().and_then(|path| std::fs::read(path).ok());
        if text != *parsed {
            *parsed = text;
            self.parse();
        }
        let server = self.state().current.server.clone();
        if UserFiles::read(&self.config).is_ok_and(|published| published == server) {
            return Ok(());
        }
        std::fs::create_dir_all(&self.config)?;
        Volume::new(&self.config).replace(&self.config.join(FILE), &serde_json::to_vec(&server)?, PRIVATE)
    }

    fn parse(&self) {
        match self.args.checked_settings(Settings::validate) {
            Ok(Some((_, current))) => {
                let mut state = self.state();
                state.current = current;
                state.problem = None;
            }
            Ok(None) => {}
            Err(error) => {
                let problem = format!("the changed settings are not applied: {}", error.to_string().replace('\n', " "));
                tracing::warn!("{problem}");
                self.state().problem = Some(problem);
            }
        }
    }
}

impl UserFiles {
    /// What the pilot has last passed on in this configuration directory.
    pub(crate) fn read(config: &Path) -> io::Result<Self> {
        Ok(serde_json::from_slice(&Volume::new(config).read(&config.join(FILE), LARGEST)?)?)
    }
}

impl Postgresql {
    /// How long the primary may be silent before an election.
    pub(crate) fn failover_timeout(&self) -> Duration {
        self.reload.state().current.failover_timeout
    }

    /// The value that the cluster's values give this setting.
    pub(crate) fn declared_setting(&self, name: &str) -> Option<String> {
        let state = self.reload.state();
        let declared = state.current.server.settings.iter().rfind(|(declared, _)| declared.eq_ignore_ascii_case(name));
        declared.map(|(_, value)| value.clone())
    }

    /// Why the last change of `driver.yaml` was not applied.
    pub(crate) fn settings_problem(&self) -> Option<String> {
        self.reload.state().problem.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_change_keeps_the_last_valid_settings() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("driver.yaml");
        let args = DriverArgs { settings_file: Some(file.clone()), ..DriverArgs::default() };
        let reload = Reload::new(&args, folder.path(), Reloadable::default());
        for (overrides, is_valid) in [("work_mem = 8MB", true), ("fsync = off", false), ("work_mem = '8MB'", true)] {
            let text = format!("{{volume: /v, config: /c, domain: d, credentials: /s, overrides: \"{overrides}\"}}");
            std::fs::write(&file, text).unwrap();
            reload.publish().unwrap();
            assert_eq!(UserFiles::read(folder.path()).unwrap().settings, [("work_mem".to_owned(), "8MB".to_owned())]);
            assert_eq!(reload.state().problem.is_none(), is_valid);
        }
    }
}
