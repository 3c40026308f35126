//! The rules between the chart's own values and others, which its templates enforce.

use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::reader::{Found, Reader};
use policies::policy::file::Node;

pub(super) fn check(reader: &mut Reader, values: &Found<'_>) {
    let profile = reader.profile;
    let has = |path: &str| values.find(path).is_some();
    let is = |path: &str, pattern: &str| values.node.scalar_at(path).is_some_and(|text| matches(pattern, &text));
    let mut refuse = |path: &str, rule: &str, remedy: &str| {
        if let Some(found) = values.find(path) {
            reader.beyond(&found, rule, remedy);
        }
    };
    if is("document", "false") && values.find(profile.pools_field).is_some_and(|pools| !pools.items().is_empty()) {
        let remedy = "remove `document`, and install the CRDs with `pilot crd`";
        refuse(profile.pools_field, "not come with `document: false`", remedy);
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

/// The chart's `_cautions.tpl` has the same warning.
pub(super) fn unlinked_alerts(values: &Node) -> Option<String> {
    let has_alerts = values.scalar_at("monitoring.alerts").is_some_and(|alerts| alerts == "true");
    let has_url = ["monitoring.runbookBaseUrl", "monitoring.runbookUrl"].iter().any(|path| values.find(path).is_some());
    let warning = "each alert's runbook_url is a path in the repository, and no link: set monitoring.runbookBaseUrl to the URL \
                   of your copy of docs/troubleshooting/alerts";
    (has_alerts && !has_url).then(|| warning.to_owned())
}
