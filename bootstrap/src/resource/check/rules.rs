//! Warns of a policy's rule that cannot work in this cluster. The chart's `_cautions.tpl` gives the same warnings.

use super::intent::available_connections;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::resource::Quantity;
use crate::resource::reader::Found;
use policies::policy::Policy;
use policies::policy::automation::measure::Measure;
use policies::policy::file::Node;

const NO_CPU_REQUEST: &str = "the policy scales by a percentage of the CPU request, but that is missing or the default of 100m, which is for a trial: set resources.requests.cpu";
const NO_REPLICA: &str =
    "policy.scale.target measures the replicas, and one member has none: set members and policy.scale.bounds.min to 3";
const NO_ROOM_TO_GROW: &str =
    "policy.scale.volumes.max is not above storage.size, so the volumes cannot grow: raise it";

pub(super) fn warnings(profile: &Profile, spec: &Node) -> Vec<String> {
    let (Some(policy), Some(traits)) = (spec.find("policy"), profile.traits()) else { return Vec::new() };
    let (policy, _) = Policy::parse_spec(policy);
    let rules = policy.all_rules();
    // One warning is enough for both rules of a target.
    let own = rules.iter().filter(|rule| !(rule.is_short_form && rule.name == "target-in"));
    let mut warnings: Vec<String> = own.filter_map(|rule| traits.objection_to(rule)).collect();

    let cpu = spec.scalar_at("resources.requests.cpu").or_else(|| spec.scalar_at("resources.limits.cpu"));
    let is_for_trials = cpu.as_deref() == Some("100m");
    let has_request = spec.find("pools").is_some() || (cpu.is_some() && !is_for_trials);
    if !has_request && rules.iter().any(|rule| rule.measures().contains(&Measure::CpuPercent)) {
        warnings.push(NO_CPU_REQUEST.to_owned());
    }
    let has_target = rules.iter().any(|rule| rule.is_short_form && rule.name == "target-out");
    let stays_alone = spec.scalar_at("members").as_deref() == Some("1") && policy.scale.bounds.min == 1;
    if has_target && stays_alone && profile.has_primary {
        warnings.push(NO_REPLICA.to_owned());
    }
    let size = |path| Quantity::parse(&spec.scalar_at(path)?);
    if let (Some(max), Some(size)) = (size("policy.scale.volumes.max"), size("storage.size"))
        && !max.exceeds(&size)
    {
        warnings.push(NO_ROOM_TO_GROW.to_owned());
    }
    warnings
}

/// Warns of a goal that the server's own limits rule out.
pub(super) fn beyond_limits(profile: &Profile, spec: &Found<'_>) -> Vec<String> {
    let number = |node: &Node, path: &str| node.scalar_at(path)?.parse::<u64>().ok();
    let mut warnings = Vec::new();
    let most = profile.traits().map_or(u32::MAX, |traits| traits.most_members());
    for period in spec.node.find("policy.scale.schedule").map(NodeExt::items).unwrap_or_default() {
        if let Some(least) = number(period, "min").filter(|least| *least > u64::from(most)) {
            warnings.push(format!(
                "policy.scale.schedule asks for {least} members, but this database has at most {most}: lower `min`"
            ));
        }
    }
    if let Some(limit) = profile.rules.cautions.connections
        && let Some(available) = available_connections(profile, spec)
        && number(spec.node, "policy.scale.target.connections") >= Some(available)
    {
        warnings.push(format!(
            "policy.scale.target.connections is never reached, because a server has {available} for applications: lower it, \
             or raise settings.{}",
            limit.setting
        ));
    }
    warnings
}
