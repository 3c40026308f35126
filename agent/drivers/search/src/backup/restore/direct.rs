//! Restores what no clone can create, straight from the repository: data streams and searchable snapshots. It replaces nothing.

use super::live::Live;
use super::plan::{Index, Plan, backs};
use super::stage::POLICIES;
use super::{Restore, Restored, allocation, indices};
use crate::backup::api::rows;
use crate::backup::damage;
use driver_core::backup::{Meter, Result};
use protocol::backup::Failure;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The workspace entry with the indices that existed before the request.
const BEFORE: &str = "before-request";
const REQUESTED: &str = "requested";

impl Plan {
    fn stream_targets(&self) -> impl Iterator<Item = &str> {
        self.streams.iter().map(|stream| self.target(stream))
    }
}

impl Restore<'_> {
    /// The names in the backup.
    fn direct_names(&self) -> Result<Vec<String>> {
        let mounted = self.settings()?.into_iter().filter(|(_, settings)| settings.is_mounted());
        Ok(self.plan.streams.iter().cloned().chain(mounted.map(|(name, _)| name)).collect())
    }

    /// The server would overwrite the definition of a live data stream, and its documents would vanish from searches.
    fn require_free_names(&self, live: &Live) -> Result<()> {
        match self.direct_names()?.iter().find(|name| live.has(self.plan.target(name))) {
            Some(name) => Err(Failure::permanent(format!(
                "{} exists, and cannot be replaced: restore with `--only {name} --as NAME`",
                self.plan.target(name)
            ))),
            None => Ok(()),
        }
    }

    /// Fails if a name is taken, or if the repository is needed and cannot be read.
    pub(super) async fn check_direct(&mut self, live: &Live) -> Result<()> {
        self.require_free_names(live)?;
        if !self.direct_names()?.is_empty() {
            self.api.usable_snapshot(&self.plan.path).await?;
        }
        Ok(())
    }

    /// Records the data streams whose definitions are damaged. They are in a file that staging an index does not read.
    pub(super) async fn check_stream_definitions(&mut self) -> Result<()> {
        let plan = self.plan;
        for stream in &plan.streams {
            let backing = plan.indices.iter().filter(|index| index.stream.as_ref() == Some(stream));
            let mut names = vec![stream];
            names.extend(backing.map(|index| &index.name));
            // The server reads the file, and then refuses the new names, so this creates nothing.
            let request = json!({
                "indices": names,
                "ignore_unavailable": true,
                "include_global_state": false,
                "include_aliases": false,
                "rename_pattern": "^(.+)$",
                "rename_replacement": "#$1",
            });
            match self.request(request).await {
                Err(failure) if damage::is_damage(&failure) => self.lose(stream, failure).await?,
                Err(failure) if !failure.permanent => return Err(failure),
                // All streams share that file.
                Ok(()) | Err(_) => break,
            }
        }
        Ok(())
    }

    pub(super) async fn load_directly(&mut self, meter: &Meter) -> Result<()> {
        let (plan, names) = (self.plan, self.direct_names()?);
        if names.is_empty() {
            return Ok(());
        }
        let is_direct = |index: &&Index| index.stream.is_some() || names.contains(&index.name);
        let mut wanted: Vec<&Index> = plan.indices.iter().filter(is_direct).collect();
        self.workspace.once(REQUESTED, self.request_directly(&names, &wanted)).await?;
        self.suspend_retention().await?;
        let live = Live::read(self.api).await?;
        wanted.retain(|index| live.has(&index.target));
        self.put_back_allocation(&wanted).await?;
        let counts = self.await_download(&wanted, |index| index.target.clone(), meter).await?;
        for index in wanted {
            let Some(&documents) = counts.get(&index.name) else { continue };
            let restored = Restored { uuid: live.indices[&index.target].uuid.clone(), documents };
            self.workspace.once(&index.entry("restored"), async { Ok(restored) }).await?;
        }
        Ok(())
    }

    /// Elasticsearch would delete the backing indices that have expired since the backup, and no restore request can prevent that.
    async fn suspend_retention(&mut self) -> Result<()> {
        for stream in self.plan.stream_targets() {
            let path = format!("/_data_stream{}", indices::path(stream));
            let found = self.api.get(&path).await?;
            let lifecycle = &found["data_streams"][0]["lifecycle"];
            if lifecycle["data_retention"].is_null() {
                continue;
            }
            let mut disabled = json!({ "enabled": false, "data_retention": lifecycle["data_retention"] });
            if !lifecycle["downsampling"].is_null() {
                disabled["downsampling"] = lifecycle["downsampling"].clone();
            }
            if let Some(reason) = self.api.try_put(&format!("{path}/_lifecycle"), disabled).await? {
                tracing::warn!(reason, "cannot disable the lifecycle of data stream {stream}");
            }
        }
        Ok(())
    }

    /// The allocation settings that any of these indices must do without. One request cannot tell them apart.
    fn dropped_allocation(&self, wanted: &[&Index]) -> Result<BTreeSet<String>> {
        let mut unmet = self.unmet_allocation()?;
        Ok(wanted.iter().filter_map(|index| unmet.remove(&index.name)).flatten().collect())
    }

    /// Gives each index the settings back that were dropped only for the sake of another.
    async fn put_back_allocation(&mut self, wanted: &[&Index]) -> Result<()> {
        let dropped = self.dropped_allocation(wanted)?;
        let unmet = self.unmet_allocation()?;
        let all = self.all_settings()?;
        for index in wanted {
            let Some(settings) = all.get(&index.name) else { continue };
            let mut kept: Map<String, Value> = settings.0.as_object().cloned().unwrap_or_default();
            kept.retain(|name, _| {
                dropped.contains(name) && unmet.get(&index.name).is_none_or(|own| !own.contains(name))
            });
            if kept.is_empty() {
                continue;
            }
            let path = format!("{}/_settings", indices::path(&index.target));
            if let Some(reason) = self.api.try_put(&path, kept.into()).await? {
                tracing::warn!(reason, "cannot restore the allocation settings of index {}", index.target);
            }
        }
        Ok(())
    }

    async fn request_directly(&mut self, names: &[String], wanted: &[&Index]) -> Result<()> {
        let plan = self.plan;
        let proofs: Vec<String> = wanted.iter().map(|index| plan.staged_name(index)).collect();
        indices::delete_temporary(self.api, &proofs).await?;
        let mut ignored = self.dropped_allocation(wanted)?;
        ignored.extend(POLICIES.into_iter().chain([allocation::ENABLE]).map(str::to_owned));
        // OpenSearch's security plugin knows only a snapshot's indices. It rejects a stream's name as missing, and takes a request
        // without any index for one of all. The last step checks that nothing was left out.
        let backing = wanted.iter().filter(|index| index.stream.is_some()).map(|index| &index.name);
        let mut request = json!({
            "indices": names.iter().chain(backing).collect::<Vec<_>>(),
            "ignore_unavailable": true,
            "include_global_state": false,
            "include_aliases": plan.rename.is_none(),
            "ignore_index_settings": ignored,
            "index_settings": self.unmanaged().await?,
        });
        if let Some((name, new)) = &plan.rename {
            request["rename_pattern"] = json!(format!(r"^(.*?\.[df]s-)??\Q{name}\E(-[0-9.-]+)?$"));
            request["rename_replacement"] = json!(format!("$1{new}$2"));
        }
        let live = Live::read(self.api).await?;
        if let Err(taken) = self.require_free_names(&live) {
            // The answer to an earlier request may have been lost.
            return if self.was_requested(wanted).await? { Ok(()) } else { Err(taken) };
        }
        self.workspace.save(BEFORE, &live.named(""))?;
        self.request(request).await
    }

    /// Whether the server is restoring one of these indices from the snapshot, or has done so.
    async fn was_requested(&mut self, wanted: &[&Index]) -> Result<bool> {
        let state = self.api.get("/_cluster/state/customs?filter_path=restore.snapshots.indices").await?;
        let running: Vec<&Value> =
            rows(&state["restore"]["snapshots"]).flat_map(|restore| rows(&restore["indices"])).collect();
        let downloads = self.downloads().await?;
        let is_running = |target: &str| running.iter().any(|name| **name == target);
        Ok(wanted.iter().any(|index| is_running(&index.target) || downloads.contains_key(&index.target)))
    }

    /// Fails if a stream is missing, or if a client created one in the moment before the request, which then displaced it.
    pub(super) fn confirm_streams(&self, live: &Live) -> Result<()> {
        let before: Vec<String> = self.workspace.load(BEFORE)?.unwrap_or_default();
        for stream in self.plan.stream_targets() {
            if !live.streams.contains(stream) {
                return Err(Failure::permanent(format!("data stream {stream} is missing: restore again")));
            }
            for (name, index) in &live.indices {
                if index.stream.is_none()
                    && backs(name, stream)
                    && !before.contains(name)
                    && !name.starts_with(&self.plan.prefix)
                {
                    return Err(Failure::permanent(format!(
                        "a client created data stream {stream} during the restore, and what it wrote is now only in \
                         index {name}: reindex that into the stream"
                    )));
                }
            }
        }
        Ok(())
    }
}
