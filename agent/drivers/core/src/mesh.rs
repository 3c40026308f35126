//! Messages between the drivers of one cluster, for a database whose primary the pilots elect.
//!
//! They travel over the pilots' authenticated control connections, and need neither the Kubernetes API nor a coordinator.

use crate::BoxFuture;
use protocol::id::{PilotName, Uid};
use protocol::regroup::Peer;
use std::net::IpAddr;
use tokio::sync::{mpsc, watch};

/// How many messages may wait in each direction. More are dropped.
const QUEUE: usize = 256;

/// The part of a driver that talks to the drivers of the other pods. Its pilot keeps a connection to every one of them.
pub trait MeshDriver: Send + Sync {
    /// Runs for as long as the pilot does, whether or not the server runs. It must return when [`Mesh::events`] closes.
    ///
    /// If it ends sooner or panics, the pilot exits and is restarted.
    fn run(&self, mesh: Mesh) -> BoxFuture<'_, ()>;
}

/// The driver's end of the mesh.
#[derive(Debug)]
pub struct Mesh {
    /// The address of this pod.
    pub address: IpAddr,
    /// The UID of this pod.
    pub pod: Uid,
    /// What the pilot knows about its own pod and the others.
    pub surroundings: watch::Receiver<Surroundings>,
    /// What arrives from the other pods.
    pub events: mpsc::Receiver<MeshEvent>,
    /// Sends to the other pods.
    pub outbox: Outbox,
}

/// The pilot's end of the mesh.
#[derive(Debug)]
pub struct Carrier {
    /// Feeds [`Mesh::surroundings`].
    pub surroundings: watch::Sender<Surroundings>,
    /// Feeds [`Mesh::events`].
    pub events: mpsc::Sender<MeshEvent>,
    /// What the driver sends, with its recipient.
    pub outgoing: mpsc::Receiver<(PilotName, Vec<u8>)>,
}

impl Mesh {
    /// Both ends, for the pod with this address and UID.
    pub fn new(address: IpAddr, pod: Uid) -> (Self, Carrier) {
        let (surroundings_sender, surroundings) = watch::channel(Surroundings::default());
        let (events_sender, events) = mpsc::channel(QUEUE);
        let (outbox, outgoing) = mpsc::channel(QUEUE);
        let carrier = Carrier { surroundings: surroundings_sender, events: events_sender, outgoing };
        (Self { address, pod, surroundings, events, outbox: Outbox(outbox) }, carrier)
    }
}

/// What a pilot knows about its own pod and the others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Surroundings {
    /// The other pods, as gossip last showed them.
    pub peers: Vec<Peer>,
    /// The UID of this pod's PVC, once this process has read it from the API. A pod never changes its PVC.
    pub claim: Option<Uid>,
}

/// Something that has arrived from another pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MeshEvent {
    /// There is a new connection to this pod's pilot. What was sent without one is lost.
    Connected(PilotName),
    /// This pod's driver has sent these bytes. It may run another release.
    Message(PilotName, Vec<u8>),
    /// The connection to this pod's pilot has ended. Its server may still run.
    Disconnected(PilotName),
}

/// Sends messages to the drivers of other pods.
#[derive(Debug, Clone)]
pub struct Outbox(mpsc::Sender<(PilotName, Vec<u8>)>);

impl Outbox {
    /// Queues a message of less than 60 kB, without blocking. It may be lost, so the sender repeats what needs an answer.
    pub fn send(&self, to: &PilotName, bytes: Vec<u8>) {
        if let Err(error) = self.0.try_send((to.clone(), bytes)) {
            tracing::debug!(%to, %error, "dropped a message to a peer's driver");
        }
    }
}
