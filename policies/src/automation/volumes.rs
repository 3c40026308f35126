//! Rules that grow the data volumes.

use super::{Change, cooled_down, refuse, set_names, wait};
use crate::guard::Blocked;
use crate::plan::Rule;
use crate::policy::automation::{PolicyRule, format_size};
use crate::reconcile::expansion;
use crate::world::{Context, GROWN_BY_RULE, World};
use protocol::record::ClusterRecord;
use serde_json::json;

/// Most storage drivers allocate whole gibibytes.
const GIB: u64 = 1 << 30;

/// Which expansion is unfinished.
pub(super) fn unsettled(world: &World, record: &ClusterRecord) -> Option<String> {
    record.members.keys().find_map(|name| {
        let claim = world.claims.get(name)?;
        let size = claim.size?;
        let wanted = expansion::wanted(world, world.set_of(name)?).unwrap_or(0).max(size.requested);
        (size.capacity < wanted).then(|| format!("waiting for the expansion of PVC {}", claim.object.name))
    })
}

/// Requests more than the smallest volume has. Racks grow together, and pools separately.
pub(super) fn grow<'a>(cx: &Context<'a>, rule: &PolicyRule, percent: u32, max: u64) -> Result<Change<'a>, Blocked> {
    let Context { world, record, .. } = *cx;
    let mut sets = world.sets().filter(|set| rule.covers(&set.object.name));
    let set = match (world.racks.fixed_total(), sets.next(), sets.next()) {
        (None, ..) => &world.set,
        (Some(_), Some(set), None) => set,
        _ => return Err(refuse(format!("name the pool to grow: set `statefulSet` to one of {}", set_names(world)))),
    };
    wait(unsettled(world, record))?;
    cooled_down(world, world.rules.volumes_settled_for)?;
    let members = record.members.keys().filter(|name| rule.covers(name.set()));
    let smallest = members.map(|name| Some(world.claims.get(name)?.size?.capacity)).min().flatten();
    let from = smallest.ok_or_else(|| Blocked::defer(Rule::PolicyRule, "the capacity of a PVC is unknown"))?;
    let to = from.saturating_mul(u64::from(100 + percent)).div_ceil(100 * GIB).saturating_mul(GIB).min(max);
    if to <= from {
        return Err(refuse(format!("cannot grow the volumes: `growVolumes.max` is {}", format_size(max))));
    }
    Ok(Change {
        set,
        patch: json!({ "metadata": { "annotations": { GROWN_BY_RULE: format_size(to) } } }),
        description: format!(
            "growing the volumes of {} from {} to {}",
            set.object.name,
            format_size(from),
            format_size(to)
        ),
    })
}
