//! Keeps a cancellation from turning a commit that no majority has into a success.
//!
//! A backend that waits for its standbys answers a cancellation with success and a warning, and no setting changes that.
//! Terminating it would fail the commit, but also show its rows to other sessions. So it is suspended with `SIGSTOP`, and keeps its
//! locks. It resumes once a majority has the commit, which it then finds before the cancellation. If it is terminated instead,
//! it finds that first too (`SyncRepWaitForLSN` in `syncrep.c`).

use super::heartbeat::is_on_majority;
use super::processes;
use super::server::Server;
use super::session::Session;
use crate::sql::SqlError;
use election::Lsn;
use rustix::process::Signal;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::sleep;

/// A commit is suspended when two looks in a row have found it waiting.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// A backend that was suspended just after its wait may hold a lock that this query needs.
const LISTED_WITHIN: Duration = Duration::from_secs(1);
/// A commit is flushed before it waits, and the position is read after the list.
const WAITING: &str = "SELECT pid, backend_xid, pg_current_wal_flush_lsn() FROM pg_stat_get_activity(NULL) \
    WHERE wait_event = 'SyncRep' AND backend_type = 'client backend' AND application_name <> 'pilotmesh'";

/// A backend, and the transaction that it commits.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Commit {
    pid: u32,
    transaction: String,
}

/// The commits that wait for their standbys.
#[derive(Debug, Default)]
struct Waits {
    /// Each with a position after its commit record, as of the last look.
    seen: BTreeMap<Commit, Lsn>,
    suspended: BTreeSet<u32>,
}

impl Waits {
    /// Takes in a look, and returns the signals to send.
    fn look(&mut self, waiting: BTreeMap<Commit, Lsn>, is_replicated: impl Fn(Lsn) -> bool) -> Vec<(u32, Signal)> {
        let before = std::mem::replace(&mut self.seen, waiting);
        let mut stuck = BTreeSet::new();
        for (commit, position) in &mut self.seen {
            let Some(first) = before.get(commit) else { continue };
            *position = *first;
            if !is_replicated(*first) {
                stuck.insert(commit.pid);
            }
        }
        let mut signals: Vec<_> = self.suspended.difference(&stuck).map(|pid| (*pid, Signal::CONT)).collect();
        signals.extend(stuck.difference(&self.suspended).map(|pid| (*pid, Signal::STOP)));
        self.suspended = stuck;
        signals
    }
}

/// Ends the suspended backends when the member stops leading, because a shutdown would wait for them.
struct Guard(Waits);

impl Drop for Guard {
    fn drop(&mut self) {
        for pid in &self.0.suspended {
            // After a crash of the server, the number may be another process's.
            if is_backend(*pid) {
                processes::signal(*pid, Signal::TERM);
                processes::signal(*pid, Signal::CONT);
            }
        }
    }
}

/// Runs on the primary.
pub(super) async fn guard(server: &Server) -> Infallible {
    let mut session = Session::lasting(&server.launch.access, LISTED_WITHIN);
    let mut waits = Guard(Waits::default());
    loop {
        sleep(LOOK_EVERY).await;
        let seen = server.seen();
        let voters = server.voters().filter(|voters| voters.standbys_needed() > 0);
        let is_replicated = |lsn| voters.as_ref().is_none_or(|voters| is_on_majority(&seen, server.me, voters, lsn));
        let mut waiting = BTreeMap::new();
        if !waits.0.suspended.is_empty() || seen.flushed.is_some_and(|flushed| !is_replicated(flushed)) {
            match list(&mut session).await {
                Ok(listed) => waiting = listed,
                // A server that stops has sent each backend its termination.
                Err(error) => tracing::debug!(%error, "cannot list the waiting commits"),
            }
        } else if voters.is_some()
            && let Err(error) = session.connection().await
        {
            // It is opened in advance, because clients whose commits wait may take every connection.
            tracing::debug!(%error, "cannot open the session that lists waiting commits");
        }
        for (pid, signal) in waits.0.look(waiting, is_replicated) {
            // A backend that has left its wait since the list may hold a lock that every session needs.
            let is_late = signal == Signal::STOP && !shows_wait(&processes::read(pid, "cmdline"));
            if is_backend(pid) && !is_late {
                processes::signal(pid, signal);
            }
        }
        // The gate or `guard_clients` has terminated the clients, which a suspended backend cannot notice.
        for pid in waits.0.suspended.iter().filter(|pid| is_being_terminated(&processes::read(**pid, "status"))) {
            processes::signal(*pid, Signal::CONT);
        }
    }
}

async fn list(session: &mut Session<'_>) -> Result<BTreeMap<Commit, Lsn>, SqlError> {
    let mut waiting = BTreeMap::new();
    for row in session.poll_rows(WAITING).await? {
        if let (Some(pid), Some(position)) = (row.number(0), row.lsn(2)) {
            waiting.insert(Commit { pid, transaction: row.text(1).to_owned() }, position);
        }
    }
    Ok(waiting)
}

fn is_backend(pid: u32) -> bool {
    processes::read(pid, "comm").trim_end() == "postgres"
}

/// Whether a title is like `postgres: app shop 10.0.0.7(5555) COMMIT waiting for 0/3000AE0`.
fn shows_wait(title: &str) -> bool {
    title.contains(" waiting for ")
}

/// Whether a process with this `/proc/PID/status` has a pending `SIGTERM` or `SIGQUIT`.
fn is_being_terminated(status: &str) -> bool {
    let Some(mask) = status.lines().find_map(|line| line.strip_prefix("ShdPnd:")) else { return false };
    let pending = u64::from_str_radix(mask.trim(), 16).unwrap_or(0);
    [Signal::TERM, Signal::QUIT].iter().any(|signal| pending & (1 << (signal.as_raw() - 1)) != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting(transaction: &str, position: u64) -> BTreeMap<Commit, Lsn> {
        BTreeMap::from([(Commit { pid: 7, transaction: transaction.to_owned() }, Lsn(position))])
    }

    #[test]
    fn commit_is_suspended_until_a_majority_has_it() {
        let mut waits = Waits::default();
        assert_eq!(waits.look(waiting("1", 10), |_| false), []);
        assert_eq!(waits.look(waiting("1", 20), |_| false), [(7, Signal::STOP)]);
        assert_eq!(waits.look(waiting("1", 30), |_| false), []);
        assert_eq!(waits.look(waiting("1", 40), |lsn| lsn <= Lsn(10)), [(7, Signal::CONT)]);
    }

    #[test]
    fn backend_that_no_longer_waits_is_resumed() {
        let mut waits = Waits::default();
        waits.look(waiting("1", 10), |_| false);
        waits.look(waiting("1", 10), |_| false);
        assert_eq!(waits.look(BTreeMap::new(), |_| false), [(7, Signal::CONT)]);
    }

    #[test]
    fn successive_commits_of_one_backend_are_no_long_wait() {
        let mut waits = Waits::default();
        waits.look(waiting("1", 10), |_| false);
        assert_eq!(waits.look(waiting("2", 20), |_| false), []);
    }

    #[test]
    fn only_a_wait_for_standbys_counts() {
        assert!(shows_wait("postgres: app shop 10.0.0.7(5555) COMMIT waiting for 0/3000AE0\0\0"));
        assert!(!shows_wait("postgres: app shop 10.0.0.7(5555) UPDATE waiting\0\0"));
        assert!(!shows_wait("postgres: app shop 10.0.0.7(5555) idle\0\0"));
    }

    #[test]
    fn pending_cancellation_is_no_termination() {
        assert!(!is_being_terminated("ShdPnd:\t0000000000000002\n"));
        assert!(is_being_terminated("SigPnd:\t0\nShdPnd:\t0000000000004002\n"));
    }
}
