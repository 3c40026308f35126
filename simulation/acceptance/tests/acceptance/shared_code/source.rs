//! Replaces comments and test code with spaces, so that line numbers stay.

use std::ops::Range;
use std::path::{Path, PathBuf};

const TEST_ONLY: &str = "#[cfg(test)]";

/// A Rust file without its comments and `#[cfg(test)]` items.
pub(crate) struct Rust {
    pub(crate) code: String,
    /// The files and directories of the test modules that it declares.
    pub(crate) test_modules: Vec<PathBuf>,
}

pub(crate) fn rust(file: &Path, text: &str) -> Rust {
    let mut code = text.to_owned();
    // Also without literals, so that every bracket in it is syntax.
    let mut syntax = text.to_owned();
    let mut position = 0;
    while let Some(offset) = text[position..].find(['/', '"', '\'', 'r']) {
        position += offset;
        let rest = &text[position..];
        if let Some(length) = comment_length(rest) {
            blank(&mut code, position..position + length);
            blank(&mut syntax, position..position + length);
            position += length;
        } else if let Some(length) = literal_length(rest) {
            blank(&mut syntax, position..position + length);
            position += length;
        } else {
            position += 1;
        }
    }

    let mut test_modules = Vec::new();
    while let Some(start) = syntax.find(TEST_ONLY) {
        let item = start..start + item_length(&syntax[start..]);
        test_modules.extend(module_paths(file, &code[item.clone()]));
        blank(&mut code, item.clone());
        blank(&mut syntax, item);
    }
    Rust { code, test_modules }
}

/// A Helm template without its `{{/* */}}` comments and its lines of YAML comments.
pub(crate) fn template(text: &str) -> String {
    let mut code = text.to_owned();
    for opening in ["{{/*", "{{- /*"] {
        while let Some(start) = code.find(opening) {
            let length = code[start..].find("*/").expect("the comment ends");
            blank(&mut code, start..start + length);
        }
    }
    let lines: Vec<&str> =
        code.lines().map(|line| if line.trim_start().starts_with('#') { "" } else { line }).collect();
    lines.join("\n")
}

fn blank(text: &mut String, range: Range<usize>) {
    let spaces: String = text[range.clone()].bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect();
    text.replace_range(range, &spaces);
}

/// The length of the comment that starts here, if one does.
fn comment_length(rest: &str) -> Option<usize> {
    if rest.starts_with("//") {
        return Some(rest.find('\n').unwrap_or(rest.len()));
    }
    Some(rest.strip_prefix("/*")?.find("*/")? + "/**/".len())
}

/// The length of the string or character literal that starts here, if one does.
fn literal_length(rest: &str) -> Option<usize> {
    if let Some(raw) = rest.strip_prefix('r') {
        let hashes = raw.len() - raw.trim_start_matches('#').len();
        let content = raw[hashes..].strip_prefix('"')?;
        let closing = format!("\"{}", &raw[..hashes]);
        return Some(rest.len() - content.len() + content.find(&closing)? + closing.len());
    }
    let mut characters = rest.char_indices();
    let (_, quote @ ('"' | '\'')) = characters.next()? else { return None };
    let is_lifetime = quote == '\'' && !rest.starts_with("'\\") && rest.chars().nth(2) != Some('\'');
    if is_lifetime {
        return None;
    }
    while let Some((position, character)) = characters.next() {
        if character == quote {
            return Some(position + 1);
        }
        if character == '\\' {
            characters.next();
        }
    }
    None
}

/// The length of the item, field, variant or match arm that starts here with its attributes.
///
/// A comma between angle brackets ends it early. That only makes the check stricter.
fn item_length(syntax: &str) -> usize {
    let mut depth = 0;
    for (position, character) in syntax.char_indices() {
        match (character, depth) {
            ('}', 1) | (';' | ',', 0) => return position + 1,
            (')' | ']' | '}', 0) => return position,
            ('(' | '[' | '{', _) => depth += 1,
            (')' | ']' | '}', _) => depth -= 1,
            _ => {}
        }
    }
    syntax.len()
}

/// Where the source of this item is, if it is a `mod NAME;` in this file.
fn module_paths(file: &Path, item: &str) -> Vec<PathBuf> {
    let words: Vec<&str> = item.split_whitespace().collect();
    let [.., "mod", last] = words[..] else { return Vec::new() };
    if let Some((_, path)) = item.split_once("#[path = \"") {
        return vec![file.with_file_name(path.split('"').next().unwrap_or_default())];
    }
    let name = last.trim_end_matches(';');
    let is_root = ["mod.rs", "lib.rs", "main.rs"].iter().any(|root| file.ends_with(root));
    let directory = if is_root { file.with_file_name(name) } else { file.with_extension("").join(name) };
    vec![directory.with_extension("rs"), directory]
}

fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn comments_are_removed_and_literals_stay() {
    let text = "/// é\nf::<'a>('\"', /* b */ \"http://c\\\"\", r#\"\" // d\"#); // e\ng()";
    let code = rust(Path::new("a.rs"), text).code;
    assert_eq!(words(&code), "f::<'a>('\"', \"http://c\\\"\", r#\"\" // d\"#); g()");
    assert_eq!(code.lines().count(), 3);
    assert_eq!(words(&template("a {{- /* b\nc */ -}}\n  # d\ne")), "a */ -}} e");
}

#[test]
fn test_items_are_removed_and_what_follows_stays() {
    let text = "enum A { #[cfg(test)] B, C }\n#[cfg(test)]\nmod tests { fn d() { \"}\"; '}'; } }\nfn e() {}";
    assert_eq!(words(&rust(Path::new("a.rs"), text).code), "enum A { C } fn e() {}");
}

#[test]
fn test_modules_are_located() {
    let located = |file, text| rust(Path::new(file), text).test_modules;
    assert_eq!(located("src/lib.rs", "mod a;\n#[cfg(test)]\npub(crate) mod b;"), ["src/b.rs", "src/b"].map(Path::new));
    assert_eq!(located("src/a.rs", "#[cfg(test)]\nmod b;"), ["src/a/b.rs", "src/a/b"].map(Path::new));
    assert_eq!(located("src/a.rs", "#[cfg(test)]\n#[path = \"c.rs\"]\nmod b;"), [Path::new("src/c.rs")]);
}
