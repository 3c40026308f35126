//! Declared users, templates and pipelines. The comments on the fields are the reference that people read.

use crate::access::declared::{DeclaredUser, MOST_ENTRIES};
use crate::access::schema::{DeclaredJson, DeclaredSchema, JSON_NAME};
use crate::profile::rules::matches;
use crate::profile::security::{Declarations, NameRule};
use crate::resource::Features;
use crate::resource::reader::{Found, Reader, Section};
use schemars::JsonSchema;

/// The servers expand wildcards, regular expressions and variables in roles, and cannot escape all of them.
pub(super) const DECLARATIONS: Declarations = Declarations {
    fields: &["users", "ingestPipelines", "componentTemplates", "indexTemplates"],
    user_names: Some(NameRule {
        pattern: "[A-Za-z0-9][-A-Za-z0-9_.@]*",
        rule: "be letters, digits and `-_.@`, starting with a letter or digit",
    }),
    database_names: NameRule {
        pattern: "[a-z0-9][-a-z0-9_.]*",
        rule: "be an index prefix of lower-case letters, digits and `-_.`, starting with a letter or digit",
    },
    default_datacenter: None,
};

#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
#[allow(dead_code, reason = "only its schema is used")]
pub(super) struct FeaturesSection {
    /// Up to 64 users, each with a Secret for an application (docs/tasks/users.md). The `database` `shop` stands for the
    /// indices, aliases and data streams `shop` and `shop-*`. Removing an entry locks the user, and drops nothing. Default: none.
    #[schemars(length(max = MOST_ENTRIES))]
    users: Option<Vec<DeclaredUser>>,
    /// Up to 64 ingest pipelines, which the pilots apply without a restart. Removing an entry deletes nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    ingest_pipelines: Option<Vec<DeclaredJson>>,
    /// Up to 64 component templates, which the pilots apply without a restart. Removing an entry deletes nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    component_templates: Option<Vec<DeclaredJson>>,
    /// Up to 64 index templates, which the pilots apply without a restart. Removing an entry deletes nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    index_templates: Option<Vec<DeclaredJson>>,
    #[schemars(flatten)]
    shared: Features,
}

pub(super) fn read(reader: &mut Reader, spec: &Section<'_>) -> DeclaredSchema {
    let mut list = |field| spec.get(field).map(|found| reader.named_entries(&found, read_entry)).unwrap_or_default();
    DeclaredSchema {
        ingest_pipelines: list("ingestPipelines"),
        component_templates: list("componentTemplates"),
        index_templates: list("indexTemplates"),
        ..DeclaredSchema::default()
    }
}

fn read_entry(reader: &mut Reader, found: &Found<'_>) -> Option<DeclaredJson> {
    let section = reader.section(found, &["name", "body"])?;
    let name = reader.needed(&section, "name", "add the line \"name: shop\"").and_then(|found| {
        let rule = "have at most 255 characters, without `*`, `,` or a leading `_`";
        reader.text_like(&found, |text| matches(JSON_NAME, text), rule, "choose another name")
    });
    let found = reader.needed(&section, "body", "put the body of the server's PUT request there")?;
    let Ok(body) = serde_json::to_value(reader.map(&found, "the request's fields")?) else {
        reader.beyond(&found, "have no number beyond 64 bits", "put it in quotes");
        return None;
    };
    Some(DeclaredJson { name: name?, body })
}
