//! Makes the server a disconnected standby that has replayed all its WAL, and finds where that ends.

use super::closed::Reach;
use super::postmaster::{Postmaster, unreadable_control};
use super::server::{CLUSTER_STATE, Intent, Server};
use super::session::{Session, is_temporary};
use super::start::{self, BACKUP_START, CONSISTENT_AT, Prepared, REDO};
use super::timelines::{self, Segment};
use super::waiting::{Pace, Unchanged};
use super::{identify, processes, refused, succession};
use crate::container::TaskError;
use crate::sql::{Row, SqlError, literal, within};
use crate::volume::Files;
use driver_core::health::crashes::REPLACE_MEMBER;
use election::gate::Outcome;
use election::{Lsn, Position, Term};
use rustix::process::Signal;
use std::time::Duration;

/// Replay may pause for each limit that the primary has raised.
const MOST_STARTS: usize = 5;
/// A network that keeps failing must not keep a replay from ending.
const MOST_PORT_CHANGES: usize = 4;
/// Most seals end within this time, and need no restart.
const WRONG_REACH_FOR: Duration = Duration::from_secs(1);
/// A clean shutdown only shortens the next start.
pub(super) const STOP_WITHIN: Duration = Duration::from_secs(30);
const RELOAD_WITHIN: Duration = Duration::from_secs(5);
/// A server that refuses connections, and has been at one segment for this long, is sealed without SQL.
pub(super) const REFUSING_FOR: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(1);
/// A running server whose replay does no work for this long is restarted. One of its processes may be frozen.
const STUCK_FOR: Duration = Duration::from_secs(5);

/// The startup process waits with the first event only when it has no WAL receiver, and has found no more WAL. It skips that
/// wait after an attempt to stream that took longer than `wal_retrieve_retry_interval`.
const REPLAY: &str = "SELECT wait_event = 'RecoveryRetrieveRetryInterval' \
    AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver), pg_is_wal_replay_paused(), pg_last_wal_replay_lsn(), \
    wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream'), pg_last_wal_receive_lsn(), \
    wait_event_type IN ('Lock', 'BufferPin') OR wait_event ~ '^(RecoveryConflict|ProcSignalBarrier)' \
    FROM pg_stat_activity WHERE backend_type = 'startup'";
const POSITIONS: &str = "SELECT pg_last_wal_replay_lsn(), pg_last_wal_receive_lsn()";
/// Replay would wait for them for `max_standby_streaming_delay`, and the election with it.
const END_TRANSACTIONS: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
    WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND usename <> current_user";

/// What a standby's startup process does.
pub(super) struct Replay {
    /// It has found no more WAL, and has no WAL receiver.
    lacks_wal: bool,
    /// It needs more WAL, which a receiver may be trying to get.
    pub(super) awaits_wal: bool,
    pub(super) is_paused: bool,
    /// It waits for a client's transaction.
    is_blocked: bool,
    pub(super) replayed: Lsn,
    pub(super) received: Option<Lsn>,
}

impl Replay {
    pub(super) async fn read(session: &mut Session<'_>) -> Result<Self, TaskError> {
        let row = session.row(REPLAY).await?;
        Ok(Self {
            lacks_wal: row.flag(0),
            is_paused: row.flag(1),
            replayed: replayed(&row, 2)?,
            awaits_wal: row.flag(3),
            received: row.lsn(4),
            is_blocked: row.flag(5),
        })
    }
}

/// See [`election::gate::Action::Restart`].
pub(super) async fn restart(server: &Server) -> Result<Outcome, TaskError> {
    let clean_state = server.closed().clean_state;
    if let Some(state) = clean_state {
        server.stop(STOP_WITHIN).await;
        if let Some(position) = Prepared::new(server).await?.clean_end(server, state).await?
            && !erase_torn_record(server, position).await?
        {
            server.on_volume(start::note_consistent).await?;
            return Ok(Outcome::Sealed(position));
        }
    }
    let reach = || reach_to_seal(server);
    for _ in 0..MOST_PORT_CHANGES {
        tokio::select! {
            result = start_sealed(server, reach) => return result,
            () = await_wrong_reach(server) => {}
        }
    }
    start_sealed(server, reach).await
}

fn reach_to_seal(server: &Server) -> Reach {
    let followed = server.followed.borrow().as_ref().map(|(term, _)| *term);
    server.closed().to_seal(followed.filter(|term| *term == server.term()))
}

/// Returns once a server that replays should restart, to lose or to get its port.
///
/// Until it is consistent it answers with 57P03, which sends clients on to the next host.
pub(super) async fn await_wrong_reach(server: &Server) {
    let mut lasting = Unchanged::new();
    loop {
        tokio::time::sleep(WRONG_REACH_FOR / 10).await;
        let Some(postmaster) = server.postmaster() else { continue };
        let (is_wrong, reason) = if postmaster.reach == Reach::Pod {
            (server.closed().expects_election(), "the coming election needs the server's port")
        } else {
            (server.seen().answers && reach_to_seal(server) == Reach::Pod, "it keeps clients from other members")
        };
        if lasting.note((postmaster.pid, is_wrong)) > WRONG_REACH_FOR && is_wrong {
            tracing::info!("restarting the replay, because {reason}");
            return;
        }
    }
}

/// Starts a sealed member whose server is stopped or has no port. It fails unless replay ends at the reported position.
pub(super) async fn resume(server: &Server, reach: Reach) -> Result<(), TaskError> {
    let reported = *server.sealed.borrow();
    server.stop(STOP_WITHIN).await;
    let outcome = start_sealed(server, || reach).await?;
    if reported.map(Outcome::Sealed).as_ref() != Some(&outcome) {
        return Err(refused(format!("the member was sealed at {reported:?}, but its start ended as {outcome:?}")));
    }
    Ok(())
}

async fn start_sealed(server: &Server, reach: impl Fn() -> Reach) -> Result<Outcome, TaskError> {
    for _ in 0..MOST_STARTS {
        let prepared = Prepared::new(server).await?;
        if prepared.is_inconsistent(server).await? {
            return Ok(Outcome::Inconsistent);
        }
        let timeline = prepared.timeline;
        let postmaster = prepared.start(server, None, reach()).await?;
        if let Some(position) = seal_started(server, &postmaster, timeline).await?
            && !erase_torn_record(server, position).await?
        {
            server.on_volume(start::note_consistent).await?;
            return Ok(Outcome::Sealed(position));
        }
    }
    Err(refused(format!(
        "the server does not replay all its WAL: see its log. If the WAL is damaged, {REPLACE_MEMBER}"
    )))
}

/// See [`election::gate::Action::Disconnect`].
pub(super) async fn disconnect(server: &Server) -> Result<Outcome, TaskError> {
    match seal_in_place(server).await {
        Ok(Some(position)) => {
            if !erase_torn_record(server, position).await? {
                return Ok(Outcome::Sealed(position));
            }
        }
        Ok(None) => {}
        Err(error) => tracing::info!(%error, "cannot seal the running server, so it restarts"),
    }
    restart(server).await
}

/// Returns once a new session has this setting. By then, the postmaster has signalled all its children to reload.
pub(super) async fn confirm(server: &Server, setting: &str, wanted: &str) -> Result<(), TaskError> {
    let query = format!("SELECT current_setting({})", literal(setting));
    let pace = Pace::new();
    while Session::new(&server.launch.access).row(&query).await?.text(0) != wanted {
        if pace.elapsed() > RELOAD_WITHIN {
            return Err(refused(format!("the server has not reloaded {setting}: see its log")));
        }
        pace.pause().await;
    }
    Ok(())
}

/// Whether a standby runs statements.
///
/// It holds the locks that its primary died with until a promotion. One on a catalog may block statements, but not the login.
pub(super) async fn answers(server: &Server) -> Result<bool, TaskError> {
    let mut session = Session::new(&server.launch.access);
    match within(ANSWER_WITHIN, session.rows(REPLAY)).await {
        Ok(_) => Ok(true),
        Err(error) if is_temporary(&error) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Fences the server and returns true if its WAL ends in an incomplete record that crosses a segment's end.
///
/// The startup process would request the next timeline from the later segment. By flushing that, the standby would
/// acknowledge the commits in the segment that it has skipped.
async fn erase_torn_record(server: &Server, end: Position) -> Result<bool, TaskError> {
    let Position { timeline, lsn } = end;
    let is_torn = move |files: &Files| -> Result<bool, TaskError> {
        timelines::wal(files, timeline)?.is_torn_across_segments(lsn).map_err(refused)
    };
    if !server.on_volume(is_torn).await? {
        return Ok(false);
    }
    tracing::info!(?end, "restarting, to erase an incomplete record at the end of a segment");
    server.fence().await;
    server.on_volume(move |files| timelines::wal(files, timeline)?.erase_torn_record(lsn).map_err(refused)).await?;
    Ok(true)
}

/// Seals a server that has just started. `None` if it needs another start.
pub(super) async fn seal_started(
    server: &Server,
    postmaster: &Postmaster,
    timeline: Term,
) -> Result<Option<Position>, TaskError> {
    loop {
        if let Some(position) = await_start(server, postmaster, timeline).await? {
            return Ok(Some(position));
        }
        let result = replay_all(server, postmaster).await;
        if !matches!(result, Err(TaskError::Sql(SqlError::TimedOut))) {
            return result;
        }
        tracing::info!("the server has stopped answering during its replay");
    }
}

async fn seal_in_place(server: &Server) -> Result<Option<Position>, TaskError> {
    let postmaster = server.running()?;
    let seal = |intent: &mut Intent| {
        *intent = Intent { keeps_clients: intent.admitted || intent.keeps_clients, ..Intent::default() };
    };
    server.configure(seal).await?;
    confirm(server, "primary_conninfo", "").await?;
    end_all_but_readers(server).await?;
    tokio::select! {
        result = replay_all(server, &postmaster) => result,
        () = await_stuck(server, &postmaster) => Err(refused("its replay does not advance")),
        () = await_wrong_reach(server) => Ok(None),
    }
}

/// A promotion would wait for a slot synchronization that hangs on the old primary, and a backup must not span two timelines.
async fn end_all_but_readers(server: &Server) -> Result<(), TaskError> {
    let access = &server.launch.access;
    let end = format!(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
         WHERE backend_type IN ('walsender', 'slotsync worker') OR (backend_type = 'client backend' AND usename = {})",
        literal(&access.pilot()?.username)
    );
    Session::new(access).rows(&end).await?;
    Ok(())
}

/// Returns once the startup process has stopped replaying, reading and writing.
async fn await_stuck(server: &Server, postmaster: &Postmaster) {
    let mut work = Unchanged::new();
    loop {
        let replayed = server.seen().activity.map(|activity| activity.done);
        if work.note((replayed, postmaster.startup())) > STUCK_FOR {
            return;
        }
        tokio::time::sleep(STUCK_FOR / 10).await;
    }
}

/// Runs a query that lists every process and ends some, and ends those that it does not list.
///
/// A backend that is still authenticating has the old `pg_hba.conf`, and is not listed yet.
pub(super) async fn end_sessions(server: &Server, postmaster: &Postmaster, query: &str) -> Result<(), TaskError> {
    let children = processes::children(postmaster.pid);
    let rows = Session::new(&server.launch.access).rows(query).await?;
    let listed: Vec<u32> = rows.iter().filter_map(|row| row.number(0)).collect();
    for pid in children.into_iter().filter(|pid| !listed.contains(pid)) {
        processes::signal(pid, Signal::TERM);
    }
    Ok(())
}

/// Waits until the server answers. If it never will, returns the end of the WAL that it has replayed.
///
/// After a checkpoint that saw over 64 subtransactions, a standby accepts none until a primary sends more WAL.
async fn await_start(server: &Server, postmaster: &Postmaster, timeline: Term) -> Result<Option<Position>, TaskError> {
    let pace = Pace::new();
    let mut progress = Unchanged::new();
    let mut at_segment = Unchanged::new();
    let mut end = None;
    loop {
        postmaster.check()?;
        if answers(server).await? {
            return Ok(None);
        }
        let startup = postmaster.startup();
        if let Some(segment) = startup.segment {
            server.progress(startup.progress(), None);
            progress.require_progress(startup)?;
            if at_segment.note(segment) > REFUSING_FOR {
                if end.is_none() {
                    end = consistent_end(server, postmaster, timeline).await?;
                }
                if let Some(lsn) = end
                    && segment >= Segment::of(Lsn(lsn.0 - 1), postmaster.segment_size)
                {
                    tracing::info!("the server refuses connections, so its position was read from its WAL");
                    return Ok(Some(Position { timeline, lsn }));
                }
            }
        } else {
            server.progress(pace.elapsed().as_secs(), None);
        }
        pace.pause().await;
    }
}

/// The end of the WAL on the volume, once the server has synced that WAL and is past any crash or backup recovery.
async fn consistent_end(server: &Server, postmaster: &Postmaster, timeline: Term) -> Result<Option<Lsn>, TaskError> {
    let data = &server.launch.files.data_dir;
    let control = postmaster.binaries.control(data).await?;
    if control.text(CLUSTER_STATE) != Some("in archive recovery") || control.lsn(BACKUP_START) != Some(Lsn(0)) {
        return Ok(None);
    }
    let redo = control.lsn(REDO).ok_or_else(unreadable_control)?;
    let needed = control.lsn(CONSISTENT_AT).ok_or_else(unreadable_control)?;
    let end = start::end_of_wal(server, timeline, redo).await?;
    // A restartpoint may have recycled the segments that were being read.
    if postmaster.binaries.control(data).await?.lsn(REDO) != Some(redo) {
        return Ok(None);
    }
    let history = server.on_volume(move |files| timelines::history(files, timeline)).await?;
    let fork = history.forks.last().map_or(Lsn(0), |fork| fork.lsn);
    if end < needed || end <= redo.max(fork) {
        return Err(refused(format!("the WAL ends before what the server has already replayed: {REPLACE_MEMBER}")));
    }
    Ok(Some(end))
}

/// Waits until a standby without an upstream has replayed all that it has received. `None` if it needs a restart for that.
async fn replay_all(server: &Server, postmaster: &Postmaster) -> Result<Option<Position>, TaskError> {
    let mut session = Session::new(&server.launch.access);
    let pace = Pace::new();
    let mut progress = Unchanged::new();
    loop {
        postmaster.check()?;
        let replay = Replay::read(&mut session).await?;
        server.progress(replay.replayed.0, None);
        progress.require_progress(replay.replayed)?;
        if replay.is_paused {
            if server.is_outgrown(postmaster).await {
                tracing::info!("restarting, because replay waits for a limit that the primary has raised");
                return Ok(None);
            }
            tracing::info!("resuming paused replay");
            session.rows("SELECT pg_wal_replay_resume()").await?;
        } else if replay.is_blocked {
            tracing::info!("ending the readers' transactions, because replay waits for one");
            session.rows(END_TRANSACTIONS).await?;
            // A held login has a lock on its database, and takes no part in a barrier.
            if pace.elapsed() > ANSWER_WITHIN {
                succession::refuse_waiting(server);
            }
        } else if replay.lacks_wal {
            // Only now is the received LSN final. The timeline is read last, so it is never older than the LSN.
            let row = session.row(POSITIONS).await?;
            let timeline = identify::replayed_timeline(&server.launch.access).await?;
            let position = Position { timeline, lsn: replayed(&row, 0)? };
            if server.on_volume(timelines::newest).await? > timeline {
                tracing::info!(?position, "restarting, because a later timeline has a history file");
                return Ok(None);
            }
            if !has_unreplayed(server, position, row.lsn(1)).await?
                && session.row(POSITIONS).await?.lsn(0) == Some(position.lsn)
            {
                return Ok(Some(position));
            }
        }
        pace.pause().await;
    }
}

/// The startup process sleeps before it rereads `pg_wal`, and the received WAL may end inside a record.
async fn has_unreplayed(server: &Server, replayed: Position, received: Option<Lsn>) -> Result<bool, TaskError> {
    if received.is_none_or(|received| received <= replayed.lsn) {
        return Ok(false);
    }
    let Position { timeline, lsn } = replayed;
    server.on_volume(move |files| timelines::wal(files, timeline)?.has_record(lsn, received).map_err(refused)).await
}

fn replayed(row: &Row, column: usize) -> Result<Lsn, TaskError> {
    row.lsn(column).ok_or_else(|| refused("the standby reports no replayed LSN"))
}
