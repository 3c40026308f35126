//! Restarts the other members of a rack together with the one that the operation names, if `rollout.by` asks for that.
//!
//! The named member goes through the usual stages. Once it is evicted, the others follow. When it is back, or when another needs
//! attention first, the operation names that one instead. So every failure is handled as in the restart of a single member.

use super::order::{self, Outdated};
use super::stage::{self, Stage};
use super::{begin, eviction_not_refused};
use crate::assess::activity::{Activity, Running};
use crate::assess::rack_restart::{awaits_budget, has_failed, placement, pod_to_evict};
use crate::assess::{rollout, upgrade, upgrade_pause};
use crate::guard::{self, Blocked, Check, budget, wait_if};
use crate::operation::admin;
use crate::plan::{Action, Decision, Plan, Rule};
use crate::reconcile::pods;
use crate::world::{Context, Outranked, PodFacts};
use protocol::database::DatabasePhase;
use protocol::id::{PilotName, Uid, Voter};
use protocol::record::rack_restart::RackRestart;
use protocol::record::{ClusterState, OperationKind};
use std::collections::BTreeMap;

/// The most members in one restart. Each eviction costs the coordinator about twenty requests to the Kubernetes API.
const MAX_TOGETHER: usize = 40;

/// Who restarts together with a member.
pub(super) enum Company {
    /// The policy does not ask for racks, or the member is the last of its kind in its rack.
    Nobody,
    /// The rack cannot go at once, for this reason.
    Refused(String),
    Rack {
        name: String,
        pods: BTreeMap<PilotName, Uid>,
    },
}

/// The company of the member that restarts next. That member has passed its own guards.
pub(super) fn company(cx: &Context<'_>, next: &Outdated<'_>) -> Company {
    let Context { world, record, .. } = *cx;
    if !world.policy.rollout.is_by_rack() || !next.health.serves || !next.health.can_start {
        return Company::Nobody;
    }
    if world.traits.has_primary {
        return Company::Refused("a database with a primary has no racks".to_owned());
    }
    let Some(rack) = placement(world, next.name).map(|placement| &placement.rack) else {
        return Company::Refused("its database has not reported a rack".to_owned());
    };
    if let Err(blocked) = may_open(cx, next.name, rack) {
        return Company::Refused(blocked.why);
    }
    let outdated = order::outdated(cx);
    let has_same_turn = |other: &Outdated<'_>| order::turn(cx, other) == order::turn(cx, next);
    let others = outdated.iter().filter(|other| other.name != next.name && has_same_turn(other));
    let fitting = others.filter(|other| {
        begin::new_pod_fits(cx, other).is_ok() && may_go_with_rack(cx, other.name, other.pod, rack).is_ok()
    });
    let mut pods: BTreeMap<_, _> = fitting.map(|other| (other.name.clone(), other.pod.object.uid.clone())).collect();
    // The last member of an upgrade may have to wait for an approval.
    if pods.len() + 1 == outdated.len() && upgrade_pause::may_pause(world, record) {
        pods.pop_first();
    }
    // The pilots need a majority of their own, however unequal the racks are.
    while !pods.is_empty() && (pods.len() + 1) * 2 >= record.roster.len() {
        pods.pop_first();
    }
    while pods.len() + 1 > MAX_TOGETHER {
        pods.pop_first();
    }
    if pods.is_empty() { Company::Nobody } else { Company::Rack { name: rack.clone(), pods } }
}

fn may_open(cx: &Context<'_>, name: &PilotName, rack: &str) -> Check {
    let Context { world, record, .. } = *cx;
    guard::admitted(&Running::observed(world, record), Activity::RackRestart)?;
    budget::all_others_are_available(cx, |other| other == name)?;
    let silent = record.members.keys().find(|member| placement(world, member).is_none());
    wait_if(Rule::RollInBudget, silent.map(|member| format!("the pilot of {member} has not reported its rack")))?;
    rack_can_be_spared(cx, name, rack)?;
    template_was_tried(cx, name)
}

fn rack_can_be_spared(cx: &Context<'_>, name: &PilotName, rack: &str) -> Check {
    let why = match placement(cx.world, name).filter(|placement| placement.rack == rack) {
        Some(placement) => placement.obstacle.clone(),
        None => Some(format!("{name} does not report rack {rack}")),
    };
    wait_if(Rule::RollInBudget, why)?;
    roles_remain_outside(cx, name, rack)
}

/// A role such as `ingest` holds no data, so the database's placement says nothing about it.
fn roles_remain_outside(cx: &Context<'_>, name: &PilotName, rack: &str) -> Check {
    let Context { world, record, .. } = *cx;
    if !world.traits.has_roles {
        return Ok(());
    }
    let Some(own) = world.live_report(name) else { return Ok(()) };
    let is_outside = |other: &&PilotName| placement(world, other).is_some_and(|placement| placement.rack != rack);
    let outside = record.members.keys().filter(is_outside);
    let peers: Vec<_> = outside.filter_map(|other| Some(&world.live_report(other)?.database)).collect();
    let has_sole_role = world.database_rules().has_sole_role(&own.database, &peers);
    let why = || format!("pool {} has a role, such as ingest, that no member outside zone {rack} has", name.set());
    wait_if(Rule::RollInBudget, has_sole_role.then(why))
}

/// Racks share one template. Pools with roles each have their own.
fn template_was_tried(cx: &Context<'_>, name: &PilotName) -> Check {
    let Context { world, record, .. } = *cx;
    let shares_template = |other: &&PilotName| !world.traits.has_roles || other.set() == name.set();
    let serves_on_it = |other: &PilotName| {
        let is_current = |pod: &PodFacts| world.revision_for(pod).is_some() && !world.is_outdated(pod);
        world.pods.get(other).is_some_and(is_current)
            && world.live_report(other).is_some_and(|report| report.database.phase == DatabasePhase::Serving)
    };
    if record.members.keys().filter(shares_template).any(serves_on_it) {
        return Ok(());
    }
    Err(Blocked::wait(Rule::RollInBudget, "a new pod template is first tried on one member"))
}

/// What must hold for each further member, when the restart is opened and again before its eviction.
fn may_go_with_rack(cx: &Context<'_>, name: &PilotName, pod: &PodFacts, rack: &str) -> Check {
    let world = cx.world;
    wait_if(Rule::RollInBudget, (!world.is_outdated(pod)).then(|| "its pod template was reverted".to_owned()))?;
    rack_can_be_spared(cx, name, rack)?;
    template_was_tried(cx, name)?;
    wait_if(Rule::UnknownDataStays, rollout::disk_would_go(world, name).map(str::to_owned))?;
    budget::holds_no_last_replica(cx, name)
}

/// Plans what the rack's other members need next. `None` leaves the plan to the named member, which is at `stage`.
pub(super) fn advance(cx: &Context<'_>, plan: &mut Plan, stage: &Stage<'_>) -> Result<Option<Plan>, Outranked> {
    let Some(rack) = RackRestart::open_in(cx.record) else { return Ok(None) };
    // The budget is raised first, because each eviction changes its status and would make that write conflict.
    if matches!(stage, Stage::ReadyToEvict(_)) && awaits_budget(cx.world) {
        return Ok(Some(wait_for_budget(cx, plan)));
    }
    let is_complete = matches!(stage, Stage::Complete);
    if !is_complete && !stage.is_under_way() {
        return Ok(None);
    }
    if let Some(plan) = evict_next(cx, plan, rack)? {
        return Ok(Some(plan));
    }
    let evicted = rack
        .pods
        .iter()
        .filter(|(name, old)| cx.record.members.contains_key(*name) && pod_to_evict(cx.world, name, old).is_none());
    let mut unfinished = None;
    for (name, old) in evicted {
        let stage = stage::stage(cx, name, old);
        if stage.is_under_way() {
            unfinished = unfinished.or(Some(name));
        } else if !matches!(stage, Stage::Complete) {
            return turn_to(cx, plan, rack, name).map(Some);
        }
    }
    if is_complete && let Some(name) = unfinished {
        return turn_to(cx, plan, rack, name).map(Some);
    }
    Ok(None)
}

/// A member that cannot be evicted stays behind for a later restart.
fn evict_next(cx: &Context<'_>, plan: &mut Plan, rack: &RackRestart) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let mut remaining: Vec<_> =
        rack.pods.iter().filter_map(|(name, old)| Some((name, pod_to_evict(world, name, old)?))).collect();
    // In the order of single restarts, so that a pod whose eviction is refused is the next to go, and is not refused again and again.
    remaining.sort_by_key(|&(name, _)| order::position(name));
    let Some(&(first, _)) = remaining.first() else { return Ok(None) };
    let stays = |plan: &mut Plan, name: &PilotName, blocked: Blocked| {
        let why = format!("it does not restart with rack {}: {}", rack.rack, blocked.why);
        *plan = Blocked::defer(blocked.rule, why).explain(std::mem::take(plan), name);
    };
    if let Err(blocked) = rack_may_go_on(cx, rack) {
        stays(plan, first, blocked);
        return Ok(None);
    }
    // The budget is lowered while the evictions are held up.
    if awaits_budget(world) {
        return Ok(Some(wait_for_budget(cx, plan)));
    }
    let offered = upgrade::offered(world);
    for (name, pod) in remaining.into_iter().filter(|(name, _)| record.members.contains_key(*name)) {
        // What has refused one eviction would refuse the others.
        if let Err(blocked) = eviction_not_refused(cx, pod) {
            stays(plan, name, blocked);
            break;
        }
        let version_fits = wait_if(Rule::VersionFits, upgrade::template_refused(world, &offered, name));
        match version_fits.and_then(|()| may_go_with_rack(cx, name, pod, &rack.rack)) {
            Ok(()) => return evict(cx, plan.clone(), name, pod, rack).map(Some),
            Err(blocked) => stays(plan, name, blocked),
        }
    }
    Ok(None)
}

fn wait_for_budget(cx: &Context<'_>, plan: &Plan) -> Plan {
    let why = "waiting for the PodDisruptionBudget to allow the rack's evictions";
    plan.clone().wait(&cx.world.set.object.name, Rule::RollInBudget, why)
}

fn rack_may_go_on(cx: &Context<'_>, rack: &RackRestart) -> Check {
    let Context { world, record, .. } = *cx;
    let withdrawn = (!world.policy.rollout.is_by_rack()).then(|| "`rollout.by` is no longer `rack`".to_owned());
    wait_if(Rule::RollInBudget, withdrawn)?;
    wait_if(Rule::RollStops, has_failed(world, record, rack).then(|| "a member has failed to start".to_owned()))?;
    budget::all_others_are_available(cx, |name| rack.includes(record, name))
}

fn evict(cx: &Context<'_>, plan: Plan, name: &PilotName, pod: &PodFacts, rack: &RackRestart) -> Decision {
    let world = cx.world;
    if pod.object.stamp < world.epoch {
        return pods::stamp_pod(plan, world, name, pod);
    }
    if admin::needs_preparation(world, name) {
        return Ok(admin::prepare_restart(cx, plan, name));
    }
    let fact = format!("evicting its pod together with the others of rack {}", rack.rack);
    Ok(plan.act(Action::Evict(pod.object.target(world.epoch)?), name, Rule::RollInBudget, fact))
}

/// Makes the operation name this member. The one that it has named so far stays in the rack.
fn turn_to(cx: &Context<'_>, plan: &Plan, rack: &RackRestart, name: &PilotName) -> Decision {
    let swap = |record: &mut ClusterState| {
        let mut rack = rack.clone();
        let (Some(old), Some(known)) = (rack.pods.remove(name), record.members.get(name)) else { return };
        let next = Voter { name: name.clone(), claim: known.claim.clone() };
        if let Some(OperationKind::Restart { member, pod }) = record.intent.as_mut().map(|intent| &mut intent.kind) {
            rack.pods.insert(std::mem::replace(member, next).name, std::mem::replace(pod, old));
            record.rack_restart = Some(rack);
        }
    };
    let fact = format!("the restart of rack {} now waits for {name}", rack.rack);
    cx.write(plan.clone(), swap, Rule::RollInBudget, fact)
}

/// Closes the restart of a rack whose evicted members are all back.
pub(super) fn close(cx: &Context<'_>, plan: Plan, mut rack: RackRestart) -> Decision {
    let restarted = 1 + rack.pods.iter().filter(|(name, old)| pod_to_evict(cx.world, name, old).is_none()).count();
    let fact = format!(
        "restart of rack {} is complete: {restarted} of {} members serve in their new pods",
        rack.rack,
        rack.pods.len() + 1
    );
    rack.pods.clear();
    let close = |record: &mut ClusterState| {
        record.intent = None;
        record.rack_restart = Some(rack);
    };
    cx.write(plan, close, Rule::PeersDecide, fact)
}
