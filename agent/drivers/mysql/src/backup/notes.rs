//! What a user must know about a backup or a restore. All notes of one step share about 500 bytes.

use super::catalog::{Catalog, ENABLED, Item, Kind};
use super::selection::Selected;
use protocol::backup::findings;

pub(crate) use driver_core::backup::notes::{about, listed};

/// Names the tables whose rows a clone leaves out.
pub(crate) fn other_engines(catalog: &Catalog) -> Option<String> {
    let tables = catalog.items.iter().filter(|item| item.other_engine.is_some()).map(|item| &item.at);
    about("only InnoDB is backed up, so the backup has NO ROWS of", tables)
}

/// Makes a backup partial if these tables of other engines have rows.
pub(super) fn lacking_rows(tables: &[String]) -> Option<String> {
    let names = tables.iter().map(|name| name.escape_debug());
    about("only InnoDB is backed up, so the backup has NO ROWS of", names).map(findings::partial)
}

/// Names the InnoDB tables that a group cannot write.
pub(crate) fn missing_keys(catalog: &Catalog) -> Option<String> {
    let tables = catalog.items.iter().filter(|item| item.lacks_key && item.other_engine.is_none());
    about("Group Replication refuses writes until you add a primary key to", tables.map(|item| &item.at))
}

/// Names the events that will run.
pub(crate) fn running_events(items: &[Item]) -> Option<String> {
    let events = items.iter().filter(|item| item.kind == Kind::Event && item.status.as_deref() == Some(ENABLED));
    about("these events run as soon as they are restored:", events.map(|item| &item.at))
}

/// Says what a restore of a part drops, leaves out and creates.
pub(crate) fn of_part(selected: &Selected, surplus: &[Item]) -> Vec<String> {
    let cut = selected.cut.iter().map(|key| key.name.escape_debug().to_string());
    let lines = [
        about("drops what the backup lacks:", surplus),
        about("these did not exist at that time:", selected.absent.iter().map(|name| name.escape_debug())),
        about("a copy under another name has only tables, so it lacks", &selected.left_out),
        about("the copy lacks the foreign keys to tables that are not copied:", cut),
        running_events(&selected.programs),
        about("restores", selected.targets().map(|item| item.at)),
    ];
    lines.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::catalog::Name;

    #[test]
    fn rows_of_another_engine_make_the_backup_partial() {
        assert_eq!(lacking_rows(&[]), None);
        assert!(findings::is_partial(&[lacking_rows(&["shop.old".to_owned()]).unwrap().into()]));
    }

    #[test]
    fn table_of_another_engine_is_named_once() {
        let table = |name| Item { lacks_key: true, ..Item::new(Name::new("shop", name), Kind::Table) };
        let items = vec![Item { other_engine: Some("MyISAM".to_owned()), ..table("old") }, table("log\n")];
        let catalog = Catalog { items, ..Catalog::default() };
        assert!(other_engines(&catalog).unwrap().ends_with("NO ROWS of shop.old"));
        assert!(missing_keys(&catalog).unwrap().ends_with("key to shop.log\\n"));
    }
}
