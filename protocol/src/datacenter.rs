//! A cluster that is one datacenter of a larger ring: what its members see of the others, and the topology lock.
//!
//! [`DatacenterReport`] travels by gossip, and its size does not depend on the number of nodes or keyspaces. [`RingDetails`] has
//! the lists, and each pilot serves its own. Build all of these from `default()` or `new`.

use derive_more::Display;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most other datacenters that a cluster can list, and that a report describes.
pub const MOST_DATACENTERS: usize = 8;

/// One member's view of the ring beyond its own datacenter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DatacenterReport {
    /// This member's datacenter.
    pub own: String,
    /// The other datacenters that are listed or have nodes, in order of name. A listed one without nodes has zero counts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<OtherDatacenter>,
    /// The number of further datacenters, for which `others` has no room.
    #[serde(skip_serializing_if = "is_zero")]
    pub omitted: u32,
    /// A digest of the host IDs of the other datacenters' nodes.
    pub digest: String,
    /// Whether all reachable nodes of all datacenters have the same schema. Absent if that is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_agreed: Option<bool>,
    /// The topology lock. Absent if it could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lock: Option<LockReport>,
    /// The keyspaces that concern this datacenter. Absent if they could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keyspaces: Option<KeyspaceSummary>,
    /// What the user must fix, in brief. A member that does not serve reports it too, and then nothing else.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<RingProblem>,
}

impl DatacenterReport {
    /// The other datacenter of this name.
    pub fn other(&self, name: &str) -> Option<&OtherDatacenter> {
        self.others.iter().find(|other| other.name == name)
    }

    /// The other datacenters that have nodes.
    pub fn present(&self) -> impl Iterator<Item = &OtherDatacenter> {
        self.others.iter().filter(|other| other.nodes.total() > 0)
    }

    /// Whether the ring has a node outside this datacenter, listed or not.
    pub fn has_others(&self) -> bool {
        self.omitted > 0 || self.present().next().is_some()
    }
}

/// Something that keeps a member from taking its place in the ring.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RingProblem {
    /// What it concerns.
    pub kind: RingProblemKind,
    /// The problem and its remedy. Further lines are statements to run.
    pub message: String,
}

impl RingProblem {
    /// The longest message in gossip, in bytes.
    const BRIEF: usize = 200;

    /// A problem of this kind.
    pub fn new(kind: RingProblemKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    /// The same with the start of the message's first line, for gossip.
    #[must_use]
    pub fn brief(&self) -> Self {
        let line = self.message.lines().next().unwrap_or_default();
        let kept = line.char_indices().take_while(|(at, character)| at + character.len_utf8() <= Self::BRIEF);
        let mut message: String = kept.map(|(_, character)| character).collect();
        if message.len() < line.len() {
            message.push_str("...");
        }
        Self { kind: self.kind, message }
    }
}

/// What a [`RingProblem`] concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RingProblemKind {
    /// The first member does not start, because the ring of `ring.seeds` is not fit to be joined.
    JoinRefused,
    /// The database's own keyspaces cannot be replicated to this datacenter.
    SystemKeyspaces,
    /// `ring.clusterName` is not the name that the cluster has.
    ClusterName,
    /// `ring.seeds` is set, but the running cluster has no other datacenter.
    SeedsIgnored,
    /// A problem that a newer pilot reports.
    #[serde(other)]
    Unknown,
}

/// Another datacenter of the ring.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct OtherDatacenter {
    /// Its name.
    pub name: String,
    /// True if `ring.datacenters` lists it.
    pub listed: bool,
    /// Its nodes.
    pub nodes: NodeCounts,
}

impl OtherDatacenter {
    /// A datacenter with these nodes.
    pub fn new(name: impl Into<String>, listed: bool, nodes: NodeCounts) -> Self {
        Self { name: name.into(), listed, nodes }
    }
}

/// The nodes of one datacenter, without those that have left. Each is either up or down, and may also be in one other count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeCounts {
    /// Nodes that are up.
    pub up: u32,
    /// Nodes that are down, or not yet known to be up.
    pub down: u32,
    /// Nodes that bootstrap, or replace another.
    pub joining: u32,
    /// Nodes that are being decommissioned or removed.
    pub leaving: u32,
    /// Nodes that move their tokens.
    pub moving: u32,
}

impl NodeCounts {
    /// Nodes of which none changes the topology.
    pub fn new(up: u32, down: u32) -> Self {
        Self { up, down, ..Self::default() }
    }

    /// All nodes.
    pub fn total(&self) -> u32 {
        self.up.saturating_add(self.down)
    }

    /// The nodes that join, leave or move.
    pub fn changing(&self) -> u32 {
        self.joining.saturating_add(self.leaving).saturating_add(self.moving)
    }

    /// Whether there are nodes, and at most half of them are up.
    pub fn is_unreachable(&self) -> bool {
        self.down > 0 && self.up <= self.down
    }
}

/// Sets of user keyspaces, by what they mean for this datacenter.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KeyspaceSummary {
    /// Those that have no replicas here, and are not excluded.
    pub missing: KeyspaceSet,
    /// Those that have replicas here, and that this member has yet to rebuild.
    pub unbuilt: KeyspaceSet,
    /// The datacenters that have no replicas of one in `unbuilt`. Bit N stands for entry N of [`DatacenterReport::others`].
    #[serde(skip_serializing_if = "is_zero")]
    pub partial_sources: u32,
    /// Those that have replicas here.
    pub dependent: KeyspaceSet,
    /// How many in `dependent` may have no copy in another datacenter.
    #[serde(skip_serializing_if = "is_zero")]
    pub only_here: u32,
    /// A digest of the replication that those in `dependent` have in other datacenters. Empty if they have none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub placement: String,
}

/// A set of keyspaces, in a fixed size.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KeyspaceSet {
    /// Their number.
    pub count: u32,
    /// A digest of their names. Empty if there are none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
}

impl KeyspaceSet {
    /// The set of these names, in any order.
    pub fn of<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let names: Vec<&str> = names.into_iter().collect();
        if names.is_empty() {
            return Self::default();
        }
        Self { count: u32::try_from(names.len()).unwrap_or(u32::MAX), digest: digest(names) }
    }
}

/// Sixteen hexadecimal digits that stand for these texts, in any order. It is FNV-1a, and must stay the same in every release.
pub fn digest<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let mut texts: Vec<&str> = texts.into_iter().collect();
    texts.sort_unstable();
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for byte in texts.into_iter().flat_map(|text| text.bytes().chain([0])) {
        hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    }
    format!("{hash:016x}")
}

/// The name of one claim on the topology lock: 1 to 32 lower-case letters, digits or `_`. It is never used twice.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Display)]
#[serde(try_from = "String")]
pub struct ClaimId(String);

impl ClaimId {
    /// What the name of a claim's keyspace starts with.
    pub const KEYSPACE_PREFIX: &'static str = "pilotmesh_lock_";

    /// The ID of the claim with this number among those of one cluster. `origin` must distinguish that cluster from all others.
    pub fn new(origin: &str, number: u64) -> Self {
        Self(format!("{}_{number:x}", &digest([origin])[..15]))
    }

    /// The ID with this text, if it is valid.
    pub fn parse(text: &str) -> Option<Self> {
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
        if !(1..=32).contains(&text.len()) || !text.bytes().all(is_allowed) {
            return None;
        }
        Some(Self(text.to_owned()))
    }

    /// The claim that a keyspace of this name stands for, if it stands for one.
    pub fn of_keyspace(keyspace: &str) -> Option<Self> {
        Self::parse(keyspace.strip_prefix(Self::KEYSPACE_PREFIX)?)
    }

    /// The name of its keyspace, which needs no quotes.
    pub fn keyspace(&self) -> String {
        format!("{}{}", Self::KEYSPACE_PREFIX, self.0)
    }
}

impl TryFrom<String> for ClaimId {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text).ok_or_else(|| format!("`{text}` is not 1 to 32 lower-case letters, digits or `_`"))
    }
}

/// Whether a keyspace is a claim on the topology lock. It has no data, and everything but the lock ignores it.
pub fn is_lock_keyspace(keyspace: &str) -> bool {
    ClaimId::of_keyspace(keyspace).is_some()
}

/// A claim on the topology lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TopologyClaim")]
pub struct Claim {
    /// Its name.
    pub id: ClaimId,
    /// The datacenter that made it.
    pub datacenter: String,
}

impl Claim {
    /// This datacenter's claim.
    pub fn new(id: ClaimId, datacenter: impl Into<String>) -> Self {
        Self { id, datacenter: datacenter.into() }
    }
}

/// The topology lock, as one member sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct LockReport {
    /// The first two claims of this datacenter. More than one means that some are left over.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub own: Vec<ClaimId>,
    /// True if no other datacenter can hold the lock until the claims in `own` are released.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub held: bool,
    /// Of the claims of other datacenters that have nodes, the one whose datacenter has the lowest name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rival: Option<Claim>,
    /// Why this member cannot make a claim.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<LockObstacle>,
}

/// Why a member cannot claim the topology lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LockObstacle {
    /// The ring runs several major versions, between which schema changes do not travel.
    MixedVersions,
    /// The database requires a login, and the pilot has none that may create a keyspace.
    NoSuperuser,
    /// An obstacle that a newer pilot reports.
    #[serde(other)]
    Unknown,
}

/// The topology lock in the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct LockRecord {
    /// The number of claims that were ever recorded.
    pub claims: u64,
    /// The current claim, recorded before it is made. Any other claim of this datacenter is left over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim: Option<ClaimId>,
    /// True once a member has seen that claim held.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub held: bool,
    /// The number of the next operation when the claim was recorded. A claim serves one operation.
    pub operation: u64,
    /// When a claim was last recorded or released, in seconds since 1970. It never decides who holds the lock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub changed_at: Option<u64>,
}

/// One member's full view of the ring. It does not travel by gossip.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct RingDetails {
    /// The database's cluster name, which a joining datacenter must use.
    pub cluster_name: String,
    /// This member's datacenter.
    pub datacenter: String,
    /// The nodes of this datacenter.
    pub nodes: NodeCounts,
    /// The other datacenters that are listed or have nodes, in order of name.
    pub others: Vec<OtherDatacenter>,
    /// Whether all reachable nodes of all datacenters have the same schema. Null if that is unknown.
    pub schema_agreed: Option<bool>,
    /// The replicated keyspaces, in order of name and without the lock's. Null if they could not be read.
    pub keyspaces: Option<Vec<KeyspaceDetails>>,
    /// The statements that give this datacenter its replicas of the keyspaces that lack them.
    pub missing: Vec<Statement>,
    /// By datacenter, the statements that take it out of the keyspaces, in the order in which to run them.
    pub removal: BTreeMap<String, Vec<Statement>>,
    /// The claims on the topology lock.
    pub claims: Vec<Claim>,
    /// What the user must fix. If the database does not answer, the other fields are empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<RingProblem>,
}

/// A keyspace and its replication.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KeyspaceDetails {
    /// Its name.
    pub name: String,
    /// True if it is the database's own.
    pub system: bool,
    /// True if `ring.excludedKeyspaces` lists it.
    pub excluded: bool,
    /// The replication factor in each datacenter that has replicas. Empty if its strategy ignores datacenters.
    pub replicas: BTreeMap<String, u32>,
    /// The replication factor, if its strategy ignores datacenters. Any datacenter may then have replicas.
    pub simple_factor: Option<u32>,
    /// True if it has replicas here that this member has yet to rebuild.
    pub unbuilt: bool,
}

impl KeyspaceDetails {
    /// Its replication factor in this datacenter, unless it has no replica there. An unknown strategy counts as one replica.
    pub fn factor_in(&self, datacenter: &str) -> Option<u32> {
        if self.replicas.is_empty() {
            return Some(self.simple_factor.unwrap_or(1)).filter(|factor| *factor > 0);
        }
        self.replicas.get(datacenter).copied()
    }
}

/// A statement for the user to run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(rename = "KeyspaceStatement")]
pub struct Statement {
    /// The keyspace that it changes.
    pub keyspace: String,
    /// The statement, with its semicolon. Empty if no statement can do it, which `warning` explains.
    pub text: String,
    /// What to know before running it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

impl Statement {
    /// A statement without a warning.
    pub fn new(keyspace: impl Into<String>, text: impl Into<String>) -> Self {
        Self { keyspace: keyspace.into(), text: text.into(), warning: None }
    }
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_ignores_order_but_not_boundaries() {
        assert_eq!(digest([]), "cbf29ce484222325");
        assert_eq!(digest(["a", "bc"]), digest(["bc", "a"]));
        assert_ne!(digest(["a", "bc"]), digest(["ab", "c"]));
    }

    #[test]
    fn longest_claim_is_a_valid_keyspace_name_and_reads_back() {
        let id = ClaimId::new("cluster", u64::MAX);
        assert!(id.keyspace().len() <= 48);
        assert_eq!(ClaimId::of_keyspace(&id.keyspace()), Some(id));
    }

    #[test]
    fn claim_cannot_carry_a_statement() {
        assert_eq!(ClaimId::parse("a; DROP KEYSPACE shop"), None);
        assert!(serde_json::from_str::<ClaimId>(r#""a b""#).is_err());
        assert!(!is_lock_keyspace("pilotmesh_lock_"));
    }

    #[test]
    fn datacenter_is_unreachable_without_a_majority() {
        assert!(!NodeCounts::new(0, 0).is_unreachable());
        assert!(!NodeCounts::new(2, 1).is_unreachable());
        assert!(NodeCounts::new(1, 1).is_unreachable());
    }
}
