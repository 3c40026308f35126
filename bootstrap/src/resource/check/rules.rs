//! Warns of a policy's rule that cannot work on this database. The chart's `_cautions.tpl` gives the same warnings.

use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use policies::file::Node;
use policies::internal::{Measure, rule_objection, scale_rules};
use policies::policy::Policy;

pub(super) fn warnings(profile: &Profile, spec: &Node) -> Vec<String> {
    let (Some(policy), Some(traits)) = (spec.find("policy"), profile.traits()) else { return Vec::new() };
    let (policy, _) = Policy::parse_spec(policy);
    let rules = scale_rules(&policy);
    // One warning is enough for both rules of a target.
    let own = rules.iter().filter(|rule| !(rule.is_short_form && rule.name == "target-in"));
    let mut warnings: Vec<String> = own.filter_map(|rule| rule_objection(traits, rule)).collect();
    let has_request =
        ["resources.requests.cpu", "resources.limits.cpu", "pools"].iter().any(|path| spec.find(path).is_some());
    if !has_request && rules.iter().any(|rule| rule.measures().contains(&Measure::CpuPercent)) {
        warnings.push(
            "the policy scales by a percentage of the CPU request, but there is none: set resources.requests.cpu"
                .to_owned(),
        );
    }
    warnings
}
