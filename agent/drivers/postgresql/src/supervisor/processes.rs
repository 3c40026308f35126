//! What `/proc` shows of the server's processes. Backends have their own process groups, and may outlive the postmaster.

use super::timelines::Segment;
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

const POLL: Duration = Duration::from_millis(10);
const SUSPENDED_EVERY: Duration = Duration::from_micros(100);
const WARN_EVERY: Duration = Duration::from_secs(10);

/// The process that replays WAL.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Startup {
    /// The segment that it last tried to open. `None` while it syncs the data directory.
    pub(super) segment: Option<Segment>,
    /// The bytes that it has read from and written to storage.
    traffic: u64,
}

impl Startup {
    /// Reads the title of the postmaster's startup process, which needs no connection.
    pub(super) fn find(postmaster: u32) -> Self {
        for pid in children(postmaster) {
            let title = read(pid, "cmdline");
            let Some(segment) = replayed_segment(&title) else { continue };
            let io = read(pid, "io");
            let counter = |name: &str| io.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<u64>().ok());
            let traffic = counter("read_bytes:").unwrap_or(0).wrapping_add(counter("write_bytes:").unwrap_or(0));
            return Self { segment: Some(segment), traffic };
        }
        Self::default()
    }

    /// A number that changes while it works.
    pub(super) fn progress(self) -> u64 {
        self.segment.map_or(0, |segment| segment.0).wrapping_add(self.traffic)
    }
}

/// The segment in a title such as `postgres: NAME: startup recovering 000000010000000000000003`.
///
/// It is `waiting for` a segment that has no file, as after a clone, whose WAL ends with a whole segment.
fn replayed_segment(title: &str) -> Option<Segment> {
    let (_, activity) = title.rsplit_once(": startup ")?;
    let name = activity.strip_prefix("recovering ").or_else(|| activity.strip_prefix("waiting for "))?;
    Segment::parse(name.trim_end_matches(['\0', ' ']))
}

/// What a child of the postmaster shows as its command line, such as `postgres: orders: app shop 10.0.0.7(5555) idle`.
pub(super) struct Title(Option<String>);

impl Title {
    pub(super) fn of(pid: u32) -> Self {
        Self::parse(&read(pid, "cmdline"))
    }

    /// A child that has just been forked has no title yet.
    fn parse(command_line: &str) -> Self {
        Self(
            command_line
                .strip_prefix("postgres")
                .filter(|rest| rest.starts_with(": "))
                .map(|title| title.trim_end_matches(['\0', ' ']).to_owned()),
        )
    }

    fn is_doing(&self, activity: &str) -> bool {
        // The client's address ends in a bracket, which tells a backend from the startup process.
        let before = self.0.as_ref().and_then(|title| title.strip_suffix(activity));
        before.is_some_and(|before| before.ends_with(") ") || before.ends_with("] "))
    }

    pub(super) fn has_user(&self, user: &str) -> bool {
        let forms = [format!(": {user} "), format!(": walsender {user} ")];
        self.0.as_ref().is_some_and(|title| forms.iter().any(|form| title.contains(form)))
    }

    /// Whether it is, or may turn out to be, a backend that has not finished its login.
    pub(super) fn logs_in(&self) -> bool {
        self.0.is_none() || ["initializing", "authentication", "startup"].into_iter().any(|step| self.is_doing(step))
    }

    /// Whether it is in the last step of its login.
    pub(super) fn is_authenticated(&self) -> bool {
        self.is_doing("startup")
    }

    /// Whether it is between transactions.
    pub(super) fn is_idle(&self) -> bool {
        self.is_doing("idle")
    }

    pub(super) fn ends_transaction(&self) -> bool {
        let awaits_standbys = self.0.as_ref().is_some_and(|title| title.contains(" waiting for "));
        awaits_standbys || self.is_doing("COMMIT") || self.is_doing("ROLLBACK")
    }
}

pub(super) fn children(parent: u32) -> Vec<u32> {
    // Not every kernel has this file.
    if let Ok(listed) = fs::read_to_string(format!("/proc/{parent}/task/{parent}/children")) {
        return listed.split_whitespace().filter_map(|pid| pid.parse().ok()).collect();
    }
    all().into_iter().filter(|pid| parent_in(&read(*pid, "stat")) == Some(parent)).collect()
}

/// The fields after the name, which may hold any character, are the state and the parent.
fn parent_in(stat: &str) -> Option<u32> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
}

pub(super) fn exists(pid: u32) -> bool {
    Path::new(&format!("/proc/{pid}")).exists()
}

/// A process that has already exited is no failure.
pub(super) fn signal(pid: u32, signal: Signal) {
    let Some(target) = i32::try_from(pid).ok().and_then(Pid::from_raw) else { return };
    if let Err(error) = kill_process(target, signal) {
        tracing::debug!(pid, ?signal, %error, "cannot signal a process");
    }
}

pub(super) fn signal_all(pids: &[u32], with: Signal) {
    for pid in pids {
        signal(*pid, with);
    }
}

/// Sends `SIGSTOP`, and blocks until it has taken effect. Returns false if that takes longer than `limit`.
pub(super) fn suspend(pids: &[u32], limit: Duration) -> bool {
    signal_all(pids, Signal::STOP);
    let began = Instant::now();
    let runs =
        |pid: &u32| read(*pid, "stat").rsplit_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'S', 'D']));
    while pids.iter().any(runs) {
        if began.elapsed() > limit {
            return false;
        }
        std::thread::sleep(SUSPENDED_EVERY);
    }
    true
}

/// Kills these programs where they work in `directory`, and returns once none is left.
pub(super) async fn end(programs: &[&str], directory: &Path) {
    let mut warned = Instant::now();
    loop {
        let left = working_in(programs, directory);
        if left.is_empty() {
            return;
        }
        if warned.elapsed() > WARN_EVERY {
            tracing::warn!(?left, "killed processes have not exited: check whether the volume hangs");
            warned = Instant::now();
        }
        for pid in left {
            signal(pid, Signal::KILL);
        }
        tokio::time::sleep(POLL).await;
    }
}

fn working_in(programs: &[&str], directory: &Path) -> Vec<u32> {
    let identify = |path: &Path| fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
    let Some(wanted) = identify(directory) else { return Vec::new() };
    let mut found = all();
    found.retain(|pid| programs.contains(&read(*pid, "comm").trim_end()));
    found.retain(|pid| identify(Path::new(&format!("/proc/{pid}/cwd"))) == Some(wanted));
    found
}

fn all() -> Vec<u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// Empty if the process has exited.
pub(super) fn read(pid: u32, file: &str) -> String {
    String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::process::Command;

    #[test]
    fn segment_is_read_from_the_startup_title() {
        let title = "postgres: orders: startup recovering 0000000300000001000000A2\0\0\0";
        assert_eq!(replayed_segment(title), Some(Segment(0x1_0000_00A2)));
        assert_eq!(replayed_segment("postgres: startup waiting for 00000001000000000000000A\0"), Some(Segment(0xA)));
        assert_eq!(replayed_segment("postgres: startup \0"), None);
        assert_eq!(replayed_segment("postgres: walreceiver streaming 0/3000000"), None);
    }

    #[test]
    fn title_tells_logins_from_sessions_and_from_the_servers_own_processes() {
        for (command_line, logs_in, is_idle) in [
            ("/usr/bin/postgres\0-D\0/data\0", true, false),
            ("postgres: orders: app shop 10.0.0.7(5555) authentication\0\0", true, false),
            ("postgres: app shop [local] startup \0", true, false),
            ("postgres: orders: startup \0", false, false),
            ("postgres: app shop ::1(5555) idle\0\0", false, true),
            ("postgres: app shop 10.0.0.7(5555) idle in transaction\0", false, false),
            ("postgres: walreceiver idle\0", false, false),
        ] {
            let title = Title::parse(command_line);
            assert_eq!((title.logs_in(), title.is_idle()), (logs_in, is_idle), "{command_line}");
        }
    }

    #[test]
    fn database_or_cluster_with_a_users_name_is_not_that_user() {
        assert!(Title::parse("postgres: orders: pilot postgres [local] startup").has_user("pilot"));
        assert!(Title::parse("postgres: walsender pilot 10.0.0.8(4444) startup").has_user("pilot"));
        assert!(!Title::parse("postgres: pilot: app pilot [local] startup").has_user("pilot"));
    }

    #[test]
    fn parent_is_found_after_any_name() {
        assert_eq!(parent_in("17 (a) 1 (b) S 42 17 17"), Some(42));
    }

    #[tokio::test]
    async fn only_the_program_in_the_directory_is_killed() {
        let (ours, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let sleep = |path: &Path| Command::new("sleep").arg("60").current_dir(path).kill_on_drop(true).spawn().unwrap();
        let mut leftover = sleep(ours.path());
        let mut bystander = sleep(other.path());
        while working_in(&["sleep"], ours.path()).is_empty() {
            tokio::time::sleep(POLL).await;
        }
        end(&["postgres"], ours.path()).await;
        assert!(leftover.try_wait().unwrap().is_none());
        end(&["sleep"], ours.path()).await;
        assert!(!leftover.wait().await.unwrap().success());
        assert!(bystander.try_wait().unwrap().is_none());
    }
}
