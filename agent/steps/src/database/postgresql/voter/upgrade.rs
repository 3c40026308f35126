//! The pilot's part in a major upgrade: it reports one as due, and derives each step from what its supervisor has stored.

use super::{Output, Voter};
use crate::database::postgresql::members::Roster;
use crate::database::postgresql::peer::Wish;
use crate::database::postgresql::upgrade::{Step, Upgrade, Verdict};
use election::VoterId;
use policies::database::postgresql::{CLIENTS_HELD, UPGRADE_BLOCKED, UPGRADE_FAILED, UPGRADE_NEEDS_REINDEX};
use protocol::admin::AdminReport;
use protocol::named_call::{Maintenance, MaintenanceScope};
use protocol::time::Timestamp;
use std::time::Duration;

/// How long clients are held for the other members to give up their votes.
const ALONE_WITHIN: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(super) struct Upgrading {
    /// The supervisor's last report. It outlasts the link, as the record on the volume does.
    pub(super) seen: Upgrade,
    /// When its roster last changed.
    since: Timestamp,
    /// The coordinator has commanded the upgrade with the current input.
    begins: bool,
    sent: Option<Step>,
}

impl Voter {
    /// A roster that has not changed is not taken again, so that a member that was removed from it stays out.
    pub(super) fn observe_upgrade(&mut self, seen: &Upgrade) {
        if seen.roster != self.upgrading.seen.roster {
            self.requests.roster.clone_from(&seen.roster);
            self.upgrading.since = self.now;
        }
        self.upgrading.seen.clone_from(seen);
    }

    /// A command for an earlier attempt has another name, and does nothing.
    pub(super) fn maintain(&mut self, name: &str) {
        let is_due = self.due_upgrade().is_some_and(|due| due.name == name);
        self.upgrading.begins = is_due && self.pilot.settled_voters().is_some() && !self.pilot.is_resigning();
    }

    /// The step for the supervisor, if it is a new one or `repeats` is set.
    pub(super) fn upgrade_output(&mut self, repeats: bool) -> Option<Output> {
        let step = self.next_step();
        self.upgrading.begins = false;
        let is_new = std::mem::replace(&mut self.upgrading.sent, step) != step;
        if is_new || repeats { step.map(Output::Upgrade) } else { None }
    }

    pub(super) fn report_upgrade(&self, report: &mut AdminReport) {
        report.maintenance.extend(self.due_upgrade());
        let seen = &self.upgrading.seen;
        let host = &self.address.host;
        let mut raise = |kind: &str, message: String| {
            report.conditions.insert(kind.to_owned(), message);
        };
        if seen.holds_clients {
            let message = format!(
                "{host} refuses clients during the major upgrade, until a standby has a copy of its data and votes again. \
                 Run `pilot status` for the progress"
            );
            raise(CLIENTS_HELD, message);
        }
        let Some(target) = seen.target else { return };
        if let Verdict::Failed(findings) = &seen.verdict {
            let message = format!(
                "the data cannot be upgraded to PostgreSQL {target}: {findings}. Fix this, and the check is repeated \
                 within a minute. To go back, revert the image and remove `upgradeFrom`"
            );
            raise(UPGRADE_BLOCKED, message);
        }
        if let Some(indexes) = &seen.stale_indexes {
            let message = format!(
                "after the upgrade to PostgreSQL {target}, queries may miss rows until you run REINDEX: {indexes}. Note \
                 this before you approve, because the condition ends with the upgrade"
            );
            raise(UPGRADE_NEEDS_REINDEX, message);
        }
        if let Some(failure) = &seen.failure
            && seen.failures == self.failed_upgrades()
        {
            let message = format!(
                "the upgrade to PostgreSQL {target} failed on {host}, and the data is unchanged: {failure}. Fix the cause \
                 and run `pilot approve` to try again, or revert the image and remove `upgradeFrom`"
            );
            raise(UPGRADE_FAILED, message);
        }
    }

    /// Each attempt has its own name, and therefore needs its own backup and approval.
    fn due_upgrade(&self) -> Option<Maintenance> {
        let seen = &self.upgrading.seen;
        let target = seen.target?;
        let is_unchecked = self.leads() && seen.verdict != Verdict::Passed;
        if !self.serves() || is_unchecked || seen.holds_clients || self.roster().is_some() {
            return None;
        }
        let name = format!("upgrade-to-{target}-attempt-{}", self.failed_upgrades().saturating_add(1));
        let reason = format!("converting the data to PostgreSQL {target} with pg_upgrade");
        Some(Maintenance::new(name, MaintenanceScope::Irreversible, reason))
    }

    fn failed_upgrades(&self) -> u32 {
        self.heard.all().map(|(_, status)| status.failed_upgrades).fold(self.upgrading.seen.failures, u32::max)
    }

    /// A member on the stored roster that will never vote again.
    fn departed_member(&self) -> Option<VoterId> {
        let stored = self.upgrading.seen.roster.as_ref()?;
        let wanted = self.requests.roster.as_ref()?;
        let is_leaving = |member: VoterId| self.heard.last(member).is_some_and(|status| status.wish == Wish::Leave);
        stored.members.iter().copied().find(|member| !wanted.members.contains(member) || is_leaving(*member))
    }

    fn next_step(&self) -> Option<Step> {
        if let Some(member) = self.departed_member() {
            return Some(Step::Forget(member));
        }
        match &self.requests.roster {
            Some(roster) if roster.alone => self.step_towards_conversion(),
            Some(roster) => self.step_towards_end(roster),
            None if self.upgrading.begins => Some(Step::Begin { failures: self.failed_upgrades() }),
            None => None,
        }
    }

    fn step_towards_conversion(&self) -> Option<Step> {
        if self.has_reached_roster() {
            Some(Step::Convert(self.term()))
        } else if self.pilot.source().is_some() {
            Some(Step::Deposed)
        } else if self.members().len() > 1 && self.now.since(self.upgrading.since) >= ALONE_WITHIN {
            Some(Step::Stalled)
        } else {
            None
        }
    }

    /// Under another primary, the coordinator admits the members that still lack a vote.
    fn step_towards_end(&self, roster: &Roster) -> Option<Step> {
        if self.follows() || self.has_reached_roster() {
            return Some(Step::End);
        }
        let has_second_copy = self.pilot.settled_voters()?.members.len() >= roster.members.len().min(2);
        if has_second_copy && self.upgrading.seen.holds_clients { Some(Step::Release) } else { None }
    }
}
