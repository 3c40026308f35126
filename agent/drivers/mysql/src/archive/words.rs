//! Splits a logged statement into words. The server has accepted it, so its syntax needs no check.

use driver_core::text::escaped;

/// The words, quoted texts and signs of a statement.
#[derive(Clone, Copy)]
pub(super) struct Words<'a> {
    pub(super) rest: &'a [u8],
    /// That of the statement's session.
    pub(super) database: &'a [u8],
}

impl<'a> Words<'a> {
    /// The server runs the content of `/*! … */`.
    fn skip_comments(&mut self) {
        let after = |text: &'a [u8], end: &[u8]| {
            let at = text.windows(end.len()).position(|window| window == end);
            at.map_or(&text[text.len()..], |at| &text[at + end.len()..])
        };
        loop {
            self.rest = self.rest.trim_ascii_start();
            self.rest = match self.rest {
                [b'/', b'*', b'!', rest @ ..] => &rest[rest.iter().take_while(|byte| byte.is_ascii_digit()).count()..],
                [b'*', b'/', rest @ ..] => rest,
                [b'/', b'*', rest @ ..] => after(rest, b"*/"),
                [b'#', rest @ ..] | [b'-', b'-', rest @ ..] => after(rest, b"\n"),
                _ => return,
            };
        }
    }

    pub(super) fn next_word(&mut self) -> Option<&'a [u8]> {
        self.skip_comments();
        let is_letter = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(**byte, b'_' | b'$' | 0x80..);
        let length = match self.rest.first()? {
            b'`' | b'"' | b'\'' => quoted_length(self.rest),
            _ => self.rest.iter().take_while(is_letter).count().max(1),
        };
        self.rest.split_off(..length)
    }

    /// Takes the next word if it is this keyword or sign.
    pub(super) fn accept(&mut self, keyword: &str) -> bool {
        let mut ahead = *self;
        let is_next = ahead.next_word().is_some_and(|word| word.eq_ignore_ascii_case(keyword.as_bytes()));
        if is_next {
            *self = ahead;
        }
        is_next
    }

    pub(super) fn name(&mut self) -> Option<String> {
        Some(match self.next_word()? {
            [b'`', name @ .., _] => escaped(name).replace("``", "`"),
            [b'"', name @ .., _] => escaped(name).replace("\"\"", "\""),
            name => escaped(name),
        })
    }

    /// A table's name, with that of its database.
    pub(super) fn table(&mut self) -> Option<String> {
        let first = self.name()?;
        if self.accept(".") {
            return Some(format!("{first}.{}", self.name()?));
        }
        Some(format!("{}.{first}", escaped(self.database)))
    }

    pub(super) fn list(&mut self, item: fn(&mut Self) -> Option<String>) -> Option<Vec<String>> {
        let mut items = vec![item(self)?];
        while self.accept(",") {
            items.push(item(self)?);
        }
        Some(items)
    }
}

/// The length of the quoted text with which these bytes start, with its quotes.
fn quoted_length(text: &[u8]) -> usize {
    let quote = text[0];
    let mut at = 1;
    while let Some(&byte) = text.get(at) {
        let is_escape = (byte == b'\\' && quote == b'\'') || (byte == quote && text.get(at + 1) == Some(&quote));
        if byte == quote && !is_escape {
            return at + 1;
        }
        at += if is_escape { 2 } else { 1 };
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_that_is_not_utf8_shows_its_bytes() {
        let mut words = Words { rest: b"`caf\xe9`", database: b"shop" };
        assert_eq!(words.table().unwrap(), r"shop.caf\xe9");
    }
}
