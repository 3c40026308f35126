//! The rules for `users` and `keyspaces`.

use super::ring::DEFAULT_DATACENTER;
use crate::access::schema::{KEYSPACE_NAME, KEYSPACE_RULE};
use crate::profile::security::{Declarations, NameRule};
use crate::resource::reader::{Found, Reader};

pub(super) const DECLARATIONS: Declarations = Declarations {
    fields: &["users", "keyspaces"],
    user_names: None,
    database_names: NameRule { pattern: KEYSPACE_NAME, rule: KEYSPACE_RULE },
    default_datacenter: Some(DEFAULT_DATACENTER),
};

pub(super) fn validate(reader: &mut Reader, spec: &Found<'_>) {
    if spec.get("authentication").is_some_and(|found| found.find("superuser").is_none()) {
        let lists = DECLARATIONS.fields.iter().filter_map(|field| spec.get(field));
        for list in lists.filter(|list| !list.items().is_empty()) {
            let rule = "come with `authentication.superuser`, which the pilots apply them with";
            reader.beyond(&list, rule, "name your superuser's Secret there");
        }
    }
}
