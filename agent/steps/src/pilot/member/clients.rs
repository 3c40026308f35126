//! Acts for new clients that cannot reach a working server: it hangs before their login, or its pod is not ready.

use crate::pilot::Pilot;
use policies::health::{LoginMonitor, may_restart_for_logins};
use policies::plan::Verdict;
use protocol::database::DatabasePhase;
use protocol::health::{Demotion, RoleMove};
use protocol::primary::Successor;
use protocol::time::Timestamp;
use std::time::Duration;

const PRIMARY_LOGIN_EVERY: Duration = Duration::from_secs(5);
const LOGIN_EVERY: Duration = Duration::from_secs(10);

impl Pilot {
    /// How often to try a new connection to the server. `None` while it does not serve.
    pub fn login_interval(&self) -> Option<Duration> {
        if self.phase() != DatabasePhase::Serving {
            return None;
        }
        Some(if self.is_primary() { PRIMARY_LOGIN_EVERY } else { LOGIN_EVERY })
    }

    /// Whether the server serves while its pod terminates or its decommission is open.
    pub fn is_about_to_stop(&self) -> bool {
        let operation = match &self.leadership {
            Some(leading) => leading.operation.as_ref(),
            None => {
                let coordinator = self.glance.coordinator.as_ref().and_then(|(id, _)| self.view.peers.get(&id.name));
                coordinator.and_then(|peer| peer.report.as_ref()?.operation.as_ref())
            }
        };
        let is_leaving = operation.is_some_and(|open| open.kind == "leave" && open.subject == self.own().as_str());
        let is_terminating = self.member.launcher.as_ref().is_some_and(|status| status.terminating);
        (is_leaving || is_terminating) && self.phase() == DatabasePhase::Serving
    }

    pub(crate) fn respond_to_hung_logins(&mut self, now: Timestamp) {
        if self.phase() != DatabasePhase::Serving || self.view.woken {
            self.health.logins = LoginMonitor::default();
        }
        if !self.health.logins.is_hung() {
            return;
        }
        let Some(own) = self.own_health(now) else { return };
        if may_restart_for_logins(&own, &self.describe_peers(now), &self.setup.rules.policy.health) {
            self.health.killed_for_logins = Some(now);
            self.health.logins = LoginMonitor::default();
            self.kill_server(now);
            let fact = "its server answers no new connection: its pilot kills it, and the other members go on";
            self.log_health(now, Verdict::Act, fact.to_owned());
        }
    }

    pub(crate) fn hand_over_if_unready(&mut self, now: Timestamp) {
        let Some(due) = self.role_move().filter(|due| due.from == *self.own() && !due.without_pilot) else { return };
        let command = due.hand_over();
        let fact = format!("its pod is not ready, so it hands the primary role to {}", due.to);
        if let Some(call) = self.begin_hand_over(now, command, None) {
            self.out.push(call);
            self.log_health(now, Verdict::Act, fact);
        }
    }

    /// What this member should do now about an unready primary whose pilot is down.
    pub fn demotion(&self) -> Option<Demotion> {
        let due = self.role_move().filter(|due| due.without_pilot && due.from != *self.own())?;
        if self.view.hears(&due.from) {
            return None;
        }
        let identity = self.member.database.identity.clone()?;
        let own = Successor::new(self.own().clone(), identity, self.setup.database);
        Some(Demotion { term: due.term, successor: (due.to == *self.own()).then_some(own) })
    }

    /// The move that the coordinator calls for in this member's term.
    fn role_move(&self) -> Option<&RoleMove> {
        let term = self.admin.of_driver()?.term?;
        let due = match &self.leadership {
            Some(leading) => leading.routing.unready.role_move()?,
            None => {
                let current = self.glance.coordinator.as_ref().filter(|(_, epoch)| *epoch >= self.durable.floor);
                let (coordinator, _) = current?;
                self.health_of_peer(&coordinator.name)?.role_move.as_ref()?
            }
        };
        (due.term == term && !self.view.woken).then_some(due)
    }
}
