//! The primary's regular commit, which also answers the pilot's probes.

use super::refused;
use super::server::Server;
use super::session::{DEADLINE, Session};
use super::waiting::Pace;
use crate::container::TaskError;
use crate::sql::UNLIMITED;
use election::{Lsn, Position, Term, VoterId, Voters};
use policies::database::postgresql::wraparound::TRANSACTION_IDS_EXHAUSTED;
use rustix::process::Signal;
use std::convert::Infallible;
use std::time::Duration;
use steps::database::postgresql::observation::Observation;
use tokio::time::{sleep, timeout};

const EVERY: Duration = Duration::from_secs(1);
/// A commit without WAL would wait for no standby.
const COMMIT: &str = "SELECT pg_logical_emit_message(true, 'pilotmesh', '')";
/// The same without a transaction ID. PostgreSQL then waits for no standby.
const MESSAGE: &str = "SELECT pg_logical_emit_message(false, 'pilotmesh', '')";
/// The SQLSTATE of a server that assigns no more transaction IDs.
const PROGRAM_LIMIT_EXCEEDED: &str = "54000";
/// How long a [`MESSAGE`] waits for the standbys. The voters may have changed by then.
const FLUSHED_WITHIN: Duration = Duration::from_secs(5);
const NO_TRANSACTION_IDS: &str = "PostgreSQL refuses writes to prevent a wraparound of its transaction IDs, and a \
    failover would not help. Log in to the primary, end old transactions, drop unused replication slots, and run VACUUM";

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Ten seconds. Looks are counted, so that a supervisor that was frozen does not blame the server.
const STALLED_AFTER_LOOKS: u32 = 40;
const END_CLIENTS: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
    WHERE backend_type = 'client backend' AND application_name <> 'pilotmesh'";

/// Commits once a second, and at once for a probe.
pub(super) async fn beat(server: &Server, term: Term) -> Infallible {
    // A commit that waits for standbys is never abandoned, because its backend would stay.
    let mut session = Session::lasting(&server.launch.access, UNLIMITED).essential(server);
    let mut was_failing = false;
    loop {
        let probe = server.take_probe();
        let voters = server.voters();
        let current = voters.as_ref().map(|voters| voters.stamp);
        let mut result = commit(&mut session).await;
        let is_exhausted =
            matches!(&result, Err(TaskError::Sql(error)) if error.code() == Some(PROGRAM_LIMIT_EXCEEDED));
        if is_exhausted || result.is_ok() {
            report_exhaustion(server, is_exhausted);
        }
        // Every member would fail in the same way, and the cure needs a primary that admits its administrators.
        if is_exhausted && let Some(voters) = &voters {
            result = replicate_message(server, &mut session, voters).await;
        }
        match &result {
            Ok(lsn) => {
                server.observe(|seen| seen.acknowledged = Some(Position { timeline: term, lsn: *lsn }));
                if probe.is_some() && probe == current {
                    tracing::info!(?probe, "a probe has committed");
                    server.probed.send_replace(probe);
                }
            }
            Err(error) => {
                session.close();
                if !was_failing {
                    tracing::warn!(%error, "the heartbeat did not commit");
                }
            }
        }
        was_failing = result.is_err();
        let _ = timeout(EVERY, server.probe_requested.notified()).await;
    }
}

/// Returns the end of the heartbeat's message, which a majority has flushed.
async fn commit(session: &mut Session<'_>) -> Result<Lsn, TaskError> {
    let row = session.connection().await?.committed_row(COMMIT).await?;
    row.lsn(0).ok_or_else(|| refused("the heartbeat has no LSN"))
}

/// Proves what [`commit`] does: that a majority has flushed all WAL up to the returned position, in this term.
async fn replicate_message(server: &Server, session: &mut Session<'_>, voters: &Voters) -> Result<Lsn, TaskError> {
    let row = session.connection().await?.row(MESSAGE).await?;
    let lsn = row.lsn(0).ok_or_else(|| refused("the heartbeat has no LSN"))?;
    let pace = Pace::new();
    while !is_on_majority(&server.seen(), server.me, voters, lsn) {
        if pace.elapsed() > FLUSHED_WITHIN {
            return Err(refused("no majority of the voters has flushed it"));
        }
        pace.pause().await;
    }
    Ok(lsn)
}

/// The observation has only the senders of this term.
pub(super) fn is_on_majority(seen: &Observation, me: VoterId, voters: &Voters, lsn: Lsn) -> bool {
    let has_flushed = |voter| seen.senders.iter().any(|sender| sender.standby == voter && sender.flushed >= Some(lsn));
    seen.flushed >= Some(lsn) && voters.majority(|voter| voter == me || has_flushed(voter))
}

fn report_exhaustion(server: &Server, is_exhausted: bool) {
    server.observe(|seen| {
        if is_exhausted {
            seen.conditions.insert(TRANSACTION_IDS_EXHAUSTED.to_owned(), NO_TRANSACTION_IDS.to_owned());
        } else {
            seen.conditions.remove(TRANSACTION_IDS_EXHAUSTED);
        }
    });
}

/// Refuses clients while neither commits nor replication advance. This limits stale reads on a primary that is cut off.
pub(super) async fn guard_clients(server: &Server) -> Infallible {
    let mut stall = Stall::default();
    let mut is_closed = false;
    let mut session = Session::lasting(&server.launch.access, DEADLINE);
    loop {
        sleep(LOOK_EVERY).await;
        // It is opened in advance, because clients whose commits wait may take every connection.
        if let Err(error) = session.connection().await {
            tracing::debug!(%error, "cannot open the session that disconnects clients");
        }
        let has_standbys = server.voters().is_some_and(|voters| voters.standbys_needed() > 0);
        let is_stalled = stall.look(&server.seen(), has_standbys);
        if is_stalled
            && may_be_deposed(server)
            && let Some(postmaster) = server.postmaster()
        {
            tracing::warn!("killing the server, because it cannot commit and another member may be the primary");
            server.closed().killed = Some(postmaster.pid);
            // After any other signal it writes to the volume, which may hang, before it closes its port.
            postmaster.signal(Signal::KILL);
            continue;
        }
        if is_stalled == is_closed {
            continue;
        }
        match set_stalled(server, &mut session, is_stalled).await {
            Ok(()) if is_stalled => tracing::warn!("refusing clients, because no majority acknowledges commits"),
            Ok(()) => tracing::info!("admitting clients again"),
            Err(error) => {
                tracing::warn!(%error, is_stalled, "cannot change the admission of clients");
                continue;
            }
        }
        is_closed = is_stalled;
    }
}

/// Whether the other voters can elect a primary, and this member's pilot would not learn of it.
fn may_be_deposed(server: &Server) -> bool {
    let can_elect = server.voters().is_some_and(|voters| voters.majority(|voter| voter != server.me));
    can_elect && server.closed().is_cut_off()
}

async fn set_stalled(server: &Server, session: &mut Session<'_>, is_stalled: bool) -> Result<(), TaskError> {
    server.configure(|intent| intent.stalled = is_stalled).await?;
    if is_stalled && let Err(error) = session.rows(END_CLIENTS).await {
        tracing::warn!(%error, "cannot disconnect the clients");
    }
    Ok(())
}

#[derive(Debug, Default)]
struct Stall {
    acknowledged: Option<Position>,
    flushed: Option<Lsn>,
    quiet_looks: u32,
    /// The heartbeats that must be acknowledged before clients return.
    heartbeats_due: u32,
}

impl Stall {
    /// Returns whether clients must be refused.
    fn look(&mut self, seen: &Observation, has_standbys: bool) -> bool {
        let has_committed = seen.acknowledged != self.acknowledged;
        let flushed = seen.senders.iter().filter_map(|sender| sender.flushed).max();
        let has_replicated = flushed > self.flushed;
        self.acknowledged = seen.acknowledged;
        self.flushed = self.flushed.max(flushed);
        if has_committed {
            self.heartbeats_due = self.heartbeats_due.saturating_sub(1);
        }
        let is_quiet = has_standbys && seen.admitted && !has_committed && !has_replicated;
        self.quiet_looks = if is_quiet { self.quiet_looks + 1 } else { 0 };
        if self.quiet_looks >= STALLED_AFTER_LOOKS {
            // Disconnecting a waiting client makes its rows visible. Only the second heartbeat began after they were written.
            self.heartbeats_due = 2;
        }
        self.heartbeats_due > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use steps::database::postgresql::observation::Sender;

    fn admitted() -> Observation {
        Observation { admitted: true, ..Observation::default() }
    }

    #[test]
    fn clients_return_after_a_heartbeat_that_began_later() {
        let mut seen = admitted();
        let mut stall = Stall::default();
        assert!((1..STALLED_AFTER_LOOKS).all(|_| !stall.look(&seen, true)));
        assert!(stall.look(&seen, true));
        seen.admitted = false;
        seen.acknowledged = Some(Position { timeline: Term(2), lsn: Lsn(8) });
        assert!(stall.look(&seen, true));
        seen.acknowledged = Some(Position { timeline: Term(2), lsn: Lsn(16) });
        assert!(!stall.look(&seen, true));
    }

    #[test]
    fn standby_that_catches_up_is_no_stall() {
        let mut seen = admitted();
        seen.senders.push(Sender::new(VoterId(1)));
        let mut stall = Stall::default();
        for step in 0..100 {
            seen.senders[0].flushed = Some(Lsn(step));
            assert!(!stall.look(&seen, true));
        }
    }

    #[test]
    fn message_counts_once_a_majority_of_voters_has_flushed_it() {
        let voters = Voters { members: [1, 2, 3].map(VoterId).into(), ..Voters::default() };
        let holds = |own: u64, standbys: &[(u64, u64)]| {
            let mut seen = admitted();
            seen.flushed = Some(Lsn(own));
            for (id, flushed) in standbys {
                let mut sender = Sender::new(VoterId(*id));
                sender.flushed = Some(Lsn(*flushed));
                seen.senders.push(sender);
            }
            is_on_majority(&seen, VoterId(1), &voters, Lsn(10))
        };
        assert!(holds(10, &[(2, 9), (3, 10)]));
        assert!(!holds(10, &[(2, 9), (3, 9)]));
        assert!(!holds(10, &[(4, 10)]), "a learner does not count");
        assert!(!holds(9, &[(2, 10)]));
    }

    #[test]
    fn single_voter_never_refuses_clients() {
        let mut stall = Stall::default();
        assert!((0..100).all(|_| !stall.look(&admitted(), false)));
    }
}
