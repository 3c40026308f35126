//! Makes, drops and reads claims on the topology lock. `steps::database::topology_lock` says when one is held.
//!
//! A claim is a keyspace without tables or replicas, whose replication map names its datacenter. Unlike a lightweight
//! transaction it needs no table with replicas in every datacenter, and no repair.

use crate::datacenters::view::View;
use crate::rows::Keyspace;
use crate::wire::{Access, Connection, CqlError, access};
use crate::{Cassandra, cql};
use driver_core::AdminError;
use protocol::datacenter::{Claim, ClaimId, LockObstacle, LockReport};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use steps::database::topology_lock::{self, Node, Sight};

const CALL_TIMEOUT: Duration = Duration::from_secs(30);
const VERSION: &str = "SELECT CAST(schema_version AS text) FROM system.local WHERE key = 'local'";

/// The schema as this member read it just after its last claim.
#[derive(Default)]
pub(crate) struct LastClaim(Mutex<Option<Reading>>);

struct Reading {
    made: ClaimId,
    /// Absent if it changed while the claims were read.
    version: Option<String>,
    claims: Vec<Claim>,
}

impl LastClaim {
    fn get(&self) -> MutexGuard<'_, Option<Reading>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The claim that this keyspace is. One that has replicas may hold data, and is none.
pub(crate) fn claim_of(keyspace: &str, replication: &BTreeMap<String, String>) -> Option<Claim> {
    let id = ClaimId::of_keyspace(keyspace)?;
    let mut entries = replication.iter().filter(|(key, _)| *key != "class");
    let (Some((datacenter, factor)), None) = (entries.next(), entries.next()) else { return None };
    if factor.parse::<u32>() == Ok(0) { Some(Claim::new(id, datacenter)) } else { None }
}

/// The claims among these keyspaces, in order of ID.
pub(crate) fn claims(keyspaces: &[Keyspace]) -> Vec<Claim> {
    let mut claims: Vec<Claim> =
        keyspaces.iter().filter_map(|keyspace| claim_of(&keyspace.name, &keyspace.replication)).collect();
    claims.sort_by(|a, b| a.id.cmp(&b.id));
    claims
}

/// Cassandra removes the factor `0` from the map and then refuses the empty map. It keeps `00`, and reads that as zero.
fn creation(id: &ClaimId, datacenter: &str) -> String {
    format!(
        "CREATE KEYSPACE IF NOT EXISTS {} WITH replication = {{'class': 'NetworkTopologyStrategy', '{}': '00'}}",
        id.keyspace(),
        datacenter.replace('\'', "''")
    )
}

fn nodes(view: &View) -> Vec<Node<'_>> {
    view.nodes
        .iter()
        .map(|node| Node { datacenter: node.datacenter.as_deref(), schema: node.schema.as_deref() })
        .collect()
}

/// The lock according to these claims, of which none is taken to be held.
fn unproven(view: &View, claims: &[Claim]) -> LockReport {
    topology_lock::report(&Sight { own: &view.own, made: None, version: None, claims, nodes: &nodes(view) })
}

fn has_mixed_versions(view: &View) -> bool {
    let majors: BTreeSet<&str> =
        view.nodes.iter().filter_map(|node| node.version.as_deref()?.split('.').next()).collect();
    majors.len() > 1
}

async fn version(connection: &mut Connection) -> Result<Option<String>, CqlError> {
    Ok(cql::rows::<(Option<String>,)>(connection, VERSION).await?.pop().and_then(|(version,)| version))
}

async fn limited(call: &str, work: impl Future<Output = Result<(), CqlError>>) -> Result<(), AdminError> {
    match tokio::time::timeout(CALL_TIMEOUT, work).await {
        Ok(result) => result.map_err(|error| AdminError::Failed { call: call.to_owned(), source: Box::new(error) }),
        Err(_) => Err(AdminError::Unavailable(format!("cannot {call}: Cassandra did not answer in time").into())),
    }
}

impl Cassandra {
    /// The lock as of this view.
    pub(crate) fn lock_report(&self, view: &View) -> LockReport {
        let mut report = unproven(view, &claims(&view.keyspaces));
        if let Some(Reading { made, version, claims }) = self.datacenters.last_claim.get().as_ref() {
            let nodes = nodes(view);
            let sight = Sight { own: &view.own, made: Some(made), version: version.as_deref(), claims, nodes: &nodes };
            report.held = report.own.iter().eq([made]) && topology_lock::held(&sight);
        }
        if has_mixed_versions(view) {
            report.obstacle = Some(LockObstacle::MixedVersions);
        } else if access(&self.settings, true).credentials.is_some() && self.superuser().is_none() {
            report.obstacle = Some(LockObstacle::NoSuperuser);
        }
        report
    }

    /// Makes the claim unless another datacenter has one, and reads the schema version that proves it.
    pub(crate) async fn claim_topology(&self, id: &ClaimId, address: IpAddr) -> Result<(), AdminError> {
        let view = self.view().ok_or_else(|| AdminError::Unavailable("Cassandra does not answer".into()))?;
        let work = async {
            let mut connection = self.schema_session(address).await?;
            if unproven(&view, &claims(&cql::keyspaces(&mut connection).await?)).rival.is_some() {
                return Ok(());
            }
            let created = connection.run(&creation(id, &view.own)).await;
            if created.as_ref().is_err_and(|error| !matches!(error, CqlError::Server { .. })) {
                return created;
            }
            let before = version(&mut connection).await?;
            let claims = claims(&cql::keyspaces(&mut connection).await?);
            let after = version(&mut connection).await?;
            // Cassandra grants permissions on the keyspace after it has created it, which fails if too many replicas are down.
            if !claims.iter().any(|claim| claim.id == *id) {
                return created;
            }
            let version = if before == after { after } else { None };
            *self.datacenters.last_claim.get() = Some(Reading { made: id.clone(), version, claims });
            Ok::<(), CqlError>(())
        };
        limited("claim the topology lock", work).await
    }

    /// Drops the claim, if it is this datacenter's.
    pub(crate) async fn release_topology(&self, id: &ClaimId, address: IpAddr) -> Result<(), AdminError> {
        let work = async {
            let mut connection = self.schema_session(address).await?;
            let own = Claim::new(id.clone(), cql::data_center(&mut connection).await?);
            if claims(&cql::keyspaces(&mut connection).await?).contains(&own) {
                connection.run(&format!("DROP KEYSPACE IF EXISTS {}", id.keyspace())).await?;
            }
            Ok::<(), CqlError>(())
        };
        limited("release the topology lock", work).await
    }

    /// A session that may change the schema.
    pub(crate) async fn schema_session(&self, address: IpAddr) -> Result<Connection, CqlError> {
        let superuser = self.superuser().filter(|secret| secret.exists());
        let access = access(&self.settings, true);
        let credentials = superuser.as_deref().or(access.credentials);
        Connection::open(SocketAddr::new(address, self.settings.ports.native), Access { credentials, ..access }).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id() -> ClaimId {
        ClaimId::parse("ab_1").expect("valid")
    }

    fn read(keyspace: &str, entries: &[(&str, &str)]) -> Option<Claim> {
        let class = [("class", "org.apache.cassandra.locator.NetworkTopologyStrategy")];
        let replication = class.iter().chain(entries).map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        claim_of(keyspace, &replication.collect())
    }

    #[test]
    fn only_a_keyspace_without_replicas_is_a_claim() {
        assert_eq!(read("pilotmesh_lock_ab_1", &[("dc2", "00")]), Some(Claim::new(id(), "dc2")));
        assert_eq!(read("pilotmesh_lock_ab_1", &[("dc2", "3")]), None);
        assert_eq!(read("pilotmesh_lock_ab_1", &[("dc1", "00"), ("dc2", "3")]), None);
        assert_eq!(read("shop", &[("dc2", "00")]), None);
    }

    #[test]
    fn datacenter_name_stays_text() {
        assert_eq!(
            creation(&id(), "o'hare"),
            "CREATE KEYSPACE IF NOT EXISTS pilotmesh_lock_ab_1 WITH replication = {'class': 'NetworkTopologyStrategy', \
             'o''hare': '00'}"
        );
    }
}
