//! What a planned step would lose: the rows of tables that the database does not replicate.
//!
//! Such a step waits until the policy or an approval gives those tables up. A failover never asks.

use super::{primary, size};
use crate::plan::condition::ROWS_AT_RISK;
use crate::world::{Context, ObservedState};
use protocol::id::OperationPurpose;
use protocol::id::{OperationId, PilotName};
use protocol::record::ClusterState;
use protocol::unreplicated::TablesAtRisk;
use sha2::{Digest, Sha256};

/// Names are users' data, and a whole report must fit into 1 kB.
const MOST_NAMES: usize = 3;
const LONGEST_NAME: usize = 64;

/// A planned step that can lose rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step<'a> {
    /// Another member becomes the primary, on request or before a restart, a removal or a pilot update.
    Switchover,
    /// A standby cluster takes over.
    Move,
    /// This pod copies the data, and becomes a member.
    Join(&'a PilotName),
}

/// Rows that no other member gets.
pub(crate) struct Risk<'a> {
    pub(crate) primary: &'a PilotName,
    pub(crate) tables: &'a TablesAtRisk,
    /// The approval that gives them up. It ends with the primary's term, and with any change of the list.
    pub(crate) operation: OperationId,
    pub(crate) is_approved: bool,
}

/// The bounded report of these tables, without those that one of the patterns gives up.
pub fn tables_at_risk(tables: &[String], given_up: &[String]) -> TablesAtRisk {
    let mut report = TablesAtRisk::default();
    let mut digest = Sha256::new();
    for table in tables.iter().filter(|table| !is_given_up(table, given_up)) {
        digest.update(table);
        digest.update([0]);
        report.count += 1;
        if report.names.len() < MOST_NAMES {
            let printable = table.replace(char::is_control, "?");
            report.names.push(printable[..printable.floor_char_boundary(LONGEST_NAME)].to_owned());
        }
    }
    if report.count > 0 {
        report.digest = digest.finalize().iter().take(6).map(|byte| format!("{byte:02x}")).collect();
    }
    report
}

fn is_given_up(table: &str, patterns: &[String]) -> bool {
    patterns.iter().any(|pattern| match pattern.strip_suffix('*') {
        Some(prefix) => table.starts_with(prefix),
        None => pattern == table,
    })
}

/// The tables that the policy has not given up, if the primary has any.
pub(crate) fn risk<'a>(cx: &Context<'a>) -> Option<Risk<'a>> {
    let primary = primary::current(cx)?;
    let report = cx.world.admin(primary)?;
    // The primary's pilot is the last to be upgraded, so the others may know what it does not report.
    let of_others =
        || cx.record.members.keys().find_map(|name| primary::serving_report(cx, name)?.tables_at_risk.as_ref());
    let tables = report.tables_at_risk.as_ref().or_else(of_others)?;
    // A preview has a policy that the members have not read yet.
    let disposable = tables.names.iter().filter(|name| is_given_up(name, &cx.world.policy.rollout.disposable_tables));
    if disposable.count() >= tables.count {
        return None;
    }
    let term = report.term.unwrap_or_default();
    let operation = OperationId::new(format!("discard-rows-{term}-{}", tables.digest));
    let is_approved = cx.world.claims.get(primary).is_some_and(|claim| claim.approved.as_ref() == Some(&operation));
    Some(Risk { primary, tables, operation, is_approved })
}

/// What this step would lose and the remedy, as the end of a sentence that starts with the step. `None` if it may go ahead.
pub(crate) fn of_step(cx: &Context<'_>, step: Step<'_>) -> Option<String> {
    let risk = risk(cx).filter(|risk| !risk.is_approved)?;
    let rules = cx.world.database_rules();
    let effect = match step {
        // The deletion of a pod cannot be withdrawn, so waiting would only turn the switchover into a failover.
        Step::Switchover if primary::is_terminating(cx, risk.primary) => return None,
        Step::Switchover if !primary::has_other_voter(cx, risk.primary) => return None,
        Step::Switchover | Step::Move => "lose",
        Step::Join(name) if rules.joins_skip_tables() && !restores_redundancy(cx, name) => "lack",
        Step::Join(_) => return None,
    };
    let kind = rules.wording().unreplicated_tables;
    Some(format!("would {effect} the rows of the {kind} {}: {}", risk.tables, remedy(cx, &risk)))
}

/// What lets the planned steps go on.
pub(crate) fn remedy(cx: &Context<'_>, risk: &Risk<'_>) -> String {
    let replicate = cx.world.database_rules().wording().replicate_tables;
    let declare = "list them in the policy's `rollout.disposableTables`";
    if is_reported(cx) {
        format!("{replicate}, {declare}, or run `pilot approve {}`", risk.operation)
    } else {
        format!("{replicate}, or {declare}")
    }
}

/// Whether a risk gets a condition, and so an approval. A single member keeps such rows over a restart.
pub(crate) fn is_reported(cx: &Context<'_>) -> bool {
    cx.record.members.len() > 1 || cx.world.database_rules().joins_skip_tables()
}

/// Whether this pod is a spare, or takes the place of a member that was lost.
fn restores_redundancy(cx: &Context<'_>, name: &PilotName) -> bool {
    let mut retirements = cx.record.retired.values().filter(|retirement| retirement.name == *name);
    size::requested(cx).exclude(cx.world, name)
        || retirements.any(|retirement| retirement.operation.purpose() != OperationPurpose::Other)
}

/// Whether a node drain could move the primary and lose rows, and the pilots have no other member to restart.
pub(crate) fn holds_evictions(world: &ObservedState, record: &ClusterState) -> bool {
    let Some(approval) = record.condition(ROWS_AT_RISK.name).and_then(|condition| condition.approval.as_ref()) else {
        return false;
    };
    let is_primary = |name: &PilotName| world.claims.get(name).is_some_and(|claim| claim.object.name == approval.claim);
    let has_restarts_due = world.pods.iter().any(|(name, pod)| !is_primary(name) && world.is_outdated(pod));
    record.members.len() > 1 && !has_restarts_due
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn patterns_give_up_whole_names_and_prefixes() {
        let tables = names(&["cache.public.pages", "shop.public.carts", "shop.public.carts2"]);
        let report = tables_at_risk(&tables, &names(&["cache.*", "shop.public.carts"]));
        assert_eq!(report.to_string(), "shop.public.carts2");
        assert_eq!(tables_at_risk(&tables, &names(&["*"])), TablesAtRisk::default());
    }

    #[test]
    fn report_is_bounded_and_its_digest_covers_every_table() {
        let mut tables: Vec<String> = (0..1000).map(|number| format!("\n{}{number}", "é".repeat(100))).collect();
        let report = tables_at_risk(&tables, &[]);
        assert!(report.to_string().ends_with(" and 997 more"));
        assert!(report.names.iter().all(|name| name.len() <= LONGEST_NAME && name.starts_with('?')));
        tables[999].push('x');
        assert_ne!(tables_at_risk(&tables, &[]).digest, report.digest);
    }
}
