//! One client connection to one node: it asks what this node knows, and goes to no other.

use crate::cql::{keyspaces, keyspaces_with_counters, rows};
use crate::datacenters::view::{Label, Labels};
use crate::leftovers;
use crate::leftovers::Tokens;
use crate::rows::{Gossip, Local, Peer, Rows, Stream};
use crate::wire::{Access, Connection, CqlError};
use scylla_cql::deserialize::row::DeserializeRow;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::time::Instant;

const LOCAL: &str = "SELECT CAST(host_id AS text), bootstrapped, release_version, CAST(schema_version AS text), \
     data_center, rack FROM system.local WHERE key = 'local'";
const PEERS: &str =
    "SELECT peer, CAST(host_id AS text), CAST(schema_version AS text), data_center, rack FROM system.peers_v2";
const OWN_TOKENS: &str = "SELECT tokens FROM system.local WHERE key = 'local'";
const PEERS_TOKENS: &str = "SELECT peer, tokens FROM system.peers_v2";
const GOSSIP: &str = "SELECT address, generation, heartbeat, host_id, status_with_port, status, \"schema\", load, \
     dc, rack, release_version FROM system_views.gossip_info";
const CLUSTER_NAME: &str = "SELECT cluster_name FROM system.local WHERE key = 'local'";
const TABLES: &str = "SELECT keyspace_name, gc_grace_seconds FROM system_schema.tables";
const STREAMS: &str = "SELECT status, bytes_received, bytes_sent, bytes_to_receive, bytes_to_send \
     FROM system_views.streaming";
/// Between two looks at the settings of all tables, of which there may be many.
const TABLES_EVERY: Duration = Duration::from_secs(60);
/// A table that keeps tombstones for less than a day has none that matter, or its users live with deleted rows that come back: a member
/// is restarted, or its node repaired, in less.
const LEAST_KEPT: u64 = 86_400;
/// Keyspaces of which each node has its own.
const EACH_ITS_OWN: [&str; 2] = ["system", "system_schema"];

/// An open connection to one node.
pub(super) struct Node {
    connection: Connection,
    /// For how long tombstones are kept, and when that was asked.
    tombstones_kept: Option<(Instant, Option<u64>)>,
    leftovers: Leftovers,
    labels: Labels,
    /// The schema version at which the keyspaces' counters and durability were read.
    counters_read_at: Option<String>,
}

/// Which peers were found to be left over, and from what. They stay for good, and each member may have hundreds of tokens: these are
/// read again only when something has changed.
#[derive(Default)]
struct Leftovers {
    peers: Vec<Peer>,
    unmentioned: BTreeSet<IpAddr>,
    found: BTreeSet<IpAddr>,
}

impl Node {
    /// Connects to the node at this address.
    pub(super) async fn open(address: SocketAddr, access: Access<'_>) -> Result<Self, CqlError> {
        Ok(Self::over(Connection::open(address, access).await?))
    }

    /// The node at the other end of this connection.
    pub(super) fn over(connection: Connection) -> Self {
        Self {
            connection,
            tombstones_kept: None,
            leftovers: Leftovers::default(),
            labels: Labels::default(),
            counters_read_at: None,
        }
    }

    pub(super) fn connection(&mut self) -> &mut Connection {
        &mut self.connection
    }

    /// What the last [`Self::look`] read beside its rows.
    pub(super) fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Everything one look needs.
    pub(super) async fn look(&mut self) -> Result<Rows, CqlError> {
        if self.labels.cluster_name.is_empty() {
            let (name,) = self.rows::<(String,)>(CLUSTER_NAME).await?.pop().unwrap_or_default();
            self.labels.cluster_name = name;
        }
        let (local, peers) = self.members().await?;
        if local.schema.is_none() || local.schema != self.counters_read_at {
            self.labels.with_counters = keyspaces_with_counters(&mut self.connection).await?;
            self.labels.tolerance = crate::durability::read(&mut self.connection).await?;
            self.counters_read_at.clone_from(&local.schema);
        }
        let gossip = self.gossip().await?;
        Ok(Rows {
            local,
            peers: self.without_leftovers(peers, &gossip).await?,
            gossip,
            keyspaces: keyspaces(&mut self.connection).await?,
            streams: self.streams().await?,
            tombstones_kept: self.tombstones_kept().await?,
        })
    }

    /// Itself, and the others as it knows them, or has known them last.
    pub(super) async fn members(&mut self) -> Result<(Local, Vec<Peer>), CqlError> {
        Ok((self.local().await?, self.peers().await?))
    }

    async fn local(&mut self) -> Result<Local, CqlError> {
        type Row = (Option<String>, Option<String>, Option<String>, Option<String>, Option<String>, Option<String>);
        let rows = self.rows::<Row>(LOCAL).await?;
        Ok(rows
            .into_iter()
            .next()
            .map(|(host_id, bootstrapped, version, schema, data_center, rack)| Local {
                host_id,
                bootstrapped,
                version,
                schema,
                data_center,
                rack,
            })
            .unwrap_or_default())
    }

    async fn peers(&mut self) -> Result<Vec<Peer>, CqlError> {
        type Row = (IpAddr, Option<String>, Option<String>, Option<String>, Option<String>);
        let rows = self.rows::<Row>(PEERS).await?;
        let peer = |(address, host_id, schema, data_center, rack)| Peer { address, host_id, schema, data_center, rack };
        Ok(rows.into_iter().map(peer).collect())
    }

    async fn without_leftovers(&mut self, mut peers: Vec<Peer>, gossip: &[Gossip]) -> Result<Vec<Peer>, CqlError> {
        let unmentioned = leftovers::unmentioned(&peers, gossip);
        if unmentioned.is_empty() {
            self.leftovers = Leftovers::default();
        } else if self.leftovers.peers != peers || self.leftovers.unmentioned != unmentioned {
            // A set without tokens is null, and is read as an empty one.
            let (own,) = self.rows::<(Tokens,)>(OWN_TOKENS).await?.pop().unwrap_or_default();
            let found = leftovers::among(&unmentioned, &own, &self.rows(PEERS_TOKENS).await?);
            self.leftovers = Leftovers { peers: peers.clone(), unmentioned, found };
        }
        peers.retain(|peer| !self.leftovers.found.contains(&peer.address));
        Ok(peers)
    }

    async fn gossip(&mut self) -> Result<Vec<Gossip>, CqlError> {
        type Row = (
            IpAddr,
            Option<i32>,
            Option<i32>,
            Option<String>,
            Option<String>,
            Option<String>,
            Option<String>,
            Option<String>,
            Option<String>,
            Option<String>,
            Option<String>,
        );
        let rows = self.rows::<Row>(GOSSIP).await?;
        let labels = &mut self.labels.nodes;
        labels.clear();
        Ok(rows
            .into_iter()
            .map(
                |(
                    address,
                    generation,
                    heartbeat,
                    host_id,
                    with_port,
                    status,
                    schema,
                    load,
                    datacenter,
                    rack,
                    version,
                )| {
                    labels.insert(address, Label { datacenter, rack, version });
                    Gossip {
                        address,
                        generation: generation.unwrap_or_default(),
                        heartbeat: heartbeat.unwrap_or_default(),
                        host_id,
                        // The older `status` stays empty for most members.
                        status: with_port.or(status),
                        schema,
                        load,
                    }
                },
            )
            .collect())
    }

    async fn tombstones_kept(&mut self) -> Result<Option<u64>, CqlError> {
        if let Some((at, kept)) = self.tombstones_kept
            && at.elapsed() < TABLES_EVERY
        {
            return Ok(kept);
        }
        let kept = least_kept(self.rows(TABLES).await?);
        self.tombstones_kept = Some((Instant::now(), kept));
        Ok(kept)
    }

    async fn streams(&mut self) -> Result<Vec<Stream>, CqlError> {
        type Row = (Option<String>, Option<i64>, Option<i64>, Option<i64>, Option<i64>);
        let rows = self.rows::<Row>(STREAMS).await?;
        let sum = |a: Option<i64>, b: Option<i64>| a.unwrap_or(0).saturating_add(b.unwrap_or(0));
        Ok(rows
            .into_iter()
            .map(|(status, received, sent, to_receive, to_send)| Stream {
                status,
                done: sum(received, sent),
                total: sum(to_receive, to_send),
            })
            .collect())
    }

    async fn rows<R>(&mut self, statement: &str) -> Result<Vec<R>, CqlError>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        rows(&mut self.connection, statement).await
    }
}

/// The shortest time that matters for which one of these tables keeps tombstones, in seconds, by keyspace.
fn least_kept(tables: Vec<(String, Option<i32>)>) -> Option<u64> {
    let shared = tables.into_iter().filter(|(keyspace, _)| !EACH_ITS_OWN.contains(&keyspace.as_str()));
    let seconds = shared.filter_map(|(_, seconds)| u64::try_from(seconds?).ok());
    seconds.filter(|seconds| *seconds >= LEAST_KEPT).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_shared_tables_count_that_keep_tombstones_for_a_day_and_more() {
        let of = |keyspace: &str, seconds: &[i32]| -> Vec<_> {
            seconds.iter().map(|seconds| (keyspace.to_owned(), Some(*seconds))).collect()
        };
        assert_eq!(least_kept(of("orders", &[0, 3_600, 864_000, 7_776_000])), Some(864_000));
        assert_eq!(least_kept(of("orders", &[0, -1, 86_399])), None);
        assert_eq!(least_kept(of("system_schema", &[604_800])), None, "each node has its own");
    }
}
