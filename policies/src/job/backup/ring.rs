//! Backups of a token ring in which members are down. Each driver checks that the others hold every range.

use crate::assess::availability::not_all_serving;
use crate::assess::down;
use crate::assess::peers::schema_unsettled;
use crate::assess::spares::{may_have_single_replicas, take_over};
use crate::world::Observed;
use protocol::internal::spares::vacancies;
use protocol::record::{ClusterRecord, Intent, IntentKind};

/// The cluster state without the members that stay down, or what a backup without them waits for. `None` if none does.
pub(super) fn survivors(world: &Observed<'_>, record: &ClusterRecord) -> Result<Option<ClusterRecord>, String> {
    if !take_over(world) {
        return Ok(None);
    }
    let down = down::members(world, record);
    let Some(dead) = down.first() else { return Ok(None) };
    let mut rest = record.clone();
    rest.members.retain(|name, _| !down.contains(name));
    if let Some(why) = not_all_serving(world, &rest, None).or_else(|| schema_unsettled(world, &rest, None)) {
        return Err(why);
    }
    if rest.members.len() < down.len() {
        return Err(format!("{} of {} members are down", down.len(), record.members.len()));
    }
    if may_have_single_replicas(world, rest.members.keys()) {
        return Err(format!("{dead} is down, and some data may have no other replica"));
    }
    Ok(Some(rest))
}

/// Whether this operation waits for a member that is down, or replaces one. The other members then keep their ranges.
pub(super) fn concerns_dead_member(world: &Observed<'_>, record: &ClusterRecord, intent: &Intent) -> bool {
    match &intent.kind {
        IntentKind::Replace { identity, .. } => vacancies(record).values().any(|(retired, _)| *retired == identity),
        IntentKind::Restart { .. } | IntentKind::Leave { granted: false, .. } => {
            !down::members(world, record).is_empty()
        }
        IntentKind::Form { .. } | IntentKind::Join { .. } | IntentKind::Leave { granted: true, .. } => false,
    }
}
