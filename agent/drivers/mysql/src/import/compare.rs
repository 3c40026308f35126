//! Proves that both sides have the same rows.

use super::definitions::{self, Digests, fingerprint};
use super::ledger::Ledger;
use super::sides::{self, Sides};
use super::watch::{UNLOCK, UNLOCKED, Watch, is_from_ddl};
use super::{channel, schema, snapshot};
use crate::backup::catalog::{Kind, Name};
use crate::container::restore::rows::{Measure, Rows};
use crate::sql::{Connection, SqlError};
use driver_core::backup::notes::listed;
use driver_core::import::{Failure, Outcome, rows_differ};
use std::collections::BTreeMap;

/// If this many copies of one table differ in a row, the whole copy is discarded.
const MOST_MISMATCHES: u32 = 3;

/// InnoDB's IDs of the source's tables, which change when one is emptied, rebuilt, or swapped with another.
struct Ids(BTreeMap<String, String>);

impl Ids {
    async fn read(source: &mut Connection) -> Outcome<Self> {
        let mut ids = BTreeMap::<String, String>::new();
        for row in source.rows("SELECT NAME, TABLE_ID FROM information_schema.INNODB_TABLES ORDER BY 2").await? {
            let table = row.text(0).split('#').next().unwrap_or_default();
            ids.entry(table.to_owned()).or_default().extend([row.text(1), " "]);
        }
        Ok(Self(ids))
    }

    /// Some letters outside of ASCII have other codes in a file's name. Such a table is compared each time.
    fn of(&self, table: &Name) -> Option<String> {
        let encode = |character: char| match character {
            '0'..='9' | 'A'..='Z' | 'a'..='z' | '_' => character.to_string(),
            other => format!("@{:04x}", u32::from(other)),
        };
        let path = [&table.database, &table.name].map(|name| name.chars().map(encode).collect::<String>());
        self.0.get(&path.join("/")).map(|ids| fingerprint(ids))
    }
}

/// Compares all definitions and rows, while nothing writes.
pub(super) async fn fenced(sides: &mut Sides<'_>, ledger: &Ledger) -> Outcome {
    let call = sides.call;
    let theirs = Digests::read(call, &mut sides.source).await?;
    let mut wrong = definitions::drift(sides, ledger, &theirs).await?.wrong;
    // The opening replaces them.
    wrong.retain(|item| item.kind != Kind::Event);
    if !wrong.is_empty() {
        return Err(Failure::Refused(format!(
            "the definition of the {} differs: run no DDL in the cut-over",
            listed(&wrong)
        )));
    }
    let sizes = schema::sizes(call, &mut sides.source).await?;
    let mut done = 0;
    for (_, table) in theirs.0.keys().filter(|(kind, _)| *kind == Kind::Table) {
        let rows = Rows::of(&mut sides.source, table).await?;
        let (expected, found) = tokio::try_join!(rows.measure(&mut sides.source), rows.measure(&mut sides.target))?;
        require_equal(table, &expected, &found)?;
        done += sizes.get(table).unwrap_or(&0);
        call.progress(done);
    }
    Ok(())
}

fn require_equal(table: &Name, expected: &Measure, found: &Measure) -> Outcome {
    if expected.has_unread_row() || found.has_unread_row() {
        return Err(Failure::Refused(format!(
            "the table {table} has a row that is too large to compare: raise `max_allowed_packet` on both sides"
        )));
    }
    if expected != found {
        return Err(rows_differ(table, expected.count.unwrap_or(0), found.count.unwrap_or(0)));
    }
    Ok(())
}

/// Compares the tables that are not proven yet, in snapshots of the same moment. A failure keeps what it has proven.
pub(super) async fn serving(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let result = unproven(sides, ledger).await;
    ledger.is_unproven = result.is_err();
    if !ledger.pending.is_empty() {
        channel::remove(&mut sides.target).await?;
    }
    ledger.save(&mut sides.target).await?;
    result
}

async fn unproven(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    let call = sides.call;
    let theirs = &mut sides::source(call).await?;
    let ours = &mut sides::target(sides.launch).await?;
    // A proof records an ID from before the snapshot, and counts only if one from after a later snapshot is the same.
    let ids_before = Ids::read(&mut sides.source).await?;
    ledger.note_columns(definitions::columns(call, &mut sides.source).await?);
    ledger.applied = channel::align(call, &mut sides.target, theirs).await?;
    ours.execute(snapshot::BEGIN).await?;
    let catalog = schema::catalog(call, &mut sides.target).await?;
    channel::start_applier(&mut sides.target).await?;
    let ids_after = Ids::read(&mut sides.source).await?;
    let sizes = schema::sizes(call, &mut sides.source).await?;
    let mut watch = Watch::over(call, theirs).await?;
    theirs.execute(UNLOCKED).await?;
    ours.execute(UNLOCKED).await?;
    let mut changed = Vec::new();
    let mut done = 0;
    for table in catalog.of_kind(Kind::Table).map(|table| &table.at) {
        call.progress(done);
        done += sizes.get(table).unwrap_or(&0);
        let key = table.quoted();
        if ids_after.of(table).is_some_and(|id| ledger.equal.get(&key) == Some(&id)) {
            continue;
        }
        ledger.equal.remove(&key);
        let measured = watch.giving_way(call, table, Box::pin(measure_both(table, theirs, ours))).await;
        if measured.is_err() {
            // Its query would hold up the applier's DDL. It may have ended by itself.
            let _ = sides.target.execute(&format!("KILL {}", ours.id())).await;
        }
        let verdict = match measured? {
            Ok((expected, found)) => require_equal(table, &expected, &found),
            Err(error) if is_from_ddl(&error) => {
                changed.push(table);
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        let Err(Failure::Diverged(why)) = verdict else {
            verdict?;
            ledger.mismatches.remove(&key);
            ledger.equal.extend(ids_before.of(table).map(|id| (key, id)));
            continue;
        };
        changed.push(table);
        // A dropped partition is missing from earlier snapshots too.
        if Ids::read(&mut sides.source).await?.of(table) == ids_before.of(table) {
            note_mismatch(ledger, table, why)?;
        }
    }
    if changed.is_empty() {
        return Ok(());
    }
    Err(Failure::Transient(format!("{} changed or differed, and must be compared again", listed(changed))))
}

fn note_mismatch(ledger: &mut Ledger, table: &Name, why: String) -> Outcome {
    let count = ledger.mismatches.entry(table.quoted()).or_default();
    *count += 1;
    if *count >= MOST_MISMATCHES {
        return Err(Failure::Diverged(why));
    }
    ledger.set_aside([table.clone()]);
    ledger.setback = Some(why);
    Ok(())
}

async fn measure_both(
    table: &Name,
    theirs: &mut Connection,
    ours: &mut Connection,
) -> Result<(Measure, Measure), SqlError> {
    let rows = Rows::of(theirs, table).await?;
    let (expected, found) = tokio::join!(measure(&rows, theirs), measure(&rows, ours));
    Ok((expected?, found?))
}

async fn measure(rows: &Rows, session: &mut Connection) -> Result<Measure, SqlError> {
    let measure = rows.measure(session).await;
    session.execute(UNLOCK).await?;
    measure
}
