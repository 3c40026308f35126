//! Runs `pg_basebackup` or `pg_rewind`, and follows its progress.

use super::refused;
use super::server::Server;
use super::waiting::Interrupt;
use crate::container::{TaskError, failed};
use driver_core::server_text::withhold;
use std::collections::VecDeque;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

/// A tool prints its progress every second, except during a checkpoint, a listing of files or a sync.
const SILENCE: Duration = Duration::from_secs(15 * 60);
const LOG_EVERY: Duration = Duration::from_secs(10);
/// The lines that an error quotes.
const LAST_LINES: usize = 3;

/// Runs a tool to its end, however long that takes. `on_line` gets everything that it has printed, even if it is killed.
pub(super) async fn run(
    server: &Server,
    name: &'static str,
    mut command: Command,
    interrupt: &Interrupt,
    mut on_line: impl FnMut(&str),
) -> Result<(), TaskError> {
    // Its children are recognized by this directory.
    command.current_dir(server.launch.access.private_directory()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(failed("run", Path::new(name)))?;
    let stderr = child.stderr.take().ok_or_else(|| refused(format!("cannot read the output of {name}")))?;
    let mut lines = BufReader::new(stderr).split(b'\n');
    let mut output = Output { name, last: VecDeque::new(), logged: Instant::now() };
    let mut killed_for = None;
    loop {
        let next = async {
            let line = timeout(SILENCE, lines.next_segment()).await;
            let silent = || refused(format!("{name} has made no progress for {} minutes", SILENCE.as_secs() / 60));
            line.map_err(|_| silent())?.map_err(refused)
        };
        let next = if killed_for.is_some() { Ok(next.await?) } else { interrupt.unless(next).await };
        match next {
            Ok(Some(bytes)) => {
                let line = String::from_utf8_lossy(&bytes);
                on_line(&line);
                output.add(server, line.trim());
            }
            Ok(None) => break,
            Err(reason) => {
                child.kill().await.map_err(failed("kill", Path::new(name)))?;
                server.end_tools().await;
                killed_for = Some(reason);
            }
        }
    }
    let status = child.wait().await.map_err(failed("wait for", Path::new(name)))?;
    if status.success() {
        return Ok(());
    }
    let last = Vec::from(output.last).join("; ");
    Err(killed_for.unwrap_or_else(|| refused(format!("{name} ended with {status}: {}", withhold(last)))))
}

struct Output {
    name: &'static str,
    last: VecDeque<String>,
    logged: Instant,
}

impl Output {
    fn add(&mut self, server: &Server, line: &str) {
        if let Some((done, total)) = copied(line) {
            server.progress(done, Some(total));
            if self.logged.elapsed() > LOG_EVERY {
                tracing::info!(tool = self.name, "{line}");
                self.logged = Instant::now();
            }
            return;
        }
        tracing::info!(tool = self.name, "{line}");
        if self.last.len() == LAST_LINES {
            self.last.pop_front();
        }
        self.last.push_back(line.to_owned());
    }
}

/// The bytes that are copied and their total, from a line such as `120/960 kB (12%) copied`.
pub(super) fn copied(line: &str) -> Option<(u64, u64)> {
    let (done, total) = line.split_once(" kB (")?.0.trim().split_once('/')?;
    let bytes = |kilobytes: &str| kilobytes.parse::<u64>().ok()?.checked_mul(1024);
    Some((bytes(done)?, bytes(total)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_of_both_tools_is_read() {
        assert_eq!(copied("23674/23674 kB (100%), 0/1 tablespace"), Some((23674 << 10, 23674 << 10)));
        assert_eq!(copied("    0/52114 kB (0%) copied"), Some((0, 52114 << 10)));
        assert_eq!(copied("waiting for checkpoint"), None);
    }
}
