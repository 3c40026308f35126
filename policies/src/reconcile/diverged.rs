//! Records the members that have transactions which their group lacks, and requests approval to replace them.
//!
//! After an approval such a member is recorded as stale, so it is replaced on its own PVC, and its old data is moved aside.

use crate::assess::approval::APPROVE;
use crate::assess::regroup;
use crate::plan::condition::MEMBER_DIVERGED;
use crate::plan::{Plan, Rule};
use crate::world::{Context, Outranked};
use protocol::record::{Approval, ClusterState};
use std::collections::BTreeSet;

const RULE: Rule = Rule::ReplaceByApproval;

/// A member stays recorded until it is in a group again. After a restart it cannot detect divergence until a group runs.
///
/// A regroup ignores the transactions of a recorded member, so this must run before that member can get the write Service.
pub(crate) fn record_members(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if !world.traits.regroups {
        return Ok(None);
    }
    let recorded = &record.regroup.diverged;
    let mut names = Vec::new();
    let mut identities = BTreeSet::new();
    for (name, member) in &record.members {
        let report = world.admin(name);
        let has_diverged = report.is_some_and(|report| report.diverged.is_some());
        let is_in_group = report.and_then(|report| report.group.as_ref()?.active()).is_some();
        if has_diverged || (recorded.contains(&member.identity) && !is_in_group) {
            names.push(name.as_str());
            identities.insert(member.identity.clone());
        }
    }
    if identities == *recorded {
        return Ok(None);
    }
    let fact = if names.is_empty() {
        "no recorded member has transactions that the group lacks".to_owned()
    } else {
        format!("the group lacks transactions of {}", names.join(" and "))
    };
    let change = |record: &mut ClusterState| record.regroup.diverged = identities;
    cx.write(plan.clone(), change, RULE, fact).map(Some)
}

/// Sets or clears the condition, and applies its approval.
pub(crate) fn await_approval(cx: &Context<'_>, plan: &Plan) -> Result<Option<Plan>, Outranked> {
    let Context { world, record, .. } = *cx;
    if !world.traits.regroups {
        return Ok(None);
    }
    let stale = &record.stale;
    let mut undecided = record.members.iter().filter(|(_, member)| !stale.contains(&member.identity));
    let found = undecided.find_map(|(name, member)| {
        Some((name, member, world.admin(name)?.diverged.as_ref()?, world.claims.get(name)?))
    });
    let (Some((name, member, transactions, claim)), Some(_)) = (found, regroup::running_group(world, record)) else {
        if record.condition(MEMBER_DIVERGED.name).is_none() {
            return Ok(None);
        }
        let fact = format!("the condition {} no longer applies", MEMBER_DIVERGED.name);
        return cx.write(plan.clone(), |record| MEMBER_DIVERGED.withdraw(record), RULE, fact).map(Some);
    };
    let operation = record.name_operation("resync", name);
    if claim.approved.as_ref() == Some(&operation) {
        let change = |record: &mut ClusterState| {
            record.stale.insert(member.identity.clone());
            MEMBER_DIVERGED.withdraw(record);
        };
        return cx.write(plan.clone(), change, RULE, format!("{name} will copy all data again, as approved")).map(Some);
    }
    let claim = claim.object.name.clone();
    let message = format!(
        "{name} is kept out of the group, because it has {transactions}. To copy the group's data to it again, run `pilot \
         approve {operation}`, or annotate PVC {claim} with {APPROVE}={operation} yourself. Its present data and logs are \
         moved aside on its volume, which needs room for both copies."
    );
    cx.update_condition(plan, MEMBER_DIVERGED, Some(message), Some(Approval { operation, claim }))
}
