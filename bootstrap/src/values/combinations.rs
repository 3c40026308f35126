//! The rules between the chart's own values and others, which its templates enforce.

use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::reader::{Found, Reader};

pub(super) fn check(reader: &mut Reader, values: &Found<'_>) {
    let profile = reader.profile;
    let has = |path: &str| values.find(path).is_some();
    let is = |path: &str, pattern: &str| values.node.scalar_at(path).is_some_and(|text| matches(pattern, &text));
    let mut refuse = |path: &str, rule: &str, remedy: &str| {
        if let Some(found) = values.find(path) {
            reader.beyond(&found, rule, remedy);
        }
    };
    if !is("document", "true") && values.find(profile.pools_field).is_some_and(|pools| !pools.items().is_empty()) {
        refuse(profile.pools_field, "come with `document: true`", "set that, and install the CRDs with `pilot crd`");
    }
    if is("followMembers", "false") {
        let rule = "not come with `followMembers: false`, because it must know how many members to expect";
        refuse("wait", rule, "remove one of the two");
    }
    if !has("egress.rules") && (is("backup.destination", "(s3|gs|az)://.*") || has("follow") || has("restoreFrom")) {
        let remedy = "admit those in egress.rules, or write `rules: []` if another NetworkPolicy does";
        refuse("egress", "let the members reach their backups or source", remedy);
    }
    if is("document", "true") || has("restoreFrom") {
        refuse(
            "adopted",
            "not come with `document` or `restoreFrom`",
            "remove those, or for a new cluster remove `adopted`",
        );
    }
    if !profile.security.has_key_file && !has("authentication.superuser") {
        refuse("adopted", "come with authentication.superuser", "name the Secret with your superuser's login");
    }
}
