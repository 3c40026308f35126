//! Copies a table's rows between servers, and proves that both have the same.
//!
//! The source writes each row as a literal in ASCII, so no character set and no rounding comes between the two.

use super::refused;
use crate::backup::catalog::Name;
use crate::backup::server::require_row;
use crate::container::TaskError;
use crate::sql::{Connection, SqlError, identifier, literal};
use mysql_async::Value;
use mysql_async::prelude::Queryable;

/// Makes a session read and write exactly what is stored, whatever the server's defaults are.
pub(super) const SESSION: &str = "SET NAMES utf8mb4, SESSION time_zone = '+00:00', foreign_key_checks = 0, \
    sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION', \
    sql_generate_invisible_primary_key = OFF, show_gipk_in_create_table_and_information_schema = ON, \
    explicit_defaults_for_timestamp = ON, sql_quote_show_create = ON, sql_safe_updates = OFF, \
    sql_select_limit = 18446744073709551615, max_execution_time = 0, net_write_timeout = 86400, wait_timeout = 86400, \
    lock_wait_timeout = 10";
/// The size of one `INSERT`, which is one transaction of the group.
const BATCH: usize = 1 << 20;

/// The queries for one table, which has the same name on both servers.
pub(super) struct Rows {
    table: String,
    columns: String,
    /// The expression for a row's literal.
    literal: String,
    /// The expression for what is compared.
    compared: String,
}

/// The expression that writes a column's value as a literal.
fn value_literal(column: &str, data_type: &str) -> String {
    let value = match data_type {
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" => column.to_owned(),
        "bit" | "enum" | "set" | "year" => format!("CAST({column} AS UNSIGNED)"),
        // As text, a FLOAT is rounded to six digits.
        "float" | "double" => format!("CAST({column} AS DOUBLE)"),
        "date" | "time" | "datetime" | "timestamp" => format!("CONCAT('''', {column}, '''')"),
        "json" => format!("CONCAT('_utf8mb4 x''', HEX({column}), '''')"),
        _ => format!("CONCAT('_binary x''', HEX({column}), '''')"),
    };
    format!("IF({column} IS NULL, 'NULL', {value})")
}

impl Rows {
    pub(super) async fn of(saved: &mut Connection, table: &Name) -> Result<Self, SqlError> {
        let query = format!(
            "SELECT COLUMN_NAME, DATA_TYPE FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {} \
             AND GENERATION_EXPRESSION = '' ORDER BY ORDINAL_POSITION",
            literal(&table.database),
            literal(&table.name)
        );
        let mut columns = Vec::new();
        let mut values = Vec::new();
        let mut labels = String::new();
        for row in saved.rows(&query).await? {
            let column = identifier(row.text(0));
            values.push(value_literal(&column, row.text(1)));
            // `SHOW CREATE TABLE` can garble a label, which the value's number would not show.
            if ["enum", "set"].contains(&row.text(1)) {
                labels.push_str(&format!(", IFNULL(HEX(CONCAT({column})), '')"));
            }
            columns.push(column);
        }
        let row = format!("CONCAT('(', {}, ')')", values.join(", ',', "));
        let compared = format!("CONCAT({row}{labels})");
        Ok(Self { table: table.quoted(), columns: columns.join(", "), literal: row, compared })
    }

    /// The number of rows, a digest of them in any order, and the length of the longest literal.
    async fn measure(&self, client: &mut Connection) -> Result<[Option<u64>; 3], SqlError> {
        let Self { table, compared, .. } = self;
        // A literal that exceeds `max_allowed_packet` is NULL.
        let query = format!(
            "SELECT COUNT(*), BIT_XOR(CAST(CONV(LEFT(SHA2({compared}, 256), 16), 16, 10) AS UNSIGNED)), \
             IFNULL(MAX(IFNULL(LENGTH({compared}), 1 << 31)), 0) FROM {table}"
        );
        let row = require_row(client, &query).await?;
        Ok([row.number(0), row.number(1), row.number(2)])
    }

    /// Copies all rows into the empty table, and calls `progress` with the rows so far and in all. `shown` is the user's name
    /// for the table.
    pub(super) async fn copy(
        &self,
        saved: &mut Connection,
        live: &mut Connection,
        shown: &Name,
        mut progress: impl FnMut(u64, u64) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        let start = format!("INSERT INTO {} ({}) VALUES ", self.table, self.columns);
        let packet = require_row(live, "SELECT @@max_allowed_packet").await?.number(0).unwrap_or(0);
        let room = packet.saturating_sub(start.len() as u64 + 1024);
        let expected = self.measure(saved).await?;
        let [count, _, longest] = expected;
        if longest.is_none_or(|longest| longest > room) {
            return Err(refused(format!(
                "{shown} has a row of more than {} kB, which is too large to load: raise `max_allowed_packet` to \
                 twice the size of the largest row, or restore into a new cluster",
                room / 2000
            )));
        }
        let batch = usize::try_from(room).unwrap_or(BATCH).min(BATCH);
        let query = format!("SELECT {} FROM {}", self.literal, self.table);
        let mut result = saved.session()?.query_iter(query).await.map_err(SqlError::from)?;
        let mut values = String::new();
        let mut copied = 0;
        while let Some(row) = result.next().await.map_err(SqlError::from)? {
            let Some(Value::Bytes(bytes)) = row.as_ref(0) else {
                return Err(SqlError::Unexpected(format!("a row of {shown} has no text")).into());
            };
            if !values.is_empty() && values.len() + bytes.len() >= batch {
                live.execute(&format!("{start}{values}")).await?;
                progress(copied, count.unwrap_or(copied))?;
                values.clear();
            }
            if !values.is_empty() {
                values.push(',');
            }
            values.push_str(&String::from_utf8_lossy(bytes));
            copied += 1;
        }
        if !values.is_empty() {
            live.execute(&format!("{start}{values}")).await?;
        }
        if self.measure(live).await? != expected {
            return Err(refused(format!(
                "the loaded rows of {shown} differ from the backup's, so nothing is replaced: restore into a new cluster"
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_and_unknown_types_travel_as_bytes() {
        for data_type in ["varchar", "longblob", "point", "vector"] {
            assert_eq!(value_literal("c", data_type), "IF(c IS NULL, 'NULL', CONCAT('_binary x''', HEX(c), ''''))");
        }
        assert_eq!(value_literal("c", "float"), "IF(c IS NULL, 'NULL', CAST(c AS DOUBLE))");
    }
}
