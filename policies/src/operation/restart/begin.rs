//! Opens the restart of the next outdated member.

use super::order::{self, Outdated};
use super::rack::{self, Company};
use super::{eviction_not_refused, stops_rollout};
use crate::assess::activity::{Activity, Running};
use crate::assess::availability::broken_on_the_present_template;
use crate::assess::spares::competes_for_node;
use crate::assess::{upgrade, upgrade_pause, window};
use crate::guard::{self, Blocked, Check, budget};
use crate::operation::{admin, hand_over};
use crate::plan::{self, Decision, Plan, Rule};
use crate::world::Context;
use humantime::format_duration;
use protocol::id::Voter;
use protocol::record::rack_restart::RackRestart;
use protocol::record::{ClusterState, OperationKind};

type RestartGuard = fn(&Context<'_>, &Outdated<'_>) -> Check;

/// Checked before a restart is opened.
const GUARDS: &[RestartGuard] = &[
    |cx, next| eviction_not_refused(cx, next.pod),
    |cx, _| rollout_not_stopped(cx),
    new_pod_fits,
    keeps_its_node,
    |cx, next| guard::defer_if(Rule::UpgradeInSteps, upgrade_pause::holds(cx.world, cx.record, next.name)),
    admitted,
    in_maintenance_window,
    order_is_known,
    |cx, _| guard::settled(cx, cx.limits.rollout.settle),
    |cx, next| budget::within_budget(cx, next.name),
    |cx, _| admin::last_restart_finished(cx),
    database_rules_allow,
    |cx, next| hand_over::not_stalled(cx, next.name, hand_over::RESTART, Rule::RollInBudget),
    restarted_members_are_steady,
    |cx, _| guard::old_commands_expired(cx),
];

/// Checked instead if the pod is broken. Nothing is lost with it.
const GUARDS_IF_BROKEN: &[RestartGuard] =
    &[|cx, next| eviction_not_refused(cx, next.pod), |cx, _| guard::old_commands_expired(cx)];

/// Opens the restart of the next outdated member, if its guards pass.
pub(crate) fn begin(cx: &Context<'_>, plan: Plan) -> Decision {
    let Some(next) = order::next(cx) else { return Ok(plan) };
    match check_guards(cx, &next) {
        Ok(()) => open_restart(cx, plan, &next),
        Err(blocked) => Ok(blocked.explain(plan, next.name)),
    }
}

/// The same, but only for a broken or unavailable member. This runs before the other operations, which wait for all
/// members to serve and would keep it from getting the pod that fixes it.
pub(crate) fn begin_if_unavailable(cx: &Context<'_>, plan: Plan) -> Decision {
    let Some(next) = order::next(cx) else { return Ok(plan) };
    let is_healthy = next.health.can_start && next.health.serves;
    if is_healthy || eviction_not_refused(cx, next.pod).is_err() {
        return Ok(plan);
    }
    match check_guards(cx, &next) {
        Ok(()) => open_restart(cx, plan, &next),
        Err(blocked) if !next.health.can_start => Ok(blocked.explain(plan, next.name)),
        // A member that is merely unavailable lets the other operations have their turn.
        Err(_) => Ok(plan),
    }
}

fn check_guards(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    guard::check(cx, next, if next.health.can_start { GUARDS } else { GUARDS_IF_BROKEN })
}

fn open_restart(cx: &Context<'_>, plan: Plan, next: &Outdated<'_>) -> Decision {
    let member = Voter { name: next.name.clone(), claim: next.member.claim.clone() };
    let kind = OperationKind::Restart { member, pod: next.pod.object.uid.clone() };
    let cause = match (cx.world.lacks_storage_mode(next.pod), cx.world.restart_for_resources(next.pod)) {
        (Some(mode), _) => format!(" in storage mode {mode}"),
        (None, Some(why)) => format!(": {why}"),
        (None, None) => ": its pod template is outdated".to_owned(),
    };
    let name = next.name;
    match rack::company(cx, next) {
        Company::Nobody => cx.open_operation(plan, kind, Rule::RollInBudget, format!("restarting {name}{cause}")),
        Company::Refused(why) => {
            let fact = format!("restarting {name}{cause}. It goes alone: {why}");
            cx.open_operation(plan, kind, Rule::RollInBudget, fact)
        }
        Company::Rack { name: rack, pods } => {
            let fact = format!("restarting {name} and {} more of rack {rack}{cause}", pods.len());
            let open = |record: &mut ClusterState| {
                plan::record::open(record, cx.world, kind);
                if let Some(operation) = record.intent.as_ref().map(|intent| intent.operation.clone()) {
                    record.rack_restart = Some(RackRestart { operation, rack, pods });
                }
            };
            cx.write(plan, open, Rule::RollInBudget, fact)
        }
    }
}

/// A resize that was refused for lack of room shows that the new pod might never start.
pub(super) fn new_pod_fits(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    if !next.health.serves {
        return Ok(());
    }
    let why = cx.world.template_does_not_fit(next.pod).map(|why| {
        format!(
            "its restart waits, because a new pod might not get the new resources either: {why}. Correct `resources`"
        )
    });
    guard::defer_if(Rule::RollStops, why)
}

/// A pod that waits for a node could take the one that this member leaves.
fn keeps_its_node(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    if !next.health.serves {
        return Ok(());
    }
    let rival = cx.world.pods.keys().find(|name| competes_for_node(cx.world, cx.record, name).is_some());
    let why = rival
        .map(|rival| format!("its restart waits, because {rival} cannot start and could take its node: add a node"));
    guard::defer_if(Rule::RollInBudget, why)
}

/// A member that has missed a probe, or whose pilot has restarted, needs no healing.
fn admitted(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    let wanted = if next.health.may_serve { Activity::Restart } else { Activity::HealingRestart };
    guard::admitted(&Running::observed(cx.world, cx.record), wanted)
}

/// An unavailable member may need its new pod. A major upgrade that has begun blocks scaling and repair until it ends.
fn in_maintenance_window(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    if !next.health.serves || upgrade::mixed(cx.world, cx.record).is_some() {
        return Ok(());
    }
    guard::defer_if(
        Rule::MaintenanceWindow,
        window::may_start(cx.world).err().map(|why| format!("its restart waits: {why}")),
    )
}

fn database_rules_allow(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    if !next.health.serves {
        return Ok(());
    }
    guard::wait_on(cx.world.database_rules().rollout_objection(cx.world))
}

/// A pool's pods do not look outdated until its controller has seen the new template. A member that should restart last
/// would then go before them.
fn order_is_known(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    let traits = cx.world.traits;
    let order_matters = traits.has_roles || traits.has_primary;
    if !order_matters || !next.health.serves {
        return Ok(());
    }
    let behind = cx.record.members.keys().filter_map(|name| cx.world.set_of(name)).find(|set| set.revision.is_none());
    let why = behind.map(|set| format!("waiting until StatefulSet {} has the latest pod template", set.object.name));
    guard::defer_if(Rule::UnknownHolds, why)
}

fn rollout_not_stopped(cx: &Context<'_>) -> Check {
    let failed = broken_on_the_present_template(cx.world, cx.record);
    if !stops_rollout(cx, failed.len()) {
        return Ok(());
    }
    let names = failed.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let why =
        format!("rollout stopped: {names} failed to start with the current pod template. Fix or revert the template");
    Err(Blocked::refuse(Rule::RollStops, why))
}

/// A member that crashes repeatedly serves in between, so one moment of serving proves nothing. This does not apply once
/// a failure has been tolerated, or if the next member is unavailable anyway.
fn restarted_members_are_steady(cx: &Context<'_>, next: &Outdated<'_>) -> Check {
    let settle = cx.limits.rollout.settle;
    if cx.world.steady_for >= settle
        || !next.health.serves
        || !broken_on_the_present_template(cx.world, cx.record).is_empty()
    {
        return Ok(());
    }
    let why = format!("waiting until restarted members have served for {} (`rollout.settle`)", format_duration(settle));
    Err(Blocked::wait(Rule::Settle, why))
}
