//! What the API shows of StatefulSets.

use super::pods::{sidecar, template};
use super::{Item, Names, OF, WANTED_SIZE, annotation, count, object, unreadable};
use crate::kubernetes::call::Failure;
use bootstrap::cluster::DOCUMENT;
use bootstrap::names::{may_be_adopted_pool, rack_of};
use bootstrap::owned::adopted::is_pool_of;
use bootstrap::owned::racks::{RACK_OF, Sets};
use policies::policy::schedule::parse_rfc3339;
use policies::world::automation::{GROWN_AT, SCALED_UNDER};
use policies::world::digests::Digests;
use policies::world::resize::{CPU_BY_RULE, CPU_CHANGED_AT};
use policies::world::{GROWN_BY_RULE, SCALED_BY_RULE, Scaled, SetAutomation, SetFacts, Size};
use protocol::request;
use serde_json::Value;
use std::collections::BTreeMap;

/// What a coordinator noted beside the size of a set.
///
/// # Errors
/// When somebody has written something else there.
pub fn noted(body: &Value) -> Result<Option<Size>, Failure> {
    let Some(text) = annotation(body, WANTED_SIZE) else { return Ok(None) };
    let numbers = text.split_once(OF).and_then(|(wanted, now)| Some((wanted.parse().ok()?, now.parse().ok()?)));
    match numbers {
        Some((wanted, now)) => Ok(Some(Size { now, wanted })),
        None => Err(unreadable(format!(
            "annotation {WANTED_SIZE} on the StatefulSet is `{text}` but must look like `3{OF}6`: remove it"
        ))),
    }
}

/// The facts of a StatefulSet.
///
/// # Errors
/// If a field or one of our annotations is malformed.
pub fn set(body: &Value) -> Result<SetFacts, Failure> {
    Ok(SetFacts {
        object: object(body)?,
        document: annotation(body, DOCUMENT).map(Digests::read),
        replicas: count(body, "/spec/replicas")?.unwrap_or(1),
        noted: noted(body)?,
        start: count(body, "/spec/ordinals/start")?.unwrap_or(0),
        // Of a controller that has not looked at the latest change the revision is that of an earlier template.
        revision: body["status"]["updateRevision"]
            .as_str()
            .filter(|_| body["status"]["observedGeneration"] == body["metadata"]["generation"])
            .map(str::to_owned),
        template: template(&body["spec"]["template"]),
        pilot: sidecar(&body["spec"]["template"]).map(|pilot| pilot.image),
        // What the API server writes where nothing is said.
        rolls_itself: body["spec"]["updateStrategy"]["type"] == "RollingUpdate",
        kept_back: count(body, "/spec/updateStrategy/rollingUpdate/partition")?.unwrap_or(0),
        requests: requests(body),
        automation: SetAutomation {
            scaled: scaled(body)?,
            scaled_under: annotation(body, SCALED_UNDER).map(str::to_owned),
            grown: super::bytes(&body["metadata"]["annotations"][GROWN_BY_RULE]),
            size_owner: super::ownership::replicas_owner(body),
            declared: None,
            grown_at: annotation(body, GROWN_AT).and_then(parse_rfc3339),
            cpu_by_rule: annotation(body, CPU_BY_RULE).map(str::to_owned),
            cpu_changed_at: annotation(body, CPU_CHANGED_AT).and_then(parse_rfc3339),
        },
        storage: super::bytes(&body["metadata"]["annotations"][[request::PREFIX, request::STORAGE_SIZE].concat()]),
    })
}

/// A malformed annotation must not read as none, which would scale the cluster back.
fn scaled(body: &Value) -> Result<Option<Scaled>, Failure> {
    let malformed = |text: &str| {
        unreadable(format!(
            "annotation {SCALED_BY_RULE} on the StatefulSet is `{text}` but must look like `3 to 4`: correct or remove it"
        ))
    };
    annotation(body, SCALED_BY_RULE).map(|text| Scaled::parse(text).ok_or_else(|| malformed(text))).transpose()
}

fn requests(body: &Value) -> BTreeMap<String, String> {
    let annotations = body["metadata"]["annotations"].as_object().into_iter().flatten();
    annotations
        .filter_map(|(name, value)| Some((name.strip_prefix(request::PREFIX)?.to_owned(), value.as_str()?.to_owned())))
        .collect()
}

/// Those of a namespace whose names can be the cluster's.
pub(super) fn sets(names: &Names, items: impl IntoIterator<Item = impl Item>) -> Result<Sets, Failure> {
    let mut sets = Sets::default();
    for item in items {
        let name = item.name().into_owned();
        let is_first = name == names.set;
        if !is_first && rack_of(&names.set, &name).is_none() && !may_be_adopted_pool(&names.set, &name) {
            continue;
        }
        let mut body = item.whole()?.into_owned();
        if is_first || body["spec"]["selector"]["matchLabels"][RACK_OF] == names.set || is_pool_of(&body, &names.set) {
            let facts = set(&body)?;
            // Half of its bytes, and of no use here.
            if let Some(metadata) = body.get_mut("metadata").and_then(Value::as_object_mut) {
                metadata.remove("managedFields");
            }
            sets.own.insert(name, (facts, body));
        } else {
            sets.foreign.insert(name);
        }
    }
    Ok(sets)
}
