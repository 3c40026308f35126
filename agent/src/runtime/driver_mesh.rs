//! Carries the messages of a driver that talks to its peers over the control connections.

use crate::stream::{SendRefused, StreamEvent, StreamsHandle};
use driver_core::Driver;
use driver_core::mesh::{Carrier, Mesh, MeshEvent, Surroundings};
use policies::reconcile::conditions::MESSAGE_TOO_LONG;
use protocol::admin::AdminReport;
use protocol::id::{PilotName, Uid};
use protocol::regroup::Peer;
use protocol::view::View;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};

/// Takes the place of the codec's version byte.
const DRIVER_MESSAGE: u8 = 0x82;

/// The driver repeats its messages, so a problem that lasts shows again within this time.
const REPORT_FOR: Duration = Duration::from_secs(120);

/// The first message in a row that was too long, and when the last one was.
type Refusal = Option<(String, Instant)>;

/// The pilot's connection to the mesh part of its driver.
pub(super) struct DriverMesh {
    surroundings: watch::Sender<Surroundings>,
    events: mpsc::Sender<MeshEvent>,
    refusal: watch::Receiver<Refusal>,
}

impl DriverMesh {
    /// Runs the driver's mesh part on `runtime`, if it has one.
    pub(super) fn start(
        driver: &Arc<dyn Driver>,
        address: IpAddr,
        pod: Uid,
        streams: &StreamsHandle,
        runtime: &Handle,
    ) -> Option<Self> {
        driver.mesh()?;
        let (mesh, carrier) = Mesh::new(address, pod);
        let Carrier { surroundings, events, outgoing, .. } = carrier;
        let (refused, refusal) = watch::channel(None);
        tokio::spawn(forward(outgoing, streams.clone(), refused));
        let driver = driver.clone();
        runtime.spawn(async move {
            if let Some(part) = driver.mesh() {
                part.run(mesh).await;
            }
        });
        Some(Self { surroundings, events, refusal })
    }

    /// Adds the condition for a message that was too long lately.
    pub(super) fn add_condition(&self, report: &mut Option<AdminReport>) {
        if let Some((message, last)) = &*self.refusal.borrow()
            && last.elapsed() < REPORT_FOR
        {
            report.get_or_insert_default().conditions.insert(MESSAGE_TOO_LONG.to_owned(), message.clone());
        }
    }

    pub(super) fn set_peers(&self, view: &View) {
        let peers = Peer::all_in(view);
        self.surroundings.send_if_modified(|known| {
            let is_news = known.peers != peers;
            known.peers = peers;
            is_news
        });
    }

    pub(super) fn set_claim(&self, claim: Option<&Uid>) {
        self.surroundings.send_if_modified(|known| {
            let is_news = known.claim.as_ref() != claim;
            if is_news {
                known.claim = claim.cloned();
            }
            is_news
        });
    }

    fn deliver(&self, event: MeshEvent) {
        if let Err(error) = self.events.try_send(event) {
            tracing::debug!(%error, "dropped a peer's message to the driver");
        }
    }
}

/// Gives the driver what concerns it. Returns the event, unless it concerns only the driver.
pub(super) fn sort(mesh: Option<&DriverMesh>, event: StreamEvent) -> Option<StreamEvent> {
    let for_driver = match &event {
        StreamEvent::Up { peer, .. } => MeshEvent::Connected(peer.clone()),
        StreamEvent::Ended { peer, .. } => MeshEvent::Disconnected(peer.clone()),
        StreamEvent::Message { peer, bytes, .. } => match bytes.strip_prefix(&[DRIVER_MESSAGE]) {
            Some(content) => MeshEvent::Message(peer.clone(), content.to_vec()),
            None => return Some(event),
        },
    };
    if let Some(mesh) = mesh {
        mesh.deliver(for_driver);
    }
    if matches!(event, StreamEvent::Message { .. }) { None } else { Some(event) }
}

/// Completes if the driver's mesh part has returned or panicked.
pub(super) async fn ended(mesh: Option<&DriverMesh>) {
    match mesh {
        Some(mesh) => mesh.events.closed().await,
        None => std::future::pending().await,
    }
}

async fn forward(
    mut outgoing: mpsc::Receiver<(PilotName, Vec<u8>)>,
    streams: StreamsHandle,
    refused: watch::Sender<Refusal>,
) {
    while let Some((to, mut bytes)) = outgoing.recv().await {
        bytes.insert(0, DRIVER_MESSAGE);
        let Err(error) = streams.send(&to, bytes) else { continue };
        tracing::debug!(%to, %error, "cannot send the driver's message to a peer");
        if matches!(error, SendRefused::TooLong { .. }) {
            refused.send_modify(|refusal| note_too_long(refusal, &error));
        }
    }
}

/// Keeps the first text, because each new one would rewrite the condition.
fn note_too_long(refusal: &mut Refusal, error: &SendRefused) {
    let recent = refusal.take().filter(|(_, last)| last.elapsed() < REPORT_FOR);
    let message = if let Some((message, _)) = recent {
        message
    } else {
        tracing::error!(%error, "cannot send the driver's message to a peer");
        format!(
            "the members may be unable to elect a primary, because {error}. Avoid switchovers, and upgrade the pilots"
        )
    };
    *refusal = Some((message, Instant::now()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::packed;
    use protocol::id::Generation;
    use protocol::message::Message;

    fn peer() -> PilotName {
        PilotName::parse("orders-1").unwrap()
    }

    fn message(bytes: Vec<u8>) -> StreamEvent {
        StreamEvent::Message { peer: peer(), generation: Generation(1), bytes }
    }

    fn connected() -> (Mesh, DriverMesh) {
        let (mesh, carrier) = Mesh::new(IpAddr::from([127, 0, 0, 1]), Uid::new("pod"));
        (
            mesh,
            DriverMesh { surroundings: carrier.surroundings, events: carrier.events, refusal: watch::channel(None).1 },
        )
    }

    #[test]
    fn each_message_has_one_recipient_and_both_hear_of_connections() {
        let (mut driver, pilot) = connected();
        let up = StreamEvent::Up { peer: peer(), generation: Generation(1) };
        let own = message(packed::encode_message(&Message::LookAtMe).unwrap());
        assert_eq!(sort(Some(&pilot), up.clone()), Some(up));
        assert_eq!(sort(Some(&pilot), own.clone()), Some(own));
        assert_eq!(sort(Some(&pilot), message(vec![DRIVER_MESSAGE, 7])), None);
        assert_eq!(driver.events.try_recv(), Ok(MeshEvent::Connected(peer())));
        assert_eq!(driver.events.try_recv(), Ok(MeshEvent::Message(peer(), vec![7])));
        assert!(driver.events.try_recv().is_err());
    }

    #[test]
    fn no_pilot_takes_a_drivers_message_for_its_own() {
        let mut bytes = packed::encode_message(&Message::LookAtMe).unwrap();
        bytes.insert(0, DRIVER_MESSAGE);
        assert!(packed::decode_message(&bytes).is_err());
        assert_eq!(sort(None, message(bytes)), None);
    }

    #[test]
    fn message_that_is_too_long_raises_a_condition_with_a_steady_text() {
        let (refused, refusal) = watch::channel(None);
        let pilot = DriverMesh { refusal, ..connected().1 };
        let mut report = None;
        pilot.add_condition(&mut report);
        assert_eq!(report, None);
        for bytes in [70_000, 80_000] {
            refused.send_modify(|refusal| note_too_long(refusal, &SendRefused::TooLong { found: bytes }));
        }
        pilot.add_condition(&mut report);
        assert!(report.unwrap().conditions[MESSAGE_TOO_LONG].contains("70000 bytes"));
    }

    #[test]
    fn driver_is_woken_only_by_news() {
        let (mut driver, pilot) = connected();
        let claim = Uid::new("claim");
        pilot.set_claim(Some(&claim));
        assert_eq!(driver.surroundings.borrow_and_update().claim.as_ref(), Some(&claim));
        pilot.set_claim(Some(&claim));
        pilot.set_peers(&View::default());
        assert!(!driver.surroundings.has_changed().unwrap());
    }
}
