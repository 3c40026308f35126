//! Running queries, thread pools, compactions and the busiest tables, for `pilot top`.

use crate::figures::SYSTEM;
use crate::wire::{Connection, access};
use crate::{Cassandra, cql};
use driver_core::BoxFuture;
use driver_core::top::{Session, Snapshot, Table, TopDriver, TopResult, shortened};
use serde_json::{Value, json};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::time::timeout;

const BORROW_WITHIN: Duration = Duration::from_millis(500);

impl TopDriver for Cassandra {
    /// The server reserves no connection, so that of the check for commits is used. The check never waits for it.
    fn snapshot(&self, address: IpAddr) -> BoxFuture<'_, TopResult<Snapshot>> {
        Box::pin(async move {
            let kept = timeout(BORROW_WITHIN, self.commits.lock()).await.ok().and_then(|mut kept| kept.take());
            let Some(mut commits) = kept else {
                let server = SocketAddr::new(address, self.settings.ports.native);
                let mut connection = Connection::open(server, access(&self.settings, true)).await?;
                return read(&mut connection).await;
            };
            let snapshot = read(&mut commits.connection).await?;
            if let Ok(mut kept) = timeout(BORROW_WITHIN, self.commits.lock()).await {
                kept.get_or_insert(commits);
            }
            Ok(snapshot)
        })
    }
}

async fn read(connection: &mut Connection) -> TopResult<Snapshot> {
    let pools = thread_pools(connection).await?;
    let compactions = compactions(connection).await?;
    let tables = busiest_tables(connection).await?;
    let mut snapshot = Snapshot { tables: vec![pools, compactions, tables], ..Snapshot::default() };
    let queries = view(connection, "queries").await;
    let queries = snapshot.optional("running queries", queries).unwrap_or_default();
    snapshot.sessions =
        queries.iter().map(session).filter(|query| !query.statement.contains("system_views.")).collect();
    Ok(snapshot)
}

/// The rows of a virtual table, whose columns differ between versions.
async fn view(connection: &mut Connection, name: &str) -> TopResult<Vec<Value>> {
    let mut rows = Vec::new();
    for (row,) in cql::rows::<(String,)>(connection, &format!("SELECT JSON * FROM system_views.{name}")).await? {
        rows.push(serde_json::from_str(&row)?);
    }
    Ok(rows)
}

fn text<'a>(row: &'a Value, column: &str) -> &'a str {
    row[column].as_str().unwrap_or_default()
}

fn table_name(row: &Value) -> String {
    format!("{}.{}", text(row, "keyspace_name"), text(row, "table_name"))
}

fn session(query: &Value) -> Session {
    let task = text(query, "task");
    // The pilots set passwords with such statements.
    let statement = task.split_once(" PASSWORD ").map_or(task, |(before, _)| before);
    Session {
        id: text(query, "thread_id").to_owned(),
        state: "active".to_owned(),
        seconds: query["running_micros"].as_f64().map(|micros| micros / 1e6),
        statement: shortened(statement),
        protected: true,
        ..Session::default()
    }
}

async fn thread_pools(connection: &mut Connection) -> TopResult<Table> {
    let fields = ["name", "active_tasks", "active_tasks_limit", "pending_tasks", "blocked_tasks", "completed_tasks"];
    let pools = view(connection, "thread_pools").await?;
    let rows = pools.iter().map(|pool| json!(fields.map(|field| &pool[field])));
    let columns = ["pool", "active", "limit", "pending", "blocked", "completed"];
    let table = Table::new("threadPools", "Thread pools", &columns, rows);
    Ok(table.ranked_by(&["blocked", "pending", "active", "completed"]))
}

async fn compactions(connection: &mut Connection) -> TopResult<Table> {
    let tasks = view(connection, "sstable_tasks").await?;
    let cells = |task: &Value| json!([table_name(task), task["kind"], task["progress"], task["total"], task["unit"]]);
    Ok(Table::new("compactions", "Compactions", &["table", "kind", "done", "total", "unit"], tasks.iter().map(cells)))
}

async fn busiest_tables(connection: &mut Connection) -> TopResult<Table> {
    let mut rows = Vec::new();
    for kind in ["read", "scan", "write"] {
        for row in view(connection, &format!("coordinator_{kind}_latency")).await? {
            if !SYSTEM.contains(&text(&row, "keyspace_name")) {
                // Despite its name, the column has seconds.
                let p99 = row["p99th_ms"].as_f64().map(|seconds| seconds * 1000.0);
                rows.push(json!([table_name(&row), kind, row["per_second"], p99, row["count"]]));
            }
        }
    }
    let columns = ["table", "kind", "perSecond", "p99Ms", "requests"];
    Ok(Table::new("tables", "Busiest tables", &columns, rows).ranked_by(&["perSecond", "requests"]))
}
