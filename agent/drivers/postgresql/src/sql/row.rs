//! One row of a result, as text.

use super::{Name, parse_lsn};
use election::Lsn;
use std::str::FromStr;
use tokio_postgres::SimpleQueryRow;

/// Stands for a value whose bytes are not UTF-8, which the client library does not give out. [`Row::name`] reads any name.
pub(crate) const NOT_UTF8: &str = "(not UTF-8)";

/// A column that does not exist reads as `NULL`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Row(Vec<Option<String>>);

impl Row {
    pub(super) fn new(row: &SimpleQueryRow) -> Self {
        let value = |column: usize| row.try_get(column).unwrap_or(Some(NOT_UTF8)).map(str::to_owned);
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

    /// The value of a [`super::name_column`].
    pub(crate) fn name(&self, column: usize) -> Name {
        Name::from_hex(self.text(column))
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
