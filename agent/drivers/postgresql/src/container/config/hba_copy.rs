//! Copies the data directory's rules into the server's file. PostgreSQL 15 has no includes, and any version may need an
//! earlier state of those rules.

use std::path::Path;

pub(super) const INCLUDES: [&str; 3] = ["include", "include_if_exists", "include_dir"];
/// The server's `CONF_FILE_MAX_DEPTH`.
pub(super) const DEEPEST: usize = 10;

/// These rules of the data directory, for a file elsewhere. Each keeps its line.
pub(super) fn copy(rules: &[u8], data: &Path) -> Vec<u8> {
    lines(rules).flat_map(|line| anchored(line, data)).collect()
}

/// Whether the rules include a file, or take names from one.
pub(super) fn refers_to_files(rules: &[u8]) -> bool {
    lines(rules).any(|line| !file_names(line).is_empty())
}

/// Why some of the user's rules do not apply on 15.
pub(super) fn problem_on_15(users: &str) -> Option<String> {
    let problem =
        "a rule of `hba` has a regular expression, which PostgreSQL 15 takes for a plain name: list the names";
    users.lines().any(has_pattern).then(|| problem.to_owned())
}

pub(super) fn lines(rules: &[u8]) -> impl Iterator<Item = &[u8]> {
    rules.split_inclusive(|byte| *byte == b'\n')
}

fn has_pattern(line: &str) -> bool {
    word_starts(line.as_bytes()).into_iter().any(|start| line[start..].trim_start_matches('"').starts_with('/'))
}

/// The server looks for an included file, or that of `@admins`, beside the rules. So the copy needs its whole path.
pub(super) fn anchored(line: &[u8], data: &Path) -> Vec<u8> {
    let directory = format!("\"{}/\"", data.display());
    let mut result = line.to_vec();
    for start in file_names(line).into_iter().rev() {
        match &line[start..] {
            [b'/', ..] | [b'"', b'/', ..] => {}
            // Two quotes in a row would stand for one in the name.
            [b'"', ..] => drop(result.splice(start..=start, directory.trim_end_matches('"').bytes())),
            _ => drop(result.splice(start..start, directory.bytes())),
        }
    }
    result
}

/// Where the names of files begin.
fn file_names(line: &[u8]) -> Vec<usize> {
    let starts = word_starts(line);
    if let [first, second] = starts[..]
        && INCLUDES.iter().any(|word| word.as_bytes() == line[first..second].trim_ascii_end())
    {
        return vec![second];
    }
    starts.into_iter().filter(|start| line[*start] == b'@').map(|start| start + 1).collect()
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
    fn included_files_are_found_from_the_copy() {
        let rules = b"include_dir rules\ninclude /etc/rules\n# include a\n";
        assert_eq!(copy(rules, Path::new("/data")), b"include_dir \"/data/\"rules\ninclude /etc/rules\n# include a\n");
        assert!(refers_to_files(rules));
        assert!(!refers_to_files(b"# include a, or @b\nhost all all all md5\n"));
    }

    #[test]
    fn patterns_are_told_from_masks_and_comments() {
        assert!(has_pattern("host all a,/^b all reject"));
        assert!(has_pattern(r#"host "/^a{1,2}" all all reject"#));
        assert!(!has_pattern("host all all 10.0.0.0/8 md5 # /etc"));
    }
}
