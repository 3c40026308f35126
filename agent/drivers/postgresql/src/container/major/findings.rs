//! Why `pg_upgrade` has failed, in one line. It has no time or path that changes from one run to the next.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

/// Where `pg_upgrade` writes its lists and logs, in the new data directory.
const OUTPUT: &str = "pg_upgrade_output.d";
/// What it prints if a program that it ran has failed. The cause is then in a log.
const PROGRAM_FAILED: &str = "*failure*";
/// The most bytes of a description. The upgrade's record must fit its file.
const LONGEST: usize = 900;
/// So many bytes of a list or log are read.
const READ: u64 = 16 << 10;

/// The findings, from the lines that it has printed and the files that it has left in `data`.
pub(super) fn gather(printed: &[String], data: &Path) -> String {
    let run = entries(&data.join(OUTPUT)).pop().unwrap_or_default();
    let mut parts: Vec<String> = Vec::new();
    if printed.iter().any(|line| line.trim() == PROGRAM_FAILED) {
        for log in entries(&run.join("log")) {
            parts.extend(errors(&read(&log, true).unwrap_or_default()));
        }
    }
    if parts.is_empty() {
        // The objects come first, because a condition's message may be cut.
        for list in lists(&run) {
            parts.push(format!("{}.", list.trim_end()));
        }
        parts.extend(last_words(printed));
    }
    one_line(&parts)
}

/// The warnings of a run that has succeeded, with their lists.
pub(super) fn warnings(printed: &[String], data: &Path) -> Option<String> {
    let mut parts: Vec<String> = Vec::new();
    let mut is_warning = false;
    for line in printed {
        if line.starts_with("Checking ") || line.is_empty() {
            is_warning = line.ends_with(" warning");
        } else if is_warning && !line.contains(OUTPUT) {
            parts.push(line.clone());
        }
    }
    if parts.is_empty() {
        return None;
    }
    parts.extend(lists(&entries(&data.join(OUTPUT)).pop().unwrap_or_default()));
    Some(one_line(&parts))
}

fn lists(run: &Path) -> Vec<String> {
    let lists = entries(run).into_iter().filter(|path| path.extension().is_some_and(|ending| ending == "txt"));
    lists.filter_map(|list| read(&list, false).ok()).collect()
}

fn one_line(parts: &[String]) -> String {
    let text = parts.join(" ");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// One line of bounded length, without a final full stop.
pub(super) fn shortened(text: &str) -> String {
    let line = text.replace(char::is_control, " ");
    let line = line.trim_end_matches(['.', ' ']);
    if line.len() <= LONGEST {
        return line.to_owned();
    }
    format!("{} (and more)", &line[..line.floor_char_boundary(LONGEST)])
}

/// What follows the last step that has succeeded.
fn last_words(printed: &[String]) -> Vec<String> {
    let start = printed.iter().rposition(|line| line.ends_with(" ok")).map_or(0, |last| last + 1);
    let says_something = |line: &&String| {
        let is_frame = line.starts_with("---") || line.starts_with("Performing ") || *line == "Failure, exiting";
        !is_frame && !line.starts_with("Checking ") && !line.contains(OUTPUT)
    };
    printed[start..].iter().filter(says_something).cloned().collect()
}

/// The errors in a log of a server or a tool, each once and without its prefix.
fn errors(log: &str) -> Vec<String> {
    let mut errors = Vec::new();
    for line in log.lines() {
        let marks = ["FATAL:", "PANIC:", "ERROR:", "error:", "LOG:  unrecognized", "LOG:  invalid"];
        let Some(start) = marks.iter().find_map(|mark| line.find(mark)) else { continue };
        let error = format!("{}.", line[start..].trim_start_matches("LOG:"));
        if !error.contains("the database system is") && !errors.contains(&error) {
            errors.push(error);
        }
    }
    errors
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

fn read(path: &Path, from_end: bool) -> io::Result<String> {
    let mut file = File::open(path)?;
    if from_end {
        let start = file.metadata()?.len().saturating_sub(READ);
        file.seek(SeekFrom::Start(start))?;
    }
    let mut bytes = Vec::new();
    file.take(READ).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    fn lines(text: &str) -> Vec<String> {
        text.lines().map(str::to_owned).collect()
    }

    #[test]
    fn objects_come_before_the_explanation() {
        let pod = Pod::new();
        fs::write(pod.at("pg_upgrade_output.d/1/tables.txt"), "In database: shop\n  public.r.a\n").unwrap();
        let printed = "Checking versions   ok\nChecking types   fatal\n\nThe columns are in the file:\n    \
                       /d/pg_upgrade_output.d/1/tables.txt\nFailure, exiting";
        assert_eq!(gather(&lines(printed), &pod.volume), "In database: shop public.r.a. The columns are in the file:");
    }

    #[test]
    fn warning_of_a_passed_check_has_its_list() {
        let pod = Pod::new();
        fs::write(pod.at("pg_upgrade_output.d/1/unicode.txt"), "In database: shop\n  public.i\n").unwrap();
        let printed = "Checking Unicode   warning\nThe relations are in the file:\n    \
                       /d/pg_upgrade_output.d/1/unicode.txt\nChecking libraries   ok\n\n*Clusters are compatible*";
        let expected = "The relations are in the file: In database: shop public.i";
        assert_eq!(warnings(&lines(printed), &pod.volume).unwrap(), expected);
        assert_eq!(warnings(&lines("Checking libraries   ok\n\n*Clusters are compatible*"), &pod.volume), None);
    }

    #[test]
    fn failed_program_is_explained_by_its_log() {
        let pod = Pod::new();
        let log =
            "02:38 [7] LOG:  unrecognized parameter \"x\"\n02:38 [7] FATAL:  file has errors\n02:39 [9] LOG:  bye";
        fs::write(pod.at("pg_upgrade_output.d/1/log/server.log"), log).unwrap();
        let findings = gather(&lines("*failure*\nConsult the log"), &pod.volume);
        assert_eq!(findings, "unrecognized parameter \"x\". FATAL: file has errors.");
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        assert!(shortened(&format!("a{}", "é".repeat(LONGEST))).len() < LONGEST + 60);
        assert_eq!(shortened("one\ntwo.\n"), "one two");
    }
}
