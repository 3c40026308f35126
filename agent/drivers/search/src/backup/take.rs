//! The steps of a backup.

use super::api::{Api, POLL_EVERY, Snapshot, shard_shortage};
use super::definitions::{self, Definitions, Reading};
use super::repository::Repository;
use super::restore::live::Live;
use super::restore::{drill, indices, some_of};
use super::{Backups, bytes, catalog, damage, rotation, status};
use driver_core::backup::{Meter, Result, Workspace, name_matches};
use hyper::Method;
use protocol::backup::{Failure, StepResult, Summary, findings};
use serde_json::{Value, json};
use steps::backup::StepRun;

/// The workspace entry with the name of the snapshot that was started.
const STARTED: &str = "snapshot";
/// The workspace entry that is true while the cleanup must delete even a finished snapshot, and false after its commit.
///
/// The server may finish a snapshot whose backup was cancelled or postponed, or report success for one that it cannot read.
/// Either would become `latest`, and retention would not know it.
const PROVISIONAL: &str = "provisional";
/// A snapshot's metadata holds at most 1,024 bytes.
const LONGEST_REASON: usize = 200;

impl Backups {
    pub(super) async fn start_snapshot(&self, run: &StepRun, api: &mut Api) -> Result<StepResult> {
        let workspace = Workspace(&self.settings.workspace);
        let name = run.task.work.backup();
        let own = self.own(api, run).await?;
        self.enter_in_directory(api, run).await?;
        workspace.save(STARTED, &name)?;
        let holdings = catalog::holdings(&self.stored_lists(api, &own, run).await?);
        let result = StepResult::of_notes([holdings.to_string()]);
        if own.catalog.has_started(name) {
            return Ok(result);
        }
        let path = self.choose(api, &own, run).await?.snapshot(name);
        workspace.save(PROVISIONAL, &true)?;
        // A member that was lost during a drill or a backup has not cleaned up.
        drill::discard(api).await?;
        indices::delete_prefixed(api, definitions::PREFIX).await?;
        let mut request = self.prepare(run, api).await?;
        match api.send(Method::PUT, &path, Some(request.clone())).await {
            // Only `partial: false` keeps clients from deleting an index during the snapshot, so that is tried first.
            Err(error) if error.server_text.contains("primary shards") => {
                request["partial"] = json!(true);
                api.send(Method::PUT, &path, Some(request)).await?;
            }
            answer => drop(answer?),
        }
        Ok(result)
    }

    /// Stores the definitions, and returns the request for the snapshot.
    async fn prepare(&self, run: &StepRun, api: &mut Api) -> Result<Value> {
        let live = Live::read_names(api).await?;
        let metadata = catalog::metadata(run.task.cluster.as_str(), &self.settings.namespace);
        // By default, OpenSearch leaves closed indices out.
        let mut request = json!({ "partial": false, "expand_wildcards": "all", "metadata": metadata });
        let excluded = excluded(&live, &run.task.work.scope().exclude);
        if !excluded.is_empty() {
            request["indices"] = json!(all_but(&live, &excluded));
            request["ignore_unavailable"] = json!(true);
            request["metadata"][catalog::EXCLUDED] = json!(some_of(excluded));
        }
        let index = definitions_index(run.task.work.backup());
        // A cluster at its shard limit or with full disks takes no new index, and needs its backup all the more.
        match self.store_definitions(api, &live, &index).await {
            Ok(left_out) if left_out.is_empty() => {}
            Ok(left_out) => {
                tracing::warn!("the backup has no room for {}", left_out.join(", "));
                request["metadata"][catalog::OVERSIZED] = json!(shortened(&some_of(left_out)));
            }
            Err(error) => {
                api.delete(&indices::path(&index)).await?;
                request["metadata"][catalog::NO_DEFINITIONS] = json!(short_reason(&error));
            }
        }
        Ok(request)
    }

    /// Returns the names of those that do not fit.
    async fn store_definitions(&self, api: &mut Api, live: &Live, index: &str) -> Result<Vec<String>> {
        let Reading { objects, left_out } = definitions::read_live(api, self.product, definitions::LARGEST).await?;
        let closed = live.indices.iter().filter(|(_, index)| index.is_closed).map(|(name, _)| name.clone()).collect();
        Definitions { objects, closed }.store(api, index).await?;
        Ok(left_out)
    }
}

/// It is published with the backup, so of the server's words it has only its shard counts or the name of a block.
fn short_reason(failure: &Failure) -> &str {
    // The client takes a block's status 403 for a failed login.
    let texts = [&failure.server_text, &failure.message];
    let block = texts.into_iter().find_map(|text| text.find("blocked by").map(|start| &text[start..]));
    let reason = block.or_else(|| shard_shortage(&failure.server_text)).unwrap_or(failure.message.as_str());
    let reason = reason.split_once(';').map_or(reason, |(first, _)| first);
    shortened(reason)
}

fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(LONGEST_REASON)]
}

fn definitions_index(backup: &str) -> String {
    format!("{}{}", definitions::PREFIX, backup.replace('-', ""))
}

/// The indices and data streams that these patterns name. As in a restore, a leading dot must be written out.
fn excluded<'a>(live: &'a Live, patterns: &[String]) -> Vec<&'a String> {
    let plain = live.indices.iter().filter(|(_, index)| index.stream.is_none()).map(|(name, _)| name);
    let matches =
        |pattern: &str, name: &str| name_matches(pattern, name) && pattern.starts_with('.') == name.starts_with('.');
    plain.chain(&live.streams).filter(|name| patterns.iter().any(|pattern| matches(pattern, name))).collect()
}

/// The servers would keep the backing indices of an excluded data stream.
fn all_but(live: &Live, excluded: &[&String]) -> Vec<String> {
    let mut expressions = vec!["*".to_owned()];
    expressions.extend(excluded.iter().map(|name| format!("-{name}")));
    for (name, index) in &live.indices {
        if index.stream.as_ref().is_some_and(|stream| excluded.contains(&stream)) {
            expressions.push(format!("-{name}"));
        }
    }
    expressions
}

/// Waits until the snapshot has ended, and says what it lacks.
pub(super) async fn await_upload(name: &str, api: &mut Api, meter: &Meter) -> Result<StepResult> {
    let repository = rotation::locate(api, Repository::OWN, name).await?;
    let path = &repository.snapshot(name);
    while api.snapshot(path).await?.is_some_and(|snapshot| snapshot.state == "IN_PROGRESS") {
        let stats = status(api, path).await;
        let stats = damage::check(api, repository, stats).await?;
        meter.set(bytes(&stats, "processed"), bytes(&stats, "incremental"));
        tokio::time::sleep(POLL_EVERY).await;
    }
    match api.usable_snapshot(path).await {
        Ok(snapshot) => Ok(StepResult::of_notes(notes(&snapshot))),
        Err(failure) => damage::check(api, repository, Err(failure)).await,
    }
}

fn notes(snapshot: &Snapshot) -> Vec<String> {
    let mut notes = Vec::new();
    let incomplete = snapshot.incomplete_indices();
    if !incomplete.is_empty() {
        notes.push(findings::partial(format!(
            "it lacks shards of {}: bring their nodes back, restore or delete these indices, or list them in \
             `backup.exclude`",
            some_of(incomplete)
        )));
    }
    notes.extend(catalog::missing_definitions(snapshot));
    notes.extend(catalog::omission(snapshot));
    notes
}

pub(super) async fn commit(run: &StepRun, api: &mut Api, workspace: Workspace<'_>) -> Result<StepResult> {
    // If an earlier attempt passed, the cluster state may already list the backup.
    if workspace.load::<bool>(PROVISIONAL)?.is_none() {
        workspace.save(PROVISIONAL, &true)?;
    }
    let repository = rotation::locate(api, Repository::OWN, run.task.work.backup()).await?;
    let path = &repository.snapshot(run.task.work.backup());
    let name = api.usable_snapshot(path).await?.snapshot;
    let stats = status(api, path).await;
    let stats = damage::check(api, repository, stats).await?;
    workspace.save(PROVISIONAL, &false)?;
    // Another tool's snapshot can hold the index. The cleanup then deletes it.
    if let Err(error) = api.delete(&indices::path(&definitions_index(&name))).await {
        tracing::debug!(%error, "cannot delete the index with the backup's definitions yet");
    }
    let added_bytes = bytes(&stats, "incremental");
    Ok(Summary { name, created: run.task.started, bytes: bytes(&stats, "total"), added_bytes, ..Summary::default() }
        .into())
}

/// Removes what this member's last backup has left.
pub(super) async fn clean_up(api: &mut Api, workspace: Workspace<'_>) -> Result<()> {
    let Some(name) = workspace.load::<String>(STARTED)? else { return Ok(()) };
    let deleted = delete_unfinished(api, &name, workspace.load(PROVISIONAL)? == Some(true)).await;
    api.delete(&indices::path(&definitions_index(&name))).await.and(deleted)
}

/// Deleting a snapshot also stops it.
async fn delete_unfinished(api: &mut Api, name: &str, is_provisional: bool) -> Result<()> {
    let path = rotation::locate(api, Repository::OWN, name).await?.snapshot(name);
    if api.snapshot(&path).await?.is_some_and(|snapshot| is_provisional || !snapshot.is_usable()) {
        api.delete(&path).await?;
    }
    Ok(())
}
