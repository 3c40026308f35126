//! Rules that grow the data volumes. Growth restarts nothing and protects the database, so it waits for no maintenance window
//! and for no member that is down.

use super::{Change, cooled_down, refuse, sample, wait};
use crate::assess::expansion::{failure, is_infeasible};
use crate::guard::Blocked;
use crate::plan::Rule;
use crate::policy::automation::{Growth, Measure, NOT_FILLING_HOURS, Sample, ScaleRule, Step, Truth, format_size};
use crate::policy::schedule::rfc3339;
use crate::reconcile::expansion;
use crate::world::automation::GROWN_AT;
use crate::world::{Context, GROWN_BY_RULE, ObservedState, SetFacts};
use protocol::id::PilotName;
use protocol::record::ClusterState;
use serde_json::json;
use std::time::Duration;

/// Most storage drivers allocate whole gibibytes.
const GIB: u64 = 1 << 30;

/// The members whose PVCs can grow. That of a member that is down may stay as it is until its node returns, and one whose
/// expansion has failed until the user acts.
fn growable<'a>(world: &'a ObservedState, record: &'a ClusterState) -> impl Iterator<Item = &'a PilotName> {
    record.members.keys().filter(|name| world.live_report(name).is_some() && failure(world, record, name).is_none())
}

/// Which expansion is unfinished.
pub(super) fn unsettled(world: &ObservedState, record: &ClusterState) -> Option<String> {
    growable(world, record).find_map(|name| {
        let claim = world.claims.get(name)?;
        let size = claim.size?;
        let wanted = expansion::wanted(world, world.set_of(name)?).unwrap_or(0).max(size.requested);
        (size.capacity < wanted).then(|| format!("waiting for the expansion of PVC {}", claim.object.name))
    })
}

/// Requests more than the smallest volume has. Racks grow together, and pools separately.
pub(super) fn grow<'a>(cx: &Context<'a>, rule: &ScaleRule, growth: Growth) -> Result<Option<Change<'a>>, Blocked> {
    let world = cx.world;
    let sample = sample(world);
    if world.racks.fixed_total().is_none() {
        return grow_set(cx, rule, growth, &world.set, &sample.limited_to(rule.stateful_set.as_deref()));
    }
    // A pool at its limit must not keep the others from growing.
    let mut result = Ok(None);
    for set in world.sets().filter(|set| rule.covers(&set.object.name)) {
        let pool = sample.limited_to(Some(&set.object.name));
        if rule.evaluate(&pool) != Truth::True {
            continue;
        }
        match grow_set(cx, rule, growth, set, &pool) {
            Ok(Some(change)) => return Ok(Some(change)),
            Ok(None) => {}
            Err(blocked) => result = Err(blocked),
        }
    }
    result
}

fn grow_set<'a>(
    cx: &Context<'a>,
    rule: &ScaleRule,
    growth: Growth,
    set: &'a SetFacts,
    sample: &Sample,
) -> Result<Option<Change<'a>>, Blocked> {
    let Context { world, record, .. } = *cx;
    wait(unsettled(world, record))?;
    cooled_down(world, &rule.step)?;
    let sample = &without_failed(cx, rule, sample)?;
    let members = growable(world, record).filter(|name| sample.members.iter().any(|member| member.name == **name));
    let smallest = members.filter_map(|name| Some(world.claims.get(name)?.size?.capacity)).min();
    let from = smallest.ok_or_else(|| Blocked::defer(Rule::PolicyRule, "the capacity of the PVCs is unknown"))?;
    let step = step(growth, from, sample);
    if step == 0 {
        return Ok(None);
    }
    let to = from.saturating_add(step).div_ceil(GIB).saturating_mul(GIB).min(growth.max);
    if to <= from {
        let setting = if rule.is_short_form { "scale.volumes.max" } else { "growVolumes.max" };
        return Err(refuse(format!("cannot grow the volumes: `{setting}` is {}", format_size(growth.max))));
    }
    let annotations = json!({ GROWN_BY_RULE: format_size(to), GROWN_AT: world.clock.map(rfc3339) });
    let name = &set.object.name;
    Ok(Some(Change {
        set,
        patch: json!({ "metadata": { "annotations": annotations } }),
        description: format!("growing the volumes of {name} from {} to {}", format_size(from), format_size(to)),
    }))
}

/// Leaves out the members whose expansion has failed. Their volumes stay full, and would drive the others to the rule's limit.
fn without_failed(cx: &Context<'_>, rule: &ScaleRule, sample: &Sample) -> Result<Sample, Blocked> {
    let mut rest = sample.clone();
    rest.members.retain(|member| failure(cx.world, cx.record, &member.name).is_none());
    let is_needed_without = !rest.members.is_empty() && rule.evaluate(&rest) == Truth::True;
    if rest.members.len() < sample.members.len() && !is_needed_without {
        let why = "the volumes that need more room cannot grow: see the condition VolumeExpansionFailed";
        return Err(Blocked::defer(Rule::PolicyRule, why));
    }
    Ok(rest)
}

/// Takes back a growth that the storage driver has refused, as far as the rules no longer allow it.
pub(super) fn withdraw_infeasible<'a>(cx: &Context<'a>) -> Option<Change<'a>> {
    let world = cx.world;
    let mut refused = world.claims.iter().filter(|(name, claim)| is_infeasible(claim) && world.declares(name));
    refused.find_map(|(name, _)| {
        let set = expansion::grown_on(world, world.set_of(name)?);
        let grown = set.automation.grown?;
        let limit = largest_size(world, set).filter(|limit| *limit < grown)?;
        Some(Change {
            set,
            patch: json!({ "metadata": { "annotations": { GROWN_BY_RULE: format_size(limit) } } }),
            description: format!(
                "requesting {} for the volumes of {}, because the storage driver refuses {}",
                format_size(limit),
                set.object.name,
                format_size(grown)
            ),
        })
    })
}

/// The largest size that a rule may give the volumes of this StatefulSet.
fn largest_size(world: &ObservedState, set: &SetFacts) -> Option<u64> {
    let mut largest = None;
    for rule in world.policy.all_rules() {
        let applies = world.racks.fixed_total().is_none() || rule.covers(&set.object.name);
        if applies && let Step::Grow(growth) = rule.step {
            largest = largest.max(Some(growth.max));
        }
    }
    largest
}

/// The bytes to add to volumes of this size.
fn step(growth: Growth, size: u64, sample: &Sample) -> u64 {
    let by_percent = growth.percent.map_or(0, |percent| size.saturating_mul(percent.into()).div_ceil(100));
    // A burst of writes says little about the next hours, and volumes cannot shrink.
    let by_forecast = growth.to_last.map_or(0, |duration| shortfall(sample, duration).min(size));
    by_percent.max(by_forecast).max(growth.amount.unwrap_or(0))
}

/// The most bytes that a volume lacks to keep filling at its present rate for so long.
fn shortfall(sample: &Sample, duration: Duration) -> u64 {
    let wanted_hours = duration.as_secs_f64() / 3600.0;
    let mut most: f64 = 0.0;
    for member in sample.members.iter().filter(|member| member.holds_data && !member.disk_is_cache) {
        let Some(free_gib) = member.values.get(&Measure::DiskFree) else { continue };
        let hours = member.values.get(&Measure::HoursUntilFull).copied().unwrap_or(NOT_FILLING_HOURS);
        if hours <= 0.0 {
            return u64::MAX;
        }
        most = most.max(free_gib * (wanted_hours / hours - 1.0));
    }
    (most * GIB as f64) as u64
}
