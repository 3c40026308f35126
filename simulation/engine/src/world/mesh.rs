//! Rounds of gossip and streams between pilots, as models of the real ones.

use super::agents::{Agent, Life, ROUND};
use super::fault::planted;
use super::gossip::{Gossip, Teller};
use super::{Happening, World};
use protocol::id::PilotName;
use protocol::message::Message;
use protocol::view::View;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use steps::event::Event;

/// A stream over which nothing can be said is given up after so long.
const GIVEN_UP: u64 = 5_000;

/// A datagram that arrives twice may do so after so long.
const LATE: u64 = 10_000;

/// A stream between two lives.
#[derive(Debug, Clone)]
pub(crate) struct Link {
    /// What is on its way, from the smaller life and from the greater.
    ways: [VecDeque<Message>; 2],
    stands_still: Option<u64>,
    /// Who closes it when it is wanted no more.
    dialled_by: Life,
    /// Nothing more is said over it.
    closing: bool,
}

impl Link {
    fn dialled_by(life: Life) -> Self {
        Self { ways: Default::default(), stands_still: None, dialled_by: life, closing: false }
    }
}

fn key(a: Life, b: Life) -> (Life, Life) {
    (a.min(b), a.max(b))
}

impl World {
    /// One round of one pilot: it tells a few, is told by them, and looks at what it knows.
    pub(crate) fn gossip(&mut self, life: Life) {
        let Some(agent) = self.agents.get_mut(&life).filter(|a| !a.paused) else { return };
        agent.gossip.beat();
        let name = agent.place().clone();
        let wait = self.clock(&name).wait(ROUND);
        self.after(wait, Happening::Gossip(life));
        let own = self.lives.binary_search(&life).unwrap_or(self.lives.len());
        for _ in 0..3 {
            // Any but itself.
            let Some(peer) = self.chances.gossip.index(self.lives.len() - 1) else { break };
            let peer = self.lives[if peer < own { peer } else { peer + 1 }];
            if self.chances.gossip.happens(self.options.loss) {
                continue;
            }
            self.exchange(life, peer);
            self.repeat(life, peer);
        }
        let now = self.now;
        let Some(agent) = self.agents.get_mut(&life) else { return };
        let own = agent.id.name.clone();
        let view = agent.gossip.view(now);
        for silent in agent.gossip.not_live() {
            self.held_silent.insert((own.clone(), silent), now);
        }
        if agent.gossip.is_lonely() {
            self.lonely_at.insert(life, now);
        }
        if let Some(view) = view {
            let admin = agent.gossip.admin_reports();
            let health = agent.gossip.health_reports();
            let at = self.reads(&name);
            let view = planted::view_misread(self.options.planted, &name, view);
            self.hear(life, Event::View { view: Box::new(View { at, ..view }), admin, health });
        }
    }

    /// What it has told is on its way twice, and the second one is late: it arrives among newer ones.
    fn repeat(&mut self, life: Life, peer: Life) {
        if self.options.duplicates == 0 || !self.chances.network.happens(self.options.duplicates) {
            return;
        }
        let Some(agent) = self.agents.get(&life) else { return };
        let told = (agent.gossip.tells(&agent.id, false), agent.gossip.clone());
        let late = self.chances.network.between(1, LATE);
        self.after(late, Happening::Datagram(peer, Box::new(told)));
    }

    /// Something arrives once more, also where the first did not: a link that loses nearly everything lets some of it through.
    pub(crate) fn hear_again(&mut self, life: Life, teller: &Teller, others: &Gossip) {
        let now = self.now;
        if let Some(agent) = self.agents.get_mut(&life).filter(|agent| !agent.paused) {
            agent.gossip.merge(now, &agent.id.name, teller, others);
        }
    }

    fn exchange(&mut self, life: Life, peer: Life) {
        let (Some(a), Some(b)) = (self.agents.get(&life), self.agents.get(&peer)) else { return };
        // The digest goes there; what either lacks comes back and goes there once more.
        if b.paused || !self.arrives(a.place(), b.place()) {
            return;
        }
        // Nobody listens to a pilot of whom he knows a later life.
        if b.gossip.refuses(&a.id) {
            return;
        }
        let answered = self.arrives(b.place(), a.place()) && !a.gossip.refuses(&b.id);
        let (id_a, id_b) = (a.id.clone(), b.id.clone());
        let (own_a, own_b) = (a.gossip.tells(&id_a, false), b.gossip.tells(&id_b, false));
        let now = self.now;
        let Some(mut gossip) = self.agents.get_mut(&life).map(|a| std::mem::take(&mut a.gossip)) else { return };
        if let Some(b) = self.agents.get_mut(&peer) {
            if answered {
                b.gossip.merge(now, &id_b.name, &own_a, &gossip);
                // What the other has just been told is no news here.
                gossip.merge(now, &id_a.name, &own_b, &b.gossip);
            } else {
                b.gossip.merge_beats(now, &id_b.name, &own_a, &gossip);
            }
        }
        if let Some(a) = self.agents.get_mut(&life) {
            a.gossip = gossip;
        }
    }

    /// A pilot that ends in order says goodbye to whom it reaches.
    pub(crate) fn depart(&mut self, agent: &Agent) {
        let told = agent.gossip.tells(&agent.id, true);
        let reached: Vec<Life> = self
            .agents
            .values()
            .filter(|a| !a.paused && a.place() != agent.place() && self.reaches(a.place(), agent.place()))
            .map(|a| a.life)
            .take(3)
            .collect();
        let now = self.now;
        for life in reached {
            if let Some(peer) = self.agents.get_mut(&life) {
                let name = peer.id.name.clone();
                peer.gossip.merge(now, &name, &told, &agent.gossip);
            }
        }
    }

    /// Makes the streams that are wanted, and gives up those over which nothing gets through.
    pub(crate) fn tend_streams(&mut self) {
        let mut wanted: Vec<(Life, Life)> = Vec::new();
        let mut by_name: BTreeMap<&PilotName, &Agent> = BTreeMap::new();
        for agent in self.agents.values().filter(|a| !a.paused) {
            // The latest of them is the one that others know.
            by_name.insert(&agent.id.name, agent);
        }
        for agent in self.agents.values().filter(|a| !a.paused) {
            for name in &agent.wanted {
                if let Some(peer) = by_name.get(name)
                    && agent.gossip.knows(name, peer.id.generation)
                    && agent.id.name != peer.id.name
                    && self.streams_flow(agent.place(), peer.place())
                    && !self.links.contains_key(&key(agent.life, peer.life))
                {
                    wanted.push((agent.life, peer.life));
                }
            }
        }
        for (a, b) in wanted {
            if self.links.insert(key(a, b), Link::dialled_by(a)).is_none() {
                self.stream_up(a, b);
                self.stream_up(b, a);
            }
        }
        let hindered = self.broken.hinders_streams(self.now)
            || self.nodes.any_is_lost(self.now)
            || self.agents.values().any(|agent| agent.paused);
        let still: BTreeSet<(Life, Life)> = self
            .links
            .keys()
            .filter(|_| hindered)
            .filter(|(a, b)| {
                let paused = |life| self.agents.get(life).is_some_and(|agent| agent.paused);
                // Whose process is gone may be behind a cut: nobody says then that it is.
                let (Some(one), Some(other)) = (self.place_of(*a), self.place_of(*b)) else {
                    return false;
                };
                paused(a) || paused(b) || !self.streams_flow(one, other)
            })
            .copied()
            .collect();
        let mut over = Vec::new();
        for (ends, link) in &mut self.links {
            if !still.contains(ends) {
                link.stands_still = None;
            } else if self.now > *link.stands_still.get_or_insert(self.now) + GIVEN_UP {
                over.push(*ends);
            }
        }
        for (a, b) in over {
            self.links.remove(&(a, b));
            self.stream_ended(a, b, false);
            self.stream_ended(b, a, false);
        }
    }

    /// What a pilot dialled and wants no more, it closes; what another dialled, that one wants.
    pub(crate) fn close_unwanted(&mut self, life: Life) {
        let Some(agent) = self.agents.get(&life) else { return };
        let mut unwanted = Vec::new();
        for ((a, b), link) in self.links.iter_mut().filter(|(_, link)| link.dialled_by == life && !link.closing) {
            let other = if *a == life { *b } else { *a };
            if self.oracle.lives.get(&other).is_some_and(|id| !agent.wanted.contains(&id.name)) {
                link.closing = true;
                unwanted.push(other);
            }
        }
        for other in unwanted {
            // What was said before arrives.
            self.after(self.options.latency + 1, Happening::Closed(life, other));
        }
    }

    /// A stream is closed, and both its ends find each other's process running.
    pub(crate) fn closed(&mut self, a: Life, b: Life) {
        let closes = self.links.get(&key(a, b)).is_some_and(|link| link.closing);
        // The end of a process is told where it is found.
        if closes && self.agents.contains_key(&a) && self.agents.contains_key(&b) {
            self.links.remove(&key(a, b));
            self.stream_ended(a, b, false);
            self.stream_ended(b, a, false);
        }
    }

    fn stream_up(&mut self, to: Life, peer: Life) {
        let wait = self.chances.network.between(2, 30);
        if let Some(peer) = self.agents.get(&peer) {
            let event = Event::StreamUp(peer.id.clone());
            self.after(wait, Happening::Hear(to, Box::new(event)));
        }
    }

    fn stream_ended(&mut self, to: Life, peer: Life, process_ended: bool) {
        if let Some(peer) = self.oracle.lives.get(&peer).cloned() {
            self.hear(to, Event::StreamEnded { peer, process_ended });
        }
    }

    /// Says something over the stream to this pilot, if there is one.
    pub(crate) fn send(&mut self, from: Life, to: &PilotName, message: Message) {
        let Some(peer) = self.pods.get(to).and_then(|pod| pod.agent) else { return };
        let Some(link) = self.links.get_mut(&key(from, peer)).filter(|link| !link.closing) else { return };
        link.ways[usize::from(from > peer)].push_back(message);
        let wait = self.chances.network.between(1, self.options.latency);
        self.after(wait, Happening::Pump(from, peer));
    }

    /// The next message of a stream arrives; the order is kept.
    pub(crate) fn pump(&mut self, from: Life, to: Life) {
        let (Some(sender), Some(receiver)) = (self.oracle.lives.get(&from).cloned(), self.agents.get(&to)) else {
            return;
        };
        if !self.place_of(from).is_some_and(|place| self.streams_flow(place, receiver.place())) {
            self.after(200, Happening::Pump(from, to));
            return;
        }
        let Some(link) = self.links.get_mut(&key(from, to)) else { return };
        if let Some(message) = link.ways[usize::from(from > to)].pop_front() {
            // What crosses the wire is what the codec makes of it.
            let sent = planted::on_the_wire(self.options.planted, &message);
            let heard =
                protocol::codec::encode(sent.as_ref()).and_then(|bytes| protocol::codec::decode::<Message>(&bytes));
            match heard {
                Ok(heard) if heard != message => {
                    self.oracle
                        .broken(super::invariant::oracle::Rule::Codec, format!("{message:?} arrived as {heard:?}"));
                }
                Ok(message) => {
                    let record = self.options.planted.and_then(|_| self.cluster.record());
                    let message = planted::counted(self.options.planted, &sender, record.as_deref(), message);
                    self.hear(to, Event::Message(sender, message));
                }
                Err(error) => {
                    self.oracle.broken(super::invariant::oracle::Rule::Codec, format!("{message:?}: {error}"))
                }
            }
        }
    }

    /// The pod that this one runs in, or ran in last.
    fn place_of(&self, life: Life) -> Option<&PilotName> {
        let named = || self.oracle.lives.get(&life).map(|id| &id.name);
        self.agents.get(&life).map(Agent::place).or_else(named)
    }

    /// The process at the other end is gone: a new connection is refused, or nobody answers at all.
    pub(crate) fn hangup(&mut self, gone: Life, peer: Life) {
        let Some(id) = self.oracle.lives.get(&gone).cloned() else { return };
        let Some(agent) = self.agents.get(&peer) else {
            self.links.remove(&key(gone, peer));
            return;
        };
        if !self.reaches(agent.place(), &id.name) {
            let wait = self.chances.network.between(500, 1000);
            self.after(wait, Happening::Hangup(gone, peer));
            return;
        }
        if self.links.remove(&key(gone, peer)).is_none() {
            return;
        }
        let process_ended = self.pods.contains_key(&id.name);
        self.hear(peer, Event::StreamEnded { peer: id, process_ended });
    }
}
