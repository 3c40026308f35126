//! Follows the mounted files that may change while the server runs.

use super::container::WARNING;
use super::security::Security;
use super::settings::{self, Flat, Settings};
use super::{CALL_WITHIN, Search, shown};
use anyhow::Error;
use driver_core::Look;
use protocol::launcher::Program;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Between two readings of the files.
const EVERY: Duration = Duration::from_secs(2);

/// What the files held when they were last read.
#[derive(Default)]
pub(super) struct Files {
    read: Option<Instant>,
    settings: Option<String>,
    /// The digest of the Secrets that the server has been given.
    pub(super) secrets: Option<Vec<u8>>,
}

/// The cluster settings in the text of `driver.yaml`.
fn cluster_settings(text: &str) -> anyhow::Result<Flat> {
    let file: Settings = serde_saphyr::from_str(text).map_err(Error::msg)?;
    Ok(settings::parse("cluster_settings", file.cluster_settings.as_deref())?)
}

impl Search {
    pub(super) fn reload(&self, look: &Look<'_>) {
        let mut shared = self.shared();
        if shared.files.read.is_none_or(|at| at.elapsed() >= EVERY) {
            shared.files.read = Some(Instant::now());
            drop(shared);
            self.reload_cluster_settings();
            self.reload_secrets(look);
        }
    }

    fn reload_cluster_settings(&self) {
        let Some(path) = &self.member.settings_file else { return self.shared().history.want(Some(Flat::new())) };
        let Ok(text) = std::fs::read_to_string(path) else { return };
        let mut shared = self.shared();
        if shared.files.settings.as_ref() == Some(&text) {
            return;
        }
        let wanted = match cluster_settings(&text) {
            Ok(wanted) => Some(wanted),
            Err(error) => {
                tracing::warn!(error = %shown(error), "{} is invalid, so the cluster settings stay as they are", path.display());
                None
            }
        };
        shared.history.want(wanted);
        shared.files.settings = Some(text);
    }

    /// The command that passes the Secrets to the server, if they are valid.
    fn secrets_command(&self, security: &Security, look: &Look<'_>) -> anyhow::Result<Program> {
        security.check(self.product)?;
        Ok(self.command("secrets", &self.launch_at(look.address))?)
    }

    fn reload_secrets(&self, look: &Look<'_>) {
        let Some(security) = Security::of(&self.settings) else { return };
        let digest = Some(security.digest());
        if std::mem::replace(&mut self.shared().files.secrets, digest.clone()) == digest {
            return;
        }
        let program = match self.secrets_command(&security, look) {
            Ok(program) => program,
            Err(error) => {
                return tracing::warn!(error = %shown(error), "the server keeps its previous certificates and users");
            }
        };
        let (tools, shared) = (Arc::clone(look.tools), Arc::clone(&self.shared));
        tokio::spawn(async move {
            let error = match tools.run(&program, CALL_WITHIN).await {
                Ok(outcome) if outcome.code == Some(0) => {
                    return match outcome.stdout.lines().find_map(|line| line.strip_prefix(WARNING)) {
                        Some(warning) => tracing::warn!("{warning}"),
                        None => tracing::info!("passed the Secrets to the server"),
                    };
                }
                Ok(outcome) => outcome.stderr,
                Err(error) => error.to_string(),
            };
            tracing::warn!(error = error.trim(), "cannot pass the Secrets to the server");
            super::lock(&shared).files.secrets = None;
        });
    }
}
