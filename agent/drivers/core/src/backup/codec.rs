//! Turns the content of a chunk into its object and back, on a few threads.
//!
//! An object that is shorter than its content is one Zstandard frame. Any other is the content itself.

use super::Result;
use super::keys::{Cipher, OVERHEAD};
use protocol::backup::Failure;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::Semaphore;
use zstd::zstd_safe::{CCtx, DCtx};

/// More would take the CPU from the database.
const THREADS: usize = 2;
const LEVEL: i32 = 1;
/// Compression must save at least this fraction of a chunk.
const LEAST_GAIN: usize = 32;

/// What is wrong with a stored chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Damage {
    #[error("it is gone or has another size")]
    Missing,
    #[error("it cannot be decrypted")]
    Undecryptable,
    #[error("it does not decompress to its stated size")]
    WrongLength,
    #[error("it does not match its hash")]
    WrongHash,
    #[error("it has an invalid entry")]
    InvalidList,
}

/// One thread's buffer and compression state, which are reused for every chunk.
#[derive(Default)]
pub(super) struct Codec {
    buffer: Vec<u8>,
    compressor: CCtx<'static>,
    decompressor: DCtx<'static>,
}

impl Codec {
    /// The start of the buffer, which still has its earlier content.
    pub(super) fn content(&mut self, length: usize) -> &mut [u8] {
        if self.buffer.len() < length {
            self.buffer = vec![0; length];
        }
        &mut self.buffer[..length]
    }

    /// The first `length` bytes of the buffer as an object, with room for its encryption.
    pub(super) fn encode(&mut self, length: usize) -> Vec<u8> {
        let content = &self.buffer[..length];
        let mut object = Vec::with_capacity(length + OVERHEAD);
        let is_worthwhile = |size: usize| size < length - length / LEAST_GAIN;
        // It fails if the result would be longer than the content.
        let is_compressed = self.compressor.compress(&mut object, content, LEVEL).is_ok_and(is_worthwhile);
        if !is_compressed {
            object.clear();
            object.extend_from_slice(content);
        }
        object
    }

    /// Checks an object, and passes its content on. It never writes more than `length` bytes, whatever the frame says.
    pub(super) fn decode<T>(
        &mut self,
        cipher: Cipher<'_>,
        hash: [u8; 32],
        object: Vec<u8>,
        length: usize,
        consume: impl FnOnce(&[u8]) -> T,
    ) -> std::result::Result<T, Damage> {
        let object = cipher.decrypt(&hash, object).ok_or(Damage::Undecryptable)?;
        let mut content = object.as_slice();
        if object.len() != length {
            self.content(length);
            if self.decompressor.decompress(&mut self.buffer[..length], &object) != Ok(length) {
                return Err(Damage::WrongLength);
            }
            content = &self.buffer[..length];
        }
        if cipher.hash(content) != hash {
            return Err(Damage::WrongHash);
        }
        Ok(consume(content))
    }
}

/// The threads of one transfer.
pub(super) struct Workers {
    free: Semaphore,
    idle: Mutex<Vec<Codec>>,
}

impl Workers {
    pub(super) fn new() -> Self {
        Self { free: Semaphore::new(THREADS), idle: Mutex::default() }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Codec>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Codec) -> T + Send + 'static,
    ) -> Result<T> {
        let _thread = self.free.acquire().await.map_err(Failure::permanent)?;
        let mut codec = self.idle().pop().unwrap_or_default();
        let running = tokio::task::spawn_blocking(move || (work(&mut codec), codec));
        let (result, codec) = running.await.map_err(Failure::transient)?;
        self.idle().push(codec);
        Ok(result)
    }
}
