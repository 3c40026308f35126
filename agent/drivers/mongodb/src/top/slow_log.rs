//! Ranks the slow operations among the server's last log lines, which needs no profiler.

use super::{ENVELOPE, MAX_MILLIS, is_users};
use crate::wire::Client;
use bson::{Bson, doc};
use driver_core::top::{Table, TopResult, shortened};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The ID of the message "Slow query".
const SLOW_QUERY: u64 = 51803;
const RECENT_MILLIS: i64 = 120_000;
/// The numbers that are added up.
const SUMMED: [&str; 5] =
    ["/durationMillis", "/docsExamined", "/keysExamined", "/writeConflicts", "/waitForWriteConcernDurationMillis"];

/// Operations of one shape.
#[derive(Default)]
struct Shape {
    calls: u64,
    spills: u64,
    sums: [u64; SUMMED.len()],
    last: Value,
}

pub(super) async fn read(client: &mut Client) -> TopResult<Table> {
    let reply = client.admin(doc! { "getLog": "global", "maxTimeMS": MAX_MILLIS }).await?;
    let lines = reply.get_array("log")?.iter().filter_map(Bson::as_str);
    Ok(ranked(lines, bson::DateTime::now().timestamp_millis()))
}

fn ranked<'a>(lines: impl Iterator<Item = &'a str>, now_millis: i64) -> Table {
    let mut shapes: BTreeMap<String, Shape> = BTreeMap::new();
    for mut line in lines.filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
        let time = line["t"]["$date"].as_str().and_then(|time| bson::DateTime::parse_rfc3339_str(time).ok());
        let is_recent = time.is_some_and(|time| now_millis - time.timestamp_millis() <= RECENT_MILLIS);
        if line["id"] != SLOW_QUERY || !is_recent || !line["attr"]["ns"].as_str().is_some_and(is_users) {
            continue;
        }
        let operation = line["attr"].take();
        // Commands about accounts are of a whole database, and may hold passwords.
        if ["createUser", "updateUser"].iter().any(|name| !operation["command"][*name].is_null()) {
            continue;
        }
        // The pilots read these.
        if operation.pointer("/command/pipeline/0/$collStats").is_some() {
            continue;
        }
        let key = ["ns", "type", "planSummary", "queryHash"].map(|field| operation[field].to_string()).concat();
        let shape = shapes.entry(key).or_default();
        shape.calls += 1;
        shape.spills += u64::from(operation["usedDisk"] == true);
        for (sum, path) in shape.sums.iter_mut().zip(SUMMED) {
            *sum += operation.pointer(path).and_then(Value::as_u64).unwrap_or_default();
        }
        shape.last = operation;
    }
    let columns = [
        "seconds",
        "calls",
        "documents",
        "keys",
        "spills",
        "conflicts",
        "concernSeconds",
        "plan",
        "collection",
        "example",
    ];
    let rows = shapes.into_values().map(row);
    Table::new("slowOperations", "Slow operations in the log, last 2 min", &columns, rows).ranked_by(&["seconds"])
}

fn row(mut shape: Shape) -> Value {
    if let Some(command) = shape.last["command"].as_object_mut() {
        command.retain(|field, _| !ENVELOPE.contains(&field.as_str()));
    }
    let [millis, documents, keys, conflicts, concern_millis] = shape.sums;
    json!([
        millis as f64 / 1000.0,
        shape.calls,
        documents,
        keys,
        shape.spills,
        conflicts,
        concern_millis as f64 / 1000.0,
        shape.last["planSummary"],
        shape.last["ns"],
        shortened(&shape.last["command"].to_string()),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_operations_of_users_are_added_up() {
        let line = |time: &str, namespace: &str| {
            let operation = json!({ "ns": namespace, "durationMillis": 500, "docsExamined": 9, "command": {} });
            json!({ "t": { "$date": time }, "id": SLOW_QUERY, "attr": operation }).to_string()
        };
        let recent = "1970-01-01T02:10:00.000+02:00";
        let lines = [
            line("1970-01-01T00:00:00.000Z", "a.b"),
            line(recent, "a.b"),
            line(recent, "a.b"),
            line(recent, "admin.b"),
        ];
        let table = ranked(lines.iter().map(String::as_str), 601_000);
        assert_eq!(table.rows.len(), 1);
        assert_eq!(table.rows[0]["documents"], 18);
    }
}
