//! The server and the tools of one release.

use super::control::Control;
use super::exec::{self, Ending};
use super::user::NO_NAME;
use super::{TaskError, failed};
use crate::launch::{Launch, VARIABLE};
use crate::version::{self, major_of, parse_version};
use driver_core::health::crashes::REPLACE_MEMBER;
use driver_core::program::program_path;
use driver_core::server_text::withhold;
use policies::world::version::Version;
use protocol::backup::Failure;
use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use tokio::process::Command;

/// The categories that `LC_ALL` stands for, except that of messages.
const LOCALE_CATEGORIES: [&str; 5] = ["LC_COLLATE", "LC_CTYPE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME"];

/// A directory with `postgres` and its tools.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Binaries {
    /// `None` for those in `PATH`.
    bin: Option<PathBuf>,
    pub(crate) version: Version,
    pub(crate) major: u32,
}

impl Binaries {
    /// Those of the image.
    pub(crate) async fn installed(launch: &Launch) -> Result<Self, TaskError> {
        Self::at(launch.bin.as_deref()).await
    }

    /// Those that can open this data directory, or the image's if it is empty.
    pub(crate) async fn for_data(launch: &Launch, data: &Path) -> Result<Self, TaskError> {
        let installed = Self::installed(launch).await?;
        let needed = launch.files.major_of(data).map_err(failed("inspect", data))?;
        let mut previous = None;
        if needed.is_some_and(|major| major != installed.major) && launch.previous_bin.is_some() {
            previous = Some(Self::at(launch.previous_bin.as_deref()).await?);
        }
        let previous_major = previous.as_ref().map(|binaries| binaries.major);
        version::check(installed.major, previous_major, needed)
            .map_err(|unfit| TaskError::Refused(unfit.to_string()))?;
        let binaries = previous.unwrap_or(installed);
        version::check_release(&binaries.version).map_err(|unfit| TaskError::Refused(unfit.to_string()))?;
        Ok(binaries)
    }

    async fn at(bin: Option<&Path>) -> Result<Self, TaskError> {
        let path = program_path(bin, "postgres");
        let output = Command::new(&path).arg("--version").output().await.map_err(failed("run", &path))?;
        let Some(version) = parse_version(&printed(&path, &output)?) else {
            let path = path.display();
            return Err(TaskError::Refused(format!("`{path} --version` names no release: use the official image")));
        };
        Ok(Self { bin: bin.map(Path::to_owned), major: major_of(&version), version })
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        program_path(self.bin.as_deref(), name)
    }

    /// A tool that is killed when this process ends, or when it is dropped. Spawn it from the runtime's own thread.
    pub(crate) fn command(&self, name: &str) -> Command {
        let mut command = tied(&self.path(name), Ending::Kill);
        command.kill_on_drop(true);
        command
    }

    /// `postgres`, in a process group of its own. It shuts down immediately when this process ends.
    pub(crate) fn server(&self) -> Command {
        let mut command = tied(&self.path("postgres"), Ending::Quit);
        command.process_group(0);
        command
    }

    /// Runs a tool to its end, and returns what it has printed.
    pub(crate) async fn output<I, S>(&self, name: &str, arguments: I) -> Result<String, TaskError>
    where
        I: IntoIterator<Item = S>,
        S: AsRef<OsStr>,
    {
        let path = self.path(name);
        let mut command = self.command(name);
        command.args(arguments);
        printed(&path, &command.output().await.map_err(failed("run", &path))?)
    }

    /// The control file of a data directory, on which a server may be running.
    pub(crate) async fn control(&self, data: &Path) -> Result<Control, TaskError> {
        let path = self.path("pg_controldata");
        let damaged =
            || TaskError::Refused(format!("the control file in {} is damaged: {REPLACE_MEMBER}", data.display()));
        // A read that overlaps a write of the server fails its checksum.
        for _ in 0..3 {
            let mut command = Command::from(direct(&path));
            let output = command.arg("-D").arg(data).output().await.map_err(failed("run", &path))?;
            if !output.status.success() && has_lost_control_file(data) {
                return Err(damaged());
            }
            let text = printed(&path, &output)?;
            if !text.contains("CRC checksum") && !String::from_utf8_lossy(&output.stderr).contains("CRC checksum") {
                return Ok(Control(text));
            }
        }
        Err(damaged())
    }
}

/// `PG_CONTROL_FILE_SIZE`, which is the same in every version.
const CONTROL_FILE_BYTES: u64 = 8192;

/// Whether the control file is cut off, or missing from a directory that has data.
fn has_lost_control_file(data: &Path) -> bool {
    match std::fs::metadata(data.join("global/pg_control")) {
        Ok(file) => file.len() < CONTROL_FILE_BYTES,
        Err(error) => error.kind() == std::io::ErrorKind::NotFound && data.join("PG_VERSION").exists(),
    }
}

/// A program that changes nothing and ends at once, so that it need not be tied to this process.
pub(super) fn direct(program: &Path) -> std::process::Command {
    let mut command = std::process::Command::new(program);
    isolate(&mut command);
    command
}

fn tied(program: &Path, ending: Ending) -> Command {
    let mut command = exec::tied(program, ending);
    isolate(&mut command);
    Command::from(command)
}

/// Keeps the container's variables from redirecting a connection or translating a message.
fn isolate(command: &mut std::process::Command) {
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("PG") && !name.starts_with("PG_")) {
            command.env_remove(name);
        }
    }
    if let Some(locale) = env::var_os("LC_ALL").filter(|locale| !locale.is_empty()) {
        command.envs(LOCALE_CATEGORIES.map(|category| (category, locale.clone())));
    }
    command.env_remove("LC_ALL").env("LC_MESSAGES", "C").env_remove(VARIABLE).stdin(Stdio::null());
}

/// The output of a program that has succeeded.
pub(super) fn printed(program: &Path, output: &Output) -> Result<String, TaskError> {
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<&str> = errors.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let last = lines[lines.len().saturating_sub(3)..].join("; ");
    let name = program.file_name().unwrap_or_default().display();
    let (complaint, remedy) = NO_NAME;
    let remedy = if last.contains(complaint) { format!(": {remedy}") } else { String::new() };
    let failure = Failure::permanent(format!("{name} ended with {}: {}{remedy}", output.status, withhold(&last)));
    Err(Failure { server_text: last, ..failure }.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_file_is_lost_only_from_a_directory_with_data() {
        let data = tempfile::tempdir().unwrap();
        assert!(!has_lost_control_file(data.path()));
        std::fs::write(data.path().join("PG_VERSION"), "18").unwrap();
        assert!(has_lost_control_file(data.path()));
        std::fs::create_dir(data.path().join("global")).unwrap();
        for (bytes, is_lost) in [(0, true), (8192, false)] {
            std::fs::write(data.path().join("global/pg_control"), vec![0_u8; bytes]).unwrap();
            assert_eq!(has_lost_control_file(data.path()), is_lost);
        }
    }
}
