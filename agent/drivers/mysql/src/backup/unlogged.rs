//! Finds the databases and objects that were created or dropped without the binary log, and so on one member only.

use super::catalog::{Catalog, Kind, Name};
use super::{notes, server};
use crate::sql::{Connection, SqlError};
use std::collections::BTreeSet;

/// A difference counts if so many comparisons in a row find it. One that a running schema change causes is gone by then.
const COMPARISONS: usize = 3;

/// What only one of two servers has.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    Database(String),
    Object(Kind, Name),
}

/// Returns the primary's catalog, corrected to what the local member has, and the names of the differences.
pub(super) async fn compare(
    primary: &mut Connection,
    local: &mut Connection,
) -> Result<(Catalog, Vec<String>), SqlError> {
    let (mut catalog, mut own) = read_both(primary, local).await?;
    let mut lasting = differences(&catalog, &own);
    for _ in 1..COMPARISONS {
        if lasting.is_empty() {
            break;
        }
        (catalog, own) = read_both(primary, local).await?;
        lasting = &lasting & &differences(&catalog, &own);
    }
    let names = correct(&mut catalog, own, &lasting);
    Ok((catalog, names))
}

/// The warning for a backup that this pod has taken.
pub(super) fn warning(pod: &str, names: &[String]) -> Option<String> {
    let problem = notes::about(&format!("the backup is of {pod}, which DIFFERS from the primary in"), names)?;
    Some(format!("{problem}: they were changed with sql_log_bin=0, so repeat that with the binary log on"))
}

async fn read_both(primary: &mut Connection, local: &mut Connection) -> Result<(Catalog, Catalog), SqlError> {
    let catalog = Catalog::read(primary).await?;
    if !server::reaches(local, &server::executed(primary).await?).await? {
        return Err(SqlError::Unexpected("the member is more than two minutes behind the primary".to_owned()));
    }
    Ok((catalog, Catalog::read(local).await?))
}

fn differences(one: &Catalog, other: &Catalog) -> BTreeSet<Difference> {
    let contents = |catalog: &Catalog| -> BTreeSet<Difference> {
        let objects = catalog.items.iter().map(|item| Difference::Object(item.kind, item.at.clone()));
        objects.chain(catalog.databases.keys().cloned().map(Difference::Database)).collect()
    };
    &contents(one) ^ &contents(other)
}

/// Takes the differing entries from `own`, and returns their names. A database stands for its objects.
fn correct(catalog: &mut Catalog, own: Catalog, differences: &BTreeSet<Difference>) -> Vec<String> {
    let database_differs = |name: &String| differences.contains(&Difference::Database(name.clone()));
    let differs = |kind: Kind, at: &Name| differences.contains(&Difference::Object(kind, at.clone()));
    catalog.databases.retain(|name, _| !database_differs(name));
    catalog.databases.extend(own.databases.into_iter().filter(|(name, _)| database_differs(name)));
    catalog.items.retain(|item| !differs(item.kind, &item.at));
    catalog.items.extend(own.items.into_iter().filter(|item| differs(item.kind, &item.at)));
    catalog.constraints.retain(|constraint| !differs(Kind::Table, &constraint.table));
    catalog
        .constraints
        .extend(own.constraints.into_iter().filter(|constraint| differs(Kind::Table, &constraint.table)));
    let mut names = Vec::new();
    for difference in differences {
        match difference {
            Difference::Database(name) => names.push(name.escape_debug().to_string()),
            Difference::Object(_, at) if database_differs(&at.database) => {}
            Difference::Object(_, at) => names.push(at.to_string()),
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::catalog::Item;

    fn catalog(tables: &[(&str, &str)]) -> Catalog {
        let mut catalog = Catalog::default();
        for (database, name) in tables {
            catalog.databases.insert((*database).to_owned(), "utf8mb4_bin".to_owned());
            catalog.items.push(Item::new(Name::new(database, name), Kind::Table));
        }
        catalog
    }

    #[test]
    fn backup_lists_only_what_its_member_has() {
        let mut listed = catalog(&[("shop", "items"), ("loaded", "rows")]);
        let own = catalog(&[("shop", "items"), ("shop", "dropped")]);
        let found = differences(&listed, &own);
        assert_eq!(correct(&mut listed, own.clone(), &found), ["loaded", "shop.dropped"]);
        assert_eq!(listed, own);
    }
}
