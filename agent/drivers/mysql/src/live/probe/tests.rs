use super::*;
use crate::live::schema::Findings;
use protocol::regroup::{Group, Holdings, Standing};
use steps::database::mysql::group::GroupName;
use steps::database::mysql::regroup::Ledger;
use steps::database::mysql::uuid::Uuid;
use steps::database::mysql::view::{Member, Peer, View};

fn group() -> GroupName {
    GroupName::of(Group { generation: 2, lineage: 7 })
}

/// A server that lists only itself.
fn server(number: u8, state: State) -> Server {
    let id = Uuid::from_bytes([number; 16]);
    let mut member = Member::new(id, "orders:3306", state);
    member.is_primary = state == State::Online;
    let peer = Peer::new(id, "orders:3306", View::new(Some(group()), "1:1", vec![member]));
    Server {
        peer,
        version: "8.4.2".to_owned(),
        is_open: false,
        is_writable: false,
        is_protected: true,
        holds_logins: false,
        clock: None,
    }
}

fn notes() -> Notes {
    Notes { ledger: Ledger::default(), has_left: false, has_been_online: true, is_new: false, is_untouched: false }
}

fn standing(seen: &Observation) -> Standing {
    seen.report().group.unwrap().standing
}

#[test]
fn adopted_server_is_not_regrouped_before_an_inspection() {
    let untouched = Notes { is_untouched: true, has_been_online: false, ..notes() };
    let seen_with = |tables: Option<Vec<String>>| {
        let findings = tables.map(|tables| Findings { tables, events: Vec::new() });
        observation(&server(1, State::Offline), untouched, &Facts { findings, ..Facts::default() }, true)
    };
    assert_eq!(standing(&seen_with(None)), Standing::Changing);
    assert_eq!(standing(&seen_with(Some(vec!["shop.log (MyISAM)".to_owned()]))), Standing::Standalone);
    assert_eq!(standing(&seen_with(Some(Vec::new()))), Standing::Outside);
    assert_eq!(next_step(&seen_with(None)), Some(Step::ServeAlone));
}

#[test]
fn expelled_member_stops_and_then_joins() {
    let mut seen = observation(&server(1, State::Error), notes(), &Facts::default(), false);
    assert_eq!(next_step(&seen), Some(Step::Leave(Some(group()))));
    seen = observation(&server(1, State::Offline), notes(), &Facts::default(), false);
    assert_eq!(next_step(&seen), None);
    seen.peers = vec![server(2, State::Online).peer];
    assert_eq!(next_step(&seen), Some(Step::Join));
}

#[test]
fn decommissioned_member_never_joins() {
    let left = Notes { has_left: true, ..notes() };
    let mut seen = observation(&server(1, State::Offline), left, &Facts::default(), false);
    seen.peers = vec![server(2, State::Online).peer];
    assert_eq!(next_step(&seen), None);
    assert_eq!(seen.state().phase, DatabasePhase::Left);
}

#[test]
fn prepared_member_compares_instead_of_joining_an_older_group() {
    let promised = Notes { ledger: Ledger::default().prepare(3).unwrap(), ..notes() };
    let facts = Facts { holdings: Some(Holdings::new(3, "00", 0)), ..Facts::default() };
    let mut seen = observation(&server(1, State::Offline), promised, &facts, false);
    seen.peers = vec![server(2, State::Online).peer];
    assert_eq!(next_step(&seen), Some(Step::Compare));
}

#[test]
fn only_a_secondary_is_made_read_only_again() {
    let mut writable = Server { is_protected: false, ..server(1, State::Online) };
    let step = |server: &Server| next_step(&observation(server, notes(), &Facts::default(), false));
    assert_eq!(step(&writable), None);
    writable.peer.view.members[0].is_primary = false;
    assert_eq!(step(&writable), None);
    writable.peer.view.members.extend(server(2, State::Online).peer.view.members);
    assert_eq!(step(&writable), Some(Step::Protect));
    assert_eq!(step(&Server { is_protected: true, ..writable }), None);
}
