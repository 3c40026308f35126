//! Restores what clients need besides documents: templates, pipelines, stored scripts and the closed state of indices.
//!
//! A definition that the cluster already has is never changed, and a declared one takes precedence over the backup's.

use super::declared::Declared;
use super::losses::Losses;
use super::plan::Plan;
use super::stage::Settings;
use super::{Restore, allocation, indices, some_of};
use crate::Product;
use crate::backup::api::{rows, text};
use crate::backup::definitions::{Definition, Definitions, Kind, read_live};
use crate::filters::is_match;
use driver_core::backup::Result;
use hyper::Method;
use protocol::backup::findings;
use serde_json::json;
use std::collections::BTreeSet;

const SAVED: &str = "definitions";
/// The index settings that name a pipeline.
pub(super) const PIPELINES: [(&str, Kind); 3] = [
    ("index.default_pipeline", Kind::Pipeline),
    ("index.final_pipeline", Kind::Pipeline),
    ("index.search.default_pipeline", Kind::SearchPipeline),
];

/// What the restored indices and data streams cannot work without.
pub(super) struct Needs {
    pipelines: BTreeSet<(Kind, String)>,
    /// Each needs an index template to roll over.
    streams: Vec<String>,
}

pub(super) fn find<'a>(all: &'a [Definition], kind: Kind, name: &str) -> Option<&'a Definition> {
    all.iter().find(|object| object.kind == kind && object.name == name)
}

/// The index template that the server would choose for this data stream.
pub(super) fn template_of<'a>(all: &'a [Definition], stream: &str) -> Option<&'a Definition> {
    let matching = all.iter().filter(|object| object.kind == Kind::IndexTemplate).filter_map(|object| {
        let body = object.parsed();
        let matches = rows(&body["index_patterns"]).any(|pattern| is_match(&text(pattern), stream));
        (matches && body["data_stream"].is_object()).then(|| (body["priority"].as_u64(), object))
    });
    matching.max_by_key(|(priority, _)| *priority).map(|(_, object)| object)
}

impl Needs {
    pub(super) fn of_streams(plan: &Plan) -> Self {
        let streams = plan.streams.iter().map(|stream| plan.target(stream).to_owned()).collect();
        Self { pipelines: BTreeSet::new(), streams }
    }

    pub(super) fn add(&mut self, settings: &Settings) {
        for (setting, kind) in PIPELINES {
            if let Some(name) = settings.0[setting].as_str().filter(|name| *name != "_none") {
                self.pipelines.insert((kind, name.to_owned()));
            }
        }
    }

    /// Those that these definitions do not meet.
    pub(super) fn unmet(&self, all: &[Definition]) -> Vec<String> {
        let pipelines = self.pipelines.iter().filter(|(kind, name)| find(all, *kind, name).is_none());
        let streams = self.streams.iter().filter(|stream| template_of(all, stream).is_none());
        let mut unmet: Vec<String> = pipelines.map(|(_, name)| format!("pipeline {name}")).collect();
        unmet.extend(streams.map(|stream| format!("a template for data stream {stream}")));
        unmet
    }

    /// The saved definitions that meet them, and all that those name in turn.
    fn select<'a>(&self, saved: &'a [Definition], live: &[Definition]) -> Vec<&'a Definition> {
        let mut selected: Vec<_> = self.pipelines.iter().filter_map(|(kind, name)| find(saved, *kind, name)).collect();
        let streams = self.streams.iter().filter(|stream| template_of(live, stream).is_none());
        selected.extend(streams.filter_map(|stream| template_of(saved, stream)));
        // Nothing refers to an index template by its name.
        let mut others: Vec<_> = saved.iter().filter(|object| object.kind < Kind::IndexTemplate).collect();
        let mut next = 0;
        while let Some(&user) = selected.get(next) {
            selected.extend(others.extract_if(.., |other| user.body.contains(&json!(other.name).to_string())));
            next += 1;
        }
        selected.sort_by_key(|&object| (object.kind, &object.name));
        selected.dedup_by(|one, other| std::ptr::eq(*one, *other));
        selected
    }
}

/// Whether the server or one of its tools installs it. Another version may have replaced it.
pub(super) fn is_managed(object: &Definition) -> bool {
    object.name.starts_with('.') || object.parsed()["_meta"]["managed"] == true
}

impl Restore<'_> {
    /// Restores the index with the backup's definitions, reads it and deletes it.
    pub(super) async fn fetch_definitions(&mut self) -> Result<Definitions> {
        let Some(index) = &self.plan.definitions else { return Ok(Definitions::default()) };
        let copy = self.plan.numbered_name(index);
        self.api.delete(&indices::path(&copy)).await?;
        let read = async {
            self.start_copy(index, &[allocation::ALL.to_owned()]).await?;
            indices::await_documents(self.api, &copy).await?;
            Definitions::load(self.api, &copy).await
        };
        let read = read.await;
        self.api.delete(&indices::path(&copy)).await?;
        match read {
            Ok(definitions) => Ok(definitions),
            Err(failure) => self.lose(Losses::DEFINITIONS, failure).await.map(|()| Definitions::default()),
        }
    }

    pub(super) async fn stage_definitions(&mut self) -> Result<()> {
        self.workspace.once(SAVED, self.fetch_definitions()).await.map(drop)
    }

    fn saved_definitions(&self) -> Result<Definitions> {
        self.workspace.require(SAVED)
    }

    fn needs(&self) -> Result<Needs> {
        let mut needs = Needs::of_streams(self.plan);
        for settings in self.all_settings()?.values() {
            needs.add(settings);
        }
        Ok(needs)
    }

    /// Puts the declared definitions in the place of the saved ones that they replace. Returns a note about those left out.
    fn prefer(&self, declared: &Declared, saved: &mut Vec<Definition>, live: &[Definition]) -> Result<Option<String>> {
        let needs = self.needs()?;
        let needed: Vec<String> = needs.select(saved, live).iter().map(ToString::to_string).collect();
        let mut rivals = declared.replace_in(saved, live, &needs.streams);
        rivals.retain(|rival| find(live, rival.kind, &rival.name).is_none());
        let mut names: Vec<String> = rivals.iter().map(ToString::to_string).collect();
        names.retain(|name| self.plan.is_whole || needed.contains(name));
        let note = format!("leaves out what would override a declared template: {}", some_of(&names));
        Ok((!names.is_empty()).then_some(note))
    }

    /// Tells the user before the approval which saved templates will be left out.
    pub(super) async fn rival_note(&mut self, product: Product, declared: &Declared) -> Result<Option<String>> {
        if declared.is_empty() {
            return Ok(None);
        }
        let mut saved = self.saved_definitions()?.objects;
        let live = read_live(self.api, product, usize::MAX).await?.objects;
        self.prefer(declared, &mut saved, &live)
    }

    /// Creates the definitions that the cluster lacks: all of them, or with `--only` those that the selection needs.
    pub(super) async fn create_definitions(&mut self, product: Product, declared: &Declared) -> Result<Vec<String>> {
        let mut saved = self.saved_definitions()?.objects;
        if saved.is_empty() && declared.is_empty() {
            return Ok(Vec::new());
        }
        // Creating one that could not be read changes nothing either.
        let live = read_live(self.api, product, usize::MAX).await?.objects;
        let left_out = self.prefer(declared, &mut saved, &live)?;
        let needed = self.needs()?.select(&saved, &live);
        let wanted = if self.plan.is_whole { saved.iter().collect() } else { needed.clone() };
        let mut created = Vec::new();
        let mut kept = Vec::new();
        let mut refused = Vec::new();
        for object in wanted {
            if let Some(existing) = find(&live, object.kind, &object.name) {
                if existing.parsed() != object.parsed() && !is_managed(object) && !declared.has(object) {
                    kept.push(object.to_string());
                }
                continue;
            }
            let refusal = object.create(self.api).await?;
            if declared.has(object) {
                // The next pass over the declared entries reports a refusal. Until it is fixed, the saved version must do.
                if refusal.is_some()
                    && let Some(earlier) = find(&self.saved_definitions()?.objects, object.kind, &object.name)
                    && earlier.create(self.api).await?.is_some()
                {
                    refused.push(object.to_string());
                }
                continue;
            }
            let Some(reason) = refusal else {
                tracing::info!("restored {object}");
                created.push(object.to_string());
                continue;
            };
            tracing::warn!(reason, "the server refuses the backup's {object}");
            // A template of another name has taken its place.
            if reason.contains("same priority") {
                kept.push(object.to_string());
            } else if !is_managed(object) || needed.iter().any(|other| std::ptr::eq(*other, object)) {
                refused.push(object.to_string());
            }
        }
        let mut notes = Vec::new();
        if !refused.is_empty() {
            let names = some_of(refused);
            notes.push(findings::partial(format!("the server refuses {names}: the pilot's log has its reasons")));
        }
        notes.extend(left_out);
        if !created.is_empty() {
            notes.push(format!("created {}", some_of(created)));
        }
        if !kept.is_empty() {
            notes.push(format!("kept the cluster's own version of {}", some_of(kept)));
        }
        Ok(notes)
    }

    /// Names what the restored indices still lack.
    pub(super) async fn unmet_needs(&mut self, product: Product) -> Result<Option<String>> {
        let needs = self.needs()?;
        if needs.pipelines.is_empty() && needs.streams.is_empty() {
            return Ok(None);
        }
        let live = read_live(self.api, product, usize::MAX).await?;
        if !live.left_out.is_empty() {
            let names = some_of(live.left_out);
            return Ok(Some(format!("cannot read {names} at once: check that the restored indices have theirs")));
        }
        let unmet = needs.unmet(&live.objects);
        Ok((!unmet.is_empty()).then(|| format!("writes or rollovers fail until you create {}", some_of(unmet))))
    }

    /// Closes the indices that were closed. A copy under another name is there to be read, and stays open.
    pub(super) async fn close_again(&mut self) -> Result<Option<String>> {
        let saved = self.saved_definitions()?;
        let losses = Losses::load(self.workspace)?;
        let settings = self.all_settings()?;
        let mut closed = Vec::new();
        for index in self.plan.indices.iter().filter(|index| index.name == index.target) {
            let name = &index.name;
            if !saved.closed.contains(name) || losses.has(name) {
                continue;
            }
            // This block forbids closing.
            let is_protected = settings.get(name).is_some_and(|found| found.0["index.blocks.read_only"] == "true");
            if is_protected {
                indices::set(self.api, name, json!({ "index.blocks.read_only": null })).await?;
            }
            let path = format!("{}/_close?wait_for_active_shards=0", indices::path(name));
            self.api.send(Method::POST, &path, None).await?;
            if is_protected {
                indices::set(self.api, name, json!({ "index.blocks.read_only": true })).await?;
            }
            closed.push(name);
        }
        Ok((!closed.is_empty()).then(|| format!("closed, as in the backup: {}", some_of(closed))))
    }
}
