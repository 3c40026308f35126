//! A pilot's `/state`, for a command that reads it again and again.
//!
//! From the second read on, a stream of patches keeps a copy. Without a recent copy, `/state` is requested whole. That covers
//! a refusal and a lost connection, and its error is the one that the user sees.

use super::patch_stream::{self, Received};
use super::source::Source;
use serde_json::Value;
use std::time::Duration;
use tokio::sync::watch::{self, Receiver};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// A copy is not used beyond this age. The pilot sends a line every second.
const RECENT: Duration = Duration::from_secs(3);
/// The shortest time between two attempts to open a stream to one pilot.
const RETRY_AFTER: Duration = Duration::from_secs(30);

/// Reads the state repeatedly, from one pilot at a time.
#[derive(Default)]
pub(in crate::cli) struct LiveState {
    /// The pilot that was read last.
    pilot: Option<String>,
    stream: Option<Stream>,
}

impl LiveState {
    /// The state of this pilot.
    pub(in crate::cli) async fn of(&mut self, source: &Source) -> anyhow::Result<Value> {
        let pilot = Some(source.address());
        if self.pilot != pilot {
            self.pilot = pilot;
            self.stream = None;
            return source.get("/state").await;
        }
        if let Some(state) = self.recent() {
            return Ok(state);
        }
        let state: Value = source.get("/state").await?;
        if self.stream.as_ref().is_none_or(Stream::is_due_for_retry) {
            self.stream = Some(Stream::open(source.clone()));
        }
        Ok(state)
    }

    /// The coordinator's state. `best` finds a pilot, and runs only if the stream does not come from the coordinator.
    pub(in crate::cli) async fn of_coordinator(
        &mut self,
        best: impl Future<Output = anyhow::Result<Source>>,
    ) -> anyhow::Result<Value> {
        if let Some(state) = self.recent().filter(is_from_coordinator) {
            return Ok(state);
        }
        let source = best.await?;
        self.of(&source).await
    }

    fn recent(&self) -> Option<Value> {
        let stream = self.stream.as_ref().filter(|stream| !stream.task.is_finished())?;
        let copy = stream.copy.borrow();
        let received = copy.as_ref().filter(|received| received.at.elapsed() < RECENT)?;
        Some(received.state.clone())
    }
}

/// Whether the pilot that served this state is the coordinator.
pub(in crate::cli) fn is_from_coordinator(state: &Value) -> bool {
    state["self"]["name"] == state["coordinator"]["pilot"]
}

/// A task that reads patches while the command does other work. It ends when this is dropped.
struct Stream {
    copy: Receiver<Option<Received>>,
    task: JoinHandle<()>,
    opened: Instant,
}

impl Stream {
    fn open(source: Source) -> Self {
        let (sender, copy) = watch::channel(None);
        let task = tokio::spawn(async move {
            let Err(error) = patch_stream::follow(&source, &sender).await;
            tracing::debug!(%error, "polling /state, because the stream of its changes has ended");
        });
        Self { copy, task, opened: Instant::now() }
    }

    fn is_due_for_retry(&self) -> bool {
        self.task.is_finished() && self.opened.elapsed() >= RETRY_AFTER
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::cluster::fetch::AskArgs;
    use crate::http::sample::{decisions, state};
    use crate::http::{Board, Handle, Health, MOST_WATCHERS, serve};
    use protocol::admin::AdminReports;
    use std::net::SocketAddr;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    const PATIENCE: Duration = Duration::from_secs(20);

    fn publish(board: &Board, version: &str) {
        let mut state = state();
        state.me.version = version.to_owned();
        board.set(state, AdminReports::new(), decisions(), Health { alive: Ok(()), started: true, ready: Vec::new() });
    }

    async fn pilot(address: SocketAddr, version: &str) -> (Board, Handle, Source) {
        let board = Board::new();
        publish(&board, version);
        let handle = serve(address, board.clone()).await.unwrap();
        let source = Source::Url(AskArgs { url: handle.address().to_string(), timeout: PATIENCE });
        (board, handle, source)
    }

    fn any_port() -> SocketAddr {
        ([127, 0, 0, 1], 0).into()
    }

    async fn until(condition: impl Fn() -> bool) {
        let deadline = Instant::now() + PATIENCE;
        while !condition() {
            assert!(Instant::now() < deadline, "the condition was not met in time");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    fn streams(live: &LiveState, version: &str) -> bool {
        live.recent().is_some_and(|state| state["self"]["version"] == version)
    }

    fn has_ended(live: &LiveState) -> bool {
        live.stream.as_ref().unwrap().task.is_finished()
    }

    #[tokio::test]
    async fn second_read_opens_a_stream_that_follows_the_coordinator() {
        let (board, _handle, source) = pilot(any_port(), "one").await;
        let mut live = LiveState::default();
        live.of(&source).await.unwrap();
        assert!(live.stream.is_none());
        live.of(&source).await.unwrap();
        until(|| streams(&live, "one")).await;

        publish(&board, "two");
        until(|| streams(&live, "two")).await;
        let state = live.of_coordinator(async { Err(anyhow::anyhow!("no search is needed")) }).await.unwrap();
        assert_eq!(state["self"]["version"], "two");

        let (_board, _other_handle, other) = pilot(any_port(), "other").await;
        assert_eq!(live.of(&other).await.unwrap()["self"]["version"], "other");
    }

    #[tokio::test]
    async fn lost_pilot_is_an_error_and_is_followed_when_it_returns() {
        let (_board, handle, source) = pilot(any_port(), "one").await;
        let address = handle.address();
        let mut live = LiveState::default();
        live.of(&source).await.unwrap();
        live.of(&source).await.unwrap();
        until(|| streams(&live, "one")).await;

        drop(handle);
        until(|| has_ended(&live)).await;
        let error = live.of(&source).await.unwrap_err().to_string();
        assert!(error.contains(&format!("cannot read http://{address}/state")), "{error}");

        let _returned = pilot(address, "two").await;
        live.stream.as_mut().unwrap().opened -= RETRY_AFTER;
        assert_eq!(live.of(&source).await.unwrap()["self"]["version"], "two");
        until(|| streams(&live, "two")).await;
    }

    #[tokio::test]
    async fn refused_stream_falls_back_to_polling() {
        let (board, handle, source) = pilot(any_port(), "one").await;
        let mut watchers = Vec::new();
        for _ in 0..MOST_WATCHERS {
            let mut watcher = TcpStream::connect(handle.address()).await.unwrap();
            watcher.write_all(b"GET /state/watch HTTP/1.0\r\n\r\n").await.unwrap();
            watcher.read_u8().await.unwrap();
            watchers.push(watcher);
        }
        let mut live = LiveState::default();
        live.of(&source).await.unwrap();
        live.of(&source).await.unwrap();
        until(|| has_ended(&live)).await;

        publish(&board, "two");
        assert_eq!(live.of(&source).await.unwrap()["self"]["version"], "two");
    }
}
