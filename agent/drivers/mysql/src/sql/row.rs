//! A row of a result.

use mysql_async::{Column, Value};
use std::sync::Arc;

/// A row, as the text that the server has sent. Bytes that are not UTF-8 are replaced.
#[derive(Debug, Clone)]
pub struct Row {
    columns: Arc<[Column]>,
    values: Vec<Option<String>>,
}

impl Row {
    pub(super) fn new(row: &mysql_async::Row) -> Self {
        let mut values = Vec::with_capacity(row.len());
        for index in 0..row.len() {
            // The text protocol has only bytes and NULL.
            if let Some(Value::Bytes(bytes)) = row.as_ref(index) {
                values.push(Some(String::from_utf8_lossy(bytes).into_owned()));
            } else {
                values.push(None);
            }
        }
        Self { columns: row.columns(), values }
    }

    /// The value of a column. `None` if it is NULL or missing.
    pub fn get(&self, index: usize) -> Option<&str> {
        self.values.get(index)?.as_deref()
    }

    /// The value of a column. Empty if it is NULL or missing.
    pub fn text(&self, index: usize) -> &str {
        self.get(index).unwrap_or_default()
    }

    /// The value of a column, if it is a natural number.
    pub fn number(&self, index: usize) -> Option<u64> {
        self.get(index)?.parse().ok()
    }

    /// Whether a column is `1`, `ON` or `YES`.
    pub fn flag(&self, index: usize) -> bool {
        ["1", "ON", "YES"].iter().any(|word| self.text(index).eq_ignore_ascii_case(word))
    }

    /// The value of the column with this name, in any case.
    pub fn named(&self, name: &str) -> Option<&str> {
        self.get(self.columns.iter().position(|column| column.name_str().eq_ignore_ascii_case(name))?)
    }
}
