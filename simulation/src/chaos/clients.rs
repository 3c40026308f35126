//! The clients that use the cluster during the faults.

use super::history::{Call, Caller, Connection, History, Outcome, Reply};
use super::workload::{ACCOUNTS, CasPromise, REQUEST_TIMEOUT, Workload};
use crate::sandbox::routing::Routing;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Clients of each kind: one for each member of the largest cluster. Each stays with its member, so that both sides of a partition
/// get calls, and one frozen member does not hold up all clients.
const CLIENTS: usize = super::cluster::MOST_MEMBERS;
/// The pause between a client's calls, in milliseconds. It leaves most of two cores to the databases.
const PAUSE_MS: std::ops::Range<u64> = 50..350;
/// The clients move to a new register after this many updates, which keeps each history short enough to check.
const UPDATES_PER_REGISTER: u64 = 25;
/// A client reconnects after this many errors in a row, or after one timeout.
const MOST_ERRORS: u32 = 3;
const SERVICE_PAUSE: Duration = Duration::from_millis(250);

/// The running clients.
pub(super) struct Clients {
    shared: Arc<Shared>,
    tasks: JoinSet<()>,
}

struct Shared {
    workload: Arc<dyn Workload>,
    history: Arc<History>,
    members: watch::Receiver<Vec<SocketAddr>>,
    is_stopping: AtomicBool,
    next_row: AtomicU64,
    next_value: AtomicU64,
    /// Rows whose write was acknowledged, and that no client has tried to delete.
    deletable: Mutex<Vec<u64>>,
}

impl Clients {
    pub(super) fn start(
        workload: Arc<dyn Workload>,
        history: Arc<History>,
        members: watch::Receiver<Vec<SocketAddr>>,
        routing: Routing,
        seed: u64,
    ) -> Self {
        let has_registers = workload.promises().compare_and_set != CasPromise::Unsupported;
        let shared = Arc::new(Shared {
            workload,
            history,
            members,
            is_stopping: AtomicBool::new(false),
            next_row: AtomicU64::new(0),
            next_value: AtomicU64::new(0),
            deletable: Mutex::default(),
        });
        let mut seeds = StdRng::seed_from_u64(seed);
        let mut session = |number| Session {
            shared: Arc::clone(&shared),
            number,
            random: StdRng::seed_from_u64(seeds.random()),
            connection: None,
            errors: 0,
        };
        let mut tasks = JoinSet::new();
        for number in 0..CLIENTS {
            tasks.spawn(use_rows(session(number)));
            if has_registers {
                tasks.spawn(use_registers(session(CLIENTS + number)));
            }
        }
        if shared.workload.has_transfers() {
            for number in 0..CLIENTS {
                tasks.spawn(use_accounts(session(2 * CLIENTS + number)));
            }
        }
        if shared.workload.has_write_service() {
            for caller in [Caller::Service, Caller::Newcomer] {
                tasks.spawn(use_service(Arc::clone(&shared), routing.clone(), caller));
            }
        }
        Self { shared, tasks }
    }

    /// Returns once every call in flight has been recorded.
    pub(super) async fn stop(self) {
        self.shared.is_stopping.store(true, Ordering::Relaxed);
        self.tasks.join_all().await;
    }
}

/// Writes new rows, and deletes and reads earlier ones.
async fn use_rows(mut session: Session) {
    let shared = Arc::clone(&session.shared);
    let deletable = || shared.deletable.lock().unwrap_or_else(PoisonError::into_inner);
    while session.next_turn().await {
        let rows = shared.next_row.load(Ordering::Relaxed);
        let call = {
            let mut deletable = deletable();
            match session.random.random_range(0..10) {
                0..2 if !deletable.is_empty() => {
                    let index = session.random.random_range(0..deletable.len());
                    Call::Delete { key: deletable.swap_remove(index) }
                }
                // Reads are few, because a read may repair the very loss that the run is looking for.
                2..4 if rows > 0 => Call::Read { key: session.random.random_range(0..rows) },
                _ => Call::Write { key: shared.next_row.fetch_add(1, Ordering::Relaxed) },
            }
        };
        let reply = session.call(call).await;
        if let (Call::Write { key }, Some(Reply::Applied)) = (call, reply) {
            deletable().push(key);
        }
    }
}

/// Reads the register that all clients share, and tries to replace the value that it read.
async fn use_registers(mut session: Session) {
    while session.next_turn().await {
        let new = session.shared.next_value.fetch_add(1, Ordering::Relaxed);
        let key = new / UPDATES_PER_REGISTER;
        let Some(Reply::Value(expected)) = session.call(Call::ReadRegister { key }).await else {
            continue;
        };
        // The pause lets other clients get in between.
        if session.next_turn().await {
            session.call(Call::CompareAndSet { key, expected, new }).await;
        }
    }
}

/// Makes transfers between random accounts, and reads their total after every few.
async fn use_accounts(mut session: Session) {
    let mut transfers = 0;
    while session.next_turn().await {
        if transfers == MOST_ERRORS {
            // With fewer transfers between two successful reads, a client whose transfers fail would never reconnect.
            transfers = 0;
            session.call(Call::ReadTotal).await;
            continue;
        }
        let from = session.random.random_range(0..ACCOUNTS);
        let to = (from + session.random.random_range(1..ACCOUNTS)) % ACCOUNTS;
        let amount = session.random.random_range(1..=100);
        transfers += 1;
        session.call(Call::Transfer { from, to, amount }).await;
    }
}

/// Writes rows through the write Service. A label decides only where a new connection goes, so a lasting client stays until an error.
async fn use_service(shared: Arc<Shared>, routing: Routing, caller: Caller) {
    let mut current = None;
    while !shared.is_stopping.load(Ordering::Relaxed) {
        sleep(SERVICE_PAUSE).await;
        if shared.history.is_paused() {
            continue;
        }
        if let Some(connection) = &current {
            let call = Call::Write { key: shared.next_row.fetch_add(1, Ordering::Relaxed) };
            let outcome = shared.history.call(caller, connection, call).await;
            if outcome != Outcome::Ok(Reply::Applied) || caller == Caller::Newcomer {
                current = None;
            }
        } else if let Some(member) = routing.endpoint()
            && let Ok(Ok(client)) = timeout(REQUEST_TIMEOUT, shared.workload.connect_directly(member)).await
        {
            current = Some(Connection { member: member.ip(), client });
        }
    }
}

/// One client's connection, which follows its member to new addresses.
struct Session {
    shared: Arc<Shared>,
    number: usize,
    random: StdRng,
    connection: Option<Connection>,
    errors: u32,
}

impl Session {
    /// Pauses, and connects if necessary. Returns false if the client must stop.
    async fn next_turn(&mut self) -> bool {
        loop {
            sleep(Duration::from_millis(self.random.random_range(PAUSE_MS))).await;
            if self.shared.is_stopping.load(Ordering::Relaxed) {
                return false;
            }
            if self.shared.history.is_paused() {
                continue;
            }
            let Some(member) = self.member() else { continue };
            let is_current = self.connection.as_ref().is_some_and(|connection| connection.member == member.ip());
            if is_current && self.errors < MOST_ERRORS {
                return true;
            }
            self.errors = 0;
            self.connection = connect(self.shared.workload.as_ref(), member).await;
            if self.connection.is_none() {
                sleep(Duration::from_millis(500)).await;
            }
        }
    }

    fn member(&self) -> Option<SocketAddr> {
        let members = self.shared.members.borrow();
        let index = self.number.checked_rem(members.len())?;
        Some(members[index])
    }

    async fn call(&mut self, call: Call) -> Option<Reply> {
        let connection = self.connection.as_ref()?;
        let began = Instant::now();
        // A former primary still answers these, and the client would never leave it.
        let keeps_errors = matches!(call, Call::ReadRegister { .. });
        match self.shared.history.call(Caller::Client(self.number), connection, call).await {
            Outcome::Ok(reply) => {
                if !keeps_errors {
                    self.errors = 0;
                }
                Some(reply)
            }
            Outcome::Fail(_) | Outcome::Unknown(_) => {
                self.errors += if began.elapsed() < REQUEST_TIMEOUT { 1 } else { MOST_ERRORS };
                None
            }
        }
    }
}

/// Connects to a member, or returns `None` if it does not accept clients now.
pub(super) async fn connect(workload: &dyn Workload, member: SocketAddr) -> Option<Connection> {
    match timeout(2 * REQUEST_TIMEOUT, workload.connect(member)).await {
        Ok(Ok(client)) => Some(Connection { member: member.ip(), client }),
        Ok(Err(error)) => {
            tracing::debug!(%member, %error, "a chaos client cannot connect");
            None
        }
        Err(_) => None,
    }
}
