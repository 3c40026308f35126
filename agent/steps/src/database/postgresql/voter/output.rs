//! What a voter sends to its disk, its supervisor and its peers.

use super::Voter;
use crate::database::postgresql::Lineage;
use crate::database::postgresql::identity::identity;
use crate::database::postgresql::members::Peer;
use crate::database::postgresql::observation::Sender;
use crate::database::postgresql::peer::{Envelope, PeerStatus, PrimaryStatus};
use crate::database::postgresql::slots::Retention;
use crate::database::postgresql::upgrade::Step;
use election::command::{Command, Order};
use election::pilot::{Effect, Memory};
use election::{Lsn, Stamp};
use protocol::time::Timestamp;
use std::collections::BTreeMap;

/// An output of the [`Voter`]. If a write fails, the caller drops the voter with its remaining outputs, and builds a new one
/// from the disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Write this joiner's lineage durably, before the next output.
    Lineage(Lineage),
    /// Write this durably, before the next output.
    Persist(Memory),
    /// Send the other members to the supervisor.
    Peers(Vec<Peer>),
    /// Send this to the gate.
    Command(Command),
    /// Have the supervisor commit a probe, and answer with [`Input::Probed`](super::Input::Probed).
    Probe(Stamp),
    /// Send this to the supervisor.
    Retention(Retention),
    /// Send this step of a major upgrade to the supervisor.
    Upgrade(Step),
    /// Send this to all other pods.
    Broadcast(Box<Envelope>),
    /// Log this.
    Log(String),
}

/// What was last sent, and need not be again.
#[derive(Debug, Clone, Default)]
pub(super) struct Sent {
    pub(super) retried: Option<Timestamp>,
    pub(super) broadcast: Option<(Timestamp, PeerStatus)>,
    peers: Option<Vec<Peer>>,
    retention: Option<Retention>,
}

impl Sent {
    /// The supervisor on a new link may know nothing.
    pub(super) fn relink(&mut self) {
        self.retried = None;
        self.peers = None;
        self.retention = None;
    }
}

impl Voter {
    /// The outputs of one input, given the state before it.
    ///
    /// Only the last memory is written, and first. To the election, that merely delays the effects before it.
    pub(super) fn outputs(&mut self, memory: &Memory, lineage: Option<Lineage>, repeats: bool) -> Vec<Output> {
        let mut outputs = Vec::new();
        if self.lineage != lineage {
            outputs.extend(self.lineage.map(Output::Lineage));
        }
        if self.memory() != memory {
            outputs.push(Output::Persist(self.memory().clone()));
            let line = describe(self.memory());
            self.log.push(line);
        }

        let mut orders = Vec::new();
        let mut messages = Vec::new();
        for effect in std::mem::take(&mut self.effects) {
            match effect {
                Effect::Persist(_) => {}
                Effect::Send(message) => push_once(&mut messages, message),
                Effect::Command(command) => push_once(&mut orders, Output::Command(command)),
                Effect::Probe(stamp) => push_once(&mut orders, Output::Probe(stamp)),
            }
        }
        if self.is_linked() {
            outputs.extend(self.changed_peers(&orders));
            outputs.extend(orders);
            outputs.extend(self.upgrade_output(repeats));
            if repeats {
                outputs.extend(self.changed_retention());
            }
        }

        let status = self.status();
        let has_news = self.sent.broadcast.as_ref().is_none_or(|(_, sent)| status.has_news(sent));
        if has_news || !messages.is_empty() || self.now >= self.broadcast_at() {
            self.sent.broadcast = Some((self.now, status.clone()));
            let envelope = Envelope { from: self.id(), lineage: self.lineage, status, messages };
            outputs.push(Output::Broadcast(Box::new(envelope)));
        }
        outputs.extend(self.log.drain(..).map(Output::Log));
        outputs
    }

    /// A pilot that has just started does not know the learners yet, and must not have their slots dropped without need.
    fn changed_peers(&mut self, orders: &[Output]) -> Option<Output> {
        let needs_peers = |output: &Output| {
            matches!(output, Output::Command(Command { order: Order::Promote(_) | Order::Follow(_), .. }))
        };
        let is_known = self.sent.peers.is_some() || self.heard.has_listened(self.now);
        if !is_known && !orders.iter().any(needs_peers) {
            return None;
        }
        let mut ids = self.members() | &self.heard.replicating(self.now);
        ids.extend(self.pilot.source().map(|source| source.primary));
        ids.remove(&self.id());
        let peer = |id| Peer { id, address: self.address_of(id).cloned(), learner: !self.members().contains(&id) };
        let peers: Vec<Peer> = ids.into_iter().map(peer).collect();
        if self.sent.peers.as_ref() == Some(&peers) {
            return None;
        }
        self.sent.peers = Some(peers.clone());
        Some(Output::Peers(peers))
    }

    fn changed_retention(&mut self) -> Option<Output> {
        let archiving = self.archiving?;
        let mut flushed = BTreeMap::new();
        // The primary also knows of standbys whose pilots are down.
        for sender in self.senders() {
            flushed.extend(sender.flushed.map(|lsn| (sender.standby, lsn)));
        }
        for (peer, status) in self.heard.live(self.now).filter(|(_, status)| status.term == self.term()) {
            flushed.extend(status.flushed.map(|lsn| (peer, lsn)));
        }
        let retention = Retention { archiving, archived: self.archived, flushed: flushed.into_iter().collect() };
        if self.sent.retention.as_ref() == Some(&retention) {
            return None;
        }
        self.sent.retention = Some(retention.clone());
        Some(Output::Retention(retention))
    }

    /// The WAL senders of the term's primary, if that is this member or its pilot is up.
    pub(super) fn senders(&self) -> &[Sender] {
        let senders = if self.leads() {
            self.observation().map(|seen| seen.senders.as_slice())
        } else {
            self.leader().and_then(|leader| leader.primary.as_ref()).map(|primary| primary.senders.as_slice())
        };
        senders.unwrap_or_default()
    }

    /// The end of the durable WAL, if the server leads or follows.
    pub(super) fn flushed(&self) -> Option<Lsn> {
        let seen = self.observation()?;
        if self.leads() {
            seen.flushed
        } else if self.follows() {
            // After a restart, the received LSN begins at the start of a segment.
            seen.received.max(seen.replayed)
        } else {
            None
        }
    }

    pub(super) fn status(&self) -> PeerStatus {
        let mut status = PeerStatus {
            address: self.address.clone(),
            term: self.term(),
            standing: self.standing(),
            claims: self.claims(),
            resigns: self.pilot.is_resigning(),
            successor: self.announced_successor(),
            succession: self.succession(),
            serves: self.serves(),
            caught_up: self.is_caught_up(),
            fitness: self.fitness(),
            progress: self.server.progress,
            flushed: self.flushed(),
            wish: self.requests.wish(),
            roster: self.requests.roster.clone(),
            failed_upgrades: self.upgrading.seen.failures,
            primary: None,
            passed_on: self.primary_to_pass_on().map(Box::new),
        };
        if self.leads() {
            status.primary = Some(PrimaryStatus {
                acknowledged: self.own_heartbeat(),
                settled: self.pilot.settled_voters().cloned(),
                archived: self.archived,
                senders: self.senders().to_vec(),
                responsive: self.is_primary_responsive(),
                slots: self.observation().and_then(|seen| seen.failover_slots.clone()),
            });
        }
        status
    }
}

fn push_once<T: PartialEq>(items: &mut Vec<T>, item: T) {
    if !items.contains(&item) {
        items.push(item);
    }
}

fn describe(memory: &Memory) -> String {
    let voters: Vec<String> = memory.voters.members.iter().map(|voter| identity(*voter).to_string()).collect();
    let part = match memory.proposer {
        _ if memory.won => "won".to_owned(),
        Some(proposer) if proposer == memory.id => "proposed".to_owned(),
        Some(proposer) => format!("promised to {}", identity(proposer)),
        None => "entered".to_owned(),
    };
    format!("term {} is {part}, and the voters are [{}]", memory.promised.0, voters.join(", "))
}
