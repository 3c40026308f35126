//! Limits the CPU or memory of some of the sandbox's processes.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

const ROOT: &str = "/sys/fs/cgroup";

/// The number of groups that this process has created.
static CREATED: AtomicU32 = AtomicU32::new(0);

#[derive(Debug, Clone, Copy)]
pub(crate) enum Limit {
    Millicores(u32),
    Mebibytes(u32),
}

/// A new cgroup. When it is dropped, its processes return to that of this process.
pub(crate) struct Cgroup {
    path: PathBuf,
    home: PathBuf,
}

impl Cgroup {
    pub(crate) fn create(limit: Limit) -> io::Result<Self> {
        let (controller, files, value) = match limit {
            // The default period is 100 ms.
            Limit::Millicores(share) => ("cpu", ["cpu.cfs_quota_us", "cpu.max"], u64::from(share) * 100),
            Limit::Mebibytes(size) => ("memory", ["memory.limit_in_bytes", "memory.max"], u64::from(size) << 20),
        };
        let [of_version_1, of_version_2] = files;
        let memberships = fs::read_to_string("/proc/self/cgroup")?;
        let name = format!("pilotmesh-{}-{}", std::process::id(), CREATED.fetch_add(1, Ordering::Relaxed));
        let (home, path, file) = if let Some(own) = membership(&memberships, controller) {
            let home = Path::new(ROOT).join(controller).join(own);
            (home.clone(), home.join(name), of_version_1)
        } else {
            let own = membership(&memberships, "").ok_or(io::ErrorKind::Unsupported)?;
            // In version 2, a group that has processes cannot limit its children.
            let path = Path::new(ROOT).join(own.with_file_name(name));
            (Path::new(ROOT).join(own), path, of_version_2)
        };
        fs::create_dir(&path)?;
        let group = Self { path, home };
        fs::write(group.path.join(file), value.to_string())?;
        Ok(group)
    }

    /// Its later children join too. The memory that it has already stays with its former group.
    pub(crate) fn add(&self, pid: u32) -> io::Result<()> {
        enter(&self.path, &pid.to_string())
    }

    /// How many of its processes the kernel has killed at the memory limit.
    pub(crate) fn kills(&self) -> io::Result<u32> {
        let read = |file: &str| fs::read_to_string(self.path.join(file));
        let events = read("memory.oom_control").or_else(|_| read("memory.events"))?;
        let count = events.lines().find_map(|line| line.strip_prefix("oom_kill ")?.parse().ok());
        count.ok_or_else(|| io::Error::other("the kernel does not count the kills"))
    }

    fn remove(&self) -> io::Result<()> {
        for pid in fs::read_to_string(self.path.join("cgroup.procs"))?.lines() {
            enter(&self.home, pid)?;
        }
        fs::remove_dir(&self.path)
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        // A process may fork or be exiting while the others are moved.
        for _ in 0..100 {
            if self.remove().is_ok() {
                return;
            }
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        tracing::warn!("cannot remove the cgroup {}", self.path.display());
    }
}

fn enter(group: &Path, pid: &str) -> io::Result<()> {
    match fs::write(group.join("cgroup.procs"), pid) {
        Err(error) if error.raw_os_error() == Some(rustix::io::Errno::SRCH.raw_os_error()) => Ok(()),
        result => result,
    }
}

/// The group in the hierarchy of this controller. The hierarchy of version 2 has an empty name.
fn membership<'a>(memberships: &'a str, controller: &str) -> Option<&'a Path> {
    memberships.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
        controllers.split(',').any(|name| name == controller).then_some(Path::new(path))
    })
}
