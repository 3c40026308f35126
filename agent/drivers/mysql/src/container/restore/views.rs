//! Proves that the live server accepts the views of a part. One that reads a live object may not fit that any more.
//!
//! Each view is created once in its staged database, with the staged names in place of the restored ones. The switch does not use
//! that edited text.

use super::explain;
use super::programs::Definition;
use super::switch::Switch;
use crate::backup::catalog::{Item, Kind, Name};
use crate::container::TaskError;
use crate::sql::{Connection, SqlError, identifier};
use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

const REMEDY: &str = "it reads an object that has changed since the backup: name only the tables with `--only`";
const NO_SUCH_TABLE: u16 = 1146;

/// The staged database of each restored table, view and function.
pub(crate) struct Staged {
    relations: BTreeMap<Name, String>,
    /// By their names in lower case.
    functions: BTreeMap<Name, String>,
}

impl Staged {
    pub(crate) fn new(items: impl Iterator<Item = Item>, staged_database: &dyn Fn(&str) -> String) -> Self {
        let mut staged = Self { relations: BTreeMap::new(), functions: BTreeMap::new() };
        for item in items {
            let database = staged_database(&item.at.database);
            match item.kind {
                Kind::Table | Kind::View => staged.relations.insert(item.at, database),
                Kind::Function => staged.functions.insert(folded(&item.at), database),
                Kind::Library | Kind::Procedure | Kind::Trigger | Kind::Event => None,
            };
        }
        staged
    }

    fn has(&self, at: &Name) -> bool {
        self.relations.contains_key(at) || self.functions.contains_key(&folded(at))
    }

    fn relation(&self, at: &Name) -> String {
        Name::new(self.relations.get(at).unwrap_or(&at.database), &at.name).quoted()
    }

    fn function(&self, at: &Name) -> String {
        Name::new(self.functions.get(&folded(at)).unwrap_or(&at.database), &at.name).quoted()
    }

    /// What stands for these names, which have dots between them in the view.
    fn reference(&self, view: &Item, names: &[String], is_call: bool) -> String {
        match names {
            [name] if is_call => self.function(&Name::new(&view.at.database, name)),
            [database, name] if is_call => self.function(&Name::new(database, name)),
            [database, name] => self.relation(&Name::new(database, name)),
            [database, name, column] => {
                let at = Name::new(database, name);
                // The server also writes a database before the alias of a view.
                let owner = if view.sources.contains(&at) { self.relation(&at) } else { identifier(name) };
                format!("{owner}.{}", identifier(column))
            }
            other => other.iter().map(|name| identifier(name)).collect::<Vec<_>>().join("."),
        }
    }

    /// The view's statement under the staged names. The server has written it, so every name is quoted.
    pub(crate) fn rewrite(&self, view: &Item, statement: &str) -> String {
        let mut text = String::new();
        let mut rest = statement.chars().peekable();
        while let Some(character) = rest.next() {
            if character != '`' {
                text.push(character);
                if character == '\'' {
                    copy_string(&mut rest, &mut text);
                }
                continue;
            }
            let mut names = vec![read_name(&mut rest)];
            while rest.clone().take(2).eq(['.', '`']) {
                rest.nth(1);
                names.push(read_name(&mut rest));
            }
            text.push_str(&self.reference(view, &names, rest.peek() == Some(&'(')));
        }
        text
    }
}

/// Reads a name from after its opening quote.
fn read_name(rest: &mut Peekable<Chars<'_>>) -> String {
    let mut name = String::new();
    while let Some(character) = rest.next() {
        if character == '`' && rest.next_if_eq(&'`').is_none() {
            break;
        }
        name.push(character);
    }
    name
}

/// Copies a string from after its opening quote.
fn copy_string(rest: &mut Peekable<Chars<'_>>, text: &mut String) {
    while let Some(character) = rest.next() {
        text.push(character);
        match character {
            '\\' => text.extend(rest.next()),
            '\'' => return,
            _ => {}
        }
    }
}

fn folded(at: &Name) -> Name {
    Name::new(&at.database, &at.name.to_lowercase())
}

/// The views under their staged names. There are none if no view reads a live object, because the backup has proven them then.
pub(super) async fn trials(saved: &mut Connection, switch: &Switch) -> Result<Vec<Definition>, SqlError> {
    let staged = Staged::new(switch.selected.targets(), &|database| switch.staged_database(database));
    let views: Vec<&Item> = switch.selected.programs.iter().filter(|item| item.kind == Kind::View).collect();
    if views.iter().flat_map(|view| &view.sources).all(|source| staged.has(source)) {
        return Ok(Vec::new());
    }
    // The server leaves out the name of the current database.
    saved.execute("USE mysql").await?;
    let mut trials = Vec::new();
    for view in views {
        let Some(trial) = Definition::show(saved, view).await? else { continue };
        let statement = staged.rewrite(view, trial.text());
        trials.push(trial.with_text(statement));
    }
    Ok(trials)
}

/// Creates and drops the trials.
pub(super) async fn try_all(live: &mut Connection, switch: &Switch) -> Result<(), TaskError> {
    drop_all(live, switch).await?;
    let mut pending: Vec<&Definition> = switch.trials.iter().collect();
    // A view that reads another is tried again after that one.
    while !pending.is_empty() {
        let mut failed = Vec::new();
        for trial in &pending {
            match trial.create_in(live, &switch.staged_database(&trial.item.at.database)).await {
                Err(error) if error.code().is_some() => failed.push((*trial, error)),
                created => created?,
            }
        }
        if failed.len() == pending.len() {
            // One that only lacks another view is not the cause.
            failed.sort_by_key(|(_, error)| error.code() == Some(NO_SUCH_TABLE));
            let (trial, error) = failed.swap_remove(0);
            return Err(explain(error, &format!("this cluster cannot create the {}", trial.item), REMEDY));
        }
        pending = failed.into_iter().map(|(trial, _)| trial).collect();
    }
    Ok(drop_all(live, switch).await?)
}

async fn drop_all(live: &mut Connection, switch: &Switch) -> Result<(), SqlError> {
    let names: Vec<String> = switch.trials.iter().map(|trial| switch.staged(&trial.item.at).quoted()).collect();
    if names.is_empty() {
        return Ok(());
    }
    live.execute(&format!("DROP VIEW IF EXISTS {}", names.join(", "))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rewrites the text of a view that reads the restored `a.v` and `a.f`, and the live `a.live` and `a.g`.
    fn rewritten(statement: &str) -> String {
        let restored = |name| BTreeMap::from([(Name::new("a", name), "s".to_owned())]);
        let staged = Staged { relations: restored("v"), functions: restored("f") };
        let sources = ["v", "f", "live", "g"].map(|name| Name::new("a", name)).to_vec();
        let view = Item { sources, ..Item::new(Name::new("a", "w"), Kind::View) };
        staged.rewrite(&view, statement)
    }

    #[test]
    fn only_restored_objects_get_the_staged_database() {
        assert_eq!(rewritten("`a`.`v`.`c`,`a`.`live`.`c` from `a`.`v`"), "`s`.`v`.`c`,`a`.`live`.`c` from `s`.`v`");
        assert_eq!(rewritten("`F`(`g`(`a`.`f`(1)))"), "`s`.`F`(`a`.`g`(`s`.`f`(1)))");
    }

    #[test]
    fn alias_loses_its_database() {
        assert_eq!(rewritten("`a`.`x`.`c``d` from `a`.`v` `x`"), "`x`.`c``d` from `s`.`v` `x`");
    }

    #[test]
    fn strings_stay_as_they_are() {
        assert_eq!(rewritten(r"'`a`.`v`\'`' AS `it's` from `a`.`v`"), r"'`a`.`v`\'`' AS `it's` from `s`.`v`");
    }
}
