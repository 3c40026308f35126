use super::*;
use crate::leave::{self, Answer};
use crate::link::Reader;
use crate::settings::{Reloadable, Settings};
use driver_core::DriverArgs;
use driver_core::mesh::{Carrier, MeshDriver};
use driver_core::testing::Pod;
use election::command::{Command, Order, Role};
use election::{History, Lsn, Position, Term};
use std::net::IpAddr;
use steps::database::postgresql::observation::Observation;
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{sleep, timeout};

const ID: VoterId = VoterId(1);
const SEALED: Role = Role::Sealed(Position { timeline: Term(1), lsn: Lsn(100) });

fn driver(pod: &Pod) -> Postgresql {
    let settings = Settings { volume: pod.volume.clone(), config: pod.at("config"), ..Settings::default() };
    Postgresql::new(&DriverArgs::default(), settings, Reloadable::default())
}

/// The volume of a single voter, and the socket of its supervisor.
fn founded(pod: &Pod) -> UnixListener {
    let driver = driver(pod);
    driver.files.begin_founder(ID, Lineage(7), Term(1)).unwrap();
    std::fs::create_dir(&driver.settings.config).unwrap();
    UnixListener::bind(link::socket(&driver.settings.config)).unwrap()
}

/// A supervisor whose server obeys at once. It checks that no command precedes the promise of its term.
async fn supervise(mut stream: UnixStream, files: &Files) {
    let mut status = Status::default();
    let memory = files.pilot_memory().unwrap();
    status.term = memory.promised;
    status.role = if memory.won { Role::Retired } else { SEALED };
    let mut seen = Observation::default();
    link::send(&mut stream, &Report::Voter(ID)).await.unwrap();
    let (reading, mut writing) = stream.split();
    let mut reader = Reader::new(reading);
    loop {
        link::send(&mut writing, &Report::Status(status.clone())).await.unwrap();
        link::send(&mut writing, &Report::Observation(Box::new(seen.clone()))).await.unwrap();
        let Ok(request) = timeout(Duration::from_millis(100), reader.next::<link::Request>()).await else { continue };
        match request.unwrap().unwrap() {
            link::Request::Command(Command { term, order }) => {
                assert!(files.pilot_memory().unwrap().promised >= term);
                if term > status.term {
                    status.term = term;
                    status.role = SEALED;
                }
                if order == Order::Open {
                    seen.admitted = true;
                    seen.answers = true;
                } else if let Order::Promote(voters) = order
                    && status.role == SEALED
                {
                    status.role = Role::Primary { voters, history: History { timeline: term, forks: Vec::new() } };
                }
            }
            link::Request::Probe(stamp) => link::send(&mut writing, &Report::Probed(stamp)).await.unwrap(),
            link::Request::Peers(_) | link::Request::Retention(_) | link::Request::Upgrade(_) => {}
            link::Request::SickVolume(_)
            | link::Request::InTouch(_)
            | link::Request::ElectionDue
            | link::Request::Clients(_) => {}
        }
    }
}

/// Runs a new pilot in the pod with this UID until `test` ends. It reads `claim` from the API, or cannot reach that.
async fn with_pilot(
    pod: &Pod,
    listener: &UnixListener,
    (uid, claim): (&str, Option<&str>),
    test: impl AsyncFnOnce(&Postgresql, &mut Carrier),
) {
    let driver = driver(pod);
    let (mesh, mut carrier) = Mesh::new(IpAddr::from([10, 0, 0, 2]), Uid::new(uid));
    carrier.surroundings.send_modify(|known| known.claim = claim.map(Uid::new));
    let supervisor = async { supervise(listener.accept().await.unwrap().0, &driver.files).await };
    tokio::select! {
        () = MeshDriver::run(&driver, mesh) => panic!("the election has ended"),
        () = supervisor => panic!("the supervisor has ended"),
        ended = timeout(Duration::from_secs(60), test(&driver, &mut carrier)) => ended.unwrap(),
    }
}

async fn eventually<T>(found: impl Fn() -> Option<T>) -> T {
    loop {
        if let Some(value) = found() {
            return value;
        }
        sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn only_a_new_pod_needs_the_api_to_vote() {
    let pod = Pod::new();
    let listener = founded(&pod);
    with_pilot(&pod, &listener, ("pod-a", Some("claim")), async |driver, _| {
        assert!(eventually(|| driver.live.opened_term()).await > Term(1));
    })
    .await;
    let first = driver(&pod).files.pilot_memory().unwrap().promised;
    with_pilot(&pod, &listener, ("pod-a", None), async |driver, _| {
        assert!(eventually(|| driver.live.opened_term()).await > first);
    })
    .await;
    with_pilot(&pod, &listener, ("pod-b", None), async |driver, carrier| {
        let why = eventually(|| driver.live.shared().abstention.clone()).await;
        assert_eq!(why, ClaimError::Unknown.to_string());
        carrier.surroundings.send_modify(|known| known.claim = Some(Uid::new("restored")));
        eventually(|| driver.live.shared().abstention.clone().filter(|why| why.contains("is a copy"))).await;
        assert!(driver.live.shared().voter.is_none());
        assert!(matches!(driver.require_own_volume().await, Err(ClaimError::Copied { .. })));
    })
    .await;
}

#[tokio::test]
async fn new_connection_gets_the_members_status() {
    let pod = Pod::new();
    let listener = founded(&pod);
    with_pilot(&pod, &listener, ("pod-a", Some("claim")), async |_, carrier| {
        let peer = PilotName::parse("orders-1").unwrap();
        carrier.events.send(MeshEvent::Message(peer.clone(), b"of a later release".to_vec())).await.unwrap();
        carrier.events.send(MeshEvent::Connected(peer.clone())).await.unwrap();
        let (to, bytes) = carrier.outgoing.recv().await.unwrap();
        let envelope: Envelope = serde_json::from_slice(&bytes).unwrap();
        assert_eq!(to, peer);
        assert_eq!(envelope.from, ID);
        assert_eq!(envelope.status.address.ip, Some(IpAddr::from([10, 0, 0, 2])));
    })
    .await;
}

#[tokio::test]
async fn last_voter_is_not_decommissioned() {
    let pod = Pod::new();
    let listener = founded(&pod);
    with_pilot(&pod, &listener, ("pod-a", Some("claim")), async |driver, _| {
        eventually(|| driver.live.opened_term()).await;
        let answer = leave::call(&leave::socket(&driver.settings.config)).await.unwrap();
        assert_eq!(answer, Answer::Failed("this member is the only voter".to_owned()));
    })
    .await;
}
