//! The syntax of `postgresql.conf`.

use super::settings::{Setting, is_name};
use regex::bytes::Regex;
use std::sync::LazyLock;

/// A name, an optional `=`, a quoted or a bare value, and an optional comment. Quotes and comments may hold any bytes.
static LINE: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"^([\w.]+)(?:\s*=\s*|\s+|\b)(?:'((?-u:[^'\\]|\\.|'')*)'|([-+\w][-+\w.:/]*|\.[0-9]+))\s*(?-u:#.*)?$";
    Regex::new(pattern).expect("the pattern is valid")
});

/// A line of a configuration file that cannot be used. It omits the line's text, which may hold a password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is {found}: {remedy}")]
pub struct ConfFileError {
    pub(super) line: u64,
    pub(super) found: &'static str,
    pub(super) remedy: &'static str,
}

/// The settings of a file in their order, with those for which [`Setting::is_include`] holds.
///
/// # Errors
/// For a malformed line.
pub fn parse_settings(text: &str) -> Result<Vec<Setting>, ConfFileError> {
    Ok(lines(text)?.into_iter().map(|(_, setting)| setting).collect())
}

/// The settings of a file that includes no other, in their order.
///
/// # Errors
/// For a malformed line, and for an include.
pub fn server_settings(text: &str) -> Result<Vec<Setting>, ConfFileError> {
    Ok(numbered_settings(text)?.into_iter().map(|(_, setting)| setting).collect())
}

/// [`server_settings`], each with its line number.
pub(super) fn numbered_settings(text: &str) -> Result<Vec<(u64, Setting)>, ConfFileError> {
    let all = lines(text)?;
    if let Some((line, _)) = all.iter().find(|(_, setting)| setting.is_include()) {
        return Err(ConfFileError { line: *line, found: "an include", remedy: "write those settings out" });
    }
    Ok(all)
}

/// A configuration file with these settings.
pub(super) fn write(settings: &[Setting]) -> String {
    let mut text = String::new();
    for setting in settings {
        text.push_str(&format!("{setting}\n"));
    }
    text
}

fn lines(text: &str) -> Result<Vec<(u64, Setting)>, ConfFileError> {
    let mut all = Vec::new();
    for (line, content) in (1_u64..).zip(text.lines().map(str::trim)) {
        if content.is_empty() || content.starts_with('#') {
            continue;
        }
        let remedy = "write NAME = VALUE, with the value in single quotes unless it is one word or a number";
        let (name, value) =
            raw_setting(content.as_bytes()).ok_or(ConfFileError { line, found: "not a setting", remedy })?;
        let remedy = "write the characters themselves, or the octal escapes of their UTF-8 bytes";
        let value = String::from_utf8(value).map_err(|_| ConfFileError { line, found: "not UTF-8", remedy })?;
        all.push((line, Setting::new(&name, &value)));
    }
    Ok(all)
}

/// The name in lower case and the bytes of the value, if this line is a setting. It may be in any encoding.
pub fn raw_setting(line: &[u8]) -> Option<(String, Vec<u8>)> {
    let line = line.trim_ascii();
    let parts = LINE.captures(line)?;
    let name = str::from_utf8(parts.get(1)?.as_bytes()).ok()?;
    // Without a separator, the pattern also splits a lone word such as `a.b`.
    let is_separated = matches!(line.get(name.len()), Some(b' ' | b'\t' | b'=' | b'\''));
    if !is_name(name) || !is_separated {
        return None;
    }
    let value = match parts.get(2) {
        Some(quoted) => unescape(quoted.as_bytes()),
        None => parts.get(3)?.as_bytes().to_vec(),
    };
    Some((name.to_ascii_lowercase(), value))
}

/// The value of the text between two quotes.
fn unescape(text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    let mut bytes = text.iter().copied().peekable();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\'' => plain.extend(bytes.next()),
            b'\\' => match bytes.next() {
                Some(b'b') => plain.push(0x08),
                Some(b'f') => plain.push(0x0c),
                Some(b'n') => plain.push(b'\n'),
                Some(b'r') => plain.push(b'\r'),
                Some(b't') => plain.push(b'\t'),
                Some(first @ b'0'..=b'7') => {
                    let mut code = first - b'0';
                    for _ in 0..2 {
                        let Some(digit) = bytes.next_if(|next| (b'0'..=b'7').contains(next)) else { break };
                        code = code.wrapping_mul(8).wrapping_add(digit - b'0');
                    }
                    plain.push(code);
                }
                other => plain.extend(other),
            },
            _ => plain.push(byte),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_that_are_not_utf8_are_refused_with_their_line() {
        assert_eq!(parse_settings(r"a = '\303\251'").unwrap(), [Setting::new("a", "é")]);
        let error = parse_settings("a = 1\nb = '\\351'").unwrap_err();
        assert_eq!((error.line, error.found), (2, "not UTF-8"));
    }

    #[test]
    fn line_in_another_encoding_keeps_its_bytes() {
        let expected = ("a".to_owned(), b"\xe9'\xe9".to_vec());
        assert_eq!(raw_setting(b" A = '\xe9''\\351' # caf\xe9\r"), Some(expected));
        assert_eq!(raw_setting(b"# a = 1"), None);
    }
}
