//! Gives the declared templates and pipelines precedence over those of a backup. Pure.
//!
//! The server chooses an index template by its patterns and priority, so a saved one of another name can override a declared one.

use super::application::{find, is_managed, template_of};
use crate::backup::api::{number, rows, text};
use crate::backup::definitions::{Definition, Kind};
use crate::filters::is_match;
use bootstrap::access::schema::DeclaredSchema;

/// The declared definitions.
#[derive(Default)]
pub(in crate::backup) struct Declared(Vec<Definition>);

/// The indices that an index template applies to, unless one with a higher priority does.
#[derive(PartialEq)]
struct Reach {
    patterns: Vec<String>,
    priority: u64,
}

impl Reach {
    fn of(object: &Definition) -> Option<Self> {
        if object.kind != Kind::IndexTemplate {
            return None;
        }
        let body = object.parsed();
        let patterns = &body["index_patterns"];
        // A request may give a single pattern without a list.
        let patterns = if patterns.is_string() { vec![text(patterns)] } else { rows(patterns).map(text).collect() };
        Some(Self { patterns, priority: number(&body["priority"]) })
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.patterns.iter().any(|own| other.patterns.iter().any(|pattern| share_a_name(own, pattern)))
    }
}

/// Whether some name matches both patterns.
fn share_a_name(one: &str, other: &str) -> bool {
    let (Some((start, end)), Some((other_start, other_end))) = (ends(one), ends(other)) else {
        return is_match(one, other) || is_match(other, one);
    };
    // Each pattern's wildcards can take whatever the other has in its middle.
    (start.starts_with(other_start) || other_start.starts_with(start))
        && (end.ends_with(other_end) || other_end.ends_with(end))
}

/// The text before a pattern's first wildcard, and that after its last.
fn ends(pattern: &str) -> Option<(&str, &str)> {
    Some((pattern.split_once('*')?.0, pattern.rsplit_once('*')?.1))
}

impl Declared {
    pub(in crate::backup) fn of(schema: &DeclaredSchema) -> Self {
        let mut objects = Vec::new();
        for (kind, entries) in [
            (Kind::Pipeline, &schema.ingest_pipelines),
            (Kind::ComponentTemplate, &schema.component_templates),
            (Kind::IndexTemplate, &schema.index_templates),
        ] {
            for entry in entries {
                objects.push(Definition { kind, name: entry.name.clone(), body: entry.body.to_string() });
            }
        }
        Self(objects)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a definition of this kind and name is declared.
    pub(super) fn has(&self, object: &Definition) -> bool {
        find(&self.0, object.kind, &object.name).is_some()
    }

    /// Where the declared templates must win. A new cluster gets back the exceptions to one that the backup has too.
    fn reserved(&self, saved: &[Definition], live: &[Definition]) -> Vec<Reach> {
        let mut reserved = Vec::new();
        for object in &self.0 {
            let Some(reach) = Reach::of(object) else { continue };
            let earlier = find(saved, object.kind, &object.name).and_then(Reach::of);
            if earlier.as_ref() != Some(&reach) || find(live, object.kind, &object.name).is_some() {
                reserved.push(reach);
            }
        }
        reserved
    }

    /// Puts these among the saved definitions, in the order of creation. Removes and returns the saved templates that would
    /// override one, or make the server reject it. `streams` are the data streams that are restored.
    pub(super) fn replace_in(
        &self,
        saved: &mut Vec<Definition>,
        live: &[Definition],
        streams: &[String],
    ) -> Vec<Definition> {
        let declared = self.reserved(saved, live);
        saved.retain(|object| !self.has(object));
        let undeclared = streams.iter().filter(|stream| template_of(&self.0, stream).is_none());
        let of_streams: Vec<String> =
            undeclared.filter_map(|stream| Some(template_of(saved, stream)?.name.clone())).collect();
        let is_rival = |object: &mut Definition| {
            let Some(reach) = Reach::of(object).filter(|_| !is_managed(object)) else { return false };
            // Without its template, a restored data stream could not roll over.
            let may_override = of_streams.contains(&object.name);
            let mut overlapping = declared.iter().filter(|own| own.overlaps(&reach));
            overlapping.any(|own| reach.priority == own.priority || (reach.priority > own.priority && !may_override))
        };
        let rivals = saved.extract_if(.., is_rival).collect();
        saved.extend(self.0.iter().cloned());
        saved.sort_by_key(|object| object.kind);
        rivals
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn definition(kind: Kind, name: &str, body: &Value) -> Definition {
        Definition { kind, name: name.to_owned(), body: body.to_string() }
    }

    #[test]
    fn patterns_overlap_only_if_a_name_matches_both() {
        for (one, other, expected) in [
            ("shop-*", "shop-*", true),
            ("shop-*", "shop-eu-*", true),
            ("shop-*", "*-eu", true),
            ("shop-*", "shop-1", true),
            ("s*-eu-*", "*-us-*", true),
            ("shop", "shop", true),
            ("shop-*", "shop", false),
            ("shop-*", "stock-*", false),
            ("*-eu", "*-us", false),
        ] {
            assert_eq!([share_a_name(one, other), share_a_name(other, one)], [expected; 2], "{one} and {other}");
        }
    }

    #[test]
    fn saved_template_is_left_out_if_it_would_override_or_block_a_declared_one() {
        let body = json!({ "index_patterns": "shop-*", "priority": 5 });
        let declared = Declared(vec![definition(Kind::IndexTemplate, "new", &body)]);
        for (body, is_rival) in [
            (json!({ "index_patterns": ["shop-*"], "priority": 5 }), true),
            (json!({ "index_patterns": ["stock", "shop-eu-*"], "priority": 6 }), true),
            (json!({ "index_patterns": ["*"] }), false),
            (json!({ "index_patterns": ["stock-*"], "priority": 5 }), false),
            (json!({ "index_patterns": ["*"], "priority": 6, "_meta": { "managed": true } }), false),
            (json!({ "index_patterns": ["shop-events"], "priority": 6, "data_stream": {} }), false),
            (json!({ "index_patterns": ["shop-events"], "priority": 5, "data_stream": {} }), true),
            (json!({ "index_patterns": ["shop-gone"], "priority": 6, "data_stream": {} }), true),
        ] {
            let mut saved = vec![definition(Kind::IndexTemplate, "old", &body)];
            let rivals = declared.replace_in(&mut saved, &[], &["shop-events".to_owned()]);
            assert_eq!(rivals.len(), usize::from(is_rival), "{body}");
            assert_eq!(find(&saved, Kind::IndexTemplate, "old").is_none(), is_rival, "{body}");
        }
    }

    #[test]
    fn new_cluster_keeps_the_exceptions_to_an_unchanged_declared_template() {
        let template = |name, pattern, priority| {
            definition(Kind::IndexTemplate, name, &json!({ "index_patterns": [pattern], "priority": priority }))
        };
        let declared = Declared(vec![template("all", "*", 1)]);
        for (saved_priority, live, is_kept) in [(1, &[][..], true), (0, &[], false), (1, &declared.0, false)] {
            let mut saved = vec![template("all", "*", saved_priority), template("audit", "audit-*", 5)];
            declared.replace_in(&mut saved, live, &[]);
            // It precedes the declared one, so that a repeated attempt finds it in the cluster.
            assert_eq!(saved[0].name == "audit", is_kept);
        }
    }

    #[test]
    fn declared_definition_replaces_its_namesake_and_precedes_its_users() {
        let declared = Declared(vec![definition(Kind::ComponentTemplate, "fields", &json!("new"))]);
        let mut saved = vec![
            definition(Kind::ComponentTemplate, "fields", &json!("old")),
            definition(Kind::IndexTemplate, "shop", &json!("user")),
        ];
        assert!(declared.replace_in(&mut saved, &[], &[]).is_empty());
        assert_eq!(saved.iter().map(Definition::parsed).collect::<Vec<_>>(), ["new", "user"]);
    }
}
