//! Rules that add or remove members.

use super::request::resize;
use super::{Change, cooled_down, refuse, set_names, sizes, wait};
use crate::assess::activity::{Activity, Running};
use crate::assess::availability::not_all_serving;
use crate::assess::jobs::count;
use crate::assess::{cleanup, replicas, rollout, size, window};
use crate::guard::{Blocked, Check, defer_if};
use crate::plan::Rule;
use crate::policy::automation::{Outcome, ScaleRule, Step};
use crate::world::{Context, ObservedState, SCALED_BY_RULE, SetFacts, SizeOwner};
use protocol::record::ClusterState;

/// Whether this rule adds or removes members.
pub(super) fn changes_members(rule: &ScaleRule) -> bool {
    matches!(rule.step, Step::Add(_) | Step::AtLeast(_) | Step::Forecast | Step::Remove(_))
}

/// Why the facts do not show the effect of the last change yet.
pub(super) fn unsettled(world: &ObservedState, record: &ClusterState) -> Option<String> {
    if let Some(intent) = &record.intent {
        return Some(format!("waiting for operation {}", intent.operation));
    }
    let members = count(record.members.len());
    // Members can join out of order. A lowered `scale.bounds.max` may then keep the rest out, and the cleanup waits for those.
    if (world.policy.scale.bounds.max..total(world)).contains(&members) {
        return None;
    }
    if members != total(world) {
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
    let largest = largest_possible(cx, set);
    if largest > size {
        may_scale(cx, set, &rule.step)?;
        return Ok(resize(cx, set, size, wanted.min(largest)));
    }
    // The size that was requested last may be enough.
    wait(unsettled(cx.world, cx.record))?;
    let of_database = cx.world.traits.most_members();
    let why = if of_database < cx.limits.max {
        format!("cannot add a member: this database has at most {of_database}")
    } else {
        format!("cannot add a member: `scale.bounds.max` is {}", cx.limits.max)
    };
    // A target is meant to use its whole range.
    Err(if rule.is_short_form { Blocked::defer(Rule::PolicyRule, why) } else { refuse(why) })
}

/// The largest size that `scale.bounds.max` and the database allow, or else the present one.
fn largest_possible(cx: &Context<'_>, set: &SetFacts) -> u32 {
    let most = cx.limits.max.min(cx.world.traits.most_members());
    size_of(cx.world, set) + most.saturating_sub(total(cx.world))
}

/// Removes as many of these members as the cluster can spare. It is normal for an idle cluster to have none to spare.
pub(super) fn remove<'a>(cx: &Context<'a>, rule: &ScaleRule, members: u32) -> Result<Option<Change<'a>>, Blocked> {
    let world = cx.world;
    let (set, size) = target(world, rule)?;
    let smallest = sizes::smaller(world, size, members).max(sizes::floor(world, rule, set, size));
    let Some(to) = smallest_possible(cx, set, smallest) else { return Ok(None) };
    wait(opposing_rule(world, rule))?;
    may_scale(cx, set, &rule.step)?;
    has_room(world, rule.stateful_set.as_deref(), size, to)?;
    Ok(Some(resize(cx, set, size, to)))
}

/// Why this rule, if it removes members, has none to remove.
pub(super) fn why_all_stay(cx: &Context<'_>, rule: &ScaleRule) -> Option<String> {
    let Step::Remove(_) = rule.step else { return None };
    let (set, size) = target(cx.world, rule).ok()?;
    let why = too_few(cx, set, size.saturating_sub(1));
    let why = why.unwrap_or_else(|| format!("`members` or another rule keeps {size}"));
    Some(format!("it removes no member, because {why}"))
}

/// Scales as near to this size as the cluster can get, with the guards of a rule.
pub(super) fn towards<'a>(cx: &Context<'a>, set: &'a SetFacts, goal: u32) -> Result<Option<Change<'a>>, Blocked> {
    let world = cx.world;
    let size = size_of(world, set);
    let larger = goal.min(largest_possible(cx, set));
    if larger > size {
        may_scale(cx, set, &Step::AtLeast(larger))?;
        return Ok(Some(resize(cx, set, size, larger)));
    }
    let Some(to) = smallest_possible(cx, set, goal) else { return Ok(None) };
    may_scale(cx, set, &Step::Remove(size - to))?;
    let pool = world.racks.fixed_total().map(|_| set.object.name.as_str());
    has_room(world, pool, size, to)?;
    Ok(Some(resize(cx, set, size, to)))
}

/// The rule that may want to add members, which wins. One that can never act on this database has no say.
pub(super) fn opposing_rule(world: &ObservedState, rule: &ScaleRule) -> Option<String> {
    let rules = world.policy.all_rules();
    let mut others = rules.iter().filter(|other| matches!(other.step, Step::Add(_)) && rule.overlaps(other));
    others.find_map(|other| {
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

/// The requested size of the cluster.
pub(super) fn total(world: &ObservedState) -> u32 {
    world.requested_size().unwrap_or_else(|| world.wanted())
}

/// The StatefulSet that records the rule's change, and the size of the pool or cluster that it changes.
pub(super) fn target<'a>(world: &'a ObservedState, rule: &ScaleRule) -> Result<(&'a SetFacts, u32), Blocked> {
    if world.racks.fixed_total().is_none() {
        return Ok((&world.set, total(world)));
    }
    let mut pools: Vec<&SetFacts> = world.sets().collect();
    pools.retain(|set| set.automation.declared.is_some() && rule.covers(&set.object.name));
    if pools.len() > 1 {
        pools.retain(|set| world.database_rules().holds_data(world, &set.object.name));
    }
    match pools[..] {
        [set] => Ok((set, size_of(world, set))),
        _ if rule.is_short_form => Err(refuse(format!(
            "a target or schedule cannot choose among the pools {}: write rules with `statefulSet` instead",
            set_names(world)
        ))),
        _ => Err(refuse(format!("name the pool to scale: set `statefulSet` to one of {}", set_names(world)))),
    }
}

/// The size of the pool or cluster whose changes this StatefulSet records.
pub(super) fn size_of(world: &ObservedState, set: &SetFacts) -> u32 {
    match world.racks.fixed_total() {
        Some(_) => world.racks.desired_size(&set.object.name, 0),
        None => total(world),
    }
}

fn may_scale(cx: &Context<'_>, set: &SetFacts, step: &Step) -> Check {
    let Context { world, record, .. } = *cx;
    owns_size(world, set)?;
    wait(unsettled(world, record))?;
    wait(rollout::is_due(world, record).then(|| "waiting for the rolling restart".to_owned()))?;
    wait(rollout::not_before_the_roll(world, record))?;
    wait(not_all_serving(world, record, None))?;
    wait(world.database_rules().autoscaling_objection(world))?;
    let wanted = if matches!(step, Step::Remove(_)) { Activity::ScaleIn } else { Activity::ScaleOut };
    wait(running_work(world, record, wanted))?;
    cooled_down(world, step)?;
    // Streaming data loads every member. Elsewhere, a change of size has to follow the load to be of use.
    if sizes::moves_data(world) {
        defer_if(Rule::MaintenanceWindow, window::may_start(world).err().map(|closed| closed.to_string()))?;
    }
    Ok(())
}

/// What a rule waits for in the table of running work. A pause holds every kind of rule, and restarts no cooldown.
fn running_work(world: &ObservedState, record: &ClusterState, wanted: Activity) -> Option<String> {
    let running = Running::observed(world, record).paused(false).without(Activity::OPERATIONS);
    // The remedy would be to end that work, which no rule is worth.
    running.delay(wanted).map(|conflict| format!("waiting, because {}", conflict.explanation.reason))
}

/// The work that makes the members' load say nothing about their clients.
pub(super) fn bulk_work(world: &ObservedState, record: &ClusterState) -> Option<String> {
    running_work(world, record, Activity::ScaleOut)
}

/// Why this rule can never act, if something else sets the size that it would change.
pub(super) fn owner_against(world: &ObservedState, rule: &ScaleRule) -> Option<String> {
    if !changes_members(rule) {
        return None;
    }
    let (set, _) = target(world, rule).ok()?;
    other_owner(world, set)
}

/// What would set the size back, and how to give it to the pilots.
fn other_owner(world: &ObservedState, set: &SetFacts) -> Option<String> {
    let name = &set.object.name;
    let autoscaler = world.document.as_ref().and_then(|document| document.autoscaler.clone());
    let hand_over = "deploy with `followMembers: true`, or inject with `--follow-members`";
    let (owner, remedy) = match autoscaler.map(SizeOwner::Autoscaler).or_else(|| set.automation.size_owner.clone())? {
        SizeOwner::Autoscaler(owner) => (owner, "remove it, and then set the size once by hand".to_owned()),
        SizeOwner::FieldManager(manager) => (format!("the field manager {manager:?}"), hand_over.to_owned()),
        SizeOwner::AppliedManifest => (
            "a manifest for `kubectl apply`".to_owned(),
            format!(
                "first delete `replicas` with `kubectl apply edit-last-applied statefulset/{name}`. Then {hand_over}"
            ),
        ),
    };
    Some(format!("rules do not scale, because {owner} sets the size of {name}: {remedy}"))
}

/// Nothing else would set the size back.
fn owns_size(world: &ObservedState, set: &SetFacts) -> Check {
    let (name, automation) = (&set.object.name, &set.automation);
    // A condition says so from the start, and the cluster is as its owner wants it.
    wait(other_owner(world, set))?;
    if world.has_resource() || world.annotated_size().is_some() {
        let is_unusable = automation.declared.is_none() || world.racks.refused.is_some();
        return wait(is_unusable.then(|| "the cluster resource is missing or invalid".to_owned()));
    }
    match automation.scaled.filter(|scaled| scaled.from == set.wanted() && scaled.from != scaled.to) {
        Some(scaled) => Err(refuse(format!(
            "it does not scale, because the last change from {scaled} members was reverted. To resume, remove the annotation \
             {SCALED_BY_RULE} from StatefulSet {name}"
        ))),
        None => Ok(()),
    }
}

/// The smallest size from `smallest` on that is below the present one, and that the cluster can have.
fn smallest_possible(cx: &Context<'_>, set: &SetFacts, smallest: u32) -> Option<u32> {
    (smallest..size_of(cx.world, set)).find(|to| too_few(cx, set, *to).is_none())
}

/// Why the cluster cannot do with this size, whatever its load.
pub(super) fn too_few(cx: &Context<'_>, set: &SetFacts, to: u32) -> Option<String> {
    let Context { world, record, limits, .. } = *cx;
    let remaining = total_with(world, set, to);
    let Some((rule, least)) = size::least(cx) else {
        return Some("no member has reported its replication factors".to_owned());
    };
    if remaining < least {
        return Some(if rule == Rule::ReplicasKeepHomes {
            format!("the replication factor is {least}{}", replicas::own_data_note(world.traits, least))
        } else if least == limits.min {
            format!("`scale.bounds.min` is {least}")
        } else {
            format!("it takes {least} members to survive a failure, unless you set `scale.bounds.min`")
        });
    }
    if world.racks.fixed_total().is_none() {
        return size::never(cx, remaining).map(|refused| refused.why);
    }
    let of_pool = |name: &str| if name == set.object.name { to } else { world.racks.desired_size(name, 0) };
    world.database_rules().shortfall(world, record, &of_pool).map(|(_, why)| why)
}

/// The size of the cluster if this StatefulSet recorded that size.
pub(super) fn total_with(world: &ObservedState, set: &SetFacts, size: u32) -> u32 {
    total(world).saturating_sub(size_of(world, set)).saturating_add(size)
}

/// The remaining members of this pool, or of all, can take over the data if it spreads evenly. A limit of 100 turns this check off.
fn has_room(world: &ObservedState, pool: Option<&str>, from: u32, to: u32) -> Check {
    let limit = world.policy.jobs.max_disk_percent;
    if limit >= 100 || !sizes::moves_data(world) {
        return Ok(());
    }
    let members = world.member_reports();
    let mut members = members.iter().filter(|(name, _)| pool.is_none_or(|pool| pool == name.set()));
    let full = members.find(|(_, report)| {
        report.and_then(|report| report.disk).is_none_or(|disk| {
            u128::from(disk.used) * u128::from(from) * 100 > u128::from(disk.total) * u128::from(to) * u128::from(limit)
        })
    });
    wait(full.map(|(name, _)| {
        format!("with {to} members, the volume of {name} could be over {limit}% full (`jobs.maxDiskPercent`)")
    }))
}
