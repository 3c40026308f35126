//! Parsing, validation and schemas of an `EtcdCluster`.

use super::render::Driver;
use super::spec::{Authentication, EtcdCluster, Spec, Tls};
use super::{Etcd, PROFILE, check, is_flag_name, is_owned};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::resource::read::all;
use crate::resource::reader::{Found, Reader};
use crate::resource::voters::{self, Validation, read_certificate, read_superuser};
use crate::resource::{Cluster, Resource};
use policies::policy::fault::{FaultKind, Faults, quiet};
use policies::policy::file::{Node, Written};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

const VALIDATION: Validation = Validation {
    most_members: 1000,
    namespace_rule: "be set, because it is part of the members' URLs",
    memory_rule: "be set, because etcd's memory use grows with its keys and watchers",
    version_remedy: "write all three numbers, without a leading v",
};

impl Resource for Etcd {
    fn parse(&self, profile: &'static Profile, root: &Node, source: &str) -> Result<Cluster, Faults> {
        let (metadata, spec, (settings, authentication, tls)) =
            VALIDATION.parse(profile, root, source, |reader, s| {
                let settings = s.get("settings").map(|found| read_settings(reader, &found));
                let authentication = s.get("authentication").map(|found| read_authentication(reader, &found));
                let tls = s.get("tls").map(|found| read_tls(reader, &found));
                Some((all(settings)?, all(authentication)?, all(tls)?))
            })?;
        let database = Box::new(Driver {
            domain: voters::domain(&metadata),
            settings: settings.filter(|settings| !settings.is_empty()),
            authentication,
            tls: tls.unwrap_or_default(),
        });
        Ok(Cluster { profile, metadata, spec, database })
    }

    fn drop_stock_settings(&self, _: &mut Node) -> Vec<String> {
        Vec::new()
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
        check::size(spec, warnings);
        check::version(reader, spec, version, warnings);
        check::client_certificates(reader, spec);
        check::variables(spec, warnings);
    }

    fn schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<EtcdCluster>().to_value()
    }

    fn spec_schema(&self, settings: SchemaSettings) -> Value {
        settings.into_generator().into_root_schema_for::<Spec>().to_value()
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["properties"]["version"]["pattern"] = PROFILE.versions.pattern.into();
        spec["x-kubernetes-validations"] = json!([{
            "rule": "(has(self.tls) && has(self.tls.internode)) == (has(oldSelf.tls) && has(oldSelf.tls.internode))",
            "message": "tls.internode cannot be added or removed, because it is part of the members' URLs: restore a backup \
                        into a new cluster",
        }]);
    }
}

fn read_settings(reader: &mut Reader, found: &Found<'_>) -> Option<Map> {
    let map = reader.map(found, "etcd flags")?;
    for entry in found.node.entries() {
        let name = entry.name();
        let path = format!("{}.{}", found.path, quiet(&name));
        if !is_flag_name(&name) {
            let remedy = "write it in lower case and without leading dashes, such as snapshot-count";
            reader.fault(entry.key.at, &path, FaultKind::Unknown, "unknown".into(), "be the name of a flag", remedy);
        } else if is_owned(&name) {
            let remedy = "remove it; the pilot sets names, URLs and directories, and spec.tls the certificates";
            let kind = FaultKind::Unsupported;
            reader.fault(entry.key.at, &path, kind, "managed by the pilot".into(), "be omitted", remedy);
        } else if !is_flag_value(&entry.value) {
            let value = Found { path, node: &entry.value };
            let remedy = "write the value as on etcd's command line; for TLS, use spec.tls";
            reader.beyond(&value, "be a string, a number, a boolean or a list of them", remedy);
        }
    }
    Some(map)
}

fn is_flag_value(node: &Node) -> bool {
    if let Written::List(items) = &node.value {
        return items.iter().all(|item| item.scalar().is_some());
    }
    node.scalar().is_some()
}

fn read_authentication(reader: &mut Reader, found: &Found<'_>) -> Option<Authentication> {
    let s = reader.section(found, &["secret", "superuser"])?;
    let secret = reader.secret_of(&s);
    let superuser = read_superuser(reader, &s);
    Some(Authentication { secret: secret?, superuser: superuser? })
}

fn read_tls(reader: &mut Reader, found: &Found<'_>) -> Option<Tls> {
    let s = reader.section(found, &["client", "internode"])?;
    if found.node.entries().is_empty() {
        reader.beyond(found, "have `client`, `internode` or both", "add the line \"client: { secret: orders-tls }\"");
    }
    let client = s.get("client").map(|found| read_certificate(reader, &found));
    let internode = s.get("internode").map(|found| read_certificate(reader, &found));
    Some(Tls { client: all(client)?, internode: all(internode)? })
}
