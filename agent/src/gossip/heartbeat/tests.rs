//! Monitors on a model network, in model time. Pilot 0 coordinates.

use super::*;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::Arc;

const SIZE: usize = 5;

struct Node {
    monitor: Monitor,
    next_tick: Duration,
    counter: u64,
    /// Each pilot's counter as gossip has brought it here, and when.
    gossiped: [(u64, Duration); SIZE],
    silent: Vec<usize>,
}

struct Mesh {
    now: Duration,
    nodes: Vec<Node>,
    is_cut: fn(usize, usize) -> bool,
    frozen: Option<usize>,
    slower: Option<usize>,
    loss: f64,
    rng: StdRng,
    suspicions: usize,
}

fn id(index: usize) -> PilotId {
    PilotId { name: PilotName::parse(&format!("c-{index}")).expect("a name"), generation: Generation(1) }
}

fn advertised(is_slower: bool) -> BTreeMap<String, String> {
    [(HEARTBEATS.to_owned(), if is_slower { "1000" } else { "500" }.to_owned())].into()
}

impl Mesh {
    fn settled(slower: Option<usize>) -> Self {
        let node = |index| {
            let mut monitor = Monitor::new(id(index), GossipSettings::default());
            monitor.set_coordinator(index == 0);
            Node { monitor, next_tick: Duration::ZERO, counter: 1, gossiped: Default::default(), silent: vec![] }
        };
        let (nodes, rng) = ((0..SIZE).map(node).collect(), StdRng::seed_from_u64(1));
        let mut mesh = Self {
            now: Duration::ZERO,
            nodes,
            is_cut: |_, _| false,
            frozen: None,
            slower,
            loss: 0.0,
            rng,
            suspicions: 0,
        };
        mesh.pass(30_000);
        mesh
    }

    fn arrives(&mut self, from: usize, to: usize) -> bool {
        let is_cut = (self.is_cut)(from.min(to), from.max(to)) || self.frozen == Some(to);
        !is_cut && !self.rng.random_bool(self.loss)
    }

    fn pass(&mut self, millis: u64) {
        for _ in 0..millis / 10 {
            self.now += Duration::from_millis(10);
            let frozen = self.frozen;
            for index in (0..SIZE).filter(|index| frozen != Some(*index)) {
                if self.now.as_millis().is_multiple_of(500) && !self.nodes[index].monitor.is_idle(self.now) {
                    self.gossip(index);
                }
                if self.now >= self.nodes[index].next_tick {
                    self.tick(index);
                }
                self.deliver(index);
            }
        }
    }

    fn gossip(&mut self, from: usize) {
        let node = &mut self.nodes[from];
        node.counter += 10;
        node.gossiped[from].0 = node.counter;
        let sent = node.gossiped;
        for to in 0..SIZE {
            if self.arrives(from, to) {
                let newer = self.nodes[to].gossiped.iter_mut().zip(sent).filter(|(known, sent)| sent.0 > known.0);
                newer.for_each(|(known, sent)| *known = (sent.0, self.now));
            }
        }
    }

    fn tick(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let view = |other: usize| {
            let (heartbeat, silence) = (node.gossiped[other].0, self.now - node.gossiped[other].1);
            PeerView {
                generation: Generation(1),
                address: ([127, 0, 0, 1], other as u16).into(),
                liveness: if silence.as_secs() < 9 { Liveness::Live } else { Liveness::Silent },
                met: true,
                heartbeat,
                silence,
                timeout: None,
                phi: None,
                values: Arc::new(advertised(self.slower == Some(other))),
            }
        };
        let others = (0..SIZE).filter(|other| *other != index);
        let mut views: BTreeMap<_, _> = others.clone().map(|other| (id(other).name, view(other))).collect();
        node.monitor.judge(self.now, &mut views);
        node.silent = others.filter(|other| views[&id(*other).name].liveness == Liveness::Silent).collect();
        self.suspicions += node.silent.len();
        node.next_tick = self.now + node.monitor.tick(self.now);
    }

    fn deliver(&mut self, from: usize) {
        let node = &mut self.nodes[from];
        for (to, message) in node.monitor.drain(node.counter).collect::<Vec<_>>() {
            let to = usize::from(to.port());
            assert_ne!(Some(to), self.slower, "a pilot with another interval takes no part");
            if self.arrives(from, to) && self.nodes[to].monitor.receive(self.now, &id(from), message) {
                self.tick(to);
            }
        }
    }

    fn idle(&self) -> usize {
        self.nodes.iter().filter(|node| node.monitor.is_idle(self.now)).count()
    }

    fn accusers(&self, silent: &[usize]) -> usize {
        self.nodes.iter().filter(|node| node.silent == silent).count()
    }
}

#[test]
fn news_wakes_an_idle_mesh_at_once_and_for_a_while() {
    let mut mesh = Mesh::settled(None);
    assert_eq!(mesh.idle(), SIZE);
    mesh.nodes[3].monitor.wake(mesh.now);
    let idle = [30, 4_500, 2_000].map(|millis| (mesh.pass(millis), mesh.idle()).1);
    assert_eq!((idle, mesh.suspicions), ([0, 0, SIZE], 0));
}

#[test]
fn frozen_pilot_is_noticed_by_all_after_five_rounds_and_can_return() {
    for frozen in [0, 2] {
        let mut mesh = Mesh::settled(None);
        mesh.frozen = Some(frozen);
        mesh.pass(1_950);
        assert_eq!(mesh.suspicions, 0);
        mesh.pass(700);
        assert_eq!(mesh.accusers(&[frozen]), SIZE - 1);
        mesh.pass(20_000);
        assert_eq!((mesh.accusers(&[frozen]), mesh.idle()), (SIZE - 1, if frozen == 0 { 0 } else { SIZE - 1 }));
        mesh.frozen = None;
        mesh.pass(10_000);
        assert_eq!((mesh.accusers(&[]), mesh.idle()), (SIZE, SIZE));
    }
}

#[test]
fn pilot_that_has_stalled_gets_twice_the_timeout_for_a_while() {
    for starved in [0, 2] {
        let mut mesh = Mesh::settled(None);
        for stall in [1_800, 4_000, 4_000] {
            mesh.frozen = Some(starved);
            mesh.pass(stall);
            mesh.frozen = None;
            mesh.pass(600);
        }
        mesh.pass(31_000);
        assert_eq!(mesh.suspicions, 0);
        mesh.frozen = Some(starved);
        mesh.pass(2_650);
        assert_eq!(mesh.accusers(&[starved]), SIZE - 1);
    }
}

#[test]
fn old_gossip_does_not_revive_a_frozen_pilot() {
    let mut mesh = Mesh::settled(None);
    mesh.nodes[2].counter += 100;
    mesh.pass(1_000);
    mesh.nodes[1].gossiped[2].0 = mesh.nodes[2].counter + 2;
    mesh.frozen = Some(2);
    mesh.pass(2_650);
    assert_eq!(mesh.accusers(&[2]), SIZE - 1);
}

#[test]
fn broken_link_to_the_coordinator_accuses_nobody() {
    let mut mesh = Mesh::settled(None);
    mesh.is_cut = |a, b| (a, b) == (0, 2);
    mesh.pass(60_000);
    assert_eq!((mesh.suspicions, mesh.idle()), (0, 0));
}

#[test]
fn packet_loss_accuses_nobody() {
    let mut mesh = Mesh::settled(None);
    mesh.loss = 0.2;
    mesh.pass(600_000);
    assert_eq!(mesh.suspicions, 0);
}

#[test]
fn both_sides_of_a_partition_lose_the_other() {
    let mut mesh = Mesh::settled(None);
    mesh.is_cut = |a, b| a < 3 && b >= 3;
    mesh.pass(6_500);
    assert_eq!((mesh.accusers(&[3, 4]), mesh.accusers(&[0, 1, 2])), (3, 2));
}

#[test]
fn mesh_with_a_pilot_of_another_interval_keeps_gossiping() {
    let mesh = Mesh::settled(Some(4));
    assert_eq!((mesh.suspicions, mesh.idle()), (0, 0));
}

#[test]
fn gossip_resumes_before_chitchat_forgets_an_idle_peer() {
    let mut mesh = Mesh::settled(None);
    mesh.pass(600_000);
    assert!(mesh.now - mesh.nodes[1].gossiped[2].1 < GossipSettings::default().dead_grace / 2);
    assert_eq!(mesh.suspicions, 0);
}

/// Pilot `own` of this many. One of them may have another gossip interval.
fn among(own: usize, size: usize, slower: Option<usize>) -> Monitor {
    let view = |index: usize| PeerView {
        generation: Generation(1),
        address: ([127, 0, 0, 1], index as u16).into(),
        liveness: Liveness::Live,
        met: true,
        heartbeat: 1,
        silence: Duration::ZERO,
        timeout: None,
        phi: None,
        values: Arc::new(advertised(slower == Some(index))),
    };
    let mut monitor = Monitor::new(id(own), GossipSettings::default());
    monitor.set_coordinator(own == 0);
    let others = (0..size).filter(|index| *index != own);
    monitor.judge(Duration::ZERO, &mut others.map(|index| (id(index).name, view(index))).collect());
    monitor
}

#[test]
fn gossip_stays_slow_only_in_a_large_mesh_of_pilots_that_all_answer() {
    let is_direct = |size, slower, millis| {
        let (mut coordinator, now) = (among(0, size, slower), Duration::from_millis(millis));
        coordinator.tick(now);
        coordinator.is_direct(now)
    };
    assert!(is_direct(10, None, 0));
    assert!(!is_direct(9, None, 0));
    assert!(!is_direct(10, Some(4), 0));
    assert!(!is_direct(10, None, 800), "they are late");
}

#[test]
fn lasting_disagreement_makes_the_whole_mesh_gossip() {
    let (mut coordinator, mut follower) = (among(0, 10, None), among(1, 11, None));
    let beacon = Message { counter: 1, kind: Kind::DirectBeacon { members: coordinator.members, idle: false } };
    let mut asks_for_gossip = |seconds| {
        let now = Duration::from_secs(seconds);
        follower.receive(now, &id(0), beacon.clone());
        let asks = follower.drain(1).any(|(_, message)| message.kind == Kind::WantGossip);
        assert_ne!(asks, follower.is_direct(now));
        asks
    };
    assert_eq!([0, 1, 2].map(&mut asks_for_gossip), [false, false, true]);

    coordinator.receive(Duration::ZERO, &id(1), Message { counter: 1, kind: Kind::WantGossip });
    coordinator.tick(Duration::ZERO);
    assert!(!coordinator.is_direct(Duration::ZERO));
}

#[test]
fn pilot_that_has_just_started_asks_for_no_gossip() {
    let (coordinator, mut follower) = (among(0, 10, None), among(1, 10, None));
    let beacon = Message { counter: 1, kind: Kind::DirectBeacon { members: coordinator.members, idle: false } };
    let mut asks_for_gossip = |seconds| {
        let now = Duration::from_secs(seconds);
        follower.expect_election(now);
        follower.receive(now, &id(0), beacon.clone());
        follower.drain(1).any(|(_, message)| message.kind == Kind::WantGossip)
    };
    assert_eq!([0, 1, 2].map(&mut asks_for_gossip), [false, false, true]);
}
