//! The StatefulSets of additional pools. Each is a copy of the first, with the pool's own name, zone, resources and storage.

pub use crate::api::RACK_OF;

use super::{merge, owner, pool_pod, put, remove};
use crate::database::{self, Profile};
use crate::names::{self, MAX_SET_CHARS};
use crate::pod::{DATABASE, DEFAULT_RACK, PILOT, POOL_ZONE, PilotParts, RACK, RACK_VARIABLE, RESTARTED, ROLES, ZONE};
use crate::profile::PoolKind;
use crate::resource::pool_pod::PoolPod;
use crate::resource::render::{claim_template, resources};
use crate::resource::{Pool, Quantity};
use policies::world::{self, DocumentFacts, PoolSize, SetFacts};
use policies::world::{Drift, PoolFacts, Rack};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The label that names their rack.
pub const RACK_NAME: &str = "pilotmesh.io/rack";
/// The annotation of such a set with the template that it was given last: what else is in its template is somebody else's.
pub const CLONED: &str = "pilotmesh.io/cloned-template";

/// The sets of a namespace whose names can be those of a cluster's, all as of one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sets {
    /// Its own by name, each also as it is written.
    pub own: BTreeMap<String, (SetFacts, Value)>,
    /// The names of the others.
    pub foreign: BTreeSet<String>,
}

impl Sets {
    /// The first set, and how the racks stand that the document names. `needed` are the names of the sets that members or pods are of.
    /// Nothing where the first set is not there.
    pub fn facts(&self, name: &str, named: &[Rack], needed: &BTreeSet<&str>) -> Option<(SetFacts, PoolFacts)> {
        self.pool_facts(name, &named.iter().map(Pool::from).collect::<Vec<_>>(), needed)
    }

    /// The same for the racks or pools of a stored resource.
    pub fn document_facts(
        &self,
        name: &str,
        document: Option<&DocumentFacts>,
        needed: &BTreeSet<&str>,
    ) -> Option<(SetFacts, PoolFacts)> {
        let Some(document) = document.filter(|document| !document.pools.is_null()) else {
            return self.facts(name, document.map_or(&[], |document| &document.racks), needed);
        };
        let profile = database::of_stateful_set(&self.own.get(name)?.1);
        match database::of(profile).resource.stored_pools(name, &document.pools) {
            Ok((pools, pods)) => self.facts_with_pods(name, &pools, &pods, needed),
            Err(errors) => {
                let (first, pools) = self.pool_facts(name, &[], needed)?;
                Some((first, PoolFacts { refused: Some(errors.to_string()), ..pools }))
            }
        }
    }

    /// The same for any pools.
    pub fn pool_facts(&self, name: &str, named: &[Pool], needed: &BTreeSet<&str>) -> Option<(SetFacts, PoolFacts)> {
        self.facts_with_pods(name, named, &[], needed)
    }

    /// `pods` holds what each of the pools adds to the pod template, in their order.
    fn facts_with_pods(
        &self,
        name: &str,
        named: &[Pool],
        pods: &[PoolPod],
        needed: &BTreeSet<&str>,
    ) -> Option<(SetFacts, PoolFacts)> {
        if let Some(adopted) = self.adopted_facts(name) {
            return Some(adopted);
        }
        let (first, written) = self.own.get(name)?;
        let refused = self.refuse(first, written, named).or_else(|| self.changed_roles(name, named));
        let mut racks = PoolFacts { refused, ..PoolFacts::default() };
        if racks.refused.is_none() {
            let further = named.iter().skip(1).map(|rack| names::rack(name, &rack.name));
            racks.named = std::iter::once(name.to_owned()).chain(further).collect();
            racks.pools = racks.named.iter().cloned().zip(named.iter().map(for_decisions)).collect();
        }
        let all: BTreeSet<&str> =
            racks.named.iter().chain(self.own.keys()).map(String::as_str).chain(needed.iter().copied()).collect();
        // Kubernetes takes the others away just now.
        let ends = written["metadata"]["deletionTimestamp"].is_string();
        for set in all.into_iter().filter(|set| !self.foreign.contains(*set)) {
            let Some(rack) = names::rack_of(name, set) else { continue };
            let found = self.own.get(set);
            // A pool that is no longer listed stays as it is: its volumes hold its pods in their zone.
            // If its StatefulSet is gone, only the spec knows the roles of its members.
            let applies = |pool: &Pool| racks.refused.is_none() || (found.is_none() && !pool.roles.is_empty());
            let pool = named.iter().find(|one| one.name == rack && applies(one));
            let zone = match pool {
                Some(pool) => pool.zone.as_deref(),
                None => found.and_then(|(_, found)| found["spec"]["template"]["spec"]["nodeSelector"][ZONE].as_str()),
            };
            let pod = pool.and_then(|_| pods.get(named.iter().position(|one| one.name == rack)?));
            let further = Further { first, written, rack, zone, pool, pod, found: found.map(|(_, found)| found) };
            let drift = match found {
                Some((facts, found)) => further.drift(facts, found),
                None => Some(Drift::Missing(further.whole())),
            };
            if let Some((facts, _)) = found {
                let revision = facts.revision.clone().filter(|_| drift.as_ref().is_none_or(Drift::is_of_owner_only));
                racks.pools.extend(further.removed_pool().map(|pool| (set.to_owned(), pool)));
                racks.sets.insert(set.to_owned(), SetFacts { revision, ..facts.clone() });
            }
            racks.drift.extend(drift.filter(|_| !ends).map(|drift| (set.to_owned(), drift)));
        }
        Some((first.clone(), racks))
    }

    /// A server refuses to start without a role for which it holds data, and a manager's vote must be withdrawn first.
    fn changed_roles(&self, name: &str, named: &[Pool]) -> Option<String> {
        named.iter().enumerate().find_map(|(place, pool)| {
            let set = if place == 0 { name.to_owned() } else { names::rack(name, &pool.name) };
            let has = pilot_arguments(&self.own.get(&set)?.1).find_map(|argument| value_of(ROLES, argument));
            let is_same = has.into_iter().flat_map(|roles| roles.split(',')).collect::<BTreeSet<_>>()
                == pool.roles.iter().map(String::as_str).collect();
            (!is_same).then(|| {
                format!(
                    "the roles of pool {} differ from those of StatefulSet {set} ({}): restore them; to change roles, \
                     add a new pool and then remove this one",
                    pool.name,
                    has.unwrap_or("the default roles")
                )
            })
        })
    }

    /// Why these racks cannot be had.
    fn refuse(&self, first: &SetFacts, written: &Value, named: &[Pool]) -> Option<String> {
        let name = &first.object.name;
        let Profile { kind, pool_noun: noun, pools_field: field, .. } = database::of_stateful_set(written);
        let Some((own, further)) = named.split_first() else {
            let remedy = format!("list them in spec.{field}; to remove the others, list only the first");
            return Some(format!(
                "the cluster has several {field} but no {kind} lists any, so each keeps its members; {remedy}"
            ));
        };
        let is_in = rack_of(written);
        if is_in != Some(&own.name) {
            return Some(match is_in {
                Some(rack) => format!(
                    "the first entry of spec.{field} is {}, but StatefulSet {name} is {noun} {rack}: list that {noun} first",
                    own.name
                ),
                None => {
                    format!(
                        "the pods of StatefulSet {name} use their zone as their rack: remove spec.{field} from the \
                         {kind}"
                    )
                }
            });
        }
        if first.rolls_itself {
            return Some(format!(
                "StatefulSet {name} restarts its own pods without regard to other {field}: set its updateStrategy to \
                 OnDelete"
            ));
        }
        let mut seen = BTreeSet::from([&own.name]);
        further.iter().find_map(|rack| {
            let set = names::rack(name, &rack.name);
            let why = if !seen.insert(&rack.name) {
                "is listed twice".to_owned()
            } else if set.len() > MAX_SET_CHARS || !names::is_service(&rack.name) {
                format!(
                    "would need StatefulSet {set}, which is not a valid name of at most {MAX_SET_CHARS} letters, \
                     digits and dashes"
                )
            } else if self.foreign.contains(&set) {
                format!("would need StatefulSet {set}, which exists and does not belong to this cluster")
            } else {
                return None;
            };
            Some(format!("{noun} {} {why}: choose another name", rack.name))
        })
    }
}

/// The part of a pool that decisions read.
fn for_decisions(pool: &Pool) -> world::Pool {
    let size = pool.members.map_or(PoolSize::Share, PoolSize::Fixed);
    let storage = pool.storage.as_ref().and_then(|storage| storage.size.units().try_into().ok());
    world::Pool { zone: pool.zone.clone(), roles: pool.roles.iter().cloned().collect(), size, storage }
}

/// Where the pilot's container is in a template, as a JSON pointer.
fn pilot_in(template: &Value) -> Option<String> {
    ["initContainers", "containers"].into_iter().find_map(|list| {
        let place = template["spec"][list].as_array()?.iter().position(|container| container["name"] == PILOT)?;
        Some(format!("/spec/{list}/{place}"))
    })
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn value_of<'a>(flag: &str, argument: &'a Value) -> Option<&'a str> {
    argument.as_str()?.strip_prefix(flag)?.strip_prefix('=')
}

fn rack_in(argument: &Value) -> Option<&str> {
    value_of(RACK, argument)
}

/// Whether this is one of [`Pool::arguments`].
fn describes_pool(argument: &Value) -> bool {
    [ROLES, POOL_ZONE].iter().any(|flag| value_of(flag, argument).is_some())
}

fn pilot_arguments(set: &Value) -> impl Iterator<Item = &Value> {
    let template = &set["spec"]["template"];
    pilot_in(template).and_then(|at| template.pointer(&at)).into_iter().flat_map(|pilot| items(&pilot["args"]))
}

/// The roles of a StatefulSet's members. Empty if they have the default ones.
pub(super) fn roles_of(set: &Value) -> BTreeSet<String> {
    let listed = pilot_arguments(set).find_map(|argument| value_of(ROLES, argument));
    listed.into_iter().flat_map(|roles| roles.split(',')).map(str::to_owned).collect()
}

/// The rack that the pilots of this set are told; none where it is not the same for all.
fn rack_of(set: &Value) -> Option<&str> {
    let template = &set["spec"]["template"];
    let pilot = template.pointer(&pilot_in(template)?)?;
    let variable = items(&pilot["env"]).find(|variable| variable["name"] == RACK_VARIABLE);
    items(&pilot["args"])
        .find_map(rack_in)
        .or_else(|| variable.map_or(Some(DEFAULT_RACK), |variable| variable["value"].as_str()))
}

/// Resources as the API returns them, without empty sections and with canonical quantities. Any other form would always look like drift.
fn as_stored(resources: &Value) -> Value {
    match resources.as_object() {
        Some(fields) => {
            let filled = fields.iter().filter(|(_, value)| **value != json!({}));
            filled.map(|(name, value)| (name.clone(), as_stored(value))).collect()
        }
        None => resources.as_str().and_then(Quantity::parse).map_or(Value::Null, |amount| amount.canonical().into()),
    }
}

/// The first set, for another rack.
struct Further<'a> {
    first: &'a SetFacts,
    written: &'a Value,
    rack: &'a str,
    zone: Option<&'a str>,
    /// Its entry in the spec, if it has one.
    pool: Option<&'a Pool>,
    /// What that entry adds to the pod template.
    pod: Option<&'a PoolPod>,
    /// Its StatefulSet, if that exists.
    found: Option<&'a Value>,
}

impl Further<'_> {
    fn labelled(&self, labels: &Value) -> Value {
        let mut labels = labels.clone();
        put(&mut labels, &[RACK_OF], json!(self.first.object.name));
        put(&mut labels, &[RACK_NAME], json!(self.rack));
        labels
    }

    fn template(&self) -> Value {
        let of_first = &self.written["spec"]["template"];
        let mut template = of_first.clone();
        put(&mut template, &["metadata", "labels"], self.labelled(&of_first["metadata"]["labels"]));
        self.add_own_pod(&mut template);
        match self.zone {
            Some(zone) => put(&mut template, &["spec", "nodeSelector", ZONE], json!(zone)),
            None => remove(&mut template, "/spec/nodeSelector", ZONE),
        }
        // The API does not keep an empty one: it would differ for ever.
        if template["spec"]["nodeSelector"] == json!({}) {
            remove(&mut template, "/spec", "nodeSelector");
        }
        if let Some(pilot) = pilot_in(of_first).and_then(|at| template.pointer_mut(&at)) {
            let others = items(&pilot["args"]).filter(|one| rack_in(one).is_none() && !describes_pool(one)).cloned();
            pilot["args"] = others.chain([json!(format!("{RACK}={}", self.rack))]).chain(self.arguments()).collect();
        }
        let containers = template.pointer_mut("/spec/containers").and_then(Value::as_array_mut);
        if let Some(own) = self.resources()
            && let Some(database) = containers.into_iter().flatten().find(|container| container["name"] == DATABASE)
        {
            database["resources"] = own;
        }
        template
    }

    /// A pool that is no longer listed keeps its placement and configuration. A rack has neither.
    fn add_own_pod(&self, template: &mut Value) {
        let profile = database::of_stateful_set(self.written);
        if profile.pool_kind == PoolKind::Racks {
            return;
        }
        let (placement, configuration) = match (self.pod, self.found.filter(|_| self.pool.is_none())) {
            (Some(pod), _) => (pool_pod::placement(self.written, pod), pod.annotation()),
            (None, Some(found)) => (pool_pod::placement_of(found), pool_pod::configuration_of(found)),
            (None, None) => (pool_pod::placement(self.written, &PoolPod::default()), None),
        };
        pool_pod::set_placement(template, &placement);
        if let Some(pilot) = pilot_in(template) {
            pool_pod::set_configuration(template, &pilot, configuration);
        }
        // An existing StatefulSet stays as it was created, because renaming a port restarts its members.
        let is_hidden = match self.found {
            Some(found) => pool_pod::is_hidden_from_clients(found),
            None => self.pool.is_some_and(|pool| pool.is_dedicated_manager(profile)),
        };
        if is_hidden {
            pool_pod::hide_from_clients(template, profile.client_port.name);
        }
    }

    /// What decisions need to know of a pool with a zone that is no longer listed.
    fn removed_pool(&self) -> Option<world::Pool> {
        let found = self.found?;
        let zone = pilot_arguments(found).find_map(|argument| value_of(POOL_ZONE, argument))?;
        let pool = world::Pool { zone: Some(zone.to_owned()), roles: roles_of(found), ..world::Pool::default() };
        self.pool.is_none().then_some(pool)
    }

    /// A pool that is no longer listed keeps its roles until its members are decommissioned.
    fn arguments(&self) -> Vec<Value> {
        match self.pool {
            Some(pool) => {
                pool.arguments(database::of_stateful_set(self.written)).into_iter().map(Value::from).collect()
            }
            None => {
                self.found.into_iter().flat_map(pilot_arguments).filter(|one| describes_pool(one)).cloned().collect()
            }
        }
    }

    /// The database container's resources, unless they are those of the first StatefulSet. A pool that is no longer listed
    /// keeps its own, which a rack never has.
    fn resources(&self) -> Option<Value> {
        if let Some(pool) = self.pool {
            return pool.resources.as_ref().map(|own| as_stored(&json!(resources(own))));
        }
        if database::of_stateful_set(self.written).pool_kind == PoolKind::Racks {
            return None;
        }
        let found = self.found?;
        let mut containers = items(&found["spec"]["template"]["spec"]["containers"]);
        containers.find(|container| container["name"] == DATABASE)?.get("resources").cloned()
    }

    /// What is kept in step.
    fn followed(&self) -> Value {
        let (template, mut spec) = (self.template(), json!(PilotParts::set_rules()));
        let metadata =
            json!({ "annotations": { CLONED: template.to_string() }, "ownerReferences": owner(&self.first.object) });
        spec["template"] = template;
        json!({ "metadata": metadata, "spec": spec })
    }

    /// That, and what cannot be changed once it is there. Without a size.
    fn whole(&self) -> Value {
        let (mut set, of_first) = (self.followed(), &self.written["spec"]);
        // Not those of the first set itself: tools take what has their labels for theirs, and prune it.
        let labels = self.labelled(&of_first["selector"]["matchLabels"]);
        set["apiVersion"] = json!("apps/v1");
        set["kind"] = json!("StatefulSet");
        set["metadata"]["name"] = json!(names::rack(&self.first.object.name, self.rack));
        set["metadata"]["labels"] = labels.clone();
        set["spec"]["selector"] = json!({ "matchLabels": labels });
        for field in ["serviceName", "volumeClaimTemplates"] {
            set["spec"][field] = of_first[field].clone();
        }
        if let Some(storage) = self.pool.and_then(|pool| pool.storage.as_ref()) {
            set["spec"]["volumeClaimTemplates"] = json!([claim_template(storage)]);
            for field in ["labels", "annotations"] {
                if let Some(shared) = of_first["volumeClaimTemplates"][0]["metadata"].get(field) {
                    set["spec"]["volumeClaimTemplates"][0]["metadata"][field] = shared.clone();
                }
            }
        }
        set
    }

    fn drift(&self, facts: &SetFacts, found: &Value) -> Option<Drift> {
        // Where somebody has taken the note away, or spoilt it, nothing is known to have been ours.
        let cloned = found["metadata"]["annotations"][CLONED].as_str();
        let cloned: Value = cloned.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        // The second comes with another strategy than ours, and may not stay without it.
        let before = json!({ "spec": { "template": cloned, "updateStrategy": { "rollingUpdate": {} } } });
        let meant = self.followed();
        let mut merged = merge::merge(&before, &meant, found);
        // `kubectl rollout restart` of this rack alone holds until the next one of the first set.
        let path = ["spec", "template", "metadata", "annotations", RESTARTED];
        let restarted = |set: &Value| path.iter().fold(set, |value, key| &value[key]).clone();
        if restarted(&before) == restarted(&meant) && restarted(found).is_string() {
            put(&mut merged, &path, restarted(found));
        }
        // The owner gets a patch of its own, after the rest. On OpenShift, changing it needs the permission to delete.
        let mut same_owner = merged.clone();
        match found["metadata"].get("ownerReferences") {
            Some(owners) => put(&mut same_owner, &["metadata", "ownerReferences"], owners.clone()),
            None => remove(&mut same_owner, "/metadata", "ownerReferences"),
        }
        merge::drift(&facts.object, found, &same_owner).or_else(|| merge::drift(&facts.object, found, &merged))
    }
}
