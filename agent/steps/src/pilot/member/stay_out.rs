//! Keeps a server stopped that was killed because every write waited for its slow volume.
//!
//! The pilot withdraws the launcher's permission, and the member later returns as it does in a new pod. The pilot persists nothing, so
//! its next process starts the server.

use crate::effect::LocalAct;
use crate::pilot::Pilot;
use policies::health::{Absence, may_stay_out};
use policies::plan::Verdict;
use protocol::admin::AdminReport;
use protocol::time::Timestamp;

impl Pilot {
    pub(super) fn stays_out(&self) -> bool {
        self.sick_volume.spared_at.is_some()
    }

    /// Keeps the launcher from restarting the server, or lets the member return.
    pub(super) fn review_absence(&mut self, now: Timestamp) {
        let Some(spared_at) = self.sick_volume.spared_at else { return };
        if self.view.woken {
            return;
        }
        let is_all_served =
            self.view.live().filter_map(|(_, _, report)| AdminReport::derived_facts(&report.database)?.available).min();
        let own = Absence {
            volume: self.health.condition,
            is_voter: AdminReport::derived_facts(&self.report(now).database).is_none_or(|admin| admin.voter),
            has_sole_role: self.has_sole_role(now),
            is_all_served,
            unconfirmed_for: now.since(spared_at),
        };
        if !may_stay_out(own, &self.describe_peers(now), &self.setup.rules.policy.health) {
            self.sick_volume.end_absence();
            self.log_health(now, Verdict::Done, "its pilot no longer keeps the server stopped".to_owned());
            return;
        }
        if is_all_served == Some(true) {
            self.sick_volume.spared_at = Some(now);
        }
        if self.may_withdraw_permission(now) {
            let stop = self.local_effect(LocalAct::Stop);
            self.out.push(stop);
        }
    }

    fn may_withdraw_permission(&self, now: Timestamp) -> bool {
        let (Some(status), Some(identity)) = (&self.member.launcher, &self.durable.identity) else { return false };
        if status.permission.is_none() || status.terminating || status.leave.is_some() || self.leaving {
            return false;
        }
        // With this cluster state in memory, the member can return without the Kubernetes API and without its peers.
        self.api_says_current(identity) && self.may_try_to_drain(now)
    }
}
