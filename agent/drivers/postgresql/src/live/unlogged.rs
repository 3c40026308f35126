//! Finds the unlogged tables, which are not replicated, and those among them that have rows on the primary.
//!
//! A standby looks too, because the primary's pilot is the last to be upgraded, and may not report them.

use crate::Postgresql;
use crate::access::Access;
use crate::backup::primary::upstream;
use crate::sql::{Connection, SqlError, literal, name_column};
use protocol::unreplicated::TableScan;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const CHECK: &str = "unlogged tables";
const EVERY: Duration = Duration::from_secs(15);
/// The pause after a scan is also this many times as long as it took. Other scans become far rarer on a busy server, but until
/// this one has found a table, a node drain can empty it.
const SCAN_SHARE: u32 = 200;
const LONGEST_PAUSE: Duration = Duration::from_secs(600);
/// Between two looks at the files of the tables that are known. That needs no catalog, so it does not slow down with the scans.
const RECHECK_EVERY: Duration = Duration::from_secs(3);
/// The pause after such a look is also this many times as long as it took, with the scan that it has caused.
const RECHECK_SHARE: u32 = 10;
const CHECK_ROLE_EVERY: Duration = Duration::from_millis(500);
const RETRY_AFTER: Duration = Duration::from_secs(2);
const LISTED_WITHIN: Duration = Duration::from_secs(60);
/// A database with more unlogged tables stands for them.
const MOST_TABLES: usize = 5000;
/// The whole report must fit into 1 kB.
const MOST_NAMES: usize = 3;
const LONGEST_NAME: usize = 50;

const TABLES: &str = concat!(
    "SELECT ",
    name_column!("format('%I.%I.%I', current_database(), nspname, relname)"),
    ", pg_relation_filepath(c.oid) \
    FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relpersistence = 'u' AND relkind = 'r' ORDER BY 1"
);

struct Table {
    name: String,
    /// Its first file. `None` if the name stands for all tables of a database.
    file: Option<String>,
}

/// Never returns.
pub(super) async fn watch(driver: &Postgresql) {
    let mut due = Instant::now();
    let mut recheck_due = Instant::now();
    let mut known: Vec<Table> = Vec::new();
    let mut scanned_primary = None;
    loop {
        let primary = driver.live.read(|voter| {
            let answers = voter.observation()?.answers;
            answers.then(|| (voter.primary(), voter.opened_term()))
        });
        // A result describes one primary's rows.
        if primary != scanned_primary {
            scanned_primary = primary;
            due = Instant::now();
            let mut shared = driver.live.shared();
            shared.table_checks.clear();
            shared.unlogged = None;
        }
        let began = Instant::now();
        // The scan before a switchover may have reported a table that is not known here.
        let has_tables = !known.is_empty() || driver.live.shared().unlogged.iter().any(|names| !names.is_empty());
        let rechecks = primary.is_some() && has_tables && began >= recheck_due && began < due;
        if rechecks && has_changed(driver, &known).await {
            due = began;
        }
        if primary.is_some() && began >= due {
            let pause = match scan_tables(driver).await {
                Ok((tables, _)) => {
                    known = tables;
                    (began.elapsed() * SCAN_SHARE).clamp(EVERY, LONGEST_PAUSE)
                }
                Err(error) => {
                    tracing::debug!(%error, "cannot look for unlogged tables");
                    RETRY_AFTER
                }
            };
            due = Instant::now() + pause;
        }
        if rechecks {
            recheck_due = Instant::now() + RECHECK_EVERY.max(began.elapsed() * RECHECK_SHARE);
        }
        sleep(CHECK_ROLE_EVERY).await;
    }
}

/// Whether one of these tables has got or lost its rows. `SET LOGGED` and `DROP` count too, because they empty its file.
async fn has_changed(driver: &Postgresql, known: &[Table]) -> bool {
    let look = async { on_primary(driver, driver.access.local().await?, known).await };
    match look.await {
        Ok(with_rows) => driver.live.shared().unlogged.as_ref() != Some(&with_rows),
        Err(error) => {
            tracing::debug!(%error, "cannot look at the files of the unlogged tables");
            false
        }
    }
}

/// The last result, for the member's report.
pub(super) fn reported(found: Option<&Vec<String>>) -> TableScan {
    found.cloned().map_or(TableScan::Pending, TableScan::Found)
}

/// Updates the report, and returns the names of the tables with rows.
pub(super) async fn scan(driver: &Postgresql) -> Result<Vec<String>, SqlError> {
    let (_, with_rows) = scan_tables(driver).await?;
    Ok(with_rows)
}

/// The same, and before those names all unlogged tables.
async fn scan_tables(driver: &Postgresql) -> Result<(Vec<Table>, Vec<String>), SqlError> {
    let mut local = driver.access.local().await?;
    local.set_deadline(LISTED_WITHIN);
    let tables = find(driver, &local).await?;
    let names: Vec<String> = tables.iter().map(|table| table.name.clone()).collect();
    let with_rows = on_primary(driver, local, &tables).await?;
    let is_primary = driver.live.opened_term().is_some();
    let mut shared = driver.live.shared();
    if is_primary {
        shared.table_checks.insert(CHECK.to_owned(), warning(&names));
    }
    if shared.unlogged.as_ref() != Some(&with_rows) {
        shared.unlogged = Some(with_rows.clone());
        driver.live.changed.notify_one();
    }
    Ok((tables, with_rows))
}

/// The names of those tables that have rows on the primary.
async fn on_primary(driver: &Postgresql, local: Connection, tables: &[Table]) -> Result<Vec<String>, SqlError> {
    if tables.is_empty() {
        return Ok(Vec::new());
    }
    let primary = match upstream(&local).await? {
        Some(address) => driver.access.member(address).await?,
        None => local,
    };
    having_rows(&primary, tables).await
}

async fn find(driver: &Postgresql, local: &Connection) -> Result<Vec<Table>, SqlError> {
    let mut found = Vec::new();
    for row in driver.live.init_forks.databases(local).await? {
        match tables(&driver.access, row.text(0)).await {
            Ok(tables) if tables.len() <= MOST_TABLES => found.extend(tables),
            // The database may allow no connections.
            Ok(_) | Err(SqlError::Failed { .. }) => {
                found.push(Table { name: format!("{}.*", row.text(1)), file: None })
            }
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}

async fn tables(access: &Access, database: &str) -> Result<Vec<Table>, SqlError> {
    let query = format!("{TABLES} LIMIT {}", MOST_TABLES + 1);
    let rows = access.supervisor_in(database).await?.rows(&query).await?;
    Ok(rows.iter().map(|row| Table { name: row.name(0).to_string(), file: Some(row.text(1).to_owned()) }).collect())
}

/// The size of a file needs no lock. A table whose rows were deleted counts until vacuum has truncated it.
async fn having_rows(primary: &Connection, tables: &[Table]) -> Result<Vec<String>, SqlError> {
    let files: Vec<String> =
        tables.iter().map(|table| table.file.as_deref().map_or("NULL".to_owned(), literal)).collect();
    let query = format!(
        "SELECT file IS NULL OR coalesce((pg_stat_file(file, true)).size, 0) > 0 \
         FROM unnest(ARRAY[{}]::text[]) WITH ORDINALITY AS files (file, place) ORDER BY place",
        files.join(", ")
    );
    let rows = primary.rows(&query).await?;
    let filled = tables.iter().zip(&rows).filter(|(_, row)| row.flag(0));
    Ok(filled.map(|(table, _)| table.name.clone()).collect())
}

fn warning(names: &[String]) -> Option<String> {
    if names.is_empty() {
        return None;
    }
    let shown: Vec<String> = names.iter().take(MOST_NAMES).map(|name| shortened(name)).collect();
    let others = if names.len() > MOST_NAMES { " and others" } else { "" };
    Some(format!(
        "a failover or switchover empties {}{others}: run ALTER TABLE ... SET LOGGED, unless you can rebuild the rows",
        shown.join(", ")
    ))
}

fn shortened(name: &str) -> String {
    name.chars().filter(|c| !c.is_control()).take(LONGEST_NAME).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_names_the_first_tables_on_one_line() {
        assert_eq!(warning(&[]), None);
        let names =
            ["shop.public.cart", "shop.public.\"a\nb\"", "shop.web.session", "shop.web.token"].map(String::from);
        let warning = warning(&names).unwrap();
        assert!(
            warning.contains("shop.public.cart, shop.public.\"ab\", shop.web.session and others: run"),
            "{warning}"
        );
    }
}
