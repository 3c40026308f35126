//! Reads the data directory's rules with the files that they include, so that a copy of them outlasts a fault in any of those.
//!
//! It follows `tokenize_auth_file` in `hba.c`. An include that it cannot follow stays as a line, for the server to judge.

use super::hba::FILE;
use super::hba_copy::{DEEPEST, anchored, lines};
use super::hba_names::with_names;
use super::hba_tokens::fields;
use driver_core::volume::if_found;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The rules, with the lines of each included file in the place of its include, and the names of each list in its place.
#[derive(Debug, Default)]
pub(super) struct Expanded {
    pub(super) rules: Vec<u8>,
    /// One for each line.
    pub(super) origins: Vec<Origin>,
}

/// Where a line is written.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) file: PathBuf,
    pub(super) line: usize,
}

/// A missing file has no rules. Before 16, an include is a faulty rule like any other.
pub(super) fn read(data: &Path, major: u32) -> io::Result<Expanded> {
    let file = data.join(FILE);
    let text = if_found(fs::read(&file))?.unwrap_or_default();
    if major < 16 {
        return Ok(Expanded { rules: with_names(&text, data), origins: Vec::new() });
    }
    let mut expanded = Expanded::default();
    expanded.add(&file, &text, &[]);
    expanded.rules = with_names(&expanded.rules, data);
    Ok(expanded)
}

impl Expanded {
    /// `outer` are the files that have led to this one.
    fn add(&mut self, file: &Path, text: &[u8], outer: &[&Path]) {
        let directory = file.parent().unwrap_or(file);
        let open = [outer, &[file]].concat();
        let mut is_continued = false;
        let mut number = 0;
        for line in lines(text) {
            number += 1;
            let continues = line.trim_ascii_end().ends_with(b"\\");
            let is_whole = !is_continued && !continues;
            is_continued = continues;
            let included = if is_whole { included(line, directory, &open) } else { None };
            match included {
                Some(files) => {
                    for (path, text) in &files {
                        self.add(path, text, &open);
                    }
                }
                None => self.push(&anchored(line, directory), file, number),
            }
        }
        // The end of a file also ends its last rule.
        if is_continued {
            self.push(b"", file, number + 1);
        }
    }

    fn push(&mut self, text: &[u8], file: &Path, line: usize) {
        self.rules.extend(text);
        if !text.ends_with(b"\n") {
            self.rules.push(b'\n');
        }
        self.origins.push(Origin { file: file.to_owned(), line });
    }
}

/// The files that this line includes, with their texts. `None` if it is no include, or one that cannot be followed.
fn included(line: &[u8], directory: &Path, open: &[&Path]) -> Option<Vec<(PathBuf, Vec<u8>)>> {
    let fields = fields(line.trim_ascii_end());
    let [first, second] = &fields[..] else { return None };
    let name = second.first().filter(|name| !name.text.is_empty())?;
    let path = directory.join(OsStr::from_bytes(&name.text));
    let paths = match first.first()?.text.as_slice() {
        b"include_if_exists" if !path.try_exists().ok()? => Vec::new(),
        b"include" | b"include_if_exists" => vec![path],
        b"include_dir" => files_in(&path).ok()?,
        _ => return None,
    };
    let mut files = Vec::new();
    for path in paths {
        if open.len() >= DEEPEST || open.contains(&path.as_path()) {
            return None;
        }
        let text = fs::read(&path).ok()?;
        files.push((path, text));
    }
    Some(files)
}

/// The files of `include_dir`, in the server's order.
fn files_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name();
        let path = directory.join(&name);
        if name.as_bytes().ends_with(b".conf") && !name.as_bytes().starts_with(b".") && !path.is_dir() {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The rules of a data directory with these files, in which that directory is called `DATA`.
    fn expand(major: u32, files: &[(&str, &str)]) -> (String, Vec<String>) {
        let data = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = data.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let expanded = read(data.path(), major).unwrap();
        let rules = String::from_utf8(expanded.rules).unwrap().replace(data.path().to_str().unwrap(), "DATA");
        let place = |origin: &Origin| format!("{}:{}", origin.file.file_name().unwrap().display(), origin.line);
        (rules, expanded.origins.iter().map(place).collect())
    }

    #[test]
    fn included_lines_take_the_place_of_their_include() {
        let main = "first\ninclude_dir rules # all\ninclude_if_exists gone\ninclude \"a b\"\nlast";
        let files = [
            (FILE, main),
            ("a b", "open \\"),
            ("rules/2.conf", "host @names\n"),
            ("rules/1.conf", "include inner\n"),
            ("rules/inner", "# inner\n"),
            ("rules/.hidden.conf", "never\n"),
        ];
        let (rules, origins) = expand(16, &files);
        assert_eq!(rules, "first\n# inner\nhost @\"DATA/rules/\"names\nopen \\\n\nlast\n");
        assert_eq!(origins, ["pg_hba.conf:1", "inner:1", "2.conf:1", "a b:1", "a b:2", "pg_hba.conf:5"]);
    }

    #[test]
    fn list_is_read_beside_the_file_that_names_it() {
        let files = [
            (FILE, "local @names\ninclude rules/more\n"),
            ("names", "a"),
            ("rules/more", "host @names\n"),
            ("rules/names", "b"),
        ];
        assert_eq!(expand(16, &files).0, "local a\nhost b\n");
        assert_eq!(expand(15, &files).0, "local a\ninclude rules/more\n");
    }

    #[test]
    fn include_that_cannot_be_followed_is_left_to_the_server() {
        assert_eq!(expand(18, &[(FILE, "include gone\n")]).0, "include \"DATA/\"gone\n");
        assert_eq!(expand(18, &[(FILE, "include pg_hba.conf\n")]).0, "include \"DATA/\"pg_hba.conf\n");
        assert_eq!(expand(15, &[(FILE, "include more\n"), ("more", "rule\n")]).0, "include more\n");
    }
}
