//! Prints backups and their tasks.

use super::holds::Holds;
use super::requests::State;
use super::restorable::Restorable;
use crate::cli::cluster::Cluster;
use crate::cli::output::paint::{Paint, Tone};
use crate::cli::output::table::{self, Cell};
use crate::cli::output::text::{bytes, duration, quiet};
use crate::cli::output::{Done, Output};
use crate::runtime::late_target::LATE_TARGET;
use anyhow::bail;
use driver_core::backup::format::Marker;
use driver_core::backup::offline::Detail;
use policies::job::backup::{describe, time};
use policies::policy::schedule::rfc3339;
use protocol::backup::findings::{self, Note};
use protocol::backup::{BackupTask, BackupsRecord, Outcome, Summary, Task, drill};
use protocol::restore::{BackupDetails, Restore};
use serde_json::{Value, json};

pub(super) fn print(output: Output, json: &Value, text: &str) -> Done {
    output.reply(json, || format!("{}\n", text.trim_end()))
}

pub(super) fn task(task: &Task, details: &BackupDetails) -> String {
    let progress = if task.progress.is_empty() { String::new() } else { format!(" ({})", task.progress) };
    let step = details.restore_of(&task.id).and_then(|restore| restore.step);
    let step = step.map_or_else(|| task.work.describe_step(task.step), |step| step.to_string());
    quiet(&format!("{}: {step}{progress}", describe(&task.work)))
}

/// The backup of the running or last restore: its cluster, time, size and contents, as far as they are known.
pub(super) fn restored_backup(own_cluster: &str, state: &State) -> Vec<String> {
    let Some(Restore { backup: Some(backup), cluster_id, notes, .. }) = &state.details.restore else {
        return Vec::new();
    };
    let finished = state.record.outcomes.iter().map(|outcome| &outcome.work);
    let mut works = finished.chain(state.record.task.as_ref().map(|task| &task.work));
    let cluster = works.rfind(|work| work.restores()).and_then(|work| work.source().cluster.as_deref());
    let id = cluster_id.as_ref().map(|id| format!(" (ID {id})")).unwrap_or_default();
    let facts = [
        format!("backup:  {}", backup.name),
        format!("cluster: {}{id}", cluster.unwrap_or(own_cluster)),
        format!("taken:   {}", rfc3339(backup.created)),
        format!("size:    {}", bytes(backup.bytes)),
    ];
    facts.iter().map(String::as_str).chain(notes.iter().map(Note::as_str)).map(quiet).collect()
}

pub(super) fn incomplete(details: &BackupDetails) -> Option<String> {
    let task = quiet(details.incomplete.as_ref()?.task.as_str());
    Some(format!(
        "{task} did not finish, so no backup is taken or deleted: run the restore again, or accept the data as it is with \
         `pilot backup release`"
    ))
}

/// What a backup lacks.
pub(super) fn warnings<'a>(details: &'a BackupDetails, backup: &str) -> &'a [Note] {
    details.warnings.get(backup).map_or(&[], Vec::as_slice)
}

fn warning_line(warning: &Note) -> String {
    format!("warning: {}", quiet(warning))
}

/// Whether a failure of this task is shown without the task's description.
pub(super) fn error_stands_alone(task: &BackupTask) -> bool {
    matches!(task, BackupTask::Keep { .. } | BackupTask::Unknown(_))
}

fn failure(outcome: &Outcome) -> Option<String> {
    let error = quiet(outcome.error.as_ref()?);
    Some(if error_stands_alone(&outcome.work) {
        error
    } else {
        findings::describe_error(&quiet(&describe(&outcome.work)), &Note::from(error))
    })
}

fn table(backups: &[Summary], holds: &Holds, is_partial: impl Fn(&Summary) -> bool) -> String {
    let row = |backup: &Summary| {
        let verified = match backup.verified {
            _ if is_partial(backup) => Cell::new(Tone::Bad, "partial"),
            _ if backup.damaged => Cell::new(Tone::Bad, "failed"),
            verified => Cell::plain(verified.map_or_else(|| "-".to_owned(), rfc3339)),
        };
        let cells = [quiet(&backup.name), rfc3339(backup.created), bytes(backup.bytes), bytes(backup.added_bytes)];
        let reasons = holds.reasons(&backup.name).map(|reasons| Cell::plain(reasons.join(", ")));
        cells.into_iter().map(Cell::plain).chain([verified]).chain(reasons).collect()
    };
    let rows: Vec<Vec<Cell>> = backups.iter().map(row).collect();
    let mut columns = vec!["NAME", "STARTED", "SIZE", "ADDED", "VERIFIED"];
    columns.extend(holds.has_reasons().then_some("KEPT"));
    table::render(Paint::for_stdout(), &columns, &rows)
}

pub(super) fn list(
    state: &BackupsRecord,
    details: &BackupDetails,
    holds: &Holds,
    restorable: &Restorable,
    output: Output,
) -> Done {
    let is_partial = |backup: &Summary| findings::is_partial(warnings(details, &backup.name));
    let partial: Vec<&String> = state.complete.iter().filter(|it| is_partial(it)).map(|it| &it.name).collect();
    let mut lines = vec![if state.complete.is_empty() {
        "no complete backups".to_owned()
    } else {
        table(&state.complete, holds, is_partial)
    }];
    let without_log = holds.without_log(&state.complete);
    let first_without_log = without_log.iter().map(|backup| backup.created.saturating_mul(1000)).min();
    lines.extend(restorable.lines(first_without_log));
    if let Some(last) = without_log.last() {
        lines
            .push(quiet(&format!("the backups up to {} have no log: restore them by name, without a time", last.name)));
    }
    lines.extend(holds.warnings(&state.complete).iter().map(|warning| quiet(warning)));
    let without_log: Vec<&String> = without_log.iter().map(|backup| &backup.name).collect();
    for (backup, warnings) in &details.warnings {
        let warnings = Vec::from_iter(warnings.iter().map(Note::as_str)).join("; ");
        lines.push(quiet(&format!("warning: backup {backup}: {warnings}")));
    }
    lines.extend(state.outcomes.last().and_then(failure));
    lines.extend(incomplete(details));
    lines.extend(state.task.as_ref().map(|running| task(running, details)));
    let json = json!({
        "backups": state.complete,
        "partial": partial,
        "task": state.task,
        "finished": state.outcomes,
        "warnings": details.warnings,
        "restore": details.restore,
        "incompleteRestore": details.incomplete,
        "restorable": restorable.json(),
        "holes": restorable.holes_json(first_without_log),
        "kept": holds.json(&state.complete),
        "withoutLog": without_log,
    });
    print(output, &json, &lines.join("\n"))
}

pub(super) fn show(backup: &Summary, warnings: &[Note], details: Option<(&Marker, &[Detail])>, output: Output) -> Done {
    let (mut json, mut lines) = (
        json!(backup),
        vec![table(std::slice::from_ref(backup), &Holds::default(), |_| findings::is_partial(warnings))],
    );
    json["warnings"] = json!(warnings);
    lines.extend(warnings.iter().map(warning_line));
    if let Some((marker, contents)) = details {
        json["keyId"] = json!(marker.key_id);
        json["members"] = json!(marker.members);
        let members = marker.members.iter().map(|(host, part)| {
            let member = &part.member;
            let rack = if member.rack.is_empty() { String::new() } else { format!(", rack {}", member.rack) };
            format!("member  {} ({host}){rack}, version {}, {}", member.pod, member.version, bytes(part.bytes))
        });
        lines.extend(members.map(|line| quiet(&line)));
        for detail in contents {
            json[detail.name] = detail.value.clone();
            lines.push(quiet(&format!("{:<7} {}", detail.name, detail.text)));
        }
        let key = marker.key_id.as_deref().unwrap_or("not encrypted");
        lines.push(quiet(&format!("key     {key}")));
    }
    print(output, &json, &lines.join("\n"))
}

pub(super) fn outcome(state: &State, outcome: &Outcome, output: Output) -> Done {
    if let Some(failure) = failure(outcome) {
        if outcome.work.is_backup() {
            let warnings = warnings(&state.details, outcome.work.backup());
            for warning in warnings.iter().filter(|warning| warning.missing().is_none()) {
                eprintln!("{}", warning_line(warning));
            }
        }
        bail!(failure);
    }
    let work = &outcome.work;
    let what = quiet(&describe(work));
    let mut json = json!({ "action": work.action(), "backup": work.backup(), "summary": null });
    let mut lines = vec![format!("{what} is complete")];
    let listed = state.record.complete.iter().find(|backup| backup.name == work.backup());
    if let (BackupTask::Create { .. }, Some(backup)) = (work, listed) {
        let warnings = warnings(&state.details, &backup.name);
        json["summary"] = json!(backup);
        json["warnings"] = json!(warnings);
        lines = vec![format!(
            "{what} is complete: {}, of which {} are new",
            bytes(backup.bytes),
            bytes(backup.added_bytes)
        )];
        lines.extend(warnings.iter().map(warning_line));
    }
    if let (BackupTask::Drill { .. }, Some(passed)) = (work, state.drills.passed) {
        json["action"] = json!(drill::NAME);
        json["seconds"] = json!(passed.seconds);
        json["notes"] = json!(state.drills.notes);
        lines = vec![format!("{what} passed in {}", duration(passed.seconds))];
        lines.extend(state.drills.notes.iter().map(|note| quiet(note)));
    }
    if let BackupTask::Keep { keeps, .. } = *work {
        json["action"] = json!(if keeps { "keep" } else { "release" });
        let result =
            if keeps { "is kept until you release it" } else { "is released, and left to the retention policy" };
        lines = vec![quiet(&format!("backup {} {result}", work.backup()))];
    }
    let restore = state.details.restore.as_ref().filter(|restore| restore.request == outcome.request);
    if let (true, Some(restore)) = (work.restores(), restore) {
        json["restore"] = json!(restore);
        if restore.dry_run {
            lines = vec![format!("dry run: the {what} passed its checks. Nothing was downloaded or changed")];
        }
        lines.extend(restore.notes.iter().filter(|note| note.starts_with(LATE_TARGET)).map(|note| quiet(note)));
        lines.extend(incomplete(&state.details));
    }
    print(output, &json, &lines.join("\n"))
}

pub(super) fn approval(cluster: &Cluster, state: &State, task: &Task, output: Output) -> Done {
    let Cluster { namespace, name, .. } = cluster;
    let id = quiet(task.id.as_str());
    let backup = quiet(task.work.backup());
    let since = task.work.target_time().ok().flatten().map_or_else(|| "that backup".to_owned(), time::format);
    let restore = state.details.restore_of(&task.id);
    let left_out = restore.and_then(Restore::left_out_note);
    let left_out = left_out.map(|note| format!(" Note that {}.", quiet(note))).unwrap_or_default();
    let text = format!(
        "backup {backup} is staged, and no data has changed yet. Writes since {since} will be lost.{left_out}\n\
         Stop the clients, then run:\n  pilot approve -n {namespace} {id}\n  pilot backup wait -n {namespace} {name}"
    );
    print(output, &json!({ "action": task.work.action(), "backup": backup, "approval": id, "restore": restore }), &text)
}
