//! Checks whether the clients' writes complete. The pilot's role cannot write documents, so an idle cluster shows only its blocks.

use crate::Search;
use crate::client::{ApiError, Client};
use crate::cluster::Reader;
use driver_core::BoxFuture;
use driver_core::health::crashes::CrashSigns;
use driver_core::health::{HealthDriver, broken_login, timed_login};
use protocol::health::{CommitProbe, HealthReports, LoginProbe, MemberHealth};
use protocol::record::rack_restart::Placement;
use protocol::tolerance::Tolerance;
use serde_json::Value;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::timeout;

/// Below the pilot's own limit, because slow statistics do not show that writes fail.
const READ_WITHIN: Duration = Duration::from_secs(5);

/// The counters, none of which needs the disk or a shard's lock.
const STATS: &str = "/_nodes/_local/stats/indexing_pressure,thread_pool\
    ?filter_path=nodes.*.indexing_pressure.memory,nodes.*.thread_pool.write";
/// The ages of the writes that this node coordinates or executes.
const WRITES: &str =
    "/_tasks?nodes=_local&actions=indices:data/write/bulk*&group_by=none&filter_path=tasks.running_time_in_nanos";
/// The IDs of the blocks `cluster.blocks.read_only`, its variant that allows deletes, and the flood stage.
const BLOCKS: &str = "blocks.global.6.description,blocks.global.13.description,blocks.indices.*.12.description";
/// A write of this age is stuck, if a member's volume is unwritable. Otherwise it may be large, or wait for a refresh.
const STUCK_AFTER: Duration = Duration::from_secs(2);

/// The connection, and the counters at the last check.
pub(crate) struct Commits {
    client: Client,
    reader: Reader,
    last: Option<Counters>,
}

/// A node's work on writes.
#[derive(Debug, Clone, Copy, Default)]
struct Counters {
    /// The bytes of the writes that its primary shards have finished, which includes their replication.
    finished_bytes: u64,
    /// The bytes of the writes in progress, in any role.
    open_bytes: u64,
    /// The tasks that its write threads have finished.
    finished_tasks: u64,
    /// The tasks that wait for a write thread.
    queued_tasks: u64,
}

impl Counters {
    fn read(node: &Value) -> Self {
        let number = |path: &str| node.pointer(path).and_then(Value::as_u64).unwrap_or(0);
        let begun = number("/indexing_pressure/memory/total/primary_in_bytes");
        Self {
            finished_bytes: begun.saturating_sub(number("/indexing_pressure/memory/current/primary_in_bytes")),
            open_bytes: number("/indexing_pressure/memory/current/all_in_bytes"),
            finished_tasks: number("/thread_pool/write/completed"),
            queued_tasks: number("/thread_pool/write/queue"),
        }
    }

    fn since(self, before: Self) -> CommitProbe {
        if self.finished_bytes > before.finished_bytes {
            CommitProbe::Committed
        } else if before.queued_tasks > 0 && self.finished_tasks == before.finished_tasks {
            CommitProbe::Failed("writes are queued, and the node's write threads finish none".to_owned())
        } else {
            CommitProbe::Unknown
        }
    }
}

impl HealthDriver for Search {
    fn crash_signs(&self) -> &'static CrashSigns {
        &crate::crashes::SIGNS
    }

    fn top(&self) -> Option<&dyn driver_core::top::TopDriver> {
        Some(self)
    }

    fn vital_signs(&self) -> driver_core::health::signs::Sources {
        crate::load::SIGNS
    }

    fn tolerance(&self) -> Option<Tolerance> {
        self.shared().durability.tolerance()
    }

    fn old_data_directory(&self) -> Option<PathBuf> {
        Some(driver_core::volume::old_data::directory(&self.settings.volume))
    }

    fn probe_login(&self, address: IpAddr) -> BoxFuture<'_, LoginProbe> {
        Box::pin(timed_login(async move {
            match Client::new(self.endpoint(address)).get::<Value>("/").await {
                Ok(_) => LoginProbe::Accepted,
                Err(ApiError::Unreachable(error)) => broken_login(error),
                Err(_) => LoginProbe::Unknown,
            }
        }))
    }

    fn probe_commit(&self, address: IpAddr) -> BoxFuture<'_, CommitProbe> {
        Box::pin(async move {
            let checked = timeout(READ_WITHIN, self.check_commits(address)).await;
            checked.unwrap_or(Err(ApiError::TimedOut)).unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot check for commits");
                CommitProbe::Unknown
            })
        })
    }

    fn placement(&self) -> Option<Placement> {
        self.shared().placement.clone()
    }

    fn has_only_copy(&self) -> bool {
        self.shared().has_only_copy
    }

    fn set_health(&self, own: &MemberHealth, peers: &HealthReports) {
        let volumes = || peers.values().chain([own]).map(|member| member.volume);
        let sick_volumes = volumes().filter(|volume| volume.is_sick()).count();
        let mut shared = self.shared();
        // Shards that could not be allocated to that volume need not wait for the next regular attempt.
        if sick_volumes < shared.sick_volumes {
            shared.history.retried = None;
        }
        shared.sick_volumes = sick_volumes;
        shared.has_unwritable_volume = volumes().any(|volume| volume.is_unwritable());
    }
}

impl Search {
    async fn check_commits(&self, address: IpAddr) -> Result<CommitProbe, ApiError> {
        let mut kept = self.commits.lock().await;
        let earlier = kept.take();
        if self.shared().has_lost_manager {
            return Ok(CommitProbe::Failed("the node has no elected manager, so it accepts no writes".to_owned()));
        }
        if !self.shared().is_in_cluster {
            return Ok(CommitProbe::Unknown);
        }
        let mut commits = match earlier {
            Some(commits) => commits,
            None => {
                let mut client = Client::new(self.endpoint(address));
                let reader = Reader::connect(self.product, &mut client).await?;
                Commits { client, reader, last: None }
            }
        };
        let has_unwritable_volume = self.shared().has_unwritable_volume;
        let probe = commits.check(has_unwritable_volume).await?;
        *kept = Some(commits);
        Ok(probe)
    }
}

impl Commits {
    async fn check(&mut self, has_unwritable_volume: bool) -> Result<CommitProbe, ApiError> {
        let path = format!("/_cluster/state/blocks?{}filter_path={BLOCKS}", self.reader.source());
        let state: Value = self.client.get(&path).await?;
        if let Some(why) = describe_block(&state["blocks"]) {
            return Ok(CommitProbe::Failed(why));
        }
        let stats: Value = self.client.get(STATS).await?;
        let counters = Counters::read(&stats["nodes"][self.reader.node.as_str()]);
        let before = self.last.replace(counters);
        // Writes to other shards may complete meanwhile.
        if has_unwritable_volume && counters.open_bytes > 0 && self.oldest_write().await? >= STUCK_AFTER {
            return Ok(CommitProbe::Failed("writes wait for a shard copy on an unwritable volume".to_owned()));
        }
        Ok(before.map_or(CommitProbe::Unknown, |before| counters.since(before)))
    }

    async fn oldest_write(&mut self) -> Result<Duration, ApiError> {
        let listed: Value = self.client.get(WRITES).await?;
        let tasks = listed["tasks"].as_array().into_iter().flatten();
        let oldest = tasks.filter_map(|task| task["running_time_in_nanos"].as_u64()).max();
        Ok(Duration::from_nanos(oldest.unwrap_or(0)))
    }
}

/// Why the cluster refuses writes, given those of its blocks that are in [`BLOCKS`].
fn describe_block(blocks: &Value) -> Option<String> {
    if blocks["global"].as_object().is_some_and(|global| !global.is_empty()) {
        return Some("the cluster is read-only: remove its `cluster.blocks` setting".to_owned());
    }
    let indices = blocks["indices"].as_object()?;
    let first = indices.keys().next()?;
    Some(format!("indices such as `{first}` are read-only, because a volume has passed the flood stage: grow it"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Member, Product, Settings};
    use serde_json::json;

    #[tokio::test]
    async fn node_that_has_lost_its_manager_reports_failed_commits() {
        let driver = Search::new(Product::OpenSearch, Member::default(), Settings::default()).unwrap();
        let address = IpAddr::from([127, 0, 0, 1]);
        assert_eq!(driver.probe_commit(address).await, CommitProbe::Unknown);
        driver.shared().has_lost_manager = true;
        assert!(matches!(driver.probe_commit(address).await, CommitProbe::Failed(_)));
    }

    #[test]
    fn write_that_has_only_begun_is_no_commit() {
        let counters = |begun: u64, open: u64| {
            let memory = json!({ "total": { "primary_in_bytes": begun }, "current": { "primary_in_bytes": open } });
            Counters::read(&json!({ "indexing_pressure": { "memory": memory } }))
        };
        assert_eq!(counters(300, 200).since(counters(100, 0)), CommitProbe::Unknown);
        assert_eq!(counters(300, 100).since(counters(100, 0)), CommitProbe::Committed);
    }

    #[test]
    fn queue_is_a_failure_only_without_progress() {
        let queued = Counters { queued_tasks: 5, ..Counters::default() };
        assert!(matches!(queued.since(queued), CommitProbe::Failed(_)));
        assert_eq!(Counters { finished_tasks: 1, ..queued }.since(queued), CommitProbe::Unknown);
    }

    #[test]
    fn flood_stage_names_an_index() {
        assert_eq!(describe_block(&Value::Null), None);
        assert!(describe_block(&json!({ "indices": { "orders": { "12": {} } } })).unwrap().contains("`orders`"));
    }
}
