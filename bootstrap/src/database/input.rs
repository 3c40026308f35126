//! Finding the cluster resource in a file.

use crate::api::API_VERSION;
use crate::database::{self, Profile};
use crate::manifest::node::NodeExt;
use crate::manifest::read::{self, contents};
use crate::manifest::{Map, Value};
use crate::profile::rules::OPERATORS_GUIDE;
use crate::resource::defaults::{self, Omissions};
use crate::resource::normalize::normalize;
use crate::resource::read::parse;
use crate::resource::{Cluster, check};
use policies::policy::fault::{Fault, Faults};
use policies::policy::file::Node;
use policies::policy::nearest;
use policies::policy::yaml::Dialect;

/// The fields of a spec that are read as kubectl reads them. Elsewhere `no` and `0123` stay strings, as a name or password must.
const KUBERNETES_VALUES: [&str; 19] = [
    "authentication.optional",
    "backup.ambientCredentials",
    "checkSettings",
    "env",
    "envFrom",
    "followMembers",
    "pod.affinity",
    "pod.containers",
    "pod.initContainers",
    "pod.platformIds",
    "pod.securityContext",
    "pod.volumeMounts",
    "pod.volumes",
    "podTemplate",
    "ring.seedTls",
    "secure",
    "stopped",
    "tls.client.optional",
    "tls.client.requireClientCertificate",
];

/// A resource that is fit to be deployed.
#[derive(Debug)]
pub struct Loaded {
    /// The validated resource.
    pub cluster: Cluster,
    /// The resource in the spelling that the CRD accepts, without the fields that the API server writes.
    pub document: Map,
    /// What was ignored, or may not work as the user expects.
    pub warnings: Vec<String>,
    /// The omitted fields whose defaults would change a cluster from 0.4.0.
    pub omitted: Omissions,
    /// `document` with its positions, which decide how some settings are read.
    pub(crate) root: Node,
}

/// A normalized resource that is not validated yet.
pub(crate) struct Input {
    pub(crate) profile: &'static Profile,
    pub(crate) root: Node,
    pub(crate) omitted: Omissions,
    warnings: Vec<String>,
}

impl Cluster {
    /// Reads and validates a resource. Its `kind` selects the database.
    ///
    /// # Errors
    /// With every validation error, each with its position, the rule and the remedy.
    pub fn parse(text: &str, source: &str) -> Result<Self, Faults> {
        Input::read(text, source)?.parse(source)
    }

    /// Reads a resource like [`Cluster::parse`], and also rejects what the database or Kubernetes would not start with.
    ///
    /// Pilots read a stored resource without these checks, so that a new check never stops a running cluster.
    ///
    /// # Errors
    /// With every validation error, each with its position, the rule and the remedy.
    pub fn load(text: &str, source: &str) -> Result<Loaded, Faults> {
        Input::read(text, source)?.load(source, "kind")
    }
}

impl Input {
    fn parse(&self, source: &str) -> Result<Cluster, Faults> {
        let mut cluster = parse(self.profile, database::of(self.profile).resource, &self.root, source)?;
        cluster.spec.omitted = self.omitted.with_defaults();
        Ok(cluster)
    }

    /// Makes every check. `selector` is the field by which the user chooses the database.
    pub(crate) fn load(self, source: &str, selector: &str) -> Result<Loaded, Faults> {
        let cluster = self.parse(source);
        let Self { profile, root, omitted: omissions, mut warnings } = self;
        let mut errors =
            check::run(profile, database::of(profile).resource, &root, cluster.as_ref().ok(), &mut warnings);
        errors.extend(defaults::missing(profile, &root, &omissions.fields));
        let (earlier, omitted) = cluster.as_ref().err().map_or((&[][..], 0), |all| (&all.faults, all.omitted));
        errors.retain(|error| earlier.iter().all(|known| known.path != error.path));
        errors.extend_from_slice(earlier);
        super::misplaced::advise(profile, &root, selector, &mut errors);
        if let Some(all) = Faults::collect(source, errors) {
            return Err(Faults { omitted: all.omitted + omitted, ..all });
        }
        let document = Value::from(&root).map().cloned().unwrap_or_default();
        Ok(Loaded { cluster: cluster?, document, warnings, omitted: omissions, root })
    }

    pub(crate) fn of(profile: &'static Profile, mut root: Node, source: &str) -> Result<Self, Faults> {
        let (warnings, omitted) = normalize(profile, database::of(profile).resource, &mut root)
            .map_err(|fault| read::failure(source, fault))?;
        Ok(Self { profile, root, omitted, warnings })
    }

    fn read(text: &str, source: &str) -> Result<Self, Faults> {
        let nodes =
            |dialect| Ok(read::trees(text, source, dialect)?.into_iter().filter_map(|tree| tree.node).collect());
        let mut all: Vec<Node> = nodes(Dialect::Literal)?;
        let place = choose(&all, source)?;
        let mut root = all.remove(place);
        let as_kubectl: Vec<Node> = nodes(Dialect::Kubectl)?;
        for path in KUBERNETES_VALUES.map(|field| format!("spec.{field}")) {
            if let (Some(field), Some(value)) =
                (root.find_mut(&path), as_kubectl.get(place).and_then(|n| n.find(&path)))
            {
                *field = value.clone();
            }
        }
        let profile = profile_of(&root).unwrap_or(database::DEFAULT);
        let mut input = Self::of(profile, root, source)?;
        if !all.is_empty() {
            input.warnings.push(format!("only the {} is rendered: apply {} yourself", profile.kind, describe(&all)));
        }
        Ok(input)
    }
}

/// A misspelled kind is an error, but the other fields are still checked for the database that was meant.
fn profile_of(node: &Node) -> Option<&'static Profile> {
    database::of_kind(nearest(&node.scalar_at("kind")?, &kinds())?)
}

fn kinds() -> Vec<&'static str> {
    database::ALL.iter().map(|profile| profile.kind).collect()
}

fn choose(nodes: &[Node], source: &str) -> Result<usize, Faults> {
    let is_ours = |node: &Node| profile_of(node).is_some() && foreign(node).is_none();
    let resources: Vec<usize> = (0..nodes.len()).filter(|place| is_ours(&nodes[*place])).collect();
    if let Some(fault) = nodes.iter().find_map(foreign).filter(|_| resources.is_empty()) {
        return Err(read::failure(source, fault));
    }
    let has = |node: &Node, fields: &[&str]| fields.iter().any(|field| node.find(field).is_some());
    let remedy = match (&resources[..], nodes) {
        ([one], _) => return Ok(*one),
        ([], [one]) if has(one, &["spec.pilot"]) => return Ok(0),
        ([], [one]) if one.scalar_at("kind").is_none() && has(one, &["apiVersion", "kind", "metadata", "spec"]) => {
            return Ok(0);
        }
        ([], [one]) if one.find("kind").is_none() => {
            "chart values go under its `spec`, and a configuration file under `spec.settings`"
        }
        ([], _) if nodes.iter().any(|node| node.scalar_at("kind").as_deref() == Some("StatefulSet")) => {
            "to add pilots to a StatefulSet, use `pilot inject`"
        }
        ([], _) => "docs/examples has some to start from",
        (_, _) => "put each in its own file",
    };
    let (found, rule) =
        (format!("a manifest with {}", describe(nodes)), format!("contain one {}", kinds().join(" or ")));
    Err(read::failure(source, read::syntax(1, found, rule, remedy)))
}

fn foreign(node: &Node) -> Option<Fault> {
    other_operator(&node.scalar_at("apiVersion")?, node.at.line)
}

/// The error for a resource with this `apiVersion`, if that is another operator's.
pub(crate) fn other_operator(api_version: &str, line: u64) -> Option<Fault> {
    let (operator, profile) = database::REGISTRY.operator_of(api_version)?;
    let remedy = format!(
        "write a new one, in which {}. {OPERATORS_GUIDE} lists all equivalent fields, and explains how to move the data",
        profile.rules.operator_fields
    );
    let rule = format!("be rewritten as the {} of {API_VERSION}", profile.kind);
    Some(read::syntax(line, format!("a resource of {operator}"), rule, &remedy))
}

fn describe(nodes: &[Node]) -> String {
    let values: Vec<Value> = nodes.iter().map(Value::from).collect();
    contents(values.iter().filter_map(Value::map))
}
