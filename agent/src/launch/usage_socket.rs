//! Two sockets that answer each connection with JSON: the container's CPU and memory, and the CPU time of its threads.

use crate::signs::cgroup::Usage;
use crate::signs::threads;
use driver_core::health::threads::Thread;
use driver_core::memory::memory_limit;
use driver_core::volume::if_found;
use serde::de::DeserializeOwned;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

/// The extensions of the sockets, which are beside the launcher's main one.
const USAGE: &str = "stat";
const THREADS: &str = "cpu";
/// Enough for 15,000 threads.
const LONGEST_ANSWER: u64 = 1 << 20;
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The memory limit with which the database was last started, and so sized. 0 if there was none.
#[derive(Clone, Default)]
pub(super) struct LimitAtStart(Arc<AtomicU64>);

impl LimitAtStart {
    pub(super) fn note_start(&self) {
        self.0.store(memory_limit().unwrap_or(0), Ordering::Relaxed);
    }
}

/// Fails if the launcher is from before this socket existed.
pub(crate) async fn read(main_socket: &Path) -> io::Result<Usage> {
    ask(&main_socket.with_extension(USAGE)).await
}

/// The same for the container's threads.
pub(crate) async fn read_threads(main_socket: &Path) -> io::Result<Vec<Thread>> {
    ask(&main_socket.with_extension(THREADS)).await
}

async fn ask<T: DeserializeOwned>(socket: &Path) -> io::Result<T> {
    let mut answer = Vec::new();
    let mut stream = UnixStream::connect(socket).await?.take(LONGEST_ANSWER);
    timeout(ANSWER_WITHIN, stream.read_to_end(&mut answer)).await??;
    Ok(serde_json::from_slice(&answer)?)
}

/// Serves until the runtime stops.
pub(super) fn listen(main_socket: &Path, limit: LimitAtStart) -> io::Result<()> {
    remove(main_socket)?;
    serve(&main_socket.with_extension(USAGE), move || {
        let mut usage = Usage::of_own_container();
        usage.memory_limit_at_start = Some(limit.0.load(Ordering::Relaxed)).filter(|limit| *limit > 0);
        serde_json::to_vec(&usage)
    })?;
    serve(&main_socket.with_extension(THREADS), || serde_json::to_vec(&threads::of_own_container()))
}

fn serve(socket: &Path, measure: impl Fn() -> serde_json::Result<Vec<u8>> + Send + Sync + 'static) -> io::Result<()> {
    let listener = UnixListener::bind(socket)?;
    fs::set_permissions(socket, Permissions::from_mode(0o660))?;
    tokio::spawn(async move {
        loop {
            if let Err(error) = answer(&listener, &measure).await {
                tracing::debug!(%error, "cannot report the container's usage");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    });
    Ok(())
}

async fn answer(listener: &UnixListener, measure: &impl Fn() -> serde_json::Result<Vec<u8>>) -> io::Result<()> {
    let (mut stream, _) = listener.accept().await?;
    let answer = measure()?;
    timeout(ANSWER_WITHIN, stream.write_all(&answer)).await?
}

pub(super) fn remove(main_socket: &Path) -> io::Result<()> {
    for extension in [USAGE, THREADS] {
        if_found(fs::remove_file(main_socket.with_extension(extension)))?;
    }
    Ok(())
}
