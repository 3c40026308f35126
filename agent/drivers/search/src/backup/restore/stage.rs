//! Restores the selected indices under hidden names, and proves that they can be switched to.

use super::allocation::{self, DataNodes};
use super::application::PIPELINES;
use super::live::Live;
use super::losses::Losses;
use super::plan::{Index, Plan};
use super::{Restore, indices, some_of, wrong_count};
use crate::backup::api::{POLL_EVERY, number, rows};
use crate::backup::damage;
use driver_core::backup::{Meter, Result};
use hyper::Method;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const SETTINGS: &str = "settings";
/// The workspace entry with the settings of the backing indices.
const BACKING: &str = "backing-settings";
const UNMET: &str = "unmet-allocation";
const STAGED: &str = "staged";
/// With these, a lifecycle policy would go on from the index's original age, and might delete it at once.
pub(super) const POLICIES: [&str; 3] = [
    "index.lifecycle.name",
    "index.plugins.index_state_management.policy_id",
    "index.opendistro.index_state_management.policy_id",
];

/// The settings of an index in the backup. Staging overrides some of them.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Settings(pub(super) Value);

impl Settings {
    /// Whether it is a searchable snapshot, which has no local files to clone.
    pub(super) fn is_mounted(&self) -> bool {
        self.0["index.store.type"] == "snapshot"
    }

    /// What a clone must not inherit from the staged index.
    pub(super) fn of_clone(&self) -> Value {
        let defaults =
            [("index.hidden", "false"), ("index.number_of_replicas", "1"), ("index.auto_expand_replicas", "false")];
        defaults.into_iter().map(|(name, default)| (name, self.0[name].as_str().unwrap_or(default))).collect()
    }

    /// Null removes a block.
    pub(super) fn blocks(&self) -> Value {
        let names = ["index.blocks.write", "index.blocks.read", "index.blocks.read_only"];
        names.into_iter().map(|name| (name, self.0[name].clone())).collect()
    }
}

impl Plan {
    pub(super) fn staged_name(&self, index: &Index) -> String {
        format!("{}s-{}", self.prefix, index.name)
    }

    /// The name of a copy that no pattern for the index itself matches. Each takes a request of its own.
    pub(super) fn numbered_name(&self, index: &Index) -> String {
        format!("{}{}", self.prefix, index.number)
    }

    /// The start of the names of indices without data, which only show a definition in the backup.
    pub(super) fn probe_prefix(&self) -> String {
        format!("{}p-", self.prefix)
    }

    /// A request for such indices. The servers have no other way to read a snapshot's settings and aliases.
    pub(super) fn probe(&self, indices: &[&Index]) -> Value {
        let mut request = prefixed(indices, &self.probe_prefix(), &["index.blocks.metadata"]);
        request["index_settings"] = json!({ allocation::ENABLE: "none" });
        request
    }
}

/// A request to restore indices under a prefix, without their aliases, their policies and these settings.
fn prefixed(indices: &[&Index], prefix: &str, ignored: &[&str]) -> Value {
    json!({
        "indices": indices.iter().map(|index| &index.name).collect::<Vec<_>>(),
        "include_global_state": false,
        "include_aliases": false,
        "rename_pattern": "^(.+)$",
        "rename_replacement": format!("{prefix}$1"),
        "ignore_index_settings": POLICIES.iter().chain(ignored).collect::<Vec<_>>(),
    })
}

impl Restore<'_> {
    /// The settings of the indices that back no stream, by their names in the backup.
    pub(super) fn settings(&self) -> Result<BTreeMap<String, Settings>> {
        self.workspace.require(SETTINGS)
    }

    /// The number of documents of each staged index, by its name in the backup.
    pub(super) fn staged(&self) -> Result<BTreeMap<String, u64>> {
        self.workspace.require(STAGED)
    }

    /// The settings of all indices of the plan.
    pub(super) fn all_settings(&self) -> Result<BTreeMap<String, Settings>> {
        let mut all: BTreeMap<String, Settings> = self.workspace.load(BACKING)?.unwrap_or_default();
        all.extend(self.settings()?);
        Ok(self.plan.indices.iter().filter_map(|index| all.remove_entry(&index.name)).collect())
    }

    /// The allocation settings that the restore drops, by the name of their index in the backup.
    pub(super) fn unmet_allocation(&self) -> Result<BTreeMap<String, Vec<String>>> {
        Ok(self.workspace.load(UNMET)?.unwrap_or_default())
    }

    async fn check_allocation(&mut self) -> Result<BTreeMap<String, Vec<String>>> {
        let nodes = DataNodes::read(self.api).await?;
        let mut by_index = BTreeMap::new();
        for (name, settings) in self.all_settings()? {
            let unmet = nodes.unmet(&settings.0);
            if !unmet.is_empty() && !settings.is_mounted() {
                tracing::warn!("restoring index {name} without {}, which no member satisfies", unmet.join(", "));
                by_index.insert(name, unmet);
            }
        }
        Ok(by_index)
    }

    /// Returns notes for the user.
    pub(super) async fn stage(&mut self, meter: &Meter) -> Result<Vec<String>> {
        let (plan, workspace) = (self.plan, self.workspace);
        let settings = self.settings()?;
        let unmet = workspace.once(UNMET, self.check_allocation()).await?;
        self.stage_definitions().await?;
        self.read_aliases_early().await?;
        // A data stream is downloaded again in the switch. An empty cluster has nothing that this proof would protect.
        let is_staged =
            |index: &&Index| settings.get(&index.name).map_or(plan.has_live_data, |found| !found.is_mounted());
        let wanted: Vec<&Index> = plan.indices.iter().filter(is_staged).collect();
        let live = Live::read(self.api).await?;
        // The server creates all indices of a request at once, so a lost answer leaves none missing.
        let mut requests: BTreeMap<&[String], Vec<&Index>> = BTreeMap::new();
        for index in wanted.iter().filter(|index| !live.has(&plan.staged_name(index))) {
            let dropped = unmet.get(&index.name).map(Vec::as_slice).unwrap_or_default();
            requests.entry(dropped).or_default().push(index);
        }
        for (dropped, indices) in requests {
            let request = self.staging_request(&indices, dropped).await?;
            self.request(request).await?;
        }
        let staged = self.await_download(&wanted, |index| plan.staged_name(index), meter).await?;
        // A failed copy would keep the cluster red while the restore waits for its approval.
        for index in wanted.iter().filter(|index| !staged.contains_key(&index.name)) {
            self.api.delete(&indices::path(&plan.staged_name(index))).await?;
        }
        workspace.save(STAGED, &staged)?;
        let losses = Losses::load(workspace)?;
        if let Some(failure) = losses.failure()
            && plan.indices.iter().all(|index| losses.has(&index.name))
        {
            return Err(failure);
        }
        let mut notes = Vec::from_iter(losses.warning());
        if !unmet.is_empty() {
            let short = |names: &[String]| names.join(", ").replace("index.routing.allocation.", "");
            let dropped = unmet.iter().map(|(index, names)| format!("{index} ({})", short(names)));
            notes.push(format!("drops allocation settings that no member satisfies: {}", some_of(dropped)));
        }
        Ok(notes)
    }

    /// Starts to stage one index under its [`Plan::numbered_name`].
    pub(super) async fn start_copy(&mut self, index: &Index, dropped: &[String]) -> Result<()> {
        let mut request = self.staging_request(&[index], dropped).await?;
        request["rename_replacement"] = json!(self.plan.numbered_name(index));
        self.request(request).await
    }

    /// A request for these indices under their staged names: hidden, read-only and without replicas.
    async fn staging_request(&mut self, indices: &[&Index], dropped: &[String]) -> Result<Value> {
        let mut ignored = vec!["index.blocks.*", allocation::ENABLE];
        ignored.extend(dropped.iter().map(String::as_str));
        let mut request = prefixed(indices, &format!("{}s-", self.plan.prefix), &ignored);
        request["index_settings"] = self.unmanaged().await?;
        request["index_settings"]["index.hidden"] = json!(true);
        request["index_settings"]["index.blocks.write"] = json!(true);
        request["index_settings"]["index.number_of_replicas"] = json!(0);
        request["index_settings"]["index.auto_expand_replicas"] = json!("false");
        Ok(request)
    }

    /// Saves the settings of the plan's indices, and records those whose metadata is damaged.
    pub(super) async fn read_settings(&mut self) -> Result<()> {
        if self.workspace.load::<Value>(SETTINGS)?.is_some() {
            return Ok(());
        }
        let names = "index.hidden,index.number_of_*,index.auto_expand_replicas,index.blocks.*,index.store.type";
        let pipelines = PIPELINES.map(|(name, _)| name).join(",");
        let query =
            format!("_settings/{names},{pipelines},{}?flat_settings=true&expand_wildcards=all", allocation::ALL);
        let all: Vec<&Index> = self.plan.indices.iter().collect();
        let mut plain = BTreeMap::new();
        let mut backing = BTreeMap::new();
        let mut batches = vec![&all[..]];
        // To the server, an empty list means everything.
        while let Some(batch) = batches.pop().filter(|batch| !batch.is_empty()) {
            let found = match (self.read_probes(self.plan.probe(batch), &query).await, batch) {
                (Ok(found), _) => found,
                (Err(failure), [index]) => {
                    self.lose(index.stream.as_ref().unwrap_or(&index.name), failure).await?;
                    continue;
                }
                (Err(failure), _) if damage::is_damage(&failure) => {
                    batches.extend(batch.chunks(batch.len().div_ceil(2)));
                    continue;
                }
                (Err(failure), _) => return Err(failure),
            };
            for Index { name, stream, .. } in batch {
                let Some(found) = found.get(format!("{}{name}", self.plan.probe_prefix())) else {
                    let why = format!("the server does not restore {name}: leave it out with --only");
                    return Err(Failure::permanent(why));
                };
                let group = if stream.is_some() { &mut backing } else { &mut plain };
                group.insert(name, Settings(found["settings"].clone()));
            }
        }
        self.workspace.save(BACKING, &backing)?;
        self.workspace.save(SETTINGS, &plain)
    }

    /// Creates the indices of a [`Plan::probe`], asks about them, and deletes them.
    pub(super) async fn read_probes(&mut self, request: Value, query: &str) -> Result<Value> {
        self.delete_probes().await?;
        self.request(request).await?;
        let found = self.api.send(Method::GET, &format!("/{}*/{query}", self.plan.probe_prefix()), None).await;
        self.delete_probes().await?;
        found
    }

    async fn delete_probes(&mut self) -> Result<()> {
        let probes = Live::read(self.api).await?.named(&self.plan.probe_prefix());
        indices::delete_temporary(self.api, &probes).await
    }

    pub(super) async fn request(&mut self, mut body: Value) -> Result<()> {
        body["partial"] = json!(!self.plan.incomplete.is_empty());
        self.api.send(Method::POST, &format!("{}/_restore", self.plan.path), Some(body)).await.map(drop)
    }

    /// The settings that keep OpenSearch's ISM from attaching a policy by its template. Only that plugin knows them.
    pub(super) async fn unmanaged(&mut self) -> Result<Value> {
        let plugins = self.api.get("/_cat/plugins?h=component&format=json").await?;
        if rows(&plugins).any(|plugin| plugin["component"] == "opensearch-index-management") {
            return Ok(json!({ "index.plugins.index_state_management.auto_manage": false }));
        }
        Ok(json!({}))
    }

    /// The indices with a shard that came from the snapshot, each with the bytes downloaded.
    pub(super) async fn downloads(&mut self) -> Result<BTreeMap<String, u64>> {
        let table = self.api.get("/_cat/recovery?h=index,snapshot,bytes_recovered&format=json&bytes=b").await?;
        let mut downloads = BTreeMap::new();
        for row in rows(&table).filter(|row| row["snapshot"] == self.plan.snapshot()) {
            let index = row["index"].as_str().unwrap_or_default();
            *downloads.entry(index.to_owned()).or_default() += number(&row["bytes_recovered"]);
        }
        Ok(downloads)
    }

    /// Waits until the copies of these indices have all their primaries. Returns the numbers of documents by the names in
    /// the backup, without the indices that are damaged.
    pub(super) async fn await_download(
        &mut self,
        wanted: &[&Index],
        copy_of: impl Fn(&Index) -> String,
        meter: &Meter,
    ) -> Result<BTreeMap<String, u64>> {
        let bytes = wanted.iter().map(|index| index.bytes).sum();
        let mut counts = BTreeMap::new();
        for index in wanted {
            let documents = loop {
                if let Some(result) = indices::documents(self.api, &copy_of(index)).await.transpose() {
                    break result;
                }
                let downloads = self.downloads().await?;
                meter.set(wanted.iter().filter_map(|index| downloads.get(&copy_of(index))).sum(), bytes);
                tokio::time::sleep(POLL_EVERY).await;
            };
            match documents {
                Ok(documents) => {
                    counts.insert(index.name.clone(), documents);
                }
                Err(failure) => self.lose(&index.name, failure).await?,
            }
        }
        Ok(counts)
    }

    /// Fails unless this index has the number of documents that was staged.
    pub(super) async fn require_documents(&mut self, index: &str, expected: u64) -> Result<()> {
        let found = indices::await_documents(self.api, index).await?;
        if found == expected { Ok(()) } else { Err(wrong_count(index, found, expected)) }
    }

    /// Checks the names again, and tries each clone: shard limits, watermarks and allocation rules can all forbid one.
    pub(super) async fn recheck(&mut self) -> Result<()> {
        let (plan, live, staged) = (self.plan, Live::read(self.api).await?, self.staged()?);
        plan.check(&live)?;
        self.check_direct(&live).await?;
        let (settings, trial) = (self.settings()?, format!("{}trial", plan.prefix));
        for index in plan.plain() {
            let (Some(settings), Some(expected)) = (settings.get(&index.name), staged.get(&index.name)) else {
                continue;
            };
            let source = plan.staged_name(index);
            self.require_documents(&source, *expected).await?;
            let mut settings = settings.of_clone();
            settings["index.hidden"] = json!(true);
            self.api.delete(&indices::path(&trial)).await?;
            self.start_clone(&source, &trial, json!({ "settings": settings })).await?;
            self.require_documents(&trial, *expected).await?;
            // A live alias may filter by a field that the backup lacks.
            let aliases = live.indices.get(&index.target).into_iter().flat_map(|found| &found.aliases);
            let aliases = aliases.map(|(alias, definition)| (format!("{trial}-{alias}"), definition.clone()));
            self.add_filtered_aliases(&trial, aliases.collect()).await.map_err(|error| Failure {
                message: format!(
                    "an alias of {} does not fit the backup, so remove it or use --as: {error}",
                    index.target
                ),
                ..error
            })?;
        }
        self.api.delete(&indices::path(&trial)).await
    }

    pub(super) async fn start_clone(&mut self, source: &str, target: &str, body: Value) -> Result<()> {
        let path = format!("{}/_clone{}?wait_for_active_shards=0", indices::path(source), indices::path(target));
        self.api.send(Method::POST, &path, Some(body)).await.map(drop)
    }
}
