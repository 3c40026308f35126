//! Restore drills.

use super::archive::segments;
use super::{Inspector, WITHIN, eventually, files};
use crate::sandbox::home::processes_of;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::backup::{backup, pilot};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, withheld};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::Instant;

/// The marker that [`replays_the_log`] writes after its backup.
pub(crate) const LATER: &str = "after-the-backup";
/// Text that marks the page to corrupt. No part of it repeats, so compression leaves it as it is.
pub(crate) const NEEDLE: &str = "q7Zk2Vx9Lm4Rb8Tw1Yc6Hn3Jd5Gf0Ps";

async fn request(stage: &Stage, queries: &[&str], flags: &[&str]) -> Result<String, StoryError> {
    let mut arguments = vec!["backup", "drill", stage.sandbox.set_name()];
    arguments.extend(queries.iter().flat_map(|query| ["--query", query]));
    arguments.extend(flags);
    Ok(pilot(stage, &arguments).await?.to_string())
}

/// Runs a drill that must pass, restart no member and leave nothing.
pub(crate) async fn passes(stage: &mut Stage, queries: &[&str]) -> Result<(), StoryError> {
    let before = stage.seen();
    let begun = Instant::now();
    let result = request(stage, queries, &[]).await?;
    stage.evidence.step("drill", begun.elapsed(), None, result);
    await_discarded(stage).await?;
    stage.seen().must_run(&before.pids_but(""), "by the drill")
}

/// Runs a drill that must fail with this text, and leave nothing.
pub(crate) async fn fails(stage: &mut Stage, queries: &[&str], text: &str) -> Result<(), StoryError> {
    let message = match request(stage, queries, &[]).await {
        Ok(result) => return Err(failed(format!("a drill passed instead of failing with {text:?}: {result}"))),
        Err(error) => error.to_string(),
    };
    must(message.contains(text), format!("the drill's error lacks {text:?}: {message}"))?;
    stage.evidence.fact("failed drill", message, true);
    await_discarded(stage).await
}

/// Runs a drill whose query the server must refuse with these words, which only `pilot errors` may show.
pub(crate) async fn is_refused(stage: &mut Stage, query: &str, words: &str) -> Result<(), StoryError> {
    let message = match request(stage, &[query], &[]).await {
        Ok(result) => return Err(failed(format!("a drill passed instead of failing with {words:?}: {result}"))),
        Err(error) => error.to_string(),
    };
    withheld::must_hold(stage, &message, words)?;
    stage.evidence.fact("failed drill", message, true);
    await_discarded(stage).await
}

/// The processes whose command line names a drill's copy or private server.
fn private_servers(stage: &Stage) -> Vec<String> {
    let mut found = Vec::new();
    for process in processes_of(stage.sandbox.options().layout.root()) {
        let command = fs::read_to_string(format!("/proc/{}/cmdline", process.pid)).unwrap_or_default();
        if command.contains("staged/drill") || command.contains("private-drill") {
            found.push(process.pid.to_string());
        }
    }
    found
}

fn volume_files(stage: &Stage) -> Vec<PathBuf> {
    files(&stage.sandbox.options().layout.root().join("volumes"))
}

async fn await_discarded(stage: &Stage) -> Result<(), StoryError> {
    eventually(async || {
        let left = volume_files(stage).into_iter().find(|file| file.to_string_lossy().contains("staged/drill/"));
        must(left.is_none(), format!("the drill has left {left:?}"))?;
        must(private_servers(stage).is_empty(), "the drill has left a server")
    })
    .await
}

/// Writes until the archive has three more segments, and returns the second.
pub(crate) async fn extend_archive<D: Inspector>(stage: &Stage) -> Result<PathBuf, StoryError> {
    let old = segments(stage);
    eventually(async || {
        D::mark(stage, &format!("filler-{:016x}", rand::random::<u64>())).await?;
        let new: Vec<PathBuf> = segments(stage).difference(&old).cloned().collect();
        let [_, middle, _, ..] = new.as_slice() else { return Err(failed("fewer than three new segments")) };
        Ok(middle.clone())
    })
    .await
}

/// Takes a backup once the pilots have finished their own.
pub(crate) async fn back_up<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    D::await_clean(stage).await?;
    eventually(async || backup(stage, "create").await).await.map(drop)
}

/// The queries find the marker [`LATER`], which only the log has.
pub(crate) async fn replays_the_log<D: Inspector>(stage: &mut Stage, queries: &[&str]) -> Result<(), StoryError> {
    D::mark(stage, LATER).await?;
    extend_archive::<D>(stage).await?;
    passes(stage, queries).await
}

pub(crate) async fn missing_segment_fails<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    fs::remove_file(extend_archive::<D>(stage).await?).map_err(failed)?;
    fails(stage, &[], "has a gap").await
}

/// A drill with a query that does not end starts over after all pilots are killed, and is then cancelled.
pub(crate) async fn interruptions_leave_nothing(stage: &mut Stage, endless: &str) -> Result<(), StoryError> {
    let before = stage.seen();
    request(stage, &[endless], &["--no-wait"]).await?;
    stage.until_true("a private server", WITHIN, || async { !private_servers(stage).is_empty() }).await?;
    let first = private_servers(stage);
    for pod in &before.pods {
        must(stage.sandbox.signal(&pod.name, "pilot", Signal::Kill), format!("{} runs no pilot", pod.name))?;
    }
    eventually(async || {
        let now = private_servers(stage);
        must(!now.is_empty() && now.iter().all(|pid| !first.contains(pid)), "the drill has not started over")
    })
    .await?;
    backup(stage, "cancel").await?;
    await_discarded(stage).await?;
    stage.evidence.fact("drill across killed pilots, then cancelled", "no copy and no server is left", true);
    eventually(async || stage.seen().must_run(&before.pids_but(""), "by the drill")).await
}

/// Bytes in the members' live files.
#[derive(Default)]
pub(crate) struct Spots(Vec<(PathBuf, u64)>);

impl Spots {
    /// Waits until each member has [`NEEDLE`] in a file with `part` in its path. Offsets are rounded down to `alignment`.
    pub(crate) async fn find(stage: &Stage, part: &str, alignment: usize) -> Result<Self, StoryError> {
        let mut spots = Self::default();
        for pod in stage.sandbox.pods() {
            spots.add(stage, &pod.name, part, alignment).await?;
        }
        Ok(spots)
    }

    /// As [`Self::find`], for one member.
    pub(crate) async fn add(
        &mut self,
        stage: &Stage,
        pod: &str,
        part: &str,
        alignment: usize,
    ) -> Result<(), StoryError> {
        let volume = stage.sandbox.options().layout.volume(&format!("data-{pod}"));
        let find = async || {
            let mut spots = Vec::new();
            for file in files(&volume).into_iter().filter(|file| file.to_string_lossy().contains(part)) {
                let content = fs::read(&file).map_err(failed)?;
                let matches = content.windows(NEEDLE.len()).enumerate().filter(|(_, at)| *at == NEEDLE.as_bytes());
                spots.extend(matches.map(|(offset, _)| (file.clone(), (offset - offset % alignment) as u64)));
            }
            must(!spots.is_empty(), format!("{pod} has not written the page"))?;
            Ok(spots)
        };
        self.0.extend(eventually(find).await?);
        self.0.dedup();
        Ok(())
    }

    /// Inverts the bytes in place. A second call undoes that.
    pub(crate) fn invert(&self) -> Result<(), StoryError> {
        for (path, offset) in &self.0 {
            let file = File::options().read(true).write(true).open(path).map_err(failed)?;
            let mut byte = [0];
            file.read_exact_at(&mut byte, *offset).map_err(failed)?;
            file.write_all_at(&[!byte[0]], *offset).map_err(failed)?;
        }
        Ok(())
    }

    /// A backup that is taken while the bytes are wrong passes its verification, but fails its drill, and then stays damaged.
    pub(crate) async fn fail_a_drill(&self, stage: &mut Stage) -> Result<(), StoryError> {
        self.invert()?;
        let created = eventually(async || backup(stage, "create").await).await;
        self.invert()?;
        created?;
        backup(stage, "verify").await?;
        fails(stage, &[], "corrupt").await?;
        let unverified = super::backup::refusal(stage, "verify").await?;
        must(unverified.contains("an earlier finding stands"), unverified)?;
        eventually(async || backup(stage, "create").await).await?;
        passes(stage, &[]).await
    }
}
