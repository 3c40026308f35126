//! Tests of `.ci/pytest`: a Python suite must not pass without running anything.

use std::process::{Command, Output};

/// pytest's exit codes.
const USAGE_ERROR: i32 = 4;
const NO_TESTS: i32 = 5;

fn pytest(arguments: &[&str]) -> Output {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.ci/pytest");
    Command::new(script).args(arguments).env_remove("KUBECONFIG").output().expect("the script starts")
}

#[test]
fn every_suite_fails_only_for_an_empty_selection() {
    for suite in ["adopt", "drivers", "imports", "secure", "standby", "top"] {
        for (database, code) in [("postgresql", 0), ("mistyped", NO_TESTS)] {
            let output = pytest(&[suite, database, "--collect-only"]);
            assert_eq!(output.status.code(), Some(code), "{output:?}");
        }
    }
}

#[test]
fn mistyped_word_fails_beside_one_that_matches() {
    let output = pytest(&["imports", "postgresql", "--members", "1", "offline", "mistyped", "--collect-only"]);
    assert_eq!(output.status.code(), Some(USAGE_ERROR), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("`mistyped`"), "{output:?}");
}

#[test]
fn skipped_scenario_is_reported_to_the_runner() {
    let output = pytest(&["adopt", "postgresql"]);
    assert!(output.status.success(), "{output:?}");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.lines().any(|line| line.starts_with(crate::NOT_SHOWN) && line.ends_with("KUBECONFIG")), "{text}");
}
