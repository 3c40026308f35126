//! Sends and receives what travels beside gossip: heartbeats and direct messages.

use super::Supervisor;
use crate::gossip::direct::{Audience, Changes};
use crate::gossip::heartbeat::{Kind, Message, Monitor};
use crate::gossip::throttle::Rate;
use chitchat::ChitchatHandle;
use protocol::id::PilotId;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use tokio::sync::Notify;

/// What a message leaves to be done.
pub(super) enum Next {
    Nothing,
    Tick,
    /// Its sender is new, and must be in the view before the next beacon.
    View,
}

impl Supervisor {
    /// Handles a peer's message. `changed` is notified if it has brought new values.
    pub(super) async fn receive(
        &mut self,
        chitchat: &ChitchatHandle,
        monitor: &mut Monitor,
        changed: &Notify,
        (from, message): (PilotId, Message),
    ) -> Next {
        let now = self.clock.boot();
        let mut is_stranger = false;
        match &message.kind {
            Kind::Changes(changes) => {
                let version = chitchat.with_chitchat(|chitchat| changes.apply(&from, chitchat)).await;
                monitor.queue(changes.address(), Kind::Received { version });
                is_stranger = monitor.introduce(now, &from, changes.address());
                changed.notify_one();
            }
            Kind::Received { version } => self.outbox.confirm(&from, *version),
            Kind::Beacon { .. } | Kind::DirectBeacon { .. } | Kind::Probe | Kind::Reply { .. } | Kind::WantGossip => {}
        }
        let needs_tick = monitor.receive(now, &from, message);
        if is_stranger {
            Next::View
        } else if needs_tick {
            Next::Tick
        } else {
            Next::Nothing
        }
    }

    /// Queues the values that were just published for those who need them at once.
    pub(super) fn announce(&mut self, audience: Audience) {
        self.urgent_version = self.version;
        if audience >= Audience::Everyone || self.outbox.is_isolated() {
            self.outbox.broadcast(self.clock.boot(), self.version);
        }
    }

    /// Queues the direct messages that are due. A new coordinator is owed all news, from its first beacon on.
    pub(super) async fn queue_changes(&mut self, chitchat: &ChitchatHandle, monitor: &mut Monitor) {
        let now = self.clock.boot();
        for (coordinator, _) in monitor.coordinators() {
            self.outbox.send_to(now, coordinator, self.urgent_version);
        }
        let mut by_version: BTreeMap<u64, Option<Changes>> = BTreeMap::new();
        for (to, confirmed) in self.outbox.take_due(now) {
            if !by_version.contains_key(&confirmed) {
                let changes = chitchat.with_chitchat(|chitchat| Changes::since(chitchat.self_node_state(), confirmed));
                by_version.entry(confirmed).or_insert(changes.await);
            }
            if let Some(Some(changes)) = by_version.get(&confirmed) {
                monitor.queue(to, Kind::Changes(changes.clone()));
            }
        }
    }

    /// Sends what the monitor has queued, and sets the rate of gossip.
    pub(super) async fn send_heartbeats(&mut self, chitchat: &ChitchatHandle, monitor: &mut Monitor) {
        self.set_gossip_rate(monitor);
        if !monitor.has_queued() {
            return;
        }
        let counter = chitchat.with_chitchat(|chitchat| chitchat.self_node_state().heartbeat()).await;
        for (to, bytes) in monitor.drain(counter.into()).filter_map(|(to, message)| Some((to, message.encode()?))) {
            self.network.send(to, bytes);
        }
    }

    fn set_gossip_rate(&self, monitor: &Monitor) {
        let (now, throttle) = (self.clock.boot(), &self.network.throttle);
        let is_idle = monitor.is_idle(now);
        self.flags.is_idle.store(is_idle, Ordering::Relaxed);
        let rate = if is_idle || monitor.is_direct(now) {
            Rate::Slow
        } else if self.is_large() {
            Rate::Reduced
        } else {
            return throttle.release();
        };
        if throttle.rate() != Some(rate) {
            throttle.engage(rate, monitor.live_addresses(), self.settings.interval);
        }
        // Only the coordinator has everyone's news.
        let uses_direct_messages = rate == Rate::Slow && !is_idle;
        let partner = if uses_direct_messages { monitor.coordinators().next() } else { None };
        throttle.set_partner(partner.map(|(_, address)| address));
    }
}
