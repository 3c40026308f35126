//! Keeps an import's unopened copies out of a restore.

use super::refused;
use super::whole::{DATABASES, HAS_OBJECTS, can_open};
use crate::backup::part::Move;
use crate::container::TaskError;
use crate::container::private::PrivateServer;
use crate::import::marks;
use crate::launch::Launch;
use crate::sql::{SqlError, identifier};

const SUBSCRIPTIONS: &str =
    "SELECT subname FROM pg_subscription, pg_database d WHERE subdbid = d.oid AND datname = current_database()";

/// Drops them from the staged data of a whole restore, or refuses it. Returns the note.
pub(super) async fn leave_out(launch: &Launch, server: &PrivateServer) -> Result<Option<String>, TaskError> {
    let mut staged = marks::databases(&server.client).await?;
    if staged.copies.is_empty() {
        return Ok(None);
    }
    // Every cluster begins with some empty databases.
    for database in server.client.rows(DATABASES).await? {
        let name = database.text(0);
        if can_open(&database) && !server.connect(name).await?.row(HAS_OBJECTS).await?.flag(0) {
            staged.open.remove(name);
        }
    }
    let live = marks::databases(&launch.access.supervisor().await?).await?;
    let note = staged.leave_out_copies(&live).map_err(refused)?;
    for copy in &staged.copies {
        unsubscribe(server, copy).await?;
        server.client.execute(&format!("DROP DATABASE {} WITH (FORCE)", identifier(copy))).await?;
    }
    marks::remove_unused(&server.client).await?;
    Ok(note)
}

/// Leaves the slot on the source alone, because the original may still use it.
async fn unsubscribe(server: &PrivateServer, database: &str) -> Result<(), SqlError> {
    let session = server.connect(database).await?;
    for row in session.rows(SUBSCRIPTIONS).await? {
        let subscription = format!("SUBSCRIPTION {}", identifier(row.text(0)));
        session.execute(&format!("ALTER {subscription} DISABLE; ALTER {subscription} SET (slot_name = NONE)")).await?;
        session.execute(&format!("DROP {subscription}")).await?;
    }
    Ok(())
}

/// Lets a copy be restored under another name, where it takes connections. Returns the note.
pub(super) async fn allow_part(server: &PrivateServer, moves: &[Move]) -> Result<Option<String>, TaskError> {
    let staged = marks::databases(&server.client).await?;
    let note = staged.allow_part(moves.iter().map(|one| (one.from.as_str(), one.from != one.to))).map_err(refused)?;
    for copy in &staged.copies {
        server.client.execute(&format!("ALTER DATABASE {} CONNECTION LIMIT -1", identifier(copy))).await?;
    }
    Ok(note)
}
