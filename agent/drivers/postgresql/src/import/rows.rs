//! Copies the rows of tables. Each is read in its own transaction, so the source's other tables stay unlocked.

use super::catalog::{self, Table};
use super::sides::{self, CONSIDERATE, Database, LOADING, OUTPUT};
use super::tools::{self, PSQL_OPTIONS, Snapshot, Tools};
use super::{compare, is_passing};
use crate::sql::{Connection, SqlError, literal};
use driver_core::import::{Failure, Outcome};
use std::cell::RefCell;
use std::cmp::Reverse;
use std::convert::Infallible;
use std::time::Duration;
use tokio::process::Command;

/// A larger table goes through a pipe between two `psql`, which is faster but must log in first.
const SMALL: u64 = 4 << 20;

/// The statement that reads the rows that `filter` selects.
fn copy_out(table: &Table, filter: &str) -> String {
    let Table { name, written_columns, .. } = table;
    let encoding = literal(&table.encoding);
    format!("COPY (SELECT {written_columns} FROM ONLY {name} {filter}) TO STDOUT (ENCODING {encoding})")
}

/// The statement that writes them. Each of the further `options` follows a comma.
fn copy_in(table: &Table, options: &str) -> String {
    let Table { name, written_columns, .. } = table;
    // An empty list of columns is a syntax error.
    let columns = if written_columns.is_empty() { String::new() } else { format!("({written_columns})") };
    let encoding = literal(&table.encoding);
    format!("COPY {name} {columns} FROM STDIN (ENCODING {encoding}{options})")
}

/// The statements that begin the transaction in which one table is read.
fn begin_reading(snapshot: Option<&str>) -> String {
    let mut begin = "BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL synchronize_seqscans = off".to_owned();
    // Each table has its own transaction, so only a shared snapshot makes the copies consistent.
    if let Some(snapshot) = snapshot {
        begin.push_str(&format!("; SET TRANSACTION SNAPSHOT {}", literal(snapshot)));
    }
    begin
}

/// What the `psql` on the source runs to print a table's rows.
fn reader_script(table: &Table, begin: &str) -> Vec<String> {
    vec![
        // Only the rows may reach the pipe, so the results of the settings are discarded.
        r"\o /dev/null".to_owned(),
        OUTPUT.to_owned(),
        CONSIDERATE.to_owned(),
        r"\o".to_owned(),
        begin.to_owned(),
        copy_out(table, ""),
        "COMMIT".to_owned(),
    ]
}

/// What the `psql` on the copy runs to store them.
fn writer_script(table: &Table) -> Vec<String> {
    vec![
        OUTPUT.to_owned(),
        LOADING.to_owned(),
        // FREEZE needs a table that the same transaction has truncated.
        format!("BEGIN; TRUNCATE ONLY {}", table.name),
        copy_in(table, ", FREEZE"),
        "COMMIT".to_owned(),
    ]
}

/// Makes `psql` run these commands in one session. Each needs its own `-c`, which takes either SQL or one backslash command.
fn with_script(mut psql: Command, script: &[String]) -> Command {
    psql.args(PSQL_OPTIONS);
    for command in script {
        psql.arg("-c").arg(command);
    }
    psql
}

pub(super) async fn transfer(
    source: &Connection,
    target: &Connection,
    table: &Table,
    filter: &str,
) -> Result<(), SqlError> {
    let read = copy_out(table, filter);
    let write = copy_in(table, "");
    source.copy_to(&read, target, &write).await
}

async fn replace(source: &Connection, target: &Connection, table: &Table, filter: &str) -> Outcome {
    target.execute(&format!("DELETE FROM ONLY {} {filter}", table.name)).await?;
    match transfer(source, target, table, filter).await {
        // Such as an old row that violates a NOT VALID check, which the first copy has created after the rows.
        Err(error) if !is_passing(&error) => Err(Failure::Refused(format!(
            "cannot copy {} again ({error}): correct its rows on the source, or give it a primary key",
            table.name
        ))),
        result => Ok(result?),
    }
}

/// Copies those of the tables again that do not replicate and have changed.
pub(super) async fn update_unreplicated(source: &Connection, target: &Connection, tables: &[Table]) -> Outcome {
    let unreplicated: Vec<&Table> = tables.iter().filter(|table| !table.replicates).collect();
    for unequal in compare::unequal(source, target, &unreplicated).await? {
        replace(source, target, unequal.table, "").await?;
    }
    update_extensions(source, target).await
}

/// Copies the rows that users have added to the tables of extensions.
pub(super) async fn update_extensions(source: &Connection, target: &Connection) -> Outcome {
    for row in source.rows("SELECT unnest(extconfig), unnest(extcondition) FROM pg_extension").await? {
        let has_oid = format!("oid = {}", literal(row.text(0)));
        let filter = row.text(1);
        for table in catalog::tables_where(source, &has_oid).await? {
            replace(source, target, &table, filter).await?;
        }
    }
    Ok(())
}

/// What [`load`] has achieved.
#[derive(Default)]
pub(super) struct Loaded<'a> {
    pub(super) tables: Vec<&'a Table>,
    /// Why the first of the others is missing.
    pub(super) interruption: Option<String>,
}

struct Load<'a, 't> {
    database: &'a Database<'a>,
    tools: Tools<'a>,
    begin: String,
    queue: RefCell<std::vec::IntoIter<&'t Table>>,
    loaded: RefCell<Loaded<'t>>,
}

/// Fills these empty tables, two at a time. One that is altered or has to give way meanwhile is left out.
pub(super) async fn load<'t>(
    database: &Database<'_>,
    mut tables: Vec<&'t Table>,
    snapshot: Option<&Snapshot>,
) -> Outcome<Loaded<'t>> {
    // The largest go first, so that both lanes end at about the same time.
    tables.sort_by_key(|table| Reverse(table.bytes));
    let begin = begin_reading(snapshot.map(|snapshot| snapshot.name.as_str()));
    let tools = Tools::new(database).await?;
    let queue = RefCell::new(tables.into_iter());
    let load = Load { database, tools, begin, queue, loaded: RefCell::default() };
    tokio::select! {
        result = futures_util::future::try_join(load.lane(), load.lane()) => result?,
        Err(failure) = report_progress(database) => return Err(failure),
    };
    Ok(load.loaded.take())
}

impl<'t> Load<'_, 't> {
    fn next(&self) -> Option<&'t Table> {
        self.queue.borrow_mut().next()
    }

    fn interrupt(&self, table: &Table, why: &str) {
        let why = self.database.about(&format!("{} must be copied again: {why}", table.name));
        self.loaded.borrow_mut().interruption.get_or_insert(why);
    }

    async fn lane(&self) -> Outcome {
        let database = self.database;
        let mut source = database.source().await?;
        let target = sides::loader(database.launch, database.target_name).await?;
        while let Some(table) = self.next() {
            if source.execute(&self.begin).await.is_err() {
                self.interrupt(table, "its snapshot has ended");
                break;
            }
            match self.copy(&source, &target, table).await {
                Ok(()) => {
                    target.execute(&format!("ANALYZE {}", table.name)).await?;
                    self.loaded.borrow_mut().tables.push(table);
                }
                Err(failure) => {
                    // The failure may have left the session in a transaction, or in the middle of a COPY.
                    source = database.source().await?;
                    self.leave_out(&source, table, failure).await?;
                }
            }
        }
        Ok(())
    }

    /// Leaves a table for a later attempt. Fails if that would be refused again, because the table has not changed.
    async fn leave_out(&self, source: &Connection, table: &Table, failure: Failure) -> Outcome {
        match failure {
            Failure::Refused(why) if table.is_unchanged(source).await? => {
                let finding = format!("cannot copy {} ({why}): correct it on the source", table.name);
                Err(Failure::Refused(self.database.about(&finding)))
            }
            Failure::Refused(why) | Failure::Transient(why) | Failure::Diverged(why) => {
                self.interrupt(table, &why);
                Ok(())
            }
        }
    }

    /// Ends the source's transaction.
    async fn copy(&self, source: &Connection, target: &Connection, table: &Table) -> Outcome {
        if table.bytes <= SMALL {
            transfer(source, target, table, "").await?;
            source.execute("COMMIT").await?;
            return Ok(());
        }
        // The reader begins a transaction of its own.
        source.execute("COMMIT").await?;
        let reader = with_script(self.tools.on_source("psql")?, &reader_script(table, &self.begin));
        let writer = with_script(self.tools.here("psql", self.database.target_name), &writer_script(table));
        tools::pipe(reader, writer).await
    }
}

async fn report_progress(database: &Database<'_>) -> Outcome<Infallible> {
    let target = database.target().await?;
    let names: Vec<String> = database.call.import.source.target_names().map(literal).collect();
    let query = format!("SELECT sum(pg_database_size(oid)) FROM pg_database WHERE datname IN ({})", names.join(", "));
    loop {
        tokio::time::sleep(Duration::from_secs(2)).await;
        let bytes = target.row(&query).await?.number(0).unwrap_or_default();
        database.call.progress(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(name: &str, columns: &[&str]) -> Table {
        let columns: Vec<String> = columns.iter().map(|column| (*column).to_owned()).collect();
        Table {
            name: name.to_owned(),
            written_columns: catalog::column_list(&columns),
            encoding: "UTF8".to_owned(),
            ..Table::default()
        }
    }

    fn arguments(script: &[String]) -> Vec<String> {
        let psql = with_script(Command::new("psql"), script);
        psql.as_std().get_args().map(|argument| argument.to_string_lossy().into_owned()).collect()
    }

    #[test]
    fn awkward_names_stay_quoted_in_both_directions() {
        let table = table(r#""My Shop"."a""b; --""#, &["select", r#"x", "y"#, r"it's\é"]);
        assert_eq!(
            copy_out(&table, "WHERE id > 5"),
            r#"COPY (SELECT "select", "x"", ""y", "it's\é" FROM ONLY "My Shop"."a""b; --" WHERE id > 5) TO STDOUT (ENCODING 'UTF8')"#
        );
        assert_eq!(
            copy_in(&table, ""),
            r#"COPY "My Shop"."a""b; --" ("select", "x"", ""y", "it's\é") FROM STDIN (ENCODING 'UTF8')"#
        );
    }

    #[test]
    fn table_without_written_columns_gets_no_column_list() {
        let table = table(r#""s"."t""#, &[]);
        assert_eq!(copy_out(&table, ""), r#"COPY (SELECT  FROM ONLY "s"."t" ) TO STDOUT (ENCODING 'UTF8')"#);
        assert_eq!(copy_in(&table, ""), r#"COPY "s"."t"  FROM STDIN (ENCODING 'UTF8')"#);
    }

    #[test]
    fn transaction_takes_the_snapshot_only_if_there_is_one() {
        let begin = "BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL synchronize_seqscans = off";
        assert_eq!(begin_reading(None), begin);
        assert_eq!(begin_reading(Some("03-1'B")), format!("{begin}; SET TRANSACTION SNAPSHOT '03-1''B'"));
    }

    #[test]
    fn reader_of_a_large_table_prints_only_its_rows() {
        let read = r#"COPY (SELECT "id" FROM ONLY "s"."t" ) TO STDOUT (ENCODING 'UTF8')"#;
        assert_eq!(
            reader_script(&table(r#""s"."t""#, &["id"]), "BEGIN"),
            [r"\o /dev/null", OUTPUT, CONSIDERATE, r"\o", "BEGIN", read, "COMMIT"]
        );
    }

    #[test]
    fn writer_of_a_large_table_truncates_and_freezes_in_one_transaction() {
        let write = r#"COPY "s"."t" ("id") FROM STDIN (ENCODING 'UTF8', FREEZE)"#;
        assert_eq!(
            writer_script(&table(r#""s"."t""#, &["id"])),
            [OUTPUT, LOADING, r#"BEGIN; TRUNCATE ONLY "s"."t""#, write, "COMMIT"]
        );
    }

    #[test]
    fn each_command_of_a_script_is_one_argument() {
        let script = [r"\o".to_owned(), "TABLE \"a\n-c b\"".to_owned()];
        assert_eq!(arguments(&script), ["-XAtq", "--set=ON_ERROR_STOP=1", "-c", r"\o", "-c", "TABLE \"a\n-c b\""]);
    }
}
