//! Containers of a sandbox: processes of this machine.

pub use crate::database::cassandra::databases;

use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::mpsc;

/// Every process of a container carries in this variable which start of a container it comes of.
const CONTAINER: &str = "PILOTMESH_CONTAINER";

/// What a container is started with.
#[derive(Debug, Clone)]
pub struct Start {
    /// Its pod's uid.
    pub pod: String,
    /// Its name in the pod.
    pub container: String,
    /// The program and its arguments, references resolved.
    pub argv: Vec<String>,
    /// Variables.
    pub env: BTreeMap<String, String>,
    /// Where its output goes.
    pub log: PathBuf,
}

/// How a container ended.
#[derive(Debug, Clone)]
pub struct Ended {
    /// Its pod's uid.
    pub pod: String,
    /// Its name.
    pub container: String,
    /// The process that ended.
    pub pid: u32,
    /// Exit code, if it ended by itself.
    pub code: Option<i32>,
    /// The signal that ended it.
    pub signal: Option<i32>,
}

/// A signal to a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// Please end.
    Term,
    /// End.
    Kill,
    /// Stand still.
    Stop,
    /// Go on.
    Continue,
}

/// Starts a container. When its first process ends all others are killed, as in a real one; then its end is told through `ended`.
///
/// Should the sandbox die, the kernel tells the container to end: nothing stays behind.
///
/// # Errors
/// When the program cannot be started or its log cannot be opened.
pub fn start(start: Start, ended: mpsc::UnboundedSender<Ended>) -> io::Result<u32> {
    if let Some(folder) = start.log.parent() {
        std::fs::create_dir_all(folder)?;
    }
    let log = std::fs::OpenOptions::new().create(true).append(true).open(&start.log)?;
    static STARTS: AtomicU64 = AtomicU64::new(0);
    let name = format!("{}-{}", std::process::id(), STARTS.fetch_add(1, Ordering::Relaxed));
    let mut child = Command::new("setpriv")
        .args(["--pdeathsig", "TERM", "--"])
        .args(&start.argv)
        // Its user's, and not the container's: pilots reach no API through a proxy.
        .env_remove("HTTPS_PROXY")
        .env_remove("https_proxy")
        .envs(&start.env)
        .env(CONTAINER, &name)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0)
        .spawn()?;
    let pid = child.id().ok_or_else(|| io::Error::other("the process exited immediately"))?;
    tokio::spawn(async move {
        let (code, signal) = match child.wait().await {
            Ok(status) => (status.code(), status.signal()),
            Err(error) => {
                tracing::error!(%error, pid, "cannot wait for a container to exit");
                (None, None)
            }
        };
        kill_all_marked(CONTAINER, &name).await;
        // Nobody listens any more when the sandbox ends.
        let _ = ended.send(Ended { pod: start.pod, container: start.container, pid, code, signal });
    });
    Ok(pid)
}

/// Every other process that has this variable so, whoever its parent is now and whatever its group; in the order of their ids.
pub(super) fn marked(variable: &str, value: &str) -> Vec<u32> {
    let mark = format!("{variable}={value}");
    let has_it = |pid: &u32| {
        // Another user's process cannot be read, and is none of ours.
        let environment = std::fs::read(format!("/proc/{pid}/environ"));
        environment.is_ok_and(|all| all.split(|byte| *byte == 0).any(|one| one == mark.as_bytes()))
    };
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids: BTreeSet<u32> = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    pids.into_iter().filter(|pid| *pid != std::process::id()).filter(has_it).collect()
}

/// Kills them, and what they start meanwhile, and returns when none runs any more.
async fn kill_all_marked(variable: &'static str, value: &str) {
    loop {
        // Reading the environment of a process can block while that process waits for a hung disk.
        let value = value.to_owned();
        let left = tokio::task::spawn_blocking(move || marked(variable, &value)).await.unwrap_or_default();
        if left.is_empty() {
            return;
        }
        // A server's children may have overwritten the mark with their titles.
        super::process_tree::kill(left.iter().copied());
        while left.iter().copied().any(runs) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Sends a signal to a process; one that has ended is not an error.
pub fn signal(pid: u32, signal: Signal) {
    let Some(target) = i32::try_from(pid).ok().and_then(rustix::process::Pid::from_raw) else {
        return;
    };
    let number = match signal {
        Signal::Term => rustix::process::Signal::TERM,
        Signal::Kill => rustix::process::Signal::KILL,
        Signal::Stop => rustix::process::Signal::STOP,
        Signal::Continue => rustix::process::Signal::CONT,
    };
    if let Err(error) = rustix::process::kill_process(target, number) {
        tracing::debug!(%error, pid, "cannot send a signal");
    }
}

/// The agent in a pilot's container. That is the first process itself while its watchdog has no child.
pub(crate) fn agent_in(container: u32) -> u32 {
    children(container).first().copied().unwrap_or(container)
}

/// Sends a signal to a pilot's container. Its watchdog would answer for a suspended agent, so both are suspended.
pub(crate) fn signal_pilot(container: u32, kind: Signal) {
    if matches!(kind, Signal::Stop | Signal::Continue) {
        signal(agent_in(container), kind);
    }
    signal(container, kind);
}

/// Whether a process runs: one that has ended and was not waited for does not.
pub fn runs(pid: u32) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/stat"))
        .is_ok_and(|stat| stat.rsplit_once(')').is_some_and(|(_, rest)| !rest.trim_start().starts_with('Z')))
}

/// The databases among the processes that a launcher has started: the rest are tools.
pub(crate) fn servers(launcher: u32, is_server: impl Fn(&str) -> bool) -> Vec<u32> {
    let is_database = |pid: &u32| {
        std::fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| is_server(&String::from_utf8_lossy(&line)))
    };
    children(launcher).into_iter().filter(is_database).collect()
}

/// The processes that a process has started.
pub(crate) fn children(pid: u32) -> Vec<u32> {
    std::fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"))
        .unwrap_or_default()
        .split_whitespace()
        .filter_map(|p| p.parse().ok())
        .chain(
            // Threads of the launcher start children too.
            std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten().flat_map(|task| {
                let text = std::fs::read_to_string(task.path().join("children")).unwrap_or_default();
                text.split_whitespace().filter_map(|p| p.parse().ok()).collect::<Vec<u32>>()
            }),
        )
        .collect::<BTreeSet<u32>>()
        .into_iter()
        .collect()
}

/// Resolves a container's variables and arguments as a kubelet does: `fieldRef`s from the pod, `$(NAME)` from the
/// variables.
pub fn resolve(
    pod: &Value,
    container: &Value,
    address: &str,
    given: &BTreeMap<String, String>,
) -> (Vec<String>, BTreeMap<String, String>) {
    let mut env = given.clone();
    for entry in container["env"].as_array().into_iter().flatten() {
        let Some(name) = entry["name"].as_str() else {
            continue;
        };
        let value = match entry["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
            Some("metadata.name") => pod["metadata"]["name"].as_str().unwrap_or_default().to_owned(),
            Some("metadata.namespace") => pod["metadata"]["namespace"].as_str().unwrap_or_default().to_owned(),
            Some("metadata.uid") => pod["metadata"]["uid"].as_str().unwrap_or_default().to_owned(),
            Some("status.podIP") => address.to_owned(),
            Some(other) => {
                tracing::warn!(field = other, "the sandbox does not support this downward API field");
                String::new()
            }
            None => expand(entry["value"].as_str().unwrap_or_default(), &env),
        };
        env.insert(name.to_owned(), value);
    }
    let mut argv = Vec::new();
    for part in ["command", "args"] {
        for text in container[part].as_array().into_iter().flatten() {
            argv.push(expand(text.as_str().unwrap_or_default(), &env));
        }
    }
    (argv, env)
}

fn expand(text: &str, env: &BTreeMap<String, String>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("$(") {
        out.push_str(&rest[..at]);
        let after = &rest[at + 2..];
        match after.find(')') {
            Some(end) => {
                match env.get(&after[..end]) {
                    Some(value) => out.push_str(value),
                    // As a kubelet: what it does not know stays as it is.
                    None => out.push_str(&rest[at..at + 3 + end]),
                }
                rest = &after[end + 1..];
            }
            None => {
                out.push_str(&rest[at..]);
                rest = "";
            }
        }
    }
    out.push_str(rest);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A container whose first process has started another one in a group of its own, as a launcher does: the ids of both.
    async fn with_a_child(log: PathBuf, ended: &mpsc::UnboundedSender<Ended>) -> (u32, u32) {
        let argv = ["sh", "-c", "setsid sh -c 'echo $$; sleep 100; true' & wait"].map(str::to_owned).into();
        let container = Start { pod: "a".into(), container: "b".into(), argv, env: BTreeMap::new(), log: log.clone() };
        let first = start(container, ended.clone()).expect("starts");
        loop {
            if let Some(child) = std::fs::read_to_string(&log).expect("a log").strip_suffix('\n') {
                return (first, child.parse().expect("an id"));
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    #[tokio::test]
    async fn with_its_first_process_everything_in_a_container_ends_and_nothing_in_another() {
        let folder = tempfile::tempdir().expect("a folder");
        let (ended, mut ends) = mpsc::unbounded_channel();
        let one = with_a_child(folder.path().join("one"), &ended).await;
        let other = with_a_child(folder.path().join("other"), &ended).await;
        for (first, child) in [one, other] {
            assert!(runs(child));
            signal(first, Signal::Kill);
            assert_eq!(ends.recv().await.expect("an end").pid, first);
            assert!(!runs(child));
        }
    }

    #[test]
    fn references_are_resolved_as_a_kubelet_does() {
        let env = BTreeMap::from([("A".to_owned(), "1".to_owned())]);
        assert_eq!(expand("x$(A)y$(B)$(", &env), "x1y$(B)$(");
    }
}
