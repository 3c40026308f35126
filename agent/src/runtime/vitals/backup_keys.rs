//! Compares the stored backups with the encryption keys, on the coordinator and on a thread that may block.
//!
//! It lists the destination only when the keys or the backups have changed. A log archiver does the same by itself.

use super::Recorder;
use driver_core::backup::{BackupSettings, Repository, Result, key_ids};
use protocol::backup::Failure;
use protocol::backup::retention::KeySurvey;
use protocol::id::ClusterId;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Duration;
use steps::pilot::Measurement;
use steps::pilot::state::StateDocument;

const READ_KEYS_EVERY: Duration = Duration::from_secs(10);
const LIST_WITHIN: Duration = Duration::from_secs(600);

/// The backups of a cluster after this many steps.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Revision {
    cluster: ClusterId,
    sequence: u64,
}

/// The thread, which starts when this pilot first coordinates, and ends when this is dropped.
pub(super) struct KeyWatch {
    settings: BackupSettings,
    recorder: Recorder,
    revisions: Option<Sender<Option<Revision>>>,
    /// What the thread was given last. `None` while another pilot coordinates.
    revision: Option<Revision>,
}

impl KeyWatch {
    pub(super) fn new(settings: BackupSettings, recorder: Recorder) -> Self {
        Self { settings, recorder, revisions: None, revision: None }
    }

    pub(super) fn follow(&mut self, state: &StateDocument) {
        let coordinates = state.coordinator.as_ref().is_some_and(|coordinator| coordinator.pilot == state.me.name);
        let revision = match (coordinates, &state.cluster, &state.backups) {
            (true, _, Some(backups)) if backups.task.is_some() => return,
            (true, Some(cluster), Some(backups)) => {
                let (_, sequence) = backups.revision;
                Some(Revision { cluster: cluster.clone(), sequence })
            }
            (_, _, _) => None,
        };
        if revision == self.revision {
            return;
        }
        self.revision.clone_from(&revision);
        let revisions = self.revisions.get_or_insert_with(|| spawn(self.settings.clone(), self.recorder.clone()));
        if revisions.send(revision).is_err() {
            tracing::error!("the thread that checks the backups' encryption keys does not run: restart the pilot");
        }
    }
}

fn spawn(settings: BackupSettings, recorder: Recorder) -> Sender<Option<Revision>> {
    let (revisions, receiver) = mpsc::channel();
    let work = move || run(&settings, &receiver, &recorder);
    if let Err(error) = std::thread::Builder::new().name("backup-keys".to_owned()).spawn(work) {
        tracing::error!(%error, "cannot start checking the backups' encryption keys");
    }
    revisions
}

fn run(settings: &BackupSettings, revisions: &Receiver<Option<Revision>>, recorder: &Recorder) {
    let mut revision = None;
    let mut surveyed = None;
    let mut is_failing = false;
    loop {
        match revisions.recv_timeout(READ_KEYS_EVERY) {
            Ok(next) => revision = revisions.try_iter().last().unwrap_or(next),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let Some(revision) = &revision else {
            if surveyed.take().is_some() {
                recorder.record(Measurement::BackupKeys(None));
            }
            continue;
        };
        let result = key_ids(&settings.storage).and_then(|keys| {
            let inputs = Some((revision.clone(), keys));
            if inputs != surveyed {
                recorder.record(Measurement::BackupKeys(Some(survey(settings, revision)?)));
                surveyed = inputs;
            }
            Ok(())
        });
        if let (Err(error), false) = (&result, is_failing) {
            tracing::warn!(%error, "cannot check the backups' encryption keys, retrying");
        }
        is_failing = result.is_err();
    }
}

fn survey(settings: &BackupSettings, revision: &Revision) -> Result<KeySurvey> {
    let home = format!("{}/{}", settings.cluster, revision.cluster);
    let runtime = tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_all().build();
    runtime.map_err(Failure::transient)?.block_on(async {
        let repository = Repository::open(&settings.storage)?;
        let list = async {
            let missing = repository.newest_without_key(&home).await?;
            let empty = repository.list(&home).await?.is_empty();
            Ok(KeySurvey { sequence: revision.sequence, missing, empty })
        };
        tokio::time::timeout(LIST_WITHIN, list).await.map_err(Failure::transient)?
    })
}
