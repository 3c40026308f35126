//! The parts of a spec that databases of voters share. The comments on the types are the reference that people read.

use super::access::CLIENT_FIELDS;
use super::read::{self, all};
use super::reader::{Found, Reader, Section};
use super::{Apart, Features, Keys, Metadata, Network, Pilot, Pod, Resources, SharedSpec, Storage, features};
use crate::manifest::Map;
use crate::manifest::node::NodeExt;
use crate::manifest::tree::map;
use crate::names;
use crate::pod::{self, PilotParts};
use crate::profile::Profile;
use crate::profile::rules::matches;
use policies::policy::fault::{FaultKind, Faults};
use policies::policy::file::Node;
use schemars::JsonSchema;

const FIELDS: &[&str] = &[
    "members",
    "version",
    "image",
    "imagePullPolicy",
    "imagePullSecrets",
    "pilot",
    "storage",
    "resources",
    "settings",
    "authentication",
    "tls",
    "grace",
    "spread",
    "policy",
    "keys",
    "network",
    "pod",
];

const ADD_MEMORY_LIMIT: &str = "add the line \"resources: { limits: { memory: 2Gi } }\"";

/// The fields that have the same description for each of these databases.
#[derive(JsonSchema)]
#[schemars(rename_all = "camelCase")]
#[allow(dead_code, reason = "only its schema is used")]
pub(crate) struct Common {
    /// The image pull policy: `Always`, `IfNotPresent` or `Never`. Default: the Kubernetes default.
    image_pull_policy: Option<String>,
    /// The names of image pull Secrets.
    image_pull_secrets: Option<Vec<String>>,
    /// The pilot sidecar.
    pilot: Pilot,
    /// Each member's PVC, for data, {contents}. Only its size can change (docs/tasks/expand-volumes.md).
    storage: Storage,
    /// How members are spread over nodes and zones.
    spread: Option<Spread>,
    /// What the pilots may do automatically: the `spec` of a policy (docs/reference/policy.md). Default: the `balanced`
    /// preset.
    policy: Option<Map>,
    /// The mesh keys.
    keys: Option<Keys>,
    /// Which clients the NetworkPolicy admits. Default: all pods in the namespace.
    network: Option<Network>,
    /// Scheduling of the members' pods, and additions to them.
    pod: Option<Pod>,
    /// The optional fields that every database has.
    #[schemars(flatten)]
    features: Features,
}

/// How members are spread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, JsonSchema)]
pub(crate) struct Spread {
    /// Spreading over nodes. With fewer nodes than members, as on kind, use `preferred`. Default: `required`.
    pub(crate) nodes: Option<Apart>,
    /// Spreading over zones. With `required`, a pod whose volume is bound to one zone stays Pending while another zone
    /// has too few members. Default: `preferred`.
    pub(crate) zones: Option<Apart>,
}

/// A certificate.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
pub(crate) struct Certificate {
    /// The Secret with `tls.crt`, `tls.key` and `ca.crt` in PEM format, as cert-manager writes them. You create this
    /// Secret.
    pub(crate) secret: String,
}

/// How a database's shared fields are validated.
pub(crate) struct Validation {
    pub(crate) most_members: u32,
    /// Why the namespace is required. Completes "must".
    pub(crate) namespace_rule: &'static str,
    /// Why the memory limit is required. Completes "must".
    pub(crate) memory_rule: &'static str,
    pub(crate) version_remedy: &'static str,
}

impl Validation {
    /// Reads a resource. `read_own` reads `settings`, `authentication` and `tls`.
    pub(crate) fn parse<T>(
        &self,
        profile: &'static Profile,
        root: &Node,
        source: &str,
        read_own: impl FnOnce(&mut Reader, &Section<'_>) -> Option<T>,
    ) -> Result<(Metadata, SharedSpec, T), Faults> {
        self.parse_with(&[], profile, root, source, read_own)
    }

    /// The same for a spec with further fields, which `read_own` reads too.
    pub(crate) fn parse_with<T>(
        &self,
        own_fields: &[&str],
        profile: &'static Profile,
        root: &Node,
        source: &str,
        read_own: impl FnOnce(&mut Reader, &Section<'_>) -> Option<T>,
    ) -> Result<(Metadata, SharedSpec, T), Faults> {
        let (metadata, (shared, own)) = read::parse(profile, root, source, |reader, found, _| {
            require_namespace(reader, root, self.namespace_rule);
            let client_fields = if profile.security.has_users { CLIENT_FIELDS } else { &[] };
            let section = reader.section(found, &[FIELDS, own_fields, client_fields, features::FIELDS].concat())?;
            let shared = self.read_shared(reader, &section);
            let own = read_own(reader, &section);
            Some((shared?, own?))
        })?;
        Ok((metadata, shared, own))
    }

    fn read_shared(&self, reader: &mut Reader, s: &Section<'_>) -> Option<SharedSpec> {
        let members = reader.needed(s, "members", "add the line \"members: 3\"");
        let members = members.and_then(|found| reader.count(&found, 1, self.most_members));
        let version = s.get("version").map(|found| self.read_version(reader, &found));
        let image = s.get("image").map(|found| reader.image(&found));
        let image_pull_policy = s.get("imagePullPolicy").map(|found| reader.pull_policy(&found));
        let image_pull_secrets = s.get("imagePullSecrets").map(|found| reader.texts(&found));
        let pilot = reader.needed(s, "pilot", "add the line \"pilot: { image: registry.example/pilot:0.5.0 }\"");
        let pilot = pilot.and_then(|found| reader.pilot(&found));
        let storage = reader.needed(s, "storage", "add the line \"storage: { size: 20Gi }\"");
        let storage = storage.and_then(|found| reader.storage(&found));
        let resources = reader.needed(s, "resources", ADD_MEMORY_LIMIT);
        let resources = resources.and_then(|found| self.read_resources(reader, &found));
        let grace = s.get("grace").map(|found| reader.grace(&found));
        let spread = s.get("spread").map(|found| read_spread(reader, &found));
        let policy = s.get("policy").map(|found| reader.policy(&found));
        reader.bounds(s, members, &policy);
        let keys = s.get("keys").map(|found| reader.keys(&found));
        let network = s.get("network").map(|found| reader.network(&found));
        let pod = s.get("pod").map(|found| reader.pod(&found));
        let features = reader.features(s);
        let spread = all(spread)?.unwrap_or_default();
        Some(SharedSpec {
            members: members?,
            version: all(version)?,
            image: all(image)?,
            image_pull_policy: all(image_pull_policy)?,
            image_pull_secrets: all(image_pull_secrets)?,
            pilot: pilot?,
            storage: storage?,
            resources: resources?,
            pools: Vec::new(),
            grace: all(grace)?,
            spread_nodes: spread.nodes,
            spread_zones: spread.zones,
            policy: all(policy)?.map(|(map, _)| map),
            keys: all(keys)?,
            network: all(network)?,
            pod: all(pod)?,
            features,
        })
    }

    fn read_version(&self, reader: &mut Reader, found: &Found<'_>) -> Option<String> {
        let versions = reader.profile.versions;
        let rule = format!("be {}", versions.description);
        reader.version(found, |version| matches(versions.pattern, version), &rule, self.version_remedy)
    }

    fn read_resources(&self, reader: &mut Reader, found: &Found<'_>) -> Option<Resources> {
        let resources = reader.resources(found)?;
        if resources.limits.as_ref().is_none_or(|limits| limits.memory.is_none()) {
            let path = format!("{}.limits.memory", found.path);
            let rule = self.memory_rule;
            reader.fault(found.node.at, &path, FaultKind::Missing, "missing".into(), rule, ADD_MEMORY_LIMIT);
        }
        Some(resources)
    }
}

/// The DNS name of the cluster's headless Service.
pub(crate) fn domain(metadata: &Metadata) -> String {
    names::service_host(&names::members(&metadata.name), metadata.namespace.as_deref())
}

/// The start of `driver.yaml` for a data volume at this path.
pub(crate) fn directories(volume: &str) -> Map {
    map! { "volume": volume, "config": format!("{}/config", pod::RUN_AT) }
}

/// The `tls` section of `driver.yaml` for a database with one certificate.
pub(crate) fn one_certificate(profile: &Profile) -> Map {
    let (certificate, _) = PilotParts::tls_paths(profile);
    map! { "client": map! { "secret": certificate } }
}

/// The warning for an even number of voters.
pub(crate) fn even_size_warning(field: &str, members: u32) -> Option<String> {
    if members == 0 || !members.is_multiple_of(2) {
        return None;
    }
    Some(format!("{field} is {members}, which tolerates no more failures than {}: use an odd number", members - 1))
}

/// Warns of an even `members`.
pub(crate) fn warn_of_even_size(spec: &Found<'_>, warnings: &mut Vec<String>) {
    let members = spec.node.scalar_at("members").and_then(|members| members.parse().ok());
    warnings.extend(members.and_then(|members| even_size_warning("spec.members", members)));
}

/// Reads the name of the administrator's Secret in `authentication`.
pub(crate) fn read_superuser(reader: &mut Reader, authentication: &Section<'_>) -> Option<String> {
    let remedy = "name the Secret with your administrator's username and password";
    let found = reader.needed(authentication, "superuser", remedy)?;
    reader.name_of_secret(&found)
}

/// Reads a `tls` whose one certificate serves clients and members.
pub(crate) fn read_one_certificate(reader: &mut Reader, found: &Found<'_>) -> Option<Certificate> {
    let s = reader.section(found, &["client", "mode"])?;
    let remedy = "add the line \"client: { secret: orders-tls }\", which members use too";
    let client = reader.needed(&s, "client", remedy)?;
    read_certificate(reader, &client)
}

fn require_namespace(reader: &mut Reader, root: &Node, rule: &str) {
    let Some(metadata) = root.find("metadata").filter(|metadata| metadata.find("namespace").is_none()) else { return };
    let remedy = "add the namespace that you install into";
    reader.fault(metadata.at, "metadata.namespace", FaultKind::Missing, "missing".into(), rule, remedy);
}

pub(crate) fn read_certificate(reader: &mut Reader, found: &Found<'_>) -> Option<Certificate> {
    Some(Certificate { secret: reader.secret(found)? })
}

fn read_spread(reader: &mut Reader, found: &Found<'_>) -> Option<Spread> {
    let s = reader.section(found, &["nodes", "zones"])?;
    let nodes = s.get("nodes").map(|found| reader.apart(&found));
    let zones = s.get("zones").map(|found| reader.apart(&found));
    Some(Spread { nodes: all(nodes)?, zones: all(zones)? })
}
