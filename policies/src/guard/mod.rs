//! Preconditions of operations.
//!
//! Each operation has an ordered list of guards. The first guard that fails is the reason that users see, so the order
//! is behaviour. A new precondition is a function and a row in each list that it applies to. This file holds the guards
//! that several operations share.

pub(crate) mod budget;
pub(crate) mod scale_in;

use crate::assess::activity::{Activity, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::peers::schema_unsettled;
use crate::assess::stranger::strangers;
use crate::assess::{datacenters, down, upgrade};
use crate::database::BackupBy;
use crate::plan::{AN_ORDER_MAY_RUN, Plan, Rule, Verdict};
use crate::world::rules::Objection;
use crate::world::{Context, ObservedState};
use humantime::format_duration;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::report::Report;
use std::time::Duration;

/// The result of a guard.
pub(crate) type Check = Result<(), Blocked>;

/// A precondition for an operation on the named member.
pub(crate) type Guard = fn(&Context<'_>, &PilotName) -> Check;

/// Why an operation cannot go on.
pub(crate) struct Blocked {
    pub(crate) rule: Rule,
    pub(crate) why: String,
    effect: Effect,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Wait,
    Defer,
    Refuse,
}

impl Blocked {
    /// The operation waits and keeps its turn: no operation of lower priority starts.
    pub(crate) fn wait(rule: Rule, why: impl Into<String>) -> Self {
        Self { rule, why: why.into(), effect: Effect::Wait }
    }

    /// The operation waits and lets others start, because one of them may be what it needs.
    pub(crate) fn defer(rule: Rule, why: impl Into<String>) -> Self {
        Self { rule, why: why.into(), effect: Effect::Defer }
    }

    /// The operation is refused until the user changes something. Others may start.
    pub(crate) fn refuse(rule: Rule, why: impl Into<String>) -> Self {
        Self { rule, why: why.into(), effect: Effect::Refuse }
    }

    pub(crate) fn keeps_its_turn(&self) -> bool {
        self.effect == Effect::Wait
    }

    /// Adds this reason to the plan.
    pub(crate) fn explain(self, mut plan: Plan, subject: impl ToString) -> Plan {
        match self.effect {
            Effect::Wait => return plan.wait(subject, self.rule, self.why),
            Effect::Defer => plan.note(Verdict::Wait, subject, self.rule, self.why),
            Effect::Refuse => plan.note(Verdict::Refuse, subject, self.rule, self.why),
        }
        plan
    }
}

/// Runs the guards in order, up to the first that fails.
pub(crate) fn check<S>(cx: &Context<'_>, subject: &S, guards: &[impl Fn(&Context<'_>, &S) -> Check]) -> Check {
    guards.iter().try_for_each(|guard| guard(cx, subject))
}

/// Fails with [`Blocked::wait`] if there is a reason.
pub(crate) fn wait_if(rule: Rule, why: Option<String>) -> Check {
    why.map_or(Ok(()), |why| Err(Blocked::wait(rule, why)))
}

/// Fails with [`Blocked::wait`] if the database's rules object.
pub(crate) fn wait_on(objection: Option<Objection>) -> Check {
    match objection {
        Some((rule, why)) => Err(Blocked::wait(rule, why)),
        None => Ok(()),
    }
}

/// Fails with [`Blocked::defer`] if there is a reason.
pub(crate) fn defer_if(rule: Rule, why: Option<String>) -> Check {
    why.map_or(Ok(()), |why| Err(Blocked::defer(rule, why)))
}

/// No command of the previous coordinator can still arrive.
pub(crate) fn old_commands_expired(cx: &Context<'_>) -> Check {
    if cx.world.patience { Err(Blocked::wait(Rule::OneOldLease, AN_ORDER_MAY_RUN)) } else { Ok(()) }
}

/// No operation has run for `settle`.
pub(crate) fn settled(cx: &Context<'_>, settle: Duration) -> Check {
    if cx.world.quiet_for >= settle {
        return Ok(());
    }
    let settle = format_duration(settle);
    Err(Blocked::wait(
        Rule::Settle,
        format!("waiting until {settle} have passed since the last operation or change of coordinator"),
    ))
}

/// The members of `record`, apart from `except`, serve and see each other up.
pub(crate) fn all_serving(world: &ObservedState, record: &ClusterState, except: Option<&PilotName>) -> Check {
    wait_if(Rule::AllServing, not_all_serving(world, record, except))
}

/// As [`all_serving`], but without the members that stay down beside a majority that has all data.
pub(crate) fn enough_serving(world: &ObservedState, record: &ClusterState, except: Option<&PilotName>) -> Check {
    all_serving(world, &down::without_left_out(world, record), except)
}

/// The members of `record`, apart from `except`, have the same schema, if the database needs that.
pub(crate) fn schema_agreed(world: &ObservedState, record: &ClusterState, except: Option<&PilotName>) -> Check {
    if !world.traits.needs_schema_agreement {
        return Ok(());
    }
    wait_if(Rule::SchemaAgreed, schema_unsettled(world, record, except))
}

/// All members run the same release line, if the database needs that. This defers, because only a rolling restart can make it true.
pub(crate) fn one_release_line(cx: &Context<'_>) -> Check {
    defer_if(Rule::OneVersion, upgrade::mixed(cx.world, cx.record))
}

/// A new member's image has the release line that the members run.
pub(crate) fn image_matches_members(cx: &Context<'_>, joiner: &Report) -> Check {
    defer_if(Rule::OneVersion, upgrade::keeps_out(cx.world, cx.record, joiner))
}

/// The version in this pod's image is not too far ahead of the other members.
pub(crate) fn version_fits(cx: &Context<'_>, name: &PilotName) -> Check {
    wait_if(Rule::VersionFits, upgrade::goes_too_far(cx.world, name))
}

/// No running activity holds up `wanted`. This defers, because another operation may be what lets that finish.
pub(crate) fn admitted(running: &Running, wanted: Activity) -> Check {
    running.admit(wanted).map_err(|conflict| Blocked::defer(conflict.rule(), conflict.to_string()))
}

/// As [`admitted`], for a join or decommission.
pub(crate) fn member_change_admitted(cx: &Context<'_>, wanted: Activity) -> Check {
    // `scale_in` asks about rebuilds, because it knows whether a decommission moves any data.
    let running = Running::observed(cx.world, cx.record).without(Activity::REBUILDS);
    if cx.world.traits.backup == BackupBy::EveryMember {
        admitted(&running, Activity::RingChange)?;
    }
    admitted(&running, wanted)
}

/// Every host ID in the ring is recorded.
pub(crate) fn no_unknown_ring_member(cx: &Context<'_>) -> Check {
    datacenters_are_listed(cx)?;
    let Some((identity, _)) = strangers(cx.world, cx.record).into_iter().next() else { return Ok(()) };
    Err(Blocked::wait(
        Rule::OneAtATime,
        format!("the cluster contains unknown host ID {identity}: check `{}`", cx.world.traits.terms.list_members),
    ))
}

/// `ring.datacenters` lists every other datacenter of the ring.
pub(crate) fn datacenters_are_listed(cx: &Context<'_>) -> Check {
    wait_if(Rule::OneAtATime, datacenters::unlisted(cx.world))
}

/// No node of another datacenter joins, leaves or moves. A datacenter without pilots does not heed the topology lock.
pub(crate) fn other_datacenters_are_steady(cx: &Context<'_>) -> Check {
    let replaces = cx.record.intent.as_ref().is_some_and(|intent| intent.kind.replaces().is_some());
    let change = if replaces { datacenters::changing_in_reach(cx.world) } else { datacenters::changing(cx.world) };
    wait_if(Rule::OneAtATime, change)
}

/// The database's own rules allow a join or decommission.
pub(crate) fn membership_may_change(cx: &Context<'_>) -> Check {
    wait_on(cx.world.database_rules().membership_objection(cx.world, cx.record))
}
