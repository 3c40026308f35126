//! Whether a new datacenter may join the ring that a seed shows. Pure.
//!
//! The first line of a refusal has the problem and the remedy. Statements follow on further lines.

use super::settings::Ring;
use super::view::View;
use crate::replication::{self, Replication, is_system};
use crate::{lock, rows::Keyspace};
use protocol::datacenter::Statement;

/// The settings of `cassandra.yaml` that all nodes must share, with their defaults.
pub(super) const SHARED: [(&str, &str); 6] = [
    ("partitioner", "Murmur3Partitioner"),
    ("authenticator", "AllowAllAuthenticator"),
    ("authorizer", "AllowAllAuthorizer"),
    ("role_manager", "CassandraRoleManager"),
    // Without these two, a role that the ring restricts could log in here from anywhere.
    ("network_authorizer", "AllowAllNetworkAuthorizer"),
    ("cidr_authorizer", "AllowAllCIDRAuthorizer"),
];

/// The snitches that take another node's datacenter from gossip.
const GOSSIPING_SNITCHES: [&str; 7] = [
    "GossipingPropertyFileSnitch",
    "AlibabaCloudSnitch",
    "AzureSnitch",
    "CloudstackSnitch",
    "Ec2MultiRegionSnitch",
    "Ec2Snitch",
    "GoogleCloudSnitch",
];

/// Why a datacenter may not join.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "the ring has no authorizer, but this cluster needs {ours}: enable it on the ring first. From then on, every role \
         that is not a superuser needs its permissions granted"
    )]
    NoAuthorizer { ours: String },
    #[error("the ring's {setting} is {theirs}, but this cluster's is {ours}: configure the same one on both sides")]
    Class { setting: String, ours: String, theirs: String },
    #[error(
        "the ring's endpoint_snitch is {theirs}, which may take this cluster's members for its own: change ALL its nodes to \
         GossipingPropertyFileSnitch first, keeping their datacenter and rack names"
    )]
    Snitch { theirs: String },
    #[error(
        "the ring's storage_compatibility_mode is {theirs}, but this cluster's is {ours}: set it to {theirs} in this cluster's \
         settings"
    )]
    StorageMode { ours: String, theirs: String },
    #[error("the ring's storage_port is {theirs}, but this cluster's is {ours}: both must use the same")]
    StoragePort { ours: u16, theirs: i32 },
    #[error("the seeds belong to the cluster `{theirs}`, not `{ours}`: correct ring.clusterName or ring.seeds")]
    ClusterName { ours: String, theirs: String },
    #[error(
        "the ring already has a datacenter `{datacenter}`: give this cluster another datacenter name. If its node {node} is left \
         from an earlier attempt whose volume is gone, remove that node first"
    )]
    DatacenterExists { datacenter: String, node: String },
    #[error("the ring has unlisted datacenters: add {} to ring.datacenters", .0.join(", "))]
    Unlisted(Vec<String>),
    #[error(
        "the ring runs Cassandra {theirs}, but this cluster has {ours}: join with the ring's major version, and upgrade \
         afterwards"
    )]
    Version { ours: String, theirs: String },
    #[error("change these keyspaces to NetworkTopologyStrategy first {}", listed(.0))]
    Strategy(Vec<Statement>),
    #[error("datacenter `{datacenter}` has no nodes: take it out of these keyspaces first {}", listed(.statements))]
    StaleReplicas { datacenter: String, statements: Vec<Statement> },
    #[error("node {node} is joining, leaving or moving: wait until it has finished")]
    Changing { node: String },
    #[error(
        "datacenter `{datacenter}` has claimed the topology lock: wait for its operation. If its pilots are gone, run \
         `DROP KEYSPACE {keyspace}`"
    )]
    Locked { datacenter: String, keyspace: String },
}

/// The first member of the new datacenter.
pub(super) struct Applicant<'a> {
    pub(super) ring: &'a Ring,
    pub(super) cluster_name: &'a str,
    pub(super) datacenter: &'a str,
    /// The version of Cassandra that it would run, if that is known.
    pub(super) version: Option<&'a str>,
}

/// Compares one of [`SHARED`]. A class may be written with or without its package.
pub(super) fn same_class(setting: &str, ours: &str, theirs: &str) -> Result<(), Refusal> {
    if without_package(ours) == without_package(theirs) {
        return Ok(());
    }
    if without_package(theirs) == "AllowAllAuthorizer" {
        return Err(Refusal::NoAuthorizer { ours: ours.to_owned() });
    }
    Err(Refusal::Class { setting: setting.to_owned(), ours: ours.to_owned(), theirs: theirs.to_owned() })
}

fn without_package(class: &str) -> &str {
    class.rsplit('.').next().unwrap_or(class)
}

/// With any other snitch, the ring would count the new, empty members as replicas of its own datacenter.
pub(super) fn check_snitch(theirs: &str) -> Result<(), Refusal> {
    if GOSSIPING_SNITCHES.contains(&without_package(theirs)) {
        return Ok(());
    }
    Err(Refusal::Snitch { theirs: theirs.to_owned() })
}

/// `CASSANDRA_4`, the default, has an older messaging version than the other modes. Neither schema nor SSTables cross that line.
pub(super) fn check_storage_mode(ours: Option<&str>, theirs: Option<&str>) -> Result<(), Refusal> {
    const OLD: &str = "CASSANDRA_4";
    let ours = ours.unwrap_or(OLD);
    let theirs = theirs.unwrap_or(OLD);
    if ours.eq_ignore_ascii_case(OLD) == theirs.eq_ignore_ascii_case(OLD) {
        return Ok(());
    }
    Err(Refusal::StorageMode { ours: ours.to_owned(), theirs: theirs.to_owned() })
}

/// Compares the storage ports, if the ring reports its own.
pub(super) fn check_storage_port(ours: u16, theirs: Option<i32>) -> Result<(), Refusal> {
    match theirs {
        Some(theirs) if theirs != i32::from(ours) => Err(Refusal::StoragePort { ours, theirs }),
        Some(_) | None => Ok(()),
    }
}

impl Applicant<'_> {
    pub(super) fn check_name(&self, view: &View) -> Result<(), Refusal> {
        if self.cluster_name == view.cluster_name {
            return Ok(());
        }
        Err(Refusal::ClusterName { ours: self.cluster_name.to_owned(), theirs: view.cluster_name.clone() })
    }

    /// Checks a view from which an interrupted attempt of this member was taken out.
    pub(super) fn check(&self, view: &View) -> Result<(), Refusal> {
        self.check_datacenters(view)?;
        self.check_version(view)?;
        check_keyspaces(view, self.datacenter)?;
        check_topology(view)
    }

    fn check_datacenters(&self, view: &View) -> Result<(), Refusal> {
        let own = self.datacenter;
        if let Some(node) = view.nodes.iter().find(|node| node.datacenter.as_deref() == Some(own)) {
            return Err(Refusal::DatacenterExists {
                datacenter: own.to_owned(),
                node: node.identity.as_str().to_owned(),
            });
        }
        let unlisted: Vec<String> = view.extents().into_keys().filter(|name| !self.ring.lists(name)).collect();
        if !unlisted.is_empty() {
            return Err(Refusal::Unlisted(unlisted));
        }
        Ok(())
    }

    /// Neither schema nor SSTables are transferred between major versions.
    fn check_version(&self, view: &View) -> Result<(), Refusal> {
        let Some(ours) = self.version else { return Ok(()) };
        let mut versions = view.nodes.iter().filter_map(|node| node.version.as_deref());
        match versions.find(|theirs| theirs.split('.').next() != ours.split('.').next()) {
            Some(theirs) => Err(Refusal::Version { ours: ours.to_owned(), theirs: theirs.to_owned() }),
            None => Ok(()),
        }
    }
}

fn check_keyspaces(view: &View, own: &str) -> Result<(), Refusal> {
    let extents = view.extents();
    let conversions: Vec<Statement> =
        view.keyspaces.iter().filter_map(|keyspace| replication::conversion(keyspace, &extents)).collect();
    if !conversions.is_empty() {
        return Err(Refusal::Strategy(conversions));
    }
    // Replicas without nodes make local quorums fail, and Cassandra refuses any `ALTER` that repeats an unknown datacenter.
    for keyspace in &view.keyspaces {
        let Replication::PerDatacenter(factors) = Replication::of(keyspace) else { continue };
        let is_stale = |name: &String| name == own || (is_system(&keyspace.name) && !extents.contains_key(name));
        if let Some(stale) = factors.into_keys().find(is_stale) {
            let mut statements = replication::removal(&view.keyspaces, &stale);
            statements.iter_mut().filter(|it| !it.text.is_empty()).for_each(|it| it.warning = None);
            return Err(Refusal::StaleReplicas { datacenter: stale, statements });
        }
    }
    Ok(())
}

/// The end of a refusal: the keyspaces, then their statements on further lines.
fn listed(statements: &[Statement]) -> String {
    let names: Vec<&str> = statements.iter().map(|statement| statement.keyspace.as_str()).collect();
    let mut lines = vec![format!("(`pilot doctor` prints the statements): {}", names.join(", "))];
    for statement in statements {
        lines.extend(statement.warning.iter().map(|warning| format!("-- {}: {warning}", statement.keyspace)));
        if !statement.text.is_empty() {
            lines.push(statement.text.clone());
        }
    }
    lines.join("\n")
}

fn check_topology(view: &View) -> Result<(), Refusal> {
    if let Some(node) = view.nodes.iter().find(|node| node.is_changing()) {
        return Err(Refusal::Changing { node: node.identity.as_str().to_owned() });
    }
    let claim_of = |keyspace: &Keyspace| lock::claim_of(&keyspace.name, &keyspace.replication);
    match view.keyspaces.iter().filter_map(claim_of).find(|claim| view.counts(&claim.datacenter).total() > 0) {
        Some(claim) => Err(Refusal::Locked { keyspace: claim.id.keyspace(), datacenter: claim.datacenter }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{keyspace, listing, simple, view};
    use super::*;
    use protocol::database::RingStatus;

    fn check(change: impl FnOnce(&mut View)) -> Result<(), Refusal> {
        let mut view = view(&["dc1", "dc1", "dc1"]);
        change(&mut view);
        let ring = listing(&["dc1", "dc2"]);
        let applicant = Applicant { ring: &ring, cluster_name: "Shop", datacenter: "dc2", version: Some("5.0.2") };
        applicant.check_name(&view)?;
        applicant.check(&view)
    }

    #[track_caller]
    fn assert_refused(change: impl FnOnce(&mut View), remedy: &str) {
        let refusal = check(change).unwrap_err().to_string();
        assert!(refusal.contains(remedy), "{refusal}");
    }

    #[test]
    fn healthy_ring_admits_a_new_datacenter() {
        assert_eq!(check(|view| view.keyspaces.push(keyspace("shop", &[("dc1", "3")]))), Ok(()));
    }

    #[test]
    fn each_refusal_names_its_remedy() {
        assert_refused(|view| view.cluster_name = "Other".into(), "correct ring.clusterName");
        assert_refused(|view| view.nodes[1].datacenter = Some("dc2".into()), "another datacenter name");
        assert_refused(|view| view.nodes[1].datacenter = Some("dc3".into()), "add dc3 to ring.datacenters");
        assert_refused(|view| view.nodes[1].version = Some("4.1.10".into()), "the ring's major version");
        assert_refused(|view| view.nodes[1].status = RingStatus::Leaving, "wait until it has finished");
        assert_refused(|view| view.nodes[1].moving = true, "wait until it has finished");
    }

    #[test]
    fn unfit_keyspaces_are_refused_with_their_statements() {
        let statement =
            "\nALTER KEYSPACE \"shop\" WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': '2'};";
        assert_refused(|view| view.keyspaces.push(simple("shop", 2)), statement);
        assert_refused(|view| view.keyspaces.push(keyspace("shop", &[("dc1", "2"), ("dc2", "3")])), statement);
    }

    #[test]
    fn ring_must_learn_datacenters_from_gossip() {
        assert_eq!(check_snitch("org.apache.cassandra.locator.GossipingPropertyFileSnitch"), Ok(()));
        assert_eq!(check_snitch("Ec2Snitch"), Ok(()));
        for snitch in ["SimpleSnitch", "PropertyFileSnitch", "RackInferringSnitch", "com.example.OwnSnitch"] {
            assert!(check_snitch(snitch).unwrap_err().to_string().contains(snitch));
        }
    }

    #[test]
    fn storage_modes_must_share_a_messaging_version() {
        assert_eq!(check_storage_mode(Some("CASSANDRA_4"), None), Ok(()));
        assert_eq!(check_storage_mode(Some("NONE"), Some("UPGRADING")), Ok(()));
        assert!(check_storage_mode(None, Some("NONE")).unwrap_err().to_string().contains("set it to NONE"));
        assert!(check_storage_mode(Some("NONE"), None).unwrap_err().to_string().contains("set it to CASSANDRA_4"));
    }

    #[test]
    fn restrictions_on_logins_must_also_apply_here() {
        for (setting, theirs) in
            [("network_authorizer", "CassandraNetworkAuthorizer"), ("cidr_authorizer", "CassandraCIDRAuthorizer")]
        {
            let (_, default) = SHARED.into_iter().find(|(name, _)| *name == setting).unwrap();
            assert!(same_class(setting, default, theirs).unwrap_err().to_string().contains(theirs));
        }
        let refusal = same_class("authorizer", "CassandraAuthorizer", "AllowAllAuthorizer").unwrap_err().to_string();
        assert!(refusal.contains("permissions granted"), "{refusal}");
    }

    #[test]
    fn classes_are_compared_without_their_package() {
        assert_eq!(same_class("authorizer", "CassandraAuthorizer", "a.b.CassandraAuthorizer"), Ok(()));
        assert!(same_class("authorizer", "CassandraAuthorizer", "AllowAllAuthorizer").is_err());
    }
}
