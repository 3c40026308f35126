//! The fields `users` and `keyspaces`. The comments on them are the reference that people read.

use super::ring::DEFAULT_DATACENTER;
use super::ring::schema::FeaturesSection;
use crate::access::declared::{DeclaredUser, MOST_ENTRIES};
use crate::access::schema::{DeclaredKeyspace, DeclaredSchema, KEYSPACE_NAME, MOST_REPLICAS};
use crate::profile::rules::matches;
use crate::profile::security::{Declarations, NameRule};
use crate::resource::reader::{Found, Reader, Section};
use schemars::JsonSchema;

const KEYSPACES: NameRule = NameRule { pattern: KEYSPACE_NAME, rule: "be up to 48 letters, digits and underscores" };

pub(super) const DECLARATIONS: Declarations = Declarations {
    fields: &["users", "keyspaces"],
    user_names: None,
    database_names: KEYSPACES,
    default_datacenter: Some(DEFAULT_DATACENTER),
};

#[derive(JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct DeclaredFields {
    /// Up to 64 roles, each with a Secret for an application (docs/tasks/users.md). A user's `database` is a keyspace.
    /// Removing an entry locks the role, and drops nothing. Default: none.
    #[schemars(length(max = MOST_ENTRIES))]
    users: Option<Vec<DeclaredUser>>,
    /// Up to 64 keyspaces to create, without a restart (docs/databases/cassandra/keyspaces.md). Removing an entry drops nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    keyspaces: Option<Vec<DeclaredKeyspace>>,
    #[schemars(flatten)]
    others: FeaturesSection,
}

pub(super) fn read(reader: &mut Reader, spec: &Section<'_>) -> DeclaredSchema {
    if spec.get("authentication").is_some_and(|found| found.find("superuser").is_none()) {
        let lists = DECLARATIONS.fields.iter().filter_map(|field| spec.get(field));
        for list in lists.filter(|list| !list.items().is_empty()) {
            let rule = "come with `authentication.superuser`, which the pilots apply them with";
            reader.beyond(&list, rule, "name your superuser's Secret there");
        }
    }
    let keyspaces = spec.get("keyspaces").map(|found| reader.named_entries(&found, read_keyspace));
    DeclaredSchema { keyspaces: keyspaces.unwrap_or_default(), ..DeclaredSchema::default() }
}

fn read_keyspace(reader: &mut Reader, found: &Found<'_>) -> Option<DeclaredKeyspace> {
    let section = reader.section(found, &["name", "replicationFactor"])?;
    let name = reader.needed(&section, "name", "add the line \"name: shop\"").and_then(|found| {
        reader.text_like(&found, |text| matches(KEYSPACES.pattern, text), KEYSPACES.rule, "choose another name")
    });
    let factor = reader.needed(&section, "replicationFactor", "add the line \"replicationFactor: 3\"")?;
    Some(DeclaredKeyspace { replication_factor: reader.count(&factor, 1, MOST_REPLICAS)?, name: name? })
}
