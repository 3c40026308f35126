//! One row of a result, as text.

use super::parse_lsn;
use election::Lsn;
use std::str::FromStr;
use tokio_postgres::SimpleQueryRow;

/// A column that does not exist reads as `NULL`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Row(Vec<Option<String>>);

impl Row {
    pub(super) fn new(row: &SimpleQueryRow) -> Self {
        let value = |column: usize| row.try_get(column).ok().flatten().map(str::to_owned);
        Self((0..row.len()).map(value).collect())
    }

    /// `None` for `NULL`.
    pub(crate) fn get(&self, column: usize) -> Option<&str> {
        self.0.get(column)?.as_deref()
    }

    /// Empty for `NULL`.
    pub(crate) fn text(&self, column: usize) -> &str {
        self.get(column).unwrap_or_default()
    }

    /// False for `NULL`.
    pub(crate) fn flag(&self, column: usize) -> bool {
        self.get(column) == Some("t")
    }

    pub(crate) fn number<T: FromStr>(&self, column: usize) -> Option<T> {
        self.get(column)?.parse().ok()
    }

    pub(crate) fn lsn(&self, column: usize) -> Option<Lsn> {
        parse_lsn(self.get(column)?)
    }
}
