//! What a restore of a part loads, under which names, and what it replaces.
//!
//! Under its own name an object returns exactly, or is refused. Under another name only tables return, because views and stored
//! programs would still read and write the originals.

use super::catalog::{Catalog, Constraint, Item, Kind, Name, is_reserved};
use driver_core::backup::name_matches;
use protocol::backup::BackupTask;
use protocol::restore::Selection;
use protocol::restore::log_target::LogTarget;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The longest name of a database or a table, in characters.
const LONGEST_NAME: usize = 64;

/// The databases and tables that the user has named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    only: Vec<String>,
    rename: Option<String>,
    pub(crate) replaces: bool,
    /// Whether the names are those of a statement in the log, which with `IF EXISTS` may include some that never existed.
    #[serde(default)]
    is_from_log: bool,
}

/// A table of the backup, and the name that it gets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Move {
    pub(crate) from: Name,
    pub(crate) to: Name,
}

/// What a [`Part`] takes from a backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Selected {
    /// The target databases, with their collations in the backup.
    pub(crate) databases: BTreeMap<String, String>,
    pub(crate) moves: Vec<Move>,
    /// The views and stored programs, in the order of their kinds.
    pub(crate) programs: Vec<Item>,
    /// The constraints of the restored tables, under their new names.
    pub(crate) constraints: Vec<Constraint>,
    /// The views and stored programs that a copy under another name lacks.
    pub(crate) left_out: Vec<Item>,
    /// The foreign keys that it lacks, because they refer to tables that are not copied.
    pub(crate) cut: Vec<Constraint>,
    /// The foreign keys of tables under their own names that refer to live tables.
    pub(crate) outward: Vec<Constraint>,
    /// The names that the backup lacks.
    #[serde(default)]
    pub(crate) absent: Vec<String>,
}

/// Why a part cannot be restored.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SelectionError {
    #[error(
        "the backup has no database or table `{0}` at the restored time. If it had been dropped by then, restore to an \
         earlier time: `pilot backup drops` prints the command. Accounts return only with the whole backup"
    )]
    Missing(String),
    #[error("{0} has the engine {1}, so the backup has none of its rows: name the other tables with `--only`")]
    Engine(Name, String),
    #[error(
        "{0} has no primary key, so Group Replication cannot load it: name the other tables with `--only`, or restore the \
         whole backup into a new cluster"
    )]
    NoKey(Name),
    #[error(
        "`{0}` is no valid new name: give a database a name like NAME, and a table one like DATABASE.NAME, with up to 64 \
         characters each. MySQL's own databases are not allowed"
    )]
    BadName(String),
    #[error("`{0}` has no table, and only tables are restored under another name: leave out `--as`")]
    NoTable(String),
    #[error(
        "{child} has a foreign key to {parent}, which would not exist: name both with `--only`, or restore a copy with `--as`"
    )]
    ForeignKey { child: Name, parent: Name },
    #[error(
        "the live table {child} has a foreign key to {parent}, so the restore could leave rows without a parent: replace \
         both, or restore a copy under an unused name with `--as` and take the rows from there"
    )]
    Referenced { child: Name, parent: Name },
    #[error("{0} exists: add `--replace`, or restore under another name with `--as`")]
    Exists(Name),
    #[error(
        "the live table {table} has a constraint or trigger named {name:?}, as has a restored table, and MySQL allows one \
         in a database: restore into another database with `--as`"
    )]
    NameTaken { table: Name, name: String },
    #[error("the view {view} reads {needed}, which would not exist: name that too with `--only`, or only the tables")]
    NoSource { view: Name, needed: Name },
}

impl Part {
    /// `None` for a restore of everything.
    pub(crate) fn of(work: &BackupTask) -> Option<Self> {
        let Selection { only, rename } = work.selection().clone();
        if only.is_empty() {
            return None;
        }
        let is_from_log = matches!(work.log_target(), Ok(Some(LogTarget::Before(_))));
        Some(Self { only, rename, replaces: work.replaces(), is_from_log })
    }

    /// The part with its names as the server stores them.
    fn as_stored(&self, catalog: &Catalog) -> Self {
        let fold = |name: &String| if catalog.folds_case { name.to_lowercase() } else { name.clone() };
        let only: Vec<String> = self.only.iter().map(fold).collect();
        let rename = self.rename.as_ref().map(fold).filter(|rename| !only.contains(rename));
        Self { only, rename, ..*self }
    }

    fn covers(&self, item: &Item) -> bool {
        self.only.iter().any(|pattern| covers(pattern, item))
    }

    /// What is loaded from a backup with this catalog.
    pub(crate) fn select(&self, saved: &Catalog) -> Result<Selected, SelectionError> {
        let part = self.as_stored(saved);
        let mut selected = Selected::default();
        for pattern in &part.only {
            let mut is_found = saved.items.iter().any(|item| covers(pattern, item));
            for (database, collation) in saved.databases.iter().filter(|(name, _)| name_matches(pattern, name)) {
                is_found = true;
                if part.rename.is_none() {
                    selected.databases.insert(database.clone(), collation.clone());
                }
            }
            if !is_found {
                selected.absent.push(pattern.clone());
            }
        }
        if let Some(name) = selected.absent.first()
            && (!self.is_from_log || selected.absent.len() == part.only.len())
        {
            return Err(SelectionError::Missing(name.clone()));
        }
        for item in saved.items.iter().filter(|item| part.covers(item)) {
            if item.kind != Kind::Table && part.rename.is_some() {
                selected.left_out.push(item.clone());
                continue;
            }
            let to = part.target(&item.at)?;
            let collation = saved.databases.get(&item.at.database).cloned().unwrap_or_default();
            selected.databases.insert(to.database.clone(), collation);
            if item.kind == Kind::Table {
                require_loadable(item)?;
                selected.moves.push(Move { from: item.at.clone(), to });
            } else {
                selected.programs.push(item.clone());
            }
        }
        if part.rename.is_some() && selected.moves.is_empty() {
            return Err(SelectionError::NoTable(part.only.join(", ")));
        }
        selected.programs.sort_by_key(|item| item.kind);
        part.select_constraints(saved, &mut selected)?;
        Ok(selected)
    }

    fn select_constraints(&self, saved: &Catalog, selected: &mut Selected) -> Result<(), SelectionError> {
        let targets: BTreeMap<&Name, &Name> = selected.moves.iter().map(|one| (&one.from, &one.to)).collect();
        for constraint in &saved.constraints {
            let Some(&table) = targets.get(&constraint.table) else { continue };
            let mut parent = None;
            if let Some(before) = &constraint.parent {
                match targets.get(before) {
                    Some(&after) => parent = Some(after.clone()),
                    None if self.rename.is_some() => {
                        selected.cut.push(constraint.clone());
                        continue;
                    }
                    None => {
                        parent = Some(before.clone());
                        selected.outward.push(constraint.clone());
                    }
                }
            }
            selected.constraints.push(Constraint { table: table.clone(), name: renamed(constraint, table), parent });
        }
        Ok(())
    }

    fn target(&self, from: &Name) -> Result<Name, SelectionError> {
        let Some(rename) = &self.rename else { return Ok(from.clone()) };
        let is_whole_database = self.only.contains(&from.database);
        let to = match rename.split_once('.') {
            None if is_whole_database => Name::new(rename, &from.name),
            Some((database, name)) if !is_whole_database => Name::new(database, name),
            None | Some(_) => return Err(SelectionError::BadName(rename.clone())),
        };
        let is_valid = |name: &str| {
            (1..=LONGEST_NAME).contains(&name.chars().count()) && name.chars().all(|c| c != '\0' && c <= '\u{ffff}')
        };
        if !is_valid(&to.database) || !is_valid(&to.name) || is_reserved(&to.database.to_lowercase()) {
            return Err(SelectionError::BadName(rename.clone()));
        }
        Ok(to)
    }

    /// Checks the selection against the live server. Returns the live objects that the switch drops without a successor.
    pub(crate) fn fit(&self, selected: &Selected, live: &Catalog) -> Result<Vec<Item>, SelectionError> {
        let part = self.as_stored(live);
        let tables: BTreeSet<&Name> = selected.moves.iter().map(|one| &one.to).collect();
        let mut targets: BTreeMap<(Kind, Name), Kind> = BTreeMap::new();
        targets.extend(selected.targets().map(|item| (item.place(), item.kind)));
        let mut surplus = Vec::new();
        let mut staying = Vec::new();
        for item in &live.items {
            let successor = targets.get(&item.place());
            let is_named = part.rename.is_none() && part.covers(item);
            let is_dropped = match &item.table {
                Some(table) => is_named || tables.contains(table),
                None => is_named || successor.is_some(),
            };
            if !self.replaces || !is_dropped || !selected.databases.contains_key(&item.at.database) {
                require_free(item, successor.is_some())?;
                staying.push(item);
            } else if successor != Some(&item.kind) {
                surplus.push(item.clone());
            }
        }
        let mut gone = tables;
        gone.extend(table_names(&surplus));
        check_constraints(selected, live, &gone)?;
        check_parents(selected, &staying)?;
        check_sources(selected, &staying)?;
        Ok(surplus)
    }
}

impl Selected {
    /// Everything that the switch creates.
    pub(crate) fn targets(&self) -> impl Iterator<Item = Item> {
        let tables = self.moves.iter().map(|one| Item::new(one.to.clone(), Kind::Table));
        tables.chain(self.programs.iter().cloned())
    }

    /// The foreign keys to restored tables, of the live tables that are neither replaced nor `surplus`.
    pub(crate) fn inward(&self, live: &Catalog, surplus: &[Item]) -> Vec<Constraint> {
        let tables: BTreeSet<&Name> = self.moves.iter().map(|one| &one.to).collect();
        let dropped = table_names(surplus);
        let mut keys = Vec::new();
        for key in &live.constraints {
            let is_awaited = key.parent.as_ref().is_some_and(|parent| tables.contains(parent));
            if is_awaited && !tables.contains(&key.table) && !dropped.contains(&key.table) {
                keys.push(key.clone());
            }
        }
        keys
    }
}

fn covers(pattern: &str, item: &Item) -> bool {
    let Name { database, name } = item.owner();
    name_matches(pattern, database) || name_matches(pattern, &format!("{database}.{name}"))
}

fn table_names<'a>(items: impl IntoIterator<Item = &'a Item>) -> BTreeSet<&'a Name> {
    items.into_iter().filter(|item| item.kind == Kind::Table).map(|item| &item.at).collect()
}

fn require_loadable(table: &Item) -> Result<(), SelectionError> {
    if let Some(engine) = &table.other_engine {
        return Err(SelectionError::Engine(table.at.clone(), engine.clone()));
    }
    if table.lacks_key {
        return Err(SelectionError::NoKey(table.at.clone()));
    }
    Ok(())
}

/// Fails if a live object that stays has the name of a restored one.
fn require_free(live: &Item, is_wanted: bool) -> Result<(), SelectionError> {
    match &live.table {
        _ if !is_wanted => Ok(()),
        Some(table) => Err(SelectionError::NameTaken { table: table.clone(), name: live.at.name.clone() }),
        None => Err(SelectionError::Exists(live.at.clone())),
    }
}

/// `RENAME TABLE` also renames the constraints whose names MySQL has generated.
fn renamed(constraint: &Constraint, table: &Name) -> String {
    let mark = if constraint.parent.is_some() { "_ibfk_" } else { "_chk_" };
    match constraint.name.strip_prefix(constraint.table.name.as_str()) {
        Some(rest) if rest.starts_with(mark) => format!("{}{rest}", table.name),
        Some(_) | None => constraint.name.clone(),
    }
}

/// Checks the constraints of the live tables that are not `gone` after the switch.
///
/// A parent that was dropped may return, because its children can have got no new rows. One that exists cannot be replaced.
fn check_constraints(selected: &Selected, live: &Catalog, gone: &BTreeSet<&Name>) -> Result<(), SelectionError> {
    let place = |one: &Constraint| (one.parent.is_some(), Name::new(&one.table.database, &one.name.to_lowercase()));
    let wanted: BTreeSet<(bool, Name)> = selected.constraints.iter().map(place).collect();
    let existing: BTreeSet<&Name> = live.of_kind(Kind::Table).map(|item| &item.at).collect();
    for constraint in live.constraints.iter().filter(|constraint| !gone.contains(&constraint.table)) {
        let table = constraint.table.clone();
        if let Some(parent) = &constraint.parent
            && gone.contains(parent)
            && existing.contains(parent)
        {
            return Err(SelectionError::Referenced { child: table, parent: parent.clone() });
        }
        if wanted.contains(&place(constraint)) {
            return Err(SelectionError::NameTaken { table, name: constraint.name.clone() });
        }
    }
    Ok(())
}

fn check_parents(selected: &Selected, staying: &[&Item]) -> Result<(), SelectionError> {
    let tables = table_names(staying.iter().copied());
    for key in &selected.outward {
        if let Some(parent) = &key.parent
            && !tables.contains(parent)
        {
            return Err(SelectionError::ForeignKey { child: key.table.clone(), parent: parent.clone() });
        }
    }
    Ok(())
}

fn check_sources(selected: &Selected, staying: &[&Item]) -> Result<(), SelectionError> {
    // The names of functions have no case.
    let folded = |at: &Name| Name::new(&at.database, &at.name.to_lowercase());
    let mut present: BTreeSet<Name> = selected.targets().map(|item| folded(&item.at)).collect();
    present.extend(staying.iter().map(|item| folded(&item.at)));
    for view in &selected.programs {
        let is_missing = |source: &&Name| !is_reserved(&source.database) && !present.contains(&folded(source));
        if let Some(needed) = view.sources.iter().find(is_missing) {
            return Err(SelectionError::NoSource { view: view.at.clone(), needed: needed.clone() });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::backup::Action;

    fn name(text: &str) -> Name {
        let (database, name) = text.split_once('.').unwrap();
        Name::new(database, name)
    }

    fn table(at: &str) -> Item {
        Item::new(name(at), Kind::Table)
    }

    fn trigger(at: &str, on: &str) -> Item {
        Item { table: Some(name(on)), ..Item::new(name(at), Kind::Trigger) }
    }

    fn constraint(table: &str, called: &str, parent: Option<&str>) -> Constraint {
        Constraint { table: name(table), name: called.to_owned(), parent: parent.map(name) }
    }

    fn shop() -> Catalog {
        Catalog {
            databases: ["shop", "legacy", "bare"].map(|name| (name.to_owned(), "utf8mb4_bin".to_owned())).into(),
            items: vec![
                table("shop.orders"),
                table("shop.customers"),
                table("shop.prices"),
                Item { sources: vec![name("shop.orders")], ..Item::new(name("shop.open"), Kind::View) },
                trigger("shop.audit", "shop.prices"),
                Item { other_engine: Some("MyISAM".to_owned()), ..table("legacy.old") },
                Item { lacks_key: true, ..table("legacy.log") },
            ],
            constraints: vec![
                constraint("shop.orders", "orders_ibfk_1", Some("shop.customers")),
                constraint("shop.orders", "orders_chk_1", None),
                constraint("shop.prices", "positive", None),
            ],
            folds_case: false,
        }
    }

    #[test]
    fn restore_before_a_drop_leaves_out_the_names_that_never_existed() {
        let saved = Catalog { items: vec![Item::new(Name::new("shop", "a"), Kind::Table)], ..Catalog::default() };
        let typed =
            Part { only: vec!["shop.a".to_owned(), "shop.never".to_owned()], ..part("shop.a", Action::Restore) };
        assert_eq!(typed.select(&saved), Err(SelectionError::Missing("shop.never".to_owned())));
        let logged = Part { is_from_log: true, ..typed };
        assert_eq!(logged.select(&saved).unwrap().absent, ["shop.never"]);
        assert!(logged.select(&Catalog::default()).is_err());
    }

    fn part(only: &str, action: Action) -> Part {
        let (names, rename) = only.split_once(" as ").map_or((only, None), |(name, new)| (name, Some(new.to_owned())));
        let selection = Selection { only: names.split(',').map(str::to_owned).collect(), rename };
        let replaces = action == Action::Replace;
        Part::of(&BackupTask::Restore { backup: String::new(), source: Default::default(), selection, replaces })
            .unwrap()
    }

    fn select(only: &str) -> Result<Selected, SelectionError> {
        part(only, Action::Restore).select(&shop())
    }

    fn targets(only: &str) -> String {
        select(only).unwrap().targets().map(|item| item.at.to_string()).collect::<Vec<_>>().join(" ")
    }

    fn fit(only: &str, action: Action, live: &Catalog) -> Result<Vec<Item>, SelectionError> {
        part(only, action).fit(&select(only).unwrap(), live)
    }

    #[test]
    fn own_name_brings_triggers_and_views() {
        assert_eq!(targets("shop"), "shop.orders shop.customers shop.prices shop.audit shop.open");
        assert_eq!(targets("shop.prices"), "shop.prices shop.audit");
        assert_eq!(targets("shop as shop"), targets("shop"));
        assert!(select("bare").unwrap().databases.contains_key("bare"));
    }

    #[test]
    fn copy_has_nothing_that_reaches_the_originals() {
        let database = select("shop as old").unwrap();
        assert_eq!(targets("shop as old"), "old.orders old.customers old.prices");
        assert_eq!(database.left_out.len(), 2);
        assert_eq!(database.constraints[0], constraint("old.orders", "orders_ibfk_1", Some("old.customers")));
        let table = select("shop.orders as shop.before").unwrap();
        assert_eq!(table.cut, shop().constraints[..1]);
        assert_eq!(table.constraints, [constraint("shop.before", "before_chk_1", None)]);
    }

    #[test]
    fn what_would_differ_from_the_backup_is_refused() {
        assert!(matches!(select("sho"), Err(SelectionError::Missing(_))));
        assert!(matches!(select("mysql.user"), Err(SelectionError::Missing(_))));
        assert!(matches!(select("legacy.old"), Err(SelectionError::Engine(..))));
        assert!(matches!(select("legacy.log"), Err(SelectionError::NoKey(_))));
        assert!(matches!(select("shop.open as shop.other"), Err(SelectionError::NoTable(_))));
        for only in ["shop as a.b", "shop.prices as old", "shop as MySQL", "shop as pilotmesh-staged-0"] {
            assert!(matches!(select(only), Err(SelectionError::BadName(_))), "{only}");
        }
    }

    fn shop_without(dropped: &str) -> Catalog {
        let mut live = shop();
        live.items.retain(|item| item.at != name(dropped));
        live.constraints.retain(|constraint| constraint.table != name(dropped));
        live
    }

    #[test]
    fn dropped_child_returns_with_its_key_if_the_parent_exists() {
        assert_eq!(select("shop.orders").unwrap().outward, shop().constraints[..1]);
        assert_eq!(fit("shop.orders", Action::Restore, &shop_without("shop.orders")), Ok(Vec::new()));
        let empty = Catalog::default();
        assert!(matches!(fit("shop.orders", Action::Restore, &empty), Err(SelectionError::ForeignKey { .. })));
        assert_eq!(fit("shop.orders,shop.customers", Action::Restore, &empty), Ok(Vec::new()));
    }

    #[test]
    fn dropped_parent_returns_to_the_children_that_stay() {
        let live = shop_without("shop.customers");
        assert_eq!(fit("shop.customers", Action::Restore, &live), Ok(Vec::new()));
        let parent = select("shop.customers").unwrap();
        assert_eq!(parent.inward(&live, &[]), shop().constraints[..1]);
        assert!(parent.inward(&live, &[table("shop.orders")]).is_empty());
        assert!(select("shop").unwrap().inward(&live, &[]).is_empty());
    }

    #[test]
    fn only_a_replacing_restore_drops_live_objects() {
        let mut live = shop();
        let added = [table("shop.new"), trigger("shop.later", "shop.prices")];
        live.items.extend(added.clone());
        assert!(matches!(fit("shop", Action::Restore, &live), Err(SelectionError::Exists(_))));
        assert_eq!(fit("shop", Action::Replace, &live).unwrap(), added);
        assert_eq!(fit("shop.prices", Action::Replace, &live).unwrap(), added[1..]);
        assert!(fit("shop as old", Action::Replace, &live).unwrap().is_empty());
    }

    #[test]
    fn live_objects_that_stay_must_keep_working() {
        let live = shop();
        assert!(matches!(fit("shop.customers", Action::Replace, &live), Err(SelectionError::Referenced { .. })));
        let beside = fit("shop.prices as shop.before", Action::Restore, &live);
        assert!(matches!(beside, Err(SelectionError::NameTaken { .. })));
        assert!(fit("shop.orders as shop.before", Action::Restore, &live).is_ok());
        let moved = Catalog { items: vec![trigger("shop.audit", "shop.other")], ..Catalog::default() };
        assert!(matches!(fit("shop.prices", Action::Replace, &moved), Err(SelectionError::NameTaken { .. })));
        let empty = Catalog::default();
        assert!(matches!(fit("shop.open", Action::Restore, &empty), Err(SelectionError::NoSource { .. })));
    }

    #[test]
    fn names_are_compared_as_the_server_stores_them() {
        let catalog = Catalog { folds_case: true, ..shop() };
        let part = part("Shop.Orders as SHOP.Prices", Action::Restore);
        let selected = part.select(&catalog).unwrap();
        assert_eq!(part.fit(&selected, &catalog), Err(SelectionError::Exists(name("shop.prices"))));
    }
}
