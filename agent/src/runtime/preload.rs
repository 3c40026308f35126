//! Runs this member's [preload](driver_core::backup::preload), from the switch of a full restore until it joins.
//!
//! The probe reports its progress, and the member does not request to join meanwhile.

use crate::access::import::ImportStore;
use crate::launch_client::LauncherClient;
use driver_core::backup::preload::{self, Order};
use driver_core::backup::{Meter, Result};
use driver_core::{Driver, ToolRunner};
use protocol::backup::{BackupTask, Failure};
use protocol::database::Progress;
use protocol::id::{OperationId, OperationPurpose, PilotName};
use protocol::record::ClusterState;
use std::sync::Arc;
use std::time::Duration;
use steps::effect::{LocalAct, StartAs};
use tokio::sync::{Mutex, oneshot, watch};

const PROGRESS_EVERY: Duration = Duration::from_secs(1);
/// The member has no data meanwhile, so a download that is slower than this gives way to a clone.
const LEAST_PER_MINUTE: u64 = 2 << 30;

/// The preloads of this process.
pub(super) struct Preloads {
    member: Member,
    /// The reseed of the last one.
    reseed: Option<OperationId>,
    /// Dropping it aborts that preload.
    running: Option<oneshot::Sender<()>>,
    progress: watch::Sender<Option<Progress>>,
    /// Held while the staging directory is worked on.
    turn: Arc<Mutex<()>>,
}

/// What a preload works with.
#[derive(Clone)]
struct Member {
    name: PilotName,
    driver: Arc<dyn Driver>,
    state: Arc<ImportStore>,
}

impl Preloads {
    pub(super) fn new(name: PilotName, driver: Arc<dyn Driver>, state: Arc<ImportStore>) -> Self {
        let member = Member { name, driver, state };
        Self { member, reseed: None, running: None, progress: watch::Sender::default(), turn: Arc::default() }
    }

    /// `None` unless a preload is running.
    pub(super) fn progress(&self) -> Option<Progress> {
        *self.progress.borrow()
    }

    /// Begins or ends a preload as this action requires. The action must wait for the returned future.
    pub(super) fn before(&mut self, act: &LocalAct, launcher: &LauncherClient) -> impl Future<Output = ()> + use<> {
        let member = self.member.clone();
        let has_preloads = member.driver.backups().is_some_and(|backups| backups.preload_layout().is_some());
        let mut is_joining = None;
        if let LocalAct::EndAfterLeave { operation } = act
            && has_preloads
            && operation.purpose() == OperationPurpose::Restore
        {
            self.begin(operation, launcher.clone());
        } else if let LocalAct::Start { role, .. } = act
            && has_preloads
        {
            self.running = None;
            is_joining = Some(*role == StartAs::Joiner);
        }
        let turn = Arc::clone(&self.turn);
        async move {
            if let Some(is_joining) = is_joining {
                let _turn = turn.lock().await;
                member.discard_if_useless(is_joining).await;
            }
        }
    }

    fn begin(&mut self, reseed: &OperationId, launcher: LauncherClient) {
        if self.reseed.replace(reseed.clone()).as_ref() == Some(reseed) {
            return;
        }
        let (handle, mut aborted) = oneshot::channel();
        self.running = Some(handle);
        let member = self.member.clone();
        let reseed = reseed.clone();
        let progress = self.progress.clone();
        let turn = Arc::clone(&self.turn);
        tokio::spawn(async move {
            let _turn = turn.lock().await;
            let state = tokio::select! {
                state = member.state.cluster_state() => state,
                _ = &mut aborted => return,
            };
            let Some(order) = state.ok().and_then(|state| order(&state, &member.name, &reseed)) else { return };
            // Another version's start may leave the preload on the volume, where it would take the room of the clone.
            if !launcher.has_own_version().await {
                return;
            }
            progress.send_replace(Some(Progress { done: 0, total: 0 }));
            let report = progress.clone();
            let ended = tokio::task::spawn_blocking(move || member.download(&order, &report, aborted)).await;
            if let Err(error) = ended.unwrap_or_else(|panic| Err(Failure::transient(panic))) {
                tracing::warn!(%error, "cannot preload the restored data, so this member will clone it");
            }
            progress.send_replace(None);
        });
    }
}

impl Member {
    /// Blocks.
    fn download(
        &self,
        order: &Order,
        progress: &watch::Sender<Option<Progress>>,
        aborted: oneshot::Receiver<()>,
    ) -> Result<()> {
        let Some(backups) = self.driver.backups() else { return Ok(()) };
        let Some(layout) = backups.preload_layout() else { return Ok(()) };
        let result = super::backups::runtime()?.block_on(async {
            let meter = Meter::new(None);
            let report = |done, total| _ = progress.send_replace(Some(Progress { done, total }));
            let download = preload::download(backups.settings(), &layout, order, &meter);
            tokio::select! {
                result = meter.watch(PROGRESS_EVERY, report, download) => result,
                _ = aborted => Err(Failure::transient("it was interrupted")),
                () = too_slow(&meter) => Err(Failure::transient("the download is too slow")),
            }
        });
        if result.is_err() {
            preload::discard(&layout.preload).map_err(Failure::transient)?;
        }
        result
    }

    /// Leaves the driver only a complete preload of the present data, for a join.
    async fn discard_if_useless(self, is_joining: bool) {
        let state = if is_joining { self.state.cluster_state().await.ok() } else { None };
        let tidy = move || {
            let Some(layout) = self.driver.backups().and_then(|backups| backups.preload_layout()) else {
                return Ok(());
            };
            preload::keep_if(&layout.preload, |reseed| state.is_some_and(|state| is_last_reseed(&state, reseed)))
        };
        if let Ok(Err(error)) = tokio::task::spawn_blocking(tidy).await {
            tracing::warn!(%error, "cannot remove the preloaded data");
        }
    }
}

async fn too_slow(meter: &Meter) {
    loop {
        let (before, _) = meter.progress();
        tokio::time::sleep(Duration::from_secs(60)).await;
        let (done, total) = meter.progress();
        let gained = done.saturating_sub(before);
        if gained < LEAST_PER_MINUTE && gained <= total.saturating_sub(done) {
            return;
        }
    }
}

/// What this pod preloads while the reseed is open. `None` for its first member, and for the promotion of a standby.
fn order(state: &ClusterState, pod: &PilotName, reseed: &OperationId) -> Option<Order> {
    let open = state.intent.as_ref()?;
    let task = state.jobs.backups.as_ref()?.task.as_ref()?;
    let follows = open.operation == *reseed && open.kind.subject().name != *pod;
    (follows && matches!(task.work, BackupTask::Restore { .. })).then(|| Order {
        cluster: state.cluster.clone(),
        task: task.id.clone(),
        work: task.work.clone(),
        reseed: reseed.clone(),
    })
}

/// Every reseed retires the members.
fn is_last_reseed(state: &ClusterState, reseed: &OperationId) -> bool {
    let operations = state.retired.values().map(|retirement| &retirement.operation);
    let reseeds = operations.filter(|operation| operation.purpose().is_reseed());
    reseeds.max_by_key(|operation| ClusterState::operation_number(operation)) == Some(reseed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::epoch::Epoch;
    use protocol::id::{ClusterId, DatabaseIdentity, Uid};
    use protocol::record::Retirement;
    use std::collections::BTreeMap;

    #[tokio::test(start_paused = true)]
    async fn slow_download_is_given_up_unless_it_is_nearly_done() {
        const GIB: u64 = 1 << 30;
        for (gained, total, gives_up) in [(GIB, 9 * GIB, true), (3 * GIB, 9 * GIB, false), (GIB, GIB + 1, false)] {
            let meter = Meter::new(None);
            let watching = tokio::time::timeout(Duration::from_secs(90), too_slow(&meter));
            let downloading = async {
                tokio::time::sleep(Duration::from_secs(1)).await;
                meter.set(gained, total);
            };
            assert_eq!(tokio::join!(watching, downloading).0.is_ok(), gives_up, "{gained} of {total}");
        }
    }

    #[test]
    fn preload_is_outdated_by_a_later_restore_or_recovery() {
        let mut state = ClusterState::of_members(ClusterId::new("1"), Epoch(1), BTreeMap::new());
        let preloaded = OperationId::new("9-restore-orders-1");
        assert!(!is_last_reseed(&state, &preloaded));
        for (operation, is_current) in
            [("9-restore-orders-1", true), ("10-leave-orders-2", true), ("11-recover-orders-0", false)]
        {
            let name = PilotName::parse("orders-0").unwrap();
            let retirement = Retirement { name, claim: Uid::new("a"), operation: OperationId::new(operation) };
            state.retired.insert(DatabaseIdentity::new(operation), retirement);
            assert_eq!(is_last_reseed(&state, &preloaded), is_current, "{operation}");
        }
    }
}
