//! Replays a standby's copy in a private server, which stays in recovery.
//!
//! The agent writes WAL past the last commit, and then cuts it. So the replay is paused whenever the agent works.

use super::{may_pass, refused, stage};
use crate::archive::{self, Rebuilt};
use crate::backup::files::WAL;
use crate::backup::handover::{ORDER, Order};
use crate::container::binaries::Binaries;
use crate::container::config::extensions::Extensions;
use crate::container::config::limits::Highest;
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::lsn_text;
use driver_core::backup::staging::Staging;
use driver_core::standby::container::serve;
use driver_core::volume::ORDINARY;
use election::Lsn;
use protocol::backup::Failure;
use std::path::Path;
use std::time::Duration;
use tokio::time::sleep;

const SIGNAL: &str = "standby.signal";
const POLL_EVERY: Duration = Duration::from_millis(25);
/// A server that waits for WAL at so many looks in a row takes the next record for invalid.
const STUCK_AFTER_LOOKS: u32 = 400;
const STATE: &str = "SELECT pg_last_wal_replay_lsn(), pg_get_wal_replay_pause_state() = 'paused', \
    EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event = 'RecoveryRetrieveRetryInterval')";
/// The SQLSTATEs of a lock timeout, and of a conflict with the recovery.
const BLOCKED: [&str; 3] = ["55P03", "40001", "40P01"];
const SETTINGS: [(&str, &str); 7] = [
    ("hot_standby", "on"),
    ("wal_retrieve_retry_interval", "200ms"),
    ("wal_recycle", "off"),
    ("checkpoint_timeout", "30s"),
    ("max_wal_size", "256MB"),
    ("log_checkpoints", "off"),
    ("lc_messages", "C"),
];

/// What lasts from one batch to the next.
struct Replayer<'a> {
    launch: &'a Launch,
    staging: &'a Staging<'a>,
    /// The paused server, and the timeline along which it recovers.
    paused: Option<(PrivateServer, u32)>,
    limits: Highest,
    /// Whether the last start has ended without a session.
    took_no_session: bool,
}

pub(super) async fn run(launch: &Launch, kind: &'static str) -> Result<(), Failure> {
    let staging = Staging::new(launch.files.volume(), launch.files.staging_dir(kind), kind);
    let _turn = staging.take_turn().await.map_err(Failure::transient)?;
    let mut replayer =
        Replayer { launch, staging: &staging, paused: None, limits: Highest::default(), took_no_session: false };
    let served = serve(&staging, async |order: Order| replayer.apply(order.wal).await.map_err(failure)).await;
    if let Some((server, _)) = replayer.paused
        && let Err(error) = server.stop().await
    {
        tracing::warn!(%error, "the copy's server did not shut down cleanly");
    }
    let Some(order) = served? else { return Ok(()) };
    finish(launch, &staging, &order).await.map_err(failure)
}

fn failure(error: TaskError) -> Failure {
    let permanent = !may_pass(&error);
    Failure { permanent, ..error.into() }
}

async fn finish(launch: &Launch, staging: &Staging<'_>, order: &Order) -> Result<(), TaskError> {
    let data = staging.data();
    prepare(launch, &data, order.wal).await?;
    launch.files.volume().remove_file(&data.join(SIGNAL)).map_err(failed("write to", &data))?;
    staging.save(ORDER, order).map_err(failed("write to", &data))?;
    stage(launch, staging, false).await.map(drop)
}

impl Replayer<'_> {
    async fn apply(&mut self, wal: Rebuilt) -> Result<(), TaskError> {
        // `latest` does not follow a jump over several timelines.
        if let Some((server, _)) = self.paused.take_if(|(_, timeline)| *timeline != wal.timeline) {
            server.stop().await?;
        }
        loop {
            match self.attempt(wal).await {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                // At a raised limit, the server exits unless it has been noticed to pause there.
                Err(error) => {
                    if !self.raise_limits().await? {
                        return Err(error);
                    }
                }
            }
        }
    }

    /// Returns `false` if it takes another start.
    async fn attempt(&mut self, wal: Rebuilt) -> Result<bool, TaskError> {
        let server = if let Some((server, _)) = self.paused.take() {
            Some(server)
        } else {
            self.raise_limits().await?;
            let patience = Duration::from_secs(if self.took_no_session { 1 } else { 4 });
            start(self.launch, self.staging, &self.limits, wal, patience).await?
        };
        self.took_no_session = server.is_none();
        let Some(mut server) = server else { return Ok(true) };
        let replayed = replay(&server, Lsn(wal.end)).await;
        // The source may hold a lock on a catalog until a later batch. The next start replays without a session.
        if matches!(&replayed, Err(TaskError::Sql(error)) if error.code().is_some_and(|code| BLOCKED.contains(&code))) {
            server.stop().await?;
            return Ok(true);
        }
        let has_all = server.checked(replayed).await?;
        if has_all {
            self.paused = Some((server, wal.timeline));
        } else {
            server.stop().await?;
        }
        Ok(has_all)
    }

    /// Returns whether the replay has come to a higher limit than the last start had.
    async fn raise_limits(&mut self) -> Result<bool, TaskError> {
        let data = self.staging.data();
        await_exit(&data).await;
        let control = Binaries::for_data(self.launch, &data).await?.control(&data).await?;
        Ok(self.limits.raise_to(&control))
    }
}

/// Returns `false` if the source has raised a limit such as `max_connections`, which takes a restart.
async fn replay(server: &PrivateServer, end: Lsn) -> Result<bool, TaskError> {
    let client = &server.client;
    client.execute("SET lock_timeout = '2s'").await?;
    client.execute("SELECT pg_wal_replay_resume()").await?;
    let mut idle_looks = 0;
    loop {
        let state = client.row(STATE).await?;
        let has_all = state.lsn(0) >= Some(end);
        if state.flag(1) {
            return Ok(has_all);
        }
        if has_all {
            client.execute("SELECT pg_wal_replay_pause()").await?;
        }
        idle_looks += u32::from(state.flag(2) && !has_all);
        if idle_looks > STUCK_AFTER_LOOKS {
            return Err(refused(format!(
                "the copy replays the WAL only up to {}, and not up to {}: take a new backup of the source",
                state.text(0),
                lsn_text(end)
            )));
        }
        sleep(POLL_EVERY).await;
    }
}

/// `None` if the server has replayed all, and takes no session within `patience`. That lasts while a catalog is locked, or a
/// transaction has many subtransactions.
async fn start(
    launch: &Launch,
    staging: &Staging<'_>,
    limits: &Highest,
    wal: Rebuilt,
    patience: Duration,
) -> Result<Option<PrivateServer>, TaskError> {
    let data = staging.data();
    prepare(launch, &data, wal).await?;
    launch.files.volume().create(&data.join(SIGNAL), ORDINARY).map_err(failed("write to", &data))?;
    let log = staging.directory().with_extension("log");
    launch.files.volume().remove_file(&log).map_err(failed("remove", &log))?;
    let timeline = wal.timeline.to_string();
    let limits = limits.settings();
    let mut settings = SETTINGS.to_vec();
    settings.extend(limits.iter().map(|(name, value)| (*name, value.as_str())));
    settings.push(("recovery_target_timeline", &timeline));
    let extensions = Extensions::read(launch)?.text();
    // A clean shutdown makes a restartpoint. Without one, each start would replay all earlier batches again.
    let give_up = awaits_wal(&log, patience);
    Ok(PrivateServer::start_unless(launch, staging.kind(), &data, &settings, &extensions, give_up).await?.ok())
}

async fn awaits_wal(log: &Path, patience: Duration) {
    let text = || String::from_utf8_lossy(&std::fs::read(log).unwrap_or_default()).into_owned();
    while !text().contains("waiting for WAL to become available") {
        sleep(10 * POLL_EVERY).await;
    }
    sleep(patience).await;
}

/// Removes what an interrupted download or server has left.
async fn prepare(launch: &Launch, data: &Path, wal: Rebuilt) -> Result<(), TaskError> {
    await_exit(data).await;
    for name in ["postmaster.pid", "postgresql.auto.conf"] {
        launch.files.volume().remove_file(&data.join(name)).map_err(failed("write to", data))?;
    }
    archive::cut(launch.files.volume(), &data.join(WAL), wal.point()).map(drop).map_err(refused)
}

/// Waits until no process of an earlier server is left. Each has the data directory as its working directory.
async fn await_exit(data: &Path) {
    let data = std::fs::canonicalize(data).unwrap_or_else(|_| data.to_owned());
    let is_server = |process: std::fs::DirEntry| {
        let link = |name| std::fs::read_link(process.path().join(name)).unwrap_or_default();
        link("cwd") == data && link("exe").ends_with("postgres")
    };
    while std::fs::read_dir("/proc").into_iter().flatten().flatten().any(is_server) {
        sleep(4 * POLL_EVERY).await;
    }
}
