//! A well-formed spec that PostgreSQL would not run as meant. The chart's `_postgresql.tpl` makes the same checks.

use super::{PROFILE, hba, upgrade};
use crate::manifest::node::NodeExt;
use crate::profile::rules::matches;
use crate::resource::check::given;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{FaultKind, quiet};

/// The values of `synchronous_commit` with which a commit waits until standbys have flushed it.
const DURABLE: &str = "(?i)on|true|yes|1|remote_apply";

/// The entry point's variables that the spec replaces.
const REPLACED_VARIABLES: &str = "PGDATA|POSTGRES_PASSWORD(_FILE)?";

/// YAML reads `17.10` as `17.1`, which would silently run an early release.
pub(super) fn version(reader: &mut Reader, spec: &Found<'_>) {
    let Some(found) = spec.find("version") else { return };
    let is_early = found.node.scalar().is_some_and(|version| matches(r"1[78]\.[01]", &version));
    if is_early && spec.find("image").is_none() {
        let remedy = "write both numbers in quotes, such as \"17.10\". If you do mean this release, set `image`";
        reader.beyond(&found, "not be what YAML makes of a version without quotes", remedy);
    }
}

pub(super) fn previous_image(reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
    let Some(found) = spec.find("upgradeFrom") else { return };
    let previous = found.node.scalar().unwrap_or_default();
    let image = spec.node.scalar_at("image").unwrap_or_else(|| PROFILE.image.to_owned());
    let major = upgrade::major_of(&image).or_else(|| version.split('.').next()?.parse().ok());
    if let Some((rule, remedy)) = upgrade::objection(&previous, &image, major) {
        reader.beyond(&found, rule, remedy);
    }
    warnings.extend(upgrade::release_warning(&previous, &image).map(str::to_owned));
}

/// Without a certificate, such a rule matches nothing, and its clients would connect without TLS.
pub(super) fn rules_without_tls(reader: &mut Reader, spec: &Found<'_>) {
    if spec.find("tls").is_some() {
        return;
    }
    for item in spec.find("hba").iter().flat_map(Found::items) {
        if item.node.scalar().is_some_and(|line| hba::requests_tls(&line)) {
            let found = "a request for security (hostssl)".to_owned();
            let rule = "come with `tls.client`, or the cluster would run without it";
            reader.fault(item.node.at, &item.path, FaultKind::Conflict, found, rule, PROFILE.rules.security_remedy);
        }
    }
}

pub(super) fn durability(spec: &Found<'_>, warnings: &mut Vec<String>) {
    let value = spec.node.scalar_at("settings.synchronous_commit");
    warnings.extend(value.as_deref().and_then(durability_warning));
}

/// The warning for this value of `synchronous_commit`.
pub(super) fn durability_warning(value: &str) -> Option<String> {
    if matches(DURABLE, value) {
        return None;
    }
    Some(format!("synchronous_commit is {}, so a failover can lose acknowledged commits", quiet(value)))
}

pub(super) fn variables(spec: &Found<'_>, warnings: &mut Vec<String>) {
    for variable in given::variables(spec).iter().filter(|variable| matches(REPLACED_VARIABLES, &variable.name)) {
        warnings.push(format!(
            "variable {} has no effect: the pilot chooses the data directory, and passwords come from `authentication`",
            quiet(&variable.name)
        ));
    }
}
