//! Expands the members' PVCs to the requested size. The storage driver does the work, and no database is restarted.

use crate::assess::expansion::{self as assess, DRIVER_DEADLINE, Failure};
use crate::plan::condition::{EXPANSION_FAILED, EXPANSION_REFUSED, VOLUMES_EXPANDING};
use crate::plan::{Action, Plan, Rule};
use crate::policy::automation::format_size;
use crate::world::{ClaimFacts, ClaimSize, Context, ObservedState, Outranked, Owned, SetFacts};
use humantime::format_duration;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::request::{PREFIX, STORAGE_SIZE};
use serde_json::json;
use std::collections::BTreeMap;

/// A bound PVC of a member, or of a pod that is about to become one.
struct Volume<'a> {
    pod: &'a PilotName,
    claim: &'a ClaimFacts,
    size: ClaimSize,
    set: &'a SetFacts,
    /// The size that it should have at least, if one is requested.
    wanted: Option<u64>,
}

/// Expands the next PVC that is too small, or reports how the expansion stands.
pub(crate) fn advance(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let volumes = volumes(world, record);
    let mut refusal = world.sets().find_map(malformed_request);
    for Volume { claim, size, wanted, .. } in &volumes {
        let Some(wanted) = *wanted else { continue };
        let name = &claim.object.name;
        let is_too_small = size.requested < wanted;
        // Kubernetes lets a request fall, but not back to the capacity.
        let asks_too_much = assess::is_infeasible(claim) && size.capacity < wanted && wanted < size.requested;
        match world.corrections_paused.get(&Owned::Claim(name.clone())) {
            None if is_too_small || asks_too_much => return expand(world, plan, claim, wanted).map(Some),
            Some(why) if is_too_small => {
                refusal.get_or_insert_with(|| refused(name, wanted, why));
            }
            Some(why) if asks_too_much => {
                let size = format_size(wanted);
                refusal.get_or_insert_with(|| {
                    format!("cannot lower the request of PVC {name} to {size}, which needs Kubernetes 1.32: {why}")
                });
            }
            Some(_) | None => {}
        }
    }
    if let Some(plan) = cx.update_condition(plan, EXPANSION_REFUSED, refusal, None)? {
        return Ok(Some(plan));
    }
    let mut timers = BTreeMap::new();
    let mut failed = Vec::new();
    let mut growing = None;
    for volume in volumes.iter().filter(|volume| volume.size.capacity < volume.size.requested) {
        timers.extend(assess::timer(world, record, volume.pod).map(|timer| (volume.pod.clone(), timer)));
        match assess::failure(world, record, volume.pod) {
            Some(failure) => failed.push((volume, failure)),
            None => growing = growing.or(Some(volume)),
        }
    }
    if let Some(plan) = cx.update_condition(plan, EXPANSION_FAILED, describe_failures(world, &failed), None)? {
        return Ok(Some(plan));
    }
    if let Some(plan) = cx.update_condition(plan, VOLUMES_EXPANDING, growing.map(describe_wait), None)? {
        return Ok(Some(plan));
    }
    if timers == record.expansions {
        return Ok(None);
    }
    let written = cx.write(plan.clone(), |record| record.expansions = timers, Rule::VolumesGrow, "")?;
    Ok(Some(written.without_event()))
}

fn volumes<'a>(world: &'a ObservedState, record: &'a ClusterState) -> Vec<Volume<'a>> {
    // A new member needs the room before it receives its data.
    let newcomers = world.claims.keys().filter(|name| !record.members.contains_key(*name) && world.declares(name));
    let volume = |pod: &'a PilotName| {
        let claim = world.claims.get(pod).filter(|claim| !claim.terminating)?;
        let set = world.set_of(pod)?;
        Some(Volume { pod, claim, size: claim.size?, set, wanted: wanted(world, set) })
    };
    record.members.keys().chain(newcomers).filter_map(volume).collect()
}

fn refused(claim: &str, wanted: u64, why: &str) -> String {
    format!(
        "cannot expand PVC {claim} to {}: {why}. Its StorageClass needs `allowVolumeExpansion: true`, and the quota \
         must allow the size. Fix that or request the old size again",
        format_size(wanted)
    )
}

fn describe_wait(volume: &Volume<'_>) -> String {
    format!(
        "waiting for the storage driver to expand PVC {0} to {1}: `kubectl describe pvc {0}` shows its progress",
        volume.claim.object.name,
        format_size(volume.size.requested)
    )
}

/// Describes the first failure with its remedy, and counts the others.
fn describe_failures(world: &ObservedState, failed: &[(&Volume<'_>, Failure)]) -> Option<String> {
    let (volume, failure) = failed.first()?;
    let claim = &volume.claim.object.name;
    let size = format_size(volume.size.requested);
    let error = volume.claim.expansion.error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
    let mut message = match failure {
        Failure::Infeasible => format!(
            "the storage driver cannot expand PVC {claim} to {size}{error}. Remove that cause, or {}",
            way_to_request_less(world, volume)
        ),
        Failure::NeedsRestart => format!(
            "the file system of PVC {claim} has not grown to {size} while it is mounted{error}. Run `pilot restart {}`",
            volume.pod
        ),
        Failure::Overdue => format!(
            "the storage driver has not expanded PVC {claim} to {size} within {}{error}. Read `kubectl describe pvc \
             {claim}` and the log of the driver's resizer",
            format_duration(DRIVER_DEADLINE)
        ),
    };
    if failed.len() > 1 {
        message.push_str(&format!(". In all, {} PVCs are affected", failed.len()));
    }
    Some(message)
}

fn way_to_request_less(world: &ObservedState, volume: &Volume<'_>) -> String {
    let capacity = format_size(volume.size.capacity);
    let requested = Some(volume.size.requested);
    if grown_on(world, volume.set).automation.grown == requested {
        format!("lower `scale.volumes.max` or the rule's `growVolumes.max` to a size above {capacity}")
    } else if volume.wanted == requested {
        format!("lower `storage.size`, or run `pilot expand`, with a size above {capacity}")
    } else {
        format!("lower the PVC's request to a size above {capacity}")
    }
}

/// The StatefulSet on which rules record the size of this one's PVCs. Racks grow together, and pools separately.
pub(crate) fn grown_on<'a>(world: &'a ObservedState, set: &'a SetFacts) -> &'a SetFacts {
    if world.racks.fixed_total().is_some() { set } else { &world.set }
}

/// Why this pod should not join yet: a larger PVC is about to be requested for it. A refused request holds up nothing, and neither
/// does the storage driver, which may need a restart of the pod.
pub(crate) fn due_before_join(world: &ObservedState, name: &PilotName) -> Option<String> {
    let (claim, wanted) = (world.claims.get(name)?, wanted(world, world.set_of(name)?)?);
    let was_tried = world.corrections_paused.contains_key(&Owned::Claim(claim.object.name.clone()));
    (claim.size?.requested < wanted && !was_tried)
        .then(|| format!("its PVC is expanded to {} first", format_size(wanted)))
}

/// The size that the PVCs of a StatefulSet should have at least.
pub(crate) fn wanted(world: &ObservedState, set: &SetFacts) -> Option<u64> {
    let of_cluster = world.set.storage.max(world.document.as_ref().and_then(|document| document.storage));
    let of_pool = match world.racks.pools.get(&set.object.name) {
        Some(_) if world.has_adopted_pools() => None,
        Some(pool) if pool.storage.is_some() => pool.storage,
        Some(_) if world.racks.named.contains(&set.object.name) => of_cluster,
        // A pool that is not listed may have had a size of its own.
        Some(_) | None if world.racks.are_in_use() => None,
        Some(_) | None => of_cluster,
    };
    of_pool.max(set.storage).max(grown_on(world, set).automation.grown)
}

fn malformed_request(set: &SetFacts) -> Option<String> {
    (set.storage.is_none() && set.requests.contains_key(STORAGE_SIZE)).then(|| {
        format!(
            "annotation {PREFIX}{STORAGE_SIZE} on StatefulSet {} is not a size: write it like 200Gi",
            set.object.name
        )
    })
}

fn expand(world: &ObservedState, plan: &Plan, claim: &ClaimFacts, bytes: u64) -> Result<Plan, Outranked> {
    let (owned, size) = (Owned::Claim(claim.object.name.clone()), format_size(bytes));
    let patch = json!({ "spec": { "resources": { "requests": { "storage": size } } } });
    let act = Action::Correct(owned.clone(), claim.object.target(world.epoch)?, patch);
    Ok(plan.clone().act(act, owned, Rule::VolumesGrow, format!("requesting {size} of storage")))
}
