//! The vital signs that databases have in common, and how a driver's metrics give them.

use crate::{Figure, FigureKind};
use protocol::health::bottleneck::{Bottleneck, BottleneckCause};
use serde::{Deserialize, Serialize};

/// One measure of a member's load. Times are in seconds, and sizes in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Sign {
    /// Requests or transactions a second.
    Requests,
    /// Those of them that come from pilots and other members.
    OwnRequests,
    /// The mean duration of all.
    Latency,
    /// The 99th percentile of their duration.
    LatencyP99,
    /// The requests a second that only read, if they are not simply the rest.
    Reads,
    /// Those of them that come from pilots and other members.
    OwnReads,
    /// The requests a second that the member answers as a replica, whichever member has taken them.
    ReplicaRequests,
    /// The requests that run now, if the server counts the time of a request only at its end.
    Running,
    /// The percentage of requests that go to one shard, and that a new member would get no copy for.
    Hotspot,
    /// The requests a second that write.
    Writes,
    /// The mean duration of a read.
    ReadLatency,
    /// The mean duration of a write.
    WriteLatency,
    /// The mean duration of a flush of the server's log.
    LogSync,
    /// Open connections.
    Connections,
    /// Those that another member could take.
    SharedConnections,
    /// The number at which clients are refused.
    ConnectionLimit,
    /// Sessions that wait for a lock.
    LockWaits,
    /// The longest of those waits.
    LongestLockWait,
    /// The age of the oldest open transaction.
    OldestTransaction,
    /// The longest time for which a transaction that keeps old row versions has done nothing.
    IdleTransaction,
    /// The transactions whose old row versions cannot be removed yet.
    HeldVersions,
    /// The mean number of sessions that run, or wait for a core.
    WaitCpu,
    /// Those that read or write data files.
    WaitDisk,
    /// Those that read or write temporary files.
    WaitTemp,
    /// Those that wait for the server's log.
    WaitLog,
    /// Those that wait for a lock.
    WaitLocks,
    /// Those that wait for a latch, a thread or a ticket.
    WaitInternal,
    /// Those that wait for other members.
    WaitReplication,
    /// Those that wait for their client.
    WaitClient,
    /// Sessions whose statement has been running for long, as in a batch.
    LongRunning,
    /// Rows or documents read a second.
    RowsRead,
    /// Pages a second that were not in the server's cache.
    CacheMisses,
    /// The data that is written to temporary files in a second.
    TempBytes,
    /// Sorts and temporary tables a second that overflow to disk.
    Spills,
    /// The data that is written to the server's log in a second.
    LogBytes,
    /// Checkpoints or flushes a second that a full log or cache has forced.
    ForcedFlushes,
    /// Deadlocks, lock timeouts and write conflicts a second.
    Conflicts,
    /// Connections that are opened in a second.
    NewConnections,
    /// Requests in the server's queues.
    Queued,
    /// Rejected requests a second.
    Rejections,
    /// How far a replica is behind.
    Lag,
    /// The same in log entries.
    LagEntries,
    /// The log that a replication slot without a consumer keeps.
    UnreadLog,
    /// Files with writes that other members have missed.
    HintFiles,
    /// The 99th percentile of the tombstones that a read scans.
    Tombstones,
    /// The used heap.
    Heap,
    /// The largest heap.
    HeapLimit,
    /// The cores that the container uses.
    Cpu,
    /// Those of its threads that work for no client.
    OwnCpu,
    /// Those whose work another member could take.
    SharedCpu,
    /// The cores that it has requested.
    CpuRequest,
    /// The cores that it may use.
    CpuLimit,
    /// The share of scheduling periods in which it was throttled.
    Throttled,
    /// The container's memory that the kernel cannot reclaim.
    Memory,
    /// Its limit.
    MemoryLimit,
    /// The used part of the volume.
    Disk,
    /// The size of the volume.
    DiskLimit,
    /// One that only one family has, by its name in JSON. See [`DeclaredLimit`].
    #[serde(untagged, skip_deserializing)]
    Declared(#[serde(skip_deserializing)] &'static str),
}

/// A limit that only one family's clusters have. The status page draws it, and the pilots report when it is nearly reached.
#[derive(Debug)]
pub struct DeclaredLimit {
    /// The title of its chart.
    pub title: &'static str,
    /// How much the cluster uses.
    pub used: Sign,
    /// How much it may use.
    pub limit: Sign,
    /// The cause of the bottleneck that `check` finds.
    pub cause: BottleneckCause,
    /// Judges the newest values of both signs.
    pub check: fn(used: f32, limit: f32) -> Option<Bottleneck>,
    /// What the user can do about that bottleneck.
    pub remedy: &'static str,
}

/// How a sign follows from the named figures. Their parts are added up, except by `Highest`, `Parts` and `PartRate`.
#[derive(Debug, Clone, Copy)]
pub enum Source {
    /// The sum of gauges.
    Sum(&'static [&'static str]),
    /// The highest part of a gauge.
    Highest(&'static str),
    /// The sum of these parts of a gauge.
    Parts(&'static str, &'static [&'static str]),
    /// The growth of counters in a second.
    Rate(&'static [&'static str]),
    /// The growth of one part of a counter in a second.
    PartRate(&'static str, &'static str),
    /// The growth of the first counter, divided by that of the others.
    Ratio(&'static str, &'static [&'static str]),
}

/// The signs that a driver can measure.
pub type Sources = &'static [(Sign, Source)];

/// A gauge with one value. The unit follows from its name.
pub fn gauge(name: &'static str, help: &'static str, value: f64) -> Figure {
    let unit = ["seconds", "bytes"].into_iter().find(|unit| name.ends_with(unit)).unwrap_or_default();
    Figure { name, unit, kind: FigureKind::Gauge, help, label: "", parts: vec![("", value)] }
}

/// The same as a counter.
pub fn counter(name: &'static str, help: &'static str, value: f64) -> Figure {
    Figure { kind: FigureKind::Counter, ..gauge(name, help, value) }
}
