//! Records what the last deployment has chosen, so that the next one cannot change the cluster by accident.

use crate::assess::size;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::record::ClusterState;

/// Returns a plan if the cluster state lacks the defaults of the values, or the first declared size.
pub(crate) fn record(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let defaults = world.selected_defaults();
    if defaults != record.defaults {
        let change = |record: &mut ClusterState| record.defaults = defaults;
        return cx.write(plan.clone(), change, Rule::DefaultsKept, "recording the defaults of the values").map(Some);
    }
    let declared_on = size::is_declared_size_accepted(world, record).then(|| world.set.object.uid.clone());
    if declared_on == record.size_declared_on {
        return Ok(None);
    }
    let fact = match declared_on {
        Some(_) => "recording that `members` sets the size",
        None => "recording that `members` does not set the size",
    };
    let change = |record: &mut ClusterState| record.size_declared_on = declared_on;
    cx.write(plan.clone(), change, Rule::DocumentSize, fact).map(Some)
}
