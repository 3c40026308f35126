//! Databases that were frozen with `ALTER DATABASE ... READ ONLY = 1`.

use super::refused;
use crate::backup::catalog::{Catalog, Item, Name};
use crate::backup::selection::Selected;
use crate::container::TaskError;
use crate::sql::{Connection, SqlError, identifier};
use std::collections::BTreeSet;

const READ_ONLY: &str =
    "SELECT SCHEMA_NAME FROM information_schema.SCHEMATA_EXTENSIONS WHERE OPTIONS LIKE '%READ ONLY=1%'";

pub(super) async fn databases(client: &mut Connection) -> Result<Vec<String>, SqlError> {
    Ok(client.rows(READ_ONLY).await?.iter().map(|row| row.text(0).to_owned()).collect())
}

/// Fails if a read-only database would stop the switch.
pub(super) async fn require_writable(
    live: &mut Connection,
    catalog: &Catalog,
    selected: &Selected,
    surplus: &[Item],
) -> Result<(), TaskError> {
    let affected = affected(catalog, selected, surplus);
    let Some(frozen) = databases(live).await?.into_iter().find(|name| affected.contains(name)) else { return Ok(()) };
    Err(refused(format!(
        "the restore changes the read-only database {0}, or a table that it refers to: run ALTER DATABASE {0} READ ONLY = 0 \
         on the primary, and restore again",
        identifier(&frozen)
    )))
}

/// The target databases, and those with a foreign key or a view that leads to a changed object. MySQL locks these too.
fn affected(live: &Catalog, selected: &Selected, surplus: &[Item]) -> BTreeSet<String> {
    // The names of functions have no case.
    let folded = |at: &Name| Name::new(&at.database, &at.name.to_lowercase());
    let mut databases: BTreeSet<String> = selected.databases.keys().cloned().collect();
    databases.extend(selected.inward(live, surplus).into_iter().map(|key| key.table.database));
    let mut pending: Vec<Name> = selected.targets().map(|item| folded(&item.at)).collect();
    pending.extend(surplus.iter().map(|item| folded(&item.at)));
    let mut views: Vec<&Item> = live.items.iter().filter(|item| !item.sources.is_empty()).collect();
    while let Some(changed) = pending.pop() {
        for view in views.extract_if(.., |view| view.sources.iter().any(|source| folded(source) == changed)) {
            databases.insert(view.at.database.clone());
            pending.push(folded(&view.at));
        }
    }
    databases
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::catalog::Kind;
    use crate::backup::selection::Move;

    #[test]
    fn view_on_a_view_on_a_restored_table_is_affected() {
        let table = Name::new("shop", "items");
        let view = |database, source| Item { sources: vec![source], ..Item::new(Name::new(database, "v"), Kind::View) };
        let items = vec![
            view("far", Name::new("near", "v")),
            view("near", table.clone()),
            view("other", Name::new("shop", "orders")),
        ];
        let selected = Selected {
            databases: [("shop".to_owned(), String::new())].into(),
            moves: vec![Move { from: table.clone(), to: table }],
            ..Selected::default()
        };
        let affected = affected(&Catalog { items, ..Catalog::default() }, &selected, &[]);
        assert_eq!(Vec::from_iter(affected), ["far", "near", "shop"]);
    }
}
