use super::*;
use chitchat::{Chitchat, ChitchatConfig, ChitchatId, FailureDetectorConfig, ProtocolVersion};
use std::sync::Arc;

const ROUND: Duration = Duration::from_millis(500);

fn id(index: u16) -> PilotId {
    PilotId { name: PilotName::parse(&format!("c-{index}")).unwrap(), generation: Generation(1) }
}

fn address(index: u16) -> SocketAddr {
    ([127, 0, 0, 1], index).into()
}

fn peers(count: u16) -> BTreeMap<PilotName, PeerView> {
    let peer = |index| PeerView {
        generation: Generation(1),
        address: address(index),
        liveness: Liveness::Live,
        met: true,
        heartbeat: 1,
        silence: Duration::ZERO,
        timeout: None,
        phi: None,
        values: Arc::new([("key".to_owned(), "1".to_owned())].into()),
    };
    (1..=count).map(|index| (id(index).name, peer(index))).collect()
}

/// An outbox whose nine peers have confirmed version 1.
fn confirmed() -> Outbox {
    let mut outbox = Outbox::new(ROUND);
    outbox.follow(Duration::ZERO, &peers(9), 1);
    assert_eq!(outbox.take_due(Duration::ZERO).len(), 9);
    (1..=9).for_each(|index| outbox.confirm(&id(index), 1));
    outbox
}

#[test]
fn small_mesh_and_pilot_without_values_get_only_gossip() {
    let mut outbox = Outbox::new(ROUND);
    outbox.follow(Duration::ZERO, &peers(8), 1);
    assert!(!outbox.send_to(Duration::ZERO, &id(1).name, 2));
    let mut mixed = peers(9);
    mixed.get_mut(&id(1).name).unwrap().values = Arc::default();
    outbox.follow(Duration::ZERO, &mixed, 1);
    assert_eq!([1, 2].map(|index| outbox.send_to(Duration::ZERO, &id(index).name, 2)), [false, true]);
}

#[test]
fn pilot_that_hears_nobody_sends_directly_in_a_small_mesh() {
    let mut outbox = Outbox::new(ROUND);
    let mut two = peers(2);
    for (silent, recipients) in [(1, 0), (2, 2)] {
        two.get_mut(&id(silent).name).unwrap().liveness = Liveness::Silent;
        outbox.follow(Duration::ZERO, &two, 1);
        assert_eq!(outbox.take_due(Duration::ZERO).len(), recipients);
    }
    outbox.follow(ROUND, &peers(2), 2);
    assert!(!outbox.is_isolated());
    assert_eq!(outbox.next_due(ROUND), None);
}

#[test]
fn changes_are_repeated_each_round_until_confirmed() {
    let mut outbox = confirmed();
    outbox.send_to(ROUND, &id(3).name, 4);
    assert_eq!(outbox.take_due(ROUND), [(address(3), 1)]);
    assert_eq!(outbox.next_due(ROUND), Some(ROUND));
    assert_eq!(outbox.take_due(ROUND * 2), [(address(3), 1)]);
    outbox.confirm(&PilotId { generation: Generation(2), ..id(3) }, 4);
    assert!(outbox.next_due(ROUND * 2).is_some(), "another process has confirmed");
    outbox.confirm(&id(3), 4);
    assert_eq!(outbox.next_due(ROUND * 2), None);
}

#[test]
fn silent_peer_is_left_to_gossip() {
    let mut outbox = confirmed();
    outbox.send_to(ROUND, &id(3).name, 4);
    assert_eq!((1..20).map(|round| outbox.take_due(ROUND * round).len()).sum::<usize>(), 5);
}

#[test]
fn broadcasts_within_a_round_become_one() {
    let mut outbox = confirmed();
    outbox.broadcast(ROUND, 2);
    assert_eq!(outbox.take_due(ROUND).len(), 9);
    (1..=9).for_each(|index| outbox.confirm(&id(index), 2));
    outbox.broadcast(ROUND + ROUND / 5, 3);
    outbox.broadcast(ROUND + ROUND / 2, 4);
    assert_eq!(outbox.take_due(ROUND + ROUND / 2), []);
    assert_eq!(outbox.take_due(ROUND * 2).len(), 9);
}

#[test]
fn restarted_peer_gets_all_values() {
    let mut outbox = confirmed();
    let mut restarted = peers(9);
    restarted.get_mut(&id(3).name).unwrap().generation = Generation(2);
    outbox.follow(ROUND, &restarted, 1);
    assert_eq!(outbox.take_due(ROUND), [(address(3), 0)]);
}

fn chitchat_id(index: u16) -> ChitchatId {
    ChitchatId::new(id(index).name.as_str(), 1, address(index))
}

fn chitchat(index: u16) -> Chitchat {
    let config = ChitchatConfig {
        chitchat_id: chitchat_id(index),
        cluster_id: "c".to_owned(),
        gossip_interval: ROUND,
        listen_addr: address(index),
        seed_nodes: Vec::new(),
        failure_detector_config: FailureDetectorConfig::default(),
        marked_for_deletion_grace_period: ROUND,
        catchup_callback: None,
        extra_liveness_predicate: None,
        protocol_version: ProtocolVersion::V1,
    };
    let values = vec![("kept".to_owned(), "x".repeat(900)), ("deleted".to_owned(), "y".to_owned())];
    Chitchat::with_chitchat_id_and_seeds(config, tokio::sync::watch::channel(Default::default()).1, values)
}

#[tokio::test]
async fn receiver_has_the_senders_values_whatever_the_order_of_messages() {
    let (mut sender, mut receiver) = (chitchat(1), chitchat(2));
    let own = sender.self_node_state();
    let whole = Changes::since(own, 0).unwrap();
    own.delete("deleted");
    own.set("added", "z");
    let later = Changes::since(own, 2).unwrap();

    assert_eq!(later.apply(&id(1), &mut receiver), 0, "it would leave a gap");
    assert_eq!(whole.apply(&id(1), &mut receiver), 2);
    assert_eq!(later.apply(&id(1), &mut receiver), 4);
    assert_eq!(whole.apply(&id(1), &mut receiver), 4, "it is old");
    let received: Vec<_> = receiver.node_state(&chitchat_id(1)).unwrap().key_values().collect();
    assert_eq!(received, [("added", "z"), ("kept", "x".repeat(900).as_str())]);
}

#[tokio::test]
async fn namesake_cannot_replace_a_pilots_own_values() {
    let (mut namesake, mut own) = (chitchat(1), chitchat(1));
    namesake.self_node_state().set("kept", "other");
    Changes::since(namesake.self_node_state(), 0).unwrap().apply(&id(1), &mut own);
    assert_eq!(own.self_node_state().get("kept").map(str::len), Some(900));
}
