//! The names of a database's objects. In a database with the encoding `SQL_ASCII`, they need not be UTF-8.

use super::literal;
use driver_core::text::escaped;
use std::fmt;

/// The column that [`super::Row::name`] reads, for an SQL expression.
macro_rules! name_column {
    ($name:literal) => {
        concat!(
            "encode(convert_to((",
            $name,
            ")::text, CASE getdatabaseencoding() WHEN 'SQL_ASCII' THEN 'SQL_ASCII' ELSE 'UTF8' END), 'hex')"
        )
    };
}
pub(crate) use name_column;

/// A name with its exact bytes. It is displayed with `\xNN` for each that is not UTF-8.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Name(Vec<u8>);

impl Name {
    pub(super) fn from_hex(digits: &str) -> Self {
        Self(hex::decode(digits).unwrap_or_default())
    }

    /// The statement that has this name between two texts. The server must have quoted the name.
    pub(crate) fn statement(&self, before: &str, after: &str) -> String {
        match str::from_utf8(&self.0) {
            Ok(name) => format!("{before}{name}{after}"),
            Err(_) => format!("DO {}", literal(&format!("BEGIN EXECUTE {}; END", self.joined(before, after)))),
        }
    }

    /// The same for a query of one value.
    pub(crate) fn query(&self, before: &str, after: &str) -> String {
        if str::from_utf8(&self.0).is_ok() {
            return self.statement(before, after);
        }
        let block = format!(
            "DECLARE answer text; BEGIN EXECUTE {} INTO answer; PERFORM set_config('pilotmesh.answer', answer, true); END",
            self.joined(before, after)
        );
        format!("DO {}; SELECT current_setting('pilotmesh.answer')", literal(&block))
    }

    /// The client library sends only UTF-8, so the server must put such a statement together.
    fn joined(&self, before: &str, after: &str) -> String {
        let name = format!("convert_from(decode('{}', 'hex'), 'SQL_ASCII')", hex::encode(&self.0));
        format!("{} || {name} || {}", literal(before), literal(after))
    }
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&escaped(&self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_in_utf8_is_shown_and_sent_as_it_is() {
        let name = Name::from_hex(&hex::encode("\"café\""));
        assert_eq!(name.to_string(), "\"café\"");
        assert_eq!(name.query("SELECT count(*) FROM ", ""), "SELECT count(*) FROM \"café\"");
    }

    #[test]
    fn other_name_is_shown_escaped_and_sent_as_its_bytes() {
        let name = Name::from_hex(&hex::encode(b"\"caf\xe9\""));
        assert_eq!(name.to_string(), r#""caf\xe9""#);
        assert_eq!(
            name.statement("REINDEX INDEX ", ""),
            "DO 'BEGIN EXECUTE ''REINDEX INDEX '' || convert_from(decode(''22636166e922'', ''hex''), ''SQL_ASCII'') || ''''; END'"
        );
    }
}
