//! Keeps the role label of each pod in step with the database, so that the write and read Services lead to the right members.
//!
//! No data depends on the label, because a deposed primary cannot commit. So a pod keeps its label while its pilot cannot tell:
//! restarting a pilot must not take its database out of a Service.

use crate::assess::clients::withholds_label;
use crate::assess::{agents, down, primary};
use crate::guard;
use crate::plan::{Action, Plan, Rule, Verdict};
use crate::world::{Context, Outranked};
use protocol::admin::MemberRole;
use protocol::database::DatabasePhase;
use protocol::id::PilotName;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use protocol::record::OperationKind;

/// Changes one label. The former primary loses its label before the new one gets it, unless that one holds its logins. Then the
/// order is reversed, so that the write Service is never empty.
pub(crate) fn follow(cx: &Context<'_>, plan: &mut Plan) -> Result<Option<Plan>, Outranked> {
    if !cx.world.traits.has_primary {
        return Ok(None);
    }
    let next = primary::next(cx);
    let primary = next.or_else(|| primary::current(cx));
    let mut changes = Vec::new();
    for (name, pod) in &cx.world.pods {
        let found = pod.role;
        let wanted = wanted_label(cx, name, found, primary);
        if wanted != found {
            changes.push((name, pod, found, wanted));
        }
    }
    let is_primary = |label: Option<RoleLabel>| label == Some(RoleLabel::Primary);
    changes.sort_by_key(|(_, _, found, wanted)| {
        let (is_former, is_new) = (is_primary(*found), is_primary(*wanted));
        if next.is_some() { (!is_new, !is_former) } else { (!is_former, !is_new) }
    });

    let mut former_primary_is_labelled = false;
    let mut next_lacks_label = false;
    for (name, pod, found, wanted) in changes {
        if let Some(why) = cx.world.labels_refused.get(&pod.object.uid) {
            let fact = format!(
                "cannot change its label {ROLE_LABEL}, so a Service that selects on it may lead to the wrong member: {why}"
            );
            plan.note(Verdict::Refuse, name, Rule::DriftCorrected, fact);
            former_primary_is_labelled |= is_primary(found);
            next_lacks_label |= next == Some(name);
            continue;
        }
        if (is_primary(wanted) && former_primary_is_labelled) || (is_primary(found) && next_lacks_label) {
            continue;
        }
        let fact = match wanted {
            Some(RoleLabel::Primary) if next.is_some() => "it holds logins until it is the primary: labelling its pod",
            Some(RoleLabel::Primary) => "it is the primary: labelling its pod",
            Some(_) if is_primary(found) => "it is no longer the primary: labelling its pod as a replica",
            Some(_) => "it has caught up with the primary: labelling its pod as a replica",
            None if withholds_label(cx, name) => "this is not the primary site: removing its pod's role label",
            None if is_primary(found) && next.is_some() => "it is handing over: removing its pod's role label",
            None if is_primary(found) => "it is no longer the primary: removing its pod's role label",
            None if is_leaving(cx, name) => "it is being decommissioned: removing its pod's role label",
            None => "it is not a caught-up secondary: removing its pod's role label",
        };
        let action = Action::LabelPod { pod: pod.object.target(cx.world.epoch)?, role: wanted };
        return Ok(Some(plan.clone().act(action, name, Rule::DriftCorrected, fact)));
    }
    Ok(None)
}

/// Whether this member's decommission is open and can go on. One that is held up may be the only replica left for reads.
fn is_leaving(cx: &Context<'_>, name: &PilotName) -> bool {
    let Some(OperationKind::Decommission { leaver, granted, .. }) =
        cx.record.intent.as_ref().map(|intent| &intent.kind)
    else {
        return false;
    };
    if leaver.name != *name {
        return false;
    }
    *granted || (!cx.world.is_paused() && guard::enough_serving(cx.world, cx.record, Some(name)).is_ok())
}

fn wanted_label(
    cx: &Context<'_>,
    name: &PilotName,
    found: Option<RoleLabel>,
    primary: Option<&PilotName>,
) -> Option<RoleLabel> {
    if withholds_label(cx, name) {
        return None;
    }
    if primary == Some(name) {
        return Some(RoleLabel::Primary);
    }
    if !cx.record.members.contains_key(name) {
        return None;
    }
    let keeps_readers = primary::serving_report(cx, name).is_some_and(|report| report.keeps_readers);
    if primary::is_caught_up(cx, name) || (keeps_readers && found == Some(RoleLabel::Replica)) {
        return if is_leaving(cx, name) { None } else { Some(RoleLabel::Replica) };
    }
    let phase = cx.world.live_report(name).map_or(DatabasePhase::Unknown, |report| report.database.phase);
    let role = primary::serving_report(cx, name).and_then(|report| report.role);
    let keeps_label = match found {
        // Without a known successor, an empty write Service would help no client.
        Some(RoleLabel::Primary) => primary.is_none() && matches!(role, None | Some(MemberRole::Primary)),
        // The pod can stay ready without its pilot, so it must lose its label once its data may be old.
        Some(_) | None => {
            phase == DatabasePhase::Unknown
                && !down::database_sees_it_down(cx.world, cx.record, name)
                && !cx.world.pods.get(name).is_some_and(agents::is_down)
        }
    };
    if keeps_label { found } else { None }
}
