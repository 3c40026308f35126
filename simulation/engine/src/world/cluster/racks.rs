//! What users do to racks and to the objects that pilots keep, and what the oracle reads of them.

use super::{Cluster, NAMESPACE, PROFILE, SET, containers, image, time};
use crate::kubernetes::{KindId, Method, PatchKind, Request};
use crate::world::racks::{Meddling, RACKS, SETS, Sizes};
use bootstrap::cluster::DOCUMENT;
use bootstrap::names;
use serde_json::{Value, json};

fn set_path(set: &str) -> String {
    format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{set}")
}

impl Cluster {
    /// Sets or removes a request annotation on the first StatefulSet.
    pub(crate) fn annotate_request(&mut self, now: u64, name: &str, value: Option<&str>) {
        let name = [protocol::request::PREFIX, name].concat();
        self.patch(now, &set_path(SETS[0]), json!({ "metadata": { "annotations": { name: value } } }));
    }

    pub(super) fn patch(&mut self, now: u64, path: &str, body: Value) {
        self.api.handle(time(now), Request::patch("user", path, PatchKind::Merge, body));
    }

    /// The document names these racks from the beginning. Of a `running` cluster all members are in the first so far; pilots keep the
    /// Services and the budget of one that was `rendered`.
    pub(crate) fn deploy_racks(&mut self, further: &[usize], running: bool, rendered: bool) {
        self.name_racks(0, further);
        if running {
            return;
        }
        self.scale(0, policies::world::share(self.replicas().unwrap_or(0), further.len() + 1, 0));
        if rendered {
            let template = json!({"metadata": {"labels": PROFILE.labels(SET).selector()}});
            self.patch(
                0,
                &set_path(SET),
                json!({"metadata": {"annotations": {DOCUMENT: "a digest"}}, "spec": {"template": template}}),
            );
        }
    }

    /// A user names these racks after the first.
    pub(crate) fn name_racks(&mut self, now: u64, further: &[usize]) {
        let named = std::iter::once(&0).chain(further).filter_map(|rack| RACKS.get(*rack));
        let racks: Vec<Value> = named.map(|(name, zone)| json!({"name": name, "zone": zone})).collect();
        let path = format!("/apis/pilotmesh.io/v1alpha1/namespaces/{NAMESPACE}/cassandraclusters/{SET}");
        self.patch(now, &path, json!({"spec": {"racks": racks}}));
    }

    /// Somebody does this to the set of a rack.
    pub(crate) fn meddle_with_rack(&mut self, now: u64, rack: usize, done: Meddling) {
        let Some(set) = SETS.get(rack) else { return };
        let mut delete = |policy: &str| {
            let mut request = Request::new("user", Method::Delete, &set_path(set));
            request.body = json!({"propagationPolicy": policy});
            self.api.handle(time(now), request);
        };
        match done {
            Meddling::Delete => delete("Background"),
            Meddling::Orphan => delete("Orphan"),
            Meddling::Scale(size) => self.scale_set(now, set, size),
            Meddling::Template(version) => {
                self.patch(
                    now,
                    &set_path(set),
                    json!({"spec": {"template": {"spec": {"containers": containers(&image(version))}}}}),
                );
            }
        }
    }

    /// Somebody deletes the clients' Service, or lets it select other pods.
    pub(crate) fn meddle_with_service(&mut self, now: u64, deleted: bool) {
        let path = format!("/api/v1/namespaces/{NAMESPACE}/services/{SET}");
        if deleted {
            self.api.handle(time(now), Request::new("user", Method::Delete, &path));
        } else {
            self.patch(now, &path, json!({"spec": {"selector": {"canary": "true"}}}));
        }
    }

    /// A user gives each set that is smaller this size.
    pub(crate) fn scale_racks(&mut self, now: u64, sizes: Sizes) {
        let present = self.sizes().unwrap_or_default();
        for ((set, size), present) in SETS.into_iter().zip(sizes.0).zip(present.0) {
            self.scale_set(now, set, size.max(present));
        }
    }

    /// The sizes that the sets are told to have; nothing where the first is not there.
    pub fn sizes(&self) -> Option<Sizes> {
        let size = |set| {
            u32::try_from(self.api.get(KindId::STATEFUL_SETS, NAMESPACE, set)?["spec"]["replicas"].as_u64()?).ok()
        };
        self.replicas().map(|_| Sizes(SETS.map(|set| size(set).unwrap_or(0))))
    }

    /// How many sets there are beside the first.
    pub(crate) fn further_sets(&self) -> u64 {
        SETS.iter().skip(1).filter(|set| self.api.get(KindId::STATEFUL_SETS, NAMESPACE, set).is_some()).count() as u64
    }

    /// Whether the sets have so many pods together, none in a rack that is not named, and in no rack two more than in another.
    pub(crate) fn is_shared_out(&self, members: u32) -> bool {
        let sizes = self.sizes().unwrap_or_default();
        let document = self.documents.and_then(|(kind, _)| self.object(kind, SET));
        let Some(named) = document.as_ref().and_then(|document| document["spec"]["racks"].as_array()) else {
            return sizes.sum() == members;
        };
        let is_named = |name: &str| named.iter().any(|rack| rack["name"] == name);
        let of_named: Vec<u32> =
            RACKS.iter().zip(sizes.0).filter(|((name, _), _)| is_named(name)).map(|(_, size)| size).collect();
        let even = of_named.iter().all(|one| of_named.iter().all(|other| one.abs_diff(*other) <= 1));
        even && sizes.sum() == members && of_named.iter().sum::<u32>() == members
    }

    /// Whether this pod was made while its set named another zone, or none.
    pub(super) fn is_for_another_zone(&self, pod: &Value) -> bool {
        let set = pod["metadata"]["ownerReferences"][0]["name"]
            .as_str()
            .and_then(|set| self.object(KindId::STATEFUL_SETS, set));
        set.is_some_and(|set| set["spec"]["template"]["spec"]["nodeSelector"] != pod["spec"]["nodeSelector"])
    }

    /// Whether a set that was made again lacks a pod above one of the deleted set that still ends: its controller stops at the first name
    /// that is taken.
    pub(crate) fn a_set_is_held_up(&self) -> bool {
        let sizes = self.sizes().unwrap_or_default();
        SETS.iter().zip(sizes.0).any(|(name, size)| {
            let Some(set) = self.object(KindId::STATEFUL_SETS, name) else { return false };
            let is_left_over = |pod: &Value| {
                let metadata = &pod["metadata"];
                metadata["deletionTimestamp"].is_string()
                    && metadata["ownerReferences"][0]["uid"] != set["metadata"]["uid"]
            };
            let pods = (0..size).map(|ordinal| self.object(KindId::PODS, &format!("{name}-{ordinal}")));
            pods.skip_while(|pod| !pod.as_deref().is_some_and(is_left_over)).any(|pod| pod.is_none())
        })
    }

    /// An object that pilots keep and that is not as it is meant.
    pub(crate) fn drifted(&self) -> Option<&'static str> {
        let first = self.object(KindId::STATEFUL_SETS, SET)?;
        if first["metadata"]["annotations"][DOCUMENT].is_string() {
            let selector = json!(PROFILE.labels(SET).selector());
            for (what, kind, name, selects) in [
                ("the clients' Service", KindId::SERVICES, SET, "/spec/selector"),
                ("the members' Service", KindId::SERVICES, &names::members(SET), "/spec/selector"),
                ("the budget", KindId::BUDGETS, SET, "/spec/selector/matchLabels"),
            ] {
                if self.object(kind, name).is_none_or(|object| object.pointer(selects) != Some(&selector)) {
                    return Some(what);
                }
            }
        }
        let database = "/spec/template/spec/containers";
        let differs = |set: &&str| {
            self.object(KindId::STATEFUL_SETS, set).is_some_and(|set| set.pointer(database) != first.pointer(database))
        };
        SETS.into_iter().skip(1).find(differs)
    }
}
