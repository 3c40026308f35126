//! The cluster's tasks, thread pools and merges, for `pilot top`.

use crate::Search;
use crate::client::{ApiError, Client};
use driver_core::BoxFuture;
use driver_core::top::{RANKED, Session, Snapshot, Table, TopDriver, TopResult, shortened};
use hyper::Method;
use serde_json::{Value, json};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

const TASKS: &str = "/_tasks?detailed&timeout=2s&filter_path=node_failures,nodes.*.name,nodes.*.tasks.*.action,\
    nodes.*.tasks.*.description,nodes.*.tasks.*.*_time_in_*,nodes.*.tasks.*.cancel*,nodes.*.tasks.*.parent_task_id,\
    nodes.*.tasks.*.headers";
const NODES: &str = "/_nodes/stats/thread_pool,indices/merge?timeout=2s\
    &filter_path=nodes.*.name,nodes.*.thread_pool,nodes.*.indices.merges";
const PENDING: &str = "/_cluster/pending_tasks";

impl TopDriver for Search {
    fn snapshot(&self, address: IpAddr) -> BoxFuture<'_, TopResult<Snapshot>> {
        Box::pin(async move {
            let mut client = Client::new(self.endpoint(address));
            let tasks: Value = client.get(TASKS).await?;
            let mut snapshot = Snapshot { sessions: sessions(&tasks), ..Snapshot::default() };
            if let Some(failures) = tasks["node_failures"].as_array() {
                snapshot.notes.push(format!("the tasks of {} members are missing: see `pilot status`", failures.len()));
            }
            let nodes = node_tables(&mut client).await;
            let tables = snapshot.optional("thread pools and merges", nodes);
            snapshot.tables.extend(tables.into_iter().flatten());
            let pending = pending_changes(&mut client).await;
            let table = snapshot.optional("pending changes of the cluster state", pending);
            snapshot.tables.extend(table);
            Ok(snapshot)
        })
    }

    fn end<'a>(&'a self, address: IpAddr, session: &'a Session) -> BoxFuture<'a, TopResult<()>> {
        Box::pin(async move {
            let mut endpoint = self.endpoint(address);
            // The pilot's role may only watch tasks.
            endpoint.credentials = self.settings.superuser.clone().or(endpoint.credentials);
            let path = format!("/_tasks/{}/_cancel", session.id);
            let reply: Value = Client::new(endpoint).ask(Method::POST, &path, None).await?;
            match reply.get("node_failures").or(reply.get("task_failures")) {
                Some(failures) => Err(format!("the server did not cancel the task: {}", failures[0]).into()),
                None => Ok(()),
            }
        })
    }
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The tasks without their parts on each shard, and without monitoring requests such as this one.
fn sessions(tasks: &Value) -> Vec<Session> {
    let mut sessions = Vec::new();
    for (_, node) in entries(&tasks["nodes"]) {
        for (id, task) in entries(&node["tasks"]) {
            let action = text(&task["action"]);
            if task["parent_task_id"].is_string() || action.contains(":monitor/") {
                continue;
            }
            let state = if task["cancelled"] == true { "cancelled" } else { "active" };
            sessions.push(Session {
                id: id.clone(),
                incarnation: task["start_time_in_millis"].to_string(),
                client: text(&task["headers"]["X-Opaque-Id"]).to_owned(),
                state: format!("{state} on {}", text(&node["name"])),
                seconds: task["running_time_in_nanos"].as_f64().map(|nanos| nanos / 1e9),
                statement: shortened(&format!("{action} {}", text(&task["description"]))),
                protected: task["cancellable"] != true || !action.starts_with("indices:data/"),
                ..Session::default()
            });
        }
    }
    sessions
}

async fn node_tables(client: &mut Client) -> TopResult<[Table; 2]> {
    let reply: Value = client.get(NODES).await?;
    let mut pools = Vec::new();
    let mut merges = Vec::new();
    for (_, node) in entries(&reply["nodes"]) {
        for (name, pool) in entries(&node["thread_pool"]) {
            pools.push(json!([node["name"], name, pool["active"], pool["queue"], pool["rejected"], pool["completed"]]));
        }
        let merging = &node["indices"]["merges"];
        merges.push(json!([node["name"], merging["current"], merging["current_size_in_bytes"]]));
    }
    let columns = ["member", "pool", "active", "pending", "rejected", "completed"];
    let pools = Table::new("threadPools", "Thread pools", &columns, pools);
    let merges = Table::new("merges", "Merges", &["member", "running", "bytes"], merges);
    Ok([pools.ranked_by(&["pending", "rejected", "active", "completed"]), merges.ranked_by(&["running"])])
}

async fn pending_changes(client: &mut Client) -> TopResult<Table> {
    // Without a manager, the server waits for one.
    let reply: Value = timeout(Duration::from_secs(1), client.get(PENDING)).await.map_err(|_| ApiError::TimedOut)??;
    let tasks = reply["tasks"].as_array().into_iter().flatten().take(RANKED);
    let rows =
        tasks.map(|task| json!([task["time_in_queue_millis"], task["priority"], shortened(text(&task["source"]))]));
    Ok(Table::new("pendingTasks", "Pending changes of the cluster state", &["waitMs", "priority", "source"], rows))
}
