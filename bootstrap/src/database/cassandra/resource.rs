//! The validation and CEL rules of a `CassandraCluster`.

use super::spec::Spec;
use super::{Cassandra, OWNED, declared, racks, ring, rules, tls};
use crate::manifest::node::NodeExt;
use crate::pod::DEFAULT_RACK;
use crate::resource::definition::Definition;
use crate::resource::reader::{Found, Reader};
use crate::resource::{Resource, unchanged, validate};
use policies::policy::fault::FaultKind;
use policies::policy::file::Node;
use serde_json::{Value, json};

static DEFINITION: Definition = Definition::of::<Spec>(
    "A Cassandra cluster managed by pilots, in one namespace.",
    "The cluster's name and namespace.",
    None,
);

impl Resource for Cassandra {
    fn definition(&self) -> &'static Definition {
        &DEFINITION
    }

    fn validate(&self, reader: &mut Reader, spec: &Found<'_>, cluster: &str) {
        let rule = "be 4.1, 5.0, or a patch release such as \"5.0.9\"";
        validate::version(reader, spec, is_release, rule, "other versions are not supported yet");
        validate::storage(reader, spec, "commitLog");
        validate::heap(reader, spec);
        validate::heap_within_limit(reader, spec, spec, "lower it, or raise the limit");
        let members = validate::members(reader, spec);
        validate::policy(reader, spec, members);
        racks::validate(reader, spec, cluster, members);
        tls::check_settings(reader, spec);
        declared::validate(reader, spec);
        ring::read::validate(reader, spec);
        if let Some(settings) = spec.get("settings") {
            validate_settings(reader, &settings);
        }
    }

    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String> {
        rules::drop_disabled_tls(spec)
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, _: &str, warnings: &mut Vec<String>) {
        rules::check(reader, spec, warnings);
        warnings.extend(ring::read::warnings(spec));
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["x-kubernetes-validations"] = json!([{
            "rule": "!has(self.rack) || !has(self.spread) || !has(self.spread.racks) || self.spread.racks != 'zones'",
            "message": "rack must be omitted if spread.racks is zones: each rack is then named after its zone",
        }, {
            "rule": "!has(self.racks) || !(has(self.rack) || has(self.spread) && has(self.spread.racks))",
            "message": "racks cannot be combined with rack or spread.racks: remove one of the two",
        }, {
            "rule": format!("!(has(self.racks) || has(oldSelf.racks)) || {} == {}", first_rack("self"), first_rack("oldSelf")),
            "message": format!(
                "the first rack cannot be renamed, because its members stay in it; its name is {DEFAULT_RACK} if none \
                 was set (docs/databases/cassandra/racks.md)"
            ),
        }, {
            "rule": unchanged("commitLog"),
            "message": "commitLog is immutable, because a StatefulSet's volumeClaimTemplates are",
        }]);
        if let Some(all) = spec["x-kubernetes-validations"].as_array_mut() {
            all.extend(ring::schema::validations());
        }
        spec["properties"]["racks"]["x-kubernetes-validations"] = json!([{
            "rule": "self.all(one, self.exists_one(other, other.name == one.name))",
            "message": "rack names must be unique",
        }]);
    }
}

fn is_release(version: &str) -> bool {
    let Some(patch) = ["4.1", "5.0"].iter().find_map(|series| version.strip_prefix(series)) else { return false };
    patch.is_empty() || patch.strip_prefix('.').is_some_and(|number| number.parse::<u16>().is_ok())
}

fn validate_settings(reader: &mut Reader, found: &Found<'_>) {
    for entry in found.node.entries().iter().filter(|entry| OWNED.contains(&entry.name().as_str())) {
        let path = format!("{}.{}", found.path, entry.name());
        let remedy = "remove it; the pilot sets each member's ports, snitch and tokens, and spec.clusterName the name";
        reader.fault(entry.key.at, &path, FaultKind::Unsupported, "managed by the pilot".into(), "be omitted", remedy);
    }
}

/// In CEL, the rack of the first set of this `spec`; empty where each zone is one.
fn first_rack(spec: &str) -> String {
    let by_zone = format!("has({spec}.spread) && has({spec}.spread.racks) && {spec}.spread.racks == 'zones'");
    format!(
        "(has({spec}.racks) ? {spec}.racks[0].name : has({spec}.rack) ? {spec}.rack : {by_zone} ? '' : '{DEFAULT_RACK}')"
    )
}
