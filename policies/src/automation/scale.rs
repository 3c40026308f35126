//! Rules that add or remove members.

use super::{Change, cooled_down, refuse, set_names, sizes, wait};
use crate::assess::activity::{Activity, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::jobs::count;
use crate::assess::{cleanup, rollout, size, window};
use crate::guard::{Blocked, Check, defer_if};
use crate::plan::Rule;
use crate::policy::automation::{Outcome, ScaleRule, Step};
use crate::world::{Context, ObservedState, SCALED_BY_RULE, Scaled, SetFacts, Size, WANTED_SIZE};
use protocol::record::ClusterState;
use serde_json::json;

/// Why the facts do not show the effect of the last change yet.
pub(super) fn unsettled(world: &ObservedState, record: &ClusterState) -> Option<String> {
    if let Some(intent) = &record.intent {
        return Some(format!("waiting for operation {}", intent.operation));
    }
    if count(record.members.len()) != total(world) {
        return Some(format!("waiting until the cluster has the requested {} members", total(world)));
    }
    let cleans = !cleanup::pending(world, record).is_empty() && !record.jobs.cleanup_is_cancelled();
    cleans.then(|| "waiting for the cleanup after the last join".to_owned())
}

/// Adds members, up to `scale.bounds.max` and the database's limit.
pub(super) fn add<'a>(cx: &Context<'a>, rule: &ScaleRule, members: u32) -> Result<Change<'a>, Blocked> {
    let (set, size) = target(cx.world, rule)?;
    if !cx.world.database_rules().members_share_load() {
        wait(cx.world.traits.objection_to(rule))?;
    }
    scale_out(cx, rule, set, size, sizes::larger(cx.world, size, members))
}

/// Adds members until there are so many.
pub(super) fn raise<'a>(cx: &Context<'a>, rule: &ScaleRule, least: u32) -> Result<Option<Change<'a>>, Blocked> {
    let (set, size) = target(cx.world, rule)?;
    if size >= least {
        return Ok(None);
    }
    scale_out(cx, rule, set, size, least).map(Some)
}

fn scale_out<'a>(
    cx: &Context<'a>,
    rule: &ScaleRule,
    set: &'a SetFacts,
    size: u32,
    wanted: u32,
) -> Result<Change<'a>, Blocked> {
    let of_database = count(cx.world.database_rules().most_members());
    let room = cx.limits.max.min(of_database).saturating_sub(total(cx.world));
    if room > 0 {
        may_scale(cx, rule, set)?;
        return Ok(resize(set, size, wanted.min(size + room)));
    }
    // The size that was requested last may be enough.
    wait(unsettled(cx.world, cx.record))?;
    let why = if of_database < cx.limits.max {
        format!("cannot add a member: this database has at most {of_database}")
    } else {
        format!("cannot add a member: `scale.bounds.max` is {}", cx.limits.max)
    };
    // A target is meant to use its whole range.
    Err(if rule.is_short_form { Blocked::defer(Rule::PolicyRule, why) } else { refuse(why) })
}

/// Removes as many of these members as the cluster can spare. It is normal for an idle cluster to have none to spare.
pub(super) fn remove<'a>(cx: &Context<'a>, rule: &ScaleRule, members: u32) -> Result<Option<Change<'a>>, Blocked> {
    let world = cx.world;
    let (set, size) = target(world, rule)?;
    let smallest = sizes::smaller(world, size, members).max(sizes::floor(world, rule, set, size));
    let Some(to) = (smallest..size).find(|to| can_spare(cx, set, size - to)) else { return Ok(None) };
    wait(opposing_rule(world, rule))?;
    may_scale(cx, rule, set)?;
    if sizes::moves_data(world) {
        has_room(world, rule, size, to)?;
    }
    Ok(Some(resize(set, size, to)))
}

/// The rule that may want to add members, which wins. One that can never act on this database has no say.
fn opposing_rule(world: &ObservedState, rule: &ScaleRule) -> Option<String> {
    let mut others = world.policy.all_rules();
    others.retain(|other| matches!(other.step, Step::Add(_)) && rule.overlaps(other));
    others.iter().find_map(|other| {
        let is_supported = world.traits.objection_to(other).is_none();
        let value = match world.rules.outcomes.get(&other.name) {
            Some(Outcome::Pending | Outcome::Due) if is_supported || world.database_rules().members_share_load() => {
                "true"
            }
            Some(Outcome::Unknown) | None if is_supported => "unknown",
            Some(Outcome::Pending | Outcome::Due | Outcome::Unknown | Outcome::False) | None => return None,
        };
        Some(format!("rule {}, which adds members, is {value}", other.name))
    })
}

/// Removes the annotation once the user has chosen another size, so that it cannot apply again later. If it still applies, it gets
/// that size as its start, so that lowering the size again ends it.
pub(super) fn forget_superseded(world: &ObservedState) -> Option<Change<'_>> {
    let is_superseded = |set: &&SetFacts| match (set.automation.scaled, set.automation.declared) {
        (None, _) => false,
        (Some(scaled), Some(declared)) => declared != scaled.from && world.racks.refused.is_none(),
        (Some(scaled), None) => !world.has_resource() && ![scaled.from, scaled.to].contains(&set.wanted()),
    };
    let set = world.sets().find(is_superseded)?;
    let (name, automation) = (&set.object.name, &set.automation);
    let (annotation, description) = match (automation.scaled, automation.declared) {
        (Some(scaled), Some(declared)) if scaled.overrides(declared) => (
            json!(Scaled { from: declared, ..scaled }.to_string()),
            format!(
                "the requested size was raised to {declared}: {name} keeps the {} members that a rule chose",
                scaled.to
            ),
        ),
        _ => (json!(null), format!("the requested size has changed: removing {SCALED_BY_RULE} from {name}")),
    };
    Some(Change { set, patch: json!({ "metadata": { "annotations": { SCALED_BY_RULE: annotation } } }), description })
}

/// Takes back the part of a scale-out that has not joined, if `scale.bounds.max` has been lowered since. The size would stay refused.
pub(super) fn withdraw_beyond_bounds<'a>(cx: &Context<'a>) -> Option<Change<'a>> {
    let Context { world, record, .. } = *cx;
    // A member that is joining is not counted yet.
    if record.intent.is_some() {
        return None;
    }
    let most = cx.limits.max.max(size::of_members(world, record));
    world.sets().find_map(|set| {
        let scaled = set.automation.scaled?;
        let room = match world.racks.fixed_total() {
            Some(total) => {
                let other_pools = total.saturating_sub(world.racks.desired_size(&set.object.name, 0));
                most.saturating_sub(other_pools).max(size::held_by(record, set))
            }
            None => most,
        };
        let to = room.max(scaled.from);
        if to >= scaled.to {
            return None;
        }
        let annotation = (to > scaled.from).then(|| Scaled { to, ..scaled }.to_string());
        let description = format!(
            "`scale.bounds.max` is now {}: the scale-out of {} to {} members ends at {to}",
            cx.limits.max, set.object.name, scaled.to
        );
        Some(Change {
            set,
            patch: json!({ "metadata": { "annotations": { SCALED_BY_RULE: annotation } } }),
            description,
        })
    })
}

fn total(world: &ObservedState) -> u32 {
    world.requested_size().unwrap_or_else(|| world.wanted())
}

/// The StatefulSet that records the rule's change, and the size of the pool or cluster that it changes.
fn target<'a>(world: &'a ObservedState, rule: &ScaleRule) -> Result<(&'a SetFacts, u32), Blocked> {
    if world.racks.fixed_total().is_none() {
        return Ok((&world.set, total(world)));
    }
    let mut pools: Vec<&SetFacts> = world.sets().collect();
    pools.retain(|set| set.automation.declared.is_some() && rule.covers(&set.object.name));
    if pools.len() > 1 {
        pools.retain(|set| world.database_rules().holds_data(world, &set.object.name));
    }
    match pools[..] {
        [set] => Ok((set, world.racks.desired_size(&set.object.name, 0))),
        _ if rule.is_short_form => Err(refuse(format!(
            "a target or schedule cannot choose among the pools {}: write rules with `statefulSet` instead",
            set_names(world)
        ))),
        _ => Err(refuse(format!("name the pool to scale: set `statefulSet` to one of {}", set_names(world)))),
    }
}

fn may_scale(cx: &Context<'_>, rule: &ScaleRule, set: &SetFacts) -> Check {
    let Context { world, record, .. } = *cx;
    owns_size(world, set)?;
    wait(unsettled(world, record))?;
    wait(rollout::is_due(world, record).then(|| "waiting for the rolling restart".to_owned()))?;
    wait(not_all_serving(world, record, None))?;
    wait(world.database_rules().autoscaling_objection(world))?;
    wait(bulk_work(world, record))?;
    cooled_down(world, rule)?;
    // Streaming data loads every member. Elsewhere, a change of size has to follow the load to be of use.
    if sizes::moves_data(world) {
        defer_if(Rule::MaintenanceWindow, window::may_start(world).err().map(|closed| closed.to_string()))?;
    }
    Ok(())
}

/// The work that makes the members' load say nothing about their clients.
pub(super) fn bulk_work(world: &ObservedState, record: &ClusterState) -> Option<String> {
    let running = Running::observed(world, record);
    let has = |activity: Activity| running.activities().contains(&activity);
    if running.has_restore() || has(Activity::SideRestore) || has(Activity::Promotion) {
        return Some("waiting for the restore".to_owned());
    }
    (has(Activity::Import) || has(Activity::CutOver)).then(|| "waiting for the import".to_owned())
}

/// Nothing else would set the size back.
fn owns_size(world: &ObservedState, set: &SetFacts) -> Check {
    let (name, automation) = (&set.object.name, &set.automation);
    let autoscaler = world.document.as_ref().and_then(|document| document.autoscaler.as_ref());
    if let Some(owner) = autoscaler.or(automation.size_owner.as_ref()) {
        return Err(refuse(format!(
            "it does not scale, because {owner} sets the size of {name}. Give the size one owner (docs/reference/autoscaling.md)"
        )));
    }
    if world.has_resource() || world.annotated_size().is_some() {
        let is_unusable = automation.declared.is_none() || world.racks.refused.is_some();
        return wait(is_unusable.then(|| "the cluster resource is missing or invalid".to_owned()));
    }
    match automation.scaled.filter(|scaled| scaled.from == set.wanted()) {
        Some(scaled) => Err(refuse(format!(
            "it does not scale, because the last change from {scaled} members was reverted. To resume, remove the annotation \
             {SCALED_BY_RULE} from StatefulSet {name}"
        ))),
        None => Ok(()),
    }
}

fn can_spare(cx: &Context<'_>, set: &SetFacts, members: u32) -> bool {
    let Context { world, record, .. } = *cx;
    let remaining = total(world).saturating_sub(members);
    if size::least(cx).is_none_or(|(_, least)| remaining < least) {
        return false;
    }
    if world.racks.fixed_total().is_none() {
        return size::never(cx, remaining).is_none();
    }
    let of_pool = |name: &str| world.racks.desired_size(name, 0) - if name == set.object.name { members } else { 0 };
    world.database_rules().shortfall(world, record, &of_pool).is_none()
}

/// The remaining members can take over the data, if it spreads evenly. A limit of 100 turns this check off.
fn has_room(world: &ObservedState, rule: &ScaleRule, from: u32, to: u32) -> Check {
    let limit = world.policy.jobs.max_disk_percent;
    let members = world.member_reports();
    let full = members.iter().filter(|(name, _)| rule.covers(name.set())).find(|(_, report)| {
        report.and_then(|report| report.disk).is_none_or(|disk| {
            u128::from(disk.used) * u128::from(from) * 100 > u128::from(disk.total) * u128::from(to) * u128::from(limit)
        })
    });
    wait(full.filter(|_| limit < 100).map(|(name, _)| {
        format!("with {to} members, the volume of {name} could be over {limit}% full (`jobs.maxDiskPercent`)")
    }))
}

fn resize(set: &SetFacts, from: u32, to: u32) -> Change<'_> {
    let scaled = Scaled { from: set.automation.declared.unwrap_or(from), to };
    let mut patch = json!({ "metadata": { "annotations": { SCALED_BY_RULE: scaled.to_string() } } });
    if set.automation.declared.is_none() {
        // A member keeps its pod until it is decommissioned, so no grace period applies.
        let size = Size { now: set.replicas.max(to), wanted: to };
        patch["metadata"]["annotations"][WANTED_SIZE] = json!(size.annotation());
        patch["spec"] = json!({ "replicas": size.now });
    }
    Change { set, patch, description: format!("scaling {} from {from} to {to} members", set.object.name) }
}
