//! Warns of a replication group that has shrunk. It forgets members that stop, so a majority of it may be a single member.

use crate::assess::regroup;
use crate::plan::Plan;
use crate::plan::condition::GROUP_TOO_SMALL;
use crate::world::{Context, Outranked};
use protocol::id::PilotName;

/// Returns a plan if the condition has to be set, changed or cleared.
pub(crate) fn report(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    if !cx.world.traits.regroups {
        return Ok(None);
    }
    cx.update_condition(plan, GROUP_TOO_SMALL, message(cx), None)
}

fn message(cx: &Context<'_>) -> Option<String> {
    let Context { world, record, .. } = *cx;
    let group = regroup::running_group(world, record)?;
    let participants = regroup::participants(world, record);
    let inside = participants.iter().filter(|member| member.report.active() == Some(group));
    let view =
        inside.filter_map(|member| world.live_report(member.name)?.ring.as_deref()).max_by_key(|ring| ring.len())?;
    // The member of an open operation is out on purpose.
    let subject = record.intent.as_ref().map(|intent| &intent.kind.subject().name);
    let mut in_view = 0;
    let mut outside: Vec<&PilotName> = Vec::new();
    for (name, member) in &record.members {
        let is_inside = view.iter().any(|line| line.identity == member.identity);
        if is_inside {
            in_view += 1;
        } else if subject != Some(name) {
            outside.push(name);
        }
    }
    if outside.is_empty() || outside.len() < in_view {
        return None;
    }
    let names = outside.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(" and ");
    Some(format!(
        "the replication group runs without {names}, so commits are acknowledged without a majority of the {} members. \
         Members rejoin by themselves once they run: check `pilot status`",
        record.members.len()
    ))
}
