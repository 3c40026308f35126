//! Prints backups and their tasks.

use crate::backup::format::{Manifest, Marker};
use crate::cli::cluster::Cluster;
use crate::cli::paint::{Paint, Tone};
use crate::cli::table::{self, Cell};
use crate::cli::text::{bytes, quiet};
use crate::cli::{Done, Output, document, say};
use policies::job::backup::describe;
use policies::policy::schedule::rfc3339;
use protocol::backup::{Action, BackupsRecord, Outcome, Summary, Task};
use serde_json::{Value, json};

pub(super) fn print(output: Output, json: &Value, text: &str) -> Done {
    match output {
        Output::Text | Output::Wide => say(&format!("{}\n", text.trim_end())),
        Output::Json | Output::Yaml => say(&document(json, output)?),
    }
}

pub(super) fn task(task: &Task) -> String {
    let progress = if task.progress.is_empty() { String::new() } else { format!(" ({})", task.progress) };
    quiet(&format!("{}: {}{progress}", describe(&task.work), task.step))
}

fn failure(outcome: &Outcome) -> Option<String> {
    let error = quiet(outcome.error.as_ref()?);
    Some(if outcome.work.action == Action::Unknown {
        error
    } else {
        format!("{} failed: {error}", quiet(&describe(&outcome.work)))
    })
}

fn table(backups: &[Summary]) -> String {
    let row = |backup: &Summary| {
        let verified = match backup.verified {
            _ if backup.damaged => Cell::new(Tone::Bad, "failed"),
            verified => Cell::plain(verified.map_or_else(|| "-".to_owned(), rfc3339)),
        };
        let cells = [quiet(&backup.name), rfc3339(backup.created), bytes(backup.bytes), bytes(backup.added_bytes)];
        cells.into_iter().map(Cell::plain).chain([verified]).collect()
    };
    let rows: Vec<Vec<Cell>> = backups.iter().map(row).collect();
    table::render(Paint::for_stdout(), &["NAME", "STARTED", "SIZE", "ADDED", "VERIFIED"], &rows)
}

pub(super) fn list(state: &BackupsRecord, output: Output) -> Done {
    let mut lines =
        vec![if state.complete.is_empty() { "no complete backups".to_owned() } else { table(&state.complete) }];
    lines.extend(state.outcomes.last().and_then(failure));
    lines.extend(state.task.as_ref().map(task));
    print(
        output,
        &json!({ "backups": state.complete, "task": state.task, "finished": state.outcomes }),
        &lines.join("\n"),
    )
}

pub(super) fn show(backup: &Summary, details: Option<(&Marker, &Manifest)>, output: Output) -> Done {
    let (mut json, mut lines) = (json!(backup), vec![table(std::slice::from_ref(backup))]);
    if let Some((marker, manifest)) = details {
        let tables: Vec<&str> = manifest.schema.tables.keys().map(String::as_str).collect();
        let roles = manifest.roles.get("roles").map_or(0, Vec::len);
        (json["keyId"], json["members"]) = (json!(marker.key_id), json!(marker.members));
        (json["tables"], json["roles"]) = (json!(tables), json!(roles));
        let members = marker.members.iter().map(|(host, part)| {
            let member = &part.member;
            format!(
                "member  {} ({host}), rack {}, version {}, {}",
                member.pod,
                member.rack,
                member.version,
                bytes(part.bytes)
            )
        });
        let key = marker.key_id.as_deref().unwrap_or("not encrypted");
        let rest = [format!("tables  {}", tables.join(", ")), format!("roles   {roles}"), format!("key     {key}")];
        lines.extend(members.chain(rest).map(|line| quiet(&line)));
    }
    print(output, &json, &lines.join("\n"))
}

pub(super) fn outcome(state: &BackupsRecord, outcome: &Outcome, output: Output) -> Done {
    if let Some(failure) = failure(outcome) {
        return Err(failure);
    }
    let work = &outcome.work;
    let summary = state.complete.iter().find(|backup| work.action == Action::Create && backup.name == work.backup);
    let sizes =
        summary.map(|backup| format!(": {}, of which {} are new", bytes(backup.bytes), bytes(backup.added_bytes)));
    let text = format!("{} is complete{}", quiet(&describe(work)), sizes.unwrap_or_default());
    print(output, &json!({ "action": work.action, "backup": work.backup, "summary": summary }), &text)
}

pub(super) fn approval(cluster: &Cluster, task: &Task, output: Output) -> Done {
    let (Cluster { namespace, name, .. }, id, backup) = (cluster, quiet(task.id.as_str()), quiet(&task.work.backup));
    let text = format!(
        "backup {backup} passed its checks, and no data has changed yet. Writes since that backup will be lost.\n\
         Stop the clients, then run:\n  pilot approve -n {namespace} {id}\n  pilot backup wait -n {namespace} {name}"
    );
    print(output, &json!({ "action": task.work.action, "backup": backup, "approval": id }), &text)
}
