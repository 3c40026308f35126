//! Keeps a member with a sick volume from being elected, and the other secondaries from replicating through it.
//!
//! Neither command is stored in the replica set's configuration, so a pilot that exits leaves nothing to undo.

use crate::view::View;
use crate::wire::{WireError, within};
use crate::{Mongo, election};
use bson::doc;
use protocol::internal::health::{CommitState, HealthReports, MemberHealth, VolumeCondition};
use std::net::IpAddr;
use std::time::Duration;
use steps::database::mongodb::member::{State, primary};
use tokio::time::sleep;

const STEER_EVERY: Duration = Duration::from_secs(2);
const COMMANDS_WITHIN: Duration = Duration::from_secs(4);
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
}

impl Steering {
    fn of(own: &MemberHealth, peers: &HealthReports) -> Self {
        let is_troubled = |peer: &MemberHealth| peer.volume.is_sick() || peer.commits == CommitState::Stalled;
        Self {
            abstains: own.volume.is_sick() && peers.values().any(|peer| !peer.volume.is_sick()),
            avoids_chaining: peers.values().any(is_troubled),
            has_resigned: own.volume.is_unwritable() && own.resigned.is_some_and(VolumeCondition::is_unwritable),
        }
    }

    pub(crate) fn is_needed(self) -> bool {
        self.abstains || self.avoids_chaining
    }
}

impl Mongo {
    pub(crate) fn note_health(&self, own: &MemberHealth, peers: &HealthReports) {
        let steering = Steering::of(own, peers);
        let before = std::mem::replace(&mut self.shared().steering, steering);
        // A process that waits for its disk does not exit, and keeps its port open.
        if steering.has_resigned && !before.has_resigned {
            self.process_has_ended();
        }
        if steering != before {
            self.called.notify_one();
        }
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
