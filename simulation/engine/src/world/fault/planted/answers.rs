//! Answers of the API as a pilot with a planted bug takes them.

use super::{OPAQUE, Planted};
use crate::world::cluster::SET;
use protocol::id::{OperationId, PilotName, Uid};
use protocol::message::Message;
use protocol::record::{ClusterState, OperationKind};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use steps::kubernetes::call::{Answer, Call, EventContent, Failure};

/// Who reads.
pub(crate) struct Reader<'a> {
    /// What a reader with a planted bug keeps.
    pub(crate) kept: &'a mut Kept,
    /// Its pod.
    pub(crate) pod: &'a Uid,
    /// The record as it stands.
    pub(crate) record: Option<&'a ClusterState>,
    /// The size of the set as it stands.
    pub(crate) size: u32,
}

/// What a process with a planted bug keeps of what it read and wrote.
#[derive(Debug, Clone, Default)]
pub(crate) struct Kept {
    /// The size of the set that it read first.
    size: Option<u32>,
    /// The record that it wrote last, whether that has arrived or not.
    pub(crate) record: Option<ClusterState>,
    /// The orders that it has given.
    ordered: BTreeSet<(PilotName, OperationId)>,
    /// It has told that its database has left.
    pub(crate) left: bool,
    /// The Event that it posted last.
    pub(crate) event: Option<EventContent>,
}

/// What is posted once more at this time, if anything.
pub(crate) fn again(planted: Option<Planted>, kept: &Kept, now: u64) -> Option<Call> {
    let event = kept.event.clone().filter(|_| planted == Some(Planted::EventsAgain) && now % 2_000 < 200)?;
    Some(Call::PostEvent(EventContent { unique: format!("again.{now}"), ..event }))
}

impl Kept {
    /// Whether it takes this order for given, as it has given one of that operation before.
    pub(crate) fn has_given(&mut self, planted: Option<Planted>, to: &PilotName, message: &Message) -> bool {
        let Message::Deliver { command, .. } = message else { return false };
        planted == Some(Planted::OrderedOnce) && !self.ordered.insert((to.clone(), command.operation.clone()))
    }
}

/// What an adapter with one of these bugs hands on of an answer's body; `revision` is that of the set's present template.
pub(crate) fn bodies_misread(planted: Option<Planted>, call: &Call, revision: &Value, mut body: Value) -> Value {
    let of_pods = |body: &mut Value, change: &dyn Fn(&mut Value)| {
        if *call == Call::ListPods {
            body["items"].as_array_mut().into_iter().flatten().for_each(change);
        }
    };
    match planted {
        Some(Planted::OwnerUnread) => of_pods(&mut body, &|pod| {
            let owner = json!({ "kind": "StatefulSet", "name": SET, "controller": true });
            pod["metadata"]["ownerReferences"] = json!([owner]);
        }),
        Some(Planted::RollTakenForDone) => of_pods(&mut body, &|pod| {
            pod["metadata"]["labels"]["controller-revision-hash"] = revision.clone();
        }),
        Some(Planted::VersionsOpaque) => {
            let opaque = |object: &mut Value| {
                if let Some(version) = object.pointer_mut("/metadata/resourceVersion") {
                    *version = json!(version.as_str().map(|number| format!("{OPAQUE}{number}")));
                }
            };
            body["items"].as_array_mut().into_iter().flatten().for_each(opaque);
            opaque(&mut body);
        }
        Some(_) | None => {}
    }
    body
}

/// What this reader makes of an answer.
pub(crate) fn misread(
    planted: Option<Planted>,
    call: &Call,
    reader: &mut Reader<'_>,
    mut result: Result<Answer, Failure>,
) -> Result<Answer, Failure> {
    let Some(planted) = planted else { return result };
    match (planted, call, &mut result) {
        (Planted::RefusedIsDone, _, Err(Failure::Refused { .. })) if call.is_write() => return Ok(Answer::Written),
        (Planted::FoundingByMajority | Planted::AdoptsTheFirst, Call::GetSet, Ok(Answer::Set(Some(set))))
            if reader.record.is_none() =>
        {
            set.replicas = set.replicas / 2 + 1;
        }
        (Planted::SizeSeenOnce, Call::GetSet, Ok(Answer::Set(Some(set)))) => {
            set.replicas = *reader.kept.size.get_or_insert(set.replicas);
        }
        (Planted::IntentBeforeRecord, Call::GetRecord, Ok(Answer::Record(Some(facts)))) => {
            if let Some(written) = &reader.kept.record {
                facts.record = written.clone();
            }
        }
        (Planted::ApprovalAssumed, Call::ListClaims, Ok(Answer::Claims(claims, _))) => {
            let next = reader.record.map_or(0, |record| record.next_operation);
            for (pod, claim) in claims {
                claim.approved = Some(OperationId::new(format!("{next}-replace-{pod}")));
            }
        }
        (Planted::FirstMarkForAll, Call::ListClaims, Ok(Answer::Claims(claims, _)))
            if claims.values().any(|claim| claim.identity.is_some()) =>
        {
            for (pod, claim) in claims {
                let member = reader.record.and_then(|record| record.members.get(pod));
                claim.cluster = reader.record.map(|record| record.cluster.clone());
                claim.identity = member.map(|member| member.identity.clone());
            }
        }
        (Planted::OwnPodByName, Call::GetOwnPod, Ok(Answer::OwnPod(Some(pod)))) => pod.uid = reader.pod.clone(),
        (Planted::LeaveForgotten, Call::GetRecord, Ok(Answer::Record(Some(facts)))) => {
            let wanted = |name: &PilotName| name.ordinal().is_some_and(|ordinal| ordinal < reader.size);
            facts.record.intent.take_if(|intent| {
                matches!(&intent.kind, OperationKind::Decommission { granted: true, leaver, .. } if wanted(&leaver.name))
            });
        }
        _ => {}
    }
    result
}
