//! The indices, aliases and data streams that the cluster has now.

use crate::backup::api::{Api, rows, text};
use driver_core::backup::Result;
use hyper::Method;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The definitions of an index's aliases, by their names.
pub(in crate::backup) type Aliases = BTreeMap<String, Value>;

#[derive(Default)]
pub(in crate::backup) struct Live {
    pub(in crate::backup) indices: BTreeMap<String, Index>,
    pub(in crate::backup) aliases: BTreeSet<String>,
    pub(in crate::backup) streams: BTreeSet<String>,
}

#[derive(Default)]
pub(in crate::backup) struct Index {
    pub(in crate::backup) uuid: String,
    /// The data stream that it backs.
    pub(in crate::backup) stream: Option<String>,
    pub(in crate::backup) aliases: Aliases,
    /// Whether a block keeps it from being deleted.
    pub(in crate::backup) is_protected: bool,
    pub(in crate::backup) is_closed: bool,
}

impl Live {
    /// Without the indices' UUIDs, aliases and blocks.
    pub(in crate::backup) async fn read_names(api: &mut Api) -> Result<Self> {
        let names = api.send(Method::GET, "/_resolve/index/*?expand_wildcards=all", None).await?;
        let all = |kind: &str| rows(&names[kind]).map(|entry| text(&entry["name"])).collect();
        let mut live = Self { indices: BTreeMap::new(), aliases: all("aliases"), streams: all("data_streams") };
        for entry in rows(&names["indices"]) {
            let index = Index {
                stream: entry["data_stream"].as_str().map(str::to_owned),
                is_closed: rows(&entry["attributes"]).any(|attribute| attribute == "closed"),
                ..Index::default()
            };
            live.indices.insert(text(&entry["name"]), index);
        }
        Ok(live)
    }

    pub(super) async fn read(api: &mut Api) -> Result<Self> {
        let mut live = Self::read_names(api).await?;
        let settings = "index.uuid,index.blocks.read_only";
        let settings = format!("/_all/_settings/{settings}?expand_wildcards=all&flat_settings=true");
        let settings = api.send(Method::GET, &settings, None).await?;
        let aliases = api.send(Method::GET, "/_alias?expand_wildcards=all", None).await?;
        for (name, index) in &mut live.indices {
            let settings = &settings[name]["settings"];
            index.uuid = text(&settings["index.uuid"]);
            index.aliases = aliases[name]["aliases"].as_object().cloned().into_iter().flatten().collect();
            index.is_protected = settings["index.blocks.read_only"] == "true";
        }
        Ok(live)
    }

    /// The indices whose names start with this.
    pub(in crate::backup) fn named(&self, prefix: &str) -> Vec<String> {
        self.indices.keys().filter(|name| name.starts_with(prefix)).cloned().collect()
    }

    /// Whether an index, alias or data stream has this name.
    pub(in crate::backup) fn has(&self, name: &str) -> bool {
        self.indices.contains_key(name) || self.aliases.contains(name) || self.streams.contains(name)
    }
}
