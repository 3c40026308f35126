//! What a restore covers, and whether it fits the cluster.

use super::live::Live;
use super::{Stored, some_of};
use crate::backup::api::{Api, Snapshot, number, rows};
use crate::backup::repository::Repository;
use crate::backup::{damage, definitions, is_scratch_index};
use driver_core::backup::{Result, name_matches};
use hyper::Method;
use protocol::backup::{Assignment, Failure, findings};
use protocol::restore::Selection;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The start of the name of every index that a restore creates for itself.
const TEMPORARY: &str = ".pilot-restore-";
/// The starts of the names that every cluster creates for itself.
const GENERATED: [&str; 4] = [".", "security-auditlog-", "top_queries-", "ilm-history-"];

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Plan {
    /// The snapshot's path in the API.
    pub(super) path: String,
    /// The start of the names of this restore's temporary indices.
    pub(super) prefix: String,
    pub(super) replaces: bool,
    /// The name in the backup and the new name, for `--as`.
    pub(super) rename: Option<(String, String)>,
    /// Whether the cluster had users' data, which a failed switch would put out of service.
    pub(super) has_live_data: bool,
    /// The selected data streams, by their names in the backup.
    pub(super) streams: Vec<String>,
    /// The selected indices, backing indices included.
    pub(super) indices: Vec<Index>,
    /// Whether the user has selected nothing, and so everything.
    pub(super) is_whole: bool,
    /// The index with the backup's templates and pipelines.
    pub(super) definitions: Option<Index>,
    /// The selected indices that are left out, because the backup lacks some of their shards.
    skipped: Vec<String>,
    /// Those that are restored with these shards empty. They replace nothing.
    pub(super) incomplete: Vec<String>,
    /// The snapshot's repository, if this cluster writes to it.
    pub(super) own_repository: Option<Repository>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Index {
    pub(super) number: usize,
    /// Its name in the backup.
    pub(super) name: String,
    /// Its name after the restore.
    pub(super) target: String,
    /// The selected data stream that it backs.
    pub(super) stream: Option<String>,
    pub(super) bytes: u64,
}

impl Index {
    /// The name of a workspace entry about this index.
    pub(super) fn entry(&self, kind: &str) -> String {
        format!("{kind}-{}", self.number)
    }
}

fn is_generated(name: &str) -> bool {
    GENERATED.iter().any(|prefix| name.starts_with(prefix)) || is_scratch_index(name)
}

/// Whether an index is named like one of this stream: `.ds-STREAM-[DATE-]NUMBER`, after any prefix that ILM has added.
pub(super) fn backs(index: &str, stream: &str) -> bool {
    let is_generation = |text: &str| text.len() >= 6 && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_date = |text: &str| text.len() == 10 && text.split('.').map(str::len).eq([4, 2, 2]);
    let rest = [".ds-", ".fs-"].iter().find_map(|kind| Some(index.split_once(&format!("{kind}{stream}-"))?.1));
    rest.is_some_and(|rest| match rest.split_once('-') {
        Some((date, generation)) => is_date(date) && is_generation(generation),
        None => is_generation(rest),
    })
}

fn check_new_name(name: &str) -> Result<()> {
    let is_plain = name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-_.".contains(c));
    if is_plain && name.len() <= 200 && name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return Ok(());
    }
    Err(Failure::permanent(format!(
        "`{name}` cannot be the new name: use up to 200 lowercase letters, digits, `-`, `_` and `.`, starting with a \
         letter or digit"
    )))
}

impl Plan {
    pub(super) async fn read(
        api: &mut Api,
        stored: &Stored,
        task: &Assignment,
        selection: &Selection,
        live: &Live,
    ) -> Result<Self> {
        let path = &stored.path;
        let snapshot = api.usable_snapshot(path).await?;
        let sizes = format!("{path}/_status?filter_path=snapshots.indices.*.stats.total");
        let sizes = damage::or_null(api.send(Method::GET, &sizes, None).await)?;
        Ok(Self {
            path: path.clone(),
            own_repository: stored.own_repository,
            prefix: format!("{TEMPORARY}{}-", task.started),
            replaces: task.work.replaces(),
            has_live_data: live.indices.keys().chain(&live.streams).any(|name| !is_generated(name)),
            ..Self::select(&snapshot, selection, &sizes["snapshots"][0]["indices"])?
        })
    }

    pub(super) fn select(snapshot: &Snapshot, selection: &Selection, sizes: &Value) -> Result<Self> {
        let stream_of = |index: &str| snapshot.data_streams.iter().filter(|stream| backs(index, stream)).max();
        let selects = |pattern: &str, name: &str| {
            // A pattern means whole streams. A backing index is selected only by its own name.
            let is_hidden = name.starts_with('.') != pattern.starts_with('.') || stream_of(name).is_some();
            pattern == name || (name_matches(pattern, name) && !is_hidden)
        };
        let is_default = |name: &str| !is_generated(name) && stream_of(name).is_none();
        let mut names: Vec<&str> = snapshot.indices.iter().chain(&snapshot.data_streams).map(String::as_str).collect();
        names.retain(|name| !is_scratch_index(name));
        names.sort_unstable();
        if let Some(unknown) = selection.only.iter().find(|pattern| !names.iter().any(|name| selects(pattern, name))) {
            let known = some_of(names.iter().filter(|name| is_default(name)));
            return Err(Failure::permanent(format!("the backup has no index `{unknown}`; it has {known}")));
        }
        names.retain(|name| match &selection.only[..] {
            [] => is_default(name),
            patterns => patterns.iter().any(|pattern| selects(pattern, name)),
        });
        let mut plan = Self { is_whole: selection.only.is_empty(), ..Self::default() };
        if let Some(rename) = &selection.rename {
            check_new_name(rename)?;
            let [name] = names[..] else {
                return Err(Failure::permanent(format!("--as needs one index, but --only selects {}", some_of(names))));
            };
            plan.rename = Some((name.to_owned(), rename.clone()));
        }
        plan.streams =
            snapshot.data_streams.iter().filter(|stream| names.contains(&stream.as_str())).cloned().collect();
        let mut all: Vec<&String> = snapshot.indices.iter().collect();
        all.sort_unstable();
        let incomplete = snapshot.incomplete_indices();
        for (number, name) in all.into_iter().enumerate() {
            let is_incomplete = incomplete.contains(name.as_str());
            if name.starts_with(definitions::PREFIX) && !is_incomplete {
                plan.definitions =
                    Some(Index { number, name: name.clone(), target: String::new(), stream: None, bytes: 0 });
            }
            let stream = stream_of(name).filter(|stream| plan.streams.contains(stream)).cloned();
            let target = match &stream {
                Some(stream) => name.replacen(&format!("s-{stream}-"), &format!("s-{}-", plan.target(stream)), 1),
                None if names.contains(&name.as_str()) => plan.target(name).to_owned(),
                None => continue,
            };
            if is_incomplete {
                if stream.is_none() && plan.rename.is_none() {
                    plan.skipped.push(name.clone());
                    continue;
                }
                plan.incomplete.push(name.clone());
            }
            let bytes = sizes[name]["stats"]["total"]["size_in_bytes"].as_u64().unwrap_or_default();
            plan.indices.push(Index { number, name: name.clone(), target, stream, bytes });
        }
        Ok(plan)
    }

    /// The note that makes the restore partial, if the backup lacks shards of the selection.
    pub(super) fn missing_shards(&self) -> Option<String> {
        let mut parts = Vec::new();
        if !self.skipped.is_empty() {
            parts.push(format!("of {} (not restored: --as gets the other shards)", some_of(&self.skipped)));
        }
        if !self.incomplete.is_empty() {
            parts.push(format!("of {} (restored with these shards empty)", some_of(&self.incomplete)));
        }
        (!parts.is_empty()).then(|| findings::partial(format!("it lacks shards {}", parts.join(", and "))))
    }

    /// The name of a selected index or data stream after the restore.
    pub(super) fn target<'a>(&'a self, name: &'a str) -> &'a str {
        self.rename.as_ref().map_or(name, |(_, new)| new)
    }

    pub(super) fn snapshot(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// The indices that back no selected data stream.
    pub(super) fn plain(&self) -> impl Iterator<Item = &Index> {
        self.indices.iter().filter(|index| index.stream.is_none())
    }

    /// Refuses names that are taken by something that this restore may not or cannot replace.
    pub(super) fn check(&self, live: &Live) -> Result<()> {
        for stream in &self.streams {
            let target = self.target(stream);
            if live.has(target) {
                return Err(Failure::permanent(format!(
                    "{target} already exists, and a data stream cannot replace it: leave it out with --only, or restore \
                     it beside the live one with `--only {stream} --as NAME`. If a failed restore left it, delete it first"
                )));
            }
        }
        for Index { name, target, stream, .. } in &self.indices {
            let beside = format!("restore with `--only {} --as NAME`", stream.as_ref().unwrap_or(name));
            let problem = match live.indices.get(target) {
                None if live.has(target) => format!("{target} is now an alias or a data stream: {beside}"),
                None => continue,
                Some(found) if found.stream.is_some() || stream.is_some() => {
                    format!("index {target} already exists, and a backing index cannot be replaced: {beside}")
                }
                Some(_) if !self.replaces => {
                    format!("index {target} already exists: leave it out with --only, {beside}, or use --replace")
                }
                Some(found) if found.is_protected => {
                    format!(
                        "index {target} cannot be replaced while it has `index.blocks.read_only`: remove that setting"
                    )
                }
                Some(_) => continue,
            };
            return Err(Failure::permanent(problem));
        }
        Ok(())
    }

    pub(super) async fn check_space(&self, api: &mut Api) -> Result<()> {
        let disks = api.get("/_cat/allocation?h=disk.avail&format=json&bytes=b").await?;
        let free: u64 = rows(&disks).map(|disk| number(&disk["disk.avail"])).sum();
        let needed: u64 = self.indices.iter().map(|index| index.bytes).sum();
        if free >= needed {
            return Ok(());
        }
        let (free, needed) = (free >> 20, needed.div_ceil(1 << 20));
        Err(Failure::permanent(format!(
            "the data nodes have {free} MiB free, but {needed} MiB are needed beside the live data: add space"
        )))
    }

    /// The contents, and what the user should know before approving.
    pub(super) fn notes(&self, live: &Live) -> Vec<String> {
        if self.indices.is_empty() {
            return vec!["the backup has no whole indices of users, so no index is restored".to_owned()];
        }
        let targets = self.plain().map(|index| index.target.as_str());
        let (replaced, created): (Vec<&str>, Vec<&str>) = targets.partition(|target| live.has(target));
        let streams = self.streams.iter().map(|stream| self.target(stream)).collect();
        let mut notes = Vec::new();
        for (what, names) in
            [("replaces indices", replaced), ("creates indices", created), ("creates data streams", streams)]
        {
            if !names.is_empty() {
                notes.push(format!("{what}: {}", some_of(names)));
            }
        }
        notes.push("restored indices have no ILM or ISM policy, which could delete them: attach it again".to_owned());
        if !self.streams.is_empty() {
            notes.push("a data stream with a `data_retention` is restored with its lifecycle disabled".to_owned());
        }
        if !live.named(TEMPORARY).is_empty() {
            notes.push(format!("an earlier restore has left hidden indices `{TEMPORARY}*`"));
        }
        notes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn select(only: &[&str]) -> Result<Vec<String>> {
        let snapshot = json!({
            "indices": [
                "items", "items-old", ".kibana_1", ".ds-ilm-history-7-2026.01.01-000001", ".ds-logs-000002",
                "shrink-ab-.ds-logs-2026.01.01-000001", ".ds-logs-eu-000001",
            ],
            "data_streams": ["logs", "logs-eu", "ilm-history-7"],
        });
        let mut selection = Selection { only: only.iter().map(ToString::to_string).collect(), rename: None };
        if let [entry] = only
            && let Some((name, rename)) = entry.split_once(" as ")
        {
            selection = Selection { only: vec![name.to_owned()], rename: Some(rename.to_owned()) };
        }
        let plan = Plan::select(&serde_json::from_value(snapshot).unwrap(), &selection, &Value::Null)?;
        Ok(plan.indices.into_iter().map(|index| index.target).collect())
    }

    #[test]
    fn whole_restore_leaves_out_what_the_cluster_generates() {
        let expected =
            [".ds-logs-000002", ".ds-logs-eu-000001", "items", "items-old", "shrink-ab-.ds-logs-2026.01.01-000001"];
        assert_eq!(select(&[]).unwrap(), expected);
        assert_eq!(select(&[".kib*"]).unwrap(), [".kibana_1"]);
    }

    #[test]
    fn renamed_stream_takes_only_its_own_backing_indices() {
        assert_eq!(select(&["logs as was"]).unwrap(), [".ds-was-000002", "shrink-ab-.ds-was-2026.01.01-000001"]);
        assert_eq!(select(&[".ds-logs-000002 as was"]).unwrap(), ["was"]);
    }

    #[test]
    fn selection_that_cannot_be_met_is_refused() {
        for (only, text) in [
            ("orders", "no index `orders`; it has items, items-old, logs, logs-eu"),
            ("shrink*", "no index"),
            ("item* as was", "selects items, items-old"),
            ("items as Was", "cannot be the new name"),
            ("items as $1", "cannot be the new name"),
        ] {
            let refusal = select(&[only]).unwrap_err().message;
            assert!(refusal.contains(text), "{refusal}");
        }
    }
}
