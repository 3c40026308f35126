//! The task's side of a call.

use super::{
    ARRIVES_WITHIN, AWAITED, Failure, Import, LARGEST_FILE, NONCE, Outcome, PRIVATE, PROGRESS, Progress, REPLY,
    REQUEST, Reply, Request, Source, Step, Survey, TURN, directory, transient,
};
use crate::backup::drill::released;
use crate::backup::require_space;
use crate::backup::staging::lock_file;
use crate::headroom::disk_shortage;
use crate::volume::Volume;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// A copy ends before it leaves the volume less than this.
const RESERVE: u64 = 256 << 20;
/// The findings must fit into a ConfigMap.
const MOST_FINDINGS: usize = 500;
/// The source is fenced only if a change arrives this quickly.
const CAUGHT_UP: Duration = Duration::from_secs(2);

/// One call, as a driver sees it.
pub struct Call {
    /// The recorded state.
    pub import: Import,
    /// How to reach the source.
    pub source: Source,
    config: PathBuf,
    volume: PathBuf,
    started: Instant,
    reported: Cell<u64>,
    /// What the driver has noted for the reply.
    noted: RefCell<Reply>,
}

impl Call {
    /// Reports how many of [`Survey::bytes`] are done.
    pub fn progress(&self, bytes: u64) {
        let seconds = self.started.elapsed().as_secs();
        if self.reported.replace(seconds) != seconds {
            // The work does not depend on it.
            let _ = self.private_file(PROGRESS, &serde_json::json!(Progress { bytes, seconds }).to_string());
        }
    }

    /// Lists how the copy differs in other things than rows. Together, the lists of one call replace the stored one.
    pub fn list_differences(&self, found: impl IntoIterator<Item = String>) {
        self.noted.borrow_mut().differences.get_or_insert_default().extend(found);
    }

    /// Names an object that has failed after the decision to open, with its remedy. The call goes on.
    pub fn leave_out(&self, finding: String) {
        self.noted.borrow_mut().left_out.push(finding);
    }

    /// Says why a part of the copy is made again, although the call succeeds.
    pub fn note_setback(&self, why: String) {
        self.noted.borrow_mut().setback = Some(why);
    }

    /// Sends an online import back to [`Step::Compare`] with its copy, once the call returns this failure.
    pub fn outdated(&self, why: String) -> Failure {
        self.noted.borrow_mut().outdated = Some(why.clone());
        Failure::Transient(why)
    }

    /// What [`Self::remember`] has kept in this pod under this name, if it was for the same `input`.
    pub fn recall<T: DeserializeOwned>(&self, name: &str, input: &str) -> Option<T> {
        let text = Volume::new(&self.config).read(&directory(&self.config).join(name), LARGEST_FILE).ok()?;
        let (sequence, kept_for, result): (u64, String, T) = serde_json::from_slice(&text).ok()?;
        (sequence == self.import.sequence && kept_for == input).then_some(result)
    }

    /// Keeps a costly result while the step repeats. `name` is that of a file.
    pub fn remember(&self, name: &str, input: &str, result: &impl Serialize) -> Outcome {
        self.private_file(name, &serde_json::json!([self.import.sequence, input, result]).to_string()).map(drop)
    }

    /// Writes a file that the server and its tools can read, and that no backup has.
    pub fn private_file(&self, name: &str, content: &str) -> Outcome<String> {
        let path = directory(&self.config).join(name);
        let volume = Volume::new(&self.config);
        if !volume.read(&path, LARGEST_FILE).is_ok_and(|found| found == content.as_bytes()) {
            volume.replace(&path, content.as_bytes(), PRIVATE).map_err(transient)?;
        }
        Ok(path.to_string_lossy().into_owned())
    }

    /// The failure of a read that has ended because a client of the source waited for it. Only a comparison is cheap to repeat.
    pub fn gave_way(&self, awaited: &str) -> Failure {
        let why = format!(
            "the import gave way to a client of the source that waited for {awaited}: pause such jobs until the import is \
             ready, or set `offline: true`"
        );
        if self.import.step == Step::Copy { Failure::Diverged(why) } else { Failure::Transient(why) }
    }

    /// Adds what the driver has noted.
    fn complete(&self, result: Outcome<Reply>) -> Outcome<Reply> {
        let Reply { mut differences, mut left_out, outdated, setback, .. } = self.noted.take();
        if outdated.is_some() {
            return Ok(Reply { outdated, driver: self.import.driver.clone(), ..Reply::default() });
        }
        differences.iter_mut().chain([&mut left_out]).for_each(shorten);
        result.map(|reply| Reply { differences, left_out, setback, ..reply })
    }

    /// Fails if the Secret no longer leads to the server that was checked.
    pub fn require_identity(&self, found: &str) -> Outcome {
        if self.import.only_checks() || found == self.import.survey.identity {
            return Ok(());
        }
        Err(Failure::Refused(format!(
            "{} is now another server than the one that was checked: make the source's Secret lead to that one again",
            self.source.host
        )))
    }
}

/// The calls of an import. Each can be interrupted at any point, and repeated on another primary.
#[allow(async_fn_in_trait, reason = "a task runs on one thread")]
pub trait Importer {
    /// What the driver keeps between calls. It is stored after each that succeeds, and holds no secret.
    type Saved: Default + Serialize + DeserializeOwned;

    /// Whether a database can get another name.
    const RENAMES: bool = false;

    /// Reads both sides, and tries the schema in a scratch database, which it drops again.
    async fn check(&self, call: &Call) -> Outcome<Survey>;
    /// Copies the databases, which admit no application. If the import is online, it also prepares the replication.
    async fn copy(&self, call: &Call, saved: &mut Self::Saved) -> Outcome;
    /// See [`Reply::incarnation`].
    async fn incarnation(&self, call: &Call) -> Outcome<String>;
    /// Keeps the replication running, and waits up to [`ARRIVES_WITHIN`] for all that the source has committed.
    async fn catch_up(&self, call: &Call, saved: &mut Self::Saved) -> Outcome<Duration>;
    /// Compares all rows, at the same logical moment on both sides.
    async fn compare(&self, call: &Call, saved: &Self::Saved) -> Outcome;
    /// Changes nothing on the source, and returns the statements that will lift the fence.
    async fn prepare(&self, call: &Call, saved: &mut Self::Saved) -> Outcome<Vec<String>>;
    /// Stops the source's writes, also across its restarts.
    async fn fence(&self, call: &Call, saved: &Self::Saved) -> Outcome;
    /// Fails unless the fence holds, and no transaction can still commit.
    async fn require_fence(&self, call: &Call) -> Outcome;
    /// Copies what does not replicate, and waits until a majority has everything.
    async fn finish(&self, call: &Call, saved: &mut Self::Saved) -> Outcome;
    /// Ends the replication and admits clients, without the source. An object that fails goes to [`Call::leave_out`].
    async fn open(&self, call: &Call, saved: &Self::Saved) -> Outcome;
    /// Whether the source's data has changed since [`Self::finish`].
    async fn is_written(&self, call: &Call, saved: &Self::Saved) -> Outcome<bool>;
    /// Runs [`Import::unfence`].
    async fn unfence(&self, call: &Call) -> Outcome;
    /// Drops the databases that are marked as unopened copies.
    async fn discard(&self, call: &Call) -> Outcome;
    /// Drops what an interrupted check has left in this cluster, without the source. It repeats while the import is cancelled.
    async fn drop_scratch(&self, _call: &Call) -> Outcome {
        Ok(())
    }
    /// Removes what [`Self::copy`] has put on the source.
    async fn release(&self, _call: &Call) -> Outcome {
        Ok(())
    }
}

/// Makes the requested call while the agent waits for it. `volume` is the data volume.
pub async fn serve(config: &Path, volume: &Path, importer: &impl Importer) -> io::Result<()> {
    let files = Volume::new(config);
    let directory = directory(config);
    let _turn = lock_file(files, &directory.join(TURN)).await?;
    let Request { nonce, import, source } =
        serde_json::from_slice(&files.read(&directory.join(REQUEST), LARGEST_FILE)?)?;
    if std::env::var(NONCE).ok() != Some(nonce) {
        return Err(io::Error::other("a later call has replaced this one"));
    }
    files.remove_file(&directory.join(REQUEST))?;
    let awaited = files.open(&directory.join(AWAITED))?;
    let call = Call {
        import,
        source,
        config: config.to_owned(),
        volume: volume.to_owned(),
        started: Instant::now(),
        reported: Cell::default(),
        noted: RefCell::default(),
    };
    let result = tokio::select! {
        biased;
        () = released(&awaited) => return Err(io::Error::other("the call was cancelled")),
        _ = disk_shortage(volume, RESERVE), if matches!(call.import.step, Step::Copy | Step::Compare) => {
            Err(Failure::Refused("the copy was about to fill the volume: expand the volumes".to_owned()))
        }
        result = Box::pin(run(importer, &call)) => call.complete(result),
    };
    files.replace(&directory.join(REPLY), &serde_json::to_vec(&result)?, PRIVATE)
}

async fn run<I: Importer>(importer: &I, call: &Call) -> Outcome<Reply> {
    let import = &call.import;
    let saved: Option<I::Saved> = serde_json::from_value(import.driver.clone()).map_err(transient)?;
    let saved = &mut saved.unwrap_or_default();
    let mut reply = Reply::default();
    match import.step {
        Step::Ready if import.survey.online => {
            reply.lag_millis = importer.catch_up(call, saved).await?.as_millis().try_into().ok();
            reply.incarnation = Some(importer.incarnation(call).await?);
        }
        Step::Check | Step::Ready => reply.survey = Some(check(importer, call).await?),
        Step::Copy => {
            importer.discard(call).await?;
            importer.release(call).await?;
            importer.copy(call, saved).await?;
        }
        Step::Compare => {
            reply.incarnation = Some(importer.incarnation(call).await?);
            importer.catch_up(call, saved).await?;
            importer.compare(call, saved).await?;
        }
        Step::Prepare => {
            reply.unfence = importer.prepare(call, saved).await?;
            require_ready(importer, call, saved).await?;
            reply.incarnation = Some(importer.incarnation(call).await?);
        }
        Step::Fence if import.fences() => importer.fence(call, saved).await?,
        Step::Fence => {}
        Step::Cancelled => importer.drop_scratch(call).await?,
        Step::Finish => {
            importer.require_fence(call).await?;
            if import.survey.online {
                importer.catch_up(call, saved).await?;
            }
            importer.finish(call, saved).await?;
            if import.compares_fenced() {
                importer.compare(call, saved).await?;
            }
            importer.require_fence(call).await?;
            if importer.is_written(call, saved).await? {
                return Err(Failure::Refused("a client still writes to the source: stop it".to_owned()));
            }
            reply.incarnation = Some(importer.incarnation(call).await?);
        }
        Step::Open => importer.open(call, saved).await?,
        Step::Release => importer.release(call).await?,
        Step::Done => reply.source_written = importer.is_written(call, saved).await?,
        Step::Unfence => importer.unfence(call).await?,
        Step::Discard => {
            importer.discard(call).await?;
            importer.release(call).await?;
        }
    }
    reply.driver = serde_json::json!(saved);
    Ok(reply)
}

async fn require_ready<I: Importer>(importer: &I, call: &Call, saved: &mut I::Saved) -> Outcome {
    if !call.import.survey.online {
        let blocker = check(importer, call).await?.blockers.into_iter().next();
        return blocker.map_or(Ok(()), |blocker| Err(Failure::Refused(blocker)));
    }
    let started = Instant::now();
    while importer.catch_up(call, saved).await? > CAUGHT_UP {
        if started.elapsed() > ARRIVES_WITHIN {
            let message = "the copy stays more than 2 s behind the source: promote it when there are fewer writes";
            return Err(Failure::Refused(message.to_owned()));
        }
    }
    Ok(())
}

async fn check<I: Importer>(importer: &I, call: &Call) -> Outcome<Survey> {
    let mut survey = importer.check(call).await?;
    let wanted = &call.import.source;
    if BTreeSet::from_iter(wanted.target_names()).len() < wanted.databases.len() {
        survey.blockers.push("two entries of `follow.server` lead to the same database: remove one".to_owned());
    }
    for (from, _) in wanted.rename.iter().flatten() {
        if !I::RENAMES || !wanted.databases.contains(from) {
            survey.blockers.push(format!("{from:?} cannot be renamed: remove it from `follow.server.rename`"));
        }
    }
    // The data is on the volume as itself, and for a while as the log that has written it.
    let needed = survey.bytes.saturating_mul(2).saturating_add(RESERVE);
    if require_space(&call.volume, needed).is_err() {
        survey
            .blockers
            .push(format!("the copy needs {} GiB free on each volume: expand them", needed.div_ceil(1 << 30)));
    }
    shorten(&mut survey.blockers);
    shorten(&mut survey.warnings);
    Ok(survey)
}

fn shorten(findings: &mut Vec<String>) {
    if findings.len() > MOST_FINDINGS {
        let more = findings.split_off(MOST_FINDINGS).len();
        findings.push(format!("{more} more are listed once these are resolved"));
    }
}
