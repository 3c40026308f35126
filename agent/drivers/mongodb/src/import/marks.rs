//! Tells an import's unopened copies from other databases, in the live server or in a backup.

use crate::backup::catalog::Item;
use driver_core::import::restore::Databases;

/// The collection that marks a database as an unopened copy.
pub(crate) const MARK: &str = "pilotmesh-import";

/// Sorts the databases that have these collections and views.
pub(crate) fn databases(items: &[Item]) -> Databases {
    let mut found = Databases::default();
    for item in items {
        let names = if item.at.name == MARK { &mut found.copies } else { &mut found.open };
        names.insert(item.at.database.clone());
    }
    found.open.retain(|name| !found.copies.contains(name));
    found
}
