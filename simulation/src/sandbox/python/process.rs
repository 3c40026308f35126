//! The Python process that all sessions of a script share. It exits when this program does, because its input ends.

use super::PythonError;
use crate::sandbox::distribution::Progress;
use crate::sandbox::distribution::conda::Release;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use tokio::sync::oneshot;

/// The callers that wait for an answer, by the ID of their request. It is `None` once the process has exited.
type Waiting = Mutex<Option<BTreeMap<u64, oneshot::Sender<Value>>>>;

/// A program that answers each line of JSON with one that has the same `id`, and either a `reply` or an `error` and its `code`.
pub(crate) struct Script {
    python: Release,
    source: &'static str,
    running: Mutex<Option<Arc<Process>>>,
}

impl Script {
    pub(crate) const fn new(python: Release, source: &'static str) -> Self {
        Self { python, source, running: Mutex::new(None) }
    }

    /// The running process. If there is none, this installs Python if necessary, and starts one.
    pub(super) async fn process(&'static self) -> Result<Arc<Process>, PythonError> {
        let find = move || -> Result<Arc<Process>, PythonError> {
            let mut running = lock(&self.running);
            if let Some(process) = running.as_ref().filter(|process| lock(&process.waiting).is_some()) {
                return Ok(Arc::clone(process));
            }
            let process = Arc::new(Process::start(self)?);
            *running = Some(Arc::clone(&process));
            Ok(process)
        };
        tokio::task::spawn_blocking(find).await.map_err(|_| PythonError::Exited)?
    }
}

pub(super) struct Process {
    requests: mpsc::Sender<Value>,
    waiting: Arc<Waiting>,
}

impl Process {
    fn start(script: &Script) -> Result<Self, PythonError> {
        let mut command = Command::new(script.python.find(Progress::Silent)?.bin.join("python3"));
        // In its own process group, Ctrl-C does not interrupt the requests in flight.
        command.args(["-I", "-c", script.source]).stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        let mut child = command.spawn().map_err(PythonError::Start)?;
        let input = child.stdin.take().ok_or(PythonError::Exited)?;
        let output = child.stdout.take().ok_or(PythonError::Exited)?;
        let (requests, queued) = mpsc::channel();
        let waiting = Arc::new(Mutex::new(Some(BTreeMap::new())));
        let callers = Arc::clone(&waiting);
        thread::spawn(move || write_requests(&queued, input));
        thread::spawn(move || {
            read_answers(output, &callers);
            *lock(&callers) = None;
            let status = child.wait();
            tracing::warn!(?status, "the Python client exited");
        });
        Ok(Self { requests, waiting })
    }

    /// Sends a request that has this ID, and waits for its answer.
    pub(super) async fn ask(&self, id: u64, request: Value) -> Result<Value, PythonError> {
        let (sender, answer) = oneshot::channel();
        lock(&self.waiting).as_mut().ok_or(PythonError::Exited)?.insert(id, sender);
        self.send(request);
        answer.await.map_err(|_| PythonError::Exited)
    }

    /// Sends a request without waiting.
    pub(super) fn send(&self, request: Value) {
        if self.requests.send(request).is_err() {
            tracing::debug!("the Python client takes no more requests");
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn write_requests(queued: &mpsc::Receiver<Value>, mut input: ChildStdin) {
    for request in queued {
        let line = format!("{request}\n");
        if input.write_all(line.as_bytes()).is_err() {
            return;
        }
    }
}

fn read_answers(output: ChildStdout, waiting: &Waiting) {
    for line in BufReader::new(output).lines().map_while(Result::ok) {
        let answer: Value = serde_json::from_str(&line).unwrap_or_default();
        let caller = answer["id"].as_u64().and_then(|id| lock(waiting).as_mut()?.remove(&id));
        if caller.is_none_or(|caller| caller.send(answer).is_err()) {
            tracing::trace!("no caller waits for an answer of the Python client");
        }
    }
}
