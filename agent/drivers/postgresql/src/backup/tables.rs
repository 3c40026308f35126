//! Which relations a restore of tables takes from a database, and what it calls them.

use super::part::{LONGEST_NAME, Move, PartError};
use driver_core::backup::name_matches;
use std::collections::BTreeSet;

/// A table in this schema needs none in its name.
const DEFAULT_SCHEMA: &str = "public";

/// The tables of one database that the user has named.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tables {
    pub(crate) database: String,
    /// Each without the database.
    pub(super) patterns: Vec<String>,
    pub(super) rename: Option<String>,
    pub(crate) replaces: bool,
}

/// A table or view of the backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Relation {
    pub(crate) oid: u32,
    pub(crate) schema: String,
    pub(crate) name: String,
}

impl Relation {
    fn is_named_by(&self, pattern: &str) -> bool {
        let is_short = self.schema == DEFAULT_SCHEMA && pattern == self.name;
        is_short || name_matches(pattern, &format!("{}.{}", self.schema, self.name))
    }
}

impl Tables {
    /// The relations that the user has named, each once.
    pub(crate) fn select<'a>(&self, saved: &'a [Relation]) -> Result<Vec<&'a Relation>, PartError> {
        if let Some(unknown) = self.patterns.iter().find(|pattern| !saved.iter().any(|one| one.is_named_by(pattern))) {
            return Err(PartError::MissingTable(format!("{}.{unknown}", self.database)));
        }
        Ok(saved.iter().filter(|one| self.patterns.iter().any(|pattern| one.is_named_by(pattern))).collect())
    }

    /// The old and the new name of the one named relation, if it returns as a copy.
    pub(crate) fn copy(&self, named: &[&Relation]) -> Result<Option<Move>, PartError> {
        let Some(wanted) = &self.rename else { return Ok(None) };
        let invalid = || PartError::BadTableName(wanted.escape_debug().to_string());
        let [relation] = named else { return Err(invalid()) };
        let in_database = wanted.strip_prefix(&format!("{}.", self.database));
        let in_schema = in_database.unwrap_or(wanted).strip_prefix(&format!("{}.", relation.schema));
        let in_default = if relation.schema == DEFAULT_SCHEMA { in_database } else { None };
        let name = in_schema.or(in_default).unwrap_or(wanted);
        if name.is_empty() || name.len() > LONGEST_NAME || name.contains(|c: char| c == '.' || c.is_control()) {
            return Err(invalid());
        }
        Ok(Some(Move { from: relation.name.clone(), to: name.to_owned() }))
    }
}

/// What a copy calls a partition, an index or a sequence of its table.
pub(crate) fn name_in_copy(name: &str, table: &Move) -> String {
    match name.strip_prefix(&table.from) {
        Some(rest) => format!("{}{rest}", table.to),
        None => format!("{}_{name}", table.to),
    }
}

/// This name, or else the first with a number at its end that is not taken. It is cut to PostgreSQL's length.
pub(crate) fn free_name(wanted: &str, taken: &BTreeSet<String>) -> String {
    let with_end = |end: &str| format!("{}{end}", &wanted[..wanted.floor_char_boundary(LONGEST_NAME - end.len())]);
    let mut name = with_end("");
    let mut number = 0_u32;
    while taken.contains(&name) {
        number += 1;
        name = with_end(&number.to_string());
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saved() -> [Relation; 3] {
        [(1, "public", "items"), (2, "sales", "items"), (3, "sales", "orders")].map(|(oid, schema, name)| Relation {
            oid,
            schema: schema.to_owned(),
            name: name.to_owned(),
        })
    }

    fn tables(patterns: &[&str], rename: Option<&str>) -> Tables {
        let patterns = patterns.iter().map(ToString::to_string).collect();
        Tables { database: "shop".to_owned(), patterns, rename: rename.map(str::to_owned), replaces: false }
    }

    #[test]
    fn name_without_a_schema_is_in_public() {
        let select = |patterns: &[&str]| -> Result<Vec<u32>, PartError> {
            Ok(tables(patterns, None).select(&saved())?.iter().map(|relation| relation.oid).collect())
        };
        assert_eq!(select(&["items"]), Ok(vec![1]));
        assert_eq!(select(&["sales.*", "sales.items"]), Ok(vec![2, 3]));
        assert_eq!(select(&["items", "orders"]), Err(PartError::MissingTable("shop.orders".to_owned())));
    }

    #[test]
    fn copy_stays_in_the_schema_of_its_table() {
        let saved = saved();
        let copy = |index: usize, name: &str| tables(&[], Some(name)).copy(&[&saved[index]]).map(|it| it.unwrap().to);
        for (index, name) in
            [(0, "old"), (0, "shop.old"), (0, "shop.public.old"), (1, "shop.sales.old"), (1, "sales.old")]
        {
            assert_eq!(copy(index, name), Ok("old".to_owned()), "{name}");
        }
        for name in ["shop.old", "shop.public.old", "other.sales.old", "shop.sales.", "é".repeat(32).as_str()] {
            assert!(matches!(copy(1, name), Err(PartError::BadTableName(_))), "{name}");
        }
    }

    #[test]
    fn index_of_a_copy_gets_a_name_that_is_free_and_fits() {
        let table = Move { from: "items".to_owned(), to: "old".to_owned() };
        assert_eq!(name_in_copy("items_pkey", &table), "old_pkey");
        assert_eq!(name_in_copy("by_date", &table), "old_by_date");
        let taken = BTreeSet::from(["a".to_owned(), "a1".to_owned(), "é".repeat(31)]);
        assert_eq!(free_name("a", &taken), "a2");
        assert_eq!(free_name(&"é".repeat(40), &taken), "é".repeat(31) + "1");
    }
}
