//! Recognizes the logged statements that no setting lets another server repeat. [`crate::relaxed`] has those that one does.
//!
//! | Statement | In a replay |
//! | --- | --- |
//! | `ALTER TABLE … IMPORT TABLESPACE`, also for partitions | Error 1812: the log does not have the imported file. |
//! | `CREATE` of a view, routine or user whose name is not ASCII, from a session that does not use UTF-8 | The object gets another name: the server logs the name in UTF-8, and the rest in the session's character set. |
//!
//! Others cannot be told from the log, such as one that needs a change with `sql_log_bin = 0`. A drill finds those.

use super::entry::Stored;
use super::event::{FORMAT, Format, HEADER, Header, QUERY};
use super::query::Query;
use super::words::Words;

/// Whether an entry's content has such a statement. The events of an entry in pieces are not searched.
pub(super) fn is_in(content: &[u8]) -> bool {
    let Some(stored) = Stored::parse(content) else { return false };
    let mut format = Format::parse(stored.format.to_vec()).unwrap_or_default();
    let mut rest = stored.events;
    while let Some(header) = rest.first_chunk().copied().map(Header) {
        let length = usize::try_from(header.length()).unwrap_or(usize::MAX).max(HEADER);
        let Some((event, later)) = rest.split_at_checked(length) else { break };
        if header.kind() == FORMAT {
            format = Format::parse(event.to_vec()).unwrap_or_default();
        }
        if header.kind() == QUERY && Query::parse(format.body(event)).is_some_and(|query| is_unreplayable(&query)) {
            return true;
        }
        rest = later;
    }
    false
}

fn is_unreplayable(query: &Query<'_>) -> bool {
    let text = query.decoded();
    let words = Words { rest: &text, database: b"" };
    imports_tablespace(words) || (query.needs_decoding() && rewritten_name(words).is_some_and(|name| !name.is_ascii()))
}

fn imports_tablespace(mut words: Words<'_>) -> bool {
    if !words.accept("ALTER") || !words.accept("TABLE") || words.table().is_none() {
        return false;
    }
    while let Some(word) = words.next_word() {
        if word.eq_ignore_ascii_case(b"IMPORT") && (words.accept("TABLESPACE") || words.accept("PARTITION")) {
            return true;
        }
    }
    false
}

/// The name in a statement that the server has put together for its log. Those for triggers and events keep the client's bytes.
fn rewritten_name(mut words: Words<'_>) -> Option<String> {
    if !words.accept("CREATE") && !words.accept("ALTER") {
        return None;
    }
    if words.accept("OR") {
        words.accept("REPLACE");
    }
    if words.accept("ALGORITHM") || words.accept("DEFINER") {
        while !["VIEW", "PROCEDURE", "FUNCTION"].iter().any(|kind| words.accept(kind)) {
            if words.accept("TRIGGER") || words.accept("EVENT") {
                return None;
            }
            words.next_word()?;
        }
    } else if !words.accept("USER") {
        return None;
    }
    if words.accept("IF") {
        words.accept("NOT");
        words.accept("EXISTS");
    }
    words.table()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::query::body;
    use crate::archive::testing::format;

    const LATIN1: u8 = 8;
    const UTF8: u8 = 255;

    fn is_found(collation: u8, text: &str) -> bool {
        let mut content = vec![1_u8];
        content.extend([0_u8; 16]);
        content.extend_from_slice(format().event());
        content.extend(format().build(QUERY, 0, &body(collation, b"BEGIN")));
        content.extend(format().build(QUERY, 0, &body(collation, text.as_bytes())));
        is_in(&content)
    }

    #[test]
    fn import_of_a_tablespace_is_found_outside_of_quotes() {
        assert!(is_found(UTF8, "/* app */ alter table shop.moved import tablespace"));
        assert!(is_found(UTF8, "ALTER TABLE `t` IMPORT PARTITION p0, p1 TABLESPACE"));
        assert!(!is_found(UTF8, "ALTER TABLE t DISCARD TABLESPACE"));
        assert!(!is_found(UTF8, "ALTER TABLE import TABLESPACE innodb_system"));
        assert!(!is_found(UTF8, "ALTER TABLE t COMMENT 'IMPORT TABLESPACE'"));
    }

    #[test]
    fn name_in_another_character_set_than_its_statement_is_found() {
        let view = "CREATE ALGORITHM=UNDEFINED DEFINER=`root`@`localhost` SQL SECURITY DEFINER VIEW `vö` AS select 1";
        assert!(is_found(LATIN1, view));
        assert!(is_found(LATIN1, "CREATE DEFINER=`root`@`%` PROCEDURE `pö`() select 1"));
        assert!(!is_found(UTF8, view));
        assert!(!is_found(LATIN1, "CREATE DEFINER=`root`@`%` PROCEDURE `p`() select 'ö'"));
        assert!(!is_found(LATIN1, "CREATE TABLE größe (id int)"));
    }
}
