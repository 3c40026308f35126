//! The actions of a primary: promotion, a change of its voters, and the stop for a switchover.

use super::closed::{Reach, STOPPED_PRIMARY};
use super::drain::{self, Then};
use super::postmaster::Postmaster;
use super::seal::{answers, confirm, resume};
use super::server::Server;
use super::session::{Session, is_temporary, lacks_database};
use super::unlogged::{self, Returned, Shutdown};
use super::waiting::{Pace, Unchanged, showing_progress};
use super::{accounts, database, early_start, refused, resignation, slots, succession, tablespaces, timelines};
use crate::access::PRIVATE;
use crate::container::{TaskError, failed};
use crate::pooler::announce_pause;
use crate::sql::SqlError;
use crate::version::commits_alone_at_start;
use crate::volume::Files;
use driver_core::health::LOGIN_WITHIN;
use election::gate::Outcome;
use election::wal::recent_history;
use election::{Term, VoterId, Voters};
use rustix::process::Signal;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::net::UnixStream;
use tokio::time::timeout;

const STANDBY_NAMES: &str = "synchronous_standby_names";
const SENDERS_EXIT_WITHIN: Duration = Duration::from_secs(30);
/// How long a change of voters waits for a server that is slow or has no free connection. A failure restarts the primary.
const BUSY_FOR: Duration = Duration::from_secs(300);
/// Clients keep working during the checkpoint, which only makes the shutdown shorter.
const CHECKPOINT_WITHIN: Duration = Duration::from_secs(120);
const QUICK_CHECKPOINT: Duration = Duration::from_millis(200);
const REPEAT_CHECKPOINTS_FOR: Duration = Duration::from_secs(10);
const STOP_WITHIN: Duration = Duration::from_secs(30);
/// On a sick volume or under a hung postmaster, a checkpoint may take minutes or fail. The standbys have every acknowledged
/// commit without it.
const SICK_STOP_WITHIN: Duration = Duration::from_secs(1);

const WRITTEN_SEGMENT: &str = "SELECT CASE WHEN NOT pg_is_in_recovery() THEN pg_walfile_name(pg_current_wal_lsn()) END";
/// The senders that any list may count.
const STANDBY_SENDERS: &str = "SELECT pid FROM pg_stat_replication WHERE application_name ~* '^v[0-9a-f]{16}_t[0-9]+$'";
const COMMIT_WAITS: &str =
    "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event_type = 'IPC' AND wait_event = 'SyncRep')";
/// It has these events only in its main loop, which follows `SyncRepUpdateSyncStandbysDefined`.
const CHECKPOINTER_RUNS: &str = "SELECT EXISTS (SELECT FROM pg_stat_activity \
    WHERE backend_type = 'checkpointer' AND (wait_event_type IN ('Activity', 'IO') OR wait_event = 'CheckpointWriteDelay'))";
/// A shutdown would wait until each consumer has confirmed all changes.
const END_LOGICAL_SENDERS: &str =
    "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE slot_type = 'logical' AND active";

/// See [`election::gate::Action::Promote`].
///
/// A standby that refuses connections gets its slots afterwards. If it has not reloaded the names by then, it has the
/// unmatched one, and acknowledges nothing.
pub(super) async fn promote(server: &Server, term: Term, voters: &Voters) -> Result<Outcome, TaskError> {
    early_start::finish(server).await?;
    if !server.has_port() {
        resume(server, Reach::Members).await?;
    }
    let postmaster = server.running()?;
    succession::exclude_clients(server).await?;
    let names = voters.synchronous_standby_names(server.me, term);
    let standbys = server.standbys(Some(voters));
    server.configure(|intent| intent.standby_names = Some(names.clone())).await?;
    let mut session = Session::new(&server.launch.access);
    let has_sql = answers(server).await?;
    if has_sql {
        create_slots(server, &mut session, &standbys).await;
        confirm(server, STANDBY_NAMES, &names).await?;
    }

    let returned = return_unlogged(server, &postmaster).await?;
    server.on_volume(move |files| request_promotion(files, term)).await?;
    postmaster.signal(Signal::USR1);
    let timeline = await_promotion(server, &postmaster, &mut session, term).await?;
    if timeline != term {
        return Err(refused(format!("the server took timeline {} in term {}", timeline.0, term.0)));
    }
    if let Some(returned) = returned {
        returned.finish(server).await?;
    }
    unlogged::discard(server).await;
    if !has_sql {
        create_slots(server, &mut session, &standbys).await;
        confirm(server, STANDBY_NAMES, &names).await?;
    }
    if commits_alone_at_start(&postmaster.binaries.version) {
        await_checkpointer(&postmaster, &mut session).await?;
    }
    let history = server.on_volume(move |files| timelines::history(files, term)).await?;
    Ok(Outcome::Promoted(recent_history(&history)))
}

/// Returns once commits wait for the named standbys. No probe runs and no client is admitted before that.
async fn await_checkpointer(postmaster: &Postmaster, session: &mut Session<'_>) -> Result<(), TaskError> {
    let pace = Pace::new();
    while pace.elapsed() < BUSY_FOR {
        postmaster.check()?;
        match session.row(CHECKPOINTER_RUNS).await {
            Ok(row) if row.flag(0) => return Ok(()),
            Err(error) if !is_temporary(&error) => return Err(error.into()),
            Ok(_) | Err(_) => pace.pause().await,
        }
    }
    Err(refused("the checkpointer has not started, so commits would wait for no standby: see the server's log"))
}

/// See [`election::gate::Action::Reconfigure`].
pub(super) async fn reconfigure(server: &Server, names: String) -> Result<(), TaskError> {
    let is_alone = server.voters().is_some_and(|voters| voters.standbys_needed() == 0);
    if is_alone && !names.is_empty() {
        start_waiting(server, &names).await?;
    }
    server.configure(|intent| intent.standby_names = Some(names.clone())).await?;
    let pace = Pace::new();
    loop {
        server.running()?;
        let result = replace_senders(server, &names).await;
        let is_busy = matches!(&result, Err(TaskError::Sql(error)) if is_temporary(error));
        if !is_busy || pace.elapsed() > BUSY_FOR {
            return result;
        }
        pace.pause().await;
    }
}

/// Returns once the commits of a single voter wait for standbys.
///
/// They do so only after the checkpointer has reloaded (`SyncRepUpdateSyncStandbysDefined`), which no view shows. So the
/// primary briefly names a standby that does not exist, until one commit is seen to wait.
async fn start_waiting(server: &Server, names: &str) -> Result<(), TaskError> {
    loop {
        server.running()?;
        match see_a_commit_wait(server).await {
            Err(TaskError::Sql(error)) if is_temporary(&error) => {
                tracing::info!(%error, "cannot check yet that commits wait for the second voter");
            }
            result => return result,
        }
        // Clients must not wait for a standby that does not exist meanwhile.
        server.configure(|intent| intent.standby_names = Some(names.to_owned())).await?;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

async fn see_a_commit_wait(server: &Server) -> Result<(), TaskError> {
    // It is opened first, because clients whose commits wait may take every connection.
    let mut session = Session::new(&server.launch.access);
    session.connection().await?;
    server.configure(|intent| intent.standby_names = None).await?;
    let pace = Pace::new();
    while !session.row(COMMIT_WAITS).await?.flag(0) {
        // The heartbeat commits at once.
        server.probe_requested.notify_one();
        pace.pause().await;
    }
    Ok(())
}

/// Returns once every WAL sender has these names.
async fn replace_senders(server: &Server, names: &str) -> Result<(), TaskError> {
    confirm(server, STANDBY_NAMES, names).await?;
    // A sender that is not listed yet reloads before its first command.
    let mut session = Session::new(&server.launch.access);
    let senders = session.rows(STANDBY_SENDERS).await?;
    let pids: Vec<&str> = senders.iter().map(|row| row.text(0)).collect();
    let pids = pids.join(",");
    let end =
        format!("SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE pid = ANY ('{{{pids}}}'::int[])");
    let pace = Pace::new();
    while !session.rows(&end).await?.is_empty() {
        if pace.elapsed() > SENDERS_EXIT_WITHIN {
            return Err(refused("a WAL sender with the old list of standbys does not exit"));
        }
        pace.pause().await;
    }
    Ok(())
}

/// See [`election::gate::Action::Stop`].
pub(super) async fn resign(server: &Server) {
    if server.is_sick.load(Ordering::Relaxed) || postmaster_hangs(server).await {
        return server.stop(SICK_STOP_WITHIN).await;
    }
    let mut session = Session::with_deadline(&server.launch.access, CHECKPOINT_WITHIN);
    // The poolers stay paused while this connection is open, so it must last until the server stops.
    let mut last = Session::new(&server.launch.access);
    let prepare = async {
        if let Err(error) = checkpoint_until_quick(&mut session).await {
            tracing::warn!(%error, "cannot take a checkpoint before the shutdown");
        }
        session.close();
        let has_successor = server.successor.borrow().is_some();
        if has_successor && let Err(error) = last.rows(&announce_pause()).await {
            tracing::warn!(%error, "cannot announce the switchover to the poolers");
        }
        if succession::await_successor(server).await
            && let Err(error) = last.rows("CHECKPOINT").await
        {
            tracing::warn!(%error, "cannot take the last checkpoint before the shutdown");
        }
        // Without its pilot, the pod is in no Service, and new connections fail until another member is the primary.
        let is_unready = server.closed().heard.elapsed() > resignation::SILENT_AFTER;
        let limit = if is_unready { Duration::ZERO } else { *server.transaction_timeout.borrow() };
        drain::finish_transactions(server, &mut last, limit, Then::Stop).await;
        if let Err(error) = last.rows(END_LOGICAL_SENDERS).await {
            tracing::warn!(%error, "cannot end the logical senders before the shutdown");
        }
    };
    showing_progress(server, prepare).await;
    server.stop(STOP_WITHIN).await;
    server.closed().clean_state = Some(STOPPED_PRIMARY);
}

/// The shutdown must write what clients have changed during the last checkpoint, and writes stop for that time.
async fn checkpoint_until_quick(session: &mut Session<'_>) -> Result<(), SqlError> {
    let first = Instant::now();
    let mut previous = Duration::MAX;
    loop {
        let began = Instant::now();
        session.rows("CHECKPOINT").await?;
        let took = began.elapsed();
        if took < QUICK_CHECKPOINT || took >= previous || first.elapsed() + took > REPEAT_CHECKPOINTS_FOR {
            return Ok(());
        }
        previous = took;
    }
}

async fn postmaster_hangs(server: &Server) -> bool {
    let greeting = async { crate::greeting::exchange(UnixStream::connect(server.launch.access.socket()).await?).await };
    timeout(LOGIN_WITHIN, greeting).await.is_err()
}

/// The upkeep tries again, and no commit is acknowledged until enough standbys have their slots.
async fn create_slots(server: &Server, session: &mut Session<'_>, standbys: &[VoterId]) {
    let result = match session.connection().await {
        Ok(connection) => slots::ensure(connection, server.me, standbys).await,
        Err(error) => Err(error),
    };
    if let Err(error) = result {
        tracing::warn!(%error, "cannot create the standbys' slots");
        session.close();
    }
}

async fn return_unlogged(server: &Server, postmaster: &Postmaster) -> Result<Option<Returned>, TaskError> {
    let Some(end) = *server.sealed.borrow() else { return Ok(None) };
    let sealed = Shutdown { system_identifier: postmaster.system_identifier, end };
    server.on_volume(move |files| unlogged::put_back(files, sealed)).await
}

fn request_promotion(files: &Files, term: Term) -> Result<(), TaskError> {
    tablespaces::forbid(&files.data_dir)?;
    timelines::fill_below(files, term)?;
    let signal = files.data_dir.join("promote");
    files.volume().create(&signal, PRIVATE).map(drop).map_err(failed("create", &signal))
}

/// Returns the timeline that the server writes.
async fn await_promotion(
    server: &Server,
    postmaster: &Postmaster,
    session: &mut Session<'_>,
    term: Term,
) -> Result<Term, TaskError> {
    let pace = Pace::new();
    let mut progress = Unchanged::new();
    loop {
        pace.pause().await;
        postmaster.check()?;
        match session.row(WRITTEN_SEGMENT).await {
            Ok(row) => {
                if let Some(timeline) = timelines::timeline_of(row.text(0)) {
                    return Ok(timeline);
                }
            }
            Err(error) if lacks_database(&error) => {
                if let Err(error) = database::repair(&server.launch.access).await {
                    tracing::warn!(%error, "cannot repair the pilots' database");
                }
            }
            Err(error) if error.is_refused_login() => accounts::repair_promoted(server, postmaster, term).await?,
            Err(error) if is_temporary(&error) => {}
            Err(error) => return Err(error.into()),
        }
        let startup = postmaster.startup();
        server.progress(startup.progress(), None);
        progress.require_progress(startup)?;
    }
}
