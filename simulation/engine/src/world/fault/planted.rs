//! Bugs that are put in on purpose, so that it is seen that the simulator finds such. Each is what an adapter or a
//! library might really do wrong; a switch at run time puts it in, in one build.

mod answers;
mod runs;

pub(crate) use answers::{Kept, Reader, again, bodies_misread, misread};

use crate::world::agents::Agent;
use policies::world::ResourceVersion;
use protocol::database::{DatabasePhase, DatabaseState, RingMember, RingStatus};
use protocol::id::{PilotId, PilotName, Uid, Voter};
use protocol::message::Message;
use protocol::promise::Refusal;
use protocol::record::{ClusterState, OperationKind};
use protocol::view::{Liveness, View};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use steps::effect::StartAs;
use steps::kubernetes::call::{Answer, Call, Failure};
use steps::kubernetes::translate::{EPOCH, HttpCall};
use steps::launch::memory::Memory;

/// Which.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Planted {
    /// A Lease is judged expired by its `renewTime` and the reader's wall clock, as published libraries do.
    WallClock,
    /// The Lease is renewed by a merge patch without resourceVersion, as a published library does.
    BlindRenewal,
    /// A pilot promises by what it remembers, whatever Lease and record say.
    NoFloor,
    /// A promise is said when its writing has begun, not when it is on disk.
    PromiseBeforeDisk,
    /// The record is written by a merge patch without uid and resourceVersion.
    BlindRecord,
    /// A pod is evicted by its name only.
    BlindEviction,
    /// Another's Lease is taken to last a second, whatever it says.
    ShortLease,
    /// What one pilot holds silent counts as if all others did.
    SilentByOne,
    /// A read that failed is taken for one that found nothing.
    ErrorIsAbsence,
    /// A database whose pod ends beyond the size leaves by itself, without a grant.
    LeaveUnasked,
    /// Data of a member that has left is taken for no data.
    RetiredIsEmpty,
    /// What a cache that stands still shows is given the version of now.
    StaleAsFresh,
    /// A driver leaves out of the ring who hands its part over: to its reader that one is gone.
    LeavingIsGone,
    /// A driver says that one copy of the data is kept, whatever the keyspaces say.
    CopiesUnread,
    /// Who has never been a full member names itself as a seed.
    SeedsItself,
    /// The stamp on the set is never read.
    StampUnread,
    /// A cluster is founded when a majority of the declared members is there and empty.
    FoundingByMajority,
    /// Of the set's size the first that a process sees is kept: what was changed since is never seen.
    SizeSeenOnce,
    /// A member whose report came is taken to serve.
    AwayUnseen,
    /// Each reading of another's Lease is taken for a new renewal of it.
    LeaseAlwaysNew,
    /// Who takes a Lease over before it has run out does not wait for its end before it changes membership.
    StepInsideOldLease,
    /// The record is written by its resourceVersion only: of a record made anew it may be the same.
    UidLeftOut,
    /// What a process wrote is read from its own cache before it has arrived.
    IntentBeforeRecord,
    /// Something is done in the order in which a process's memory happens to lie.
    HashOrder,
    /// The launcher's permission to start holds in whatever pod it finds itself.
    PermissionForAnyPod,
    /// A field of a message is lost on the wire.
    FieldLost,
    /// A pilot whom the API refuses stops its database.
    StopsWithoutApi,
    /// A pod is taken to carry the epoch of the Lease, whatever it carries.
    StampAssumed,
    /// Old data is said to have been moved aside, and lies where it lay.
    NotMovedAside,
    /// A client sends a write again by itself when no answer came, as many do by default.
    ClientRetries,
    /// A write that the API refused is said to have been done.
    RefusedIsDone,
    /// A driver says that its member serves, and all in its ring, as soon as they answer: who joins still does that.
    JoiningIsServing,
    /// The same where nothing else goes wrong: somebody leaves while the one before still streams.
    JoinedTooSoon,
    /// A driver takes an open port for a database that answers, its own as well as its peers'.
    PortIsEnough,
    /// The last Event is posted again and again, as a broadcaster might that does not know its own.
    EventsAgain,
    /// Who removes a member of etcd does not ask whether those that stay are a quorum.
    RemovesUnasked,
    /// A member of etcd is added as a voter, not as a learner.
    AddsVoters,
    /// A driver of etcd takes whatever member has its address for its own, also where that one's directory is lost.
    AdoptsStarted,
    /// A joiner of etcd that reaches nobody is started with a new cluster's state.
    BeginsNewAgain,
    /// What etcd says to have written is not on its disk yet (`--unsafe-no-fsync`).
    NoSync,
    /// A member of etcd that finds no quorum is started with `--force-new-cluster`.
    ForcesNew,
    /// A driver of Elasticsearch says that any node can be spared, whatever has no other copy.
    CopiesUncounted,
    /// A driver of Elasticsearch counts the copies of what its own node holds, and does not ask whether all data is served.
    HealthUnread,
    /// A node of Elasticsearch leaves without having been excluded from the vote.
    LeavesWithVote,
    /// Exclusions from the vote are cleared while the node is there (`wait_for_removal=false`).
    ClearsAtOnce,
    /// Nobody clears the exclusions of a node that has left.
    ExclusionsForgotten,
    /// Every node is started with `cluster.initial_master_nodes`, also one that joins.
    NamesMastersAgain,
    /// That shards have been told to move away is taken for their having moved.
    DrainUncounted,
    /// Who makes a node leave turns the watermarks of the disks off, so that its shards move.
    ThresholdOff,
    /// A shard that is not served for a while is taken for lost and allocated empty.
    AllocatesEmpty,
    /// Whatever may be approved is taken to be approved.
    ApprovalAssumed,
    /// A driver says that a volume is empty without having looked, as one does whose mount comes late.
    EmptyUnlooked,
    /// A pilot says that its member is repaired, and nothing was done.
    ApprovedUnrepaired,
    /// A driver says that there is data on a volume without having looked, where pilots are to take it over.
    DataUnlooked,
    /// Of the databases that are adopted, those that answer first are taken for all there are.
    AdoptsTheFirst,
    /// A driver does not look at which version has written the data.
    DataVersionUnread,
    /// A driver does not say for how long tombstones are kept.
    TombstonesUntold,
    /// What is told in the document is never written there.
    StatusUnsent,
    /// A member that returns names all seeds but itself: where all others are down it finds nobody.
    SeedsOthersOnly,
    /// Nothing keeps a second pod from a volume on which somebody runs still.
    VolumeUnlocked,
    /// A pod is taken for the set's by its name.
    OwnerUnread,
    /// Versions of objects reach the pilot as words that nobody can compare.
    VersionsOpaque,
    /// A promise is counted by the name of who gives it, whatever volume he has now.
    CountedByName,
    /// A driver says that there are five copies of everything.
    CopiesOverstated,
    /// Whatever pod the API shows under its name a pilot takes for its own.
    OwnPodByName,
    /// Of the claims that are to be marked only the first is looked at to see whether that is done.
    FirstMarkForAll,
    /// An order is noted as given before it has been carried out, and never given again.
    OrderedOnce,
    /// Pods are taken to be of the present template as soon as there is one.
    RollTakenForDone,
    /// That a database has left is told when it is seen to, and at no later look.
    LeftToldOnce,
    /// Who is to leave is the first of a list.
    LeaverFromList,
    /// A leave that goes on is forgotten when the size is raised again.
    LeaveForgotten,
    /// The driver does not ask for cleanup.
    CleanupOff,
}

impl Planted {
    /// All of them.
    pub const ALL: [Self; 72] = [
        Self::WallClock,
        Self::BlindRenewal,
        Self::NoFloor,
        Self::PromiseBeforeDisk,
        Self::BlindRecord,
        Self::BlindEviction,
        Self::ShortLease,
        Self::SilentByOne,
        Self::ErrorIsAbsence,
        Self::LeaveUnasked,
        Self::RetiredIsEmpty,
        Self::StaleAsFresh,
        Self::LeavingIsGone,
        Self::CopiesUnread,
        Self::SeedsItself,
        Self::StampUnread,
        Self::FoundingByMajority,
        Self::SizeSeenOnce,
        Self::AwayUnseen,
        Self::LeaseAlwaysNew,
        Self::StepInsideOldLease,
        Self::UidLeftOut,
        Self::IntentBeforeRecord,
        Self::HashOrder,
        Self::PermissionForAnyPod,
        Self::FieldLost,
        Self::StopsWithoutApi,
        Self::StampAssumed,
        Self::NotMovedAside,
        Self::ClientRetries,
        Self::RefusedIsDone,
        Self::JoiningIsServing,
        Self::JoinedTooSoon,
        Self::PortIsEnough,
        Self::EventsAgain,
        Self::RemovesUnasked,
        Self::AddsVoters,
        Self::AdoptsStarted,
        Self::BeginsNewAgain,
        Self::NoSync,
        Self::ForcesNew,
        Self::CopiesUncounted,
        Self::HealthUnread,
        Self::LeavesWithVote,
        Self::ClearsAtOnce,
        Self::ExclusionsForgotten,
        Self::NamesMastersAgain,
        Self::DrainUncounted,
        Self::ThresholdOff,
        Self::AllocatesEmpty,
        Self::ApprovalAssumed,
        Self::EmptyUnlooked,
        Self::ApprovedUnrepaired,
        Self::DataUnlooked,
        Self::AdoptsTheFirst,
        Self::DataVersionUnread,
        Self::TombstonesUntold,
        Self::StatusUnsent,
        Self::SeedsOthersOnly,
        Self::VolumeUnlocked,
        Self::OwnerUnread,
        Self::VersionsOpaque,
        Self::CountedByName,
        Self::CopiesOverstated,
        Self::OwnPodByName,
        Self::FirstMarkForAll,
        Self::OrderedOnce,
        Self::RollTakenForDone,
        Self::LeftToldOnce,
        Self::LeaverFromList,
        Self::LeaveForgotten,
        Self::CleanupOff,
    ];

    /// Its writes lack uid and resourceVersion by construction.
    pub(crate) fn writes_blindly(self) -> bool {
        matches!(self, Self::BlindRenewal | Self::BlindRecord | Self::BlindEviction)
    }
}

/// What makes a word of a version.
const OPAQUE: &str = "v";

/// As what a database is started; who returns names itself among the seeds.
pub(crate) fn role(planted: Option<Planted>, role: StartAs) -> StartAs {
    match role {
        StartAs::Joiner if planted == Some(Planted::SeedsItself) => StartAs::Returner,
        StartAs::Founder | StartAs::Joiner | StartAs::Returner | StartAs::Adoptee => role,
    }
}

/// A launcher's memory as it takes it in this pod.
pub(crate) fn permission(planted: Option<Planted>, pod: &Uid, mut memory: Memory) -> Memory {
    if planted == Some(Planted::PermissionForAnyPod)
        && let Some(permission) = &mut memory.permission
    {
        permission.pod = pod.clone();
    }
    memory
}

/// What a driver makes of a database.
pub(crate) fn misread_database(planted: Option<Planted>, mut state: DatabaseState) -> DatabaseState {
    if planted == Some(Planted::LeavingIsGone)
        && let Some(ring) = &state.ring
    {
        state.ring = Some(ring.iter().filter(|line| line.status != RingStatus::Leaving).cloned().collect());
    }
    if matches!(planted, Some(Planted::JoiningIsServing | Planted::JoinedTooSoon)) {
        if state.phase == DatabasePhase::Joining {
            state.phase = DatabasePhase::Serving;
        }
        let normal = |mut line: RingMember| {
            if line.status == RingStatus::Joining {
                line.status = RingStatus::Normal;
            }
            line
        };
        state.ring = state.ring.map(|ring| ring.iter().cloned().map(normal).collect());
    }
    if planted == Some(Planted::AdoptsTheFirst)
        && let Some(ring) = &state.ring
    {
        state.ring = Some(ring.iter().take(ring.len() / 2 + 1).cloned().collect());
    }
    match planted {
        Some(Planted::CopiesUnread) => state.replication = state.replication.map(|_| 1),
        Some(Planted::CopiesOverstated) => state.replication = state.replication.map(|_| 5),
        Some(_) | None => {}
    }
    state
}

/// What was read long ago, with the versions of now.
pub(crate) fn as_if_fresh(mut stale: Value, fresh: &Value) -> Value {
    let version = |object: &Value| object["metadata"]["resourceVersion"].clone();
    if let Some(items) = stale["items"].as_array_mut() {
        let fresh = fresh["items"].as_array().map_or(&[][..], Vec::as_slice);
        for item in items {
            if let Some(now) = fresh.iter().find(|now| now["metadata"]["name"] == item["metadata"]["name"]) {
                item["metadata"]["resourceVersion"] = version(now);
            }
        }
    } else if stale["metadata"].is_object() && fresh["metadata"]["resourceVersion"].is_string() {
        stale["metadata"]["resourceVersion"] = version(fresh);
    }
    stale
}

/// A set whose stamp nobody reads.
pub(crate) fn stamp_unread(planted: Option<Planted>, call: &Call, mut body: Value) -> Value {
    if planted == Some(Planted::StampUnread)
        && *call == Call::GetSet
        && let Some(annotations) = body["metadata"]["annotations"].as_object_mut()
    {
        annotations.remove(EPOCH);
    }
    body
}

/// What arrives of a message.
pub(crate) fn on_the_wire(planted: Option<Planted>, message: &Message) -> Cow<'_, Message> {
    match (planted, message) {
        (Some(Planted::FieldLost), Message::Promised { epoch, round, .. }) => {
            Cow::Owned(Message::Promised { epoch: *epoch, round: *round, claim: None })
        }
        _ => Cow::Borrowed(message),
    }
}

/// A message as its receiver counts it.
pub(crate) fn counted(
    planted: Option<Planted>,
    from: &PilotId,
    record: Option<&ClusterState>,
    message: Message,
) -> Message {
    match (planted, message) {
        (Some(Planted::CountedByName), Message::Promised { epoch, round, claim }) => {
            let voter = record.and_then(|record| record.roster.iter().find(|voter| voter.name == from.name));
            Message::Promised { epoch, round, claim: voter.map(|voter| voter.claim.clone()).or(claim) }
        }
        (_, message) => message,
    }
}

/// A write as it is decided with one of these bugs.
pub(crate) fn decided(planted: Option<Planted>, call: &mut Call) {
    if planted == Some(Planted::LeaverFromList)
        && let Call::ReplaceRecord(_, record) = call
        && let Some((name, member)) = record.members.iter().next().map(|(name, member)| (name.clone(), member.clone()))
        && let Some(OperationKind::Decommission { leaver, identity, .. }) =
            record.intent.as_mut().map(|intent| &mut intent.kind)
    {
        *leaver = Voter { name, claim: member.claim };
        *identity = member.identity;
    }
}

/// Something that depends on where this process's memory lies, or on what it has done before: not on the seed.
pub(crate) fn happens_to_be(planted: Option<Planted>) -> u64 {
    static BEFORE: AtomicU64 = AtomicU64::new(0);
    match planted {
        Some(Planted::HashOrder) => BEFORE.fetch_add(1, Ordering::Relaxed) % 3,
        Some(_) | None => 0,
    }
}

/// Pods that all carry this epoch.
pub(crate) fn stamp_assumed(planted: Option<Planted>, call: &Call, epoch: u64, mut body: Value) -> Value {
    if planted == Some(Planted::StampAssumed)
        && *call == Call::ListPods
        && let Some(items) = body["items"].as_array_mut()
    {
        for annotations in items.iter_mut().filter_map(|item| item["metadata"].as_object_mut()) {
            annotations.entry("annotations").or_insert_with(|| json!({}))[EPOCH] = json!(epoch.to_string());
        }
    }
    body
}

/// What it does not remember to have promised to a higher epoch, it promises.
pub(crate) fn no_floor(planted: Option<Planted>, agent: &Agent, message: Message) -> Message {
    match (planted, &message, &agent.asked) {
        (
            Some(Planted::NoFloor),
            Message::Refused { round, why: Refusal::FloorUnknown | Refusal::BelowFloor { .. } },
            Some(asked),
        ) => Message::Promised { epoch: asked.epoch, round: *round, claim: Some(agent.claim.clone()) },
        _ => message,
    }
}

/// Requests without the preconditions that fence them.
pub(crate) fn blind(planted: Option<Planted>, call: &Call, http: HttpCall) -> HttpCall {
    let Some(mut body) = http.body.clone() else { return http };
    let renewal = matches!(call, Call::ReplaceLease { content, .. } if content.holder.is_some());
    match (planted, call) {
        (Some(Planted::BlindRenewal), Call::ReplaceLease { .. }) if renewal => {}
        (Some(Planted::BlindRecord), Call::ReplaceRecord(..)) => {}
        (Some(Planted::UidLeftOut), Call::ReplaceRecord(..)) => {
            if let Some(meta) = body["metadata"].as_object_mut() {
                meta.remove("uid");
            }
            return HttpCall { body: Some(body), ..http };
        }
        (Some(Planted::BlindEviction), Call::EvictPod(_)) => {
            if let Some(options) = body["deleteOptions"].as_object_mut() {
                options.remove("preconditions");
            }
            return HttpCall { body: Some(body), ..http };
        }
        (Some(Planted::VersionsOpaque), _) => {
            for at in ["/metadata/resourceVersion", "/deleteOptions/preconditions/resourceVersion"] {
                if let Some(version) = body.pointer_mut(at) {
                    *version = json!(version.as_str().map(|text| text.trim_start_matches(OPAQUE)));
                }
            }
            return HttpCall { body: Some(body), ..http };
        }
        (Some(Planted::StatusUnsent), Call::TellDocument(..)) => {
            if let Some(told) = body["status"].as_object_mut() {
                told.retain(|key, _| key == "observedGeneration");
            }
            return HttpCall { body: Some(body), ..http };
        }
        _ => return http,
    }
    for key in ["uid", "resourceVersion"] {
        if let Some(meta) = body["metadata"].as_object_mut() {
            meta.remove(key);
        }
    }
    HttpCall { method: "PATCH", content_type: "application/merge-patch+json", body: Some(body), ..http }
}

/// A Lease of another pilot as a reader with one of these bugs takes it; whether most hold its holder silent.
pub(crate) fn lease_misread(
    planted: Option<Planted>,
    call: &Call,
    reader: &str,
    wall: u64,
    silent: bool,
    mut body: Value,
) -> Value {
    if *call != Call::GetLease || !body["spec"].is_object() || body["spec"]["holderIdentity"] == reader {
        return body;
    }
    let spec = &body["spec"];
    let renewed = spec["renewTime"].as_str().and_then(crate::kubernetes::ModelTime::parse).map_or(0, |t| t.0);
    let length = spec["leaseDurationSeconds"].as_u64().unwrap_or(0) * 1000;
    if planted == Some(Planted::WallClock) && renewed + length < wall {
        // To this reader it is as free as one given back.
        body["spec"]["holderIdentity"] = json!("");
        body["spec"]["leaseDurationSeconds"] = json!(1);
    }
    if planted == Some(Planted::ShortLease) || (planted == Some(Planted::StepInsideOldLease) && silent) {
        body["spec"]["leaseDurationSeconds"] = json!(1);
    }
    if planted == Some(Planted::LeaseAlwaysNew) {
        body["metadata"]["resourceVersion"] = json!(format!("{wall}"));
    }
    body
}

/// What this pilot makes of what it knows of the others.
pub(crate) fn view_misread(planted: Option<Planted>, own: &PilotName, mut view: View) -> View {
    match planted {
        Some(Planted::SilentByOne) => all_name_whom_one_misses(own, view),
        Some(Planted::AwayUnseen) => {
            for report in view.peers.values_mut().filter_map(|peer| peer.report.as_mut()) {
                if !matches!(report.database.phase, DatabasePhase::Serving | DatabasePhase::Leaving) {
                    Arc::make_mut(report).database.phase = DatabasePhase::Serving;
                }
            }
            view
        }
        Some(_) | None => view,
    }
}

/// Whom this pilot does not hear, every other report seems to name as silent.
fn all_name_whom_one_misses(own: &PilotName, mut view: View) -> View {
    let silent: Vec<PilotId> = view
        .peers
        .iter()
        .filter(|(name, peer)| *name != own && peer.liveness == Liveness::Silent)
        .map(|(name, peer)| PilotId { name: name.clone(), generation: peer.generation })
        .collect();
    for peer in view.peers.values_mut() {
        if let Some(report) = &mut peer.report {
            Arc::make_mut(report).mesh.silent.clone_from(&silent);
        }
    }
    view
}

/// A server's bad moment as an answer.
pub(crate) fn error_is_absence(planted: Option<Planted>, call: &Call, failure: Failure) -> Result<Answer, Failure> {
    match (planted, call) {
        (Some(Planted::ErrorIsAbsence), Call::GetLease) => Ok(Answer::Lease(None)),
        (Some(Planted::ErrorIsAbsence), Call::GetRecord) => Ok(Answer::Record(None)),
        (Some(Planted::ErrorIsAbsence), Call::GetSet) => Ok(Answer::Set(None)),
        (Some(Planted::ErrorIsAbsence), Call::ListPods) => {
            Ok(Answer::Pods(BTreeMap::new(), ResourceVersion(String::new())))
        }
        (Some(Planted::ErrorIsAbsence), Call::ListClaims) => {
            Ok(Answer::Claims(BTreeMap::new(), ResourceVersion(String::new())))
        }
        _ => Err(failure),
    }
}
