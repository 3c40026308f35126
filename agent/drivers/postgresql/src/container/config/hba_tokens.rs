//! Splits rules into fields and tokens as the server does, and writes them again. It follows `next_token` in `hba.c`.

use super::hba_copy::lines;

/// A name, keyword or file in a rule.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Token {
    /// Without its quotes.
    pub(super) text: Vec<u8>,
    /// Whether it began with a quote, which makes it neither a keyword nor a list's file.
    pub(super) is_quoted: bool,
}

/// The tokens that commas join.
pub(super) type Field = Vec<Token>;

/// A rule or comment, with its continuation lines.
#[derive(Debug, Default)]
pub(super) struct Record {
    /// Its lines as they are written.
    pub(super) written: Vec<u8>,
    /// Without line breaks, and the backslashes before them.
    joined: Vec<u8>,
}

/// The records of a file.
pub(super) fn records(text: &[u8]) -> Vec<Record> {
    let mut records = Vec::new();
    let mut record = Record::default();
    for line in lines(text) {
        record.written.extend(line);
        let end = line.iter().rposition(|byte| !b"\r\n".contains(byte)).map_or(0, |last| last + 1);
        if let Some(continued) = line[..end].strip_suffix(b"\\") {
            record.joined.extend(continued);
        } else {
            record.joined.extend(&line[..end]);
            records.push(std::mem::take(&mut record));
        }
    }
    if !record.written.is_empty() {
        records.push(record);
    }
    records
}

impl Record {
    pub(super) fn fields(&self) -> Vec<Field> {
        fields(&self.joined)
    }
}

/// The fields of one line.
pub(super) fn fields(mut line: &[u8]) -> Vec<Field> {
    let mut fields = Vec::new();
    let mut field = Field::new();
    while let Some(token) = next_token(&mut line) {
        field.push(token);
        if !line.starts_with(b",") {
            fields.push(std::mem::take(&mut field));
        }
    }
    if !field.is_empty() {
        fields.push(field);
    }
    fields
}

fn is_separator(byte: u8) -> bool {
    b" \t\r\n,".contains(&byte)
}

/// Takes the first token off the line. `None` at its end, or at a comment.
fn next_token(line: &mut &[u8]) -> Option<Token> {
    let start = line.iter().position(|byte| !is_separator(*byte)).filter(|start| line[*start] != b'#')?;
    *line = &line[start..];
    let mut token = Token { text: Vec::new(), is_quoted: line.starts_with(b"\"") };
    let mut is_in_quotes = false;
    loop {
        match *line {
            [b'"', b'"', rest @ ..] if is_in_quotes => {
                token.text.push(b'"');
                *line = rest;
            }
            [b'"', rest @ ..] => {
                is_in_quotes = !is_in_quotes;
                *line = rest;
            }
            [byte, rest @ ..] if is_in_quotes || !(is_separator(*byte) || *byte == b'#') => {
                token.text.push(*byte);
                *line = rest;
            }
            _ => return Some(token),
        }
    }
}

/// A line that the server splits into these fields.
pub(super) fn line_of(fields: &[Field]) -> Vec<u8> {
    let written = |field: &Field| field.iter().map(Token::written).collect::<Vec<_>>().join(&b',');
    fields.iter().map(written).collect::<Vec<_>>().join(&b' ')
}

impl Token {
    fn written(&self) -> Vec<u8> {
        // A backslash at the end of a line would continue it.
        let is_special = |byte: &u8| is_separator(*byte) || b"\"#\\".contains(byte);
        if !self.is_quoted && !self.text.iter().any(is_special) {
            return self.text.clone();
        }
        // A token that began without a quote must do so again.
        let (bare, rest) = self.text.split_at(usize::from(!self.is_quoted));
        let mut written = [bare, b"\""].concat();
        for &byte in rest {
            if byte == b'"' {
                written.push(b'"');
            }
            written.push(byte);
        }
        written.push(b'"');
        written
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_is_split_as_the_server_splits_it_and_reads_back() {
        for (line, expected) in [
            ("host  a, b ,c\tall # d", "host a,b c all"),
            (r#""all",al"l" "a ""b"#, r#""all",all "a ""b""#),
            (r#"@"my list",a#b c"#, r#"@"my list",a"#),
            (r#"ldapprefix="cn=a, b" "" a\"#, r#"l"dapprefix=cn=a, b" "" a"\""#),
            ("# only a comment", ""),
        ] {
            let split = fields(line.as_bytes());
            assert_eq!(String::from_utf8(line_of(&split)).unwrap(), expected);
            assert_eq!(fields(expected.as_bytes()), split);
        }
    }

    #[test]
    fn backslash_continues_a_rule_and_a_comment() {
        let records = records(b"a \\\r\nb\n# c \\\nd\ne\\");
        let lines: Vec<_> = records.iter().map(|record| line_of(&record.fields())).collect();
        assert_eq!(lines, [b"a b".as_slice(), b"", b"e"]);
    }
}
