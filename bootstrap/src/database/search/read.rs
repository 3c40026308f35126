//! The validation of an `OpenSearchCluster` or `ElasticsearchCluster`.

use super::spec::Spec;
use super::{Product, check, declared, pools, rules, security, settings, status};
use crate::resource::definition::Definition;
use crate::resource::pool_pod::PoolPod;
use crate::resource::reader::{Found, Reader};
use crate::resource::{Pool, PoolsError, Resource, shape, validate};
use policies::policy::file::Node;
use serde_json::Value;
use std::collections::BTreeSet;

static DEFINITION: Definition = Definition::of::<Spec>(
    "An {database} cluster managed by pilots, in one namespace.",
    "The cluster's name and namespace.",
    None,
);

impl Resource for Product {
    fn definition(&self) -> &'static Definition {
        &DEFINITION
    }

    fn validate(&self, reader: &mut Reader, spec: &Found<'_>, cluster: &str) {
        let rule = format!("be {}", self.profile.versions.description);
        let remedy = "write all three numbers of a supported version";
        validate::version(reader, spec, |version| self.is_release(version), &rule, remedy);
        validate::heap(reader, spec);
        validate::heap_within_limit(reader, spec, spec, "lower it, or raise the limit");
        let members = match spec.get("pools") {
            Some(_) => self.validate_pools(reader, spec, cluster).as_deref().map(pools::total),
            None => validate::members(reader, spec),
        };
        validate::policy(reader, spec, members);
        pools::check_conflicts(reader, spec);
        for found in ["settings", "clusterSettings"].into_iter().filter_map(|field| spec.get(field)) {
            settings::validate(reader, &found);
        }
        for found in ["plugins", "keystore"].into_iter().filter_map(|field| spec.get(field)) {
            refuse_repeats(reader, &found);
        }
        security::validate(reader, spec);
        declared::validate(reader, spec);
    }

    fn drop_stock_settings(&self, spec: &mut Node) -> Vec<String> {
        rules::drop_security_switch(spec)
    }

    fn check(&self, reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
        check::awareness(reader, spec);
        check::roles(reader, spec, version, warnings);
    }

    fn add_validations(&self, spec: &mut Value) {
        spec["properties"]["version"]["pattern"] = self.profile.versions.pattern.into();
        spec["x-kubernetes-validations"] = security::validations();
        pools::add_validations(spec, self.profile.roles);
    }

    fn add_status(&self, version: &mut Value) {
        status::add_to(version);
    }

    fn stored_pools(&self, cluster: &str, fields: &Value) -> Result<(Vec<Pool>, Vec<PoolPod>), PoolsError> {
        let node = policies::policy::file::read_object(&fields.to_string());
        let mut node = node.map_err(|fault| PoolsError::Invalid(vec![fault]))?;
        crate::resource::normalize::spellings(&mut node);
        let mut reader = Reader { profile: self.profile, faults: Vec::new() };
        let pools = self.read_stored_pools(&mut reader, &Found { path: "spec".to_owned(), node: &node }, cluster);
        match pools {
            Some(pools) if reader.faults.is_empty() => Ok(pools),
            Some(_) | None => Err(PoolsError::Invalid(reader.faults)),
        }
    }
}

impl Product {
    fn read_stored_pools(
        &self,
        reader: &mut Reader,
        spec: &Found<'_>,
        cluster: &str,
    ) -> Option<(Vec<Pool>, Vec<PoolPod>)> {
        let schema = DEFINITION.with_checks();
        let fields = &shape::resolved(schema, &schema["properties"]["spec"])["properties"];
        for name in ["pools", "resources", "storage"] {
            if let Some(found) = spec.get(name) {
                shape::check(reader, &found, &fields[name], schema);
            }
        }
        validate::storage(reader, spec, "storage");
        validate::resources(reader, spec);
        pools::require_memory_limit(reader, spec);
        let resources = reader.needed(spec, "resources", pools::ADD_MEMORY_LIMIT);
        let storage = reader.needed(spec, "storage", "add the line \"storage: { size: 100Gi }\"");
        let pools = self.validate_pools(reader, spec, cluster)?;
        let shared = pools::shared(&pools, &reader.read(&resources?)?, &reader.read(&storage?)?);
        Some((shared, pools.iter().map(pools::Pool::pod).collect()))
    }

    /// A whole version: the image tags of shorter ones either do not exist or move.
    fn is_release(&self, version: &str) -> bool {
        let number = |part: &str| part.parse().ok().filter(|_| part.len() <= 3 && !part.starts_with('+'));
        match version.split('.').map(number).collect::<Vec<Option<u32>>>()[..] {
            [Some(major), Some(minor), Some(_)] => self.supports(major, minor),
            _ => false,
        }
    }
}

fn refuse_repeats(reader: &mut Reader, list: &Found<'_>) {
    let mut seen = BTreeSet::new();
    if let Some(item) = list.items().iter().filter_map(Found::text).find(|item| !seen.insert(*item)) {
        reader.beyond(list, "not repeat an item", &format!("list {item} only once"));
    }
}
