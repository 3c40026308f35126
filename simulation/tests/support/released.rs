//! The releases from which this checkout can be upgraded. Each is built once, below `target/tmp`.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Pilots upgrade from the previous release only. What earlier ones stored is in `simulation/assets/released`.
pub(crate) const RELEASES: [Release; 1] = [Release {
    commit: "2715b3d58199207b9cdf41e3604707d5cc9330ec",
    version: "0.4.0",
    pilot_variable: "PILOT_E2E_RELEASED_PILOT",
}];

/// The root of this checkout.
pub(crate) const CHECKOUT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

#[derive(Clone, Copy)]
pub(crate) struct Release {
    commit: &'static str,
    /// What its `pilot version` prints.
    version: &'static str,
    /// The variable that names a prebuilt `pilot` of this release.
    pilot_variable: &'static str,
}

impl Release {
    /// The version, and the abbreviated commit, because a version can have several builds.
    pub(crate) fn name(self) -> String {
        format!("{}-{}", self.version, &self.commit[..8])
    }

    /// The directory for everything that is derived from this release.
    fn cache(self) -> PathBuf {
        cache().join(self.commit)
    }

    /// The source tree. If Git does not have it, reports the test as skipped.
    pub(crate) fn source(self) -> Option<PathBuf> {
        let _lock = lock("source");
        let source = self.cache().join("source");
        if source.exists() {
            return Some(source);
        }
        let lookup = Command::new("git").args(["-C", CHECKOUT, "cat-file", "-e", self.commit]).output();
        if !lookup.is_ok_and(|lookup| lookup.status.success()) {
            let reason = format!("this clone lacks {}: run `git fetch --unshallow`", self.name());
            summary::skipped(1, "compatibility", &reason);
            return None;
        }
        // An interrupted run must not leave a partial tree under the final name.
        let partial = self.cache().join("partial");
        let archive = self.cache().join("source.tar");
        std::fs::create_dir_all(&partial).expect("a directory");
        run(Command::new("git").args(["-C", CHECKOUT, "archive", self.commit, "--output"]).arg(&archive));
        run(Command::new("tar").arg("-xf").arg(&archive).arg("-C").arg(&partial));
        std::fs::rename(&partial, &source).expect("a rename");
        Some(source)
    }

    /// The `pilot` that this release's variable names, or else one built from [`Self::source`].
    pub(crate) fn pilot(self) -> Option<PathBuf> {
        let program = match std::env::var_os(self.pilot_variable) {
            Some(given) => PathBuf::from(given),
            None => self.build_pilot()?,
        };
        let program = program.canonicalize().unwrap_or_else(|error| panic!("{}: {error}", program.display()));
        let version = run(Command::new(&program).arg("version"));
        assert!(version.contains(self.version), "{} must name a build of {}", self.pilot_variable, self.name());
        Some(program)
    }

    fn build_pilot(self) -> Option<PathBuf> {
        let source = self.source()?;
        let program = self.cache().join("pilot");
        let target = Target::lock();
        if !program.exists() {
            run(target.cargo("build", &source).args(["--package", "agent", "--bin", "pilot"]));
            std::fs::rename(target.path.join("debug/pilot"), &program).expect("a rename");
        }
        Some(program)
    }
}

/// Exclusive use of the target directory that all trees share, so that their dependencies are built once.
struct Target {
    path: PathBuf,
    _lock: File,
}

impl Target {
    fn lock() -> Self {
        Self { path: cache().join("target"), _lock: lock("target") }
    }

    /// An unoptimized cargo command for `tree`.
    ///
    /// First removes the workspace's own artifacts, because cargo would take those of another tree for up to date.
    fn cargo(&self, subcommand: &str, tree: &Path) -> Command {
        if self.path.exists() {
            run(cargo("clean", tree, &self.path).arg("--workspace"));
        }
        cargo(subcommand, tree, &self.path)
    }
}

fn cache() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("compatibility")
}

/// Excludes other threads and processes until the file is dropped.
fn lock(name: &str) -> File {
    std::fs::create_dir_all(cache()).expect("a directory");
    let file = File::create(cache().join(format!("{name}.lock"))).expect("a file");
    file.lock().expect("a lock");
    file
}

fn cargo(subcommand: &str, tree: &Path, target: &Path) -> Command {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(tree).args([subcommand, "--locked", "--target-dir"]).arg(target);
    cargo.args(["--config", "profile.dev.debug=0", "--config", "profile.dev.incremental=false"]);
    for package in ["protocol", "policies", "steps", "engine", "election"] {
        cargo.arg("--config").arg(format!("profile.dev.package.{package}.opt-level=0"));
    }
    // Build scripts watch the variables that cargo sets for this test, and would run again.
    for (name, _) in std::env::vars() {
        if name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    cargo
}

/// The standard output of a command that must succeed.
pub(crate) fn run(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{command:?}: {stdout}{}", String::from_utf8_lossy(&output.stderr));
    stdout
}
