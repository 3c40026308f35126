//! The server's `fsync` lock, under which its files can be copied.
//!
//! It outlives its connection, and stops the member's replication. So its holder first leaves a note, and holds a file lock
//! that ends with the holder. A note without a holder makes the next probe unlock the server.

use super::need::Need;
use super::server;
use crate::Mongo;
use crate::import::fence;
use crate::volume::Files;
use crate::wire::{Client, WireError, integer, within};
use bson::doc;
use driver_core::backup::staging::{lock_file, try_lock_file};
use driver_core::standby::{FENCE, is_fenced};
use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

const NOTE: &str = "mongodb-locked";
/// The code of the answer to `fsyncUnlock` from a server that is not locked.
const NOT_LOCKED: i32 = 20;
/// How long the server may work on a request for the lock. It takes a checkpoint first.
const LOCK_WITHIN: Duration = Duration::from_secs(600);
const UNLOCK_WITHIN: Duration = Duration::from_secs(60);
/// How often the holder asks whether the replica set needs the member.
pub(super) const ASK_EVERY: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The limit for one attempt to release an abandoned lock.
const ABANDONED_WITHIN: Duration = Duration::from_secs(1);

/// Why the server was not locked all the time.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LockError {
    #[error("cannot keep the note {NOTE} on the volume: {0}")]
    Note(#[from] io::Error),
    #[error("cannot lock MongoDB's files: {0}")]
    Lock(WireError),
    #[error("MongoDB was restarted or unlocked while its files were read: {0}")]
    Lost(WireError),
    #[error("the backup has given way: {0}")]
    Needed(Need),
}

/// A locked server. If this is dropped, [`release_abandoned`] unlocks it.
pub(crate) struct Lock<'a> {
    files: &'a Files,
    /// The connection ends with the server, so its answer to the release shows that there was no restart.
    pub(crate) client: Client,
    /// Whether an earlier holder may have left a lock. The server counts them.
    has_inherited: bool,
    requested: Instant,
    asked: Instant,
    _holder: File,
}

impl<'a> Lock<'a> {
    pub(crate) async fn acquire(files: &'a Files, mut client: Client) -> Result<Self, LockError> {
        let holder = lock_file(files.volume(), &holder_file(files)).await?;
        let has_inherited = files.note(NOTE)?.is_some();
        // A new text renews the note's age.
        files.write_note(NOTE, &format!("{:08x}", rand::random::<u32>()))?;
        let requested = Instant::now();
        within(LOCK_WITHIN, client.admin(doc! { "fsync": 1, "lock": true })).await.map_err(LockError::Lock)?;
        Ok(Self { files, client, has_inherited, requested, asked: Instant::now(), _holder: holder })
    }

    /// Fails if the replica set needs the member now. Writes may wait for it during the first `pause` of the lock.
    ///
    /// It asks only once in [`ASK_EVERY`].
    pub(crate) async fn require_spare(&mut self, pause: Duration) -> Result<(), LockError> {
        if self.asked.elapsed() < ASK_EVERY {
            return Ok(());
        }
        self.asked = Instant::now();
        let need = within(ANSWER_WITHIN, self.need()).await.map_err(LockError::Lost)?;
        match need {
            Some(Need::Majority) if self.requested.elapsed() + ASK_EVERY < pause => Ok(()),
            Some(need) => Err(LockError::Needed(need)),
            None => Ok(()),
        }
    }

    async fn need(&mut self) -> Result<Option<Need>, WireError> {
        // A move to another site waits for every member's fence, and its writes have stopped meanwhile.
        if is_fenced(self.files.volume(), &self.files.staging_dir(FENCE)) && !fence::is_set(&mut self.client).await? {
            return Ok(Some(Need::Fence));
        }
        server::need(&mut self.client).await
    }

    /// Unlocks the server. What was read from its files is consistent only if this succeeds.
    pub(crate) async fn release(mut self) -> Result<Client, LockError> {
        let left = within(UNLOCK_WITHIN, unlock(&mut self.client)).await.map_err(LockError::Lost)?;
        if self.has_inherited && left > 0 {
            within(UNLOCK_WITHIN, unlock_all(&mut self.client)).await.map_err(LockError::Lost)?;
        }
        self.files.remove_note(NOTE)?;
        Ok(self.client)
    }
}

/// Whether the volume has the note of a lock, or cannot be read.
pub(crate) fn is_noted(files: &Files) -> bool {
    files.volume().exists(&files.root.join(NOTE)).unwrap_or(true)
}

/// Unlocks the server if the lock's holder has gone.
pub(crate) async fn release_abandoned(mongo: Mongo, address: IpAddr) {
    if let Err(error) = try_release(&mongo, address).await {
        tracing::debug!(%error, "cannot release the lock of an interrupted copy yet");
    }
}

/// Takes the place of a holder that has gone. Returns its file lock, and the time of its note.
fn succeed_holder(files: &Files) -> io::Result<Option<(File, SystemTime)>> {
    let Some(holder) = try_lock_file(files.volume(), &holder_file(files))? else { return Ok(None) };
    let written = files.volume().metadata(&files.root.join(NOTE))?.modified()?;
    Ok(Some((holder, written)))
}

async fn try_release(mongo: &Mongo, address: IpAddr) -> Result<(), LockError> {
    let Some((_holder, written)) = mongo.on_volume(succeed_holder).await? else { return Ok(()) };
    let release = async { unlock_all(&mut mongo.connect(address).await?).await };
    match within(ABANDONED_WITHIN, release).await {
        Ok(()) => tracing::info!("released the lock of an interrupted copy"),
        // The server may yet grant the request of the holder that has gone.
        Err(error) if error.has_code(NOT_LOCKED) && written.elapsed().is_ok_and(|age| age < LOCK_WITHIN) => {
            return Ok(());
        }
        Err(error) if error.has_code(NOT_LOCKED) => {}
        Err(error) => return Err(LockError::Lost(error)),
    }
    Ok(mongo.on_volume(|files| files.remove_note(NOTE)).await?)
}

fn holder_file(files: &Files) -> PathBuf {
    files.staging_dir("fsync.lock")
}

/// Releases one lock, and returns how many are left.
async fn unlock(client: &mut Client) -> Result<i64, WireError> {
    let reply = client.admin(doc! { "fsyncUnlock": 1 }).await?;
    Ok(integer(&reply, "lockCount").unwrap_or(0))
}

async fn unlock_all(client: &mut Client) -> Result<(), WireError> {
    while unlock(client).await? > 0 {}
    Ok(())
}
