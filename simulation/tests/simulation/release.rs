//! Installs pilotmesh outside the checkout, from the release archive and from Git, and runs a cluster with it.
//!
//! Both use debug builds. `PILOT_E2E_DIST` names a finished release to test instead, and `PILOT_E2E_PILOT_BINARY` a static
//! pilot to package.

use crate::sandbox::{Sandbox, eventually, output};
use std::path::Path;
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

fn shell(directory: &Path, script: &str) -> String {
    let mut bash = Command::new("bash");
    // Build scripts watch the variables that cargo sets for this test, and would run again.
    for (name, _) in std::env::vars() {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            bash.env_remove(name);
        }
    }
    bash.env("ROOT", Path::new(ROOT).canonicalize().expect("the repository"));
    bash.env("TARGET", Path::new(env!("CARGO_TARGET_TMPDIR")).parent().expect("the target directory"));
    bash.env("SANDBOX", env!("CARGO_BIN_EXE_sandbox"));
    output(bash.args(["-euo", "pipefail", "-c", script]).current_dir(directory))
}

/// Forms a cluster and scales it out with the programs in `bin`.
fn run_cluster(bin: &Path, pilot: &str) {
    let sandbox = Sandbox::start(&bin.join("sandbox"), "--database model");
    sandbox.command("scale 4");
    eventually("four members serve", || {
        let status = output(Command::new(bin.join(pilot)).args(["status", "--url", &sandbox.url("cassandra-0")]));
        let rows = status.lines().filter(|line| line.starts_with("cassandra-") && line.contains(" serving "));
        if rows.count() == 4 { Ok(()) } else { Err(status) }
    });
}

#[test]
#[ignore = "builds a static pilot: `cargo e2e --shard install`"]
fn release_is_complete_and_its_archive_runs_a_cluster() {
    let directory = tempfile::tempdir().expect("a directory");
    let shell = |script| shell(directory.path(), script);
    shell(
        r#"if [ -n "${PILOT_E2E_DIST:-}" ]; then exec cp -r "$PILOT_E2E_DIST" dist; fi
        if [ -z "${PILOT_E2E_PILOT_BINARY:-}" ]; then
          host=$(rustc -vV | sed -n 's/^host: //p')
          CARGO_PROFILE_DEV_STRIP=symbols CARGO_PROFILE_DEV_DEBUG=0 RUSTFLAGS="-C target-feature=+crt-static" \
            cargo build --manifest-path "$ROOT/Cargo.toml" --target-dir "$TARGET" -p agent --bin pilot --target "$host"
          PILOT_E2E_PILOT_BINARY=$TARGET/$host/debug/pilot
        fi
        strip -o sandbox "$SANDBOX"
        "$ROOT"/.ci/release --output dist --pilot "$PILOT_E2E_PILOT_BINARY" --sandbox sandbox"#,
    );
    assert_eq!(shell("cd dist; sha256sum --check SHA256SUMS").matches(": OK").count(), 3);
    assert!(shell("tar -xOf dist/pilot-image-*.tar index.json").contains("/pilot:"));
    let rendered = shell(
        r#""$("$ROOT/.ci/helm")" template --kube-version 1.33.0 orders dist/*.tgz -f "$ROOT/docs/examples/orders-values.yaml""#,
    );
    assert!(rendered.contains("kind: StatefulSet"), "{rendered}");
    shell("mkdir bin; tar -xzf dist/pilotmesh-*.tar.gz --strip-components=1 -C bin");
    run_cluster(&directory.path().join("bin"), "kubectl-pilot");
}

/// Installs the last commit, so it also notices a needed file that was never committed.
#[test]
#[ignore = "builds the programs again: `cargo e2e --shard install`"]
fn programs_installed_from_git_run_a_cluster() {
    let directory = tempfile::tempdir().expect("a directory");
    shell(
        directory.path(),
        r#"flags=(--debug --config profile.dev.debug=0 --root . --target-dir "$TARGET/install")
        for crate in protocol policies steps engine; do flags+=(--config "profile.dev.package.$crate.opt-level=0"); done
        cargo install --locked --git "file://$ROOT" agent --bin pilot "${flags[@]}"
        cargo install --locked --git "file://$ROOT" simulation --bin sandbox "${flags[@]}""#,
    );
    run_cluster(&directory.path().join("bin"), "pilot");
}
