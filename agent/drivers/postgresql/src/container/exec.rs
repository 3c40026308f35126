//! Ties a program's life to its parent's. The child must request that itself, so it passes through `pilot postgresql exec`.

use super::{TaskError, failed};
use crate::NAME;
use driver_core::system::die_with_parent;
use rustix::process::{Pid, Signal, getppid};
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The arguments of `pilot postgresql exec`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Exec {
    /// End the program with SIGQUIT, which a postmaster passes on to its backends, instead of SIGKILL.
    #[arg(long)]
    quit: bool,
    /// The process that the program must not outlive.
    parent: i32,
    /// The program and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// What the program gets when the thread that has spawned it ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Kill,
    Quit,
}

impl Exec {
    /// Returns only if it fails.
    pub(crate) fn run(self) -> Result<(), TaskError> {
        let program = PathBuf::from(self.command.first().cloned().unwrap_or_default());
        let signal = if self.quit { Signal::QUIT } else { Signal::KILL };
        die_with_parent(signal).map_err(|error| failed("supervise", &program)(error.into()))?;
        if getppid() != Pid::from_raw(self.parent.max(0)) {
            return Err(TaskError::Refused(format!("{} is not run, because its parent has ended", program.display())));
        }
        let error = Command::new(&program).args(self.command.iter().skip(1)).exec();
        Err(failed("run", &program)(error))
    }
}

/// A command that becomes `program`, with the same process ID.
pub(super) fn tied(program: &Path, ending: Ending) -> Command {
    // The link also leads to a binary that has been replaced since this process started.
    let mut command = Command::new("/proc/self/exe");
    let mut own = std::env::args_os();
    command.arg0(own.next().unwrap_or_default());
    // The binary may have `pilot` as a subcommand.
    command.args(own.take_while(|argument| argument != NAME));
    command.args([NAME, "exec"]);
    if ending == Ending::Quit {
        command.arg("--quit");
    }
    command.arg(std::process::id().to_string()).arg("--").arg(program);
    command
}
