//! A private mount namespace for a run's disks.
//!
//! A new namespace copies the mounts of its parent, and a copy keeps a failed file system alive across a remount. Mounts in a private
//! namespace are copied by no other program, and vanish with the run.

use super::{DiskError, failed, run};
use std::env;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// Has the ID of the process that has entered its namespace.
const ENTERED: &str = "PILOTMESH_MOUNT_NAMESPACE";
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// Proves that this process has a mount namespace of its own.
#[derive(Clone, Copy)]
pub(crate) struct Namespace(());

/// Starts this program again in a new namespace, with the same process ID and arguments. There, the call returns.
pub(crate) fn enter_namespace() -> Result<Namespace, DiskError> {
    let pid = std::process::id().to_string();
    if env::var(ENTERED).is_ok_and(|entered| entered == pid) {
        return Ok(Namespace(()));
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

/// The boot ID that the processes in the run's namespace read. A launcher distinguishes a reboot from a crash by it.
pub(super) struct BootId {
    file: File,
}

impl BootId {
    /// Mounts a new file in the place of the kernel's, as container runtimes do.
    pub(super) fn mount(_proof: Namespace, path: &Path) -> Result<Self, DiskError> {
        let id = Self { file: File::create_new(path).map_err(failed("create", path))? };
        id.renew()?;
        run(Command::new("mount").arg("--bind").arg(path).arg(BOOT_ID))?;
        Ok(id)
    }

    pub(super) fn renew(&self) -> Result<(), DiskError> {
        let id = format!("{:08x}-0000-4000-8000-000000000000\n", rand::random::<u32>());
        self.file.write_all_at(id.as_bytes(), 0).map_err(failed("renew", Path::new(BOOT_ID)))
    }
}
