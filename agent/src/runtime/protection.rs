//! Keeps a member from starting with fewer passwords or less TLS than it last served with.
//!
//! The note is a file of its own, so that it outlasts a rollback of the pilot.

use super::settings::AgentSettings;
use driver_core::protection::Protection;
use driver_core::{Driver, notes};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use policies::assess::approval::APPROVE;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

const NOTE: &str = "protection";
/// The value of [`APPROVE`] on the member's PVC that allows one such start.
const APPROVAL: &str = "less-protection";
const API_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Note {
    /// What the server last served with. A change that never worked is not in it, so it can be reverted.
    served: Option<Protection>,
    /// What it was last started with.
    started: Option<Protection>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ProtectionError {
    #[error(
        "this member would start less protected than its data was, by `{fields}`: restore that in the values, or remove \
         `secure: false`. If you intend it, run `kubectl annotate --overwrite pvc {claim} {APPROVE}={APPROVAL}` \
         (docs/tasks/secure.md)"
    )]
    Weaker { fields: String, claim: String },
    #[error("cannot read or write the note of this member's passwords and TLS: {0}")]
    Volume(#[from] io::Error),
    #[error("cannot read or remove the approval on PVC {claim}: {reason}")]
    Api { claim: String, reason: String },
}

/// The check before each start, and the note that it reads.
#[derive(Clone)]
pub(super) struct ProtectionGuard {
    driver: Arc<dyn Driver>,
    state_dir: PathBuf,
    claims: kube::Api<PersistentVolumeClaim>,
    claim: String,
}

impl ProtectionGuard {
    pub(super) fn new(settings: &AgentSettings, driver: &Arc<dyn Driver>, client: kube::Client) -> Self {
        Self {
            driver: driver.clone(),
            state_dir: settings.state_dir.clone(),
            claims: kube::Api::namespaced(client, &settings.namespace),
            claim: format!("{}-{}", settings.claim_template, settings.pod),
        }
    }

    /// Makes this start, if the server may run with the present settings.
    pub(super) async fn start(&self, start: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
        self.admit().await.map_err(anyhow::Error::msg)?;
        start.await?;
        // The server is starting, so the action has not failed.
        if let Err(error) = self.note_start().await {
            tracing::warn!("{error}");
        }
        Ok(())
    }

    async fn admit(&self) -> Result<(), ProtectionError> {
        let Some((next, note)) = self.read().await? else { return Ok(()) };
        let lost = note.served.map(|served| served.lost_with(next)).unwrap_or_default();
        // The refusal says more than an error of the API would, and the start is tried again.
        if lost.is_empty() || self.is_approved().await.unwrap_or(false) {
            return Ok(());
        }
        Err(ProtectionError::Weaker { fields: lost.join("`, `"), claim: self.claim.clone() })
    }

    /// Notes that the launcher has accepted a start with the present settings.
    async fn note_start(&self) -> Result<(), ProtectionError> {
        let Some((next, note)) = self.read().await? else { return Ok(()) };
        self.write(Note { started: Some(next), ..note }).await
    }

    /// Notes that the server serves, and uses up the approval. One that was started without a note has the present settings.
    pub(super) async fn note_serving(&self) -> Result<(), ProtectionError> {
        let Some((present, note)) = self.read().await? else { return Ok(()) };
        let running = note.started.unwrap_or(present);
        let was_approved = note.served.is_some_and(|served| !served.lost_with(running).is_empty());
        if was_approved && self.is_approved().await? {
            self.remove_approval().await?;
        }
        self.write(Note { served: Some(running), started: Some(running) }).await
    }

    /// The present settings, and the note. `None` if the driver makes the check itself.
    async fn read(&self) -> io::Result<Option<(Protection, Note)>> {
        let Some(present) = self.driver.protection() else { return Ok(None) };
        let directory = self.state_dir.clone();
        let note = spawn_blocking(move || read_note(&directory)).await??;
        Ok(Some((present, note)))
    }

    async fn write(&self, note: Note) -> Result<(), ProtectionError> {
        let directory = self.state_dir.clone();
        let write = move || notes::write(&directory, NOTE, &json!(note).to_string()).map_err(io::Error::other);
        Ok(spawn_blocking(write).await.map_err(io::Error::other)??)
    }

    async fn is_approved(&self) -> Result<bool, ProtectionError> {
        let claim = self.call(self.claims.get(&self.claim)).await?;
        Ok(claim.annotations().get(APPROVE).is_some_and(|word| word == APPROVAL))
    }

    async fn remove_approval(&self) -> Result<(), ProtectionError> {
        let patch = Patch::Merge(json!({ "metadata": { "annotations": { APPROVE: null } } }));
        self.call(self.claims.patch(&self.claim, &PatchParams::default(), &patch)).await.map(drop)
    }

    async fn call<T>(&self, request: impl Future<Output = kube::Result<T>>) -> Result<T, ProtectionError> {
        let reason = match timeout(API_WITHIN, request).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the request timed out".to_owned(),
        };
        Err(ProtectionError::Api { claim: self.claim.clone(), reason })
    }
}

/// A damaged note may have recorded any protection.
fn read_note(directory: &Path) -> io::Result<Note> {
    let damaged = Note { served: Some(Protection::FULL), started: None };
    match notes::read(directory, NOTE) {
        Ok(None) => Ok(Note::default()),
        Ok(Some(text)) => Ok(serde_json::from_str(&text).unwrap_or(damaged)),
        Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::FileTooLarge) => Ok(damaged),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answered::answered;
    use driver_core::protection::Level;
    use driver_core::{BoxFuture, Look, MovedAside, RenderError, StartContext, VolumeError};
    use protocol::database::{DatabaseState, VolumeState};
    use protocol::id::DatabaseIdentity;
    use protocol::launcher::DatabaseProgram;
    use std::sync::Mutex;

    const OPEN: Protection = Protection { passwords: Level::Off, ..Protection::FULL };

    struct Configured(Protection);

    impl Driver for Configured {
        fn traits(&self) -> &'static policies::database::DatabaseTraits {
            &policies::database::cassandra::TRAITS
        }

        fn name(&self) -> &'static str {
            "configured"
        }

        fn program(&self, _: &StartContext) -> Result<DatabaseProgram, RenderError> {
            Err(RenderError::NoSuchStep { driver: "configured", step: "start" })
        }

        fn volume(&self, _: Option<&DatabaseIdentity>) -> VolumeState {
            VolumeState::Empty
        }

        fn move_aside(&self, _: &str) -> Result<MovedAside, VolumeError> {
            Ok(MovedAside::Nothing)
        }

        fn probe<'a>(&'a self, _: Look<'a>) -> BoxFuture<'a, DatabaseState> {
            Box::pin(async { self.stopped() })
        }

        fn protection(&self) -> Option<Protection> {
            Some(self.0)
        }
    }

    /// A member's volume, and the approval on its PVC.
    struct Member {
        volume: tempfile::TempDir,
        approval: Arc<Mutex<Option<&'static str>>>,
    }

    impl Member {
        fn new() -> Self {
            Self { volume: tempfile::tempdir().unwrap(), approval: Arc::default() }
        }

        fn with(&self, protection: Protection) -> ProtectionGuard {
            let approval = self.approval.clone();
            let client = answered(move |_, sent| {
                let mut approval = approval.lock().unwrap();
                if !sent.is_null() {
                    *approval = None;
                }
                json!({ "metadata": { "annotations": approval.map(|word| json!({ APPROVE: word })) } })
            });
            ProtectionGuard {
                driver: Arc::new(Configured(protection)),
                state_dir: self.volume.path().to_owned(),
                claims: kube::Api::namespaced(client, "shop"),
                claim: "data-orders-0".to_owned(),
            }
        }

        async fn serve(&self, protection: Protection) -> Result<(), ProtectionError> {
            let guard = self.with(protection);
            guard.admit().await?;
            guard.note_start().await?;
            guard.note_serving().await
        }
    }

    #[tokio::test]
    async fn member_that_was_started_without_a_note_keeps_its_passwords() {
        let member = Member::new();
        member.with(Protection::FULL).note_serving().await.unwrap();
        let refusal = member.serve(OPEN).await.unwrap_err().to_string();
        assert!(refusal.contains("by `authentication`") && refusal.contains("pvc data-orders-0"), "{refusal}");
    }

    #[tokio::test]
    async fn new_settings_of_a_running_server_are_not_noted() {
        let member = Member::new();
        member.serve(Protection::FULL).await.unwrap();
        member.with(OPEN).note_serving().await.unwrap();
        assert!(member.serve(OPEN).await.is_err());
    }

    #[tokio::test]
    async fn protection_that_never_served_can_be_reverted() {
        let member = Member::new();
        member.serve(OPEN).await.unwrap();
        member.with(Protection::FULL).note_start().await.unwrap();
        member.serve(OPEN).await.unwrap();
    }

    #[tokio::test]
    async fn approval_lowers_the_protection_once() {
        let member = Member::new();
        member.serve(Protection::FULL).await.unwrap();
        *member.approval.lock().unwrap() = Some("7-replace-orders-0");
        assert!(member.serve(OPEN).await.is_err());
        *member.approval.lock().unwrap() = Some(APPROVAL);
        member.serve(OPEN).await.unwrap();
        member.serve(Protection::FULL).await.unwrap();
        assert!(member.serve(OPEN).await.is_err());
    }

    #[tokio::test]
    async fn damaged_note_counts_as_full_protection() {
        let member = Member::new();
        std::fs::write(member.volume.path().join(NOTE), "{").unwrap();
        assert!(member.serve(OPEN).await.is_err());
        member.serve(Protection::FULL).await.unwrap();
    }
}
