//! What each member measures for rules. The parser, the pilots and the manual's table all use this list.

/// Whether a measure follows the clients' requests. More members can spread only those that do.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Nature {
    Load,
    State,
}

macro_rules! measures {
    ($($variant:ident $name:literal $nature:ident $meaning:literal,)*) => {
        /// Something that each member measures.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Measure {
            $(#[doc = $meaning] $variant,)*
        }

        impl Measure {
            /// All measures, in the order of the reference.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Its name in rules.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            pub(crate) fn meaning(self) -> &'static str {
                match self {
                    $(Self::$variant => $meaning,)*
                }
            }

            fn nature(self) -> Nature {
                match self {
                    $(Self::$variant => Nature::$nature,)*
                }
            }
        }
    };
}

measures! {
    CpuPercent "cpu.usedPercent" Load "The CPU of the database's container, as a percentage of its request. It can exceed 100.",
    CpuCores "cpu.cores" Load "The same in cores.",
    SharedCpu "cpu.sharedPercent" Load "The part of `cpu.usedPercent` that [another member could take](autoscaling.md#what-a-target-counts).",
    CpuThrottled "cpu.throttledPercent" Load "The share of scheduling periods in which the container reached its CPU limit.",
    MemoryPercent "memory.usedPercent" State "The container's memory without the page cache, as a percentage of its limit.",
    MemoryGib "memory.usedGiB" State "The same in GiB.",
    HeapPercent "heap.usedPercent" Load "How full the JVM's heap is.",
    Connections "connections.open" Load "Open connections, including those of the pilots.",
    ConnectionsPercent "connections.usedPercent" Load "The same as a percentage of the server's limit.",
    SharedConnections "connections.shared" Load "The connections that another member could take.",
    Requests "requests.perSecond" Load "The clients' transactions, statements or operations.",
    Hotspot "requests.hotspotPercent" State "The share of them that goes to one part of the data, and that a new member would get no copy for.",
    RequestLatency "requests.latencyMillis" Load "Their mean duration, or the 99th percentile if the server has no mean. 0 without requests.",
    Queued "requests.queued" Load "Requests in the server's queues.",
    Rejections "requests.rejectedPerSecond" Load "Requests that full queues or circuit breakers reject.",
    Reads "reads.perSecond" Load "The requests that only read.",
    Writes "writes.perSecond" Load "The requests that write. In a database with a primary, only the primary counts them.",
    ReadLatency "reads.latencyMillis" Load "As `requests.latencyMillis`, for reads.",
    WriteLatency "writes.latencyMillis" Load "The same for writes.",
    Tombstones "reads.tombstones" State "The 99th percentile of the tombstones that a read scans, in the worst table.",
    LockWaits "locks.waiting" Load "Sessions that wait for a lock.",
    LongestLockWait "locks.longestWaitSeconds" Load "The longest of those waits.",
    OldestTransaction "transactions.oldestSeconds" State "The age of the oldest open transaction.",
    LagBehind "lag.behind" State "How far a member is behind the primary, in the database's own unit. Unknown without a primary.",
    LagMillis "lag.millis" State "The same in milliseconds.",
    LogSync "log.syncMillis" State "The mean duration of a flush of the server's log.",
    UnreadLog "log.unreadGiB" State "The log that a replication slot without a consumer keeps.",
    HintFiles "hints.files" State "Files with writes that other members have missed.",
    DiskPercent "disk.usedPercent" State "How full the data volume is, from 0 to 100.",
    DiskFree "disk.freeGiB" State "The free space on the data volume.",
    HoursUntilFull "disk.hoursUntilFull" State "The time until the volume is full, if it has grown steadily for at least 90 seconds since the last operation, backup or restore. Otherwise 8760, a year.",
    DataSize "data.sizeGiB" State "The size of the data, as the server reports it.",
    Shards "data.shards" State "Shard copies.",
}

/// The value of [`Measure::HoursUntilFull`] for a volume that does not fill.
pub const NOT_FILLING_HOURS: f64 = 8760.0;

/// The measures that include load which no other member could take, each with the rest.
const SHARED_PARTS: [(Measure, Measure); 2] =
    [(Measure::CpuPercent, Measure::SharedCpu), (Measure::Connections, Measure::SharedConnections)];

impl Measure {
    /// Those that every database has, because they come from its container and its volume, or every server counts them.
    pub(crate) const COMMON: &[Self] = &[
        Self::CpuPercent,
        Self::CpuCores,
        Self::SharedCpu,
        Self::CpuThrottled,
        Self::MemoryPercent,
        Self::MemoryGib,
        Self::Requests,
        Self::Reads,
        Self::Writes,
        Self::DiskPercent,
        Self::DiskFree,
        Self::HoursUntilFull,
        Self::DataSize,
    ];

    /// The measure with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|measure| measure.name() == name)
    }

    /// The part of it that another member could take.
    pub(super) fn shared_part(self) -> Self {
        SHARED_PARTS.iter().find(|(whole, _)| *whole == self).map_or(self, |(_, part)| *part)
    }

    /// The measure whose shared part it is.
    pub(super) fn whole(self) -> Option<Self> {
        SHARED_PARTS.iter().find(|(_, part)| *part == self).map(|(whole, _)| *whole)
    }

    pub(crate) fn is_load(self) -> bool {
        self.nature() == Nature::Load
    }

    pub(super) fn is_about_disk(self) -> bool {
        self.name().starts_with("disk.")
    }
}
