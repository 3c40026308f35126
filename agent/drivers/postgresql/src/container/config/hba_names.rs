//! Writes the names of lists such as `@admins` into the rules, so that a copy of the rules outlasts the loss of a list's file.
//!
//! It follows `tokenize_expand_file` in `hba.c`. A rule with a list that it cannot read stays as it is, for the server to judge.

use super::hba_copy::{DEEPEST, INCLUDES, lines};
use super::hba_tokens::{Field, Token, line_of, records};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// These rules, whose lists are relative to `directory`. Each rule keeps the number of its line.
pub(super) fn with_names(rules: &[u8], directory: &Path) -> Vec<u8> {
    let mut result = Vec::new();
    for record in records(rules) {
        let fields = record.fields();
        let has_list = fields.iter().flatten().any(|token| list_file(token).is_some());
        if has_list && let Some(fields) = expand(fields, directory, &[]) {
            result.extend(line_of(&fields));
            result.extend(lines(&record.written).map(|_| b'\n'));
        } else {
            result.extend(record.written);
        }
    }
    result
}

fn list_file(token: &Token) -> Option<&Path> {
    let file = token.text.strip_prefix(b"@").filter(|file| !token.is_quoted && !file.is_empty())?;
    Some(Path::new(OsStr::from_bytes(file)))
}

/// `open` are the lists that have led to these fields.
fn expand(fields: Vec<Field>, directory: &Path, open: &[PathBuf]) -> Option<Vec<Field>> {
    let mut expanded = Vec::new();
    for field in fields {
        let mut tokens = Field::new();
        for token in field {
            match list_file(&token) {
                Some(file) => tokens.extend(names(&directory.join(file), open)?),
                None => tokens.push(token),
            }
        }
        // The server also drops a field of empty lists, and then refuses the rule that is left.
        if !tokens.is_empty() {
            expanded.push(tokens);
        }
    }
    Some(expanded)
}

fn names(file: &Path, outer: &[PathBuf]) -> Option<Field> {
    if outer.len() >= DEEPEST || outer.iter().any(|open| open == file) {
        return None;
    }
    let open = [outer, &[file.to_owned()]].concat();
    let mut names = Field::new();
    for record in records(&fs::read(file).ok()?) {
        let fields = expand(record.fields(), file.parent()?, &open)?;
        // Such a line is two names before 16, and an include since.
        if let [first, _] = &fields[..]
            && INCLUDES.iter().any(|word| first.iter().any(|token| token.text == word.as_bytes()))
        {
            return None;
        }
        names.extend(fields.into_iter().flatten());
    }
    Some(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_take_the_place_of_each_list_that_can_be_read() {
        let data = tempfile::tempdir().unwrap();
        fs::create_dir(data.path().join("lists")).unwrap();
        for (name, text) in [
            ("lists/admins", "ann, +ops # not eve\n\"b b\" @more\n"),
            ("lists/more", "\"@cy"),
            ("empty", "# nobody\n"),
            ("loop", "@loop\n"),
            ("includes", "include empty\n"),
        ] {
            fs::write(data.path().join(name), text).unwrap();
        }
        let expand = |rules: &str| String::from_utf8(with_names(rules.as_bytes(), data.path())).unwrap();
        assert_eq!(
            expand("host all \\\n @\"lists/\"admins all reject # why\nhost  all all all md5\n"),
            "host all ann,+ops,\"b b\",\"@cy\" all reject\n\nhost  all all all md5\n"
        );
        assert_eq!(expand("host all ann,@empty all reject"), "host all ann all reject\n");
        for rule in ["host all @gone all reject\n", "local @loop\n", "local @includes\n", "local \"@empty\" # @empty"] {
            assert_eq!(expand(rule), rule);
        }
    }
}
