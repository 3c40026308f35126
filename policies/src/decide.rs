//! From what is known to the one thing to do now. Pure: the same world gives the same plan, whoever asks.
//!
//! Level-triggered: nothing is remembered but the record, so a new coordinator carries on where the last one ended.

use crate::join::Joining;
use crate::plan::{Act, Decision, Plan, Rule};
use crate::policy::Policy;
use crate::world::{RecordFacts, World};
use crate::{
    absence, document, drift, fence, job, join, leave, marks, pilots, racks, replace, restart, sidecar, size, stranger,
    upgrade,
};
use humantime::format_duration;
use protocol::record::{ClusterRecord, Condition, Intent, IntentKind};
use protocol::report::OperationReport;
use std::time::Duration;

/// What the policy allows a coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Fewest members.
    pub min: u32,
    /// Most members.
    pub max: u32,
    /// The pause after an operation before a member may join or leave.
    pub settle: Duration,
    /// How members are restarted.
    pub rollout: Roll,
}

/// How members are restarted to a changed template.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Roll {
    /// So many may be unavailable, the one restarted included.
    pub max_unavailable: u32,
    /// The pause after an operation before the next restart.
    pub settle: Duration,
    /// After so many that did not come back the roll stops.
    pub stop_after: u32,
}

impl From<&Policy> for Limits {
    fn from(policy: &Policy) -> Self {
        Self {
            min: policy.scale.bounds.min,
            max: policy.scale.bounds.max,
            settle: policy.scale.settle,
            rollout: Roll {
                max_unavailable: policy.rollout.max_unavailable,
                settle: policy.rollout.settle,
                stop_after: policy.rollout.stop_after,
            },
        }
    }
}

/// The type of the condition that says a size was asked for and is not carried out.
pub const SIZE_REFUSED: &str = "SizeRefused";

/// The type of the condition that reports a join or replacement that has failed repeatedly.
pub const JOIN_FAILING: &str = "JoinFailing";

/// Decides the next step of a cluster that has a record. (Founding is decided elsewhere, once.)
///
/// # Errors
/// When an object carries a higher epoch: the decider is not the coordinator any more.
pub fn decide(limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    tell(job::advance(step(limits, world, facts)?, limits, world, facts)?, world)
}

/// Whoever has nothing else to do counts for how long members are away, corrects drift, and tells people how the cluster stands, and each of its pilots.
fn tell(mut plan: Plan, world: &World) -> Decision {
    if plan.act.is_some() {
        return Ok(plan);
    }
    if let Some(facts) = &world.record
        && let Some(counted) = absence::count(&plan, world, facts)?
    {
        return Ok(counted);
    }
    if let Some(corrected) = drift::next(&plan, world)? {
        return Ok(corrected);
    }
    plan.act = match document::news(world) {
        Some((document, status)) => {
            Some(Act::Tell(document.kept, document.object.target(world.epoch)?, Box::new(status)))
        }
        None => pilots::news(world)?,
    };
    Ok(plan)
}

fn step(limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    let mut plan = Plan::default();
    let record = &facts.record;
    if record.epoch < world.epoch {
        return write(
            plan,
            world,
            facts,
            |_| {},
            Rule::StampFirst,
            "recording the new coordinator's epoch in the cluster state ConfigMap",
        );
    }
    for set in world.sets() {
        let target = set.object.target(world.epoch)?;
        if set.object.stamp < world.epoch {
            return Ok(plan.act(
                Act::StampSet(target),
                &set.object.name,
                Rule::StampFirst,
                "recording the new coordinator's epoch on the StatefulSet",
            ));
        }
    }
    if let Some(plan) = racks::follow(&mut plan, world)? {
        return Ok(plan);
    }
    if let Some(name) = racks::without_set(world, record) {
        return Ok(plan.wait(
            name,
            Rule::UnknownHolds,
            "the StatefulSet of its rack is missing or the pilots may not read it: all operations wait",
        ));
    }
    if let Some(plan) = upgrade::tell(&mut plan, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = join::failures::report(&plan, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = sidecar::upgrade(&mut plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = document::refuse(&mut plan, limits, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = size::give(&mut plan, limits, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = fence::note(&plan, world, facts)? {
        return Ok(plan);
    }
    match &record.intent {
        Some(intent) => carry_on(plan, limits, world, facts, intent),
        None => begin(plan, limits, world, facts),
    }
}

/// What may be done although no majority of the roster answers, or there is no record yet: nothing but making pods anew in
/// which nothing has ever run, giving a pilot that does not run another image, letting old data start where a person has approved that,
/// keeping owned objects as they are meant, counting for how long a member is away, and telling how things stand. That the majority
/// is lost for good is told in the record, with what a person may do.
///
/// # Errors
/// As [`decide`].
pub fn without_majority(world: &World) -> Decision {
    if let Some(plan) = racks::follow(&mut Plan::default(), world)? {
        return Ok(plan);
    }
    let plan = Plan::default();
    if let Some(plan) = sidecar::mend(&plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = restart::make_anew_what_never_ran(&plan, world)? {
        return Ok(plan);
    }
    tell(replace::tell_without_majority(&plan, world)?.unwrap_or_default(), world)
}

fn carry_on(mut plan: Plan, limits: Limits, world: &World, facts: &RecordFacts, intent: &Intent) -> Decision {
    plan.operation = Some(OperationReport {
        operation: intent.operation.clone(),
        kind: intent.kind.word().to_owned(),
        subject: intent.kind.subject().name.to_string(),
        step: String::new(),
    });
    if let Some(plan) = leave::let_the_wanted_return(&plan, limits, world, &facts.record) {
        return Ok(plan);
    }
    if let Some(plan) = restart::make_anew_what_never_ran(&plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = restart::make_anew_what_crashes(&plan, world, &facts.record, intent)? {
        return Ok(plan);
    }
    if let Some(plan) = replace::give_up_under_way(&plan, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = marks::stamp(&plan, world, &facts.record, intent)? {
        return Ok(plan);
    }
    if let Some(plan) = marks::count_again(&plan, world, facts)? {
        return Ok(plan);
    }
    let mut plan = match &intent.kind {
        IntentKind::Form { founder } => join::carry_on_forming(plan, world, facts, intent, founder),
        IntentKind::Join { joiner, move_aside } => {
            let joining = Joining { joiner, move_aside: move_aside.as_ref(), replaces: None };
            join::carry_on(plan, limits, world, facts, intent, joining)
        }
        IntentKind::Replace { joiner, identity } => {
            let joining = Joining { joiner, move_aside: None, replaces: Some(identity) };
            join::carry_on(plan, limits, world, facts, intent, joining)
        }
        IntentKind::Leave { .. } => leave::carry_on(plan, limits, world, facts, intent),
        IntentKind::Restart { member, pod } => restart::carry_on(plan, limits, world, facts, member, pod),
    }?;
    if let (Some(operation), Some(reason)) = (&mut plan.operation, plan.reasons.last()) {
        operation.step = reason.fact.chars().take(200).collect();
    }
    // What it waits for may be just that.
    if plan.act.is_none() { replace::tell_of_all(plan, world, facts) } else { Ok(plan) }
}

fn begin(plan: Plan, limits: Limits, world: &World, facts: &RecordFacts) -> Decision {
    if let Some(plan) = leave::let_the_wanted_return(&plan, limits, world, &facts.record) {
        return Ok(plan);
    }
    if let Some(plan) = restart::make_anew_what_never_ran(&plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = marks::next(&plan, world, &facts.record)? {
        return Ok(plan);
    }
    if let Some(plan) = stranger::record_as_member(&plan, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = marks::count_again(&plan, world, facts)? {
        return Ok(plan);
    }
    // Whoever waits for all members to serve would keep the one from being mended that does not.
    let plan = restart::mend(plan, limits, world, facts)?;
    if plan.act.is_some() || plan.holds_others_up {
        return Ok(plan);
    }
    let plan = replace::begin(plan, world, facts)?;
    if plan.act.is_some() || plan.holds_others_up {
        return Ok(plan);
    }
    let plan = leave::begin(plan, limits, world, facts)?;
    if plan.act.is_some() || plan.holds_others_up {
        return Ok(plan);
    }
    let plan = join::begin(plan, limits, world, facts)?;
    if plan.act.is_some() || plan.holds_others_up {
        return Ok(plan);
    }
    restart::begin(plan, limits, world, facts)
}

/// Why the next member may not join or leave yet, after the operation before; `None` where it may.
pub(crate) fn settling(settle: Duration, world: &World) -> Option<String> {
    (world.quiet_for < settle).then(|| {
        format!(
            "waiting until {} have passed since the last operation or change of coordinator",
            format_duration(settle)
        )
    })
}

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
    record.say_no_more(replace::DATA_LOST);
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
