//! A server that has not found its own entry in its configuration.
//!
//! It looks once, at its start, when DNS may still have the last pod's address. It looks again only after a heartbeat, and a
//! member in that state sends none. So a set of one, or one that restarted as a whole, would stay down.

use crate::access::Access;
use crate::view::View;
use crate::wire::{Endpoint, WireError, code, documents, integer};
use bson::{Document, doc};
use steps::database::mongodb::member::State;

/// A heartbeat in the member's own name, if the server needs one. An adopted member has no noted `_id` at first.
pub(crate) fn reminder(view: &View, member: Option<u32>, pod: &str) -> Option<Document> {
    if view.own_state != State::Removed {
        return None;
    }
    let entry = documents(&view.config, "members").find(|entry| match member {
        Some(member) => integer(entry, "_id") == Some(i64::from(member)),
        None => entry.get_str("host").is_ok_and(|host| host.split('.').next() == Some(pod)),
    })?;
    let set = view.config.get_str("_id").ok()?;
    let host = entry.get_str("host").ok()?;
    let id = integer(entry, "_id")?;
    // The version and the terms are those of a sender without a configuration, so they change nothing.
    Some(doc! {
        "replSetHeartbeat": set,
        "configVersion": -2,
        "configTerm": -1,
        "hbv": 1,
        "from": host,
        "fromId": id,
        "term": 0,
    })
}

/// Sends it, which only members may. The server refuses it, and then looks again.
pub(crate) async fn remind(access: &Access, server: &Endpoint, reminder: Document) -> Result<(), WireError> {
    match access.connect_as_member(server).await?.admin(reminder).await {
        Err(error) if error.has_code(code::INVALID_REPLICA_SET_CONFIG) => Ok(()),
        result => result.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_member_that_counts_itself_removed_is_reminded() {
        let members =
            vec![doc! { "_id": 3, "host": "orders-10.m:27017" }, doc! { "_id": 7, "host": "orders-1.m:27017" }];
        let mut view = View { config: doc! { "_id": "rs0", "members": members }, ..View::bare(State::Removed) };
        for member in [Some(7), None] {
            let heartbeat = reminder(&view, member, "orders-1").unwrap();
            assert_eq!(heartbeat.get_str("replSetHeartbeat").unwrap(), "rs0");
            assert_eq!(heartbeat.get_str("from").unwrap(), "orders-1.m:27017");
        }
        assert_eq!(reminder(&view, Some(8), "orders-1"), None);
        view.own_state = State::Secondary;
        assert_eq!(reminder(&view, Some(7), "orders-1"), None);
    }
}
