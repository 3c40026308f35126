//! Chooses the character set in which the output of `SHOW CREATE` is sent to another server.
//!
//! The server shows a program's parameters and body as its creator sent them, and the rest in UTF-8: the definer, the names, the
//! return type and the comment. The binary log has the same mixture. So if that rest is not ASCII, only a UTF-8 client creates the
//! same object on the secondaries. A view is shown entirely in its creator's character set, but logged like a program.

use crate::backup::catalog::{Item, Kind};
use crate::sql::{Connection, SqlError, identifier};

pub(super) const UTF8: &str = "utf8mb4";

/// The `character_set_client` and the statement that create the object which the server has `shown`.
pub(super) async fn encode<'a>(
    client: &mut Connection,
    item: &Item,
    shown: &[u8],
    character_set: &'a str,
) -> Result<(&'a str, Vec<u8>), SqlError> {
    if matches!(character_set, UTF8 | "utf8mb3" | "utf8" | "binary") || shown.is_ascii() {
        return Ok((character_set, shown.to_vec()));
    }
    let unknown = || SqlError::Unexpected(format!("the definition of the {item} has an unknown form"));
    let [head, parameters, options, body] = split(item.kind, shown).ok_or_else(unknown)?;
    if head.is_ascii() && options.is_ascii() {
        return Ok((character_set, shown.to_vec()));
    }
    let inexact = || {
        SqlError::Unexpected(format!(
            "the {item} was created in {character_set} with a name, definer or comment that is not ASCII, and converting it \
             may change a literal. Recreate it from a {UTF8} client"
        ))
    };
    let mut statement = Vec::new();
    for (part, is_utf8) in [(head, item.kind != Kind::View), (parameters, false), (options, true), (body, false)] {
        if is_utf8 || part.is_ascii() {
            statement.extend_from_slice(part);
        } else if may_have_raw_literal(part) {
            return Err(inexact());
        } else {
            statement.extend(to_utf8(client, part, character_set).await?.ok_or_else(inexact)?);
        }
    }
    Ok((UTF8, statement))
}

/// Whether a byte that is not ASCII follows the start of a literal such as `_latin1'…'` or `N'…'`. The server takes the bytes of
/// those as they come. Where a literal ends depends on the character set and the SQL mode, so all later text counts.
fn may_have_raw_literal(text: &[u8]) -> bool {
    let end = text.iter().rposition(|byte| !byte.is_ascii()).unwrap_or(0);
    memchr::memchr2_iter(b'\'', b'"', &text[..end]).any(|quote| {
        let mut words = text[..quote].trim_ascii_end().rsplit(|byte| !byte.is_ascii_alphanumeric() && *byte != b'_');
        matches!(words.next(), Some([b'_', _, ..] | [b'N' | b'n']))
    })
}

/// The text in UTF-8. `None` if converting it back gives other bytes.
async fn to_utf8(client: &mut Connection, text: &[u8], character_set: &str) -> Result<Option<Vec<u8>>, SqlError> {
    let name = identifier(character_set);
    let query = format!(
        "SELECT HEX(converted) FROM (SELECT original, CONVERT(CONVERT(original USING {name}) USING {UTF8}) AS converted \
         FROM (SELECT X'{}' AS original) AS a) AS b WHERE CAST(CONVERT(converted USING {name}) AS BINARY) = original",
        hex::encode(text)
    );
    Ok(client.value(&query).await?.and_then(|digits| hex::decode(digits).ok()))
}

/// The head, parameters, options and body of a statement.
fn split(kind: Kind, statement: &[u8]) -> Option<[&[u8]; 4]> {
    let (head, rest) = statement.split_at_checked(match kind {
        Kind::Table | Kind::Library => 0,
        Kind::View => find(statement, b" AS ")?,
        Kind::Trigger => find(statement, b" FOR EACH ROW ")?,
        Kind::Event => find(statement, b" DO ")?,
        Kind::Function | Kind::Procedure => find(statement, b"(")? + 1,
    })?;
    if !matches!(kind, Kind::Function | Kind::Procedure) {
        return Some([head, &[], &[], rest]);
    }
    let (parameters, rest) = rest.split_at_checked(find(rest, b")")?)?;
    // The return type ends the first line. Each further option has an indented line, and the body is not indented.
    let end = rest.windows(2).position(|pair| matches!(pair, [b'\n', next] if *next != b' '))?;
    let (options, body) = rest.split_at_checked(end)?;
    Some([head, parameters, options, body])
}

/// The position of the first `mark` outside of quotes, comments and parentheses.
fn find(text: &[u8], mark: &[u8]) -> Option<usize> {
    let mut at: usize = 0;
    let mut depth = 0;
    let mut quote = None;
    loop {
        let rest = text.get(at..)?;
        let mut length = 1;
        match (quote, rest) {
            (_, []) => return None,
            (Some(b'\''), [b'\\', ..]) => length = 2,
            (Some(open), [byte, ..]) if open == *byte => quote = None,
            (Some(_), _) => {}
            _ if depth == 0 && rest.starts_with(mark) => return Some(at),
            (_, [byte @ (b'\'' | b'"' | b'`'), ..]) => quote = Some(*byte),
            (_, [b'#', ..] | [b'-', b'-', ..]) => length = memchr::memchr(b'\n', rest)?,
            (_, [b'/', b'*', comment @ ..]) => length = memchr::memmem::find(comment, b"*/")? + 4,
            (_, [b'(', ..]) => depth += 1,
            (_, [b')', ..]) => depth -= 1,
            _ => {}
        }
        at += length;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(kind: Kind, parts: [&str; 4]) {
        assert_eq!(split(kind, parts.concat().as_bytes()), Some(parts.map(str::as_bytes)));
    }

    #[test]
    fn routine_is_split_around_its_parameters_and_body() {
        let parameters = "a ENUM(')', '\\''), -- it's )\n b INT /* ) */ # (\n";
        let options = ") RETURNS enum('é')\n    DETERMINISTIC\n    COMMENT 'é'";
        check(Kind::Function, ["CREATE FUNCTION `(é`(", parameters, options, "\nRETURN 1"]);
        check(Kind::Procedure, ["CREATE PROCEDURE `p`(", "", ")", "\nCREATE TABLE t (a INT)\n    COMMENT 'é'"]);
    }

    #[test]
    fn keyword_in_a_name_or_comment_does_not_end_the_head() {
        check(Kind::Event, ["CREATE EVENT ` DO ` COMMENT 'it''s DO \\\\'", "", "", " DO DO 1"]);
        check(Kind::Trigger, ["CREATE TRIGGER \" FOR EACH ROW \" ON `t`", "", "", " FOR EACH ROW DO 1"]);
        check(Kind::View, ["CREATE VIEW ` AS ` (`é`)", "", "", " AS select 1 AS `é`"]);
    }

    #[test]
    fn only_a_literal_with_a_prefix_prevents_conversion() {
        assert!(may_have_raw_literal(b"SELECT _binary'\xe9'"));
        assert!(may_have_raw_literal(b"SELECT (_latin1 \"caf\xe9\")"));
        assert!(may_have_raw_literal(b"SELECT N'\xc3\xa9'"));
        assert!(!may_have_raw_literal(b"SELECT 'a_b', 'caf\xe9', _latin1'a'"));
    }
}
