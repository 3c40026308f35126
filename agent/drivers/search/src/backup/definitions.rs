//! The templates, pipelines and stored scripts of a backup, and which of its indices were closed.
//!
//! The servers restore a snapshot's global state only as a whole, over the cluster's own, and the pilots cannot reach a
//! bucket themselves. So these travel as one document, in a hidden index that exists while the snapshot is taken.

use super::api::Api;
use super::restore::indices;
use crate::Product;
use driver_core::backup::Result;
use hyper::Method;
use protocol::backup::Failure;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// Starts the name of that index. Backups store it. With a separator, users' templates such as `*-*` would apply to it.
pub(super) const PREFIX: &str = ".pilotdefinitions";
/// The most bytes of definitions. With their quotes escaped, they must fit one response.
pub(super) const LARGEST: usize = 16 << 20;
/// Part of the client's error for a response that is longer than it accepts.
const TOO_LONG: &str = "length limit exceeded";
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// The server adds these to a definition, and rejects them in a request.
const GENERATED: [&str; 4] = ["created_date", "created_date_millis", "modified_date", "modified_date_millis"];

/// In the order of creation: a definition may need those of earlier kinds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Kind {
    Script,
    Pipeline,
    SearchPipeline,
    ComponentTemplate,
    IndexTemplate,
    LegacyTemplate,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Definition {
    pub(super) kind: Kind,
    pub(super) name: String,
    /// JSON. Parsed, the templates of a large cluster would not fit the pilot's memory.
    pub(super) body: String,
}

/// The stored document.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Definitions {
    pub(super) objects: Vec<Definition>,
    pub(super) closed: BTreeSet<String>,
}

/// The cluster's definitions, as far as they fit the pilot's memory.
#[derive(Default)]
pub(super) struct Reading {
    /// In the order of creation.
    pub(super) objects: Vec<Definition>,
    /// The others, in words for the user.
    pub(super) left_out: Vec<String>,
}

type ByName = BTreeMap<String, Box<RawValue>>;

#[derive(Deserialize)]
struct Template {
    name: String,
    #[serde(alias = "index_template", alias = "component_template")]
    body: Box<RawValue>,
}

impl Kind {
    fn path(self) -> &'static str {
        match self {
            Self::Script => "/_scripts",
            Self::Pipeline => "/_ingest/pipeline",
            Self::SearchPipeline => "/_search/pipeline",
            Self::ComponentTemplate => "/_component_template",
            Self::IndexTemplate => "/_index_template",
            Self::LegacyTemplate => "/_template",
        }
    }

    fn plural(self) -> &'static str {
        match self {
            Self::Script => "scripts",
            Self::Pipeline => "ingest pipelines",
            Self::SearchPipeline => "search pipelines",
            Self::ComponentTemplate => "component templates",
            Self::IndexTemplate => "index templates",
            Self::LegacyTemplate => "legacy templates",
        }
    }

    async fn read(self, api: &mut Api) -> Result<ByName> {
        match self {
            Self::Script => {
                let path = "/_cluster/state/metadata?filter_path=metadata.stored_scripts";
                let state: BTreeMap<String, BTreeMap<String, ByName>> = api.read(path).await?;
                Ok(state.into_values().flat_map(BTreeMap::into_values).flatten().collect())
            }
            Self::Pipeline | Self::LegacyTemplate => api.read(self.path()).await,
            Self::SearchPipeline => match api.read(self.path()).await {
                // OpenSearch has them from 2.9 on.
                Err(error) if error.server_text.contains("no handler found") => Ok(ByName::new()),
                result => result,
            },
            Self::ComponentTemplate | Self::IndexTemplate => {
                let lists: BTreeMap<String, Vec<Template>> = api.read(self.path()).await?;
                Ok(lists.into_values().flatten().map(|template| (template.name, template.body)).collect())
            }
        }
    }
}

impl fmt::Display for Definition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = match self.kind {
            Kind::Script => "script",
            Kind::Pipeline | Kind::SearchPipeline => "pipeline",
            Kind::ComponentTemplate | Kind::IndexTemplate | Kind::LegacyTemplate => "template",
        };
        write!(f, "{noun} {}", self.name)
    }
}

impl Definition {
    pub(super) fn parsed(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    /// Creates it, unless its name is taken. Returns the server's reason if that refuses it.
    pub(super) async fn create(&self, api: &mut Api) -> Result<Option<String>> {
        let path = format!("{}{}", self.kind.path(), indices::path(&self.name));
        let mut body = self.parsed();
        if let Some(fields) = body.as_object_mut() {
            fields.retain(|name, _| !GENERATED.contains(&name.as_str()));
        }
        match self.kind {
            Kind::ComponentTemplate | Kind::IndexTemplate | Kind::LegacyTemplate => {
                let refusal = api.try_put(&format!("{path}?create=true"), body).await?;
                Ok(refusal.filter(|reason| !reason.contains("already exists")))
            }
            // These have no `create` parameter.
            Kind::Script | Kind::Pipeline | Kind::SearchPipeline if !api.get(&path).await?.is_null() => Ok(None),
            Kind::Script => api.try_put(&path, json!({ "script": body })).await,
            Kind::Pipeline | Kind::SearchPipeline => api.try_put(&path, body).await,
        }
    }
}

/// At most `room` bytes of the definitions that the cluster has now.
pub(super) async fn read_live(api: &mut Api, product: Product, room: usize) -> Result<Reading> {
    use Kind::{ComponentTemplate, IndexTemplate, LegacyTemplate, Pipeline, Script, SearchPipeline};
    let mut reading = Reading::default();
    for kind in [Script, Pipeline, SearchPipeline, ComponentTemplate, IndexTemplate, LegacyTemplate] {
        if kind == SearchPipeline && product != Product::OpenSearch {
            continue;
        }
        match kind.read(api).await {
            Ok(found) => {
                for (name, body) in found {
                    reading.objects.push(Definition { kind, name, body: body.get().to_owned() });
                }
                reading.shrink_to(room);
            }
            Err(error) if error.message.contains(TOO_LONG) => reading.left_out.push(format!("all {}", kind.plural())),
            Err(error) => return Err(error),
        }
    }
    Ok(reading)
}

impl Reading {
    /// Leaves out the largest, so that few are missing.
    fn shrink_to(&mut self, room: usize) {
        let mut bytes: usize = self.objects.iter().map(|object| object.body.len()).sum();
        if bytes <= room {
            return;
        }
        self.objects.sort_by_key(|object| object.body.len());
        while bytes > room
            && let Some(object) = self.objects.pop()
        {
            bytes -= object.body.len();
            self.left_out.push(object.to_string());
        }
        self.objects.sort_by(|one, other| (one.kind, &one.name).cmp(&(other.kind, &other.name)));
    }
}

impl Definitions {
    /// Creates this index with the document, unless there is nothing to store.
    pub(super) async fn store(self, api: &mut Api, index: &str) -> Result<()> {
        if self.objects.is_empty() && self.closed.is_empty() {
            return Ok(());
        }
        let path = indices::path(index);
        let settings = json!({
            "index.hidden": true,
            "index.number_of_shards": 1,
            "index.number_of_replicas": 0,
            "index.default_pipeline": "_none",
            "index.final_pipeline": "_none",
        });
        let body = json!({ "settings": settings, "mappings": { "enabled": false, "_source": { "enabled": true } } });
        // The cluster is red until the shard starts, and the server would wait even if no node may hold it.
        api.send(Method::PUT, &format!("{path}?wait_for_active_shards=0"), Some(body)).await?;
        let started = tokio::time::timeout(START_TIMEOUT, indices::await_documents(api, index)).await;
        started.map_err(|_| Failure::transient(format!("the shard of {index} has not started")))??;
        let counts = self.counts();
        let document = serde_json::to_value(self).map_err(Failure::permanent)?;
        api.send(Method::PUT, &format!("{path}/_doc/1?timeout=30s"), Some(document)).await?;
        if Self::load(api, index).await?.counts() != counts {
            return Err(Failure::permanent(format!("a template filters the source of {index}: narrow its patterns")));
        }
        indices::set(api, index, json!({ "index.blocks.write": true })).await
    }

    fn counts(&self) -> [usize; 2] {
        [self.objects.len(), self.closed.len()]
    }

    /// Reads the document from its index, or a restored copy.
    pub(super) async fn load(api: &mut Api, index: &str) -> Result<Self> {
        let found: Option<Self> = api.read(&format!("{}/_source/1", indices::path(index))).await?;
        found.ok_or_else(|| Failure::permanent(format!("index {index} has no document")))
    }
}
