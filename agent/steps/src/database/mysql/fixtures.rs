//! Groups for tests.

use super::group::{GroupName, Lineage};
use super::gtid::GtidSet;
use super::uuid::Uuid;
use super::view::{Member, Peer, State, View};

pub(super) fn id(ordinal: u8) -> Uuid {
    Uuid::from_bytes([ordinal; 16])
}

pub(super) fn host(ordinal: u8) -> String {
    format!("orders-{ordinal}:3306")
}

pub(super) fn group(generation: u64) -> GroupName {
    GroupName::new(Lineage::derive("orders"), generation)
}

/// The first transactions of the first generation.
pub(super) fn up_to(last: u64) -> GtidSet {
    let mut set = GtidSet::default();
    set.insert_range(&group(1).source(), 1..=last);
    set
}

/// A view in which all are online, and the first is the primary.
pub(super) fn view(generation: u64, number: u64, ordinals: &[u8]) -> View {
    let mut members = Vec::new();
    for &ordinal in ordinals {
        let mut member = Member::new(id(ordinal), host(ordinal), State::Online);
        member.is_primary = members.is_empty();
        member.version = "8.4.2".to_owned();
        members.push(member);
    }
    View::new(Some(group(generation)), &format!("17671234567890123:{number}"), members)
}

/// The answers of these members, which share a view and have executed ten transactions.
pub(super) fn peers(view: &View, ordinals: &[u8]) -> Vec<Peer> {
    let answer = |&ordinal: &u8| Peer { executed: up_to(10), ..Peer::new(id(ordinal), host(ordinal), view.clone()) };
    ordinals.iter().map(answer).collect()
}
