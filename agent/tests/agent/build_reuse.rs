//! The README's test command reuses what its tour has compiled.

use std::collections::BTreeSet;
use std::process::Command;

/// One line for each crate that the workspace reaches through these kinds of dependencies, with its features.
fn crates(edges: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--workspace", "--edges", edges, "--prefix=none", "--format={p} [{f}]"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn tour_and_tests_build_shared_crates_with_the_same_features() {
    let tour = crates("normal,build");
    let tests = crates("normal,build,dev");
    let rebuilt: Vec<&String> = tour.difference(&tests).collect();
    assert!(
        rebuilt.is_empty(),
        "the tests enable more features of {rebuilt:#?}: add them to the last dependencies in simulation/Cargo.toml"
    );
}
