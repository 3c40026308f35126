//! Records the tests that cannot run on this machine, for the summary at the end of `cargo test --workspace`.
//!
//! Each test binary is a process of its own, so the records go to a file in the target directory that is named after their
//! common parent, the `cargo test` process.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::PathBuf;

/// Reports that `count` tests of `what` were skipped, and why. The reason should name the remedy.
///
/// Prints a line that starts with `NOT SHOWN`, which makes `cargo e2e` count the suite as skipped. Calls with the same `what`
/// and `why` share one line of the summary.
///
/// # Panics
/// If the skip cannot be reported, because the test would then look as if it had passed.
pub fn skipped(count: usize, what: &str, why: &str) {
    let reason = reason(what, why);
    let thread = std::thread::current();
    let test = thread.name().filter(|name| *name != "main").map(|name| format!(" [{name}]")).unwrap_or_default();
    // `eprintln!` would be captured while the test passes. The first newline ends the test runner's unfinished line.
    let line = format!("\nNOT SHOWN: {}: {reason}{test}\n", tests(count));
    if let Err(error) = io::stderr().write_all(line.as_bytes()).and_then(|()| record(count, &reason)) {
        panic!("cannot report a skipped test ({reason}): {error}");
    }
}

/// The summary of the current `cargo test` run. Deletes its records, and those of runs that have ended.
///
/// # Errors
/// If the records cannot be read or deleted.
pub fn report() -> io::Result<String> {
    let directory = directory()?;
    let own = run_id(std::os::unix::process::parent_id());
    let mut records = String::new();
    for entry in fs::read_dir(&directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name == own {
            records = fs::read_to_string(entry.path())?;
        }
        if name == own || !is_running(&name) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(render(&records))
}

/// The first `count` cases of a repeated test, or all if `PILOT_ALL_CASES` is set, as it is by the suites of `cargo e2e`.
pub fn sample<I: IntoIterator>(count: usize, cases: I) -> std::iter::Take<I::IntoIter> {
    let wants_all = std::env::var_os("PILOT_ALL_CASES").is_some();
    cases.into_iter().take(if wants_all { usize::MAX } else { count })
}

/// Reports a test of `what` as [skipped](skipped), because a program that it needs is missing.
///
/// # Panics
/// If `CI` is `true`, so that an incomplete installation cannot pass the checks.
pub fn missing_tool(what: &str, why: &str) {
    let is_required = std::env::var_os("CI").is_some_and(|value| value == "true");
    assert!(!is_required, "cannot test {what}, and CI=true forbids skipping it: {why}");
    skipped(1, what, why);
}

/// One line, whatever a tool has printed as the reason.
fn reason(what: &str, why: &str) -> String {
    format!("{what}: {why}").split_whitespace().collect::<Vec<_>>().join(" ")
}

fn record(count: usize, reason: &str) -> io::Result<()> {
    let path = directory()?.join(run_id(std::os::unix::process::parent_id()));
    // A single append, so that the lines of parallel tests do not interleave.
    OpenOptions::new().create(true).append(true).open(path)?.write_all(format!("{count} {reason}\n").as_bytes())
}

/// A directory that all test binaries share. Cargo gives each its own, below the profile's directory, which has this lock.
fn directory() -> io::Result<PathBuf> {
    let program = std::env::current_exe()?;
    let mut locks = program.ancestors().map(|ancestor| ancestor.join(".cargo-build-lock"));
    let sibling = locks.find(|lock| lock.exists()).unwrap_or_else(|| program.clone());
    let directory = sibling.with_file_name("skipped-tests");
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

/// A process ID with its start time, because in a container every run may get the same ID.
fn run_id(pid: u32) -> String {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    // The start time is field 22. Field 2 is the program's name in parentheses, which may contain spaces.
    let started = stat.rsplit_once(')').and_then(|(_, rest)| rest.split_whitespace().nth(19));
    format!("{pid}-{}", started.unwrap_or_default())
}

fn is_running(id: &str) -> bool {
    let pid = id.split_once('-').and_then(|(pid, _)| pid.parse().ok());
    pid.is_some_and(|pid| run_id(pid) == id)
}

fn render(records: &str) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for (count, reason) in records.lines().filter_map(|line| line.split_once(' ')) {
        *counts.entry(reason).or_default() += count.parse().unwrap_or(1);
    }
    let mut lines = vec![String::new()];
    if !counts.is_empty() {
        lines.push(format!("Skipped {}:", tests(counts.values().sum())));
        lines.extend(counts.iter().map(|(reason, count)| format!("{count:>5}  {reason}")));
    }
    lines
        .push("Slow tests are listed above as \"ignored\", and repeated tests ran a sample of their cases.".to_owned());
    lines.push("Not run: the programs with `test = false`, which include the tests on Kubernetes.".to_owned());
    lines.push("`cargo e2e` runs all of these: see docs/development/testing.md.".to_owned());
    lines.join("\n") + "\n\n"
}

fn tests(count: usize) -> String {
    format!("{count} test{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skips_with_the_same_reason_share_a_line() {
        let text = render("1 chart: no Helm\n9 cluster: set KUBECONFIG\n1 chart: no Helm\n");
        assert!(
            text.starts_with("\nSkipped 11 tests:\n    2  chart: no Helm\n    9  cluster: set KUBECONFIG\nSlow "),
            "{text}"
        );
    }

    #[test]
    fn run_without_skips_mentions_only_the_slow_tests() {
        assert!(render("").starts_with("\nSlow tests "));
    }

    #[test]
    fn records_are_kept_above_the_binaries_of_every_package() {
        let profile = directory().unwrap().parent().unwrap().to_owned();
        assert!(profile.join("build/summary").is_dir(), "{}", profile.display());
    }

    #[test]
    fn multi_line_reason_becomes_one_record() {
        assert_eq!(reason("chart", "no Helm:\n  install it\n"), "chart: no Helm: install it");
    }

    #[test]
    fn earlier_process_with_the_same_id_is_another_run() {
        let pid = std::process::id();
        assert!(is_running(&run_id(pid)));
        assert!(!is_running(&format!("{pid}-0")) && !is_running(&format!("{pid}-")));
    }
}
