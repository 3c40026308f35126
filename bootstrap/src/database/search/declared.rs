//! The rules for declared users, templates and pipelines.

use crate::manifest::Value;
use crate::profile::security::{Declarations, NameRule};
use crate::resource::reader::{Found, Reader};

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

pub(super) fn validate(reader: &mut Reader, spec: &Found<'_>) {
    let lists = DECLARATIONS.fields.iter().filter_map(|field| spec.get(field));
    for body in lists.flat_map(|list| list.items()).filter_map(|entry| entry.get("body")) {
        if serde_json::to_value(Value::from(body.node)).is_err() {
            reader.beyond(&body, "have no number beyond 64 bits", "put it in quotes");
        }
    }
}
