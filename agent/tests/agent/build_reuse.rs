//! The README's second command reuses what its first has compiled.

use std::collections::BTreeSet;
use std::process::Command;

/// One line for each crate that a build of these packages compiles, with its features.
fn crates(packages: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", packages, "--edges=normal,build", "--prefix=none", "--format={p} [{f}]"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn pilot_and_sandbox_build_shared_crates_with_the_same_features() {
    let pilot = crates("--package=agent");
    let workspace = crates("--workspace");
    let rebuilt: Vec<&String> = pilot.difference(&workspace).collect();
    assert!(
        rebuilt.is_empty(),
        "the workspace enables more features of {rebuilt:#?}: add them to the last dependencies in agent/Cargo.toml"
    );
}
