//! The background task of an import. The primary's pilot makes the calls, and every pilot reports the condition.

use super::{READ_FILES_EVERY, Shared, origin};
use crate::access::import::{ImportStore, StateError, source};
use crate::access::secrets::Secrets;
use crate::launch_client::LauncherClient;
use crate::runtime::consolidation::copies_import;
use crate::runtime::vitals::Recorder;
use bootstrap::access::follow::SourceServer;
use driver_core::import::agent::ImportDriver;
use driver_core::import::{Failure, Import, Outcome, Progress, Reply, Source, Step, agent};
use policies::assess::activity::{Activity, Running};
use policies::reconcile::conditions::{IMPORT_BLOCKED, IMPORT_CONDITIONS};
use protocol::record::import_claim::{Answer, ImportReport};
use protocol::record::{ClusterState, entry};
use std::sync::Arc;
use std::time::Duration;
use steps::pilot::Measurement;
use tokio::time::{Instant, sleep};

const POLL_EVERY: Duration = Duration::from_secs(1);
/// An administrator may lift the fence by hand while the API is down, so an older proof does not open the copy.
const PROOF_LASTS: Duration = Duration::from_secs(10);
const POLL_CLAIM_EVERY: Duration = Duration::from_millis(100);
/// Long enough for the election of another coordinator.
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
const UNANSWERED: &str = "the coordinator has not answered: check `pilot status`, and finish any upgrade of the pilots";
const REMOVED: &str = "`follow` was removed during the import, so the source may still be fenced or keep its log for this \
    cluster: put it back, and run `pilot follow cancel`";

pub(super) async fn keep_import(shared: Arc<Shared>, tools: LauncherClient, recorder: Recorder) {
    let Some(driver) = shared.driver.imports() else { return };
    let mut task = Task { shared: &shared, driver, tools, recorder, cluster: None, is_active: false };
    let mut failures_in_a_row = 0;
    loop {
        match task.pass().await {
            Ok(()) => failures_in_a_row = 0,
            Err(error) => {
                failures_in_a_row += 1;
                if failures_in_a_row > 5 {
                    task.raise(Some((IMPORT_BLOCKED, error.to_string())));
                }
                sleep(POLL_EVERY).await;
            }
        }
    }
}

struct Task<'a> {
    shared: &'a Shared,
    driver: &'a dyn ImportDriver,
    tools: LauncherClient,
    recorder: Recorder,
    /// The cluster's ID, once it has been read.
    cluster: Option<String>,
    is_active: bool,
}

impl Task<'_> {
    fn raise(&self, condition: Option<(&str, String)>) {
        for kind in IMPORT_CONDITIONS {
            let raised = condition.as_ref().filter(|(raised, _)| *raised == kind);
            self.shared.report(kind, raised.map(|(_, message)| message.clone()));
        }
    }

    fn publish(&mut self, import: &Import) {
        self.shared.copies_import.send_replace(copies_import(import, &self.shared.pod));
        if self.cluster.as_ref() == Some(&import.cluster) {
            self.recorder.record(Measurement::Import(Some(import.report())));
            self.is_active = !import.is_at_rest();
            self.shared.note_import(&import.source, import.step.is_open());
            self.raise(Some(import.condition()));
        } else if self.cluster.is_some() && !import.is_at_rest() {
            // The cleanup after a predecessor holds up this cluster's own import.
            self.raise(Some(import.condition()));
        }
    }

    async fn pass(&mut self) -> Result<(), StateError> {
        let mut member = self.shared.member.subscribe();
        let Ok(secrets) = self.shared.read_spec() else {
            // The other tasks report that. It does not mean that `follow` was removed.
            sleep(READ_FILES_EVERY).await;
            return Ok(());
        };
        let wanted = secrets.as_ref().and_then(|secrets| secrets.spec.follow.as_ref());
        let (Some(secrets), Some(wanted)) = (&secrets, wanted) else {
            self.recorder.record(Measurement::Import(None));
            self.shared.copies_import.send_replace(false);
            let is_abandoned = self.is_active && member.borrow().is_primary;
            self.is_active = is_abandoned;
            self.raise(is_abandoned.then(|| (IMPORT_BLOCKED, REMOVED.to_owned())));
            sleep(READ_FILES_EVERY).await;
            return Ok(());
        };
        let store = ImportStore::new(&self.shared.client, &secrets.namespace, &secrets.spec.cluster);
        let now = *member.borrow_and_update();
        if (now.serves || now.is_fenced_primary) && self.cluster.is_none() {
            self.cluster = Some(store.cluster_id().await?);
        } else if self.cluster.is_none() {
            // The claim must outlast a restart of all servers. A new cluster has no state to read yet.
            let formed = store.cluster_state().await.ok().filter(ClusterState::is_formed);
            self.cluster = formed.map(|record| record.cluster.to_string());
        }
        if now.is_primary {
            return self.work(&store, secrets, &wanted.server).await;
        }
        if let Some(import) = store.read().await? {
            self.publish(&import);
            if now.is_fenced_primary && !import.is_at_rest() {
                return self.work_fenced(&store, secrets, &wanted.server).await;
            }
        } else {
            self.recorder.record(Measurement::Import(None));
            self.shared.copies_import.send_replace(false);
        }
        // Either way, the next pass looks again.
        let _ = tokio::time::timeout(READ_FILES_EVERY, member.changed()).await;
        Ok(())
    }

    async fn work(&mut self, store: &ImportStore, secrets: &Secrets, wanted: &SourceServer) -> Result<(), StateError> {
        let cluster = self.cluster.as_deref().unwrap_or_default();
        let import = store.create_or_update(|import| import.claim(&self.shared.pod, cluster, wanted)).await?;
        self.publish(&import);
        if import.step == Step::Check && !import.origin_checked {
            return self.check_origin(store, &import).await;
        }
        let answer = tokio::select! {
            answer = await_answer(store, import.report()) => answer?,
            () = superseded(store, &import, || None) => return Ok(()),
        };
        if answer != Answer::Granted {
            return self.wait(store, |stored| stored.heed(import.sequence, &answer)).await;
        }
        // A server that misses a probe under the load of a copy is still the primary. A successor claims the import.
        let result = tokio::select! {
            result = self.call(secrets, &import) => result,
            () = superseded(store, &import, || agent::progress(self.driver)) => return Ok(()),
        };
        let next = record(store, &import, &result).await;
        self.publish(&next);
        if next.sequence == import.sequence {
            tokio::select! {
                () = sleep(next.pause()) => {}
                () = superseded(store, &next, || None) => {}
                () = self.await_other_spec(wanted) => {}
            }
        } else {
            tracing::info!(setback = next.setback, "the import is {}", next.step.describe());
        }
        Ok(())
    }

    async fn await_other_spec(&self, wanted: &SourceServer) {
        loop {
            sleep(2 * POLL_EVERY).await;
            let Ok(Some(secrets)) = self.shared.read_spec() else { continue };
            if secrets.spec.follow.as_ref().is_none_or(|follow| follow.server != *wanted) {
                return;
            }
        }
    }

    async fn work_fenced(
        &mut self,
        store: &ImportStore,
        secrets: &Secrets,
        wanted: &SourceServer,
    ) -> Result<(), StateError> {
        let import = store.update(|import| import.claim_fenced(&self.shared.pod, wanted)).await?;
        self.publish(&import);
        let Some(step) = import.fenced_call() else {
            sleep(POLL_EVERY).await;
            return Ok(());
        };
        let called = Import { step, ..import.clone() };
        let result = tokio::select! {
            result = self.call(secrets, &called) => result,
            () = superseded(store, &import, || None) => return Ok(()),
        };
        let next = store.update(|stored| stored.record_fenced(import.sequence, result.clone())).await?;
        if next.sequence == import.sequence {
            sleep(next.pause()).await;
        }
        Ok(())
    }

    async fn check_origin(&mut self, store: &ImportStore, import: &Import) -> Result<(), StateError> {
        let record = store.cluster_state().await?;
        if let Err(unreadable) = entry::check(&record) {
            return self.wait(store, |stored| stored.hold(import.sequence, &unreadable.to_string())).await;
        }
        // A pending restore decides what the cluster has.
        if let Err(conflict) = Running::of(&record).admit(Activity::Import) {
            return self.wait(store, |stored| stored.give_way(import.sequence, &conflict.to_string())).await;
        }
        match origin::read(self.shared, self.driver, import).await {
            Ok(origin) => store.update(|stored| stored.check_origin(import.sequence, &origin)).await.map(drop),
            Err(error) => self.wait(store, |stored| stored.hold(import.sequence, &error.to_string())).await,
        }
    }

    /// Records why no call is made, and pauses.
    async fn wait(&mut self, store: &ImportStore, note: impl FnMut(&mut Import)) -> Result<(), StateError> {
        let import = store.update(note).await?;
        self.publish(&import);
        sleep(2 * POLL_EVERY).await;
        Ok(())
    }

    async fn call(&self, secrets: &Secrets, import: &Import) -> Outcome<Reply> {
        let source = if matches!(import.step, Step::Open | Step::Cancelled) {
            Source::default()
        } else {
            source(secrets, &import.source.secret).await.map_err(|error| Failure::Transient(error.to_string()))?
        };
        let reply = agent::call(self.driver, &self.tools, self.shared.address, import.clone(), source).await?;
        if import.step == Step::Open {
            // The applications need their users at once. The regular pass reports any that fail.
            self.shared.note_import(&import.source, true);
            self.shared.apply_users(false).await;
        }
        Ok(reply)
    }
}

/// Waits until the coordinator has recorded the claim, or a reason against it.
async fn await_answer(store: &ImportStore, report: ImportReport) -> Result<Answer, StateError> {
    if report.begun {
        return Ok(Answer::Granted);
    }
    let started = Instant::now();
    while started.elapsed() < ANSWER_WITHIN {
        let answer = report.answer(&store.cluster_state().await?);
        if answer != Answer::Pending {
            return Ok(answer);
        }
        // The answer usually comes at once, but not while there is no coordinator.
        sleep((started.elapsed() / 10).max(POLL_CLAIM_EVERY)).await;
    }
    Ok(Answer::Waits(UNANSWERED.to_owned()))
}

/// Returns once a user or another pilot has moved the import on. Until then, it records the progress.
async fn superseded(store: &ImportStore, import: &Import, progress: impl Fn() -> Option<Progress>) {
    loop {
        sleep(if import.step == Step::Done { import.pause() } else { POLL_EVERY }).await;
        let stored = store.update(|stored| {
            let shown = stored.progress.map_or(0, |shown| shown.seconds);
            let newer = progress().filter(|now| now.seconds.abs_diff(shown) >= 3);
            if stored.sequence == import.sequence && newer.is_some() {
                stored.progress = newer;
                stored.problem = None;
            }
        });
        match stored.await {
            Ok(stored) if stored.sequence != import.sequence => return,
            // Nothing shows that the call is still wanted.
            Err(StateError::Deleted | StateError::Unreadable(..)) => return,
            Ok(_) | Err(StateError::Api(_) | StateError::TimedOut) => {}
        }
    }
}

/// Outlasts an outage of the API, because a copy may have taken hours.
async fn record(store: &ImportStore, called: &Import, result: &Outcome<Reply>) -> Import {
    let ended = Instant::now();
    loop {
        let stored = store.update(|stored| {
            if called.step != Step::Finish || ended.elapsed() < PROOF_LASTS {
                stored.record(called.sequence, result.clone());
            }
        });
        match stored.await {
            Ok(stored) => return stored,
            Err(StateError::Deleted | StateError::Unreadable(..)) => return called.clone(),
            Err(error) => tracing::warn!(%error, "cannot record the import's step yet"),
        }
        if called.step != Step::Copy && ended.elapsed() > PROOF_LASTS {
            return called.clone();
        }
        sleep(POLL_EVERY).await;
    }
}
