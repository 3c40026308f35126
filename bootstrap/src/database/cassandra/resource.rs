//! The schemas and CEL rules of a `CassandraCluster`.

use super::{Cassandra, CassandraCluster, Spec, ring, rules};
use crate::pod::DEFAULT_RACK;
use crate::profile::Profile;
use crate::resource::Cluster;
use crate::resource::Resource;
use crate::resource::reader::{Found, Reader};
use crate::resource::unchanged;
use policies::policy::fault::Faults;
use policies::policy::file::Node;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

impl Resource for Cassandra {
    fn parse(&self, _: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        CassandraCluster::from_node(root, source).map(Cluster::from)
    }

    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String> {
        rules::drop_disabled_tls(spec)
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, _: &str, warnings: &mut Vec<String>) {
        rules::check(reader, spec, warnings);
        warnings.extend(ring::read::warnings(spec));
    }

    fn schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<CassandraCluster>().to_value()
    }

    fn spec_schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<Spec>().to_value()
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

/// In CEL, the rack of the first set of this `spec`; empty where each zone is one.
fn first_rack(spec: &str) -> String {
    let by_zone = format!("has({spec}.spread) && has({spec}.spread.racks) && {spec}.spread.racks == 'zones'");
    format!(
        "(has({spec}.racks) ? {spec}.racks[0].name : has({spec}.rack) ? {spec}.rack : {by_zone} ? '' : '{DEFAULT_RACK}')"
    )
}
