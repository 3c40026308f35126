//! Warns of valid fields that will not do what they say. The chart's `_cautions.tpl` gives the same warnings.

use super::given;
use crate::access::Generated;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::profile::rules::{BITNAMI_PATHS, matches};
use crate::resource::reader::Found;
use policies::policy::fault::quoted;
use policies::policy::file::Node;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn warnings(profile: &Profile, cluster: &str, spec: &Found<'_>) -> Vec<String> {
    let mut all = idle_schedules(spec.node);
    all.extend(mistaken_units(spec.node, "policy."));
    all.extend(reserved_users(profile, cluster, spec.node));
    if profile.rules.cautions.has_one_owner {
        all.extend(second_owners(spec.node));
    }
    all.extend(bitnami_mounts(spec));
    all.extend(oversized_pool(profile, spec));
    all.extend(unusable_platform_ids(profile, spec.node));
    all
}

fn users(spec: &Node) -> &[Node] {
    spec.find("users").map(NodeExt::items).unwrap_or_default()
}

fn text(node: &Node, path: &str) -> String {
    node.scalar_at(path).unwrap_or_default()
}

fn idle_schedules(spec: &Node) -> Vec<String> {
    ["policy.backup.schedule", "policy.backup.verifySchedule", "policy.backup.drillSchedule"]
        .into_iter()
        .filter(|path| spec.find("backup").is_none() && !["", "never"].contains(&text(spec, path).as_str()))
        .map(|path| {
            format!("spec.{path} has no effect, because backups have no destination: set spec.backup.destination")
        })
        .collect()
}

fn bitnami_mounts(spec: &Found<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    for mount in given::mounts(spec).iter().filter(|mount| matches(BITNAMI_PATHS, &mount.name)) {
        warnings.push(format!(
            "the mount at {} is for Bitnami's image, and the server looks for no file there: put your configuration in \
             spec.settings",
            quoted(&mount.name)
        ));
    }
    warnings
}

/// The warnings about a policy file that is valid.
pub fn policy_warnings(file: &str) -> Vec<String> {
    let Ok(root) = policies::policy::file::read(file) else { return Vec::new() };
    root.find("spec").map(|spec| mistaken_units(spec, "")).unwrap_or_default()
}

/// Other operators write months as `m`, and some users write minutes as `M`. `prefix` leads from `spec` to the policy.
pub(crate) fn mistaken_units(spec: &Node, prefix: &str) -> Vec<String> {
    const SHORT: &str = "[0-9]{1,2} ?[ms]";
    const TOO_SHORT: &str = "and `m` means minutes and `s` seconds: for three months, write 90d";
    let mistakes = [
        ("backup.keepFor", SHORT, TOO_SHORT),
        ("backup.keepOldDataFor", SHORT, TOO_SHORT),
        ("replace.after", "[0-9]+ ?M", "and `M` means months: for ten minutes, write 10m"),
    ];
    let mut warnings = Vec::new();
    for (path, pattern, problem) in mistakes {
        let path = format!("{prefix}{path}");
        let value = text(spec, &path);
        if matches(pattern, &value) {
            warnings.push(format!("spec.{path} is {value}, {problem}"));
        }
    }
    warnings
}

fn reserved_users(profile: &Profile, cluster: &str, spec: &Node) -> Vec<String> {
    let generates = |path, login: Generated| text(spec, "secure") == "true" && text(spec, path) == login.name(cluster);
    let is_reserved = |name: &String| match name.as_str() {
        "pilot" => generates("authentication.secret", Generated::PilotLogin),
        "admin" => generates("authentication.superuser", Generated::AdminLogin),
        other => matches(profile.rules.cautions.reserved_users, other),
    };
    let problem = "will not be applied, because its name belongs to the server or to `authentication`: choose another";
    let names = users(spec).iter().map(|user| text(user, "name"));
    names.filter(is_reserved).map(|name| format!("user {} {problem}", quoted(&name))).collect()
}

fn second_owners(spec: &Node) -> Vec<String> {
    let mut owners: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for user in users(spec).iter().filter(|user| text(user, "access") == "owner") {
        owners.entry(quoted(&text(user, "database"))).or_default().push(quoted(&text(user, "name")));
    }
    owners.retain(|_, names| names.len() > 1);
    let problem = "but only one will be applied: give the others `access: readWrite`";
    owners
        .iter()
        .map(|(database, names)| format!("database {database} has the owners {}, {problem}", names.join(", ")))
        .collect()
}

/// How many connections a server has for applications.
pub(super) fn available_connections(profile: &Profile, spec: &Found<'_>) -> Option<u64> {
    let limit = profile.rules.cautions.connections?;
    let setting = given::settings(spec, "settings").into_iter().rfind(|given| given.name == limit.setting);
    let most: u64 = setting.and_then(|given| given.value?.parse().ok()).unwrap_or(limit.default);
    Some(most.saturating_sub(limit.reserved))
}

fn oversized_pool(profile: &Profile, spec: &Found<'_>) -> Option<String> {
    let limit = profile.rules.cautions.connections?;
    let pooler = spec.node.find("pooler")?;
    let pods: u64 = text(pooler, "replicas").parse().unwrap_or(2);
    let size: u64 = text(pooler, "poolSize").parse().unwrap_or(20);
    let databases: BTreeSet<String> = users(spec.node).iter().map(|user| text(user, "database")).collect();
    let wanted = pods.saturating_mul(size).saturating_mul(databases.len() as u64);
    let available = available_connections(profile, spec)?;
    (wanted > available).then(|| {
        format!(
            "the pooler can open {wanted} connections (replicas x poolSize x databases), but the server has {available} for \
             applications: lower spec.pooler.poolSize, or raise spec.settings.{}",
            limit.setting
        )
    })
}

fn unusable_platform_ids(profile: &Profile, spec: &Node) -> Option<String> {
    let is_official = spec.scalar_at("image").is_none_or(|image| image.contains(profile.image));
    let is_unusable = profile.rules.cautions.needs_image_user && is_official && text(spec, "pod.platformIds") == "true";
    is_unusable.then(|| {
        format!(
            "spec.pod.platformIds is set, but the official {} image starts only as its own user: allow that user, or build \
             an image for any user (docs/tasks/customize.md)",
            profile.title
        )
    })
}
