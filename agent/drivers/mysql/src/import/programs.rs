//! The views and stored programs of the copy. Its events stay disabled until it opens.

use super::accounts::Accounts;
use super::definitions::Digests;
use super::ledger::Ledger;
use super::sides::Sides;
use super::{copy, schema, text};
use crate::backup::catalog::{ENABLED, Item, Kind};
use crate::backup::server::require_row;
use crate::container::restore::programs::Definition;
use crate::live::events::set_status;
use crate::sql::{Connection, SqlError, identifier, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome};
use std::collections::BTreeSet;

/// Separates the server's refusal of an object from a failure that may pass.
pub(super) fn refusal(result: Result<(), SqlError>) -> Outcome<Option<SqlError>> {
    let Err(error) = result else { return Ok(None) };
    match Failure::from(error.clone()) {
        Failure::Refused(_) => Ok(Some(error)),
        failure @ (Failure::Transient(_) | Failure::Diverged(_)) => Err(failure),
    }
}

pub(super) fn cannot_create(item: &Item, error: &SqlError) -> String {
    format!("this cluster cannot create the {item} ({error}): correct or drop it on the source")
}

/// The definition with which nothing runs by itself.
pub(super) fn inert(mut definition: Definition) -> Definition {
    if definition.item.kind == Kind::Event {
        definition.edit(text::disabled);
    }
    definition
}

pub(super) async fn remove(target: &mut Connection, item: &Item) -> Result<(), SqlError> {
    const IS_A_TABLE: u16 = 1347;
    match target.execute(&format!("DROP {} IF EXISTS {}", item.kind.word(), item.at.quoted())).await {
        Err(error) if error.code() == Some(IS_A_TABLE) => Ok(()),
        result => result,
    }
}

async fn collate(target: &mut Connection, database: &str, collation: &str) -> Result<(), SqlError> {
    target.execute(&format!("ALTER DATABASE {} COLLATE {}", identifier(database), literal(collation))).await
}

/// Creates what only the source has, gives the databases its collations, and holds the copy.
pub(super) async fn create_missing(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let Sides { call, source, target, .. } = sides;
    let theirs = schema::catalog(call, source).await?;
    let ours = schema::catalog(call, target).await?;
    let present = BTreeSet::from_iter(ours.items.iter().map(Item::place));
    // The triggers of a table fire in the order of their creation, so they are replaced together.
    let group = |item: &Item| (item.kind, item.owner().clone());
    let mut missing = Vec::from_iter(theirs.items.iter().filter(|item| item.kind != Kind::Table));
    let groups =
        BTreeSet::from_iter(missing.iter().copied().filter(|item| !present.contains(&item.place())).map(group));
    missing.retain(|item| groups.contains(&group(item)));
    if missing.is_empty() && theirs.databases == ours.databases {
        return Ok(());
    }
    let definitions = Digests::read(call, source).await?;
    let accounts = Accounts::read(call, source, target).await?;
    copy::lift_hold(call, target).await?;
    let mut created = BTreeSet::new();
    // A view may need another view, and its definer's privileges on that.
    let failures = loop {
        accounts.copy(target).await?;
        let mut failed = Vec::new();
        for item in missing.iter().copied() {
            if let Some(error) = refusal(create(source, target, item).await)? {
                failed.push((item, error));
            } else {
                created.insert((item.kind, item.at.clone()));
            }
        }
        if failed.is_empty() || failed.len() == missing.len() {
            break Vec::from_iter(failed.iter().take(10).map(|(item, error)| cannot_create(item, error)));
        }
        missing = failed.into_iter().map(|(item, _)| item).collect();
    };
    for (database, collation) in &theirs.databases {
        collate(target, database, collation).await?;
    }
    copy::require_held(call, target).await?;
    definitions.note_inherent(sides, ledger, &created).await?;
    ledger.save(&mut sides.target).await?;
    if failures.is_empty() { Ok(()) } else { Err(Failure::Refused(failures.join("; "))) }
}

/// A program's variables keep the collation that its database had at its creation, so this changes the database's.
async fn create(source: &mut Connection, target: &mut Connection, item: &Item) -> Result<(), SqlError> {
    let Some(definition) = Definition::read(source, item).await? else { return Ok(()) };
    let database = &item.at.database;
    let shown = require_row(source, &format!("SHOW CREATE {} {}", item.kind.word(), item.at.quoted())).await?;
    target.execute(&format!("USE {}", identifier(database))).await?;
    if let Some(collation) = shown.named("Database Collation")
        && target.value("SELECT @@collation_database").await?.as_deref() != Some(collation)
    {
        collate(target, database, collation).await?;
    }
    if item.kind == Kind::Trigger {
        remove(target, item).await?;
    }
    inert(definition).create_in(target, database).await
}

/// Gives the open copy the events that the source had under the fence. One that fails is named, and holds up nothing.
pub(super) async fn start_events(call: &Call, target: &mut Connection, events: &[Definition]) -> Outcome {
    for event in events {
        if let Some(error) = refusal(start_event(target, event).await)? {
            call.leave_out(format!("the {} does not run ({error}): create it by hand", event.item));
        }
    }
    Ok(())
}

async fn start_event(target: &mut Connection, event: &Definition) -> Result<(), SqlError> {
    let item = &event.item;
    if Definition::read(target, item).await?.is_some_and(|current| inert(event.clone()).matches(&inert(current))) {
        let definer = item.definer.as_deref().unwrap_or_default();
        if set_status(target, &item.at.quoted(), definer, item.status.as_deref() == Some(ENABLED)).await? {
            return Ok(());
        }
    }
    remove(target, item).await?;
    event.create_in(target, &item.at.database).await
}
