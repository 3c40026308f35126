//! Calls into HTTP and answers into facts. Decides nothing.

mod encode;
mod expansion;
mod items;
mod ownership;
pub mod pods;
mod resize;
mod sets;

use crate::kubernetes::call::{Answer, Call, Failure, LeaseContent, LeaseFacts, OwnPod};
use bootstrap::cluster::{self, Cluster, Pool, Quantity};
use bootstrap::owned::adopted::POOL_OF;
use bootstrap::owned::racks::RACK_OF;
pub use encode::encode;
pub use expansion::expansion;
pub use items::Item;
use items::List;
pub use ownership::LAST_APPLIED;
use pods::{is_made_by, pod};
use policies::assess::approval::APPROVE;
use policies::operation::restart::TWO_BUDGETS;
use policies::world::WANTED_SIZE;
use policies::world::{
    ClaimFacts, ClaimSize, DocumentFacts, DocumentStatus, Finding, Kept, OUT_OF_SERVICE, ObjectRead, PilotObject,
    PilotStatus, Question, RecordFacts, ResourceVersion,
};
use protocol::epoch::Epoch;
use protocol::id::{ClusterId, DatabaseIdentity, OperationId, PilotId, PilotName, Uid};
use protocol::record::ClusterState;
use protocol::time::Millis;
use serde::Deserialize;
use serde_json::Value;
use sets::sets;
pub use sets::{noted, set};
use std::collections::BTreeMap;

/// The annotation that carries the epoch of the last coordinator that wrote an object.
pub const EPOCH: &str = "pilotmesh.io/epoch";
/// The annotation that names the cluster.
pub const CLUSTER: &str = "pilotmesh.io/cluster";
/// The annotation of a claim that names the identity whose data it holds.
pub const IDENTITY: &str = "pilotmesh.io/identity";
/// The annotation of a claim that says that this identity is retired.
pub const RETIRED: &str = "pilotmesh.io/retired";
/// The annotation of a pod that says which image its pilot was given in place, and in which life.
pub const PILOT_IMAGE: &str = "pilotmesh.io/pilot-image";
/// Between the numbers of [`WANTED_SIZE`].
const OF: &str = " of ";
/// The field manager and reporting controller of everything a coordinator writes.
pub const MANAGER: &str = "pilotmesh.io/coordinator";

/// Where a cluster's objects are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Names {
    /// The namespace.
    pub namespace: String,
    /// The first StatefulSet.
    pub set: String,
    /// The claim template whose volume holds the data.
    pub claim_template: String,
    /// The pilot's own pod.
    pub pod: PilotName,
}

impl Names {
    /// The Lease of the cluster.
    pub fn lease(&self) -> String {
        bootstrap::names::lease(&self.set)
    }

    /// The ConfigMap that holds the record.
    pub fn record(&self) -> String {
        bootstrap::names::record(&self.set)
    }

    /// The ConfigMap with the document, where it is kept in one.
    pub fn document(&self) -> String {
        bootstrap::names::document(&self.set)
    }

    /// The claim of this pod.
    pub fn claim(&self, pod: &PilotName) -> String {
        format!("{}-{pod}", self.claim_template)
    }
}

/// One HTTP request, without host or credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpCall {
    /// `GET`, `POST`, `PUT` or `PATCH`.
    pub method: &'static str,
    /// Path and query.
    pub path: String,
    /// What the body is.
    pub content_type: &'static str,
    /// The body.
    pub body: Option<Value>,
}

/// The facts of an answer as its bytes came.
///
/// # Errors
/// As [`decode`], and when an answer that says it is good is no JSON.
pub fn read(names: &Names, call: &Call, status: u16, body: &[u8]) -> Result<Answer, Failure> {
    if call.is_list() && (200..300).contains(&status) {
        let list: List = serde_json::from_slice(body).map_err(|error| unreadable(format!("invalid JSON: {error}")))?;
        return decode_items(names, call, &list.version(), list.items);
    }
    let value = match serde_json::from_slice(body) {
        Ok(value) => value,
        Err(_) if body.is_empty() => Value::Null,
        // A proxy's page instead of the API's answer: the status alone has to do.
        Err(_) if !(200..300).contains(&status) => Value::Null,
        Err(error) => return Err(unreadable(format!("invalid JSON: {error}"))),
    };
    decode(names, call, status, &value)
}

/// Whether a budget has refused, or is not counted yet.
fn is_of_budget(status: &Value) -> bool {
    let mut causes = status["details"]["causes"].as_array().into_iter().flatten();
    causes.any(|cause| cause["reason"] == "DisruptionBudget")
}

/// The facts of an answer.
///
/// # Errors
/// When the API refused, the answer leaves open what happened, or it cannot be read.
pub fn decode(names: &Names, call: &Call, status: u16, body: &Value) -> Result<Answer, Failure> {
    let message = || body["message"].as_str().unwrap_or("no message").to_owned();
    let refused = || Err(Failure::Refused { status, message: message() });
    let conflict = || Err(Failure::Conflict(message()));
    match (status, call) {
        (200..=299, _) => answer(names, call, body),
        (404, Call::GetLease) => Ok(Answer::Lease(None)),
        (404, Call::GetRecord) => Ok(Answer::Record(None)),
        (404, Call::GetSet) => Ok(Answer::Set(None)),
        (404, Call::GetOwned(_)) => Ok(Answer::Owned(None)),
        (404, Call::GetRevision(_)) => Ok(Answer::Revision(None)),
        (404, Call::GetOwnPod) => Ok(Answer::OwnPod(None)),
        (404, Call::GetOwnClaim) => Ok(Answer::OwnClaim(None)),
        (404, Call::GetDocument(_)) => Ok(Answer::Document(None)),
        (404, Call::ListPilots) => Ok(Answer::Pilots(None)),
        // A node that somebody has deleted may run all the same.
        (404, Call::GetOutside(question)) => Ok(Answer::Outside(outside(question, &Value::Null))),
        (404, Call::ReplaceLease { .. } | Call::TellPilot { .. }) => conflict(),
        (404, _) if call.target().is_some() => conflict(),
        // These name the version that was read: were it another one by now that would be a 409. So it is a policy that says no.
        (
            422,
            Call::Scale(..)
            | Call::GiveImage { .. }
            | Call::StampSet(_)
            | Call::MarkClaim(..)
            | Call::Make(..)
            | Call::Correct(..),
        ) => refused(),
        (422, _) if call.stamped_pod().is_some() => refused(),
        (409 | 412 | 422, _) => conflict(),
        // A budget refuses the eviction: that is an answer. A server that has too much to do says 429 of anything, and no cause.
        (429, Call::EvictPod(_)) if is_of_budget(body) => refused(),
        // So do two, each time and until one of them is taken away, although that is said as the server's own fault.
        (500, Call::EvictPod(_)) if message().contains(TWO_BUDGETS) => refused(),
        (408 | 429 | 500..=599, _) => Err(Failure::Ambiguous(format!("HTTP {status}: {}", message()))),
        _ => refused(),
    }
}

/// The facts in the body of a successful response.
fn answer(names: &Names, call: &Call, body: &Value) -> Result<Answer, Failure> {
    match call {
        Call::GetLease | Call::CreateLease(_) | Call::ReplaceLease { .. } => Ok(Answer::Lease(Some(lease(body)?))),
        Call::GetRecord => Ok(Answer::Record(Some(Box::new(record(body)?)))),
        Call::GetSet => Ok(Answer::Set(Some(set(body)?))),
        Call::GetOwned(_) => Ok(Answer::Owned(Some((object(body)?, body.clone())))),
        Call::GetRevision(_) => {
            let made = Some(&body["data"]["spec"]["template"]).filter(|template| template.is_object());
            let made = made.ok_or_else(|| unreadable("the ControllerRevision has no pod template"))?;
            Ok(Answer::Revision(Some(pods::revision(made))))
        }
        Call::ListSets | Call::ListPods | Call::ListClaims | Call::ListPilots => {
            let version = body["metadata"]["resourceVersion"].as_str().unwrap_or_default();
            let items = body["items"].as_array().ok_or_else(|| unreadable("the list has no `items` field"))?;
            decode_items(names, call, &ResourceVersion(version.to_owned()), items)
        }
        Call::GetOwnPod => {
            let deleted = body["metadata"]["deletionTimestamp"].is_string();
            let grace = body["metadata"]["deletionGracePeriodSeconds"].as_u64();
            let ObjectRead { uid, version, .. } = object(body)?;
            Ok(Answer::OwnPod(Some(OwnPod {
                uid,
                version,
                grace: grace.filter(|_| deleted).map(|s| Millis(s.saturating_mul(1000))),
            })))
        }
        Call::GetOwnClaim => Ok(Answer::OwnClaim(Some(claim(body)?))),
        Call::GetDocument(Kept::Object) => Ok(Answer::Document(Some(Box::new(document(body)?)))),
        Call::GetDocument(Kept::ConfigMap) => Ok(Answer::Document(Some(Box::new(document_map(names, body)?)))),
        Call::GetOutside(question) => Ok(Answer::Outside(outside(question, body))),
        Call::CreateRecord(_)
        | Call::ReplaceRecord(..)
        | Call::StampSet(_)
        | Call::Scale(..)
        | Call::Make(..)
        | Call::Correct(..)
        | Call::MarkClaim(..)
        | Call::StampPod(_)
        | Call::LabelPod { .. }
        | Call::AnnotatePod { .. }
        | Call::ResizePod { .. }
        | Call::EvictPod(_)
        | Call::GiveImage { .. }
        | Call::TellDocument(..)
        | Call::TellPilot { .. }
        | Call::PostEvent(_) => Ok(Answer::Written),
    }
}

impl Names {
    fn pod_of(&self, name: &str) -> Option<PilotName> {
        let pod = name.starts_with(&self.set).then(|| PilotName::parse(name))?.ok()?;
        bootstrap::names::may_be_pod_of(&self.set, &pod).then_some(pod)
    }

    /// The same, or a pod that can be one of an adopted pool.
    fn pod_of_any_pool(&self, name: &str) -> Option<PilotName> {
        let (set, _) = name.rsplit_once('-')?;
        if !bootstrap::names::may_be_adopted_pool(&self.set, set) {
            return self.pod_of(name);
        }
        PilotName::parse(name).ok().filter(|pod| pod.ordinal().is_some())
    }

    fn pod_of_claim(&self, name: &str) -> Option<PilotName> {
        let pod = name.strip_prefix(self.claim_template.as_str()).and_then(|rest| rest.strip_prefix('-'));
        let shared = pod.and_then(|pod| self.pod_of_any_pool(pod));
        // The official search charts name each claim template after its StatefulSet.
        if shared.is_some() || ![self.set.as_str(), self.pod.set()].contains(&self.claim_template.as_str()) {
            return shared;
        }
        let (twice, _) = name.rsplit_once('-')?;
        let (template, pod) = name.split_at_checked(twice.len() / 2)?;
        self.pod_of_any_pool(pod.strip_prefix('-')?).filter(|pod| pod.set() == template)
    }
}

/// The facts of a list of this version, from what is in it.
///
/// # Errors
/// When an item cannot be read, or a list was not what was asked for.
pub fn decode_items(
    names: &Names,
    call: &Call,
    version: &ResourceVersion,
    items: impl IntoIterator<Item = impl Item>,
) -> Result<Answer, Failure> {
    if *call == Call::ListSets {
        Ok(Answer::Sets(sets(names, items)?.into(), version.clone()))
    } else if *call == Call::ListPods {
        // One that somebody made by hand under such a name is nobody's whom pilots may touch.
        let owned = |name: &PilotName, body: &Value| {
            let labels = &body["metadata"]["labels"];
            let of_cluster = name.set() == names.set || labels[RACK_OF] == names.set || labels[POOL_OF] == names.set;
            (of_cluster && is_made_by(body, name.set())).then(|| pod(body)).transpose()
        };
        list(items, |name| names.pod_of_any_pool(name), owned).map(|pods| Answer::Pods(pods, version.clone()))
    } else if *call == Call::ListClaims {
        let claims = list(items, |name| names.pod_of_claim(name), |_, body| claim(body).map(Some))?;
        Ok(Answer::Claims(claims, version.clone()))
    } else if *call == Call::ListPilots {
        let pilots = list(items, |name| names.pod_of(name), |_, body| pilot(body).map(Some))?;
        Ok(Answer::Pilots(Some(pilots)))
    } else {
        Err(unreadable("got a list instead of one object"))
    }
}

/// Most of a namespace may be others': of those no more than the name is read.
fn list<T>(
    items: impl IntoIterator<Item = impl Item>,
    whose: impl Fn(&str) -> Option<PilotName>,
    read: impl Fn(&PilotName, &Value) -> Result<Option<T>, Failure>,
) -> Result<BTreeMap<PilotName, T>, Failure> {
    let mut facts = BTreeMap::new();
    for item in items {
        if let Some(pod) = whose(&item.name())
            && let Some(read) = read(&pod, &*item.whole()?)?
        {
            facts.insert(pod, read);
        }
    }
    Ok(facts)
}

fn unreadable(what: impl Into<String>) -> Failure {
    Failure::Unreadable(what.into())
}

fn text<'a>(value: &'a Value, what: &str) -> Result<&'a str, Failure> {
    value.as_str().ok_or_else(|| unreadable(format!("{what} is missing")))
}

fn annotation<'a>(value: &'a Value, key: &str) -> Option<&'a str> {
    value["metadata"]["annotations"].get(key)?.as_str()
}

/// Where counting ends. No mesh has counted so far, and one more would be none at all: the same epoch for two holders of
/// the Lease, the name of an operation for a second one.
const LAST_COUNT: u64 = u64::MAX / 2;

/// The epoch stamped on an object. A stamp that is no number is refused: it must not read as "none".
fn stamp(value: &Value) -> Result<Epoch, Failure> {
    match annotation(value, EPOCH) {
        None => Ok(Epoch::NONE),
        Some(text) => match text.parse() {
            Ok(epoch) if epoch <= LAST_COUNT => Ok(Epoch(epoch)),
            Ok(_) | Err(_) => {
                let name = value["metadata"]["name"].as_str().unwrap_or("an object");
                let rule = format!("must be a number up to {LAST_COUNT}");
                Err(unreadable(format!("annotation {EPOCH} on {name} is `{text}` but {rule}: restore or remove it")))
            }
        },
    }
}

fn object(value: &Value) -> Result<ObjectRead, Failure> {
    let meta = &value["metadata"];
    Ok(ObjectRead {
        name: text(&meta["name"], "metadata.name")?.to_owned(),
        uid: Uid::new(text(&meta["uid"], "metadata.uid")?),
        version: ResourceVersion(text(&meta["resourceVersion"], "metadata.resourceVersion")?.to_owned()),
        stamp: stamp(value)?,
    })
}

fn lease(body: &Value) -> Result<LeaseFacts, Failure> {
    let read = object(body)?;
    let spec = &body["spec"];
    let holder = match spec["holderIdentity"].as_str().unwrap_or_default() {
        "" => None,
        text => Some(PilotId::parse(text).ok_or_else(|| {
            unreadable(format!(
                "Lease {} is held by `{text}`, which is not a pilot: if that is a mistake, delete the Lease",
                read.name
            ))
        })?),
    };
    Ok(LeaseFacts {
        uid: read.uid,
        version: read.version,
        content: LeaseContent {
            holder,
            epoch: read.stamp,
            cluster: annotation(body, CLUSTER).map(ClusterId::new),
            duration: Millis(spec["leaseDurationSeconds"].as_u64().unwrap_or(0).saturating_mul(1000)),
            transitions: spec["leaseTransitions"].as_u64().and_then(|n| u32::try_from(n).ok()).unwrap_or(0),
        },
    })
}

fn record(body: &Value) -> Result<RecordFacts, Failure> {
    let object = object(body)?;
    let text = text(&body["data"][ClusterState::KEY], "data.record")?;
    let record = ClusterState::decode(text)
        .map_err(|e| unreadable(format!("invalid cluster state in ConfigMap {}: {e}", object.name)))?;
    for (what, count) in [
        ("epoch", record.epoch.0),
        ("next_operation", record.next_operation),
        ("roster_revision", record.roster_revision),
    ] {
        if count > LAST_COUNT {
            return Err(unreadable(format!(
                "invalid cluster state in ConfigMap {}: {what} is {count} but must be at most {LAST_COUNT}: restore the ConfigMap",
                object.name
            )));
        }
    }
    Ok(RecordFacts { object, record })
}

/// What is counted there, if anything is said.
fn count(body: &Value, at: &str) -> Result<Option<u32>, Failure> {
    let Some(value) = body.pointer(at).filter(|value| !value.is_null()) else { return Ok(None) };
    match value.as_u64().and_then(|number| u32::try_from(number).ok()) {
        Some(number) => Ok(Some(number)),
        None => Err(unreadable(format!("{at} is {value} but must be a whole number"))),
    }
}

fn document(body: &Value) -> Result<DocumentFacts, Failure> {
    let spec = &body["spec"];
    Ok(DocumentFacts {
        object: object(body)?,
        generation: body["metadata"]["generation"].as_u64().unwrap_or(0),
        size: count(body, "/spec/members")?,
        storage: bytes(&spec["storage"]["size"]),
        racks: Option::deserialize(&spec["racks"])
            .map_err(|error| unreadable(format!("spec.racks: {error}")))?
            .unwrap_or_default(),
        pools: cluster::pool_fields(spec),
        rest: cluster::digests(spec),
        kept: Kept::Object,
        faults: None,
        autoscaler: ownership::autoscaler(body, "members"),
        status: DocumentStatus::deserialize(&body["status"]).ok(),
    })
}

/// A document whose faults no API server has refused.
fn document_map(names: &Names, body: &Value) -> Result<DocumentFacts, Failure> {
    let text = body["data"][cluster::TEXT].as_str().unwrap_or_default();
    let source = format!("{} in ConfigMap {}", cluster::TEXT, names.document());
    let read = Cluster::parse(text, &source);
    let written: Value = serde_saphyr::from_str(text).unwrap_or_default();
    let status = body["data"][cluster::STATUS].as_str();
    Ok(DocumentFacts {
        object: object(body)?,
        kept: Kept::ConfigMap,
        autoscaler: None,
        // A ConfigMap has none.
        generation: 0,
        size: read.as_ref().ok().map(|cluster| cluster.spec.members),
        storage: bytes(&written["spec"]["storage"]["size"]).filter(|_| read.is_ok()),
        racks: read.iter().flat_map(|cluster| &cluster.spec.pools).filter_map(Pool::rack).collect(),
        pools: if read.is_ok() { cluster::pool_fields(&written["spec"]) } else { Value::Null },
        rest: cluster::digests(&written["spec"]),
        faults: read.err().map(|faults| faults.to_string()),
        status: status.and_then(|text| serde_saphyr::from_str(text).ok()),
    })
}

fn pilot(body: &Value) -> Result<PilotObject, Failure> {
    let owner = body["metadata"]["ownerReferences"].as_array().and_then(|owners| owners.first());
    Ok(PilotObject {
        object: object(body)?,
        pod: owner.and_then(|owner| owner["uid"].as_str()).map(Uid::new),
        status: PilotStatus::deserialize(&body["status"]).ok(),
    })
}

fn claim(body: &Value) -> Result<ClaimFacts, Failure> {
    Ok(ClaimFacts {
        object: object(body)?,
        cluster: annotation(body, CLUSTER).map(ClusterId::new),
        identity: annotation(body, IDENTITY).map(DatabaseIdentity::new),
        retired: annotation(body, RETIRED) == Some("true"),
        terminating: body["metadata"]["deletionTimestamp"].is_string(),
        approved: annotation(body, APPROVE).map(OperationId::new),
        volume: body["spec"]["volumeName"].as_str().filter(|name| !name.is_empty()).map(str::to_owned),
        size: claim_size(body),
        expansion: expansion(body),
    })
}

fn claim_size(body: &Value) -> Option<ClaimSize> {
    Some(ClaimSize {
        requested: bytes(&body["spec"]["resources"]["requests"]["storage"])?,
        capacity: bytes(&body["status"]["capacity"]["storage"])?,
    })
}

/// A storage quantity in bytes.
pub fn bytes(quantity: &Value) -> Option<u64> {
    let parse = |text: &str| text.parse().ok().or_else(|| Quantity::parse(text)?.units().try_into().ok());
    quantity.as_u64().or_else(|| parse(quantity.as_str()?))
}

/// The label that tells nodes apart, and volumes that are on one of them.
const HOSTNAME: &str = "kubernetes.io/hostname";

fn outside(question: &Question, body: &Value) -> Finding {
    match question {
        Question::Volume(_) => Finding::OnlyOn(only_node(&body["spec"]["nodeAffinity"]["required"])),
        Question::Node(name) => {
            let is_it = body["metadata"]["labels"][HOSTNAME] == name.as_str();
            let mut taints = body["spec"]["taints"].as_array().into_iter().flatten();
            Finding::OutOfService(is_it && taints.any(|taint| taint["key"] == OUT_OF_SERVICE))
        }
    }
}

/// The one node that a volume can be used on, where it names just one.
fn only_node(required: &Value) -> Option<String> {
    let [term] = required["nodeSelectorTerms"].as_array()?.as_slice() else { return None };
    let named = |rule: &&Value| rule["key"] == HOSTNAME && rule["operator"] == "In";
    let [node] = term["matchExpressions"].as_array()?.iter().find(named)?["values"].as_array()?.as_slice() else {
        return None;
    };
    node.as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests;
