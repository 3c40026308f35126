//! Test clients in Python, which use the drivers that applications use.

mod process;

pub(crate) use process::Script;

use super::client::WriterSettings;
use super::distribution::FetchError;
use process::Process;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::OnceCell;

/// How long after a request's limit the script must have answered.
const GRACE: Duration = Duration::from_secs(5);

/// Numbers connections and requests.
static NEXT: AtomicU64 = AtomicU64::new(0);

#[derive(Debug, thiserror::Error)]
pub(crate) enum PythonError {
    #[error(transparent)]
    Fetch(#[from] FetchError),
    #[error("cannot start Python: {0}")]
    Start(std::io::Error),
    #[error("the Python client exited")]
    Exited,
    #[error("the Python client did not answer in time")]
    Timeout,
    /// The code is the server's, if it refused the whole command.
    #[error("{message}")]
    Failed { code: Option<i64>, message: String },
}

impl PythonError {
    pub(crate) fn has_code(&self, wanted: i64) -> bool {
        matches!(self, Self::Failed { code: Some(code), .. } if *code == wanted)
    }
}

/// A script's connections to one target. They open with the first request, and close when this is dropped.
pub(crate) struct Session {
    script: &'static Script,
    number: u64,
    target: Value,
    process: OnceCell<Arc<Process>>,
}

impl Session {
    /// `route` names the script's way of choosing among these members.
    pub(crate) fn new(script: &'static Script, route: &str, members: &[SocketAddr], settings: &WriterSettings) -> Self {
        let authority = settings.tls.as_ref().map(|tls| &tls.secret.authority);
        let target = json!({ "route": route, "hosts": members, "role": settings.role, "authority": authority });
        Self { script, number: NEXT.fetch_add(1, Ordering::Relaxed), target, process: OnceCell::new() }
    }

    /// Sends a request once, and returns its reply.
    pub(crate) async fn request(&self, mut request: Value, limit: Duration) -> Result<Value, PythonError> {
        let process = self.process.get_or_try_init(|| self.script.process()).await?;
        let id = NEXT.fetch_add(1, Ordering::Relaxed);
        request["id"] = json!(id);
        request["connection"] = json!(self.number);
        request["target"] = self.target.clone();
        request["seconds"] = json!(limit.as_secs_f64());
        let answered = tokio::time::timeout(limit + GRACE, process.ask(id, request)).await;
        let mut answer = answered.map_err(|_| PythonError::Timeout)??;
        if let Some(message) = answer["error"].as_str() {
            return Err(PythonError::Failed { code: answer["code"].as_i64(), message: message.to_owned() });
        }
        Ok(answer["reply"].take())
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        if let Some(process) = self.process.get() {
            process.send(json!({ "connection": self.number, "close": true }));
        }
    }
}
