//! Keeps a member with a sick volume from being elected, and the other secondaries from replicating through it.
//!
//! Neither command is stored in the replica set's configuration, so a pilot that exits leaves nothing to undo.

use crate::view::View;
use crate::wire::{Endpoint, WireError, within};
use crate::{Mongo, election, endpoint, sync_source};
use bson::doc;
use policies::database::mongodb::TRAITS;
use policies::health::kill_delay;
use protocol::health::{CommitState, HealthReports, MemberHealth, VolumeCondition};
use protocol::primary::Successor;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::mongodb::member::{State, primary};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, sleep_until};

const STEER_EVERY: Duration = Duration::from_secs(2);
const COMMANDS_WITHIN: Duration = Duration::from_secs(4);
/// The time that the launcher gets to kill the server, and the peers to learn which member has resigned.
const KILLED_WITHIN: Duration = Duration::from_secs(1);
/// The time for the election, and for a secondary to give up a silent sync source.
const DISCONNECT_FOR: Duration = Duration::from_secs(15);
const DISCONNECT_EVERY: Duration = Duration::from_millis(500);
/// It is renewed only while there is a primary, so a sick member can still be elected if no other can.
const FREEZE_SECONDS: i32 = 15;

/// What the members' health requires of this member.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Steering {
    /// It must not stand for election, whatever its priority.
    abstains: bool,
    /// It must replicate from the primary, because another secondary may be stuck.
    avoids_chaining: bool,
    /// Its pilot has given up the primary role because the volume is unwritable.
    has_resigned: bool,
    /// Another member's pilot has done so.
    peer_has_resigned: bool,
    /// The number of peers that report their health.
    peers: usize,
    /// Its volume is unwritable and another member commits, so its own claim to be the primary means nothing.
    pub(crate) is_superseded: bool,
    /// Its only reachable peer is locked for a backup, so majority writes wait on purpose.
    pub(crate) awaits_backup: bool,
}

impl Steering {
    fn of(own: &MemberHealth, peers: &HealthReports) -> Self {
        let is_troubled = |peer: &MemberHealth| peer.volume.is_sick() || peer.commits == CommitState::Stalled;
        Self {
            abstains: own.volume.is_sick() && peers.values().any(|peer| !peer.volume.is_sick()),
            is_superseded: has_resigned(own) && peers.values().any(|peer| peer.commits == CommitState::Ok),
            avoids_chaining: peers.values().any(is_troubled),
            has_resigned: has_resigned(own),
            peer_has_resigned: peers.values().any(has_resigned),
            peers: peers.len(),
            awaits_backup: peers.len() == 1 && peers.values().all(|peer| peer.locked_for_backup),
        }
    }

    pub(crate) fn is_needed(self) -> bool {
        self.abstains || self.avoids_chaining
    }
}

fn has_resigned(member: &MemberHealth) -> bool {
    member.volume.is_unwritable() && member.resigned.is_some_and(VolumeCondition::is_unwritable)
}

impl Mongo {
    pub(crate) fn note_health(&self, own: &MemberHealth, peers: &HealthReports) {
        let steering = Steering::of(own, peers);
        let before = std::mem::replace(&mut self.shared().steering, steering);
        let Ok(runtime) = Handle::try_current() else { return };
        // A peer that has only now become reachable may have resigned long ago, and the primary is then another member.
        if steering.peer_has_resigned && !before.peer_has_resigned && steering.peers <= before.peers {
            let mongo = self.clone();
            runtime.spawn(async move {
                if let Err(error) = mongo.disconnect_from_primary().await {
                    tracing::debug!(%error, "cannot drop the connections to the former primary");
                }
            });
        }
        if steering.has_resigned && !before.has_resigned {
            runtime.spawn(self.clone().elect_successor());
        }
        if steering != before {
            self.called.notify_one();
        }
    }

    /// Takes the role from a primary whose pilot is down.
    pub(crate) async fn take_over(&self, own: &Successor) -> Result<(), WireError> {
        let peers = self.shared().steering.peers;
        if let Some(former) = election::take_over(&self.access, &own.identity, &endpoint(own.address)).await? {
            tokio::spawn(self.clone().keep_frozen(former, peers));
        }
        Ok(())
    }

    /// With a higher priority, it would take the role back. This lasts until more than so many `peers` report, or no member is the primary.
    async fn keep_frozen(self, former: Endpoint, peers: usize) {
        loop {
            sleep(2 * STEER_EVERY).await;
            let has_primary = self.shared().last_seen.as_ref().is_some_and(|seen| primary(&seen.members).is_some());
            if !has_primary || self.shared().steering.peers > peers {
                return;
            }
            if let Err(error) = election::freeze_rival(&self.access, former.clone()).await {
                tracing::debug!(%error, "cannot keep the former primary from standing");
            }
        }
    }

    /// Requests an election without waiting for the server to exit, which it cannot do while its volume hangs.
    async fn elect_successor(self) {
        let latest_kill = Instant::now() + kill_delay(&TRAITS, VolumeCondition::Hung, true);
        sleep(KILLED_WITHIN).await;
        self.request_election().await;
        // While the server takes writes, each candidate can be behind a voter.
        sleep_until(latest_kill + KILLED_WITHIN).await;
        self.request_election().await;
    }

    /// Does nothing if another member is the primary already.
    async fn request_election(&self) {
        let has_resigned = self.shared().steering.has_resigned;
        if !has_resigned {
            return;
        }
        let seen = self.shared().last_seen.clone();
        let Some(seen) = seen else { return };
        let Some(own) = seen.members.iter().find(|member| member.id == seen.id) else { return };
        let elected = election::fail_over(self.access.clone(), seen.id.clone(), seen.members.clone()).await;
        let Some(successor) = elected else { return };
        if let Err(error) = sync_source::leave(&self.access, &seen.members, &own.host, &successor).await {
            tracing::debug!(%error, "cannot interrupt the secondaries' reads of this member's oplog");
        }
    }

    /// Keeps the local server from reporting its progress to a primary that was killed but has not exited.
    ///
    /// It would wait 30 seconds for the answer, and meanwhile acknowledge the next primary's writes only with its heartbeats.
    async fn disconnect_from_primary(&self) -> Result<(), WireError> {
        let seen = self.shared().last_seen.clone();
        let Some(seen) = seen.filter(|seen| seen.own_state == State::Secondary) else { return Ok(()) };
        let own = seen.members.iter().find(|member| member.id == seen.id);
        let (Some(own), Some(former)) = (own, primary(&seen.members)) else { return Ok(()) };
        let server = Endpoint::Host(own.host.clone());
        // The pilot's role lacks this privilege.
        let mut client = within(COMMANDS_WITHIN, self.access.connect_as_member(&server)).await?;
        let deadline = Instant::now() + DISCONNECT_FOR;
        while Instant::now() < deadline {
            let command = doc! { "dropConnections": 1, "hostAndPort": [former.host.as_str()] };
            within(COMMANDS_WITHIN, client.admin(command)).await?;
            sleep(DISCONNECT_EVERY).await;
        }
        Ok(())
    }

    /// Sends the commands that are due to the local server, and pauses.
    pub(crate) async fn steer(self, address: IpAddr) {
        if let Err(error) = within(COMMANDS_WITHIN, self.send_steering(address)).await {
            tracing::debug!(%error, "cannot freeze this member or change its sync source");
        }
        sleep(STEER_EVERY).await;
    }

    async fn send_steering(&self, address: IpAddr) -> Result<(), WireError> {
        let steering = self.shared().steering;
        let mut client = self.connect(address).await?;
        let view = View::read(&mut client).await?;
        let members = view.members()?;
        let (State::Secondary, Some(primary)) = (view.own_state, primary(&members)) else { return Ok(()) };
        if steering.abstains {
            election::freeze(&mut client, FREEZE_SECONDS).await?;
        }
        let source = view.status.get_str("syncSourceHost").unwrap_or_default();
        if steering.avoids_chaining && !source.is_empty() && source != primary.host {
            client.admin(doc! { "replSetSyncFrom": primary.host.as_str() }).await?;
            tracing::info!(source, "changing the sync source to the primary, because another member is unhealthy");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use VolumeCondition::{Full, Hung, Ok, Slow};
    use protocol::id::PilotName;

    fn steering(own: VolumeCondition, resigned: Option<VolumeCondition>, peer: VolumeCondition) -> Steering {
        let own = MemberHealth { volume: own, resigned, ..MemberHealth::default() };
        let peer = MemberHealth { volume: peer, ..MemberHealth::default() };
        Steering::of(&own, &HealthReports::from([(PilotName::parse("orders-1").unwrap(), peer)]))
    }

    #[test]
    fn sick_member_abstains_only_beside_a_healthy_one() {
        assert!(steering(Slow, None, Ok).abstains);
        assert!(!steering(Full, None, Full).abstains);
        assert!(!steering(Ok, None, Ok).is_needed());
    }

    #[test]
    fn hung_volume_alone_requests_no_election() {
        assert!(steering(Hung, Some(Hung), Ok).has_resigned);
        assert!(!steering(Hung, None, Ok).has_resigned);
        assert!(!steering(Ok, Some(Hung), Ok).has_resigned);
    }
}
