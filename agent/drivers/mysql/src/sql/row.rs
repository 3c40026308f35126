//! A row of a result.

use driver_core::text::escaped;
use mysql_async::{Column, Value};
use std::sync::Arc;

/// A row, as the text that the server has sent.
///
/// The server converts names to UTF-8, but not binary values, nor all bytes in messages and statements. Those are shown as
/// `\xNN`, so that they fail no probe. Use [`Self::bytes`] if a server gets such a value.
#[derive(Debug, Clone)]
pub(crate) struct Row {
    columns: Arc<[Column]>,
    fields: Vec<Option<Field>>,
}

#[derive(Debug, Clone)]
struct Field {
    text: String,
    /// What the server has sent, if that is not UTF-8.
    bytes: Option<Vec<u8>>,
}

impl Field {
    /// The text protocol has only bytes and NULL.
    fn of(value: &Value) -> Option<Self> {
        let Value::Bytes(bytes) = value else { return None };
        Some(Self { text: escaped(bytes), bytes: str::from_utf8(bytes).is_err().then(|| bytes.clone()) })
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

    /// As [`Self::named`], without escapes.
    pub(crate) fn bytes(&self, name: &str) -> Option<&[u8]> {
        let field = self.field(name)?;
        Some(field.bytes.as_deref().unwrap_or(field.text.as_bytes()))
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
    fn bytes_that_are_not_utf8_are_escaped_and_kept() {
        let row = view(b"SELECT _binary'caf\xe9'");
        assert_eq!(row.text(0), r"SELECT _binary'caf\xe9'");
        assert_eq!(row.bytes("Create view").unwrap(), b"SELECT _binary'caf\xe9'");
        assert_eq!(view("'café'".as_bytes()).bytes("Create View").unwrap(), "'café'".as_bytes());
    }
}
