//! Which databases a restore of a part loads, under which names, and what it replaces.

use driver_core::backup::name_matches;
use protocol::backup::BackupTask;
use protocol::restore::Selection;
use serde::{Deserialize, Serialize};

/// Starts the name of a database that is loaded, but does not have its own name yet.
pub(crate) const STAGED: &str = "pilotmesh-staged-";
/// Starts the name of a database that has been replaced, and is about to be dropped.
pub(crate) const REPLACED: &str = "pilotmesh-replaced-";
/// The databases that the server or the pilots need.
const BUILT_IN: [&str; 3] = ["postgres", "template0", "template1"];
/// PostgreSQL cuts a longer name, in bytes.
const LONGEST_NAME: usize = 63;

/// The databases that the user has named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    only: Vec<String>,
    rename: Option<String>,
    replaces: bool,
}

/// A database of the backup, and the name that it gets.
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
         `pilot backup drops` prints the command. Roles return only with the whole backup"
    )]
    Missing(String),
    #[error(
        "a schema or table is restored only with its database: restore a copy with `--only {0} --as {0}_restored`, and take \
         what you need from there with `pg_dump` and `psql`"
    )]
    Inside(String),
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

/// Whether a restore of a part has created this database for its own use.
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

    /// What is loaded from a backup that has these databases.
    pub(crate) fn select(&self, saved: &[String]) -> Result<Vec<Move>, PartError> {
        let mut moves: Vec<Move> = Vec::new();
        for pattern in &self.only {
            let is_named = |name: &&String| *name == pattern || (name_matches(pattern, name) && !is_reserved(name));
            let named: Vec<&String> = saved.iter().filter(is_named).collect();
            if named.is_empty() {
                return Err(not_found(pattern, saved));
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

fn not_found(pattern: &str, saved: &[String]) -> PartError {
    match saved.iter().find(|name| pattern.starts_with(&format!("{name}."))) {
        Some(database) => PartError::Inside(database.clone()),
        None => PartError::Missing(pattern.to_owned()),
    }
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
    fn table_is_refused_with_its_database() {
        assert_eq!(select(&["shop.public.items"]), Err(PartError::Inside("shop".to_owned())));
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
