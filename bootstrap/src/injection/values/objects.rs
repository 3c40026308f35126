//! The objects that the values add beside the StatefulSet.

use super::{Settings, Values};
use crate::access::{ACCESS_FILE, AccessSpec, Generated};
use crate::injection::companions::{identity, is_generated_for, mark, selector};
use crate::injection::edit::keys;
use crate::injection::facts::{Facts, Judge};
use crate::injection::{Admit, member_service, secure};
use crate::manifest::print::PrintError;
use crate::manifest::{Map, Value};
use crate::pod::PilotParts;
use crate::resource::customize;
use crate::{monitoring, names, permissions};

const POLICY_FILE: &str = "policy.yaml";

impl Values {
    /// The parts with the names of the values' Secrets, for objects that run beside this pod.
    fn parts_beside(&self, facts: &Facts, injected: &PilotParts) -> PilotParts {
        let replica_set = facts.translation.as_ref().and_then(|own| own.settings.get("replica_set")?.text());
        PilotParts {
            cluster_name: replica_set.or(injected.cluster_name.as_deref()).map(str::to_owned),
            service: injected.service.clone(),
            run_as: injected.run_as.clone(),
            data_center: injected.data_center.clone(),
            ..self.render().parts()
        }
    }

    /// The generated Secrets and the declared users, with the names that the user's manifest has.
    pub(in crate::injection) fn access(
        &self,
        judge: &Judge<'_>,
        facts: &Facts,
        parts: &PilotParts,
        injected: &Map,
    ) -> Option<AccessSpec> {
        let beside = self.parts_beside(facts, parts);
        let mut access = self.render().access_with(&beside)?;
        let pooler = access.pooler();
        access.services = Vec::from(client_services(judge, parts));
        access.services.extend(pooler);
        for service in secure::services(judge, facts) {
            if !access.services.contains(&service) {
                access.services.push(service);
            }
        }
        access.headless_service = parts.service.clone();
        access.cluster_name = beside.cluster_name.unwrap_or(beside.set);
        // The members may have their key from another Secret.
        let member_key = Generated::MemberKey.name(&facts.set);
        let volumes = injected.get("spec").map(|spec| spec.list_at(&["template", "spec", "volumes"]));
        let is_mounted = |volume: &Value| volume.text_at(&["secret", "secretName"]) == Some(&member_key);
        if !volumes.unwrap_or_default().iter().any(is_mounted) {
            access.generated.remove(&member_key);
        }
        if judge.other("Secret", &names::keys(&facts.set)).is_some() {
            access.mesh_keys = None;
        }
        Some(access)
    }

    /// The ConfigMaps, the pooler, the binding and the monitoring objects. Refuses those whose names the input has taken.
    pub(in crate::injection) fn objects(
        &self,
        judge: &mut Judge<'_>,
        facts: &Facts,
        (parts, settings): (&PilotParts, &Settings),
        injected: &Map,
        access: Option<&AccessSpec>,
    ) -> Result<Vec<Map>, PrintError> {
        let render = self.render();
        let mut objects = vec![render.settings(&settings.driver(judge.injection, facts, parts))?];
        let [for_writes, _] = client_services(judge, parts);
        objects.extend(render.for_clients(&self.parts_beside(facts, parts), access, injected, &for_writes));
        if self.clients() == Admit::Unmanaged {
            objects.retain(|object| identity(object).0 != "NetworkPolicy");
        }
        if let Some(value) = self.written.at(&["monitoring"])
            && let Some(namespace) = &self.cluster.metadata.namespace
            && let Some(pods) = selector(judge.set)
        {
            objects.extend(monitoring::objects(value, &judge.profile.labels(&facts.set), namespace, pods));
        }
        for object in &mut objects {
            let (kind, name) = identity(object);
            refuse_own(judge, kind, name, "the values add one of that name");
            mark(object, &facts.set);
        }
        for (value, name) in
            [("service", names::write_service(&facts.set)), ("readService", names::read_service(&facts.set))]
        {
            if self.written.at(&[value]).is_some() {
                refuse_own(judge, "Service", &name, &format!("the values have `{value}`"));
            }
        }
        objects.insert(0, self.policy(judge, facts, access)?);
        Ok(objects)
    }

    /// The policy's ConfigMap. If the values have no policy, one that the input has stays as it is.
    fn policy(&self, judge: &mut Judge<'_>, facts: &Facts, access: Option<&AccessSpec>) -> Result<Map, PrintError> {
        let mut rendered = self.render().policy(access)?;
        mark(&mut rendered, &facts.set);
        let name = names::policy(&facts.set);
        let Some(given) = judge.other("ConfigMap", &name) else { return Ok(rendered) };
        let files = |object: &Map| object.get("data").and_then(Value::map).cloned().unwrap_or_default();
        let is_generated = is_generated_for(given, &facts.set);
        let has_policy = self.cluster.spec.policy.is_some();
        let mut data = files(given);
        data.remove(ACCESS_FILE);
        for file in files(&rendered).entries() {
            let differs = file.key == POLICY_FILE && data.get(POLICY_FILE).is_some_and(|own| *own != file.value);
            if differs && !has_policy {
                continue;
            }
            if differs && !is_generated {
                refuse_own(judge, "ConfigMap", &name, "the values have `policy`");
            }
            data.set(&file.key, file.value.clone());
        }
        let object = if is_generated { rendered } else { given.clone() };
        Ok(object.with("data", Some(data)))
    }

    /// Adds what the values say about the objects that every injection has.
    pub(in crate::injection) fn customize(&self, objects: &mut [Map]) {
        let spec = &self.cluster.spec;
        let set = &self.cluster.metadata.name;
        let resizes = self.written.at(&["resizeInPlace"]) == Some(&Value::Flag(true));
        for object in objects {
            let (kind, name) = identity(object);
            let (kind, name) = (kind.to_owned(), name.to_owned());
            match kind.as_str() {
                "Service" if name == names::write_service(set) => customize::service(object, &spec.features.service),
                "Service" if name == names::read_service(set) => customize::service(object, &spec.clients.read_service),
                "ServiceAccount" if name == names::account(set) => {
                    customize::add_metadata(object, &spec.features.service_account.clone().unwrap_or_default());
                }
                "Role" if name == names::account(set) && resizes => permissions::allow_resize(object),
                _ => {}
            }
        }
    }
}

/// The Services for writes and for reads.
fn client_services(judge: &Judge<'_>, parts: &PilotParts) -> [String; 2] {
    if judge.injection.needs_role_services() {
        return [names::write_service(&parts.set), names::read_service(&parts.set)];
    }
    let service = member_service::for_clients(judge).unwrap_or(&parts.service);
    [service.to_owned(), service.to_owned()]
}

/// Refuses an object of the user's own, which the output would replace.
fn refuse_own(judge: &mut Judge<'_>, kind: &str, name: &str, reason: &str) {
    if judge.other(kind, name).is_some_and(|other| !is_generated_for(other, judge.own_name())) {
        let rule = format!("not be, because {reason}");
        judge.conflict(&keys(&[&format!("{kind} {name}")]), "in the input", &rule, "rename or remove yours");
    }
}
