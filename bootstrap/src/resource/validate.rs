//! The rules for shared fields that a schema cannot express. Each skips a value of the wrong type, which has its error already.

use super::reader::{Found, Reader};
use super::spec::Seconds;
use super::{Quantity, access, features};
use crate::manifest::node::NodeExt;
use crate::names::{MAX_SET_CHARS, is_label, is_service};
use crate::pod::ZONE;
use crate::profile::rules::matches;
use policies::policy::Policy;
use policies::policy::fault::FaultKind;
use policies::policy::file::Written;

/// The longest name of a rack or pool.
const LONGEST_POOL: usize = 20;

/// The rules that are the same for every database.
pub(super) fn shared(reader: &mut Reader, spec: &Found<'_>) {
    storage(reader, spec, "storage");
    resources(reader, spec);
    if let Some(pilot) = spec.get("pilot") {
        resources(reader, &pilot);
    }
    if let Some(found) = spec.get("imagePullPolicy") {
        reader.one_of(&found, &["Always", "IfNotPresent", "Never"]);
    }
    grace(reader, spec);
    if let Some(pod) = spec.get("pod") {
        placement(reader, &pod);
    }
    let backup = features::validate(reader, spec);
    access::validate(reader, spec, backup.as_ref());
}

/// `version` must be one that `is_release` accepts. The abbreviation of a supported one gets an error of its own.
pub(crate) fn version(
    reader: &mut Reader,
    spec: &Found<'_>,
    is_release: impl Fn(&str) -> bool,
    rule: &str,
    remedy: &str,
) {
    let Some(found) = spec.get("version") else { return };
    let Some(written) = found.text() else { return };
    let default = reader.profile.versions.default;
    let is_short = written.split('.').count() < default.split('.').count();
    if !is_short || !matches(reader.profile.rules.tags, written) {
        return reader.require(&found, is_release, rule, remedy);
    }
    // Another series than the user's could mean an upgrade of the data.
    let remedy = if default.starts_with(&format!("{written}.")) {
        format!("write \"{default}\"")
    } else {
        format!("write a release of {written} in the form of \"{default}\"")
    };
    reader.beyond(&found, "name a whole release", &remedy);
}

/// The value of `members`, if it is valid.
pub(crate) fn members(reader: &Reader, spec: &Found<'_>) -> Option<u32> {
    spec.get("members").filter(|found| reader.accepts(found))?.node.scalar()?.parse().ok()
}

/// Checks `policy` as a policy file's `spec`, and that it allows this many members.
pub(crate) fn policy(reader: &mut Reader, spec: &Found<'_>, members: Option<u32>) {
    let (policy, faults) = spec.get("policy").map(|found| Policy::parse_spec(found.node)).unwrap_or_default();
    if !faults.is_empty() {
        for mut fault in faults {
            fault.path = format!("spec.policy{}", fault.path.strip_prefix("spec").unwrap_or(&fault.path));
            reader.faults.push(fault);
        }
        return;
    }
    let (Some(members), Some(found)) = (members, spec.get("members").or_else(|| spec.get("pools"))) else { return };
    let bounds = &policy.scale.bounds;
    if members < bounds.min || members > bounds.max {
        let rule = format!("be within the policy's scale.bounds ({} to {})", bounds.min, bounds.max);
        let unit = if spec.get("members").is_some() { "" } else { " members in all" };
        reader.conflict(&found, &format!("{members}{unit}"), &rule, "change it, or spec.policy.scale.bounds");
    }
}

/// The PVC in this field of a spec or pool.
pub(crate) fn storage(reader: &mut Reader, owner: &Found<'_>, field: &str) {
    let Some(size) = owner.get(field).and_then(|storage| storage.get("size")) else { return };
    if size.quantity().is_some_and(|size| size.units() < 1 << 30) {
        let rule = format!("be at least 1Gi, which the {} alone can fill", reader.profile.volume_contents);
        reader.beyond(&size, &rule, "raise it");
    }
}

/// No request in the field `resources` may exceed its limit.
pub(crate) fn resources(reader: &mut Reader, owner: &Found<'_>) {
    let Some(found) = owner.get("resources") else { return };
    for name in ["cpu", "memory", "ephemeral-storage"] {
        let amount = |side| found.get(side)?.get(name)?.quantity();
        if let (Some(request), Some(limit)) = (amount("requests"), amount("limits"))
            && request.exceeds(&limit)
        {
            let path = format!("{}.requests.{name}", found.path);
            let rule = format!("not exceed the limit ({limit})");
            let remedy = "lower it, or raise the limit";
            reader.fault(found.node.at, &path, FaultKind::Conflict, request.to_string(), &rule, remedy);
        }
    }
}

/// The field `heap` of a spec or pool must be a size that Java takes.
pub(crate) fn heap(reader: &mut Reader, owner: &Found<'_>) {
    let Some(found) = owner.get("heap") else { return };
    let rule = "be a whole number of mebibytes (M) or gibibytes (G)";
    reader.require(&found, |text| heap_size(text).is_some(), rule, "for example, 512M or 4G");
}

/// The field `heap` of one spec or pool must fit into the memory limit of another, or of the same.
pub(crate) fn heap_within_limit(reader: &mut Reader, with_heap: &Found<'_>, with_limit: &Found<'_>, remedy: &str) {
    let Some(found) = with_heap.get("heap") else { return };
    if let Some(text) = found.text()
        && let Some(heap) = heap_size(text)
        && let Some(limit) = with_limit.find("resources.limits.memory").and_then(|limit| limit.quantity())
        && heap.units().saturating_mul(4) > limit.units().saturating_mul(3)
    {
        let rule = format!(
            "be at most three quarters of the memory limit ({limit}), because {} also needs off-heap memory",
            reader.profile.title
        );
        reader.conflict(&found, text, &rule, remedy);
    }
}

/// Java's `M` is a mebibyte.
fn heap_size(text: &str) -> Option<Quantity> {
    Quantity::parse(&format!("{text}i")).filter(|size| matches("[0-9]{1,6}[MG]", text) && !size.is_zero())
}

/// The zone of a rack or pool.
pub(crate) fn zone(reader: &mut Reader, owner: &Found<'_>) {
    let Some(found) = owner.get("zone") else { return };
    let is_value = |zone: &str| is_label(&zone.to_ascii_lowercase().replace(['_', '.'], "-"));
    let remedy = "`kubectl get nodes -L topology.kubernetes.io/zone` lists the zones";
    reader.require(&found, is_value, "be a valid label value", remedy);
}

/// The names of the racks or pools of this cluster, which become part of the names of their StatefulSets.
pub(crate) fn pool_names(reader: &mut Reader, pools: &[Found<'_>], cluster: &str) {
    let mut taken = Vec::new();
    for (number, pool) in pools.iter().enumerate() {
        let Some(found) = pool.get("name") else { continue };
        // The first one's StatefulSet has the cluster's name.
        let room = if number == 0 { LONGEST_POOL } else { MAX_SET_CHARS.saturating_sub(cluster.len() + 1) };
        let longest = room.min(LONGEST_POOL);
        let rule =
            format!("be unique and at most {longest} lower-case letters, digits and dashes, starting with a letter");
        let is_valid = |name: &str| is_service(name) && name.len() <= longest && !taken.contains(&name);
        reader.require(&found, is_valid, &rule, "choose another name");
        taken.extend(found.text());
    }
}

/// The fields `nodeSelector` and `tolerations` of `pod`, or of a pool.
pub(crate) fn placement(reader: &mut Reader, owner: &Found<'_>) {
    if let Some(found) = owner.get("nodeSelector")
        && found.node.entries().iter().any(|entry| !matches!(entry.value.value, Written::Text(_)))
    {
        reader.beyond(&found, "have only string values", "put numbers, true and false in quotes");
    }
    let Some(found) = owner.get("tolerations") else { return };
    if !matches!(found.node.value, Written::List(_)) {
        reader.beyond(&found, "be a list of tolerations", "start each item with a dash");
    }
    for item in found.items() {
        reader.section(&item, &["key", "operator", "value", "effect", "tolerationSeconds"]);
    }
}

/// Whether the field `nodeSelector` of `pod`, or of a pool, names a zone.
pub(crate) fn selects_zone(owner: &Found<'_>) -> bool {
    owner.get("nodeSelector").is_some_and(|labels| labels.get(ZONE).is_some())
}

/// The field `grace` of a spec, or of its pooler.
pub(super) fn grace(reader: &mut Reader, parent: &Found<'_>) {
    if let Some(found) = parent.get("grace") {
        let is_valid = |text: &str| Seconds::parse(text).is_some_and(|grace| (60..=86_400).contains(&grace.0));
        reader.require(&found, is_valid, "be a duration in whole seconds from 60s to 24h", "for example, 300s");
    }
}
