//! Generates `docs/reference/state.md` from the schema of the types that are served.

use agent::http::reference::schema;
use serde_json::{Value, json};
use std::fmt::Write;

const INTRODUCTION: &str = "\
# HTTP endpoints and cluster state

Generated from the Rust types by `agent/tests/agent/reference/page.rs`. [Read the state](../tasks/state.md) has examples.

Every pilot serves these endpoints on its HTTP port (7300 by default) from memory, even while the Kubernetes API is down. They are
read-only and accept only `GET` and `HEAD`. To change anything, edit Kubernetes objects. Port 7303 has only `/metrics` and the probes.

| endpoint | response |
| --- | --- |
| `/` | a live status page. It reads `/page.json` and its patches from `/page/watch`, which are internal and may change |
| `/state` | one [StateDocument](#statedocument); `?pretty` indents it. Without that, `Accept-Encoding: gzip` compresses it. 503 while the pilot is starting |
| `/state/watch` | a StateDocument immediately and on every change, one per line, with an empty line after 10 s without a change. Changes to only `self.now`, `time`, `phi`, `timeout`, `flushMillis` or `commitAgeSeconds` are not sent. A slow client skips intermediate documents but always gets the latest; a client that reads nothing for 10 s is disconnected. 503 beyond 48 watchers |
| `/state/watch?patch` | the same, but each line is a [JSON Patch](https://www.rfc-editor.org/rfc/rfc6902) against the result of the lines before. The first replaces the whole document |
| `/state/watch?patch&sample` | patches too, but one every second instead of one for each change, and with the clocks. It is `[]` if nothing has changed |
| `/ring` | one RingDetails, as this pilot's member sees the ring; `?pretty` indents it. 503 while its database does not answer, 404 for a database without datacenters |
| `/vitals` | the last hour of this member's [vital signs](../troubleshooting/slow.md#vital-signs), for the status page. It is internal and may change |
| `/facts` | the same as [facts](policy.md#facts), for `pilot policy test`. It is internal and may change |
| `/schema` | the content of `state.schema.json` for this pilot's release |
| `/policy` | the policy in effect, as a [policy file](policy.md), with `(withheld)` for each drill query |
| `/decisions` | one [DecisionsDocument](#decisionsdocument); `?pretty` indents it |
| `/metrics` | OpenMetrics: [metrics.md](metrics.md) |
| `/livez` | 200 while the pilot process is responsive, whatever the state of peers, the Kubernetes API and the database. `?verbose`, `?exclude=<check>` |
| `/startupz` | 200 once the pilot has started |
| `/readyz` | 200 while the database is serving and not terminating; otherwise 503 with each check and its reason |

Within `version` 1, fields may be added but are never renamed or removed, so ignore fields that you do not know. `null` means *unknown*
or *none*, as documented for the field. It never means zero.

This page has the types that scripts use most. [`state.schema.json`](state.schema.json) describes every type, as JSON Schema 2020-12.
";

/// The types that have a section, after the root.
const DESCRIBED: &[&str] = &[
    "ClusterVerdict",
    "Level",
    "SelfState",
    "CoordinatorState",
    "MemberState",
    "Liveness",
    "DatabaseReport",
    "DatabasePhase",
    "OperationReport",
    "PrimaryStatus",
    "PrimaryChange",
    "ChangeCause",
    "BackupOverview",
    "PolicyState",
    "RuleStatus",
    "RuleState",
    "RuleAction",
    "Forecast",
    "ProtectionSummary",
    "AtRisk",
    "DecisionsDocument",
    "Entry",
    "Reason",
    "Verdict",
];

/// The page for people.
pub(super) fn markdown() -> String {
    let schema = schema();
    let mut page = INTRODUCTION.to_owned();
    describe(&mut page, "StateDocument", &schema);
    for name in DESCRIBED {
        describe(&mut page, name, &schema["$defs"][name]);
    }
    page
}

/// Appends the section of one type.
fn describe(page: &mut String, name: &str, schema: &Value) {
    // Writing into a text cannot fail.
    let _ = write!(page, "\n## {name}\n\n{}\n", described(schema));
    if let Some(fields) = schema["properties"].as_object() {
        page.push_str("\n| field | type | meaning |\n| --- | --- | --- |\n");
        for (field, value) in fields {
            let _ = writeln!(page, "| `{field}` | {} | {} |", kind(value), described(value).replace('\n', " "));
        }
    } else if let Some(variants) = schema["oneOf"].as_array() {
        page.push_str("\n| value | meaning |\n| --- | --- |\n");
        for variant in variants {
            let _ = writeln!(page, "| {} | {} |", kind(variant), described(variant).replace('\n', " "));
        }
    } else {
        let _ = write!(page, "\nType: {}.\n", kind(schema));
    }
}

fn described(schema: &Value) -> &str {
    schema["description"].as_str().unwrap_or_default()
}

/// A type in words.
fn kind(schema: &Value) -> String {
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.rsplit('/').next().unwrap_or_default();
        let has_section = DESCRIBED.contains(&name);
        return if has_section { format!("[{name}](#{})", name.to_lowercase()) } else { name.to_owned() };
    }
    if let Some(constant) = schema["const"].as_str() {
        return format!("`\"{constant}\"`");
    }
    if let Some(values) = schema["enum"].as_array() {
        return values.iter().map(|value| format!("`{value}`")).collect::<Vec<_>>().join(", ");
    }
    if let Some(choices) = schema["anyOf"].as_array() {
        return choices.iter().map(kind).collect::<Vec<_>>().join(" or ");
    }
    if let Some(items) = schema["prefixItems"].as_array() {
        let list = format!("list of {}", items.iter().map(kind).collect::<Vec<_>>().join(" and "));
        return or_null(schema, list);
    }
    match schema["type"].as_array() {
        Some(types) => types.iter().map(|one| simple(one.as_str(), schema)).collect::<Vec<_>>().join(" or "),
        None => simple(schema["type"].as_str(), schema),
    }
}

fn or_null(schema: &Value, kind: String) -> String {
    let null = schema["type"].as_array().is_some_and(|types| types.contains(&json!("null")));
    if null { format!("{kind} or null") } else { kind }
}

fn simple(name: Option<&str>, schema: &Value) -> String {
    match name {
        Some("array") => format!("list of {}", kind(&schema["items"])),
        Some("object") => match schema["properties"].as_object() {
            Some(fields) => {
                let inner: Vec<String> =
                    fields.iter().map(|(name, value)| format!("`\"{name}\"`: {}", kind(value))).collect();
                format!("object {{ {} }}", inner.join(", "))
            }
            None => "object".to_owned(),
        },
        Some(name) => name.to_owned(),
        None => "anything".to_owned(),
    }
}
