//! Copies a table's rows between servers, and proves that both have the same.
//!
//! The source writes each row as a literal in ASCII, so no character set and no rounding comes between the two.

use super::json::{self, MARK};
use super::refused;
use crate::backup::catalog::Name;
use crate::backup::server::require_row;
use crate::container::TaskError;
use crate::relaxed;
use crate::sql::{Connection, SqlError, identifier, literal};
use mysql_async::Value;
use mysql_async::prelude::Queryable;
use std::sync::LazyLock;

/// Makes a session read and write exactly what is stored, whatever the server's defaults are.
pub(crate) static SESSION: LazyLock<String> = LazyLock::new(|| format!("{EXACT}, {}", relaxed::SESSION));
const EXACT: &str = "SET NAMES utf8mb4, SESSION time_zone = '+00:00', \
    sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION', \
    sql_generate_invisible_primary_key = OFF, show_gipk_in_create_table_and_information_schema = ON, \
    explicit_defaults_for_timestamp = ON, sql_quote_show_create = ON, sql_safe_updates = OFF, \
    sql_select_limit = 18446744073709551615, max_execution_time = 0, net_write_timeout = 86400, wait_timeout = 86400, \
    lock_wait_timeout = 10";
pub(crate) const UTC: &str = "+00:00";
const DEFAULT_ZONE: &str =
    "SELECT IF(@@GLOBAL.time_zone = 'SYSTEM' AND @@system_time_zone = 'UTC', '+00:00', @@GLOBAL.time_zone)";
/// The size of one `INSERT`, which is one transaction of the group.
const BATCH: usize = 1 << 20;
const NO_SUCH_TABLE: u16 = 1146;

/// The queries for one table, which has the same name on both servers.
pub(crate) struct Rows {
    table: String,
    columns: String,
    /// The expression for a row's literal.
    literal: String,
    /// The expression for what is compared.
    compared: String,
    /// The same for the stored generated columns, which the live server computes again.
    generated: String,
    /// For each JSON column, the condition that a document differs from what its text parses to.
    retyped: Vec<String>,
}

/// The expression that writes a column's value as a literal.
fn value_literal(column: &str, data_type: &str) -> String {
    let value = match data_type {
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" => column.to_owned(),
        "bit" | "enum" | "set" | "year" => format!("CAST({column} AS UNSIGNED)"),
        // Other conversions to text round a FLOAT to six digits, and a DOUBLE to 22 characters. The quotes keep `-0.0`.
        "float" | "double" => format!("CONCAT('''', CAST(CAST({column} AS DOUBLE) AS JSON), '''')"),
        "date" | "time" | "datetime" => format!("CONCAT('''', {column}, '''')"),
        // With its offset, it is the same moment in any session. The zero value takes none.
        "timestamp" => format!("CONCAT('''', {column}, IF(UNIX_TIMESTAMP({column}) = 0, '', '{UTC}'), '''')"),
        "json" => format!("CONCAT('_utf8mb4 x''', HEX({column}), '''')"),
        _ => format!("CONCAT('_binary x''', HEX({column}), '''')"),
    };
    format!("IF({column} IS NULL, 'NULL', {value})")
}

/// A JSON document as its text is read back: `12.50` has become a double, and a date a string.
fn reparsed(column: &str) -> String {
    format!("CAST(CAST({column} AS CHAR) AS JSON)")
}

/// As [`value_literal`], but marks a document whose text would be parsed to other numbers.
fn value_sent(column: &str, data_type: &str) -> String {
    let plain = value_literal(column, data_type);
    if data_type != "json" {
        return plain;
    }
    let differs = format!("{column} <> {0} AND HEX({column}) <> HEX({0})", reparsed(column));
    format!("IF({differs}, CONCAT('{MARK}', HEX({column}), '{MARK}'), {plain})")
}

/// The expression for a column's value that must be equal on both servers.
fn value_compared(column: &str, data_type: &str) -> String {
    match data_type {
        "json" => value_literal(&reparsed(column), data_type),
        // A point has the number's eight bytes, so no rounding can hide a difference.
        "float" | "double" => format!("IFNULL(HEX(POINT({column}, 0)), 'NULL')"),
        // `SHOW CREATE TABLE` can garble a label, which the value's number would not show.
        "enum" | "set" => format!("{}, ':', IFNULL(HEX(CONCAT({column})), '')", value_literal(column, data_type)),
        _ => value_literal(column, data_type),
    }
}

/// The length of the longest literal that the server takes after `start` bytes. It has two digits for each byte of a row.
fn longest_literal(packet: u64, transaction: u64, start: usize) -> u64 {
    let limit = if transaction == 0 { packet } else { packet.min(transaction.saturating_mul(2)) };
    limit.saturating_sub(start as u64 + 1024)
}

/// The expression for a digest of this one over all rows, in any order. Under XOR, equal rows would cancel out.
fn digest(expression: &str) -> String {
    format!("SUM(CAST(CONV(LEFT(SHA2({expression}, 256), 16), 16, 10) AS UNSIGNED)) % 18446744073709551616")
}

/// What is compared of a table.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Measure {
    pub(crate) count: Option<u64>,
    digest: Option<u64>,
    /// The length of the longest literal.
    longest: Option<u64>,
    /// The digest of the stored generated columns.
    generated: Option<u64>,
}

impl Measure {
    /// Whether a row exceeds `max_allowed_packet`, and so is missing from the digest.
    pub(crate) fn has_unread_row(&self) -> bool {
        self.longest == Some(1 << 31)
    }

    fn require(self, expected: &Self, shown: &Name) -> Result<(), TaskError> {
        if self == *expected {
            return Ok(());
        }
        if (Self { generated: expected.generated, ..self }) == *expected {
            return Err(refused(format!(
                "a stored generated column of {shown} would get other values, so nothing is replaced: it may depend on a time \
                 zone other than UTC and the primary's `time_zone`. Restore the whole backup into a new cluster"
            )));
        }
        Err(refused(format!(
            "the loaded rows of {shown} differ from the backup's, so nothing is replaced: restore into a new cluster"
        )))
    }
}

/// The server's default time zone, unless that is UTC.
pub(crate) async fn default_zone(live: &mut Connection) -> Result<Option<String>, SqlError> {
    Ok(live.value(DEFAULT_ZONE).await?.filter(|zone| zone != UTC))
}

impl Rows {
    pub(crate) async fn of(saved: &mut Connection, table: &Name) -> Result<Self, SqlError> {
        let query = format!(
            "SELECT COLUMN_NAME, DATA_TYPE, GENERATION_EXPRESSION <> '' FROM information_schema.COLUMNS \
             WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {} AND EXTRA NOT LIKE '%VIRTUAL GENERATED%' ORDER BY ORDINAL_POSITION",
            literal(&table.database),
            literal(&table.name)
        );
        let mut columns = Vec::new();
        let mut values = Vec::new();
        let mut compared = Vec::new();
        let mut generated = Vec::new();
        let mut retyped = Vec::new();
        let described = saved.rows(&query).await?;
        if described.is_empty() {
            return Err(SqlError::Server { code: NO_SUCH_TABLE, message: format!("{table} does not exist") });
        }
        for row in described {
            let column = identifier(row.text(0));
            if row.flag(2) {
                generated.push(format!("SHA2(CONCAT({}), 256)", value_compared(&column, row.text(1))));
                continue;
            }
            values.push(value_sent(&column, row.text(1)));
            compared.push(value_compared(&column, row.text(1)));
            if row.text(1) == "json" {
                retyped.push(format!("{column} <> {}", reparsed(&column)));
            }
            columns.push(column);
        }
        let row = format!("CONCAT('(', {}, ')')", values.join(", ',', "));
        let compared = format!("CONCAT({})", compared.join(", ',', "));
        // The other columns tie each value to its row.
        let generated = if generated.is_empty() {
            "NULL".to_owned()
        } else {
            format!("CONCAT(SHA2({compared}, 256), {})", generated.join(", "))
        };
        Ok(Self { table: table.quoted(), columns: columns.join(", "), literal: row, compared, generated, retyped })
    }

    /// Whether a JSON document has a value that its text cannot express.
    pub(super) async fn changes_documents(&self, saved: &mut Connection) -> Result<bool, SqlError> {
        if self.retyped.is_empty() {
            return Ok(false);
        }
        let query = format!("SELECT 1 FROM {} WHERE {} LIMIT 1", self.table, self.retyped.join(" OR "));
        Ok(saved.row(&query).await?.is_some())
    }

    pub(crate) async fn measure(&self, client: &mut Connection) -> Result<Measure, SqlError> {
        let Self { table, compared, generated, .. } = self;
        // A literal that exceeds `max_allowed_packet` is NULL.
        let query = format!(
            "SELECT COUNT(*), {}, IFNULL(MAX(IFNULL(LENGTH({compared}), 1 << 31)), 0), {} FROM {table}",
            digest(compared),
            digest(generated)
        );
        let row = require_row(client, &query).await?;
        Ok(Measure { count: row.number(0), digest: row.number(1), longest: row.number(2), generated: row.number(3) })
    }

    /// Copies all rows into the empty table, and calls `progress` with the rows so far and in all. `shown` is the user's name
    /// for the table. The live server computes generated columns in `zone`, which its session may keep after an error.
    pub(super) async fn copy(
        &self,
        saved: &mut Connection,
        live: &mut Connection,
        shown: &Name,
        zone: &str,
        mut progress: impl FnMut(u64, u64) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        let room = self.room(live).await?;
        let expected = self.measure(saved).await?;
        if expected.longest.is_none_or(|longest| longest > room) {
            return Err(refused(format!(
                "{shown} has a row of more than {} kB, which is too large to load: raise `max_allowed_packet` and \
                 `group_replication_transaction_size_limit` to twice the size of the largest row, or restore into a new \
                 cluster",
                room / 2000
            )));
        }
        self.send(saved, live, zone, |copied| progress(copied, expected.count.unwrap_or(copied))).await?;
        live.execute(&SESSION).await?;
        self.measure(live).await?.require(&expected, shown)
    }

    fn insert(&self) -> String {
        format!("INSERT INTO {} ({}) VALUES ", self.table, self.columns)
    }

    async fn room(&self, live: &mut Connection) -> Result<u64, SqlError> {
        let limits =
            require_row(live, "SELECT @@max_allowed_packet, @@group_replication_transaction_size_limit").await?;
        Ok(longest_literal(limits.number(0).unwrap_or(0), limits.number(1).unwrap_or(0), self.insert().len()))
    }

    /// Inserts the rows without a proof. The live session keeps `zone`.
    pub(crate) async fn send(
        &self,
        saved: &mut Connection,
        live: &mut Connection,
        zone: &str,
        mut progress: impl FnMut(u64) -> Result<(), TaskError>,
    ) -> Result<(), TaskError> {
        let start = self.insert();
        // In the binary log, a short number takes several times the bytes of its literal.
        let batch = usize::try_from(self.room(live).await? / 16).unwrap_or(BATCH).min(BATCH);
        live.execute(&format!("SET SESSION time_zone = {}", literal(zone))).await?;
        let query = format!("SELECT {} FROM {}", self.literal, self.table);
        let mut result = saved.session()?.query_iter(query).await.map_err(SqlError::from)?;
        let mut values = String::new();
        let mut copied = 0;
        while let Some(row) = result.next().await.map_err(SqlError::from)? {
            let Some(Value::Bytes(bytes)) = row.as_ref(0) else {
                return Err(SqlError::Unexpected(format!(
                    "a row of {} exceeds half of `max_allowed_packet`",
                    self.table
                ))
                .into());
            };
            let row = row_literal(bytes, &self.table)?;
            if !values.is_empty() && values.len() + row.len() >= batch {
                live.execute(&format!("{start}{values}")).await?;
                progress(copied)?;
                values.clear();
            }
            if !values.is_empty() {
                values.push(',');
            }
            values.push_str(&row);
            copied += 1;
        }
        if !values.is_empty() {
            live.execute(&format!("{start}{values}")).await?;
        }
        Ok(())
    }
}

/// The literal that the server has written for a row. It has all text in hexadecimal, so other bytes are a fault.
fn row_literal(bytes: &[u8], table: &str) -> Result<String, SqlError> {
    let garbled = |_| SqlError::Unexpected(format!("the literal of a row of {table} is not UTF-8"));
    json::expand(str::from_utf8(bytes).map_err(garbled)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_and_unknown_types_travel_as_bytes() {
        for data_type in ["varchar", "longblob", "point", "vector"] {
            assert_eq!(value_literal("c", data_type), "IF(c IS NULL, 'NULL', CONCAT('_binary x''', HEX(c), ''''))");
        }
    }

    #[test]
    fn row_must_fit_a_packet_and_a_transaction() {
        assert_eq!(longest_literal(64 << 20, 150_000_000, 0), (64 << 20) - 1024);
        assert_eq!(longest_literal(1 << 30, 150_000_000, 76), 300_000_000 - 1100);
        assert_eq!(longest_literal(1 << 30, 0, 0), (1 << 30) - 1024);
    }

    #[test]
    fn literal_that_is_not_utf8_is_refused() {
        assert_eq!(row_literal(b"(1,_binary x'E9')", "t").unwrap(), "(1,_binary x'E9')");
        assert!(row_literal(b"(1,'\xe9')", "t").unwrap_err().to_string().ends_with("a row of t is not UTF-8"));
    }
}
