//! Membership over chitchat: one task that keeps gossip running, whatever happens to it.

mod delivery;

use super::cut::{Cut, CutsNotAllowed};
use super::direct::{Audience, Outbox};
use super::heartbeat::{self, Monitor};
use super::membership::{
    DEPARTING, DIRECT, HEARTBEATS, Incident, IncidentKind, KEYS, MembershipView, OwnView, PeerView, PublishError,
    Values, check_values,
};
use super::network::{Identity, Network};
use super::observe::Observer;
use super::seal::SealError;
use super::settings::GossipSettings;
use super::throttle::LARGE_MESH;
use super::transport::{CodecCounts, GossipCodec, SealedTransport};
use super::wake::WakeGuard;
use crate::clock::SharedClock;
use crate::keyring::SharedKeyRing;
use crate::network::Datagrams;
use chitchat::{ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, ProtocolVersion, spawn_chitchat};
use delivery::Next;
use protocol::id::{ClusterId, Generation, PilotId, PilotName};
use protocol::view::Liveness;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, mpsc, oneshot, watch};

/// Asked for a generation above the one given, persisted before it is returned: a life is never repeated.
pub type NextGeneration = Box<dyn FnMut(Generation) -> std::io::Result<Generation> + Send>;

/// Receive buffer asked of the system: a large message comes as a burst of 60 datagrams.
const RECEIVE_BUFFER: usize = 1 << 20;
/// Seeds greeted in one round.
const SEEDS_A_ROUND: usize = 3;
/// Quick greetings at the start, so that this pilot and its seeds have enough heartbeats to call each other live.
const FIRST_GREETINGS: u32 = 4;
/// Pushes that may follow each other without a pause.
const PUSH_BURST: u32 = 15;
/// Peers that chitchat contacts in one round.
const PEERS_A_ROUND: usize = 3;
/// The most incidents remembered.
const MOST_INCIDENTS: usize = 16;
/// Views are not renewed more often than this, however fast values change.
const BETWEEN_LOOKS: Duration = Duration::from_millis(50);
/// A view costs time for each peer, so followers in a large mesh wait this long per peer instead.
const VIEW_PAUSE_PER_PEER: Duration = Duration::from_millis(5);
/// The same while the mesh uses direct messages. It has a coordinator then, and no decision waits for a follower's view.
const DIRECT_VIEW_PAUSE_PER_PEER: Duration = Duration::from_millis(20);
/// Rounds between two views of an idle mesh.
const IDLE_VIEW_ROUNDS: u32 = 6;
/// Rounds for which an idle pilot holds back values that are not urgent.
const IDLE_PUBLISH_ROUNDS: u32 = 30;
/// Heartbeats that may wait: a coordinator gets one from every pilot at once.
const HEARTBEAT_QUEUE: usize = 2_048;

/// What the handle and the task tell each other beside the values.
#[derive(Default)]
struct Flags {
    /// Who needs the values that have not been published yet.
    news: Mutex<Option<Audience>>,
    is_coordinator: AtomicBool,
    is_idle: AtomicBool,
}

impl Flags {
    fn news(&self) -> MutexGuard<'_, Option<Audience>> {
        self.news.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What gossip starts from.
pub struct GossipStart {
    /// Its numbers.
    pub settings: GossipSettings,
    /// The pilot's name.
    pub name: PilotName,
    /// Its life, persisted and never used before.
    pub generation: Generation,
    /// Where to listen (UDP); port 0 takes a free one.
    pub listen: SocketAddr,
    /// Where peers reach this pilot; port 0 stands for the port listened on.
    pub advertise: SocketAddr,
    /// The cluster: pilots of another one are not heard.
    pub cluster: ClusterId,
    /// The mesh keys.
    pub ring: SharedKeyRing,
    /// Where peers may be found at first.
    pub seeds: Vec<SocketAddr>,
    /// Gives a new life when gossip has to be restarted.
    pub next_generation: NextGeneration,
    /// Whether [`ChitchatMembership::cut`] is obeyed: for fault tests only.
    pub allow_cuts: bool,
}

/// Why gossip could not start.
#[derive(Debug, thiserror::Error)]
pub enum GossipError {
    /// The socket.
    #[error("cannot listen for gossip on {listen}/udp: {source}; free the port or choose another")]
    Listen {
        /// Where.
        listen: SocketAddr,
        /// Why.
        source: std::io::Error,
    },
    /// An address nobody can send to.
    #[error("gossip address {advertise} cannot be reached by peers: advertise the pod's own address")]
    Advertise {
        /// What was given.
        advertise: SocketAddr,
    },
    /// The seals.
    #[error(transparent)]
    Seal(#[from] SealError),
}

enum Command {
    Depart(oneshot::Sender<()>),
    Push(PilotName, SocketAddr),
    #[cfg(test)]
    Crash,
}

/// Membership over sealed chitchat. Dropping it ends gossip without a word; see [`ChitchatMembership::depart`].
pub struct ChitchatMembership {
    view: watch::Receiver<Arc<MembershipView>>,
    values: watch::Sender<Values>,
    seeds: watch::Sender<Vec<SocketAddr>>,
    commands: mpsc::Sender<Command>,
    network: Network,
    flags: Arc<Flags>,
    allow_cuts: bool,
}

impl ChitchatMembership {
    /// Starts gossip on these sockets and this clock.
    pub(crate) async fn start(
        sockets: impl crate::network::Network,
        clock: SharedClock,
        codec: Option<Arc<dyn GossipCodec>>,
        start: GossipStart,
    ) -> Result<Self, GossipError> {
        let listen = |source| GossipError::Listen { listen: start.listen, source };
        let socket = sockets.datagrams(start.listen, RECEIVE_BUFFER).await.map_err(listen)?;
        let local = socket.local_addr().map_err(listen)?;
        let mut advertise = start.advertise;
        if advertise.port() == 0 {
            advertise.set_port(local.port());
        }
        if advertise.ip().is_unspecified() || advertise.port() == 0 {
            return Err(GossipError::Advertise { advertise });
        }
        let identity = Identity { cluster: start.cluster.clone(), name: start.name.clone(), advertise };
        let (heartbeats_tx, heartbeats) = mpsc::channel(HEARTBEAT_QUEUE);
        let network = Network::start(socket, identity, start.generation, start.ring.clone(), heartbeats_tx)?;
        let flags = Arc::<Flags>::default();
        let (values, values_rx) = watch::channel(Values::new());
        let (seeds, seeds_rx) = watch::channel(start.seeds.clone());
        let (commands, commands_rx) = mpsc::channel(4);
        let first = MembershipView {
            at: clock.boot(),
            own: OwnView {
                name: start.name.clone(),
                generation: start.generation,
                address: advertise,
                values: Arc::default(),
            },
            peers: BTreeMap::new(),
            digest_bytes: 0,
            lives: 1,
            woken: false,
            lonely: false,
            namesake: None,
            restarts: 0,
            incidents: Vec::new(),
            counters: network.counters(),
        };
        let (view_tx, view) = watch::channel(Arc::new(first));
        let supervisor = Supervisor {
            wake: WakeGuard::new(start.settings.interval),
            outbox: Outbox::new(start.settings.interval),
            version: 0,
            urgent_version: 0,
            settings: start.settings,
            name: start.name,
            generation: start.generation,
            local,
            advertise,
            cluster: start.cluster,
            ring: start.ring,
            next_generation: start.next_generation,
            network: network.clone(),
            counts: Arc::default(),
            values: values_rx,
            seeds: seeds_rx,
            next_seed: 0,
            heartbeats,
            flags: flags.clone(),
            said_at: Duration::ZERO,
            view: view_tx,
            restarts: 0,
            incidents: Vec::new(),
            heard: (0, clock.boot()),
            departing: false,
            pushes_paid_until: Duration::ZERO,
            codec,
            clock,
        };
        tokio::spawn(supervisor.run(commands_rx));
        Ok(Self { view, values, seeds, commands, network, flags, allow_cuts: start.allow_cuts })
    }

    /// Makes this pilot send the coordinator's heartbeats, or stop sending them.
    pub fn set_coordinator(&self, is_coordinator: bool) {
        self.flags.is_coordinator.store(is_coordinator, Ordering::Relaxed);
    }

    /// Whether all live pilots answer the coordinator and none has news, so that gossip has slowed down.
    pub fn is_idle(&self) -> bool {
        self.flags.is_idle.load(Ordering::Relaxed)
    }

    /// Replaces the addresses at which peers may be found.
    pub fn set_seeds(&self, addresses: &[SocketAddr]) {
        self.seeds.send_replace(addresses.to_vec());
    }

    /// Replaces this pilot's values, and has them sent to this audience at once. Without one, an idle mesh stays idle.
    ///
    /// If they exceed what gossip can carry, the previous values stay.
    pub(crate) fn publish(&self, values: &Values, audience: Option<Audience>) -> Result<(), PublishError> {
        check_values(values)?;
        self.values.send_if_modified(|now| {
            let changed = now != values;
            if changed {
                now.clone_from(values);
                let mut news = self.flags.news();
                *news = audience.max(*news);
            }
            changed && audience.is_some()
        });
        Ok(())
    }

    /// Word of every new view: at least two a round, unless gossip has slowed down or the mesh is large.
    pub fn changes(&self) -> watch::Receiver<Arc<MembershipView>> {
        self.view.clone()
    }

    /// Starts an exchange with this peer now, so that it need not wait a round for what was just published.
    pub fn push_to(&self, peer: &PilotName) {
        if let Some(view) = self.view.borrow().peers.get(peer) {
            // If the queue is full, the next round carries the news.
            let _ = self.commands.try_send(Command::Push(peer.clone(), view.address));
        }
    }

    /// Says goodbye to some peers, which spread it, and ends gossip.
    pub async fn depart(self) {
        let (done, gone) = oneshot::channel();
        if self.commands.send(Command::Depart(done)).await.is_ok() {
            // An error means that gossip had ended already.
            let _ = gone.await;
        }
    }

    /// Drops all traffic with some pilots, both ways, until told otherwise.
    ///
    /// # Errors
    /// When the pilot was not started with cuts allowed.
    pub async fn cut(&self, cut: Cut) -> Result<(), CutsNotAllowed> {
        if !self.allow_cuts {
            return Err(CutsNotAllowed);
        }
        self.network.cut(cut).await;
        Ok(())
    }

    #[cfg(test)]
    pub(super) fn view(&self) -> Arc<MembershipView> {
        self.view.borrow().clone()
    }

    #[cfg(test)]
    pub(super) async fn crash(&self) {
        let _ = self.commands.send(Command::Crash).await;
    }
}

/// Why one life of the gossip task is over.
enum LifeEnd {
    /// Nobody holds the membership any more, or the pilot has departed.
    Finished,
    /// It ended by itself.
    Ended(String),
}

struct Supervisor {
    settings: GossipSettings,
    name: PilotName,
    generation: Generation,
    local: SocketAddr,
    advertise: SocketAddr,
    cluster: ClusterId,
    ring: SharedKeyRing,
    next_generation: NextGeneration,
    network: Network,
    counts: Arc<CodecCounts>,
    values: watch::Receiver<Values>,
    seeds: watch::Receiver<Vec<SocketAddr>>,
    next_seed: usize,
    heartbeats: mpsc::Receiver<(PilotId, heartbeat::Message)>,
    flags: Arc<Flags>,
    said_at: Duration,
    /// The version of this pilot's values, and the last one that had news.
    version: u64,
    urgent_version: u64,
    outbox: Outbox,
    view: watch::Sender<Arc<MembershipView>>,
    wake: WakeGuard,
    restarts: u64,
    incidents: Vec<Incident>,
    /// Genuine datagrams taken, and when their number last grew.
    heard: (u64, Duration),
    departing: bool,
    pushes_paid_until: Duration,
    codec: Option<Arc<dyn GossipCodec>>,
    clock: SharedClock,
}

impl Supervisor {
    async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        let mut pause = Duration::from_millis(50);
        loop {
            let began = self.clock.boot();
            match self.live(&mut commands).await {
                LifeEnd::Finished => return,
                // Without a socket no life of the gossip task is long. Its views end here, and so whoever goes by them.
                LifeEnd::Ended(_) if self.network.has_ended() => return,
                LifeEnd::Ended(reason) => self.incident(IncidentKind::TaskEnded { reason }),
            }
            self.restarts += 1;
            // A life of a minute was no quick death.
            if self.clock.boot().saturating_sub(began) > Duration::from_secs(60) {
                pause = Duration::from_millis(50);
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(Duration::from_secs(30));
            while !self.renew() {
                tokio::time::sleep(Duration::from_secs(1)).await;
                if self.view.is_closed() {
                    return;
                }
            }
        }
    }

    fn renew(&mut self) -> bool {
        let floor = self.generation;
        let reason = match (self.next_generation)(floor) {
            Ok(next) if next > floor => {
                self.generation = next;
                return true;
            }
            Ok(next) => format!("{} is not above {}", next.0, floor.0),
            Err(error) => error.to_string(),
        };
        let what = IncidentKind::NoGeneration { reason };
        // The same trouble once a second would push everything else out of memory.
        if self.incidents.last().is_none_or(|last| last.what != what) {
            self.incident(what);
        }
        false
    }

    async fn live(&mut self, commands: &mut mpsc::Receiver<Command>) -> LifeEnd {
        let chitchat = match self.spawn().await {
            Ok(chitchat) => chitchat,
            Err(error) => return LifeEnd::Ended(format!("{error:#}")),
        };
        let changed = Arc::new(Notify::new());
        let tell = changed.clone();
        // Runs under chitchat's lock: it may only tell, never ask.
        let _listening = chitchat
            .with_chitchat(move |chitchat| {
                let tell = tell.clone();
                chitchat.subscribe_event("", move |_| tell.notify_one())
            })
            .await;
        let end = self.watch(&chitchat, commands, &changed).await;
        chitchat.abort();
        end
    }

    async fn watch(
        &mut self,
        chitchat: &ChitchatHandle,
        commands: &mut mpsc::Receiver<Command>,
        changed: &Notify,
    ) -> LifeEnd {
        let mut observer = Observer::default();
        self.outbox = Outbox::new(self.settings.interval);
        self.urgent_version = 0;
        let ended = chitchat.termination_watcher();
        tokio::pin!(ended);
        let mut monitor = Monitor::new(PilotId { name: self.name.clone(), generation: self.generation }, self.settings);
        let tick = tokio::time::sleep(Duration::ZERO);
        tokio::pin!(tick);
        let (mut greet_at, mut has_changes) = (Duration::ZERO, false);
        let mut first_greetings = tokio::time::interval(self.settings.interval / 16);
        first_greetings.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut greetings_left = FIRST_GREETINGS;
        loop {
            let mut needs_view = false;
            tokio::select! {
                end = &mut ended => return LifeEnd::Ended(match end {
                    Ok(()) => "it stopped".to_owned(),
                    Err(error) => error.to_string(),
                }),
                () = &mut tick => {}
                Some(message) = self.heartbeats.recv() => {
                    match self.receive(chitchat, &mut monitor, changed, message).await {
                        Next::Nothing => {
                            self.send_heartbeats(chitchat, &mut monitor).await;
                            continue;
                        }
                        Next::Tick => {}
                        Next::View => needs_view = true,
                    }
                }
                _ = first_greetings.tick(), if greetings_left > 0 => {
                    greetings_left -= 1;
                    self.greet_seeds(chitchat);
                }
                () = changed.notified(), if !has_changes => {
                    has_changes = true;
                    let wait = self.next_view_at(&monitor).saturating_sub(self.clock.boot());
                    let deadline = tick.deadline().min(tokio::time::Instant::now() + wait);
                    tick.as_mut().reset(deadline);
                    continue;
                }
                news = self.values.changed() => if news.is_err() {
                    return LifeEnd::Finished;
                },
                command = commands.recv() => match command {
                    Some(Command::Depart(done)) => {
                        self.departing = true;
                        monitor.wake(self.clock.boot());
                        monitor.tick(self.clock.boot());
                        self.send_heartbeats(chitchat, &mut monitor).await;
                        self.say(chitchat).await;
                        self.outbox.broadcast_now(self.clock.boot(), self.version);
                        self.queue_changes(chitchat, &mut monitor).await;
                        self.send_heartbeats(chitchat, &mut monitor).await;
                        self.push_departure(chitchat).await;
                        // Whoever asked may not wait for it.
                        let _ = done.send(());
                        return LifeEnd::Finished;
                    }
                    Some(Command::Push(name, peer)) => {
                        monitor.wake(self.clock.boot());
                        self.send_heartbeats(chitchat, &mut monitor).await;
                        self.say(chitchat).await;
                        if !self.outbox.send_to(self.clock.boot(), &name, self.version) && self.may_push() {
                            self.network.throttle.allow_push(peer);
                            // An error means that the task has ended, which the first branch reports.
                            let _ = chitchat.gossip(peer);
                        }
                    }
                    #[cfg(test)]
                    Some(Command::Crash) => chitchat.abort(),
                    None => return LifeEnd::Finished,
                },
            }
            let now = self.clock.boot();
            if now >= greet_at {
                greet_at = now + self.settings.interval * 9 / 10;
                self.greet_seeds(chitchat);
            }
            let may_wait = monitor.is_confirmed(now) || self.is_large();
            let is_postponed = has_changes && may_wait && now < self.next_view_at(&monitor);
            if !is_postponed {
                needs_view |= std::mem::take(&mut has_changes);
            }
            self.refresh(chitchat, &mut observer, &mut monitor, needs_view).await;
            self.queue_changes(chitchat, &mut monitor).await;
            let now = self.clock.boot();
            let mut wait = monitor.tick(now).min(self.outbox.next_due(now).unwrap_or(Duration::MAX));
            if is_postponed {
                wait = wait.min(self.next_view_at(&monitor).saturating_sub(now));
            }
            tick.as_mut().reset(tokio::time::Instant::now() + wait);
            self.send_heartbeats(chitchat, &mut monitor).await;
        }
    }

    fn is_large(&self) -> bool {
        self.view.borrow().peers.len() >= LARGE_MESH
    }

    /// The earliest time at which a peer's changed values renew the view.
    fn next_view_at(&self, monitor: &Monitor) -> Duration {
        let view = self.view.borrow();
        let peers = if self.flags.is_coordinator.load(Ordering::Relaxed) { 0 } else { view.peers.len() };
        let mut pause = BETWEEN_LOOKS.max(VIEW_PAUSE_PER_PEER.mul_f64(peers as f64));
        let now = self.clock.boot();
        if monitor.is_confirmed(now) {
            let longest = self.settings.interval * 3;
            pause = pause.max(DIRECT_VIEW_PAUSE_PER_PEER.mul_f64(peers as f64).min(longest));
        } else if peers >= LARGE_MESH && !monitor.is_direct(now) && monitor.hears_coordinator(now) {
            pause = pause.max(self.settings.interval * 2);
        }
        view.at + pause
    }

    /// Publishes this pilot's values and renews the view. In an idle mesh both are rarely due.
    async fn refresh(
        &mut self,
        chitchat: &ChitchatHandle,
        observer: &mut Observer,
        monitor: &mut Monitor,
        has_changes: bool,
    ) {
        let (now, round) = (self.check_clock(monitor), self.settings.interval);
        monitor.set_coordinator(self.flags.is_coordinator.load(Ordering::Relaxed));
        let has_new_keys = self.ring.borrow_and_update().has_changed();
        let news = self.flags.news().take();
        if has_new_keys {
            monitor.want_gossip(now, "the keys have changed");
        } else if news == Some(Audience::Electorate) {
            monitor.expect_election(now);
        } else if news.is_some() {
            monitor.wake(now);
        }
        let is_active = !monitor.is_idle(now) && !monitor.is_direct(now);
        // In a large mesh, every published figure is work for all other pilots.
        let publishes_figures = is_active && !self.is_large();
        if publishes_figures || news.is_some() || now >= self.said_at + round * IDLE_PUBLISH_ROUNDS {
            self.say(chitchat).await;
        }
        if let Some(audience) = news {
            self.announce(audience);
        }
        let view = self.view.borrow().clone();
        let awaits_peer = view.peers.values().any(|peer| peer.liveness == Liveness::Silent);
        let is_too_soon = self.is_large() && now < self.next_view_at(monitor);
        let is_wanted = (is_active || awaits_peer) && !is_too_soon;
        if is_wanted || has_changes || now >= view.at + round * IDLE_VIEW_ROUNDS {
            self.look(chitchat, observer, monitor).await;
        }
    }

    /// Allows a burst of pushes, then one a round. Each push is also a heartbeat, and many in a row would teach the peer's failure
    /// detector to expect them.
    fn may_push(&mut self) -> bool {
        let (now, round) = (self.clock.boot(), self.settings.interval);
        let paid_until = self.pushes_paid_until.max(now) + round;
        let is_allowed = paid_until <= now + round * PUSH_BURST;
        if is_allowed {
            self.pushes_paid_until = paid_until;
        }
        is_allowed
    }

    /// Makes as many exchanges as two regular rounds would, in a fraction of the time: the pod cannot be replaced before this ends.
    async fn push_departure(&mut self, chitchat: &ChitchatHandle) {
        let view = self.view.borrow().clone();
        let mut live = view.peers.values().filter(|peer| peer.liveness == Liveness::Live).cycle();
        for _ in 0..2 {
            for peer in live.by_ref().take(PEERS_A_ROUND) {
                self.network.throttle.allow_push(peer.address);
                let _ = chitchat.gossip(peer.address);
            }
            tokio::time::sleep(self.settings.interval / 8).await;
        }
    }

    async fn spawn(&mut self) -> anyhow::Result<ChitchatHandle> {
        let settings = &self.settings;
        let config = ChitchatConfig {
            chitchat_id: ChitchatId::new(self.name.as_str(), self.generation.0, self.advertise),
            cluster_id: self.cluster.as_str().to_owned(),
            gossip_interval: settings.interval,
            listen_addr: self.local,
            // Seeds are greeted from here, for life: chitchat reads its own once.
            seed_nodes: Vec::new(),
            failure_detector_config: FailureDetectorConfig::new(
                settings.phi,
                settings.window,
                settings.max_interval,
                settings.prior,
                settings.dead_grace,
            ),
            marked_for_deletion_grace_period: settings.dead_grace,
            catchup_callback: None,
            // This only filters a watcher that nothing reads. chitchat would copy every peer's values into it after each change.
            extra_liveness_predicate: Some(Box::new(|_| false)),
            protocol_version: ProtocolVersion::V1,
        };
        let transport = SealedTransport {
            network: self.network.clone(),
            local: self.local,
            generation: self.generation,
            counts: self.counts.clone(),
            codec: self.codec.clone(),
        };
        spawn_chitchat(config, self.words().into_iter().collect(), &transport).await
    }

    /// Everything this pilot says now.
    fn words(&self) -> Values {
        let mut words = self.values.borrow().clone();
        words.insert(KEYS.to_owned(), self.ring.borrow().published());
        words.insert(HEARTBEATS.to_owned(), heartbeat::advertisement(&self.settings));
        words.insert(DIRECT.to_owned(), "1".to_owned());
        if self.departing {
            words.insert(DEPARTING.to_owned(), "1".to_owned());
        }
        words
    }

    /// Says it, and takes back what it does not say: also what others may have put into its mouth.
    async fn say(&mut self, chitchat: &ChitchatHandle) {
        self.values.mark_unchanged();
        self.said_at = self.clock.boot();
        let words = self.words();
        self.version = chitchat
            .with_chitchat(|chitchat| {
                let own = chitchat.self_node_state();
                let gone: Vec<String> = own
                    .key_values()
                    .filter(|(key, _)| !words.contains_key(*key))
                    .map(|(key, _)| key.to_owned())
                    .collect();
                for key in gone {
                    own.delete(&key);
                }
                for (key, value) in &words {
                    own.set(key, value);
                }
                own.max_version()
            })
            .await;
    }

    /// Greets seeds that no live peer answers for, a few a round, in turn.
    fn greet_seeds(&mut self, chitchat: &ChitchatHandle) {
        let seeds = self.seeds.borrow().clone();
        let view = self.view.borrow().clone();
        let met: BTreeSet<SocketAddr> = view
            .peers
            .values()
            .filter(|peer| peer.liveness == Liveness::Live)
            .map(|peer| peer.address)
            .chain([self.advertise])
            .collect();
        let strangers: Vec<&SocketAddr> = seeds.iter().filter(|seed| !met.contains(seed)).collect();
        let greetings = if self.is_large() { 1 } else { SEEDS_A_ROUND };
        for at in 0..strangers.len().min(greetings) {
            let seed = strangers[(self.next_seed + at) % strangers.len()];
            // An error means that the task has ended, which is seen where it is watched.
            let _ = chitchat.gossip(*seed);
        }
        self.next_seed = self.next_seed.wrapping_add(greetings);
    }

    async fn look(&mut self, chitchat: &ChitchatHandle, observer: &mut Observer, monitor: &mut Monitor) {
        let now = self.check_clock(monitor);
        let settings = self.settings;
        let mut seen = chitchat.with_chitchat(|chitchat| observer.look(now, chitchat, &settings)).await;
        monitor.judge(now, &mut seen.peers);
        self.outbox.follow(now, &seen.peers, self.version);
        self.network.throttle.update(|| monitor.live_addresses());
        let mut counters = self.network.counters();
        counters.undecodable = self.counts.undecodable.load(Ordering::Relaxed);
        counters.foreign = self.counts.foreign.load(Ordering::Relaxed);
        if counters.received != self.heard.0 {
            self.heard = (counters.received, now);
        }
        let before = self.view.borrow().clone();
        if let Some(generation) = seen.namesake.filter(|_| seen.namesake != before.namesake) {
            self.incident(IncidentKind::NameTaken { generation });
        }
        let is_live = |peer: Option<&PeerView>| peer.is_some_and(|peer| peer.liveness == Liveness::Live);
        let restored = before.peers.iter().all(|(name, peer)| !is_live(Some(peer)) || is_live(seen.peers.get(name)));
        let held = self.wake.holds(restored);
        self.view.send_replace(Arc::new(MembershipView {
            at: now,
            own: OwnView {
                name: self.name.clone(),
                generation: self.generation,
                address: self.advertise,
                values: Arc::new(self.words()),
            },
            peers: if held { before.peers.clone() } else { seen.peers },
            digest_bytes: seen.digest_bytes,
            lives: seen.lives,
            woken: held,
            lonely: now.saturating_sub(self.heard.1) > self.settings.interval * self.settings.lonely_after,
            namesake: seen.namesake,
            restarts: self.restarts,
            incidents: self.incidents.clone(),
            counters,
        }));
    }

    /// Returns the time, and notices if the process was suspended.
    fn check_clock(&mut self, monitor: &mut Monitor) -> Duration {
        let now = self.clock.boot();
        if let Some(gap) = self.wake.look(now) {
            self.incident(IncidentKind::Woken { gap });
            monitor.want_gossip(now, "this process was suspended");
        }
        now
    }

    fn incident(&mut self, what: IncidentKind) {
        tracing::warn!(incident = %what, generation = self.generation.0, "gossip");
        if self.incidents.len() >= MOST_INCIDENTS {
            self.incidents.remove(0);
        }
        self.incidents.push(Incident { at: self.clock.boot(), what });
    }
}
