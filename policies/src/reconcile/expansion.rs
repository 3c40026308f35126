//! Expands the members' PVCs to the requested size. The storage driver does the work, and no database is restarted.

use crate::plan::condition::{EXPANSION_REFUSED, VOLUMES_EXPANDING};
use crate::plan::{Act, Plan, Rule};
use crate::policy::automation::format_size;
use crate::world::{ClaimFacts, Context, Outranked, Owned, SetFacts, World};
use protocol::id::PilotName;
use protocol::request::{PREFIX, STORAGE_SIZE};
use serde_json::json;

/// Expands the next PVC that is too small, or reports how the expansion stands.
pub(crate) fn advance(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    // A new member needs the room before it receives its data.
    let newcomers = world.claims.keys().filter(|name| !record.members.contains_key(*name) && world.declares(name));
    let claims = || {
        record.members.keys().chain(newcomers.clone()).filter_map(|name| {
            let claim = world.claims.get(name).filter(|claim| !claim.terminating)?;
            Some((claim, claim.size?, wanted(world, world.set_of(name)?)?))
        })
    };
    let mut refusal = world.sets().find_map(malformed_request);
    for (claim, _, wanted) in claims().filter(|(_, size, wanted)| size.requested < *wanted) {
        let name = &claim.object.name;
        let Some(why) = world.corrections_paused.get(&Owned::Claim(name.clone())) else {
            return expand(world, plan, claim, wanted).map(Some);
        };
        refusal.get_or_insert_with(|| format!(
            "cannot expand PVC {name} to {}: {why}. Its StorageClass needs `allowVolumeExpansion: true`, and the quota \
             must allow the size. Fix that or request the old size again",
            format_size(wanted)
        ));
    }
    if let Some(plan) = cx.update_condition(plan, EXPANSION_REFUSED, refusal, None)? {
        return Ok(Some(plan));
    }
    let growing = claims().find(|(_, size, _)| size.capacity < size.requested).map(|(claim, size, _)| {
        format!(
            "waiting for the storage driver to expand PVC {0} to {1}: `kubectl describe pvc {0}` shows its progress",
            claim.object.name,
            format_size(size.requested)
        )
    });
    cx.update_condition(plan, VOLUMES_EXPANDING, growing, None)
}

/// Why this pod should not join yet: a larger PVC is about to be requested for it. A refused request holds up nothing, and neither
/// does the storage driver, which may need a restart of the pod.
pub(crate) fn due_before_join(world: &World, name: &PilotName) -> Option<String> {
    let (claim, wanted) = (world.claims.get(name)?, wanted(world, world.set_of(name)?)?);
    let was_tried = world.corrections_paused.contains_key(&Owned::Claim(claim.object.name.clone()));
    (claim.size?.requested < wanted && !was_tried)
        .then(|| format!("its PVC is expanded to {} first", format_size(wanted)))
}

/// The size that the PVCs of a StatefulSet should have at least.
pub(crate) fn wanted(world: &World, set: &SetFacts) -> Option<u64> {
    let of_cluster = world.set.storage.max(world.document.as_ref().and_then(|document| document.storage));
    let of_pool = match world.racks.pools.get(&set.object.name) {
        Some(_) if world.has_adopted_pools() => None,
        Some(pool) if pool.storage.is_some() => pool.storage,
        Some(_) if world.racks.named.contains(&set.object.name) => of_cluster,
        // A pool that is not listed may have had a size of its own.
        Some(_) | None if world.racks.are_in_use() => None,
        Some(_) | None => of_cluster,
    };
    // Racks grow together, and pools separately.
    let grown = if world.racks.fixed_total().is_some() { set } else { &world.set }.automation.grown;
    of_pool.max(set.storage).max(grown)
}

fn malformed_request(set: &SetFacts) -> Option<String> {
    (set.storage.is_none() && set.requests.contains_key(STORAGE_SIZE)).then(|| {
        format!(
            "annotation {PREFIX}{STORAGE_SIZE} on StatefulSet {} is not a size: write it like 200Gi",
            set.object.name
        )
    })
}

fn expand(world: &World, plan: &Plan, claim: &ClaimFacts, bytes: u64) -> Result<Plan, Outranked> {
    let (owned, size) = (Owned::Claim(claim.object.name.clone()), format_size(bytes));
    let patch = json!({ "spec": { "resources": { "requests": { "storage": size } } } });
    let act = Act::Correct(owned.clone(), claim.object.target(world.epoch)?, patch);
    Ok(plan.clone().act(act, owned, Rule::VolumesGrow, format!("requesting {size} of storage")))
}
