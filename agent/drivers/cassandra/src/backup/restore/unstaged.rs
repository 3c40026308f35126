//! Cleans up after a restore that a pilot of release 0.1 began. It loaded straight into the live tables.

use crate::backup::schema;
use crate::backup::session::Server;
use driver_core::backup::{Result, Workspace};
use std::collections::BTreeMap;

/// The workspace entry with each table's own and raised `gc_grace_seconds`.
const RAISED: &str = "gc-grace";

/// Sets `gc_grace_seconds` back, if this member has raised it. A value that the user has set meanwhile stays.
pub(super) async fn release_tombstones(server: Server<'_>, workspace: Workspace<'_>) -> Result<()> {
    let Some(raised) = workspace.load::<BTreeMap<String, (i32, i32)>>(RAISED)? else { return Ok(()) };
    let mut session = server.admin_session().await?;
    for (name, table) in schema::read(&mut session).await?.tables {
        if let Some((own, _)) = raised.get(&name).filter(|(_, raised)| *raised == table.gc_grace) {
            session.run(&format!("ALTER {} WITH gc_grace_seconds = {own}", schema::reference(&name, &table))).await?;
        }
    }
    Ok(())
}
