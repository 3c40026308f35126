//! What `.ci/mutants` makes of how the tool ends.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Output};

/// Stands for `cargo`: as if there were three things to break since the first commit, and a hundred in all. It ends with `$CODE`, after
/// `$CAUGHT` were noticed and `$MISSED` were not.
const CARGO: &str = r#"#!/bin/sh
echo "$@" >>"$ROOT/asked"
case "$*" in
  *--in-diff*--list*) seq 3; exit ;;
  *--list*) seq 100; exit ;;
esac
while [ "$1" != --output ]; do shift; done
mkdir -p "$2/mutants.out"
seq "$CAUGHT" >"$2/mutants.out/caught.txt"
seq "$MISSED" >"$2/mutants.out/missed.txt"
seq 0 >"$2/mutants.out/timeout.txt"
exit "$CODE"
"#;

/// Runs it in a repository of its own, where it has passed on the first commit or never.
fn run(has_passed: bool, code: &str, caught: &str, missed: &str) -> (Output, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let root = folder.path();
    let put = |name: &str, text: &str| {
        let path = root.join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        std::fs::write(&path, text).expect("written");
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o755)).expect("may be run");
    };
    let git = |arguments: &[&str]| {
        let who = ["-c", "user.name=a", "-c", "user.email=a@b.example"];
        let output = Command::new("git").current_dir(root).args(who).args(arguments).output().expect("git starts");
        assert!(output.status.success(), "git {arguments:?}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    };
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.ci/mutants");
    put(".ci/mutants", &std::fs::read_to_string(script).expect("a script"));
    put("bin/cargo", CARGO);
    put("bin/cargo-mutants", "#!/bin/sh\n");
    git(&["init", "--quiet"]);
    git(&["add", "."]);
    git(&["commit", "--quiet", "--message", "first"]);
    let commit = git(&["rev-parse", "HEAD"]);
    let passed = serde_json::json!({ "mutants": { "of": "1", "commit": commit.trim() }, "planted": { "commit": "2" } });
    if has_passed {
        put(crate::shown::FILE, &format!("{passed:#}"));
    }
    let path = format!("{}:{}", root.join("bin").display(), std::env::var("PATH").unwrap_or_default());
    let output = Command::new(root.join(".ci/mutants"))
        .envs([("PATH", &*path), ("CODE", code), ("CAUGHT", caught), ("MISSED", missed)])
        .env("ROOT", root)
        .output()
        .expect("the script starts");
    (output, std::fs::read_to_string(root.join("asked")).expect("cargo was asked"))
}

fn passes(code: &str, caught: &str, missed: &str) -> bool {
    run(true, code, caught, missed).0.status.success()
}

#[test]
fn mutants_pass_where_nine_of_ten_are_caught_and_not_where_nothing_was_tested() {
    assert!(passes("0", "3", "0"));
    assert!(passes("2", "9", "1"));
    assert!(!passes("2", "8", "1"));
    assert!(!passes("0", "0", "0"), "nothing was tested");
    assert!(!passes("1", "3", "0"), "the tool was called with wrong arguments");
    assert!(!passes("4", "3", "0"), "the tests fail with nothing broken");
}

#[test]
fn mutants_are_of_what_has_changed_since_the_last_pass_and_else_a_sample_of_all() {
    let (output, asked) = run(true, "0", "3", "0");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(said.contains("since") && said.contains("first"), "{said}");
    assert!(asked.lines().all(|line| line.contains("--in-diff")), "{asked}");
    assert!(asked.lines().last().expect("a line").contains("--shard 0/1 "), "{asked}");
    let (_, asked) = run(false, "0", "3", "0");
    assert!(!asked.contains("--in-diff") && asked.lines().last().expect("a line").contains("/3 "), "{asked}");
}
