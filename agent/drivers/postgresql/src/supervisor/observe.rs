//! Reads the server's state into the observation.

use super::processes;
use super::server::Server;
use super::session::Session;
use crate::sql::Row;
use bootstrap::database::postgresql::PORT;
use driver_core::health::scan_pace::ScanPace;
use election::{Term, VoterId};
use std::convert::Infallible;
use std::io::ErrorKind;
use std::pin::pin;
use std::time::{Duration, Instant};
use steps::database::postgresql::observation::{Receiver, Sender};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

const EVERY: Duration = Duration::from_millis(200);
const WITHOUT_STREAM_EVERY: Duration = Duration::from_millis(100);
/// A restart or switchover waits until the standby streams, so its first connection is polled more often.
const CONNECTING_EVERY: Duration = Duration::from_millis(20);
const CONNECTING_FOR: Duration = Duration::from_secs(1);
/// The exit of the WAL receiver is the first sign of a primary's death.
const RECEIVER_EVERY: Duration = Duration::from_millis(25);
const OVERDUE_AFTER: Duration = Duration::from_secs(2);
const SIZE_EVERY: Duration = Duration::from_secs(30);

const STANDBY: &str = "SELECT pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn(), \
    (SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming')";
/// It has a row even without a sender. The view `pg_stat_replication` would wait for any lock on `pg_authid`.
const PRIMARY: &str = "SELECT pg_current_wal_flush_lsn(), application_name, flush_lsn, replay_lsn, \
    (extract(epoch FROM replay_lag) * 1000)::bigint FROM (SELECT) AS one \
    LEFT JOIN (pg_stat_get_wal_senders() JOIN pg_stat_get_activity(NULL) USING (pid)) ON true";
const SIZE: &str = "SELECT sum(pg_database_size(oid)) FROM pg_database";

/// A server that neither leads nor follows.
pub(super) async fn waiting(server: &Server) -> Infallible {
    let mut session = Session::observing(&server.launch.access).essential(server);
    loop {
        let row = if server.postmaster().is_some() { session.row(STANDBY).await.ok() } else { None };
        server.observe(|seen| {
            seen.answers = row.is_some();
            seen.replayed = row.and_then(|row| row.lsn(1));
        });
        sleep(EVERY).await;
    }
}

pub(super) async fn standby(server: &Server) -> Infallible {
    let mut session = Session::observing(&server.launch.access).essential(server);
    let began = Instant::now();
    loop {
        let answer = session.poll_rows(STANDBY).await;
        let answers = answer.is_ok();
        let row = answer.unwrap_or_default().pop().unwrap_or_default();
        let receiver_pid: Option<u32> = row.number(2);
        let receiver = if receiver_pid.is_some() { Receiver::Streaming } else { knock(server).await };
        server.observe(|seen| {
            seen.answers = answers;
            seen.received = row.lsn(0);
            seen.replayed = row.lsn(1);
            seen.receiver = receiver;
        });
        let Some(pid) = receiver_pid else {
            let pause = if began.elapsed() < CONNECTING_FOR { CONNECTING_EVERY } else { WITHOUT_STREAM_EVERY };
            sleep(pause).await;
            continue;
        };
        let looked = Instant::now();
        loop {
            sleep(RECEIVER_EVERY).await;
            if looked.elapsed() >= EVERY || !processes::exists(pid) {
                break;
            }
        }
    }
}

pub(super) async fn primary(server: &Server, term: Term) -> Infallible {
    let mut session = Session::observing(&server.launch.access).essential(server);
    loop {
        let mut query = pin!(session.poll_rows(PRIMARY));
        let answer = match timeout(OVERDUE_AFTER, &mut query).await {
            Ok(answer) => answer,
            Err(_) => {
                server.observe(|seen| seen.overdue = true);
                query.await
            }
        };
        let rows = answer.unwrap_or_default();
        let mut senders: Vec<Sender> = rows.iter().filter_map(|row| sender(row, term)).collect();
        senders.sort_by_key(|sender| sender.standby);
        server.observe(|seen| {
            seen.answers = !rows.is_empty();
            seen.overdue = false;
            seen.flushed = rows.first().and_then(|row| row.lsn(0));
            seen.senders = senders;
        });
        sleep(EVERY).await;
    }
}

/// It reads the size of every file, so it has its own session.
pub(super) async fn size(server: &Server) -> Infallible {
    let mut pace = ScanPace::default();
    loop {
        // Not during the election that has just ended.
        sleep(Duration::from_secs(1)).await;
        let began = Instant::now();
        let row = Session::with_deadline(&server.launch.access, SIZE_EVERY).row(SIZE).await;
        if let Ok(row) = row {
            server.observe(|seen| seen.size = row.number(0));
        }
        sleep(pace.pause(began.elapsed(), SIZE_EVERY)).await;
    }
}

/// The state of a standby that is not streaming.
async fn knock(server: &Server) -> Receiver {
    let upstream = server.upstream().await;
    let Some(address) = upstream.and_then(|upstream| server.address(upstream.primary)) else { return Receiver::Idle };
    match timeout(EVERY, TcpStream::connect((address, PORT))).await {
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => Receiver::Refused,
        Ok(_) | Err(_) => Receiver::Idle,
    }
}

fn sender(row: &Row, term: Term) -> Option<Sender> {
    let mut sender = Sender::new(standby_named(row.text(1), term)?);
    sender.flushed = row.lsn(2);
    sender.replayed = row.lsn(3);
    sender.replay_lag_millis = row.number(4);
    Some(sender)
}

/// The member that streams under this name in `term`.
fn standby_named(name: &str, term: Term) -> Option<VoterId> {
    let id = VoterId(u64::from_str_radix(name.get(1..17)?, 16).ok()?);
    if id.standby_name(term) == name { Some(id) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_standbys_of_the_term_are_senders() {
        let id = VoterId(0xab);
        assert_eq!(standby_named(&id.standby_name(Term(4)), Term(4)), Some(id));
        assert_eq!(standby_named(&id.standby_name(Term(3)), Term(4)), None);
        assert_eq!(standby_named("pg_basebackup", Term(4)), None);
    }
}
