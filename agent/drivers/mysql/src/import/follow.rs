//! Keeps the copy following the source, and sets aside what the applier cannot take.

use super::channel::{self, Stopped};
use super::ledger::Ledger;
use super::log::{Transaction, Transactions};
use super::schema::{self, is_true};
use super::sides::Sides;
use super::snapshot::Position;
use super::{check, copy, group};
use crate::backup::catalog::{Constraint, Kind, Name};
use crate::container::restore::PASSING;
use crate::live::channels::IMPORT;
use crate::sql::literal;
use driver_core::backup::notes::listed;
use driver_core::import::{Failure, Outcome, Step};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The group has refused a commit, because it is too large or there is no majority.
const NOT_TAKEN: u16 = 3100;
/// A row is missing, or exists already.
const ROWS_DIFFER: [u16; 2] = [1032, 1062];

pub(super) async fn require_possible(sides: &mut Sides<'_>) -> Outcome {
    if let Some(need) = check::log_needs(&mut sides.source).await?.first() {
        return Err(Failure::Diverged(format!("the binary log may lack changes: replication needs {need}")));
    }
    if let Some(blocker) = check::shared_databases(sides.call, &mut sides.source, &mut sides.target).await?.pop() {
        return Err(Failure::Diverged(blocker));
    }
    copy::require_held(sides.call, &mut sides.target).await
}

/// Waits for all that the source has committed, and returns how long that took. Only a comparison may lack something then.
pub(super) async fn catch_up(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome<Duration> {
    let call = sides.call;
    if let Some(why) = ledger.setback.take() {
        ledger.save(&mut sides.target).await?;
        return Err(call.outdated(why));
    }
    if ledger.is_unproven && call.import.step != Step::Compare {
        return Err(call.outdated("a part of the copy has yet to be compared again".to_owned()));
    }
    let wanted = Position::current(&mut sides.source).await?;
    let mut is_retry = false;
    loop {
        if is_retry || !channel::is_running(&mut sides.target).await? {
            channel::remove(&mut sides.target).await?;
            drop_pending(sides, ledger).await?;
            channel::start(sides.launch, call, &mut sides.target, ledger).await?;
        }
        let started = Instant::now();
        let Err(stopped) = channel::await_applied(&mut sides.target, &wanted).await? else {
            ledger.applied = wanted;
            return Ok(started.elapsed());
        };
        if stopped.code != NOT_TAKEN && PASSING.contains(&stopped.code) {
            return Err(stopped.into());
        }
        if stopped.applied.has_reached(&ledger.applied) {
            ledger.applied = stopped.applied.clone();
        }
        if call.import.approval.is_some() {
            return Err(call.outdated(format!("a change of the source has failed with MySQL error {}", stopped.code)));
        }
        if is_retry {
            return Err(call.outdated(get_past(sides, ledger, stopped).await?));
        }
        is_retry = true;
    }
}

/// The log has no rows for a cascade, so a table cannot follow without its parents.
pub(super) fn with_children(mut tables: BTreeSet<Name>, keys: &[Constraint]) -> BTreeSet<Name> {
    loop {
        let count = tables.len();
        for key in keys {
            if key.parent.as_ref().is_some_and(|parent| tables.contains(parent)) {
                tables.insert(key.table.clone());
            }
        }
        if tables.len() == count {
            return tables;
        }
    }
}

/// The outdated rows of a pending table would restrict the changes of its parents.
async fn drop_pending(sides: &mut Sides<'_>, ledger: &mut Ledger) -> Outcome {
    if ledger.pending.is_empty() {
        return Ok(());
    }
    let target = &mut sides.target;
    let catalog = schema::catalog(sides.call, target).await?;
    ledger.set_aside(with_children(ledger.pending.clone(), &catalog.constraints));
    ledger.save(target).await?;
    copy::lift_hold(sides.call, target).await?;
    for table in catalog.of_kind(Kind::Table).filter(|table| ledger.pending.contains(&table.at)) {
        target.execute(&format!("DROP TABLE {}", table.at.quoted())).await?;
    }
    copy::require_held(sides.call, target).await
}

/// Lets the next channel pass the transaction that has failed, and says what that costs.
async fn get_past(sides: &mut Sides<'_>, ledger: &mut Ledger, stopped: Stopped) -> Outcome<String> {
    channel::stop_applier(&mut sides.target).await?;
    let code = stopped.code;
    let failed = first_missing(sides, &ledger.applied).await?.ok_or(stopped)?;
    let gtid = &failed.gtid;
    let tables = culprits(sides, &failed.tables - &ledger.pending).await?;
    let target = &mut sides.target;
    channel::remove(target).await?;
    if let Some(statement) = failed.definition() {
        // The comparisons of the definitions and of these tables find what the statement has changed.
        let statement = statement.to_lowercase();
        for table in schema::catalog(sides.call, target).await?.of_kind(Kind::Table) {
            if statement.contains(&table.at.name.to_lowercase()) {
                ledger.equal.remove(&table.at.quoted());
            }
        }
        ledger.set_aside(tables);
        ledger.save(target).await?;
        for skip in [&format!("SET gtid_next = {}", literal(gtid)), "BEGIN", "COMMIT", "SET gtid_next = AUTOMATIC"] {
            target.execute(skip).await?;
        }
        return Ok(format!(
            "the source's DDL {gtid} has failed with MySQL error {code}, so its objects are copied again"
        ));
    }
    if tables.is_empty() {
        return Err(Failure::Diverged(format!(
            "the source's transaction {gtid} has failed with MySQL error {code}, and its tables are not known: pause XA \
             transactions and statement-based logging until the import is ready"
        )));
    }
    let cause = if ROWS_DIFFER.contains(&code) {
        ledger.equal.clear();
        ": make sure that nothing writes to the copy, or past the source's log"
    } else if code == NOT_TAKEN {
        ": for such transactions, raise `group_replication_transaction_size_limit`"
    } else {
        ""
    };
    let why =
        format!("{} must be copied again, because a change has failed with MySQL error {code}{cause}", listed(&tables));
    ledger.set_aside(tables);
    ledger.save(target).await?;
    Ok(why)
}

/// A member commits in the order of the source's log.
async fn first_missing(sides: &mut Sides<'_>, from: &Position) -> Outcome<Option<Transaction>> {
    let until = Position::current(&mut sides.source).await?;
    let mut transactions = Transactions::between(from.clone(), until, &sides.call.import.source.databases);
    while let Some(transaction) = transactions.next(&mut sides.source).await? {
        let is_applied = format!("GTID_SUBSET({}, @@GLOBAL.gtid_executed)", literal(&transaction.gtid));
        if !is_true(&mut sides.target, &is_applied).await? {
            return Ok(Some(transaction));
        }
    }
    Ok(None)
}

/// Those of a failed transaction's tables that explain the failure, or else all.
async fn culprits(sides: &mut Sides<'_>, tables: BTreeSet<Name>) -> Outcome<BTreeSet<Name>> {
    let errors = format!(
        "SELECT GROUP_CONCAT(LAST_ERROR_MESSAGE) FROM performance_schema.replication_applier_status_by_worker \
         WHERE CHANNEL_NAME = '{IMPORT}'"
    );
    let errors = sides.target.value(&errors).await?.unwrap_or_default();
    let catalog = schema::catalog(sides.call, &mut sides.target).await?;
    let mut culprits = tables.clone();
    culprits.retain(|at| {
        let is_usable = catalog.of_kind(Kind::Table).any(|table| table.at == *at && group::takes(table));
        !is_usable || errors.contains(&format!(" on table {at};"))
    });
    Ok(if culprits.is_empty() { tables } else { culprits })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_takes_its_descendants_along_but_not_its_parent() {
        let at = |name| Name::new("shop", name);
        let key = |(child, parent)| Constraint { table: at(child), name: String::new(), parent: Some(at(parent)) };
        let keys = [("d", "c"), ("c", "b"), ("b", "a"), ("c", "d")].map(key);
        assert_eq!(with_children([at("b")].into(), &keys), ["b", "c", "d"].map(at).into());
    }
}
