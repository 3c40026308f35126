//! A row of a result.

use driver_core::text::escaped;
use mysql_async::{Column, Value};
use std::sync::Arc;

/// A row, as the text that the server has sent.
///
/// The server converts names to UTF-8, but not binary values, nor all bytes in messages and statements. Those are shown as
/// `\xNN`, so that they fail no probe. Check [`Self::is_escaped`] before a server gets such a value.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    columns: Arc<[Column]>,
    fields: Vec<Option<Field>>,
}

#[derive(Debug, Clone)]
struct Field {
    text: String,
    is_escaped: bool,
}

impl Field {
    /// The text protocol has only bytes and NULL.
    fn of(value: &Value) -> Option<Self> {
        let Value::Bytes(bytes) = value else { return None };
        Some(Self { text: escaped(bytes), is_escaped: str::from_utf8(bytes).is_err() })
    }
}

impl Row {
    pub(super) fn new(row: &mysql_async::Row) -> Self {
        let fields = (0..row.len()).map(|index| Field::of(row.as_ref(index)?)).collect();
        Self { columns: row.columns(), fields }
    }

    /// The value of a column. `None` if it is NULL or missing.
    pub(crate) fn get(&self, index: usize) -> Option<&str> {
        Some(&self.fields.get(index)?.as_ref()?.text)
    }

    /// The value of a column. Empty if it is NULL or missing.
    pub(crate) fn text(&self, index: usize) -> &str {
        self.get(index).unwrap_or_default()
    }

    /// The value of a column, if it is a natural number.
    pub(crate) fn number(&self, index: usize) -> Option<u64> {
        self.get(index)?.parse().ok()
    }

    /// Whether a column is `1`, `ON` or `YES`.
    pub(crate) fn flag(&self, index: usize) -> bool {
        ["1", "ON", "YES"].iter().any(|word| self.text(index).eq_ignore_ascii_case(word))
    }

    /// The value of the column with this name, in any case.
    pub(crate) fn named(&self, name: &str) -> Option<&str> {
        Some(&self.field(name)?.text)
    }

    /// Whether the value of the column with this name has bytes that are not UTF-8.
    pub(crate) fn is_escaped(&self, name: &str) -> bool {
        self.field(name).is_some_and(|field| field.is_escaped)
    }

    fn field(&self, name: &str) -> Option<&Field> {
        let index = self.columns.iter().position(|column| column.name_str().eq_ignore_ascii_case(name))?;
        self.fields.get(index)?.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mysql_async::consts::ColumnType;

    fn view(definition: &[u8]) -> Row {
        let column = Column::new(ColumnType::MYSQL_TYPE_VAR_STRING).with_name(b"Create View");
        Row { columns: Arc::new([column]), fields: vec![Field::of(&Value::Bytes(definition.to_vec()))] }
    }

    #[test]
    fn bytes_that_are_not_utf8_are_escaped_and_marked() {
        let row = view(b"SELECT _binary'caf\xe9'");
        assert_eq!(row.text(0), r"SELECT _binary'caf\xe9'");
        assert!(row.is_escaped("Create view"));
        assert!(!view("SELECT 'café\u{fffd}'".as_bytes()).is_escaped("Create View"));
    }
}
