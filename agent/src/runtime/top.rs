//! Answers `pilot top` on a Unix socket, which only a process in this pod can reach. No statement is kept or logged.
//!
//! A connection carries one request and one reply, each a line of JSON.

use super::settings::AgentSettings;
use crate::caught::caught;
use crate::clock::unix_now;
use crate::http::Board;
use crate::signs::ledger::Ledger;
use driver_core::Driver;
use driver_core::health::scan_pace::ScanPace;
use driver_core::top::totals::Totals;
use driver_core::top::{Session, Snapshot, TopDriver, TopResult};
use driver_core::volume::if_found;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, sleep_until, timeout};

const LONGEST_REQUEST: u64 = 4096;
const TRANSFER_WITHIN: Duration = Duration::from_secs(3);
const ANSWER_WITHIN: Duration = Duration::from_secs(12);
const TOTALS_WITHIN: Duration = Duration::from_secs(5);
/// Between two readings of the counters of statements and tables, while clients are at work and otherwise.
const COUNT_EVERY: Duration = Duration::from_secs(20);
const IDLE_COUNT_EVERY: Duration = Duration::from_mins(5);
/// The pause after a slow reading is this multiple of its time. A longer one would hide an incident.
const PAUSE_FACTOR: u32 = 10;
/// What even the fastest of so many readings has taken is due to the number of statements or collections, and not to an incident.
const COMPARED_READINGS: usize = 30;
const LEAST_READINGS: usize = 3;
/// The pause is this multiple of that time.
const USUAL_PAUSE_FACTOR: u32 = 200;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Request {
    Snapshot,
    End { id: String, incarnation: String },
}

/// After [`Request::End`], the snapshot is empty.
pub(crate) type Reply = Result<Snapshot, String>;

/// Why a session is not ended.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("session {0} has ended, or is on another member: run `pilot top` again")]
    Gone(String),
    #[error("session {0} cannot be ended: it belongs to the pilots, replication or the server, or is not cancellable")]
    Protected(String),
}

pub(crate) fn socket_beside(launcher_socket: &Path) -> PathBuf {
    launcher_socket.with_extension("top")
}

pub(super) fn start(settings: &AgentSettings, driver: Arc<dyn Driver>, driver_runtime: &Handle, board: Board) {
    let path = socket_beside(&settings.launcher);
    let address = settings.address;
    driver_runtime.spawn(async move {
        let top = driver.health().and_then(|health| health.top());
        let server = Server {
            top,
            address,
            board,
            ledger: Ledger::default(),
            pace: Pace::default(),
            table_ledger: Ledger::default(),
            table_pace: ScanPace::default(),
            tables_due: Instant::now(),
        };
        match if_found(std::fs::remove_file(&path)).and_then(|_| UnixListener::bind(&path)) {
            Ok(listener) => server.listen(&listener).await,
            Err(error) => tracing::warn!(%error, "cannot listen on {}, so `pilot top` will not work", path.display()),
        }
    });
}

struct Server<'a> {
    top: Option<&'a dyn TopDriver>,
    address: IpAddr,
    board: Board,
    ledger: Ledger,
    pace: Pace,
    /// No slowdown is judged by the tables, so many tables are read less often than the statements.
    table_ledger: Ledger,
    table_pace: ScanPace,
    tables_due: Instant,
}

/// The times of the last readings of the statements.
#[derive(Default)]
struct Pace {
    recent: VecDeque<Duration>,
}

impl Pace {
    /// The pause after a reading that took this long.
    fn pause(&mut self, took: Duration) -> Duration {
        self.recent.push_front(took);
        self.recent.truncate(COMPARED_READINGS);
        let fastest = if self.recent.len() >= LEAST_READINGS { self.recent.iter().min().copied() } else { None };
        let usual = (USUAL_PAUSE_FACTOR * fastest.unwrap_or_default()).clamp(COUNT_EVERY, IDLE_COUNT_EVERY);
        usual.max(PAUSE_FACTOR * took)
    }
}

impl Server<'_> {
    /// Requests and readings take turns, so that any number of viewers need no more of the server's connections than one.
    async fn listen(mut self, listener: &UnixListener) {
        let mut due = Instant::now() + COUNT_EVERY;
        let mut counted_at: Option<Instant> = None;
        loop {
            tokio::select! {
                accepted = listener.accept() => {
                    if let Err(error) = async { self.serve(accepted?.0).await }.await {
                        tracing::debug!(%error, "cannot answer `pilot top`");
                        sleep(Duration::from_millis(100)).await;
                    }
                }
                () = sleep_until(due), if self.top.is_some() => {
                    let began = Instant::now();
                    let is_outdated = counted_at.is_none_or(|at| at.elapsed() >= IDLE_COUNT_EVERY);
                    let is_wanted = is_outdated || self.ledger.is_active || self.board.has_traffic();
                    let pause = if is_wanted && self.count().await {
                        counted_at = Some(began);
                        let pause = self.pace.pause(began.elapsed());
                        self.count_tables().await;
                        pause
                    } else {
                        COUNT_EVERY.max(PAUSE_FACTOR * began.elapsed())
                    };
                    due = Instant::now() + pause;
                }
            }
        }
    }

    /// Adds a reading to the ledger, and returns whether there was one.
    async fn count(&mut self) -> bool {
        let totals = self.totals(false).await;
        let totals = totals.inspect_err(|error| tracing::debug!(%error, "cannot read the counters of statements")).ok();
        self.board.set_slowed(totals.as_ref().and_then(|totals| self.ledger.record(unix_now(), totals)));
        totals.is_some()
    }

    async fn count_tables(&mut self) {
        let began = Instant::now();
        if began < self.tables_due {
            return;
        }
        match self.table_totals(false).await {
            Ok(totals) => {
                self.table_ledger.record(unix_now(), &totals);
            }
            Err(error) => tracing::debug!(%error, "cannot read the counters of tables"),
        }
        self.tables_due = Instant::now() + self.table_pace.pause(began.elapsed(), COUNT_EVERY);
    }

    async fn table_totals(&self, is_shown: bool) -> TopResult<Vec<Totals>> {
        let Some(top) = self.top else { return Ok(Vec::new()) };
        let reading = timeout(TOTALS_WITHIN, caught(top.table_totals(self.address, is_shown))).await;
        reading.map_err(|_| "the database did not answer in time")??
    }

    async fn totals(&self, with_labels: bool) -> TopResult<Vec<Totals>> {
        let Some(top) = self.top else { return Ok(Vec::new()) };
        let reading = timeout(TOTALS_WITHIN, caught(top.totals(self.address, with_labels))).await;
        reading.map_err(|_| "the database did not answer in time")??
    }

    async fn serve(&self, mut stream: UnixStream) -> io::Result<()> {
        if ![0, rustix::process::geteuid().as_raw()].contains(&stream.peer_cred()?.uid()) {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let mut line = String::new();
        timeout(TRANSFER_WITHIN, BufReader::new((&mut stream).take(LONGEST_REQUEST)).read_line(&mut line)).await??;
        let reply: Reply = self.answer(&line).await.map_err(|error| error.to_string());
        let mut json = serde_json::to_vec(&reply)?;
        json.push(b'\n');
        timeout(TRANSFER_WITHIN, stream.write_all(&json)).await?
    }

    async fn answer(&self, line: &str) -> TopResult<Snapshot> {
        let request: Request = serde_json::from_str(line)?;
        let top = self.top.ok_or("this database reports no activity")?;
        let late = |_| "the database did not answer in time: see `pilot why`";
        let mut snapshot = timeout(ANSWER_WITHIN, top.snapshot(self.address)).await.map_err(late)??;
        if let Request::End { id, incarnation } = request {
            let session = endable(&snapshot.sessions, &id, &incarnation)?;
            timeout(ANSWER_WITHIN, top.end(self.address, session)).await.map_err(late)??;
            tracing::info!(session = id, "ended a session for `pilot top --kill`");
            return Ok(Snapshot::default());
        }
        let totals = self.totals(true).await;
        for totals in snapshot.optional("the recent statements", totals).unwrap_or_default() {
            snapshot.tables.push(self.ledger.table(unix_now(), &totals));
        }
        let totals = self.table_totals(true).await;
        for totals in snapshot.optional("the recent tables", totals).unwrap_or_default() {
            snapshot.tables.push(self.table_ledger.table(unix_now(), &totals));
        }
        self.board.add_to_snapshot(&mut snapshot);
        Ok(snapshot)
    }
}

fn endable<'a>(sessions: &'a [Session], id: &str, incarnation: &str) -> Result<&'a Session, Refusal> {
    match sessions.iter().find(|session| session.id == id && session.incarnation == incarnation) {
        None => Err(Refusal::Gone(id.to_owned())),
        Some(session) if session.protected => Err(Refusal::Protected(id.to_owned())),
        Some(session) => Ok(session),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readings_become_rare_if_they_always_cost_much_but_not_in_an_incident() {
        let pauses = |millis: [u64; 3]| {
            let mut pace = Pace::default();
            millis.map(|took| pace.pause(Duration::from_millis(took)).as_secs())
        };
        assert_eq!(pauses([10, 1000, 3000]), [20, 20, 30]);
        assert_eq!(pauses([500, 600, 400]), [20, 20, 80]);
    }

    #[test]
    fn reused_id_and_protected_session_are_refused() {
        let mut sessions = [Session { id: "7".into(), incarnation: "second".into(), ..Session::default() }];
        assert!(endable(&sessions, "7", "second").is_ok());
        assert_eq!(endable(&sessions, "7", "first").err(), Some(Refusal::Gone("7".into())));
        sessions[0].protected = true;
        assert_eq!(endable(&sessions, "7", "second").err(), Some(Refusal::Protected("7".into())));
    }
}
