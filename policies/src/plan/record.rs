//! Updates of the cluster state.

use super::{Act, Decision, Plan, Rule};
use crate::world::{RecordFacts, World};
use protocol::id::{PilotName, Voter};
use protocol::record::{ClusterRecord, Condition, Intent, IntentKind};

/// The type of the condition that says a size was asked for and is not carried out.
pub const SIZE_REFUSED: &str = "SizeRefused";

/// The type of the condition that reports a join or replacement that has failed repeatedly.
pub const JOIN_FAILING: &str = "JoinFailing";

/// The type of the condition that says that a member's data is lost, and how its replacement is approved.
pub const DATA_LOST: &str = "DataLost";

/// A plan that writes the record after `change`.
pub(crate) fn write(
    plan: Plan,
    world: &World,
    facts: &RecordFacts,
    change: impl FnOnce(&mut ClusterRecord),
    rule: Rule,
    fact: impl Into<String>,
) -> Decision {
    let target = facts.object.target(world.epoch)?;
    let mut record = facts.record.clone();
    record.epoch = world.epoch;
    change(&mut record);
    let members = &record.members;
    record.abandoned.retain(|name, _| !members.contains_key(name));
    forget_the_first_retired(&mut record);
    let subject = &world.set.object.name;
    Ok(plan.act(Act::WriteRecord(target, Box::new(record)), subject, rule, fact))
}

/// Of so many that have left the identities are remembered: the record has to fit into one object for as long as a cluster lives. Data of whom
/// it has forgotten is nobody's, and never started either.
const RETIRED: usize = 1_000;

fn forget_the_first_retired(record: &mut ClusterRecord) {
    while record.retired.len() > RETIRED {
        let first = record.retired.iter().min_by_key(|(_, gone)| ClusterRecord::operation_number(&gone.operation));
        let Some(first) = first.map(|(identity, _)| identity.clone()) else { return };
        record.retired.remove(&first);
    }
}

/// Opens an intent under the next operation's name.
pub(crate) fn open(record: &mut ClusterRecord, world: &World, kind: IntentKind) {
    let operation = record.name_operation(kind.word(), &kind.subject().name);
    record.next_operation += 1;
    // A document goes on asking for what a roll has refused: until that is over.
    if world.document.is_none() || !matches!(kind, IntentKind::Restart { .. }) {
        record.say_no_more(SIZE_REFUSED);
    }
    record.intent = Some(Intent { operation, begun: world.epoch, kind });
    record.say_no_more(DATA_LOST);
}

/// Whether the record says already that this size was refused for this reason.
pub(crate) fn refusal_is_recorded(record: &ClusterRecord, message: &str) -> bool {
    record.condition(SIZE_REFUSED).is_some_and(|c| c.status && c.message == message)
}

/// Records that a size was refused.
pub(crate) fn record_refusal(record: &mut ClusterRecord, rule: Rule, message: &str) {
    record.say(Condition {
        kind: SIZE_REFUSED.to_owned(),
        status: true,
        reason: rule.word().to_owned(),
        message: message.to_owned(),
        approval: None,
    });
}

/// The roster with this voter, in order of name.
pub(crate) fn with_voter(record: &mut ClusterRecord, voter: &Voter) {
    if record.roster.contains(voter) {
        return;
    }
    record.roster.retain(|v| v.name != voter.name);
    record.roster.push(voter.clone());
    record.roster.sort();
    record.roster_revision += 1;
}

/// The roster without anyone of this name.
pub(crate) fn without_voter(record: &mut ClusterRecord, name: &PilotName) {
    let before = record.roster.len();
    record.roster.retain(|v| &v.name != name);
    if record.roster.len() != before {
        record.roster_revision += 1;
    }
}
