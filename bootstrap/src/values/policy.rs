//! Finds the policy in Helm values, a cluster resource or a policy file.

use super::{ChartValues, for_values, without_spec};
use crate::database;
use crate::manifest::node::NodeExt;
use crate::manifest::read;
use crate::resource::Quantity;
use crate::resource::check::intent::{mistaken_units, policy_warnings};
use policies::policy::Policy;
use policies::policy::fault::{Fault, Faults};
use policies::policy::file::{Node, Written};
use policies::policy::yaml::Dialect;

/// Helm stores a release in a Secret, which cannot be larger.
const MAX_VALUES_BYTES: usize = 1 << 20;

/// The policy in a file, and what that file says about the sizes that rules change.
#[derive(Debug)]
pub struct DeclaredPolicy {
    /// The policy, which has the defaults if the file has no `policy`.
    pub policy: Policy,
    /// What may not work as the user expects.
    pub warnings: Vec<String>,
    /// `members`, if it sets the size.
    pub members: Option<u32>,
    /// `resources.requests.cpu`, in millicores.
    pub cpu_request: Option<u64>,
}

impl DeclaredPolicy {
    /// Reads Helm values, a cluster resource or a policy file. It checks only the policy, so the rest may be incomplete.
    ///
    /// # Errors
    /// With every validation error of the policy.
    pub fn read(text: &str, source: &str) -> Result<Self, Faults> {
        match Self::in_values(text, source).or_else(|| Self::in_resource(text, source)) {
            Some((declared, faults)) => Faults::collect(source, faults).map_or(Ok(declared), Err),
            None => {
                let policy = Policy::parse(text, source)?;
                Ok(Self { policy, warnings: policy_warnings(text), members: None, cpu_request: None })
            }
        }
    }

    fn in_values(text: &str, source: &str) -> Option<(Self, Vec<Fault>)> {
        let values = ChartValues::read(within_limit(text)?, source)?;
        // Without these, it may be the `spec` of a policy, which must not pass as values that have no policy.
        ["database", "pilot", "policy"].iter().find_map(|name| values.root.find(name))?;
        let (mut declared, faults) = Self::of_spec(&values.root);
        declared.warnings = declared.warnings.iter().map(|warning| without_spec(warning)).collect();
        Some((declared, faults.into_iter().map(|fault| for_values(fault, &[])).collect()))
    }

    fn in_resource(text: &str, source: &str) -> Option<(Self, Vec<Fault>)> {
        let trees = read::trees(within_limit(text)?, source, Dialect::Literal).ok()?;
        let is_resource = |node: &&Node| node.scalar_at("kind").is_some_and(|kind| database::of_kind(&kind).is_some());
        let resource = trees.iter().filter_map(|tree| tree.node.as_ref()).find(is_resource)?;
        Some(Self::of_spec(resource.find("spec")?))
    }

    fn of_spec(spec: &Node) -> (Self, Vec<Fault>) {
        let written = spec.find("policy").filter(|policy| policy.value != Written::Nothing);
        let (mut policy, mut faults) = written.map(Policy::parse_spec).unwrap_or_default();
        "inline".clone_into(&mut policy.name);
        for fault in &mut faults {
            fault.path = format!("spec.policy{}", fault.path.strip_prefix("spec").unwrap_or(&fault.path));
        }
        let mut warnings = mistaken_units(spec, "policy.");
        if written.is_none() {
            warnings.push("spec.policy is not set, so every setting has its default".to_owned());
        }
        let follows_members = spec.scalar_at("followMembers").is_none_or(|follows| follows != "false");
        let members = spec.scalar_at("members").or_else(|| spec.scalar_at("replicas")).filter(|_| follows_members);
        let cpu = spec.scalar_at("resources.requests.cpu").and_then(|cpu| Quantity::parse(&cpu));
        let declared = Self {
            policy,
            warnings,
            members: members.and_then(|members| members.parse().ok()),
            cpu_request: cpu.and_then(|cpu| cpu.thousandths().try_into().ok()),
        };
        (declared, faults)
    }
}

/// A larger file is refused as a policy file, before a tree of it is built.
fn within_limit(text: &str) -> Option<&str> {
    (text.len() <= MAX_VALUES_BYTES).then_some(text)
}
