//! A *regroup* starts the replication group of a database that cannot start one by itself.
//!
//! Starting a group twice would give two primaries, so every start is a new *generation*:
//!
//! 1. The coordinator records the generation.
//! 2. Each member promises to join no earlier one, stops replicating and reports its [`Holdings`].
//! 3. The coordinator records the member that holds everything.
//! 4. That member starts the group, at most once. The others join it by themselves.
//!
//! A regroup is recorded beside the open operation, which continues after it.

use crate::id::{DatabaseIdentity, PilotName};
use crate::view::View;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// One start of a replication group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub struct Group {
    /// Counts the starts, from 1.
    pub generation: u32,
    /// Identifies the history of the data, in 48 bits. It changes with a formation, an adoption, a restore or an approved loss.
    pub lineage: u64,
}

/// A member's place in the replication group. Start from `default()`, which claims nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct GroupReport {
    /// Whether it is in a group.
    pub standing: Standing,
    /// The member joins and starts no group of an earlier generation. It is 0 before the first promise.
    pub promised: u32,
    /// The last group that the member has joined or started with its present data, or has tried to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last: Option<Group>,
    /// What the member holds. Present from the end of its preparation until it joins or starts a group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holdings: Option<Holdings>,
    /// Why the preparation for the promised generation, or the start of its group, has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// Whether the end of what it had received cannot be read.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub torn_log: bool,
    /// Who has departed from the lineage of `last`. Present while the member is in no group.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub departures: Option<Departures>,
}

impl GroupReport {
    /// The group with a majority that the member is in.
    pub fn active(&self) -> Option<Group> {
        if self.standing == Standing::Active { self.last } else { None }
    }

    /// What the member holds, if it is prepared for this generation.
    pub fn holdings_for(&self, generation: u32) -> Option<&Holdings> {
        self.holdings.as_ref().filter(|holdings| holdings.generation == generation && self.promised == generation)
    }
}

/// The members whose last entry into the group was followed by their departure, as one member's transactions prove.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Departures {
    /// The number of transactions that the reporting member had.
    pub size: u64,
    /// The tokens of those members. Leaving one out is always safe.
    pub members: Vec<u64>,
}

/// Whether a member is in a group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "GroupStanding")]
pub enum Standing {
    /// It is in its last group, and reaches a majority of that.
    Active,
    /// It is in no group, and is not joining one.
    Outside,
    /// It serves without a group, because its data does not allow one.
    Standalone,
    /// It is starting, joining or leaving a group, or waits for a majority to return.
    #[default]
    #[serde(other)]
    Changing,
}

/// The transactions of a member that has stopped replicating, and has applied all that it had received.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Holdings {
    /// The generation for which the member was prepared.
    pub generation: u32,
    /// Identifies the set of transactions, in at most 16 hexadecimal digits.
    pub digest: String,
    /// The number of transactions.
    pub size: u64,
    /// The digests of the peers' sets that this one contains.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub contains: BTreeSet<String>,
    /// The digests of the peers' sets that this one does not contain.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lacks: BTreeSet<String>,
}

impl Holdings {
    /// Holdings that have not been compared with any others.
    pub fn new(generation: u32, digest: impl Into<String>, size: u64) -> Self {
        Self { generation, digest: digest.into(), size, contains: BTreeSet::new(), lacks: BTreeSet::new() }
    }

    /// Whether these contain all of `other`. `None` if they have not been compared.
    pub fn covers(&self, other: &Self) -> Option<bool> {
        if self.digest == other.digest || self.contains.contains(&other.digest) {
            return Some(true);
        }
        if self.size <= other.size || self.lacks.contains(&other.digest) {
            return Some(false);
        }
        None
    }
}

/// Another pod of the cluster, as gossip last showed it. Its pilot may be down while its database runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The pod's name.
    pub name: PilotName,
    /// The address of its database.
    pub address: IpAddr,
    /// The ID of its database, once that is known.
    pub identity: Option<DatabaseIdentity>,
}

impl Peer {
    /// The pod with this name, address and ID.
    pub fn new(name: PilotName, address: IpAddr, identity: Option<DatabaseIdentity>) -> Self {
        Self { name, address, identity }
    }

    /// All peers that have reported, in order of name.
    pub fn all_in(view: &View) -> Vec<Self> {
        let mut peers = Vec::new();
        for (name, peer) in &view.peers {
            if let Some(report) = &peer.report {
                peers.push(Self::new(name.clone(), report.about.database, report.database.identity.clone()));
            }
        }
        peers
    }
}

/// The field `regroup` of the cluster state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RegroupRecord {
    /// The highest generation that was begun.
    pub generation: u32,
    /// The regroup for that generation, until the group runs or its start is in doubt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open: Option<Regroup>,
    /// True if data has been given up since a group last ran, so that the next one has a new lineage.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub gave_up_data: bool,
    /// The members that were found to have transactions that the group lacks. No group is started from them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub diverged: BTreeSet<DatabaseIdentity>,
    /// The lineage of the last group that may have started. A coordinator of 0.4.0 drops it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lineage: Option<u64>,
}

/// An open regroup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Regroup {
    /// The members that it does not wait for, as approved.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub without: BTreeSet<PilotName>,
    /// The member that starts the group, once it is chosen. It never changes within a generation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first: Option<FirstMember>,
}

/// The member that starts a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstMember {
    /// Its pod.
    pub name: PilotName,
    /// The digest of the holdings for which it was chosen.
    pub digest: String,
    /// The group's lineage.
    pub lineage: u64,
}

impl FirstMember {
    /// The member in this pod, with these holdings, for a group of this lineage.
    pub fn new(name: PilotName, digest: String, lineage: u64) -> Self {
        Self { name, digest, lineage }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn larger_holdings_cover_others_only_after_a_comparison() {
        let small = Holdings::new(1, "aa", 5);
        let mut large = Holdings::new(1, "bb", 9);
        assert_eq!(large.covers(&small), None);
        assert_eq!(small.covers(&large), Some(false));
        assert_eq!(small.covers(&Holdings::new(1, "cc", 5)), Some(false));
        assert_eq!(small.covers(&small), Some(true));
        large.contains.insert("aa".to_owned());
        assert_eq!(large.covers(&small), Some(true));
    }

    #[test]
    fn unknown_standing_is_neither_in_a_group_nor_outside() {
        let report: GroupReport = serde_json::from_str(r#"{"standing":"fenced","later":1}"#).expect("valid");
        assert_eq!(report.standing, Standing::Changing);
    }
}
