//! The record of what the clients asked and what they were answered.

use super::workload::{CallError, CasResult, Client, REQUEST_TIMEOUT};
use serde::{Serialize, Serializer};
use std::fmt;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A request to the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(tag = "call", rename_all = "kebab-case")]
pub(super) enum Call {
    Write { key: u64 },
    Delete { key: u64 },
    Read { key: u64 },
    ReadRegister { key: u64 },
    CompareAndSet { key: u64, expected: Option<u64>, new: u64 },
    Transfer { from: u64, to: u64, amount: u64 },
    ReadTotal,
}

/// The database's answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Reply {
    Applied,
    Present,
    Absent,
    /// What a register holds.
    Value(Option<u64>),
    /// A compare-and-set found this other value.
    Rejected(Option<u64>),
    /// The sum of all balances.
    Total(i64),
}

/// How a call ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "outcome", content = "result", rename_all = "kebab-case")]
pub(super) enum Outcome {
    Ok(Reply),
    /// It had no effect.
    Fail(String),
    /// It may take effect at any time after its invocation.
    Unknown(String),
}

/// Who makes a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Caller {
    /// One of the clients that run during the faults.
    Client(usize),
    /// The client that follows the role label, as one of the write Service does.
    Service,
    /// The client of that Service that opens a new connection for each write.
    Newcomer,
    /// The reader that runs after the cluster has converged and the clients have stopped.
    ReadBack,
}

/// One call, from its invocation to its outcome. Times count from the start of the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Operation {
    #[serde(serialize_with = "seconds")]
    pub(super) invoked: Duration,
    #[serde(serialize_with = "seconds")]
    pub(super) completed: Duration,
    pub(super) caller: Caller,
    pub(super) member: IpAddr,
    #[serde(flatten)]
    pub(super) call: Call,
    #[serde(flatten)]
    pub(super) outcome: Outcome,
}

fn seconds<S: Serializer>(time: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(time.as_secs_f64())
}

impl Operation {
    /// Whether it changed something, and the database said so.
    pub(super) fn is_acknowledged(&self) -> bool {
        self.outcome == Outcome::Ok(Reply::Applied)
    }
}

/// A client and the address of its member.
pub(super) struct Connection {
    pub(super) member: IpAddr,
    pub(super) client: Box<dyn Client>,
}

/// Makes calls and records them on one monotonic clock.
pub(super) struct History {
    began: Instant,
    operations: Mutex<Vec<Operation>>,
    pauses: Mutex<Pauses>,
    /// Selects the clients whose commits show that the cluster is usable.
    is_witness: fn(Caller) -> bool,
}

/// When the clients made no calls on purpose.
#[derive(Default)]
struct Pauses {
    current_began: Option<Duration>,
    last_ended: Duration,
    completed: Duration,
}

impl History {
    pub(super) fn new() -> Self {
        Self { began: Instant::now(), operations: Mutex::default(), pauses: Mutex::default(), is_witness: |_| true }
    }

    /// The history of a database that is usable only if a new connection through its write Service is.
    pub(super) fn with_write_service() -> Self {
        Self { is_witness: |caller| caller == Caller::Newcomer, ..Self::new() }
    }

    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// Makes a call and records it. The future must not be dropped, or a call that took effect could be missing.
    pub(super) async fn call(&self, caller: Caller, connection: &Connection, call: Call) -> Outcome {
        let invoked = self.now();
        let outcome = match tokio::time::timeout(REQUEST_TIMEOUT, send(connection.client.as_ref(), call)).await {
            Ok(Ok(reply)) => Outcome::Ok(reply),
            Ok(Err(CallError::Failed(reason))) => Outcome::Fail(reason),
            Ok(Err(CallError::Unknown(reason))) => Outcome::Unknown(reason),
            Err(_) => Outcome::Unknown(format!("no answer within {} s", REQUEST_TIMEOUT.as_secs())),
        };
        // The clock is read under the lock, which keeps the list in order of completion.
        let mut operations = self.lock();
        let completed = self.now();
        let member = connection.member;
        operations.push(Operation { invoked, completed, caller, member, call, outcome: outcome.clone() });
        outcome
    }

    /// Makes the final reads of these rows in one request, and records each. Nothing is recorded if it fails.
    pub(super) async fn read_many(&self, connection: &Connection, keys: &[u64]) -> Result<(), CallError> {
        let invoked = self.now();
        let answer = tokio::time::timeout(REQUEST_TIMEOUT, connection.client.read_many(keys)).await;
        let present = answer.map_err(CallError::failed)??;
        let mut operations = self.lock();
        let completed = self.now();
        for &key in keys {
            let reply = if present.contains(&key) { Reply::Present } else { Reply::Absent };
            operations.push(Operation {
                invoked,
                completed,
                caller: Caller::ReadBack,
                member: connection.member,
                call: Call::Read { key },
                outcome: Outcome::Ok(reply),
            });
        }
        Ok(())
    }

    /// The times of the acknowledged updates since this time, in order.
    pub(super) fn commits(&self, since: Duration) -> Vec<Duration> {
        self.commits_of(since, |_| true)
    }

    /// As [`Self::commits`], of the write Service's client.
    pub(super) fn service_commits(&self, since: Duration) -> Vec<Duration> {
        self.commits_of(since, |caller| caller == Caller::Service)
    }

    /// As [`Self::commits`], of the clients that show whether the cluster is usable.
    pub(super) fn witness_commits(&self, since: Duration) -> Vec<Duration> {
        self.commits_of(since, self.is_witness)
    }

    fn commits_of(&self, since: Duration, is_wanted: fn(Caller) -> bool) -> Vec<Duration> {
        let operations = self.lock();
        let recent = &operations[operations.partition_point(|operation| operation.completed < since)..];
        let commits = recent.iter().filter(|operation| operation.is_acknowledged() && is_wanted(operation.caller));
        commits.map(|operation| operation.completed).collect()
    }

    /// Since when those clients have been failing to commit.
    pub(super) fn silent_since(&self) -> Duration {
        if self.is_paused() {
            return self.now();
        }
        let is_commit = |operation: &&Operation| operation.is_acknowledged() && (self.is_witness)(operation.caller);
        let last = self.lock().iter().rfind(is_commit).map(|commit| commit.completed);
        last.unwrap_or_default().max(self.pauses().last_ended)
    }

    /// The clients begin no call until [`Self::resume`].
    pub(super) fn pause(&self) {
        self.pauses().current_began = Some(self.now());
    }

    pub(super) fn resume(&self) {
        let completed = self.paused_for();
        *self.pauses() = Pauses { current_began: None, last_ended: self.now(), completed };
    }

    pub(super) fn is_paused(&self) -> bool {
        self.pauses().current_began.is_some()
    }

    /// The length of all pauses so far.
    pub(super) fn paused_for(&self) -> Duration {
        let pauses = self.pauses();
        pauses.completed + pauses.current_began.map_or(Duration::ZERO, |began| self.now() - began)
    }

    fn pauses(&self) -> MutexGuard<'_, Pauses> {
        self.pauses.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn counts(&self) -> Counts {
        Counts::of(&self.lock())
    }

    /// All operations so far, in order of invocation.
    pub(super) fn operations(&self) -> Vec<Operation> {
        let mut operations = self.lock().clone();
        operations.sort_by_key(|operation| operation.invoked);
        operations
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Operation>> {
        self.operations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn send(client: &dyn Client, call: Call) -> Result<Reply, CallError> {
    match call {
        Call::Write { key } => client.write(key).await.map(|()| Reply::Applied),
        Call::Delete { key } => client.delete(key).await.map(|()| Reply::Applied),
        Call::Read { key } => {
            let exists = client.read(key).await?;
            Ok(if exists { Reply::Present } else { Reply::Absent })
        }
        Call::ReadRegister { key } => client.read_register(key).await.map(Reply::Value),
        Call::CompareAndSet { key, expected, new } => match client.compare_and_set(key, expected, new).await? {
            CasResult::Applied => Ok(Reply::Applied),
            CasResult::Rejected(found) => Ok(Reply::Rejected(found)),
        },
        Call::Transfer { from, to, amount } => client.transfer(from, to, amount).await.map(|()| Reply::Applied),
        Call::ReadTotal => client.read_total().await.map(Reply::Total),
    }
}

/// The number of the clients' operations with each outcome.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Counts {
    ok: usize,
    failed: usize,
    unknown: usize,
}

impl Counts {
    pub(super) fn of(operations: &[Operation]) -> Self {
        let mut counts = Self::default();
        for operation in operations.iter().filter(|operation| operation.caller != Caller::ReadBack) {
            match operation.outcome {
                Outcome::Ok(_) => counts.ok += 1,
                Outcome::Fail(_) => counts.failed += 1,
                Outcome::Unknown(_) => counts.unknown += 1,
            }
        }
        counts
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ok, {} failed, {} unknown", self.ok, self.failed, self.unknown)
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Write { key } => write!(f, "write row {key}"),
            Self::Delete { key } => write!(f, "delete row {key}"),
            Self::Read { key } => write!(f, "read row {key}"),
            Self::ReadRegister { key } => write!(f, "read register {key}"),
            Self::CompareAndSet { key, expected, new } => {
                write!(f, "set register {key} from {} to {new}", value_text(expected))
            }
            Self::Transfer { from, to, amount } => write!(f, "transfer {amount} from account {from} to {to}"),
            Self::ReadTotal => f.write_str("read the total of the accounts"),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ok(Reply::Applied) => f.write_str("acknowledged"),
            Self::Ok(Reply::Present) => f.write_str("present"),
            Self::Ok(Reply::Absent) => f.write_str("absent"),
            Self::Ok(Reply::Value(value)) => f.write_str(&value_text(*value)),
            Self::Ok(Reply::Rejected(found)) => write!(f, "rejected, found {}", value_text(*found)),
            Self::Ok(Reply::Total(total)) => write!(f, "{total}"),
            Self::Fail(reason) => write!(f, "failed: {reason}"),
            Self::Unknown(reason) => write!(f, "unknown: {reason}"),
        }
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client(number) => write!(f, "client {number}"),
            Self::Service => f.write_str("Service client"),
            Self::Newcomer => f.write_str("new Service client"),
            Self::ReadBack => f.write_str("read-back"),
        }
    }
}

fn value_text(value: Option<u64>) -> String {
    match value {
        Some(value) => value.to_string(),
        None => "empty".to_owned(),
    }
}

/// Builds histories for tests. Times are in seconds.
#[cfg(test)]
pub(super) mod build {
    use super::*;

    pub(in crate::chaos) fn ended(from: u64, to: u64, call: Call, outcome: Outcome) -> Operation {
        Operation {
            invoked: Duration::from_secs(from),
            completed: Duration::from_secs(to),
            caller: Caller::Client(0),
            member: IpAddr::from([127, 64, 0, 1]),
            call,
            outcome,
        }
    }

    pub(in crate::chaos) fn ok(from: u64, to: u64, call: Call, reply: Reply) -> Operation {
        ended(from, to, call, Outcome::Ok(reply))
    }

    pub(in crate::chaos) fn unknown(from: u64, to: u64, call: Call) -> Operation {
        ended(from, to, call, Outcome::Unknown("timeout".to_owned()))
    }

    pub(in crate::chaos) fn read_back(call: Call, reply: Reply) -> Operation {
        Operation { caller: Caller::ReadBack, ..ok(1000, 1001, call, reply) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use async_trait::async_trait;

    struct Silent;

    #[async_trait]
    impl Client for Silent {
        async fn write(&self, _key: u64) -> Result<(), CallError> {
            std::future::pending().await
        }

        async fn delete(&self, _key: u64) -> Result<(), CallError> {
            Err(CallError::failed("not sent"))
        }

        async fn read(&self, _key: u64) -> Result<bool, CallError> {
            Ok(false)
        }
    }

    #[tokio::test]
    async fn batch_records_each_missing_row() {
        let history = History::new();
        let connection = Connection { member: IpAddr::from([127, 64, 0, 1]), client: Box::new(Silent) };
        history.read_many(&connection, &[1, 2]).await.unwrap();
        let outcomes: Vec<Outcome> = history.operations().into_iter().map(|operation| operation.outcome).collect();
        assert_eq!(outcomes, [Outcome::Ok(Reply::Absent), Outcome::Ok(Reply::Absent)]);
    }

    #[tokio::test]
    async fn timeout_is_recorded_as_unknown() {
        let history = History::new();
        let connection = Connection { member: IpAddr::from([127, 64, 0, 1]), client: Box::new(Silent) };
        for call in [Call::Write { key: 1 }, Call::Delete { key: 1 }, Call::Read { key: 1 }] {
            history.call(Caller::Client(0), &connection, call).await;
        }
        let lines = serde_json::to_value(history.operations()).unwrap();
        assert_eq!(lines[0]["call"], "write");
        assert_eq!([&lines[0]["outcome"], &lines[1]["outcome"], &lines[2]["outcome"]], ["unknown", "fail", "ok"]);
    }
}
