//! The task that runs the [`Voter`]: it gives it what the supervisor and the other pods send, and performs its outputs in order.

use super::claim::{self, Bystander, ClaimError};
use super::link_client::{self, LinkEvent};
use super::probe::Headline;
use crate::Postgresql;
use crate::link::{self, Report};
use crate::volume::{Files, LEFT, Member, identity};
use bootstrap::database::postgresql::PORT;
use driver_core::mesh::{Mesh, MeshEvent};
use election::VoterId;
use election::command::{Order, Status};
use election::pilot::Memory;
use protocol::id::{PilotName, Uid};
use protocol::time::Timestamp;
use std::collections::BTreeSet;
use std::io;
use std::time::Duration;
use steps::database::postgresql::Lineage;
use steps::database::postgresql::members::{Address, Peer};
use steps::database::postgresql::peer::Envelope;
use steps::database::postgresql::voter::{Input, Output, Request, Voter};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

/// The pause before the state files are read again.
const LOAD_EVERY: Duration = Duration::from_millis(250);
/// A voter outlives its supervisor for this long, so that the others receive its report of the loss.
const OUTLIVES_LINK: Duration = Duration::from_secs(10);
/// The pause while there is nothing to wait for.
const IDLE: Duration = Duration::from_secs(60);
const LINK_QUEUE: usize = 64;

/// Why the member does not vote.
#[derive(Debug, thiserror::Error)]
enum Abstention {
    #[error(transparent)]
    Claim(#[from] ClaimError),
    #[error("cannot use the election's state on the volume: {0}")]
    Volume(#[from] io::Error),
    #[error("the volume no longer has the election's state of the running server: delete the pod")]
    OtherVoter,
}

/// What a voter starts from.
struct Stored {
    memory: Memory,
    lineage: Option<Lineage>,
    has_left: bool,
}

/// A connection to the supervisor.
struct Link {
    id: VoterId,
    requests: mpsc::UnboundedSender<link::Request>,
    /// For a voter that is created after it was sent.
    status: Option<Status>,
    /// What was last sent.
    clients: link::Clients,
}

struct Voting<'a> {
    driver: &'a Postgresql,
    mesh: Mesh,
    /// The zero of the voter's clock.
    origin: Instant,
    link: Option<Link>,
    /// When a missing voter is next loaded, or one without a link is dropped.
    review_at: Instant,
    /// The pods with a control connection. Gossip may not list them yet.
    connected: BTreeSet<PilotName>,
    last_broadcast: Option<Vec<u8>>,
    failover_timeout: Duration,
    headline: Option<Headline>,
    bystander: Bystander,
}

/// Returns when the pilot exits.
pub(super) async fn run(driver: &Postgresql, mesh: Mesh) {
    let (events, link_events) = mpsc::channel(LINK_QUEUE);
    let (sender, inputs) = mpsc::unbounded_channel();
    driver.live.shared().inputs = Some(sender);
    let voting = Voting {
        driver,
        mesh,
        origin: Instant::now(),
        link: None,
        review_at: Instant::now(),
        connected: BTreeSet::new(),
        last_broadcast: None,
        failover_timeout: driver.failover_timeout(),
        headline: None,
        bystander: Bystander::default(),
    };
    let socket = link::socket(&driver.settings.config);
    tokio::select! {
        () = link_client::keep(&socket, events) => {}
        () = voting.run(link_events, inputs) => {}
    }
}

impl Voting<'_> {
    async fn run(mut self, mut link_events: mpsc::Receiver<LinkEvent>, mut inputs: mpsc::UnboundedReceiver<Input>) {
        loop {
            let wake_at = self.wake_at();
            // What has already arrived comes before any timeout.
            tokio::select! {
                biased;
                Some(event) = link_events.recv() => self.on_link(event).await,
                event = self.mesh.events.recv() => match event {
                    Some(event) => self.on_mesh(event).await,
                    None => return,
                },
                Some(input) = inputs.recv() => self.step(input).await,
                () = sleep_until(wake_at) => self.on_timer().await,
            }
            self.tell_about_clients();
            self.wake_probe_for_news();
        }
    }

    fn voter_id(&self) -> Option<VoterId> {
        self.driver.live.read(|voter| Some(voter.memory().id))
    }

    fn is_sick(&self) -> bool {
        self.driver.live.shared().is_sick
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_millis(u64::try_from(self.origin.elapsed().as_millis()).unwrap_or(u64::MAX))
    }

    fn wake_at(&self) -> Instant {
        match self.driver.live.read(|voter| Some(voter.wake_at())) {
            Some(at) => self.origin + Duration::from_millis(at.as_millis()),
            None if self.link.is_some() => self.review_at,
            None => Instant::now() + IDLE,
        }
    }

    async fn on_timer(&mut self) {
        if self.voter_id().is_none() {
            self.load().await;
            return;
        }
        if self.link.is_none() && Instant::now() >= self.review_at {
            self.forget(None);
            return;
        }
        let timeout = self.driver.failover_timeout();
        if timeout != self.failover_timeout {
            self.failover_timeout = timeout;
            self.step(Input::FailoverTimeout(timeout)).await;
        }
        self.step(Input::Tick).await;
    }

    async fn on_link(&mut self, event: LinkEvent) {
        match event {
            LinkEvent::Connected(id, requests) => {
                tracing::info!(voter = %identity(id), "connected to the supervisor");
                self.link = Some(Link { id, requests, status: None, clients: link::Clients::default() });
                if self.voter_id() != Some(id) {
                    self.forget(None);
                    self.load().await;
                }
            }
            LinkEvent::Report(Report::Status(status)) => {
                if let Some(link) = &mut self.link {
                    link.status = Some(status.clone());
                }
                self.step(Input::Status(status)).await;
            }
            LinkEvent::Report(Report::Probed(stamp)) => self.step(Input::Probed(stamp)).await,
            LinkEvent::Report(Report::Observation(mut observation)) => {
                if observation.failover_slots.is_none() && observation.admitted {
                    observation.failover_slots.clone_from(&self.driver.live.shared().statistics.failover_slots);
                }
                self.step(Input::Observation(observation)).await;
            }
            LinkEvent::Report(Report::Voter(_)) => {}
            LinkEvent::Lost => {
                self.link = None;
                self.review_at = Instant::now() + OUTLIVES_LINK;
                self.driver.live.shared().abstention = None;
                self.step(Input::Unlinked).await;
            }
        }
    }

    async fn on_mesh(&mut self, event: MeshEvent) {
        match event {
            MeshEvent::Connected(peer) => {
                if let Some(bytes) = &self.last_broadcast {
                    self.mesh.outbox.send(&peer, bytes.clone());
                }
                self.connected.insert(peer);
            }
            MeshEvent::Disconnected(peer) => {
                self.connected.remove(&peer);
            }
            MeshEvent::Message(peer, bytes) => match serde_json::from_slice::<Box<Envelope>>(&bytes) {
                Ok(envelope) if self.voter_id().is_some() => self.step(Input::Envelope(envelope)).await,
                Ok(envelope) => self.bystander.hear(self.driver, &envelope).await,
                Err(error) => tracing::debug!(%peer, %error, "skipped a peer's message that this release cannot read"),
            },
        }
    }

    /// Creates the voter of the connected supervisor's volume.
    async fn load(&mut self) {
        let Some(link) = &self.link else { return };
        let id = link.id;
        let status = link.status.clone();
        let claim = self.driver.live.known_claim();
        let read = self.driver.on_volume(move |files| Ok(read_stored(files, id, claim.as_ref()))).await;
        let stored = match read.unwrap_or_else(|error| Err(error.into())) {
            Ok(stored) => stored,
            Err(abstention) => return self.forget(Some(abstention)),
        };
        tracing::info!(term = stored.memory.promised.0, "taking part in the election of the primary");
        let voter = Voter::new(self.now(), stored.memory, stored.lineage, self.address(), self.failover_timeout);
        self.driver.live.set_voter(Some(voter), None);

        self.step(Input::Archiving(self.driver.backups.is_some())).await;
        self.step(Input::SickVolume(self.is_sick())).await;
        if stored.has_left {
            self.step(Input::Request(Request::Leave)).await;
        }
        if let Some(status) = status {
            self.step(Input::Status(status)).await;
        }
    }

    fn address(&self) -> Address {
        let ip = self.driver.address(self.mesh.address);
        let host = match &self.driver.settings.domain {
            Some(domain) => format!("{}.{domain}", self.driver.name),
            None => ip.to_string(),
        };
        Address { pod: Some(self.driver.name.clone()), ..Address::new(host, Some(ip), PORT) }
    }

    /// Drops the voter. While there is a link, a new one is loaded from the volume.
    fn forget(&mut self, abstention: Option<Abstention>) {
        self.driver.live.set_voter(None, abstention.map(|abstention| abstention.to_string()));
        self.last_broadcast = None;
        self.review_at = Instant::now() + LOAD_EVERY;
    }

    async fn step(&mut self, input: Input) {
        let outputs = self.driver.live.handle(self.now(), input);
        for output in outputs {
            // Without a supervisor, the volume may be given to another member at any moment.
            if self.link.is_none() && matches!(output, Output::Lineage(_) | Output::Persist(_)) {
                return self.forget(None);
            }
            if let Err(error) = self.perform(output).await {
                return self.forget(Some(error.into()));
            }
        }
    }

    async fn perform(&mut self, output: Output) -> io::Result<()> {
        match output {
            Output::Lineage(lineage) => {
                let id = self.voter_id();
                self.driver.on_volume(move |files| write_lineage(files, id, lineage)).await?;
            }
            Output::Persist(memory) => {
                let began = Instant::now();
                let term = memory.promised.0;
                self.driver.on_volume(move |files| files.write_pilot_memory(&memory)).await?;
                tracing::debug!(term, took = ?began.elapsed(), "stored the election's state");
            }
            Output::Peers(peers) => self.request(link::Request::Peers(peers.into_iter().map(on_link).collect())),
            Output::Command(command) => {
                if command.order == Order::Resign {
                    self.request(link::Request::SickVolume(self.is_sick()));
                }
                self.request(link::Request::Command(command));
            }
            Output::Probe(stamp) => self.request(link::Request::Probe(stamp)),
            Output::Retention(retention) => self.request(link::Request::Retention(retention)),
            Output::Upgrade(step) => self.request(link::Request::Upgrade(step)),
            Output::Broadcast(envelope) => {
                self.broadcast(serde_json::to_vec(&envelope)?);
                let is_in_touch = self.driver.live.read(|voter| Some(voter.is_in_touch())) == Some(true);
                self.request(link::Request::InTouch(is_in_touch));
                if self.driver.live.read(|voter| Some(voter.is_election_due())) == Some(true) {
                    self.request(link::Request::ElectionDue);
                }
            }
            Output::Log(text) => tracing::info!("{text}"),
        }
        Ok(())
    }

    fn request(&self, request: link::Request) {
        if let Some(link) = &self.link {
            // If the connection has ended, the voter repeats this on the next one.
            let _ = link.requests.send(request);
        }
    }

    fn broadcast(&mut self, bytes: Vec<u8>) {
        let surroundings = self.mesh.surroundings.borrow();
        let gossiped = surroundings.peers.iter().map(|peer| &peer.name);
        let recipients: BTreeSet<&PilotName> = gossiped.chain(&self.connected).collect();
        for peer in recipients {
            self.mesh.outbox.send(peer, bytes.clone());
        }
        self.last_broadcast = Some(bytes);
    }

    fn tell_about_clients(&mut self) {
        let transaction_timeout = self.driver.live.shared().transaction_timeout;
        let is_successor = self.driver.live.read(|voter| Some(voter.is_announced_successor())) == Some(true);
        let successor = self.driver.live.read(Voter::stage_of_successor);
        let is_routing_pending = self.driver.live.shared().is_routing_pending;
        let clients = link::Clients { transaction_timeout, is_successor, successor, is_routing_pending };
        if self.link.as_mut().is_some_and(|link| std::mem::replace(&mut link.clients, clients) != clients) {
            self.request(link::Request::Clients(clients));
        }
    }

    /// The coordinator moves the primary's label as soon as a probe shows it.
    fn wake_probe_for_news(&mut self) {
        let headline = self.driver.live.read(|voter| Some(Headline::of(voter)));
        if Headline::is_news(self.headline.as_ref(), headline.as_ref()) {
            self.driver.live.changed.notify_one();
        }
        self.headline = headline;
    }
}

fn read_stored(files: &Files, id: VoterId, claim: Option<&Uid>) -> Result<Stored, Abstention> {
    let member = files.member()?.filter(|member| member.id == id).ok_or(Abstention::OtherVoter)?;
    claim::bind(files, claim)?;
    files.flush_state()?;
    Ok(Stored { memory: files.pilot_memory()?, lineage: member.lineage, has_left: files.note(LEFT)?.is_some() })
}

fn write_lineage(files: &Files, id: Option<VoterId>, lineage: Lineage) -> io::Result<()> {
    match files.member()? {
        Some(member) if Some(member.id) == id => files.write_member(&Member { lineage: Some(lineage), ..member }),
        Some(_) | None => Err(io::Error::other("the volume now belongs to another voter")),
    }
}

fn on_link(peer: Peer) -> link::Peer {
    let address = peer.address.unwrap_or_else(|| Address::new(String::new(), None, PORT));
    link::Peer { id: peer.id, host: address.host, address: address.ip, port: address.port, learner: peer.learner }
}

#[cfg(test)]
mod tests;
