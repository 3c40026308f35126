//! Corrects what differs in an online import's copy, and lists what it cannot correct.

use super::accounts::Accounts;
use super::definitions::{self, Digests, Drift};
use super::ledger::Ledger;
use super::sides::Sides;
use super::{channel, copy, follow, group, load, programs, schema, settings};
use crate::backup::catalog::{Item, Kind};
use driver_core::backup::notes::listed;
use driver_core::import::Outcome;

async fn find(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome<Drift> {
    let before = Digests::read(sides.call, &mut sides.source).await?;
    follow::catch_up(sides, ledger).await?;
    let mut drift = definitions::drift(sides, ledger, &before).await?;
    // The applier creates such a table, and fails only at its first row.
    let items = schema::catalog(sides.call, &mut sides.target).await?.items;
    drift.wrong.extend(items.into_iter().filter(|item| !group::takes(item)));
    Ok(drift)
}

/// Sends the import back to the comparison if DDL may have given the two sides different values.
async fn require_same_columns(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let columns = definitions::columns(sides.call, &mut sides.source).await?;
    if columns == ledger.columns {
        return Ok(());
    }
    let altered = ledger.note_columns(columns);
    ledger.save(&mut sides.target).await?;
    if altered.is_empty() {
        return Ok(());
    }
    Err(sides
        .call
        .outdated(format!("the rows of {} are compared again, because columns have changed", listed(altered))))
}

/// Catches up, and sends the import back to [`run`] if a definition differs.
pub(super) async fn require_none(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let drift = find(sides, ledger).await?;
    if !drift.wrong.is_empty() {
        let objects = listed(&drift.wrong);
        return Err(sides.call.outdated(format!("the {objects} must be copied again, after a change of the schema")));
    }
    list_differences(sides, drift.listed).await?;
    require_same_columns(sides, ledger).await
}

/// Also copies the grants, which do not replicate.
pub(super) async fn list_differences(sides: &mut Sides<'_>, of_definitions: Vec<String>) -> Outcome {
    let Sides { launch, call, source, target } = sides;
    let accounts = Accounts::read(call, source, target).await?;
    call.list_differences(accounts.copy(target).await?);
    call.list_differences(accounts.differences);
    call.list_differences(settings::differences(launch, source, target).await?);
    call.list_differences(of_definitions);
    Ok(())
}

/// Leaves the copy complete and following.
pub(super) async fn run(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let wrong = find(sides, ledger).await?.wrong;
    let (mut tables, others): (Vec<Item>, Vec<Item>) = wrong.into_iter().partition(|item| item.kind == Kind::Table);
    if !others.is_empty() {
        copy::lift_hold(sides.call, &mut sides.target).await?;
        for item in &others {
            programs::remove(&mut sides.target, item).await?;
        }
        copy::require_held(sides.call, &mut sides.target).await?;
    }
    tables.retain(|table| !ledger.pending.contains(&table.at));
    if !tables.is_empty() {
        channel::remove(&mut sides.target).await?;
        ledger.set_aside(tables.into_iter().map(|table| table.at));
        follow::catch_up(sides, ledger).await?;
    }
    if !ledger.pending.is_empty() {
        load::again(sides, ledger).await?;
        follow::catch_up(sides, ledger).await?;
    }
    programs::create_missing(sides, ledger).await?;
    follow::catch_up(sides, ledger).await.map(drop)
}
