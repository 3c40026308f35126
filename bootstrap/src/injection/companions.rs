//! The objects that `pilot inject` prints beside the StatefulSet.

use super::facts::{Facts, Judge};
use crate::access::AccessSpec;
use crate::api::API_VERSION;
use crate::api::POOL_OF;
use crate::manifest::merge::merge;
use crate::manifest::tree::{Map, Value, map};
use crate::names;
use crate::permissions::{self, Subject};
use crate::pod::PilotParts;
use crate::profile::Profile;
use crate::services::member_ports;
use crate::setup::Setup;
use protocol::defaults::Field;
use protocol::primary::{ROLE_LABEL, RoleLabel};

/// The annotation that names the StatefulSet for which an object was generated. The next injection replaces it.
const GENERATED_FOR: &str = "pilotmesh.io/generated-for";

/// Which objects to print beside the StatefulSet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Companions {
    /// None. The StatefulSet's own Service must be headless and list pods that are not ready.
    #[default]
    None,
    /// A discovery Service, if the input shows that the StatefulSet's own cannot serve as one.
    Required,
    /// A discovery Service, unless the input shows that the StatefulSet's own can serve as one.
    Discovery,
    /// That, and the RBAC objects, the policy, a Job that creates the mesh key, and a `driver.yaml` that uses the Secrets.
    All,
}

impl Companions {
    /// How a user gets [`Self::All`] instead. The flags for [`Self::None`] exclude `--all`.
    pub fn way_to_all(self) -> &'static str {
        match self {
            Self::None => "use --all in place of --statefulset-only, or --all --component-dir in place of --component",
            Self::Required | Self::Discovery | Self::All => "pass --all",
        }
    }
}

pub(crate) fn is_generated_for(object: &Map, set: &str) -> bool {
    object.get("metadata").and_then(|metadata| metadata.text_at(&["annotations", GENERATED_FOR])) == Some(set)
}

/// Whether the pilots can find each other through this Service before any pod is ready.
pub(crate) fn can_discover(service: &Map, set: &Value) -> bool {
    let spec = service.get("spec").unwrap_or(&Value::Nothing);
    spec.text_at(&["clusterIP"]) == Some("None")
        && spec.at(&["publishNotReadyAddresses"]) == Some(&Value::Flag(true))
        && spec.at(&["selector"]).and_then(Value::map).is_some_and(|labels| !labels.is_empty() && selects(labels, set))
}

/// Whether the StatefulSet's pods have all these labels.
pub(crate) fn selects(labels: &Map, set: &Value) -> bool {
    labels
        .entries()
        .iter()
        .all(|label| set.at(&["spec", "template", "metadata", "labels", &label.key]) == Some(&label.value))
}

/// The labels that select the StatefulSet's pods.
pub(super) fn selector(set: &Value) -> Option<&Map> {
    let own = set
        .at(&["spec", "selector", "matchLabels"])
        .filter(|_| set.list_at(&["spec", "selector", "matchExpressions"]).is_empty());
    own.or(set.at(&["spec", "template", "metadata", "labels"]))?.map().filter(|labels| !labels.is_empty())
}

/// The objects for an injected StatefulSet, without those that the user has written.
pub(super) fn objects(judge: &Judge<'_>, facts: &Facts, injected: &Map, access: Option<&AccessSpec>) -> Vec<Map> {
    let options = judge.options;
    let (profile, setup) = (judge.profile, Setup::of(judge.profile, injected));
    let mut objects = Vec::new();
    if judge.options.companions == Companions::All {
        let namespace = judge.set.text_at(&["metadata", "namespace"]).map(str::to_owned);
        let racks = judge.options.group.is_some();
        let subject =
            Subject { set: facts.set.clone(), namespace, account: facts.account.clone(), document: None, racks };
        objects.extend(permissions::objects(profile, &subject, &profile.labels(&facts.set)));
        if sets_default_policy(judge, facts) {
            objects.push(policy(&setup, &facts.set));
        }
        if let Some(access) = access {
            objects.extend(setup.access(access, omitted(judge)));
        } else if options.keys.is_none() && judge.other("Secret", &names::keys(&facts.set)).is_none() {
            objects.extend(setup.keys());
        }
        if judge.injection.needs_role_services() {
            objects.extend(role_services(&setup, judge, &facts.set));
        }
    }
    if facts.needs_discovery {
        let of_pools = judge.options.group.as_ref().map(|group| Map::default().with(POOL_OF, Some(&group.first)));
        objects.push(discovery(&setup, profile, &facts.set, of_pools.as_ref().or(selector(judge.set))));
    }
    objects.retain(|object| {
        let (kind, name) = identity(object);
        judge.other(kind, name).is_none_or(|other| is_generated_for(other, &facts.set))
    });
    objects.iter_mut().for_each(|object| mark(object, &facts.set));
    objects
}

/// Whether the output has the default policy. A policy is meant to be edited, so even a generated one in the input stays.
pub(super) fn sets_default_policy(judge: &Judge<'_>, facts: &Facts) -> bool {
    let options = judge.options;
    let is_given = options.policy.is_some() || judge.other("ConfigMap", &names::policy(&facts.set)).is_some();
    options.companions == Companions::All && judge.values.is_none() && !is_given
}

/// The fields that the values omit, which the Jobs check against a cluster that runs.
pub(super) fn omitted<'a>(judge: &Judge<'a>) -> &'a [Field] {
    judge.values.map(|values| values.cluster.spec.omitted.as_slice()).unwrap_or_default()
}

pub(super) fn mark(object: &mut Map, set: &str) {
    merge(object, &map! { "metadata": map! { "annotations": Map::default().with(GENERATED_FOR, Some(set)) } });
}

/// The ConfigMap with a `driver.yaml` that uses the Secrets, unless the input has it. If it is not to be printed, a note has its
/// content.
pub(super) fn driver_settings(
    judge: &Judge<'_>,
    parts: &PilotParts,
    injected: &Map,
    notes: &mut Vec<String>,
) -> Option<Map> {
    let name = parts.settings.as_ref().filter(|name| judge.other("ConfigMap", name).is_none())?;
    if parts.credentials.is_none() && parts.client_tls.is_none() {
        notes.push(format!("ConfigMap {name} is not in the input: create it, or the pods cannot start"));
        return None;
    }
    let settings = judge.injection.driver_settings(parts);
    // Running pilots have this ConfigMap already, possibly with more in it.
    if judge.options.companions != Companions::All || judge.had_pilots {
        notes.push(format!(
            "the pilots use the Secrets only if driver.yaml in ConfigMap {name} contains {}",
            serde_json::json!(settings)
        ));
        return None;
    }
    let data = map! { "driver.yaml": crate::manifest::print::document(&settings).ok()? };
    let mut object = Setup::of(judge.profile, injected).object("v1", "ConfigMap", name).with("data", Some(data));
    mark(&mut object, &parts.set);
    Some(object.about("How the database is run, with the Secrets for passwords and TLS."))
}

/// An object's kind and name.
pub(crate) fn identity(object: &Map) -> (&str, &str) {
    let name = object.get("metadata").and_then(Value::name);
    (object.get("kind").and_then(Value::text).unwrap_or_default(), name.unwrap_or_default())
}

fn policy(setup: &Setup<'_>, set: &str) -> Map {
    let file = format!("apiVersion: {API_VERSION}\nkind: ClusterPolicy\nmetadata:\n  name: {set}\nspec: {{}}\n");
    let object = setup.object("v1", "ConfigMap", &names::policy(set)).with("data", Some(map! { "policy.yaml": file }));
    object.about("What the pilots may do without approval. An empty spec is the `balanced` preset.")
}

fn role_services(setup: &Setup<'_>, judge: &Judge<'_>, set: &str) -> Vec<Map> {
    let Some(pods) = selector(judge.set) else { return Vec::new() };
    let port = judge.profile.client_port;
    let service = |name: String, role: RoleLabel, about: &str| {
        let spec = map! {
            "selector": pods.clone().with(ROLE_LABEL, Some(role.as_str())),
            "ports": vec![map! { "name": port.name, "port": port.number }],
        };
        setup.object("v1", "Service", &name).with("spec", Some(spec)).about(about)
    };
    vec![
        service(names::write_service(set), RoleLabel::Primary, "It routes to the primary."),
        service(names::read_service(set), RoleLabel::Replica, "It routes to the secondaries that have caught up."),
    ]
}

fn discovery(setup: &Setup<'_>, profile: &Profile, set: &str, selector: Option<&Map>) -> Map {
    headless(setup, profile, &names::discovery(set), selector)
}

/// A Service that lists the pods before they are ready.
pub(super) fn headless(setup: &Setup<'_>, profile: &Profile, name: &str, selector: Option<&Map>) -> Map {
    let spec = map! { "clusterIP": "None", "publishNotReadyAddresses": true, "ports": member_ports(profile) };
    let object = setup.object("v1", "Service", name).with("spec", Some(spec.with("selector", selector.cloned())));
    object.about("Pilots use this Service to find each other before any pod is ready.")
}
