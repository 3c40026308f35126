//! Which aliases a restored index gets. A live alias never loses an index, and never changes where it writes.

use super::live::{Aliases, Live};
use super::plan::Index;
use super::{Restore, some_of};
use crate::backup::api::text;
use driver_core::backup::Result;
use hyper::Method;
use policies::world::version::Version;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const SAVED: &str = "aliases";
const WRITES: &str = "is_write_index";

/// The aliases in the backup.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Saved {
    pub(super) by_index: BTreeMap<String, Aliases>,
    /// The indices whose aliases could not all be read.
    unread: Vec<String>,
}

/// Whether two names differ only in a rollover number or a date.
fn is_same_series(one: &str, other: &str) -> bool {
    fn stem(name: &str) -> Option<&str> {
        let stem = name.trim_end_matches(|c: char| c.is_ascii_digit() || "-_.".contains(c));
        (name.len() - stem.len() > 6).then_some(stem)
    }
    stem(one).is_some() && stem(one) == stem(other)
}

impl Saved {
    /// The aliases for an index: those of the index that it replaces, and those of the backup that fit the cluster.
    pub(super) fn merge(&self, index: &str, replaced: Aliases, live: &Live) -> Aliases {
        let mut aliases = replaced;
        for (alias, definition) in self.by_index.get(index).into_iter().flatten() {
            if !aliases.contains_key(alias)
                && let Some(definition) = self.fit(index, alias, definition.clone(), live)
            {
                aliases.insert(alias.clone(), definition);
            }
        }
        aliases
    }

    fn fit(&self, index: &str, alias: &str, mut definition: Value, live: &Live) -> Option<Value> {
        let holders: Vec<(&String, &Value)> =
            live.indices.iter().filter_map(|(name, found)| Some((name, found.aliases.get(alias)?))).collect();
        let Some((other, theirs)) = holders.first() else {
            return (!live.has(alias)).then_some(definition);
        };
        let was_shared = self.by_index.get(*other).is_some_and(|saved| saved.contains_key(alias));
        // An alias with one index and no flag writes to it, and would stop if it got a second one.
        let has_rolled_over = is_same_series(index, other) && theirs[WRITES].is_boolean();
        if holders.len() == 1 && !was_shared && !has_rolled_over {
            return None;
        }
        if definition[WRITES] == true && holders.iter().any(|(_, theirs)| theirs[WRITES] == true) {
            definition[WRITES] = json!(false);
        }
        Some(definition)
    }
}

/// The alias in the server's refusal of a second write index.
fn contested_alias(refusal: &str) -> Option<&str> {
    let (before, _) = refusal.split_once("] has more than one write index")?;
    Some(before.rsplit_once("alias [")?.1)
}

impl Restore<'_> {
    pub(super) fn saved_aliases(&self) -> Result<Saved> {
        self.workspace.require(SAVED)
    }

    /// Reads the aliases while staging, unless that would add an index to a live alias.
    pub(super) async fn read_aliases_early(&mut self) -> Result<()> {
        let renames = self.can_rename_aliases().await?;
        let has_dotted = self.plan.plain().any(|index| index.name.starts_with('.'));
        let is_at_risk = Live::read(self.api).await?.aliases.iter().any(|alias| has_dotted || !alias.starts_with('.'));
        if is_at_risk && !renames {
            return Ok(());
        }
        let plain = self.plan.plain().collect();
        self.workspace.once(SAVED, self.read_aliases(plain, renames)).await.map(drop)
    }

    /// Reads them now if staging could not. A probe disturbs the live aliases that it joins, and an index that exists keeps its
    /// own, so only the others are probed.
    pub(super) async fn read_aliases_late(&mut self) -> Result<()> {
        let live = Live::read(self.api).await?;
        let missing = self.plan.plain().filter(|index| !live.has(&index.target)).collect();
        self.workspace.once(SAVED, self.read_aliases(missing, false)).await.map(drop)
    }

    /// Adds those of these aliases that have a filter.
    pub(super) async fn add_filtered_aliases(&mut self, index: &str, aliases: Aliases) -> Result<()> {
        let mut actions = Vec::new();
        for (alias, mut definition) in aliases.into_iter().filter(|(_, definition)| !definition["filter"].is_null()) {
            definition["index"] = json!(index);
            definition["alias"] = json!(alias);
            actions.push(json!({ "add": definition }));
        }
        if actions.is_empty() {
            return Ok(());
        }
        self.api.send(Method::POST, "/_aliases", Some(json!({ "actions": actions }))).await.map(drop)
    }

    /// Whether every node is OpenSearch 2.18 or later. Versions from 7 on are Elasticsearch.
    async fn can_rename_aliases(&mut self) -> Result<bool> {
        let nodes = self.api.get("/_cat/nodes?h=version&format=json").await?;
        let oldest = nodes.as_array().into_iter().flatten().map(|node| Version::parse(&text(&node["version"]))).min();
        Ok((Version::parse("2.18.0")..Version::parse("7.0.0")).contains(&oldest.flatten()))
    }

    async fn read_aliases(&mut self, plain: Vec<&Index>, renames: bool) -> Result<Saved> {
        let mut saved = Saved::default();
        if plain.is_empty() || self.plan.rename.is_some() {
            return Ok(saved);
        }
        let mut batches = vec![&plain[..]];
        while let Some(batch) = batches.pop() {
            let refusal = match self.probe_aliases(batch, renames).await {
                Ok(found) => {
                    saved.by_index.extend(found);
                    continue;
                }
                Err(error) if error.permanent && !renames => error.server_text,
                Err(error) => return Err(error),
            };
            // One alias that conflicts with a live name fails the whole request.
            if batch.len() > 1 && refusal.contains("alias") {
                batches.extend(batch.chunks(batch.len().div_ceil(2)));
                continue;
            }
            tracing::warn!(refusal, "cannot read the aliases in the backup");
            // A rollover copies the filter and the routing, so the live write index has the backup's.
            let live = Live::read(self.api).await?;
            let contested = contested_alias(&refusal).and_then(|alias| {
                let mut definitions = live.indices.values().filter_map(|index| index.aliases.get(alias));
                Some((alias.to_owned(), definitions.find(|definition| definition[WRITES] == true)?.clone()))
            });
            for index in batch {
                saved.by_index.insert(index.name.clone(), contested.clone().into_iter().collect());
                saved.unread.push(index.name.clone());
            }
        }
        Ok(saved)
    }

    async fn probe_aliases(&mut self, indices: &[&Index], renames: bool) -> Result<BTreeMap<String, Aliases>> {
        let (mut request, prefix) = (self.plan.probe(indices), self.plan.probe_prefix());
        let alias_prefix = if renames { format!("{}a-", self.plan.prefix) } else { String::new() };
        request["include_aliases"] = json!(true);
        if renames {
            request["rename_alias_pattern"] = json!("^(.+)$");
            request["rename_alias_replacement"] = json!(format!("{alias_prefix}$1"));
        }
        let found = self.read_probes(request, "_alias?expand_wildcards=all").await?;
        let mut by_index = BTreeMap::new();
        for index in indices {
            let aliases = found[format!("{prefix}{}", index.name)]["aliases"].as_object().into_iter().flatten();
            let aliases = aliases.map(|(alias, definition)| (alias.replacen(&alias_prefix, "", 1), definition.clone()));
            by_index.insert(index.name.clone(), aliases.collect());
        }
        Ok(by_index)
    }

    /// Says where the aliases differ from the backup's.
    pub(super) async fn alias_notes(&mut self) -> Result<Vec<String>> {
        let (saved, live) = (self.saved_aliases()?, Live::read(self.api).await?);
        let mut left = BTreeSet::new();
        for Index { name: index, .. } in self.plan.plain() {
            let Some(aliases) = saved.by_index.get(index) else { continue };
            let has = |alias: &String| live.indices.get(index).is_some_and(|found| found.aliases.contains_key(alias));
            left.extend(aliases.keys().filter(|alias| !has(alias)).map(|alias| format!("{alias} of {index}")));
        }
        let mut notes = Vec::new();
        if !left.is_empty() {
            notes.push(format!("aliases not restored, because their names now lead elsewhere: {}", some_of(left)));
        }
        if !saved.unread.is_empty() {
            notes.push(format!("check the aliases of {}: the backup's could not all be read", some_of(&saved.unread)));
        }
        Ok(notes)
    }
}

#[cfg(test)]
mod tests {
    use super::super::live::Index;
    use super::*;

    /// The definition that an index gets for the alias `app`, if another index has that now.
    fn merged(index: &str, other: &str, theirs: Value) -> Option<Value> {
        let alias = |definition| Aliases::from([("app".to_owned(), definition)]);
        let saved = Saved { by_index: [(index.to_owned(), alias(json!({ WRITES: true })))].into(), unread: Vec::new() };
        let indices = [(other.to_owned(), Index { aliases: alias(theirs), ..Index::default() })].into();
        saved.merge(index, Aliases::new(), &Live { indices, ..Live::default() }).remove("app")
    }

    #[test]
    fn earlier_generation_joins_its_rollover_alias_for_reading() {
        assert_eq!(merged("app-000001", "app-000002", json!({ WRITES: true })), Some(json!({ WRITES: false })));
    }

    #[test]
    fn deleted_write_index_takes_the_writes_again() {
        assert_eq!(merged("app-000002", "app-000001", json!({ WRITES: false })), Some(json!({ WRITES: true })));
    }

    #[test]
    fn alias_that_has_moved_to_a_successor_stays_there() {
        assert_eq!(merged("app-v1", "app-v2", json!({ WRITES: true })), None);
        assert_eq!(merged("app-000001", "app-000002", json!({})), None);
    }
}
