//! How a standby connects to its term's primary, and what it finds out about that server.

use super::closed::Reach;
use super::seal::{self, Replay};
use super::server::Server;
use super::session::{DEADLINE, Session, is_temporary, lacks_connections};
use super::start::Prepared;
use super::timelines::{self, Segment};
use super::waiting::{Pace, Unchanged};
use super::{Input, early_start, refused};
use crate::container::TaskError;
use crate::sql::literal;
use crate::volume::Files;
use election::Position;
use election::gate::Upstream;
use rustix::process::Signal;
use std::convert::Infallible;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::postgresql::observation::{Activity, Work};

const FOUND_WITHIN: Duration = Duration::from_secs(30);
/// The same for a primary without a free connection. A rewind that gives up becomes a clone.
const FREE_WITHIN: Duration = Duration::from_secs(300);
const WATCH_EVERY: Duration = Duration::from_secs(1);
/// How long replay stands still before the primary's WAL is checked.
const WAITING_FOR: Duration = Duration::from_secs(2);
/// The same for a server that refuses connections, whose progress shows only in whole segments.
const SEGMENT_FOR: Duration = Duration::from_secs(15);

/// A server that has been proven to be the term's primary.
pub(super) struct Source {
    pub(super) address: IpAddr,
    pub(super) system_identifier: u64,
    /// The first WAL that it still has.
    pub(super) oldest: Segment,
}

impl Source {
    /// Waits for the primary, which may not have created this member's slot yet.
    pub(super) async fn find(server: &Server, upstream: Upstream) -> Result<Self, TaskError> {
        let pace = Pace::new();
        loop {
            let result = Self::inspect(server, upstream).await;
            let is_full = matches!(&result, Err(TaskError::Sql(error)) if lacks_connections(error));
            let limit = if is_full { FREE_WITHIN } else { FOUND_WITHIN };
            if result.is_ok() || pace.elapsed() > limit {
                return result;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Only the primary's volume has this member's slot, whichever server has taken its address.
    async fn inspect(server: &Server, upstream: Upstream) -> Result<Self, TaskError> {
        let address = server.address(upstream.primary).ok_or_else(|| refused("the primary's address is not known"))?;
        let query = format!(
            "SELECT pg_walfile_name(pg_current_wal_lsn()), (SELECT system_identifier FROM pg_control_system()), \
             (SELECT name FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{{24}}$' \
              ORDER BY substr(name, 9) COLLATE \"C\" LIMIT 1) \
             FROM pg_replication_slots WHERE slot_name = {} AND NOT pg_is_in_recovery()",
            literal(&server.me.slot_name(upstream.primary))
        );
        let rows = server.launch.access.member(address).await?.rows(&query).await?;
        if let Some(row) = rows.first()
            && timelines::timeline_of(row.text(0)) == Some(upstream.term)
            && let Some(signed) = row.number::<i64>(1)
            && let Some(oldest) = Segment::parse(row.text(2))
        {
            return Ok(Self { address, system_identifier: signed.cast_unsigned(), oldest });
        }
        let term = upstream.term.0;
        Err(refused(format!(
            "the server at {address} is not the primary of term {term}, or has no slot for this member"
        )))
    }
}

/// See [`election::gate::Action::Connect`]. The old timelines end at their forks first, so that replay cannot pass one.
///
/// What a power cut has left after the seal is erased too. After a broken connection, replay would read on into it. At a record
/// with a hole that crosses a segment's end, it would stream from the next segment, and acknowledge what follows the hole.
pub(super) async fn connect(server: &Server, upstream: Upstream) -> Result<(), TaskError> {
    let sealed = *server.sealed.borrow();
    let followed = server.followed.borrow().clone();
    let sealed = sealed.ok_or_else(|| refused("the server has not been sealed"))?;
    let Some((_, history)) = followed.filter(|(term, _)| *term == upstream.term) else {
        return Err(refused("the primary's history is not known"));
    };
    if !server.has_port() || server.early_start.borrow().is_some() {
        server.observe(|seen| seen.activity = Some(Activity::new(Work::Seal)));
    }
    early_start::finish(server).await?;
    let mut stopped = None;
    if !server.has_port() {
        server.stop(seal::STOP_WITHIN).await;
        stopped = Some(Prepared::new(server).await?);
    }
    let has_streamed = stopped.is_none() && server.has_streamed().await;
    let end_wal = move |files: &Files| -> Result<(), TaskError> {
        let wal = timelines::wal(files, sealed.timeline)?;
        if !has_streamed {
            wal.erase_after(sealed.lsn).map_err(refused)?;
        }
        wal.end_at_forks(&history, sealed).map_err(refused)
    };
    server.on_volume(end_wal).await?;
    let Some(prepared) = stopped else {
        return server.configure(|intent| intent.upstream = Some(upstream)).await;
    };
    let reach = server.closed().begin_following(upstream.term);
    prepared.start(server, Some(upstream), reach).await?;
    await_replay(server, upstream, sealed).await
}

/// Waits until a server that has just started answers, or has replayed its own WAL and needs the primary's for that.
async fn await_replay(server: &Server, upstream: Upstream, sealed: Position) -> Result<(), TaskError> {
    let pace = Pace::new();
    let mut progress = Unchanged::new();
    let mut at_end = Unchanged::new();
    while !seal::answers(server).await? {
        let postmaster = server.running()?;
        // The term may have opened since the start. Only a server that listens can reload.
        let can_reload = server.launch.access.socket().exists();
        if can_reload && server.closed().begin_following(upstream.term) == Reach::Clients {
            server.configure(|intent| intent.admitted = true).await?;
        }
        let startup = postmaster.startup();
        server.progress(startup.progress(), None);
        progress.require_progress(startup)?;
        let is_at_end = startup.segment >= Some(Segment::of(sealed.lsn, postmaster.segment_size));
        if at_end.note(is_at_end) > seal::REFUSING_FOR && is_at_end {
            return Ok(());
        }
        pace.pause().await;
    }
    server.observe(|seen| seen.answers = true);
    Ok(())
}

/// Watches a connected standby's replay. It reports WAL that the primary cannot send, and restarts an outgrown server.
pub(super) async fn watch_replay(server: &Server) -> Infallible {
    let mut session = Session::lasting(&server.launch.access, DEADLINE);
    let mut at_lsn = Unchanged::new();
    let mut at_segment = Unchanged::new();
    loop {
        tokio::time::sleep(WATCH_EVERY).await;
        let Some(upstream) = server.upstream().await else { continue };
        let Some(postmaster) = server.postmaster() else { continue };
        let needed = match Replay::read(&mut session).await {
            Ok(replay) if replay.is_paused => {
                if server.is_outgrown(&postmaster).await {
                    tracing::info!("stopping, because replay waits for a limit that the primary has raised");
                    postmaster.signal(Signal::INT);
                }
                continue;
            }
            Ok(replay) => {
                at_segment = Unchanged::new();
                if at_lsn.note((replay.replayed, replay.received)) < WAITING_FOR || !replay.awaits_wal {
                    continue;
                }
                Segment::of(replay.replayed, postmaster.segment_size)
            }
            // The clients of a full server may be what delays its replay.
            Err(TaskError::Sql(error)) if is_temporary(&error) && !lacks_connections(&error) => {
                let Some(segment) = postmaster.startup().segment else { continue };
                if at_segment.note(segment) < SEGMENT_FOR {
                    continue;
                }
                segment
            }
            Err(_) => continue,
        };
        let Ok(source) = Source::inspect(server, upstream).await else { continue };
        // A major upgrade gives the primary another system identifier.
        let is_other_system = source.system_identifier != postmaster.system_identifier;
        if is_other_system || source.oldest > needed {
            tracing::warn!(?needed, oldest = ?source.oldest, is_other_system, "the primary lacks the next WAL");
            // This fails only while the supervisor exits.
            let _ = server.inputs.send(Input::WalMissing(upstream.term));
        }
    }
}
