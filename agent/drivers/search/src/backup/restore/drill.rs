//! A drill: stages one index after another as a restore does, searches it, and deletes it.
//!
//! It skips the restore's probes for settings and aliases, which make the cluster red for a moment.

use super::application::Needs;
use super::live::Live;
use super::losses::Losses;
use super::plan::{Index, Plan};
use super::stage::Settings;
use super::{Restore, Stored, allocation, indices, some_of};
use crate::backup::api::{Api, SHARD_REMEDY, number, rows, shard_shortage, text};
use crate::backup::definitions::Definitions;
use crate::backup::{DRILL_PREFIX, DRILL_PREFIXES, damage};
use crate::watermark;
use driver_core::backup::drill::{Query, Verdict};
use driver_core::backup::{Meter, Result, Workspace, name_matches};
use driver_core::server_text::withhold;
use hyper::Method;
use protocol::backup::{Assignment, Failure};
use protocol::cause::no_room;
use protocol::restore::Selection;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The workspace entry with the prefix of this drill's indices.
const STARTED: &str = "drill";
const POLL_EVERY: Duration = Duration::from_millis(500);
/// How full a drill may make a volume whatever the watermark is, in percent.
const FULLEST: u8 = 95;
const FORM: &str = "write `INDEX: QUERY`, with a query string such as `status:paid` or a JSON query";

/// A user's query, which passes once any index that it names has a match.
struct Search {
    query: Query,
    pattern: String,
    body: Value,
    has_match: bool,
}

impl Search {
    fn parse(query: Query, plan: &Plan) -> Result<Self> {
        let invalid = |problem: String| Failure::permanent(query.error(problem));
        let (Some(pattern), condition) = query.split() else { return Err(invalid(format!("names no index: {FORM}"))) };
        let condition: Value = if condition.starts_with('{') {
            serde_json::from_str(condition).map_err(|error| invalid(format!("is not JSON ({error}): {FORM}")))?
        } else {
            json!({ "query_string": { "query": condition } })
        };
        if !plan.indices.iter().any(|index| selects(pattern, index)) {
            return Err(invalid(
                "names no index or data stream of the backup: correct it, and use no alias".to_owned(),
            ));
        }
        let pattern = pattern.to_owned();
        Ok(Self { query, pattern, body: json!({ "query": condition }), has_match: false })
    }

    async fn run(&mut self, api: &mut Api, staged: &str) -> Result<()> {
        let path = format!("{}/_count?terminate_after=1", indices::path(staged));
        let answer = api.send(Method::POST, &path, Some(self.body.clone())).await.map_err(|error| {
            let message = self.query.error(format!("failed on the restored copy: {error}")).to_string();
            // The answer quotes the query, whose words must not be taken for signs of damage.
            Failure { message, server_text: String::new(), ..error }
        })?;
        if number(&answer["_shards"]["failed"]) > 0 {
            let reason = withhold(&answer["_shards"]["failures"][0]["reason"]["reason"]);
            return Err(Failure::permanent(self.query.error(format!("failed on a restored shard: {reason}"))));
        }
        self.has_match |= number(&answer["count"]) > 0;
        Ok(())
    }
}

/// What the cluster's shard limit leaves no room for. A drill goes on with the rest, which may have fewer shards.
#[derive(Default)]
struct Unchecked {
    names: Vec<String>,
    /// The server's figures for the first.
    shortage: Option<String>,
}

impl Unchecked {
    /// Returns the failure if it has another cause.
    fn add(&mut self, name: &str, failure: Failure) -> Result<()> {
        let Some(shortage) = shard_shortage(&failure.server_text) else { return Err(failure) };
        self.shortage.get_or_insert_with(|| shortage.to_owned());
        self.names.push(name.to_owned());
        Ok(())
    }

    fn failure(self) -> Option<Failure> {
        let shortage = self.shortage?;
        Some(no_room(format!(
            "the cluster's shard limit leaves no room to check {}: {SHARD_REMEDY}, and run this again. No damage was found \
             (a copy {shortage})",
            some_of(self.names)
        )))
    }
}

fn selects(pattern: &str, index: &Index) -> bool {
    name_matches(pattern, index.stream.as_ref().unwrap_or(&index.name))
}

async fn plan(api: &mut Api, stored: &Stored, task: &Assignment, only: Vec<String>) -> Result<Plan> {
    discard(api).await?;
    let selection = Selection { only, rename: None };
    let mut plan = Plan::read(api, stored, task, &selection, &Live::default()).await?;
    plan.prefix = format!("{DRILL_PREFIX}{}-", task.started);
    Ok(plan)
}

/// Runs a drill of this snapshot. Returns notes for the user.
pub(in crate::backup) async fn run(
    api: &mut Api,
    stored: &Stored,
    task: &Assignment,
    queries: &[String],
    workspace: Workspace<'_>,
    meter: &Meter,
) -> Result<Vec<String>> {
    let plan = &plan(api, stored, task, Vec::new()).await?;
    let mut searches =
        Query::all(queries).into_iter().map(|query| Search::parse(query, plan)).collect::<Result<Vec<_>>>()?;
    let notes = Restore { api, workspace, plan }.rehearse_all(&mut searches, meter).await?;
    for search in searches {
        search.query.require(Verdict::of_match(search.has_match)).map_err(Failure::permanent)?;
    }
    Ok(notes)
}

/// Downloads those of these indices and data streams that the snapshot has, and its definitions if those are suspect.
pub(in crate::backup) async fn verify(
    api: &mut Api,
    stored: &Stored,
    task: &Assignment,
    suspects: &BTreeSet<String>,
    workspace: Workspace<'_>,
    meter: &Meter,
) -> Result<()> {
    let snapshot = api.usable_snapshot(&stored.path).await?;
    let names = snapshot.indices.into_iter().chain(snapshot.data_streams);
    let only: Vec<String> = names.filter(|name| suspects.contains(name)).collect();
    let covers_all = suspects.contains("*");
    let mut plan = plan(api, stored, task, if covers_all { Vec::new() } else { only }).await?;
    if plan.is_whole && !covers_all {
        plan.indices.clear();
    }
    if !covers_all && !suspects.contains(Losses::DEFINITIONS) {
        plan.definitions = None;
    }
    Restore { api, workspace, plan: &plan }.rehearse_all(&mut [], meter).await.map(drop)
}

impl Restore<'_> {
    async fn rehearse_all(&mut self, searches: &mut [Search], meter: &Meter) -> Result<Vec<String>> {
        let plan = self.plan;
        let settings = self.api.get(&format!("/_cluster/settings?{}", watermark::QUERY)).await?;
        if let Some(largest) = plan.indices.iter().max_by_key(|index| index.bytes) {
            require_room(largest, &room(self.api, &settings).await?)?;
        }
        self.workspace.save(STARTED, &plan.prefix)?;
        meter.set(0, plan.indices.iter().map(|index| index.bytes).sum());

        let mut needs = Needs::of_streams(plan);
        let mut documents = 0;
        let mut unchecked = Unchecked::default();
        for index in &plan.indices {
            let copy = indices::path(&plan.numbered_name(index));
            let mut checked = self.rehearse(index, &[], &settings, searches, meter).await;
            // A restore would drop the allocation settings that no member satisfies.
            if checked
                .as_ref()
                .is_err_and(|error| error.message.contains(indices::CANNOT_START) && !damage::is_damage(error))
            {
                self.api.delete(&copy).await?;
                checked = self.rehearse(index, &[allocation::ALL.to_owned()], &settings, searches, meter).await;
            }
            let mut found = self.api.get(&format!("{copy}/_settings?flat_settings=true")).await?;
            needs.add(&Settings(found[plan.numbered_name(index)]["settings"].take()));
            // A shard that has failed keeps the cluster red, so this does not wait for the cleanup.
            self.api.delete(&copy).await?;
            match checked {
                Ok(count) => documents += count,
                Err(failure) if damage::is_damage(&failure) => self.lose(&index.name, failure).await?,
                Err(failure) => {
                    let message = format!("{failure} (index {})", index.name);
                    unchecked.add(&index.name, Failure { message, ..failure })?;
                }
            }
        }
        self.check_stream_definitions().await?;
        let definitions = match self.fetch_definitions().await {
            Ok(definitions) => definitions,
            Err(failure) => {
                unchecked.add(Losses::DEFINITIONS, failure)?;
                Definitions::default()
            }
        };
        if let Some(failure) = Losses::load(self.workspace)?.failure().or(unchecked.failure()) {
            return Err(failure);
        }
        let mut notes = Vec::from_iter(plan.missing_shards());
        notes.push(format!("the servers verified {} indices with {documents} documents", plan.indices.len()));
        // The live cluster's own definitions would hide these.
        let unmet = needs.unmet(&definitions.objects);
        if !unmet.is_empty() {
            notes.push(format!("a new cluster would also need {}, which the backup lacks", some_of(unmet)));
        }
        Ok(notes)
    }

    /// Stages and searches one index without the `dropped` settings, and returns its number of documents.
    async fn rehearse(
        &mut self,
        index: &Index,
        dropped: &[String],
        settings: &Value,
        searches: &mut [Search],
        meter: &Meter,
    ) -> Result<u64> {
        let staged = self.plan.numbered_name(index);
        let (done, total) = meter.progress();
        let before = room(self.api, settings).await?;
        self.start_copy(index, dropped).await?;
        let documents = loop {
            tokio::time::sleep(POLL_EVERY).await;
            if let Some(documents) = indices::documents(self.api, &staged).await? {
                break documents;
            }
            let now = room(self.api, settings).await?;
            if let Some((node, _)) = before.iter().find(|(node, bytes)| **bytes > 0 && now.get(*node) == Some(&0)) {
                return Err(no_room(format!(
                    "{node} reached its low disk watermark, so the drill was stopped: add space"
                )));
            }
            let recovery = format!("/_cat/recovery{}?h=bytes_recovered&format=json&bytes=b", indices::path(&staged));
            let shards = self.api.get(&recovery).await?;
            meter.set(done + rows(&shards).map(|shard| number(&shard["bytes_recovered"])).sum::<u64>(), total);
        };
        meter.set(done + index.bytes, total);
        for search in searches.iter_mut().filter(|search| selects(&search.pattern, index)) {
            search.run(self.api, &staged).await?;
        }
        Ok(documents)
    }
}

/// The bytes that each data node can take before it reaches its low watermark.
async fn room(api: &mut Api, settings: &Value) -> Result<BTreeMap<String, u64>> {
    let disks = api.get("/_cat/allocation?h=node,disk.avail,disk.total&format=json&bytes=b").await?;
    let mut room = BTreeMap::new();
    for disk in rows(&disks).filter(|disk| !disk["disk.total"].is_null()) {
        let total = number(&disk["disk.total"]);
        let limit = watermark::low_percent(settings, total).unwrap_or(FULLEST).min(FULLEST);
        let kept_free = total / 100 * u64::from(100 - limit);
        room.insert(text(&disk["node"]), number(&disk["disk.avail"]).saturating_sub(kept_free));
    }
    Ok(room)
}

fn require_room(index: &Index, room: &BTreeMap<String, u64>) -> Result<()> {
    let free: u64 = room.values().sum();
    if free >= index.bytes {
        return Ok(());
    }
    Err(no_room(format!(
        "the data nodes have {} MiB free below their low disk watermark, but a copy of index {} needs {} MiB: add space",
        free >> 20,
        index.name,
        index.bytes.div_ceil(1 << 20)
    )))
}

/// Deletes the indices of all drills. Only the member that runs the current task may call this.
pub(in crate::backup) async fn discard(api: &mut Api) -> Result<()> {
    for prefix in DRILL_PREFIXES {
        indices::delete_prefixed(api, prefix).await?;
    }
    Ok(())
}

/// Deletes the indices of this member's last drill.
pub(super) async fn clean_up(api: &mut Api, workspace: Workspace<'_>) -> Result<()> {
    match workspace.load::<String>(STARTED)? {
        Some(prefix) if DRILL_PREFIXES.iter().any(|own| prefix.starts_with(own)) => {
            indices::delete_prefixed(api, &prefix).await
        }
        Some(_) | None => Ok(()),
    }
}
