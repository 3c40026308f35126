//! A running `sandbox up`, driven through its command line.

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Duration, Instant};

/// A process that is terminated when the test ends.
pub(crate) struct Daemon(Child);

impl Daemon {
    pub(crate) fn spawn(command: &mut Command) -> Self {
        Self(command.spawn().unwrap_or_else(|error| panic!("{command:?}: {error}")))
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if kill_process(Pid::from_child(&self.0), Signal::TERM).is_ok() {
            self.0.wait().expect("a child process");
        }
    }
}

pub(crate) struct Sandbox {
    _process: Daemon,
    program: PathBuf,
    directory: tempfile::TempDir,
}

impl Sandbox {
    /// Runs `sandbox up` with these flags, and waits until all members serve.
    pub(crate) fn start(program: &Path, flags: &str) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let events = directory.path().join("events");
        let process = Daemon::spawn(
            Command::new(program)
                .args(format!("up {flags} --json --dir").split(' '))
                .arg(directory.path().join("s"))
                .current_dir(&directory)
                .stdout(std::fs::File::create(&events).expect("a file")),
        );
        eventually("the sandbox is ready", || {
            let events = std::fs::read_to_string(&events).expect("a file");
            if events.contains("\"ready\"") { Ok(()) } else { Err(events) }
        });
        Self { _process: process, program: program.to_owned(), directory }
    }

    /// Runs a command such as `scale 4`.
    pub(crate) fn command(&self, words: &str) -> String {
        output(Command::new(&self.program).arg("--dir").arg(self.directory.path().join("s")).args(words.split(' ')))
    }

    /// The base URL of a pod's pilot.
    pub(crate) fn url(&self, pod: &str) -> String {
        self.urls().remove(pod).expect(pod)
    }

    /// The base URLs of all pilots, by pod.
    pub(crate) fn urls(&self) -> BTreeMap<String, String> {
        let status: Value = serde_json::from_str(&self.command("status --json")).expect("JSON");
        let pilots = status["pilots"].as_array().into_iter().flatten();
        pilots
            .filter_map(|pilot| pilot["name"].as_str().zip(pilot["stateUrl"].as_str()))
            .map(|(pod, url)| (pod.to_owned(), url.trim_end_matches("/state").to_owned()))
            .collect()
    }
}

/// The standard output of a command that must succeed.
pub(crate) fn output(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{command:?}: {stdout}{}", String::from_utf8_lossy(&output.stderr));
    stdout
}

/// Repeats a check until it succeeds. Its error describes what it saw instead.
pub(crate) fn eventually<T>(what: &str, mut check: impl FnMut() -> Result<T, String>) -> T {
    let deadline = Instant::now() + Duration::from_secs(180);
    loop {
        match check() {
            Ok(value) => return value,
            Err(seen) => assert!(Instant::now() < deadline, "gave up waiting until {what}: {seen}"),
        }
        std::thread::sleep(Duration::from_millis(300));
    }
}
