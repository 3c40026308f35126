//! The clients' rules for PostgreSQL 15, whose `pg_hba.conf` has neither includes nor regular expressions.

use driver_core::volume::if_found;
use std::fs;
use std::path::Path;

/// The user's rules, followed by a copy of those in the data directory.
pub(super) struct Merged {
    /// Names may have any encoding.
    pub(super) rules: Vec<u8>,
    /// Why some do not apply.
    pub(super) problem: Option<String>,
}

pub(super) fn merge(users: &str, data: &Path) -> Merged {
    // The empty line ends a last rule that has a backslash at its end.
    let mut merged = Merged { rules: format!("{users}\n\n").into_bytes(), problem: None };
    if users.lines().any(has_pattern) {
        let problem =
            "a rule of `hba` has a regular expression, which PostgreSQL 15 takes for a plain name: list the names";
        merged.problem = Some(problem.to_owned());
    }
    let path = data.join("pg_hba.conf");
    match if_found(fs::read(&path)) {
        Ok(own) => {
            for line in own.unwrap_or_default().split_inclusive(|byte| *byte == b'\n') {
                merged.rules.extend(anchored(line, data));
            }
        }
        Err(error) => {
            let path = path.display();
            merged.problem = Some(format!("the rules in {path} admit no client ({error}): make the file readable"));
        }
    }
    merged
}

fn has_pattern(line: &str) -> bool {
    word_starts(line.as_bytes()).into_iter().any(|start| line[start..].trim_start_matches('"').starts_with('/'))
}

/// The server looks for the file of `@admins` beside the rules, so the copy needs its whole path.
fn anchored(line: &[u8], data: &Path) -> Vec<u8> {
    let directory = format!("\"{}/\"", data.display());
    let mut result = line.to_vec();
    for start in word_starts(line).into_iter().rev() {
        match &line[start..] {
            [b'@', b'/', ..] | [b'@', b'"', b'/', ..] => {}
            // Two quotes in a row would stand for one in the name.
            [b'@', b'"', ..] => drop(result.splice(start + 1..start + 2, directory.trim_end_matches('"').bytes())),
            [b'@', ..] => drop(result.splice(start + 1..start + 1, directory.bytes())),
            _ => {}
        }
    }
    result
}

/// Where the fields and list items before any comment begin.
fn word_starts(line: &[u8]) -> Vec<usize> {
    let mut starts = Vec::new();
    let mut is_quoted = false;
    let mut is_in_word = false;
    for (at, &byte) in line.iter().enumerate() {
        if byte == b'#' && !is_quoted {
            break;
        }
        let is_separator = !is_quoted && (byte == b',' || byte.is_ascii_whitespace());
        if !is_separator && !is_in_word {
            starts.push(at);
        }
        is_in_word = !is_separator;
        is_quoted ^= byte == b'"';
    }
    starts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_relative_files_get_the_data_directory() {
        let line = br#"host @dbs,@/etc/dbs a@b,"@c @d",@"e f" all md5 # @g"#;
        let expected = br#"host @"/data/"dbs,@/etc/dbs a@b,"@c @d",@"/data/e f" all md5 # @g"#;
        assert_eq!(anchored(line, Path::new("/data")), expected);
    }

    #[test]
    fn patterns_are_told_from_masks_and_comments() {
        assert!(has_pattern("host all a,/^b all reject"));
        assert!(has_pattern(r#"host "/^a{1,2}" all all reject"#));
        assert!(!has_pattern("host all all 10.0.0.0/8 md5 # /etc"));
    }
}
