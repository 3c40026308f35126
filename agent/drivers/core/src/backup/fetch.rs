//! Reads one chunk, and checks it against its hash.

use super::Result;
use super::chunk::{Chunk, Part};
use super::codec::{Damage, Workers};
use super::format::File;
use super::keys::Cipher;
use super::store::Store;
use protocol::backup::Failure;
use protocol::cause::bad_object;

/// A chunk that is missing or corrupt.
#[derive(Debug, Clone, Copy)]
pub(super) struct Damaged {
    pub(super) chunk: Chunk,
    pub(super) damage: Damage,
}

/// What a destination that works has returned.
pub(super) type Fetched<T> = std::result::Result<T, Damaged>;

/// Where the chunks of one member's backup are read from.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) store: &'a Store,
    pub(super) cipher: Cipher<'a>,
    pub(super) home: &'a str,
    pub(super) host: &'a str,
}

impl Source<'_> {
    /// Passes a chunk's content to `consume`, on a thread that may block.
    pub(super) async fn fetch<T: Send + 'static>(
        self,
        workers: &Workers,
        Part { chunk, length, .. }: Part,
        consume: impl FnOnce(&[u8]) -> T + Send + 'static,
    ) -> Result<Fetched<T>> {
        let size = self.cipher.object_size(chunk, length);
        let Some(object) = self.store.get_exactly(&chunk.key(self.home, self.host), size.into()).await? else {
            return Ok(Err(Damaged { chunk, damage: Damage::Missing }));
        };
        let key = self.cipher.to_owned_key();
        let decoded = workers.run(move |codec| codec.decode(key.cipher(), chunk.hash, object, length, consume)).await?;
        Ok(decoded.map_err(|damage| Damaged { chunk, damage }))
    }

    pub(super) fn corrupt(self, file: &File, damaged: Damaged) -> Failure {
        let is_packed = file.chunks.iter().any(|chunk| chunk.slice.is_some());
        let object = if is_packed { "the pack with" } else { "a chunk of" };
        self.describe(&format!("{object} {}", file.path), damaged)
    }

    pub(super) fn corrupt_list(self, damaged: Damaged) -> Failure {
        self.describe("a section of the list of files", damaged)
    }

    fn describe(self, object: &str, Damaged { chunk, damage }: Damaged) -> Failure {
        bad_object(format!(
            "{object} is missing or corrupt ({damage}): use another backup, and take a new one. The object is {}",
            chunk.key(self.home, self.host)
        ))
    }
}
