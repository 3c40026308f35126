//! Runs the manual's commands as they are printed, in a directory with the test's own input files.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs, io};
use tempfile::TempDir;

const PAGES: [&str; 11] = [
    include_str!("../../../../docs/databases/search/adopt.md"),
    include_str!("../../../../docs/tasks/install.md"),
    include_str!("../../../../docs/tasks/inject.md"),
    include_str!("../../../../docs/databases/search/configure.md"),
    include_str!("../../../../docs/databases/etcd/configure.md"),
    include_str!("../../../../docs/databases/etcd/adopt.md"),
    include_str!("../../../../docs/databases/etcd/operations.md"),
    include_str!("../../../../docs/troubleshooting/lost-volumes.md"),
    include_str!("../../../../docs/tasks/backup.md"),
    include_str!("../../../../docs/tasks/restore.md"),
    include_str!("../../../../docs/tasks/adopt.md"),
];

/// The first command in the manual that begins with this text.
pub(crate) fn told(begin: &str) -> Result<&'static str, String> {
    let mut lines = PAGES.iter().flat_map(|page| page.lines()).map(str::trim);
    lines.find(|line| line.starts_with(begin)).ok_or(format!("no page has the command `{begin}`"))
}

/// A user's working directory, with the chart, the policy presets and `pilot`.
pub(crate) struct Shell(TempDir);

impl Shell {
    pub(crate) fn new() -> io::Result<Self> {
        let shell = Self(tempfile::tempdir()?);
        for directory in ["bootstrap", "policies"] {
            symlink(
                Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(directory),
                shell.0.path().join(directory),
            )?;
        }
        shell.write("bin/pilot", "#!/bin/sh\nexec \"$TEST_PROGRAM\" pilot \"$@\"\n").map_err(io::Error::other)?;
        fs::set_permissions(shell.0.path().join("bin/pilot"), fs::Permissions::from_mode(0o755))?;
        Ok(shell)
    }

    pub(crate) fn write(&self, file: &str, text: &str) -> Result<(), String> {
        let path = self.0.path().join(file);
        let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&path, text));
        written.map_err(|error| format!("cannot write {file}: {error}"))
    }

    /// Returns the standard output of a command line.
    pub(crate) fn run(&self, line: &str) -> Result<String, String> {
        let failed = |error: io::Error| format!("{line}: {error}");
        let path = format!("{}/bin:{}", self.0.path().display(), env::var("PATH").unwrap_or_default());
        let output = Command::new("bash")
            .args(["-o", "pipefail", "-c", line])
            .current_dir(self.0.path())
            .env("PATH", path)
            .env("TEST_PROGRAM", env::current_exe().map_err(failed)?)
            .stdin(Stdio::null())
            .output()
            .map_err(failed)?;
        let [out, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        if output.status.success() { Ok(out.into_owned()) } else { Err(format!("{line}: {out} {errors}")) }
    }
}
