//! The runtime and the logs of a command.

#[cfg(target_env = "gnu")]
pub(super) mod allocator;
#[cfg(target_env = "gnu")]
pub(super) mod name_service;

use super::output::paint::Paint;
use anyhow::{Context, anyhow};
use tokio::runtime::Runtime;

/// One thread is enough for all but the agent.
pub(super) fn blocking<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    finish(runtime.context("cannot start")?, work)
}

/// Does the work, and ends with it: a thread that still asks a name service that is away, or a volume that hangs, is waited for
/// by nobody. What must be done is awaited by the work itself.
pub(super) fn finish<T>(runtime: Runtime, work: impl Future<Output = T>) -> T {
    let done = runtime.block_on(work);
    runtime.shutdown_background();
    done
}

/// Logs go to the standard error; `PILOT_LOG` filters them as `RUST_LOG` does elsewhere. Without it `info`.
pub(super) fn start_logs(json: bool) -> anyhow::Result<()> {
    let text = std::env::var("PILOT_LOG").unwrap_or_else(|_| "info".to_owned());
    let filter = tracing_subscriber::EnvFilter::try_new(&text).map_err(|error| {
        anyhow!("PILOT_LOG is `{text}` but must be a filter such as `info,agent::gossip=debug`: {error}")
    })?;
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    let begun = if json {
        builder.json().flatten_event(true).try_init()
    } else {
        builder.with_ansi(Paint::for_stderr().colours()).try_init()
    };
    begun.map_err(|error| anyhow!("cannot write logs: {error}"))
}
