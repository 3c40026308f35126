//! An administrator's CQL session in one datacenter.

use super::wait::retry;
use super::{Login, Outcome, ensure};
use crate::database::cassandra::client::{create_table, local_session};
use scylla::client::session::Session;
use scylla::deserialize::row::DeserializeRow;
use scylla::routing::partitioner::{Murmur3Partitioner, Partitioner};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const ROWS_PER_MEGABYTE: u32 = 10;

/// The replication options of each keyspace.
pub(super) type Replication = BTreeMap<String, BTreeMap<String, String>>;

/// A replication factor for each datacenter.
pub(super) type Factors<'a> = &'a [(&'a str, u32)];

/// A session at LOCAL_QUORUM.
pub(super) struct Cql(Session);

impl Cql {
    /// Waits until these nodes, all of one datacenter, accept the login.
    pub(super) async fn connect(contacts: &[SocketAddr], login: Option<&Login>) -> Outcome<Self> {
        retry("a CQL session", async || Ok(Self(local_session(contacts, login, REQUEST_TIMEOUT).await?))).await
    }

    pub(super) async fn run(&self, statement: &str) -> Outcome {
        self.0.query_unpaged(statement, &[]).await.map_err(|error| format!("{statement}: {error}"))?;
        Ok(())
    }

    /// Runs statements that may be repeated. Cassandra refuses a change of replication until gossip shows every node as normal.
    pub(super) async fn alter(&self, statements: &[String]) -> Outcome {
        for statement in statements {
            retry("a schema change", async || self.run(statement).await).await?;
        }
        Ok(())
    }

    pub(super) async fn rows<R>(&self, query: &str) -> Outcome<Vec<R>>
    where
        R: for<'frame, 'metadata> DeserializeRow<'frame, 'metadata>,
    {
        let result = self.0.query_unpaged(query, &[]).await.map_err(|error| format!("{query}: {error}"))?;
        let result = result.into_rows_result()?;
        let rows = result.rows::<R>()?.collect::<Result<Vec<R>, _>>()?;
        Ok(rows)
    }

    /// The rows of a query with one column of text.
    pub(super) async fn texts(&self, query: &str) -> Outcome<BTreeSet<String>> {
        Ok(self.rows::<(String,)>(query).await?.into_iter().map(|(text,)| text).collect())
    }

    /// The datacenters that have nodes, as one node knows them.
    pub(super) async fn datacenters(&self) -> Outcome<BTreeSet<String>> {
        let mut names = self.texts("SELECT data_center FROM system.local").await?;
        names.extend(self.texts("SELECT data_center FROM system.peers_v2").await?);
        Ok(names)
    }

    pub(super) async fn replication(&self) -> Outcome<Replication> {
        let query = "SELECT keyspace_name, replication FROM system_schema.keyspaces";
        Ok(self.rows::<(String, BTreeMap<String, String>)>(query).await?.into_iter().collect())
    }

    /// Fails if the replication of a keyspace names this datacenter, or a claim on the topology lock is left.
    pub(super) async fn check_no_trace_of(&self, datacenter: &str) -> Outcome {
        for (keyspace, options) in self.replication().await? {
            ensure(!options.contains_key(datacenter), format!("{keyspace} still names {datacenter}: {options:?}"))?;
        }
        self.check_unlocked().await
    }

    pub(super) async fn check_unlocked(&self) -> Outcome {
        for keyspace in self.replication().await?.keys() {
            ensure(!protocol::datacenter::is_lock_keyspace(keyspace), format!("the claim {keyspace} is left"))?;
        }
        Ok(())
    }

    pub(super) async fn replicate(&self, keyspace: &str, factors: Factors<'_>) -> Outcome {
        self.alter(&[format!("ALTER KEYSPACE {keyspace} WITH replication = {}", strategy(factors))]).await
    }

    /// Gives the system keyspaces of a ring with one datacenter the strategy that a second one needs.
    pub(super) async fn prepare_system_keyspaces(&self, datacenter: &str, factor: u32) -> Outcome {
        for keyspace in ["system_auth", "system_distributed", "system_traces"] {
            self.replicate(keyspace, &[(datacenter, factor)]).await?;
        }
        Ok(())
    }

    /// Creates a keyspace with the table that a writer uses.
    pub(super) async fn create_numbered(&self, keyspace: &str, factors: Factors<'_>) -> Outcome {
        self.alter(&[create_keyspace(keyspace, factors), create_table(keyspace)]).await?;
        self.await_schema_agreement().await
    }

    /// The driver waits only for its own datacenter. A node that is still creating a table acknowledges writes and drops them.
    async fn await_schema_agreement(&self) -> Outcome {
        retry("schema agreement between the datacenters", async || {
            let mut versions = BTreeSet::new();
            for table in ["local", "peers"] {
                let query = format!("SELECT CAST(schema_version AS text) FROM system.{table}");
                versions.extend(self.rows::<(Option<String>,)>(&query).await?);
            }
            ensure(versions.len() == 1, format!("the nodes have the versions {versions:?}"))
        })
        .await
    }

    /// Creates a keyspace with the table `blobs`, and writes this much incompressible data.
    pub(super) async fn create_blobs(&self, keyspace: &str, factors: Factors<'_>, megabytes: u32) -> Outcome {
        let table = format!(
            "CREATE TABLE IF NOT EXISTS {keyspace}.blobs (id bigint PRIMARY KEY, value blob) \
             WITH compaction = {{'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}}"
        );
        self.alter(&[create_keyspace(keyspace, factors), table]).await?;
        let insert = self.0.prepare(format!("INSERT INTO {keyspace}.blobs (id, value) VALUES (?, ?)")).await?;
        let mut value = vec![0_u8; 1_000_000 / ROWS_PER_MEGABYTE as usize];
        for id in blob_ids(megabytes) {
            rand::fill(&mut value[..]);
            // Writes time out while a small heap is being flushed.
            retry("a large row", async || Ok(self.0.execute_unpaged(&insert, (id, &value)).await?)).await?;
        }
        Ok(())
    }

    /// Fails unless this datacenter has every row that [`Self::create_blobs`] wrote.
    pub(super) async fn check_blobs(&self, keyspace: &str, megabytes: u32) -> Outcome {
        let ids: Vec<i64> = blob_ids(megabytes).collect();
        let missing = self.missing_blobs(keyspace, &ids).await?;
        ensure(missing.is_empty(), format!("{keyspace}.blobs lacks {} of {} rows", missing.len(), ids.len()))
    }

    /// Those of these rows that this datacenter lacks. Each is read alone, because replicas load whole pages.
    pub(super) async fn missing_blobs(&self, keyspace: &str, ids: &[i64]) -> Outcome<Vec<i64>> {
        let mut missing = Vec::new();
        for id in ids {
            let query = format!("SELECT id FROM {keyspace}.blobs WHERE id = {id}");
            if retry("a read", async || self.rows::<(i64,)>(&query).await).await?.is_empty() {
                missing.push(*id);
            }
        }
        Ok(missing)
    }

    /// The tokens of the whole ring. The session must have one contact, so that both tables are that node's.
    pub(super) async fn tokens(&self) -> Outcome<BTreeSet<i64>> {
        let mut tokens = BTreeSet::new();
        for table in ["local", "peers_v2"] {
            let rows = self.rows::<(Vec<String>,)>(&format!("SELECT tokens FROM system.{table}")).await?;
            for token in rows.iter().flat_map(|(tokens,)| tokens) {
                tokens.insert(token.parse::<i64>()?);
            }
        }
        Ok(tokens)
    }
}

/// The keys of the rows that [`Cql::create_blobs`] writes.
pub(super) fn blob_ids(megabytes: u32) -> Range<i64> {
    0..i64::from(megabytes * ROWS_PER_MEGABYTE)
}

fn create_keyspace(keyspace: &str, factors: Factors<'_>) -> String {
    format!("CREATE KEYSPACE IF NOT EXISTS {keyspace} WITH replication = {}", strategy(factors))
}

fn strategy(factors: Factors<'_>) -> String {
    let entries: Vec<String> = factors.iter().map(|(datacenter, factor)| format!("'{datacenter}': {factor}")).collect();
    format!("{{'class': 'NetworkTopologyStrategy', {}}}", entries.join(", "))
}

/// One `bigint` partition key in each range of a ring with these tokens.
pub(super) fn key_in_each_range(tokens: &BTreeSet<i64>) -> Vec<i64> {
    let mut by_end_of_range: BTreeMap<i64, i64> = BTreeMap::new();
    let mut key: i64 = 0;
    while by_end_of_range.len() < tokens.len() {
        if let Some(end) = tokens.range(token_of(key)..).next().or(tokens.first()) {
            by_end_of_range.entry(*end).or_insert(key);
        }
        key += 1;
    }
    by_end_of_range.into_values().collect()
}

fn token_of(key: i64) -> i64 {
    Murmur3Partitioner.hash_one(&key.to_be_bytes()).value()
}

/// The `ALTER KEYSPACE` statements in a command's output, in order and each once.
pub(super) fn alter_statements(output: &str) -> Vec<String> {
    let mut statements = Vec::new();
    for rest in output.split("ALTER KEYSPACE ").skip(1) {
        let Some((body, _)) = rest.split_once('}') else { continue };
        let statement = format!("ALTER KEYSPACE {body}}}");
        if !statements.contains(&statement) {
            statements.push(statement);
        }
    }
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_are_found_once_between_other_text() {
        let output = "run `ALTER KEYSPACE a WITH replication = {'x': 1};`, then \
                      ALTER KEYSPACE b WITH replication = {'y': 2}\n\
                      again: ALTER KEYSPACE a WITH replication = {'x': 1}; the ALTER KEYSPACE statements are above";
        let expected = ["ALTER KEYSPACE a WITH replication = {'x': 1}", "ALTER KEYSPACE b WITH replication = {'y': 2}"];
        assert_eq!(alter_statements(output), expected);
    }

    #[test]
    fn narrow_and_wrapping_ranges_get_a_key() {
        let narrow = 1 << 54;
        let keys = key_in_each_range(&BTreeSet::from([0, narrow]));
        let [wrapping, inside] = keys[..] else { panic!("{keys:?}") };
        assert!(!(1..=narrow).contains(&token_of(wrapping)));
        assert!((1..=narrow).contains(&token_of(inside)));
    }
}
