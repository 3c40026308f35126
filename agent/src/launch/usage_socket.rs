//! A socket that answers each connection with the container's CPU and memory, as JSON.

use crate::signs::cgroup::Usage;
use driver_core::memory::memory_limit;
use driver_core::volume::if_found;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};

const LONGEST_ANSWER: u64 = 4096;
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The memory limit with which the database was last started, and so sized. 0 if there was none.
#[derive(Clone, Default)]
pub(super) struct LimitAtStart(Arc<AtomicU64>);

impl LimitAtStart {
    pub(super) fn note_start(&self) {
        self.0.store(memory_limit().unwrap_or(0), Ordering::Relaxed);
    }
}

fn path_beside(main_socket: &Path) -> PathBuf {
    main_socket.with_extension("stat")
}

/// Fails if the launcher is from before this socket existed.
pub(crate) async fn read(main_socket: &Path) -> io::Result<Usage> {
    let mut answer = Vec::new();
    let mut stream = UnixStream::connect(path_beside(main_socket)).await?.take(LONGEST_ANSWER);
    tokio::time::timeout(ANSWER_WITHIN, stream.read_to_end(&mut answer)).await??;
    Ok(serde_json::from_slice(&answer)?)
}

/// Serves until the runtime stops.
pub(super) fn listen(main_socket: &Path, limit: LimitAtStart) -> io::Result<()> {
    remove(main_socket)?;
    let path = path_beside(main_socket);
    let listener = UnixListener::bind(&path)?;
    fs::set_permissions(&path, Permissions::from_mode(0o660))?;
    tokio::spawn(async move {
        loop {
            if let Err(error) = answer(&listener, &limit).await {
                tracing::debug!(%error, "cannot report the container's usage");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    });
    Ok(())
}

async fn answer(listener: &UnixListener, limit: &LimitAtStart) -> io::Result<()> {
    let (mut stream, _) = listener.accept().await?;
    let mut usage = Usage::of_own_container();
    usage.memory_limit_at_start = Some(limit.0.load(Ordering::Relaxed)).filter(|limit| *limit > 0);
    stream.write_all(&serde_json::to_vec(&usage)?).await
}

pub(super) fn remove(main_socket: &Path) -> io::Result<()> {
    if_found(fs::remove_file(path_beside(main_socket))).map(drop)
}
