//! Removes a member from the voter list permanently. The launcher runs this, and repeats it until it succeeds.
//!
//! Only the primary changes the list, and only pilots reach the primary, so the task calls the pilot of its pod.

use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::link::{self, Reader};
use crate::volume::LEFT;
use driver_core::socket::SocketPath;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::UnixStream;
use tokio::time::timeout;

/// A pilot that is not frozen answers sooner.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

/// From the task, which may be older than the pilot.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    Leave,
}

/// From the pilot.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Answer {
    /// The primary has committed under a list without this member.
    Left,
    Failed(String),
}

/// Where the pilot listens, given the shared configuration directory.
pub(crate) fn socket(config: &Path) -> PathBuf {
    config.join("leave.sock")
}

/// Safe to repeat.
pub(crate) async fn run(launch: &Launch) -> Result<(), TaskError> {
    if launch.files.note(LEFT).map_err(failed("read from", &launch.files.root))?.is_some() {
        return Ok(());
    }
    let why = match call(&socket(&launch.config)).await {
        Ok(Answer::Left) => {
            // Without the note, a restarted pilot reports the member as a joiner until its pod ends.
            if let Err(error) = launch.files.write_note(LEFT, "left") {
                tracing::warn!(%error, "cannot note on the volume that the member has left");
            }
            return Ok(());
        }
        Ok(Answer::Failed(why)) => why,
        Err(error) => format!("its pilot does not answer ({error}): see the log of the container `pilot`"),
    };
    Err(TaskError::Refused(format!("the member has not left yet: {why}")))
}

pub(crate) async fn call(path: &Path) -> io::Result<Answer> {
    let socket = SocketPath::new(path)?;
    let mut stream = UnixStream::connect(socket.text()).await?;
    link::send(&mut stream, &Call::Leave).await?;
    let mut reader = Reader::new(stream);
    let answer = timeout(ANSWER_WITHIN, reader.next::<Answer>()).await??;
    answer.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
}
