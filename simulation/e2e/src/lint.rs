//! Tests of `.ci/lint`, in a scratch repository with canned output from cargo.

use serde_json::{Value, json};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// Replaces `cargo`: prints `$UNFORMATTED` for `fmt` and `$CLIPPY` for `clippy`.
const CARGO: &str = r#"#!/bin/sh
case $1 in
  fmt) for file in $UNFORMATTED; do echo "$PWD/$file"; done; [ -z "$UNFORMATTED$FMT_FAILS" ] ;;
  clippy) echo "$CLIPPY"; [ -z "$CLIPPY_FAILS" ] ;;
esac
"#;

/// The script needs jq, which is fetched if the machine lacks it.
static JQ_DIRECTORY: LazyLock<PathBuf> = LazyLock::new(|| {
    let fetch = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.ci/fetch");
    let output = Command::new(fetch).arg("jq").output().expect("the script runs");
    assert!(output.status.success(), "cannot fetch jq: {output:?}");
    let program = String::from_utf8(output.stdout).expect("a path");
    Path::new(program.trim_end()).parent().expect("a directory").to_owned()
});

struct Repository(tempfile::TempDir);

impl Repository {
    /// Since the baseline, `moved.rs` was moved and then rewritten, `new.rs` was committed and `untracked.rs` was not.
    fn new() -> Self {
        let repository = Self(tempfile::tempdir().expect("a directory"));
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.ci/lint");
        repository.write(".ci/lint", &std::fs::read_to_string(script).expect("the script"));
        repository.write("bin/cargo", CARGO);
        repository.write("src/old.rs", "fn old() {}\n");
        repository.write("src/before_move.rs", "fn moved() {}\n");
        repository.git(&["init", "--quiet"]);
        repository.commit();
        repository.git(&["tag", "baseline"]);
        repository.git(&["mv", "src/before_move.rs", "src/moved.rs"]);
        repository.commit();
        repository.write("src/moved.rs", "struct Rewritten;\n");
        repository.write("src/new.rs", "enum New {}\n");
        repository.commit();
        repository.write("src/untracked.rs", "trait Untracked {}\n");
        repository
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        std::fs::write(&path, text).expect("written");
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o755)).expect("made executable");
    }

    fn git(&self, arguments: &[&str]) {
        let author = ["-c", "user.name=a", "-c", "user.email=a@b.example"];
        let output = Command::new("git").current_dir(&self.0).args(author).args(arguments).output().expect("git runs");
        assert!(output.status.success(), "git {arguments:?}: {output:?}");
    }

    fn commit(&self) {
        self.git(&["add", "."]);
        self.git(&["commit", "--quiet", "--message", "change"]);
    }

    /// Returns the exit code, and standard output followed by standard error.
    fn lint(&self, arguments: &[&str], env: &[(&str, &str)]) -> (i32, String) {
        let inherited = std::env::var("PATH").unwrap_or_default();
        let path = format!("{}:{inherited}:{}", self.0.path().join("bin").display(), JQ_DIRECTORY.display());
        let output = Command::new("bash")
            .arg(self.0.path().join(".ci/lint"))
            .args(arguments)
            .envs([("PATH", &*path), ("LINT_BASELINE", "baseline")])
            .envs(env.iter().copied())
            .output()
            .expect("the script runs");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
        (output.status.code().expect("an exit code"), text)
    }
}

fn span(file: &str) -> Value {
    json!({ "file_name": file, "is_primary": true, "expansion": null })
}

fn message(level: &str, span: &Value) -> String {
    let message = json!({ "level": level, "message": "a lint", "spans": [span], "rendered": "the finding" });
    json!({ "reason": "compiler-message", "message": message }).to_string()
}

#[test]
fn only_files_added_since_the_baseline_are_listed() {
    assert_eq!(Repository::new().lint(&["--list"], &[]), (0, "src/new.rs\nsrc/untracked.rs\n".to_owned()));
}

#[test]
fn formatting_fails_only_for_new_files() {
    let repository = Repository::new();
    assert_eq!(repository.lint(&[], &[("UNFORMATTED", "src/old.rs src/moved.rs")]).0, 0);
    let (code, output) = repository.lint(&[], &[("UNFORMATTED", "src/old.rs src/new.rs")]);
    assert!(code == 1 && output.contains("src/new.rs is not formatted") && !output.contains("old.rs"), "{output}");
}

#[test]
fn clippy_warnings_fail_only_for_new_files() {
    let repository = Repository::new();
    let from_macro =
        |caller| json!({ "file_name": "src/old.rs", "is_primary": true, "expansion": { "span": span(caller) } });
    for (span, expected) in [
        (span("src/old.rs"), 0),
        (span("src/moved.rs"), 0),
        (from_macro("src/moved.rs"), 0),
        (span("src/new.rs"), 1),
        (span("tests/../src/untracked.rs"), 1),
        (from_macro("src/new.rs"), 1),
    ] {
        let (code, output) = repository.lint(&[], &[("CLIPPY", &message("warning", &span))]);
        assert_eq!((code, output.contains("the finding")), (expected, expected == 1), "{span}: {output}");
    }
    let (code, output) = repository.lint(&[], &[("CLIPPY", &message("error", &span("src/old.rs")))]);
    assert!(code == 1 && output.contains("the finding"), "a compile error counts in any file: {output}");
}

#[test]
fn a_tool_that_cannot_run_fails_the_check() {
    let repository = Repository::new();
    assert_eq!(repository.lint(&[], &[("FMT_FAILS", "1")]).0, 1);
    assert_eq!(repository.lint(&[], &[("CLIPPY_FAILS", "1")]).0, 1);
    let (code, output) = repository.lint(&[], &[("LINT_BASELINE", "missing")]);
    assert!(code == 2 && output.contains("git fetch --unshallow"), "{output}");
}
