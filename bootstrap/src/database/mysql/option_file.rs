//! The syntax of `my.cnf`.

use super::settings::{Setting, is_name};
use crate::profile::rules::matches;

/// A line of an option file that cannot be used. It omits the line's text, which may hold a password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is {found}: {remedy}")]
pub struct OptionFileError {
    pub(super) line: u64,
    pub(super) found: &'static str,
    pub(super) remedy: &'static str,
}

/// A line that concerns the server.
pub(super) enum Line {
    Setting(Setting),
    /// `!include`, with its file.
    Include(String),
    /// `!includedir`, with its directory.
    IncludeDirectory(String),
}

/// The options of the groups `[mysqld]` and `[server]`, and those before any group, in their order.
///
/// # Errors
/// For a malformed line, for a group of one server version, and for `!include`.
pub fn server_settings(text: &str) -> Result<Vec<Setting>, OptionFileError> {
    Ok(numbered_settings(text)?.into_iter().map(|(_, setting)| setting).collect())
}

/// [`server_settings`], each with its line number.
pub(super) fn numbered_settings(text: &str) -> Result<Vec<(u64, Setting)>, OptionFileError> {
    let mut settings = Vec::new();
    for (line, content) in lines(text)? {
        let Line::Setting(setting) = content else {
            return Err(OptionFileError { line, found: "an include", remedy: "write those options out" });
        };
        settings.push((line, setting));
    }
    Ok(settings)
}

/// The lines that concern the server, each with its number.
pub(super) fn lines(text: &str) -> Result<Vec<(u64, Line)>, OptionFileError> {
    let mut all = Vec::new();
    let mut is_for_server = true;
    for (line, content) in (1_u64..).zip(text.lines().map(str::trim)) {
        if content.is_empty() || content.starts_with(['#', ';']) {
            continue;
        }
        if let Some(directory) = content.strip_prefix("!includedir") {
            all.push((line, Line::IncludeDirectory(directory.trim().to_owned())));
        } else if let Some(file) = content.strip_prefix("!include") {
            all.push((line, Line::Include(file.trim().to_owned())));
        } else if let Some((group, _)) = content.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            if matches(r"(?i)mysqld-[0-9.]+", group.trim()) {
                let remedy = "move the options that apply to [mysqld]";
                return Err(OptionFileError { line, found: "a group for one server version", remedy });
            }
            is_for_server = matches("(?i)mysqld|server", group.trim());
        } else if is_for_server {
            let remedy = "write NAME or NAME=VALUE, with the name in lower case";
            let setting = setting(content).ok_or(OptionFileError { line, found: "not an option", remedy })?;
            all.push((line, Line::Setting(setting)));
        }
    }
    Ok(all)
}

/// An option file with these options.
pub(super) fn write(settings: &[Setting]) -> String {
    let mut text = "[mysqld]\n".to_owned();
    for setting in settings {
        text.push_str(&format!("{setting}\n"));
    }
    text
}

fn setting(line: &str) -> Option<Setting> {
    let line = without_comment(line);
    let (name, value) = match line.split_once('=') {
        Some((name, value)) => (name.trim(), Some(unquote(value.trim()))),
        None => (line.trim(), None),
    };
    if !is_name(name) {
        return None;
    }
    Some(Setting::new(name, value.as_deref()))
}

fn without_comment(line: &str) -> &str {
    let mut quote = None;
    let mut is_escaped = false;
    for (at, character) in line.char_indices() {
        match character {
            '#' if quote.is_none() => return &line[..at],
            '"' | '\'' if quote.is_none() => quote = Some(character),
            _ if quote == Some(character) && !is_escaped => quote = None,
            _ => {}
        }
        is_escaped = quote.is_some() && character == '\\' && !is_escaped;
    }
    line
}

fn unquote(value: &str) -> String {
    let inner = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
    let mut characters = inner.unwrap_or(value).chars();
    let mut plain = String::new();
    while let Some(character) = characters.next() {
        if character != '\\' {
            plain.push(character);
            continue;
        }
        match characters.next() {
            Some('n') => plain.push('\n'),
            Some('t') => plain.push('\t'),
            Some('r') => plain.push('\r'),
            Some('b') => plain.push('\u{8}'),
            Some('s') => plain.push(' '),
            Some(escaped @ ('"' | '\'' | '\\')) => plain.push(escaped),
            Some(other) => plain.extend(['\\', other]),
            None => plain.push('\\'),
        }
    }
    plain
}
