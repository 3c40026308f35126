//! Rewinds a diverged standby, and streams until it is consistent again.

use super::closed::Reach;
use super::postmaster::unreadable_control;
use super::server::Server;
use super::session::is_temporary;
use super::start::{self, CONSISTENT_ON, Prepared};
use super::upstream::{self, Source};
use super::waiting::{Interrupt, Pace, Unchanged, showing_progress};
use super::{Input, early_start, refused, seal, tool};
use crate::container::TaskError;
use crate::container::binaries::Binaries;
use election::Term;
use election::gate::{Outcome, Upstream};
use std::time::Duration;
use tokio::sync::oneshot;

/// `pg_rewind` needs a clean shutdown, which writes all dirty buffers.
const STOP_WITHIN: Duration = Duration::from_secs(600);
const CHECKPOINT_WITHIN: Duration = Duration::from_secs(900);

/// See [`election::gate::Action::Rewind`].
pub(super) async fn run(server: &Server, upstream: Upstream, interrupt: &Interrupt) -> Result<Outcome, TaskError> {
    let mut has_written = false;
    let result = rewind(server, upstream, interrupt, &mut has_written).await;
    match result {
        Ok(binaries) if has_written => {
            server.on_volume(start::note_rewound).await?;
            let control = binaries.control(&server.launch.files.data_dir).await?;
            Ok(Outcome::Copied(control.number(CONSISTENT_ON).map(Term).ok_or_else(unreadable_control)?))
        }
        Ok(_) => Ok(Outcome::Untouched),
        Err(error) if has_written => Err(error),
        Err(error) => {
            tracing::warn!(%error, "the rewind ended before it changed any file");
            server.end_tools().await;
            Ok(Outcome::Untouched)
        }
    }
}

/// See [`election::gate::Action::CatchUp`].
pub(super) async fn catch_up(server: &Server, upstream: Upstream) -> Result<(), TaskError> {
    let reach = server.closed().begin_following(upstream.term);
    let postmaster = Prepared::new(server).await?.start(server, Some(upstream), reach).await?;
    let consistent = async {
        let pace = Pace::new();
        let mut progress = Unchanged::new();
        loop {
            postmaster.check()?;
            match server.launch.access.supervisor().await {
                Ok(_) => return Ok::<(), TaskError>(()),
                Err(error) if is_temporary(&error) => {}
                Err(error) => return Err(error.into()),
            }
            let startup = postmaster.startup();
            server.progress(startup.progress(), None);
            progress.require_progress(startup)?;
            pace.pause().await;
        }
    };
    tokio::select! {
        result = consistent => result?,
        never = upstream::watch_replay(server) => match never {},
    }
    server.observe(|seen| seen.answers = true);
    server.on_volume(start::note_consistent).await
}

async fn rewind(
    server: &Server,
    upstream: Upstream,
    interrupt: &Interrupt,
    has_written: &mut bool,
) -> Result<Binaries, TaskError> {
    let data = &server.launch.files.data_dir;
    let binaries = Binaries::for_data(&server.launch, data).await?;
    let prepare = async {
        if let Err(error) = replay(server).await {
            tracing::warn!(%error, "the replay before the rewind failed, so the member is sealed again");
            server.closed().clean_state = None;
            // The gate clones after a rewind that gives up, but repeats one that it has interrupted.
            server.inputs.send(Input::ReplayFailed).map_err(refused)?;
            std::future::pending::<()>().await;
        }
        server.stop(STOP_WITHIN).await;
        let source = Source::find(server, upstream).await?;
        if binaries.major < 16 {
            require_checkpoints(server, &binaries, &source).await?;
        }
        let (stored, answer) = oneshot::channel();
        server.inputs.send(Input::MarkRewind(stored)).map_err(refused)?;
        answer.await.map_err(refused)?;
        Ok::<Source, TaskError>(source)
    };
    let source = interrupt.unless(prepare).await?;
    let conninfo = server.primary_conninfo(source.address).await;
    let mut command = binaries.command("pg_rewind");
    // Its own crash recovery would write WAL on the old timeline.
    command.args(["--progress", "--no-ensure-shutdown", "--target-pgdata"]).arg(data);
    command.arg("--source-server").arg(conninfo);
    tool::run(server, "pg_rewind", command, interrupt, |line| *has_written |= precedes_writes(line)).await?;
    Ok(binaries)
}

/// The `pg_rewind` of 15 takes each side's timeline from its last checkpoint, which lags behind a promotion for minutes.
///
/// It would then find no fork, or the wrong one. The primary can write a checkpoint, but a standby cannot, and is cloned.
async fn require_checkpoints(server: &Server, binaries: &Binaries, source: &Source) -> Result<(), TaskError> {
    let control = binaries.control(&server.launch.files.data_dir).await?;
    let replayed = control.number(CONSISTENT_ON).map(Term).ok_or_else(unreadable_control)?;
    if control.timeline() < Some(replayed) {
        return Err(refused("PostgreSQL 15 cannot rewind data that has no checkpoint on its last timeline"));
    }
    let mut primary = server.launch.access.member(source.address).await?;
    primary.set_deadline(CHECKPOINT_WITHIN);
    Ok(showing_progress(server, primary.execute("CHECKPOINT")).await?)
}

/// `pg_rewind` takes the end of the WAL from the control file, which has only what was replayed.
async fn replay(server: &Server) -> Result<(), TaskError> {
    early_start::finish(server).await?;
    if server.postmaster().is_none() {
        seal::resume(server, Reach::Pod).await?;
    }
    Ok(())
}

/// With `--progress`, `pg_rewind` prints these lines before it changes the first file.
fn precedes_writes(line: &str) -> bool {
    line.contains("need to copy") || tool::copied(line).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_plan_to_copy_announces_writes() {
        assert!(precedes_writes("pg_rewind: need to copy 50 MB (total source directory size is 70 MB)"));
        assert!(precedes_writes("    0/52114 kB (0%) copied"));
        assert!(!precedes_writes("pg_rewind: rewinding from last common checkpoint at 0/3022570 on timeline 3"));
        assert!(!precedes_writes("pg_rewind: no rewind required"));
    }
}
