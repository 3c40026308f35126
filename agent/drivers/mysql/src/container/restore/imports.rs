//! Keeps an import's unopened copies out of a restore.

use super::refused;
use crate::backup::catalog::Catalog;
use crate::container::TaskError;
use crate::import::marks::{self, MARK};
use crate::launch::Launch;
use crate::live::local_account;
use crate::sql::{Connection, identifier};
use driver_core::import::restore::Databases;

/// Drops them from the staged data of a whole restore, or refuses it. Returns the note.
pub(super) async fn leave_out(launch: &Launch, saved: &mut Connection) -> Result<Option<String>, TaskError> {
    let mut staged = marks::databases(saved).await?;
    if staged.copies.is_empty() {
        return Ok(None);
    }
    let items = Catalog::read(saved).await?.items;
    staged.open.retain(|name| items.iter().any(|item| item.at.database == *name));
    let live = marks::databases(&mut local_account::connect(&launch.access.config).await?).await?;
    let note = staged.leave_out_copies(&live).map_err(refused)?;
    // A foreign key may lead from one into another.
    saved.execute("SET SESSION foreign_key_checks = 0").await?;
    for copy in &staged.copies {
        saved.execute(&format!("ALTER DATABASE {} READ ONLY = 0", identifier(copy))).await?;
    }
    for copy in &staged.copies {
        saved.execute(&format!("DROP DATABASE {}", identifier(copy))).await?;
    }
    Ok(note)
}

/// Finds them for the restore of a part, and takes their marks out of the catalog.
pub(super) async fn find(saved: &mut Connection, catalog: &mut Catalog) -> Result<Databases, TaskError> {
    let staged = marks::databases(saved).await?;
    catalog.items.retain(|item| item.at.name != MARK || !staged.copies.contains(&item.at.database));
    Ok(staged)
}
