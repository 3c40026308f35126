//! What a driver sees of its own database process and, through it, of the others.

use crate::factors::Factors;
use crate::id::{DatabaseIdentity, OperationId};
use crate::maintenance::{MaintenanceFacts, Tables};
use crate::search::SearchReport;
use crate::shared::Shared;
use crate::traffic::Traffic;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A member's lifecycle phase, as seen by its own pilot. Membership changes are confirmed by the other members, never
/// by this phase alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DatabasePhase {
    /// The phase is not known yet.
    Unknown,
    /// The database is waiting for permission to start.
    Held,
    /// The database is running, but is neither serving nor known to be bootstrapping.
    Starting,
    /// The member is bootstrapping: it streams its token ranges from the others.
    Joining,
    /// The member is serving.
    Serving,
    /// The member is decommissioning.
    Leaving,
    /// The member is decommissioned. The process may still run, but must not start on this data again.
    Left,
    /// The database accepts no more writes and is about to stop.
    Draining,
    /// The process is running but does not respond.
    Unresponsive,
    /// The process is not running and is about to be started again.
    Restarting,
    /// The process has crashed repeatedly (`restart.crashLoop`) and is restarted with a back-off.
    CrashLooping,
    /// The process was stopped on purpose.
    Stopped,
    /// The bootstrap failed. The process is running, owns no data and does not continue by itself.
    JoinFailed,
}

impl DatabasePhase {
    /// Whether no process runs, and none is started before somebody says so.
    pub fn is_down(self) -> bool {
        match self {
            Self::Held | Self::Stopped => true,
            Self::Unknown
            | Self::Starting
            | Self::Joining
            | Self::Serving
            | Self::Leaving
            | Self::Left
            | Self::Draining
            | Self::Unresponsive
            | Self::Restarting
            | Self::CrashLooping
            | Self::JoinFailed => false,
        }
    }

    /// Whether who says this knows that no process runs at this moment, and not only does not know of one.
    pub fn runs_nothing(self) -> bool {
        self.is_down() || matches!(self, Self::Restarting | Self::CrashLooping)
    }
}

/// The status of a ring member, as one database sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RingStatus {
    /// The member is bootstrapping and owns no data yet.
    Joining,
    /// A full member.
    Normal,
    /// The member is decommissioning.
    Leaving,
    /// The member has left the ring.
    Left,
    /// The member announced a shutdown and is expected back.
    Shutdown,
    /// The database reported a status that the driver does not know. It counts as neither healthy nor gone.
    Unknown,
}

impl RingStatus {
    /// Whether it owns a part, or did when it was seen last, and has not left.
    pub fn is_of_a_member(self) -> bool {
        match self {
            Self::Normal | Self::Leaving | Self::Shutdown => true,
            Self::Joining | Self::Left | Self::Unknown => false,
        }
    }
}

/// One member of the ring, as one database sees it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct RingMember {
    /// The member's host ID.
    pub identity: DatabaseIdentity,
    /// The member's status.
    pub status: RingStatus,
    /// Whether the member is up, judged by its heartbeat. Null if that is not known yet.
    pub up: Option<bool>,
}

impl RingMember {
    /// A ring as its readers take it: in order of identity, as they look identities up.
    pub fn in_order(mut ring: Vec<Self>) -> Shared<[Self]> {
        ring.sort_by(|a, b| a.identity.cmp(&b.identity));
        ring.into()
    }
}

/// The progress of data streaming.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Progress {
    /// Bytes streamed so far.
    pub done: u64,
    /// Total bytes to stream, as currently known.
    pub total: u64,
}

/// The usage of the data volume's file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Disk {
    /// Bytes in use.
    pub used: u64,
    /// The capacity in bytes.
    pub total: u64,
}

/// One look at the database process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseState {
    /// Where its life stands.
    pub phase: DatabasePhase,
    /// Its identity, once it has one.
    pub identity: Option<DatabaseIdentity>,
    /// The version that runs.
    pub version: Option<String>,
    /// The ring as it sees it, itself included, in order of identity; `None` where it cannot be asked.
    pub ring: Option<Shared<[RingMember]>>,
    /// Whether all members it sees have the same schema; `None` where it cannot be asked.
    pub schema_agreed: Option<bool>,
    /// The highest replication factor of any keyspace: with fewer members, data loses a replica. `None` is unknown, not zero.
    pub replication: Option<u32>,
    /// Whether its settings make clients log in. The pilot fills this in. `None` if the driver does not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requires_login: Option<bool>,
    /// All that its users keep is there once only, whatever the database has of its own: no other member has any of what this one has.
    /// False also where that is not known.
    pub unreplicated: bool,
    /// Whether all data that is served now stays served while this member is away. `None` where the database has no word for it:
    /// its ring and its replication say what can be spared.
    pub dispensable: Option<bool>,
    /// For how many seconds the mark of a deletion is kept, in the table that keeps it for the shortest time. A member that was away
    /// for longer brings deleted rows back. `None` where that is not known, or there is no such danger.
    pub tombstones_kept: Option<u64>,
    /// Data it moves now, if any.
    pub streaming: Option<Progress>,
    /// Bytes of data it holds.
    pub load: Option<u64>,
    /// Its file system.
    pub disk: Option<Disk>,
    /// The member's request rate and latency. Absent until they have been measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<Traffic>,
    /// What only OpenSearch and Elasticsearch report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search: Option<Box<SearchReport>>,
    /// What maintenance depends on, if the database has such jobs.
    #[serde(skip)]
    pub maintenance: Option<(MaintenanceFacts, Tables)>,
    /// The replication factor of each keyspace, if the member serves and the database has such factors.
    #[serde(skip)]
    pub factors: Option<Factors>,
}

impl DatabaseState {
    /// Only a phase, nothing else known.
    pub fn bare(phase: DatabasePhase) -> Self {
        Self {
            phase,
            identity: None,
            version: None,
            ring: None,
            schema_agreed: None,
            replication: None,
            requires_login: None,
            unreplicated: false,
            traffic: None,
            dispensable: None,
            tombstones_kept: None,
            streaming: None,
            load: None,
            disk: None,
            search: None,
            maintenance: None,
            factors: None,
        }
    }
}

/// The versions of a database and of its data. A field is null if it is unknown or does not apply.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Versions {
    /// The version that is running, or that the next start would run.
    pub program: Option<String>,
    /// The version that last ran on this data.
    pub last: Option<String>,
    /// The oldest version that can read the data on disk. A newer version may keep writing an older format for a while.
    pub readable_from: Option<String>,
}

/// What a volume holds before the database is started on it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VolumeState {
    /// The volume holds no database files.
    Empty,
    /// The volume holds the data of this host ID.
    Holds(DatabaseIdentity),
    /// The volume holds data of an unknown host ID. It is never overwritten or used to initialize a cluster.
    HoldsUnknown,
    /// The volume could not be inspected.
    Unreadable,
    /// The volume holds data written during this operation, before the database reported a host ID. Only reports carry
    /// this value: the volume itself does not record the operation.
    Begun(OperationId),
}
