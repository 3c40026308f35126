//! Updates of the cluster state.

use super::{Action, Decision, Plan, Rule};
use crate::world::{Context, ObservedState};
use protocol::database::VolumeState;
use protocol::id::{DatabaseIdentity, PilotName, Voter};
use protocol::job::JobKind;
use protocol::record::{ClusterState, Condition, MemberRecord, Operation, OperationKind};
use protocol::recovery::JoinTrouble;

/// The type of the condition that says a size was asked for and is not carried out.
pub const SIZE_REFUSED: &str = "SizeRefused";

/// The type of the condition that reports a join or replacement that has failed repeatedly.
pub const JOIN_FAILING: &str = "JoinFailing";

/// The type of the condition that says that a member's data is lost, and how its replacement is approved.
pub const DATA_LOST: &str = "DataLost";

impl<L> Context<'_, L> {
    /// Plans a write of the cluster state with `change` applied.
    pub(crate) fn write(
        &self,
        plan: Plan,
        change: impl FnOnce(&mut ClusterState),
        rule: Rule,
        fact: impl Into<String>,
    ) -> Decision {
        let target = self.object.target(self.world.epoch)?;
        let mut record = self.record.clone();
        record.epoch = self.world.epoch;
        change(&mut record);
        let members = &record.members;
        record.abandoned.retain(|name, _| !members.contains_key(name));
        forget_the_first_retired(&mut record);
        let subject = &self.world.set.object.name;
        Ok(plan.act(Action::WriteRecord(target, Box::new(record)), subject, rule, fact))
    }

    /// Plans a write that opens an operation.
    pub(crate) fn open_operation(&self, plan: Plan, kind: OperationKind, rule: Rule, fact: String) -> Decision {
        self.write(plan, |record| open(record, self.world, kind), rule, fact)
    }

    /// Plans a write that closes the open operation and changes nothing else.
    pub(crate) fn close_operation(&self, plan: Plan, rule: Rule, fact: String) -> Decision {
        self.write(plan, |record| record.intent = None, rule, fact)
    }
}

/// Of so many that have left the identities are remembered: the record has to fit into one object for as long as a cluster lives. Data of whom
/// it has forgotten is nobody's, and never started either.
const RETIRED: usize = 1_000;

fn forget_the_first_retired(record: &mut ClusterState) {
    while record.retired.len() > RETIRED {
        let first = record.retired.iter().min_by_key(|(_, gone)| ClusterState::operation_number(&gone.operation));
        let Some(first) = first.map(|(identity, _)| identity.clone()) else { return };
        record.retired.remove(&first);
    }
}

/// Opens an intent under the next operation's name.
pub(crate) fn open(record: &mut ClusterState, world: &ObservedState, kind: OperationKind) {
    let operation = record.name_operation(kind.word(), &kind.subject().name);
    record.next_operation += 1;
    // A document goes on asking for what a roll has refused: until that is over.
    if world.document.is_none() || !matches!(kind, OperationKind::Restart { .. }) {
        record.say_no_more(SIZE_REFUSED);
    }
    if let Some(earlier) = starts_before_join(record, world, &kind) {
        let operation = Some(operation.clone());
        record.jobs.recovery.join =
            Some(JoinTrouble { operation, earlier_starts: Some(earlier), ..JoinTrouble::default() });
    }
    record.intent = Some(Operation { operation, begun: world.epoch, kind });
    record.say_no_more(DATA_LOST);
}

/// The starts that a joiner's PVC has counted for data that the join does not use. They are no sign of an interruption.
fn starts_before_join(record: &ClusterState, world: &ObservedState, kind: &OperationKind) -> Option<(Voter, u64)> {
    let (OperationKind::Join { joiner, .. } | OperationKind::Replace { joiner, .. }) = kind else { return None };
    let report = world.live_report(&joiner.name).filter(|report| report.jobs.supports(JobKind::FullRepair))?;
    let starts_empty = match report.database.volume.as_ref()? {
        VolumeState::Empty => true,
        VolumeState::Holds(identity) => record.retired.contains_key(identity) || kind.replaces() == Some(identity),
        VolumeState::HoldsUnknown | VolumeState::Unreadable | VolumeState::Begun(_) => false,
    };
    let moves_aside = matches!(kind, OperationKind::Join { move_aside: Some(_), .. });
    let starts = report.database.starts;
    ((starts_empty || moves_aside) && starts > 0).then(|| (joiner.clone(), starts))
}

/// Whether the record says already that this size was refused for this reason.
pub(crate) fn refusal_is_recorded(record: &ClusterState, message: &str) -> bool {
    record.condition(SIZE_REFUSED).is_some_and(|c| c.status && c.message == message)
}

/// Records that a size was refused.
pub(crate) fn record_refusal(record: &mut ClusterState, rule: Rule, message: &str) {
    record.say(Condition {
        kind: SIZE_REFUSED.to_owned(),
        status: true,
        reason: rule.word().to_owned(),
        message: message.to_owned(),
        approval: None,
    });
}

/// The roster with this voter, in order of name.
pub(crate) fn with_voter(record: &mut ClusterState, voter: &Voter) {
    if record.roster.contains(voter) {
        return;
    }
    record.roster.retain(|v| v.name != voter.name);
    record.roster.push(voter.clone());
    record.roster.sort();
    record.roster_revision += 1;
}

/// The roster without anyone of this name.
pub(crate) fn without_voter(record: &mut ClusterState, name: &PilotName) {
    let before = record.roster.len();
    record.roster.retain(|v| &v.name != name);
    if record.roster.len() != before {
        record.roster_revision += 1;
    }
}

/// Closes the open operation and records its subject as a member, without a vote.
pub(crate) fn close_with_member(record: &mut ClusterState, subject: &Voter, identity: &DatabaseIdentity) {
    let member = MemberRecord { claim: subject.claim.clone(), identity: identity.clone() };
    record.members.insert(subject.name.clone(), member);
    record.intent = None;
}
