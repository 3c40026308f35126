//! A private mount namespace for a run's disks.
//!
//! A new namespace copies the mounts of its parent, and a copy keeps a failed file system alive across a remount. Mounts in a private
//! namespace are copied by no other program, and vanish with the run.

use super::{DiskError, failed, run};
use std::env;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// Has the ID of the process that has entered its namespace.
const ENTERED: &str = "PILOTMESH_MOUNT_NAMESPACE";

/// Starts this program again in a new namespace, with the same process ID and arguments. There, the call returns.
pub(crate) fn enter_namespace() -> Result<(), DiskError> {
    let pid = std::process::id().to_string();
    if env::var(ENTERED).is_ok_and(|entered| entered == pid) {
        return Ok(());
    }
    // A refusal after the `exec` would end the run.
    run(unshare().arg("true"))?;
    let program = env::current_exe().map_err(failed("resolve", Path::new("/proc/self/exe")))?;
    let error = unshare().arg(&program).args(env::args_os().skip(1)).env(ENTERED, pid).exec();
    Err(failed("restart", &program)(error))
}

fn unshare() -> Command {
    let mut command = Command::new("unshare");
    command.args(["--mount", "--propagation=private", "--"]);
    command
}
