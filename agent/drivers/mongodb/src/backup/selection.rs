//! What a restore of a part loads, under which names, and what it replaces.

use super::catalog::{COLLECTION, INTERNAL, Item, Namespace, STAGED, VIEW};
use driver_core::backup::name_matches;
use protocol::backup::BackupTask;
use protocol::restore::Selection;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The longest `DATABASE.COLLECTION`, in bytes.
const LONGEST_NAMESPACE: usize = 255;
const LONGEST_DATABASE: usize = 63;

/// The databases and collections that the user has named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    only: Vec<String>,
    rename: Option<String>,
    pub(crate) replaces: bool,
}

/// An item of the backup, and the name that it gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Move {
    pub(crate) from: Item,
    pub(crate) to: Namespace,
}

/// Why a part cannot be restored.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SelectionError {
    #[error(
        "the backup has no database or collection `{0}` at the restored time. If it had been dropped by then, restore to \
         an earlier time: `pilot backup drops` prints the command. Users and roles return only with the whole backup"
    )]
    Missing(String),
    #[error(
        "{0} is a time series, is encrypted or holds stored functions, so it returns only with the whole backup: name the \
         other collections, or restore into a new cluster and copy it from there"
    )]
    Unsupported(Namespace),
    #[error(
        "`{0}` is no valid new name: give a database a name of up to 63 bytes without any of /\\.\"$, and a collection one \
         like DATABASE.COLLECTION. MongoDB's own names are not allowed"
    )]
    BadName(String),
    #[error(
        "the view {0} reads from its own database: keep it there, or restore the whole database under another name"
    )]
    ViewLeaves(Namespace),
    #[error("{0} exists: add `--replace`, or restore under another name with `--as`")]
    Exists(Namespace),
}

impl Part {
    /// `None` for a restore of everything.
    pub(crate) fn of(work: &BackupTask) -> Option<Self> {
        let Selection { only, rename } = work.selection().clone();
        (!only.is_empty()).then_some(Self { only, rename, replaces: work.replaces() })
    }

    /// What is loaded from a backup that has these items.
    pub(crate) fn moves(&self, saved: &[Item]) -> Result<Vec<Move>, SelectionError> {
        if let Some(pattern) = self.only.iter().find(|pattern| !saved.iter().any(|item| covers(pattern, &item.at))) {
            return Err(SelectionError::Missing(pattern.clone()));
        }
        let mut moves = Vec::new();
        for item in saved.iter().filter(|item| self.covers(&item.at)) {
            let is_special = ["system.", "enxcol_."].iter().any(|prefix| item.at.name.starts_with(prefix));
            if is_special || ![COLLECTION, VIEW].contains(&item.kind.as_str()) {
                return Err(SelectionError::Unsupported(item.at.clone()));
            }
            moves.push(Move { from: item.clone(), to: self.target(item)? });
        }
        Ok(moves)
    }

    fn covers(&self, at: &Namespace) -> bool {
        self.only.iter().any(|pattern| covers(pattern, at))
    }

    fn target(&self, item: &Item) -> Result<Namespace, SelectionError> {
        let Some(rename) = &self.rename else { return Ok(item.at.clone()) };
        let is_whole_database = self.only.contains(&item.at.database);
        let to = match rename.split_once('.') {
            None if is_whole_database => Namespace::new(rename, &item.at.name),
            Some((database, name)) if !is_whole_database => Namespace::new(database, name),
            None | Some(_) => return Err(SelectionError::BadName(rename.clone())),
        };
        if !is_valid(&to) {
            return Err(SelectionError::BadName(rename.clone()));
        }
        if item.kind == VIEW && !is_whole_database && to.database != item.at.database {
            return Err(SelectionError::ViewLeaves(item.at.clone()));
        }
        Ok(to)
    }

    /// Fails if a target is taken, and may not be replaced.
    pub(crate) fn check_room(&self, targets: &[&Namespace], live: &[Item]) -> Result<(), SelectionError> {
        let targets: BTreeSet<&Namespace> = targets.iter().copied().collect();
        match live.iter().find(|item| !self.replaces && targets.contains(&item.at)) {
            Some(item) => Err(SelectionError::Exists(item.at.clone())),
            None => Ok(()),
        }
    }

    /// What a replacing restore drops: the named live items that the backup lacks, in the databases that it restores.
    pub(crate) fn surplus(&self, targets: &[&Namespace], live: &[Item]) -> Vec<Namespace> {
        let databases: BTreeSet<&str> = targets.iter().map(|target| target.database.as_str()).collect();
        let targets: BTreeSet<&Namespace> = targets.iter().copied().collect();
        let is_surplus = |at: &Namespace| {
            let is_restored = databases.contains(at.database.as_str());
            self.replaces && is_restored && self.covers(at) && !targets.contains(at) && !at.name.starts_with("system.")
        };
        live.iter().filter(|item| is_surplus(&item.at)).map(|item| item.at.clone()).collect()
    }
}

fn covers(pattern: &str, at: &Namespace) -> bool {
    name_matches(pattern, &at.database) || name_matches(pattern, &at.to_string())
}

fn is_valid(at: &Namespace) -> bool {
    let is_database = (1..=LONGEST_DATABASE).contains(&at.database.len())
        && !at.database.contains(['/', '\\', '"', '$', '\0'])
        && !INTERNAL.contains(&at.database.to_lowercase().as_str());
    let is_collection = !at.name.is_empty()
        && !at.name.contains(['$', '\0'])
        && !["system.", ".", STAGED].iter().any(|prefix| at.name.starts_with(prefix));
    is_database && is_collection && at.to_string().len() <= LONGEST_NAMESPACE
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::backup::Action;

    fn item(name: &str, kind: &str) -> Item {
        let (database, name) = name.split_once('.').unwrap();
        Item { at: Namespace::new(database, name), kind: kind.to_owned() }
    }

    fn part(only: &str, action: Action) -> Part {
        let (names, rename) = only.split_once(" as ").map_or((only, None), |(name, new)| (name, Some(new.to_owned())));
        let selection = Selection { only: names.split(',').map(str::to_owned).collect(), rename };
        let replaces = action == Action::Replace;
        Part::of(&BackupTask::Restore { backup: String::new(), source: Default::default(), selection, replaces })
            .unwrap()
    }

    fn targets(only: &str) -> Result<String, SelectionError> {
        let saved = [
            item("shop.orders", COLLECTION),
            item("shop.open", VIEW),
            item("shops.a.b", COLLECTION),
            item("plant.heat", "timeseries"),
        ];
        let moves = part(only, Action::Restore).moves(&saved)?;
        Ok(moves.iter().map(|one| one.to.to_string()).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn names_select_databases_and_collections() {
        assert_eq!(targets("shop").unwrap(), "shop.orders shop.open");
        assert_eq!(targets("shop*").unwrap(), "shop.orders shop.open shops.a.b");
        assert_eq!(targets("shop as old").unwrap(), "old.orders old.open");
        assert_eq!(targets("shops.a.b as old.c.d").unwrap(), "old.c.d");
    }

    #[test]
    fn what_would_differ_from_the_backup_is_refused() {
        assert!(matches!(targets("sho"), Err(SelectionError::Missing(_))));
        assert!(matches!(targets("plant"), Err(SelectionError::Unsupported(_))));
        assert!(matches!(targets("shop.open as old.open"), Err(SelectionError::ViewLeaves(_))));
        for only in ["shop as a.b", "shop.orders as old", "shop as Admin", "shop.orders as shop.system.js"] {
            assert!(matches!(targets(only), Err(SelectionError::BadName(_))), "{only}");
        }
    }

    #[test]
    fn only_a_replacing_restore_touches_live_collections() {
        let live = [item("shop.orders", COLLECTION), item("shop.new", COLLECTION), item("shops.new", COLLECTION)];
        let targets = [&live[0].at];
        assert!(part("shop", Action::Restore).check_room(&targets, &live).is_err());
        assert!(part("shop", Action::Restore).surplus(&targets, &live).is_empty());
        assert!(part("shop", Action::Replace).check_room(&targets, &live).is_ok());
        assert_eq!(part("shop*", Action::Replace).surplus(&targets, &live), [Namespace::new("shop", "new")]);
        assert!(part("shop.orders", Action::Replace).surplus(&targets, &live).is_empty());
    }
}
