//! Which databases a restore of a part loads, under which names, and what it replaces.

use super::tables::Tables;
use driver_core::backup::name_matches;
use protocol::backup::BackupTask;
use protocol::restore::Selection;
use serde::{Deserialize, Serialize};

/// Starts the name of a database or schema that is loaded, but does not have its own name yet.
pub(crate) const STAGED: &str = "pilotmesh-staged-";
/// Starts the name of a database that has been replaced, and is about to be dropped.
pub(crate) const REPLACED: &str = "pilotmesh-replaced-";
/// The databases that the server or the pilots need.
const BUILT_IN: [&str; 3] = ["postgres", "template0", "template1"];
/// PostgreSQL cuts a longer name, in bytes.
pub(super) const LONGEST_NAME: usize = 63;

/// The databases or tables that the user has named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    only: Vec<String>,
    rename: Option<String>,
    replaces: bool,
}

/// A name, and the one that takes its place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Move {
    pub(crate) from: String,
    pub(crate) to: String,
}

/// A database of the live cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LiveDatabase {
    pub(crate) oid: u32,
    pub(crate) name: String,
    /// Whether something keeps the server from dropping it, or would be lost with it.
    pub(crate) is_pinned: bool,
}

/// Why a part cannot be restored.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PartError {
    #[error(
        "the backup has no database `{0}` at the restored time. If it had been dropped by then, restore to an earlier time: \
         `pilot backup drops` prints the command. Write a table as DATABASE.SCHEMA.TABLE. Roles return only with the whole \
         backup"
    )]
    Missing(String),
    #[error(
        "the backup has no table `{0}` at the restored time: write it as DATABASE.SCHEMA.TABLE, and a whole schema as \
         DATABASE.SCHEMA.*. If it had been dropped by then, restore to an earlier time: `pilot backup drops` prints the command"
    )]
    MissingTable(String),
    #[error("a restore takes either whole databases, or tables of one database: run one restore for each")]
    Mixed,
    #[error(
        "`{0}` is no valid new name for that table: keep its database and schema, and use up to 63 bytes without a dot"
    )]
    BadTableName(String),
    #[error("`{0}` exists: add `--replace`, or restore under another name with `--as`")]
    TableExists(String),
    #[error(
        "the database `{0}` cannot be replaced while the cluster runs: restore a copy with `--as`, or the whole backup"
    )]
    BuiltIn(String),
    #[error(
        "`{0}` is no valid new name for a database: use up to 63 bytes, and no name of PostgreSQL's or the pilots' own"
    )]
    BadName(String),
    #[error("the database `{0}` exists: add `--replace`, or restore under another name with `--as`")]
    Exists(String),
    #[error(
        "the database `{0}` is a template, or has a subscription, a replication slot or a prepared transaction, so it cannot \
         be replaced: remove that first, or restore under another name with `--as`"
    )]
    Pinned(String),
}

/// Whether a restore of a part has created this database or schema for its own use.
pub(crate) fn is_leftover(name: &str) -> bool {
    let number = name.strip_prefix(STAGED).or_else(|| name.strip_prefix(REPLACED));
    number.is_some_and(|number| number.parse::<usize>().is_ok())
}

fn is_reserved(name: &str) -> bool {
    BUILT_IN.contains(&name) || is_leftover(name)
}

impl Part {
    /// `None` for a restore of everything.
    pub(crate) fn of(work: &BackupTask) -> Option<Self> {
        let Selection { only, rename } = work.selection().clone();
        if only.is_empty() {
            return None;
        }
        Some(Self { only, rename, replaces: work.replaces() })
    }

    /// Whether the user has named all of this database.
    pub(crate) fn names_database(&self, name: &str) -> bool {
        self.only.iter().any(|pattern| names(pattern, name))
    }

    /// The tables that are loaded from a backup that has these databases. `None` if the user has named no table.
    pub(crate) fn tables(&self, saved: &[String]) -> Result<Option<Tables>, PartError> {
        let inside: Vec<(&String, &str)> = self.only.iter().filter_map(|pattern| split(pattern, saved)).collect();
        let Some(&(database, _)) = inside.first() else { return Ok(None) };
        if inside.len() < self.only.len() || inside.iter().any(|(other, _)| *other != database) {
            return Err(PartError::Mixed);
        }
        let patterns = inside.iter().map(|(_, rest)| (*rest).to_owned()).collect();
        Ok(Some(Tables { database: database.clone(), patterns, rename: self.rename.clone(), replaces: self.replaces }))
    }

    /// The databases that are loaded otherwise.
    pub(crate) fn select(&self, saved: &[String]) -> Result<Vec<Move>, PartError> {
        let mut moves: Vec<Move> = Vec::new();
        for pattern in &self.only {
            let named: Vec<&String> = saved.iter().filter(|name| names(pattern, name)).collect();
            if named.is_empty() {
                return Err(PartError::Missing(pattern.clone()));
            }
            for from in named {
                if moves.iter().all(|known| known.from != *from) {
                    moves.push(Move { from: from.clone(), to: self.new_name(from)? });
                }
            }
        }
        Ok(moves)
    }

    fn new_name(&self, from: &str) -> Result<String, PartError> {
        match &self.rename {
            None if is_reserved(from) => Err(PartError::BuiltIn(from.to_owned())),
            None => Ok(from.to_owned()),
            Some(name) if is_reserved(name) || name.len() > LONGEST_NAME || name.contains(char::is_control) => {
                Err(PartError::BadName(name.escape_debug().to_string()))
            }
            Some(name) => Ok(name.clone()),
        }
    }

    /// Checks the selection against the live cluster, and returns the databases that it replaces.
    pub(crate) fn fit<'a>(&self, moves: &[Move], live: &'a [LiveDatabase]) -> Result<Vec<&'a LiveDatabase>, PartError> {
        let mut replaced = Vec::new();
        for database in live.iter().filter(|database| moves.iter().any(|one| one.to == database.name)) {
            if !self.replaces {
                return Err(PartError::Exists(database.name.clone()));
            }
            if database.is_pinned {
                return Err(PartError::Pinned(database.name.clone()));
            }
            replaced.push(database);
        }
        Ok(replaced)
    }
}

fn names(pattern: &str, database: &str) -> bool {
    database == pattern || (name_matches(pattern, database) && !is_reserved(database))
}

/// The database and the rest of a pattern that names something inside one. A database's own name may have dots.
fn split<'a>(pattern: &'a str, saved: &'a [String]) -> Option<(&'a String, &'a str)> {
    if saved.iter().any(|database| names(pattern, database)) {
        return None;
    }
    let inside = |database: &'a String| Some((database, pattern.strip_prefix(database.as_str())?.strip_prefix('.')?));
    saved.iter().filter_map(inside).max_by_key(|(database, _)| database.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::backup::Action;

    fn part(action: Action, only: &[&str]) -> Part {
        let mut selection = Selection { only: only.iter().map(ToString::to_string).collect(), rename: None };
        if let [entry] = only
            && let Some((name, rename)) = entry.split_once(" as ")
        {
            selection = Selection { only: vec![name.to_owned()], rename: Some(rename.to_owned()) };
        }
        let replaces = action == Action::Replace;
        Part::of(&BackupTask::Restore { backup: String::new(), source: Default::default(), selection, replaces })
            .unwrap()
    }

    fn select(only: &[&str]) -> Result<Vec<String>, PartError> {
        let saved = ["postgres", "shop", "shop.eu", "pilotmesh-staged-0"].map(str::to_owned);
        let moves = part(Action::Restore, only).select(&saved)?;
        Ok(moves.into_iter().map(|one| format!("{}>{}", one.from, one.to)).collect())
    }

    #[test]
    fn pattern_selects_each_of_the_users_databases_once() {
        assert_eq!(select(&["shop", "*"]).unwrap(), ["shop>shop", "shop.eu>shop.eu"]);
        assert_eq!(select(&["post*"]), Err(PartError::Missing("post*".to_owned())));
    }

    #[test]
    fn tables_are_of_one_database_whose_name_may_have_dots() {
        let saved = ["shop", "shop.eu"].map(str::to_owned);
        let tables = |only: &[&str]| {
            let tables = part(Action::Restore, only).tables(&saved)?;
            Ok(tables.map(|tables| format!("{}: {}", tables.database, tables.patterns.join(" "))))
        };
        assert_eq!(tables(&["shop.eu", "other.items"]), Ok(None));
        assert_eq!(tables(&["shop.sales.*", "shop.items"]), Ok(Some("shop: sales.* items".to_owned())));
        assert_eq!(tables(&["shop.eu.public.items"]), Ok(Some("shop.eu: public.items".to_owned())));
        assert_eq!(tables(&["shop.items", "shop.eu"]), Err(PartError::Mixed));
        assert_eq!(tables(&["shop.items", "shop.eu.items"]), Err(PartError::Mixed));
    }

    #[test]
    fn built_in_database_returns_only_under_another_name() {
        assert_eq!(select(&["postgres"]), Err(PartError::BuiltIn("postgres".to_owned())));
        assert_eq!(select(&["postgres as old"]).unwrap(), ["postgres>old"]);
        for name in ["template1", "pilotmesh-replaced-1", "é".repeat(32).as_str()] {
            assert!(matches!(select(&[format!("shop as {name}").as_str()]), Err(PartError::BadName(_))), "{name}");
        }
    }

    #[test]
    fn live_database_is_replaced_only_on_request_and_if_it_can_be_dropped() {
        let moves = [Move { from: "shop".to_owned(), to: "shop".to_owned() }];
        let mut live = [LiveDatabase { oid: 7, name: "shop".to_owned(), is_pinned: false }];
        let replacing = part(Action::Replace, &["shop"]);
        assert_eq!(part(Action::Restore, &["shop"]).fit(&moves, &live), Err(PartError::Exists("shop".to_owned())));
        assert_eq!(replacing.fit(&moves, &live), Ok(vec![&live[0]]));
        live[0].is_pinned = true;
        assert_eq!(replacing.fit(&moves, &live), Err(PartError::Pinned("shop".to_owned())));
    }
}
