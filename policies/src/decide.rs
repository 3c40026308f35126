//! From what is known to the one thing to do now. Pure: the same world gives the same plan, whoever asks.
//!
//! Level-triggered: nothing is remembered but the record, so a new coordinator carries on where the last one ended.

pub use crate::plan::record::{JOIN_FAILING, SIZE_REFUSED};
pub use crate::policy::{Limits, Roll};

use crate::assess::racks;
use crate::job;
use crate::operation::join::{self, Joining};
use crate::operation::{leave, replace, restart};
use crate::plan::record::write;
use crate::plan::{Act, Decision, Plan, Rule};
use crate::reconcile::{
    absence, document, drift, marks, members, pilots, pods, replicas, sets, sidecar, versions, volumes,
};
use crate::world::{RecordFacts, World};
use protocol::record::{Intent, IntentKind};
use protocol::report::OperationReport;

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
    if let Some(plan) = sets::follow(&mut plan, world)? {
        return Ok(plan);
    }
    if let Some(name) = racks::without_set(world, record) {
        return Ok(plan.wait(
            name,
            Rule::UnknownHolds,
            "the StatefulSet of its rack is missing or the pilots may not read it: all operations wait",
        ));
    }
    if let Some(plan) = versions::tell(&mut plan, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = join::failures::report(&plan, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = sidecar::upgrade(&mut plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = replicas::refuse(&mut plan, limits, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = replicas::give(&mut plan, limits, world, facts)? {
        return Ok(plan);
    }
    if let Some(plan) = volumes::note(&plan, world, facts)? {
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
    if let Some(plan) = sets::follow(&mut Plan::default(), world)? {
        return Ok(plan);
    }
    let plan = Plan::default();
    if let Some(plan) = sidecar::mend(&plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = pods::make_anew_what_never_ran(&plan, world)? {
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
    if let Some(plan) = pods::make_anew_what_never_ran(&plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = pods::make_anew_what_crashes(&plan, world, &facts.record, intent)? {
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
    if let Some(plan) = pods::make_anew_what_never_ran(&plan, world)? {
        return Ok(plan);
    }
    if let Some(plan) = marks::next(&plan, world, &facts.record)? {
        return Ok(plan);
    }
    if let Some(plan) = members::record_as_member(&plan, world, facts)? {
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
