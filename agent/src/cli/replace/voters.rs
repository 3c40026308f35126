//! The checks for a database whose members all have all data, and which the pilots can recover from one survivor.

use super::plan::{Observed, live_report};
use anyhow::bail;
use policies::assess::downtime::DATA_DAMAGED;
use policies::reconcile::conditions::DATABASE_CRASHING;
use protocol::admin::{AdminReport, MemberRole};
use protocol::database::DatabasePhase;
use protocol::id::PilotName;

/// What deleting the member's volume may cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Risk {
    /// Data that has no other replica.
    SingleReplicas,
    /// One copy, while a majority keeps serving.
    Redundancy,
    /// One copy, while a group serves that has shrunk to no more than half of the members.
    LastCopies,
    /// Writes that no survivor has, because the majority is down.
    AcknowledgedWrites,
}

impl Risk {
    pub(super) fn warning(self) -> &'static str {
        match self {
            Self::SingleReplicas => "Data with a single replica on this member will be lost.",
            Self::Redundancy => "A majority of the members serves, and has all data. It must stay up meanwhile.",
            Self::LastCopies => {
                "The group has all data, but on no more than half of the members. They must stay up meanwhile."
            }
            Self::AcknowledgedWrites => {
                "NO MAJORITY SERVES, so this volume may have the only copy of acknowledged writes. If the member can \
                 return with it, wait for that: nothing is lost then."
            }
        }
    }
}

/// Whether the member's data is known to be wrong, so that it may be replaced although it runs.
pub(super) fn is_reported_as_damaged(observed: &Observed) -> bool {
    let member = &observed.member;
    let has_fault =
        |own: &AdminReport| [DATA_DAMAGED, DATABASE_CRASHING].iter().any(|kind| own.conditions.contains_key(*kind));
    let reports = observed.record.members.keys().filter_map(|name| report(observed, name));
    let mut inconsistent = reports.flat_map(|report| &report.inconsistent_members);
    observed.can_recover
        && (report(observed, member).is_some_and(has_fault) || inconsistent.any(|name| name == member.as_str()))
}

/// Refuses if the member is needed for the majority, or for a recovery.
pub(super) fn risk(observed: &Observed) -> anyhow::Result<Risk> {
    let Observed { member, record, state, .. } = observed;
    let others = || record.members.keys().filter(|name| *name != member).filter_map(|name| report(observed, name));
    let has_no_vote = |report: &AdminReport| report.role == Some(MemberRole::Secondary) && !report.voter;
    let voters = record.members.keys().filter(|name| !report(observed, name).is_some_and(has_no_vote)).count();
    let serving = others().filter(|report| report.available == Some(true) && !has_no_vote(report)).count();
    if serving * 2 > voters {
        return Ok(Risk::Redundancy);
    }
    let is_serving = live_report(state, member).is_some_and(|report| report.database.phase == DatabasePhase::Serving);
    let is_in_group = |report: &AdminReport| report.group.as_ref().is_some_and(|group| group.active().is_some());
    if !is_serving && serving > 0 && others().any(is_in_group) {
        return Ok(Risk::LastCopies);
    }
    if is_serving || serving > 0 {
        let others_that_vote = voters - usize::from(!report(observed, member).is_some_and(has_no_vote));
        bail!(
            "only {serving} of the {others_that_vote} members besides {member} report that they serve, which is no \
             majority of the cluster: bring the others back first"
        );
    }
    if report(observed, member).is_some_and(runs_on_its_data) {
        bail!("{member} runs on its data, and only lacks a majority: bring the other members back, or give those up");
    }
    if !others().any(runs_on_its_data) {
        bail!(
            "{member} may hold the last copy of the data, because no other member runs on its own: bring one back, or \
             restore a backup into a new cluster"
        );
    }
    Ok(Risk::AcknowledgedWrites)
}

/// Whether a member without a majority has opened its data, so that a recovery could start from it.
fn runs_on_its_data(report: &AdminReport) -> bool {
    report.position.is_some_and(|position| position > 0) || report.group.is_some()
}

/// The admin report of a member whose pilot is reachable.
fn report<'a>(observed: &'a Observed, name: &PilotName) -> Option<&'a AdminReport> {
    live_report(&observed.state, name)?;
    observed.admin.get(name).map(|report| &**report)
}
