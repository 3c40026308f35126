//! The ring by datacenter, as one node sees it, and what is reported of it. Pure.

use super::settings::Ring;
use crate::facts::{self, Seen};
use crate::replication::{self, Extent, Replication, is_system};
use crate::rows::{Keyspace, Rows};
use protocol::database::{RingMember, RingStatus};
use protocol::datacenter::{
    DatacenterReport, KeyspaceDetails, KeyspaceSet, KeyspaceSummary, MOST_DATACENTERS, NodeCounts, OtherDatacenter,
    RingDetails, Statement, digest,
};
use protocol::id::DatabaseIdentity;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// What a probe reads beside [`Rows`].
#[derive(Debug, Clone, Default)]
pub(crate) struct Labels {
    pub(crate) cluster_name: String,
    /// By the address in gossip.
    pub(crate) nodes: BTreeMap<IpAddr, Label>,
    /// The keyspaces that have a counter table.
    pub(crate) with_counters: BTreeSet<String>,
    /// Whether the keyspaces' writes are durable.
    pub(crate) tolerance: protocol::tolerance::Tolerance,
}

/// What a node gossips about its place and its version.
#[derive(Debug, Clone, Default)]
pub(crate) struct Label {
    pub(crate) datacenter: Option<String>,
    pub(crate) rack: Option<String>,
    pub(crate) version: Option<String>,
}

/// A node of any datacenter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) identity: DatabaseIdentity,
    pub(crate) address: Option<IpAddr>,
    pub(crate) datacenter: Option<String>,
    pub(crate) rack: Option<String>,
    pub(crate) status: RingStatus,
    /// It moves its tokens. Its status is `Normal` meanwhile.
    pub(crate) moving: bool,
    pub(crate) up: Option<bool>,
    pub(crate) schema: Option<String>,
    pub(crate) version: Option<String>,
}

impl Node {
    /// A node that has not gossiped its datacenter yet counts as local, so that operations wait for it.
    pub(crate) fn is_local(&self, own: &str) -> bool {
        self.datacenter.as_deref().is_none_or(|datacenter| datacenter == own)
    }

    /// Whether it joins, leaves or moves.
    pub(super) fn is_changing(&self) -> bool {
        self.moving || matches!(self.status, RingStatus::Joining | RingStatus::Leaving)
    }
}

/// One probe's view of all datacenters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) cluster_name: String,
    /// The datacenter of the node that was probed.
    pub(crate) own: String,
    /// In order of host ID, without those that have left.
    pub(crate) nodes: Vec<Node>,
    /// All keyspaces, also those of the topology lock.
    pub(crate) keyspaces: Vec<Keyspace>,
    /// The names of those that have a counter table.
    pub(crate) with_counters: BTreeSet<String>,
    /// The schema version of the node that was probed.
    pub(crate) schema: Option<String>,
}

/// The members of the ring with what gossip, or else the peers table, says about them.
fn nodes(rows: &Rows, labels: &Labels, ring: &[RingMember]) -> Vec<Node> {
    let host_at: BTreeMap<IpAddr, &str> =
        rows.peers.iter().filter_map(|peer| Some((peer.address, peer.host_id.as_deref()?))).collect();
    let peers: BTreeMap<&str, _> =
        rows.peers.iter().filter_map(|peer| Some((peer.host_id.as_deref()?, peer))).collect();
    let mut by_age: Vec<_> = rows.gossip.iter().collect();
    by_age.sort_by_key(|row| (row.generation, row.heartbeat));
    let mut latest = BTreeMap::new();
    for row in by_age {
        if let Some(host) = row.host_id.as_deref().or_else(|| host_at.get(&row.address).copied()) {
            latest.insert(host, row);
        }
    }
    let mut nodes = Vec::new();
    for member in ring {
        let peer = peers.get(member.identity.as_str()).copied();
        let row = latest.get(member.identity.as_str()).copied();
        let label = row.and_then(|row| labels.nodes.get(&row.address)).cloned().unwrap_or_default();
        // A node that replaces another at the same address hibernates while it streams.
        let hibernates = row.and_then(|row| row.status.as_deref()).is_some_and(|text| text.starts_with("hibernate"));
        nodes.push(Node {
            identity: member.identity.clone(),
            address: row.map(|row| row.address).or(peer.map(|peer| peer.address)),
            datacenter: label.datacenter.or_else(|| peer?.data_center.clone()),
            rack: label.rack.or_else(|| peer?.rack.clone()),
            status: if hibernates { RingStatus::Joining } else { member.status },
            moving: row.and_then(|row| row.status.as_deref()).is_some_and(|status| status.starts_with("MOVING")),
            up: member.up,
            schema: row.and_then(|row| row.schema.clone()),
            version: label.version,
        });
    }
    nodes
}

impl View {
    /// Builds the view from the whole ring, and narrows `seen` to this datacenter and the nodes of unlisted ones.
    pub(crate) fn split(rows: &Rows, labels: &Labels, ring: Option<&Ring>, seen: &mut Seen) -> Self {
        let own = rows.local.data_center.clone().unwrap_or_default();
        let mut nodes = nodes(rows, labels, &seen.ring);
        let is_listed = |node: &Node| ring.zip(node.datacenter.as_deref()).is_some_and(|(ring, name)| ring.lists(name));
        let hidden: BTreeSet<DatabaseIdentity> = nodes
            .iter()
            .filter(|node| !node.is_local(&own) && (node.status == RingStatus::Left || is_listed(node)))
            .map(|node| node.identity.clone())
            .collect();
        nodes.retain(|node| node.status != RingStatus::Left);
        let view = Self {
            cluster_name: labels.cluster_name.clone(),
            own,
            nodes,
            keyspaces: rows.keyspaces.clone(),
            with_counters: labels.with_counters.clone(),
            schema: rows.local.schema.clone(),
        };
        seen.ring.retain(|member| !hidden.contains(&member.identity));
        if ring.is_some() || view.has_others() {
            seen.schema_agreed = facts::schema_agreed(rows, &seen.ring);
            seen.replication = view.highest_local_factor();
        }
        view
    }

    fn highest_local_factor(&self) -> Option<u32> {
        let factors: Option<Vec<u32>> =
            self.keyspaces.iter().map(|keyspace| Replication::of(keyspace).factor_in(&self.own)).collect();
        // A datacenter that has just joined has no replicas, and still needs one member.
        Some(factors?.into_iter().max()?.max(1))
    }

    /// The nodes of other datacenters, listed or not.
    pub(crate) fn foreign(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| !node.is_local(&self.own))
    }

    /// The nodes of this datacenter.
    pub(crate) fn local(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.is_local(&self.own))
    }

    /// Whether the ring has a node in another datacenter, listed or not.
    pub(crate) fn has_others(&self) -> bool {
        self.foreign().next().is_some()
    }

    /// Counts the nodes of one datacenter.
    pub(crate) fn counts(&self, datacenter: &str) -> NodeCounts {
        let mut counts = NodeCounts::default();
        for node in self.nodes.iter().filter(|node| node.datacenter.as_deref() == Some(datacenter)) {
            counts.up += u32::from(node.up == Some(true));
            counts.down += u32::from(node.up != Some(true));
            counts.joining += u32::from(node.status == RingStatus::Joining);
            counts.leaving += u32::from(node.status == RingStatus::Leaving);
            counts.moving += u32::from(node.moving);
        }
        counts
    }

    /// The datacenters that have nodes, this one included.
    pub(super) fn extents(&self) -> BTreeMap<String, Extent> {
        let mut racks: BTreeMap<&str, BTreeSet<Option<&str>>> = BTreeMap::new();
        for node in &self.nodes {
            if let Some(datacenter) = &node.datacenter {
                racks.entry(datacenter.as_str()).or_default().insert(node.rack.as_deref());
            }
        }
        let mut extents = BTreeMap::new();
        for (name, racks) in racks {
            extents.insert(name.to_owned(), Extent { nodes: self.counts(name).total(), racks: racks.len() });
        }
        extents
    }

    fn others(&self, ring: &Ring) -> Vec<OtherDatacenter> {
        let mut names: BTreeSet<&str> = self.foreign().filter_map(|node| node.datacenter.as_deref()).collect();
        names.extend(ring.datacenters.iter().map(String::as_str));
        names.remove(self.own.as_str());
        names.into_iter().map(|name| OtherDatacenter::new(name, ring.lists(name), self.counts(name))).collect()
    }

    /// Whether the reachable nodes of all datacenters have the schema of this one.
    pub(super) fn schema_agreed(&self) -> Option<bool> {
        let own = self.schema.as_deref()?;
        let mut reachable = self.nodes.iter().filter(|node| node.up != Some(false));
        Some(reachable.all(|node| node.schema.as_deref().is_none_or(|schema| schema == own)))
    }

    /// The statements for the user keyspaces that are not excluded and lack replicas of their own in this datacenter.
    fn missing(&self, ring: &Ring) -> Vec<Statement> {
        if !self.has_others() {
            return Vec::new();
        }
        let extents = self.extents();
        let nodes = self.counts(&self.own).total();
        let mut missing = Vec::new();
        for keyspace in &self.keyspaces {
            // A restore stages its data in one datacenter only.
            let is_staging = keyspace.name.starts_with(protocol::coverage::STAGING_PREFIX);
            if !is_system(&keyspace.name) && !is_staging && !ring.excluded_keyspaces.contains(&keyspace.name) {
                missing.extend(replication::extension(keyspace, &self.own, nodes));
                missing.extend(replication::conversion(keyspace, &extents));
            }
        }
        missing.sort_by(|a, b| a.keyspace.cmp(&b.keyspace));
        missing
    }

    /// The report for gossip. Its size does not depend on the number of nodes or keyspaces.
    pub(crate) fn report(&self, ring: &Ring) -> DatacenterReport {
        let mut others = self.others(ring);
        let omitted = others.len().saturating_sub(MOST_DATACENTERS);
        // Guards depend on the datacenters that have nodes, so these are kept first.
        others.sort_by_key(|other| other.nodes.total() == 0);
        others.truncate(MOST_DATACENTERS);
        others.sort_by(|a, b| a.name.cmp(&b.name));
        let depends = |keyspace: &&Keyspace| {
            !is_system(&keyspace.name) && Replication::of(keyspace).factor_in(&self.own) != Some(0)
        };
        let mut keyspaces = KeyspaceSummary::default();
        keyspaces.missing = KeyspaceSet::of(self.missing(ring).iter().map(|statement| statement.keyspace.as_str()));
        keyspaces.dependent = KeyspaceSet::of(self.keyspaces.iter().filter(depends).map(|it| it.name.as_str()));
        self.add_other_copies(&mut keyspaces, self.keyspaces.iter().filter(depends));
        let mut report = DatacenterReport::default();
        report.own.clone_from(&self.own);
        report.others = others;
        report.omitted = u32::try_from(omitted).unwrap_or(u32::MAX);
        report.digest = digest(self.foreign().map(|node| node.identity.as_str()));
        report.schema_agreed = self.schema_agreed();
        report.keyspaces = Some(keyspaces);
        report
    }

    /// Notes where else these keyspaces have replicas. An entry of a datacenter without nodes holds no data.
    fn add_other_copies<'a>(&self, summary: &mut KeyspaceSummary, dependent: impl Iterator<Item = &'a Keyspace>) {
        let with_nodes: BTreeSet<&str> = self.foreign().filter_map(|node| node.datacenter.as_deref()).collect();
        let mut entries = Vec::new();
        for keyspace in dependent {
            let mut factors = match Replication::of(keyspace) {
                Replication::PerDatacenter(factors) => factors,
                Replication::Local | Replication::Simple(_) | Replication::Unknown => BTreeMap::new(),
            };
            factors.remove(&self.own);
            summary.only_here += u32::from(!factors.keys().any(|name| with_nodes.contains(name.as_str())));
            entries.extend(factors.iter().map(|(name, factor)| format!("{} {name} {factor}", keyspace.name)));
        }
        if !entries.is_empty() {
            summary.placement = digest(entries.iter().map(String::as_str));
        }
    }

    /// The full view, with keyspaces and statements.
    pub(crate) fn details(&self, ring: &Ring) -> RingDetails {
        let mut keyspaces: Vec<_> = self.keyspaces.iter().filter_map(|keyspace| describe(keyspace, ring)).collect();
        keyspaces.sort_by(|a, b| a.name.cmp(&b.name));
        let mut details = RingDetails::default();
        details.cluster_name.clone_from(&self.cluster_name);
        details.datacenter.clone_from(&self.own);
        details.nodes = self.counts(&self.own);
        details.others = self.others(ring);
        details.schema_agreed = self.schema_agreed();
        details.missing = self.missing(ring);
        // A datacenter that has left can still be named in keyspaces.
        let mut names: BTreeSet<String> = keyspaces.iter().flat_map(|it| it.replicas.keys().cloned()).collect();
        names.extend(details.others.iter().map(|other| other.name.clone()));
        names.insert(self.own.clone());
        if names.len() > 1 {
            for name in names {
                let statements = crate::removal::statements(self, &name);
                details.removal.insert(name, statements);
            }
        }
        details.keyspaces = Some(keyspaces);
        details
    }
}

fn describe(keyspace: &Keyspace, ring: &Ring) -> Option<KeyspaceDetails> {
    let mut details = KeyspaceDetails::default();
    match Replication::of(keyspace) {
        Replication::Local => return None,
        Replication::Simple(replicas) => details.simple_factor = Some(replicas),
        Replication::PerDatacenter(factors) => details.replicas = factors,
        Replication::Unknown => {}
    }
    details.name.clone_from(&keyspace.name);
    details.system = is_system(&keyspace.name);
    details.excluded = ring.excluded_keyspaces.contains(&keyspace.name);
    Some(details)
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{keyspace, listing, simple, view};
    use super::*;
    use crate::facts::{Heartbeats, see};
    use crate::rows::{Gossip, Local};
    use std::time::Duration;

    /// Probes `n0` in a ring of nodes with these datacenters and statuses. Only `dc2` has its schema.
    fn probe(nodes: &[(Option<&str>, &str)], ring: Option<&Ring>) -> (View, Seen) {
        let text = |text: &str| Some(text.to_owned());
        let local = Local { host_id: text("n0"), data_center: text("dc2"), schema: text("dc2"), ..Local::default() };
        let keyspaces = vec![keyspace("shop", &[("dc1", "5"), ("dc2", "2")])];
        let mut rows = Rows { local, keyspaces, ..Rows::default() };
        let mut labels = Labels::default();
        for (number, (datacenter, status)) in (0_u32..).zip(nodes) {
            let address = IpAddr::from(number.to_be_bytes());
            let datacenter = datacenter.map(str::to_owned);
            rows.gossip.push(Gossip {
                address,
                generation: 1,
                heartbeat: 1,
                host_id: Some(format!("n{number}")),
                status: Some((*status).to_owned()),
                schema: datacenter.clone(),
                load: None,
            });
            labels.nodes.insert(address, Label { datacenter, ..Label::default() });
        }
        let mut seen = see(&rows, Duration::ZERO, &mut Heartbeats::default());
        (View::split(&rows, &labels, ring, &mut seen), seen)
    }

    #[test]
    fn listed_datacenter_is_left_out_and_factors_are_local() {
        let nodes = [(Some("dc2"), "NORMAL"), (Some("dc1"), "MOVING,7"), (Some("dc1"), "LEFT,7")];
        let ring = listing(&["dc1", "dc2"]);
        let (view, seen) = probe(&nodes, Some(&ring));
        assert_eq!((seen.ring.len(), seen.replication, seen.schema_agreed), (1, Some(2), Some(true)));
        let report = view.report(&ring);
        assert_eq!((report.others.len(), report.schema_agreed), (1, Some(false)));
        assert_eq!((report.others[0].nodes.total(), report.others[0].nodes.moving), (1, 1));
    }

    #[test]
    fn report_grows_only_by_digits_from_3_to_300_foreign_nodes() {
        let ring = listing(&["dc1"]);
        let [few, many] = [3, 300].map(|foreign| {
            let mut nodes = vec![(Some("dc2"), "NORMAL"); 3];
            nodes.resize(3 + foreign, (Some("dc1"), "NORMAL"));
            let (view, seen) = probe(&nodes, Some(&ring));
            let report = view.report(&ring);
            assert_eq!(usize::try_from(report.others[0].nodes.total()), Ok(foreign));
            assert_eq!(seen.ring.len(), 3);
            serde_json::to_string(&report).unwrap().len()
        });
        assert_eq!(many, few + 2);
        assert!(many < protocol::keys::LONGEST_VALUE, "{many}");
    }

    #[test]
    fn replacement_at_the_same_address_counts_as_joining() {
        let nodes = [(Some("dc2"), "NORMAL"), (Some("dc1"), "hibernate,true"), (Some("dc1"), "shutdown,true")];
        assert_eq!(probe(&nodes, Some(&listing(&["dc1"]))).0.counts("dc1").joining, 1);
    }

    #[test]
    fn unlisted_and_unplaced_nodes_stay_in_the_ring() {
        let nodes = [(Some("dc2"), "NORMAL"), (Some("dc3"), "NORMAL"), (None, "BOOT")];
        let (view, seen) = probe(&nodes, Some(&listing(&["dc1"])));
        assert_eq!((seen.ring.len(), view.foreign().count()), (3, 1));
    }

    #[test]
    fn single_datacenter_without_a_section_is_unchanged() {
        let (view, seen) = probe(&[(Some("dc2"), "NORMAL"), (Some("dc2"), "LEFT,7")], None);
        assert_eq!((seen.ring.len(), seen.replication, view.has_others()), (2, Some(5), false));
    }

    #[test]
    fn missing_keyspaces_leave_out_excluded_and_system_ones() {
        let mut view = view(&["dc2", "dc1"]);
        view.keyspaces.extend(["shop", "logs"].map(|name| keyspace(name, &[("dc1", "1")])));
        view.keyspaces.push(simple("old", 1));
        view.keyspaces.push(keyspace("pilotmesh_restore_1", &[("dc1", "1")]));
        let ring = Ring { excluded_keyspaces: vec!["logs".to_owned()], ..listing(&["dc1"]) };
        let missing: Vec<String> = view.details(&ring).missing.into_iter().map(|it| it.keyspace).collect();
        assert_eq!(missing, ["old", "shop"]);
        let summary = view.report(&ring).keyspaces.unwrap();
        assert_eq!((summary.missing.count, summary.dependent.count), (2, 1));
    }

    #[test]
    fn only_replicas_on_foreign_nodes_are_another_copy() {
        let summary = |shop: Keyspace| {
            let view = View { keyspaces: vec![shop], ..view(&["dc2", "dc1"]) };
            view.report(&listing(&["dc1"])).keyspaces.unwrap()
        };
        let with = |other, factor| summary(keyspace("shop", &[("dc2", "1"), (other, factor)]));
        let found = [with("dc1", "1"), with("dc1", "0"), with("misspelt", "1"), summary(simple("shop", 3))];
        assert_eq!(found.map(|summary| summary.only_here), [0, 1, 1, 1]);
        assert_ne!(with("dc1", "1").placement, with("dc1", "3").placement);
    }
}
