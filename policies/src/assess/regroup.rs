//! Whether a replication group runs, and which members a regroup has to wait for.

use super::availability::hangs;
use super::loss::all_lost_names;
use super::peers::phase_word;
use crate::world::{ClaimFacts, ObservedState};
use protocol::command::CommandName;
use protocol::database::DatabasePhase;
use protocol::id::{DatabaseIdentity, OperationId, PilotName};
use protocol::record::{ClusterState, OperationKind};
use protocol::regroup::{Group, GroupReport, RegroupRecord, Standing};

/// The condition of a member whose server answers, but refuses its pilot's login or privileges.
pub const LOGIN_REFUSED: &str = "LoginRefused";

/// A member whose database answers, on its own data.
#[derive(Clone, Copy)]
pub(crate) struct Participant<'a> {
    pub(crate) name: &'a PilotName,
    pub(crate) identity: &'a DatabaseIdentity,
    pub(crate) report: &'a GroupReport,
    /// It is joining, and is not recorded yet. It admits no clients until then, so no regroup waits for it.
    pub(crate) is_new: bool,
}

impl Participant<'_> {
    /// The generation that it last joined or started, or tried to. 0 if there is none.
    pub(crate) fn last_generation(&self) -> u32 {
        self.report.last.map_or(0, |last| last.generation)
    }

    /// The earliest generation that it may be in.
    pub(crate) fn floor(&self) -> u32 {
        self.report.promised.max(self.last_generation())
    }
}

/// A member that cannot take part in a regroup now.
pub(crate) struct Missing<'a> {
    pub(crate) name: &'a PilotName,
    /// The reason, as a sentence that names it.
    pub(crate) why: String,
    /// It should report soon, without the user's help.
    pub(crate) is_expected: bool,
}

/// The members, by whether they can take part in a regroup.
pub(crate) struct Attendance<'a> {
    pub(crate) present: Vec<Participant<'a>>,
    pub(crate) missing: Vec<Missing<'a>>,
}

/// The approval to start the group without the missing members.
pub(crate) struct Waiver<'a> {
    pub(crate) operation: OperationId,
    pub(crate) claim: &'a ClaimFacts,
}

impl Waiver<'_> {
    pub(crate) fn is_approved(&self) -> bool {
        self.claim.approved.as_ref() == Some(&self.operation)
    }
}

/// All members that report their place in the group, including one that is being added.
pub(crate) fn participants<'a>(world: &'a ObservedState, record: &'a ClusterState) -> Vec<Participant<'a>> {
    let names = required(record).into_iter().chain(joiner(record));
    names.filter_map(|name| participant(world, record, name)).collect()
}

/// The newest group with a majority. One that some member may not join does not count, or that member would stay out.
pub(crate) fn running_group(world: &ObservedState, record: &ClusterState) -> Option<Group> {
    let participants = participants(world, record);
    let floor = participants.iter().map(Participant::floor).max()?;
    participants.iter().filter_map(|member| member.report.active()).filter(|group| group.generation >= floor).max()
}

/// Why no member can be added: the database needs a group for that, and has none.
pub(crate) fn why_no_join(world: &ObservedState, record: &ClusterState) -> Option<String> {
    if !world.traits.regroups || running_group(world, record).is_some() {
        return None;
    }
    Some(match standalone(world, record) {
        Some(name) => format!("{name} serves alone, because its data does not allow a group: see `pilot status`"),
        None => "no replication group is running".to_owned(),
    })
}

/// The member that serves without a group.
pub(crate) fn standalone<'a>(world: &'a ObservedState, record: &'a ClusterState) -> Option<&'a PilotName> {
    let found = participants(world, record).into_iter().find(|member| member.report.standing == Standing::Standalone);
    found.map(|member| member.name)
}

/// Which members are present and which are missing, while no group runs.
pub(crate) fn attendance<'a>(world: &'a ObservedState, record: &'a ClusterState) -> Attendance<'a> {
    let state = &record.regroup;
    let mut present = Vec::new();
    let mut missing = Vec::new();
    for name in required(record).into_iter().filter(|name| !has_left(world, record, name)) {
        let Some(member) = participant(world, record, name) else {
            missing.push(without_report(world, record, name));
            continue;
        };
        match obstacle(world, state, member) {
            Some(obstacle) => missing.push(obstacle),
            None => present.push(member),
        }
    }
    if !present.is_empty() {
        let new = joiner(record).and_then(|name| participant(world, record, name));
        present.extend(new.filter(|member| obstacle(world, state, *member).is_none()));
    }
    Attendance { present, missing }
}

impl<'a> Attendance<'a> {
    /// The missing members whose servers refuse their pilots. They have their data, and may still be serving as a group.
    pub(crate) fn locked_out(&self, world: &ObservedState) -> Vec<&'a str> {
        let is_refused = |name| world.admin(name).is_some_and(|report| report.conditions.contains_key(LOGIN_REFUSED));
        self.missing.iter().filter(|member| is_refused(member.name)).map(|member| member.name.as_str()).collect()
    }

    /// What the user can approve, if some members are missing and some are not.
    pub(crate) fn waiver(&self, world: &'a ObservedState, record: &ClusterState) -> Option<Waiver<'a>> {
        if self.missing.is_empty() || !self.locked_out(world).is_empty() {
            return None;
        }
        let mut claims = self.present.iter().filter_map(|member| world.claims.get(member.name));
        let claim = claims.find(|claim| !claim.terminating)?;
        Some(Waiver { operation: record.name_operation("regroup-without", self.missing_names("+")), claim })
    }

    pub(crate) fn missing_names(&self, between: &str) -> String {
        self.missing.iter().map(|member| member.name.as_str()).collect::<Vec<_>>().join(between)
    }
}

/// Whether the user has approved to start the group without the members that are missing now.
pub(crate) fn is_approved(world: &ObservedState, record: &ClusterState) -> bool {
    if !world.traits.regroups || running_group(world, record).is_some() {
        return false;
    }
    attendance(world, record).waiver(world, record).is_some_and(|waiver| waiver.is_approved())
}

/// The recorded members, and the first member of a formation.
fn required(record: &ClusterState) -> Vec<&PilotName> {
    let mut names: Vec<&PilotName> = record.members.keys().collect();
    if let Some(OperationKind::Initialize { founder, .. }) = record.intent.as_ref().map(|intent| &intent.kind) {
        names.push(&founder.name);
    }
    names
}

fn joiner(record: &ClusterState) -> Option<&PilotName> {
    match &record.intent.as_ref()?.kind {
        OperationKind::Join { joiner, .. } | OperationKind::Replace { joiner, .. } => Some(&joiner.name),
        OperationKind::Initialize { .. } | OperationKind::Decommission { .. } | OperationKind::Restart { .. } => None,
    }
}

fn participant<'a>(world: &'a ObservedState, record: &ClusterState, name: &'a PilotName) -> Option<Participant<'a>> {
    let live = world.live_report(name)?;
    let identity = live.database.identity.as_ref()?;
    let is_itself = match record.members.get(name) {
        Some(member) => member.identity == *identity,
        None => {
            let claim = &record.intent.as_ref()?.kind.subject().claim;
            live.about.claim.as_ref() == Some(claim) && !record.retired.contains_key(identity)
        }
    };
    if !is_itself {
        return None;
    }
    let report = world.admin(name)?.group.as_ref()?;
    Some(Participant { name, identity, report, is_new: joiner(record) == Some(name) })
}

/// A decommissioned member left a group that had all of its transactions. It is only retired once a group runs again.
fn has_left(world: &ObservedState, record: &ClusterState, name: &PilotName) -> bool {
    let Some(intent) = &record.intent else { return false };
    let Some(report) = world.live_report(name) else { return false };
    let database = &report.database;
    let is_granted =
        matches!(&intent.kind, OperationKind::Decommission { leaver, granted: true, .. } if leaver.name == *name);
    let is_done = database.leave.as_ref().is_some_and(|(operation, done)| *done && *operation == intent.operation);
    let was_stopped = report.mesh.obeyed == Some((intent.operation.clone(), CommandName::EndAfterLeave));
    is_granted && (is_done || was_stopped || database.phase == DatabasePhase::Left)
}

/// Why a member that answers cannot take part.
fn obstacle<'a>(world: &ObservedState, state: &RegroupRecord, member: Participant<'a>) -> Option<Missing<'a>> {
    let Participant { name, report, .. } = member;
    if state.open.is_some() {
        let failure = report.failure.as_ref()?;
        // A step that never ends keeps the member from making its promise.
        let is_stuck = hangs(world, name) && world.admin(name).is_some_and(|report| report.busy);
        let is_current = report.promised == state.generation || is_stuck;
        // Once it has tried to start the group, the failure is that of the start.
        if !is_current || member.last_generation() >= state.generation {
            return None;
        }
        return Some(Missing { name, why: format!("{name} cannot be prepared: {failure}"), is_expected: false });
    }
    // The group may only have lost contact for a moment, or be starting.
    if report.standing == Standing::Changing && !hangs(world, name) {
        return Some(Missing { name, why: format!("{name} is joining or leaving a group"), is_expected: true });
    }
    None
}

fn without_report<'a>(world: &ObservedState, record: &ClusterState, name: &'a PilotName) -> Missing<'a> {
    let Some(report) = world.live_report(name) else {
        return Missing { name, why: format!("the pilot of {name} is unreachable"), is_expected: false };
    };
    if all_lost_names(world, record).contains(name) {
        return Missing { name, why: format!("{name} has lost its data"), is_expected: false };
    }
    let phase = report.database.phase;
    let is_starting = matches!(phase, DatabasePhase::Starting | DatabasePhase::Restarting | DatabasePhase::Serving);
    Missing { name, why: format!("{name} is {}", phase_word(phase)), is_expected: is_starting && !hangs(world, name) }
}
