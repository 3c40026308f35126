//! What follows the retirement of a member that is down: it loses its vote, and its server is stopped if it returns.
//!
//! Its pod and PVC stay. The database's own membership is the fence, so the old server can neither vote nor acknowledge.

use super::has_obeyed;
use crate::assess::availability::not_all_serving;
use crate::assess::peers::{line_of, rings};
use crate::assess::spares::take_over;
use crate::plan::record::without_voter;
use crate::plan::{ClaimMarks, Plan, Rule};
use crate::reconcile::marks;
use crate::world::{Context, Outranked};
use protocol::command::{CommandKind, CommandName};
use protocol::database::{DatabasePhase, RingStatus, VolumeState};
use protocol::id::{DatabaseIdentity, PilotName};
use protocol::record::spares::vacancies;
use protocol::report::Report;

const RULE: Rule = Rule::RetiredStaysOut;

/// Takes one retired member's vote in the mesh, or notes its retirement on its PVC.
pub(crate) fn record(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    let joiner = record.intent.as_ref().map(|intent| &intent.kind.subject().name);
    for (name, (identity, retirement)) in vacancies(record) {
        if joiner == Some(name) {
            continue;
        }
        if record.roster.iter().any(|voter| voter.name == *name) {
            let fact = format!("{name} is retired: it is no longer a voting member");
            return cx.write(plan.clone(), |record| without_voter(record, name), RULE, fact).map(Some);
        }
        let Some(claim) = world.claims.get(name).filter(|claim| claim.object.uid == retirement.claim) else { continue };
        let wanted = ClaimMarks { cluster: record.cluster.clone(), identity: Some(identity.clone()), retired: true };
        if claim.identity.as_ref() == Some(identity) && marks::lacks(claim, &wanted) {
            return marks::annotate(plan.clone(), world, name, claim, wanted).map(Some);
        }
    }
    Ok(None)
}

/// Stops the server of a retired member that has returned. Its launcher has started it, or it was only cut off.
pub(crate) fn stop_returned(cx: &Context<'_>, plan: &Plan) -> Option<Plan> {
    vacancies(cx.record).into_iter().find_map(|(name, (identity, retirement))| {
        let report = cx.world.live_report(name).filter(|report| runs_as(report, identity))?;
        // A pilot persists a command before it obeys.
        let can_obey = !cx.world.volume_condition(name).is_unwritable();
        let operation = &retirement.operation;
        if !can_obey || has_obeyed(report, operation, CommandName::EndAfterLeave) || !may_stop(cx, name, identity) {
            return None;
        }
        let fact = "it was retired while it was down: stopping its database, so that it can join as a new member";
        Some(plan.clone().order((name, report), operation, CommandKind::EndAfterLeave, RULE, fact))
    })
}

fn runs_as(report: &Report, identity: &DatabaseIdentity) -> bool {
    let database = &report.database;
    let is_on_volume = matches!(&database.volume, Some(VolumeState::Holds(found)) if found == identity);
    let is_itself = database.identity.as_ref().map_or(is_on_volume, |own| own == identity);
    is_itself && !matches!(database.phase, DatabasePhase::Held | DatabasePhase::Stopped)
}

/// Until the database has removed it, the others may need its vote or its data.
fn may_stop(cx: &Context<'_>, name: &PilotName, identity: &DatabaseIdentity) -> bool {
    let Context { world, record, .. } = *cx;
    let mut lines = rings(world, record, name).filter_map(|(_, ring)| line_of(ring, identity));
    let is_listed = lines.any(|line| line.status != RingStatus::Left && line.status != RingStatus::Joining);
    // A primary cannot remove itself, and a member leaves a replication group by stopping.
    let is_primary = world.traits.has_primary && world.is_leader(name);
    if take_over(world) {
        let is_down = world.live_report(name).is_some_and(|report| report.database.phase.is_down());
        return !is_listed || is_down || not_all_serving(world, record, None).is_none();
    }
    !is_listed || world.traits.regroups || (is_primary && not_all_serving(world, record, None).is_none())
}
