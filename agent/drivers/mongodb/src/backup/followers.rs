//! Moves the secondaries that replicate from this member to the primary. Behind a locked member they would acknowledge no write.

use crate::access::Access;
use crate::wire::{Client, Endpoint, WireError, documents, integer, within};
use bson::{Document, doc};
use std::time::Duration;
use steps::database::mongodb::member::State;
use tokio::time::sleep;

const MOVE_WITHIN: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_millis(50);

/// A failure does not stop the backup: MongoDB leaves a source by itself once that is 30 seconds behind.
pub(super) async fn move_to_primary(access: &Access, local: &mut Client, primary: &mut Client) {
    if let Err(error) = within(MOVE_WITHIN, move_all(access, local, primary)).await {
        tracing::warn!(%error, "another secondary may replicate from this member, and wait while it is locked");
    }
}

async fn move_all(access: &Access, local: &mut Client, primary: &mut Client) -> Result<(), WireError> {
    let hello = local.admin(doc! { "hello": 1 }).await?;
    let own = hello.get_str("me")?;
    let source = hello.get_str("primary")?;
    let status = primary.admin(doc! { "replSetGetStatus": 1 }).await?;
    for host in followers(&status, own, source) {
        let mut follower = access.connect_as_either(&Endpoint::Host(host.to_owned())).await?;
        follower.admin(doc! { "replSetSyncFrom": source }).await?;
        // It changes its source when the next entry arrives.
        let note = doc! { "appendOplogNote": 1, "data": { "msg": "a backup begins" }, "writeConcern": { "w": 1 } };
        primary.admin(note).await?;
        while replicates_from(&follower.admin(doc! { "replSetGetStatus": 1 }).await?, own) {
            sleep(POLL_EVERY).await;
        }
    }
    Ok(())
}

/// The secondaries that replicate from `own`, unless that is the primary. A new source would restart an initial sync.
fn followers<'a>(status: &'a Document, own: &str, primary: &str) -> Vec<&'a str> {
    if own == primary {
        return Vec::new();
    }
    documents(status, "members")
        .filter(|member| integer(member, "state").map(State::of) == Some(State::Secondary))
        .filter(|member| replicates_from(member, own))
        .filter_map(|member| member.get_str("name").ok())
        .collect()
}

fn replicates_from(status: &Document, host: &str) -> bool {
    status.get_str("syncSourceHost").is_ok_and(|source| source == host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_secondaries_behind_this_one_are_moved() {
        let status = doc! { "members": [
            { "name": "a:1", "state": 1, "syncSourceHost": "" },
            { "name": "b:1", "state": 2, "syncSourceHost": "a:1" },
            { "name": "c:1", "state": 2, "syncSourceHost": "b:1" },
            { "name": "d:1", "state": 5, "syncSourceHost": "b:1" },
        ] };
        assert_eq!(followers(&status, "b:1", "a:1"), ["c:1"]);
        assert!(followers(&status, "c:1", "a:1").is_empty());
        assert!(followers(&status, "a:1", "a:1").is_empty());
    }
}
