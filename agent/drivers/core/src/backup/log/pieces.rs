//! The stored form of entries that are too large for a segment, or for the pilot's memory.
//!
//! Two members may hold different bytes for one entry, so their pieces must never mix. Each upload therefore has a random number,
//! and the segment that names it is written last.
//!
//! A piece's name has five numbers of 16 hexadecimal digits, joined by `-`: the entry's position and time, the upload's number,
//! and the piece's offset and size. Its content is one Zstandard frame, encrypted with the segment's key.

use super::Entry;
use super::entry::Upload;
use super::segment::{Log, parse_number};
use crate::backup::Result;
use protocol::backup::Failure;
use std::io::{self, Write};

/// The size of every piece but an entry's last. It is part of the stored form.
pub(super) const PIECE_BYTES: u64 = 4 << 20;

/// What the name of a piece says.
#[derive(Debug, Clone, Copy)]
pub(super) struct Piece {
    pub(super) position: u64,
    pub(super) time: u64,
    upload: u64,
    pub(super) offset: u64,
    pub(super) bytes: u64,
}

impl Piece {
    /// The piece at this offset in an entry's rest, or `None` at its end.
    pub(super) fn at(entry: &Entry, upload: &Upload, offset: u64) -> Option<Self> {
        if offset >= entry.rest {
            return None;
        }
        let bytes = PIECE_BYTES.min(entry.rest - offset);
        Some(Self { position: entry.point.position, time: entry.point.time, upload: upload.number, offset, bytes })
    }

    pub(super) fn length(self) -> usize {
        usize::try_from(self.bytes).unwrap_or_default()
    }

    fn parse(name: &str) -> Option<Self> {
        let numbers: Vec<u64> = name.split('-').map(parse_number).collect::<Option<_>>()?;
        let [position, time, upload, offset, bytes] = numbers[..] else { return None };
        Some(Self { position, time, upload, offset, bytes })
    }

    fn name(self) -> String {
        let numbers = [self.position, self.time, self.upload, self.offset, self.bytes];
        numbers.map(|number| format!("{number:016x}")).join("-")
    }
}

impl Log<'_> {
    fn pieces_folder(self) -> String {
        format!("{}/log/pieces/{}", self.home, self.history)
    }

    pub(super) fn piece_key(self, piece: Piece) -> String {
        format!("{}/{}", self.pieces_folder(), piece.name())
    }

    /// Ties the encrypted content to its history and name.
    fn piece_context(self, piece: Piece) -> String {
        format!("log/{}/{}", self.history, piece.name())
    }

    pub(super) async fn write_piece(self, piece: Piece, content: &[u8]) -> Result<()> {
        if content.len() != piece.length() {
            return Err(Failure::transient(format!(
                "the database returned {} bytes of the log entry at position {} instead of {}",
                content.len(),
                piece.position,
                piece.bytes
            )));
        }
        let compressed = compress(content).map_err(Failure::transient)?;
        let stored = self.repository.keys.current().encrypt(self.piece_context(piece).as_bytes(), compressed)?;
        self.repository.store.create(&self.piece_key(piece), stored).await
    }

    /// A piece's content, or `None` if it is missing or corrupt.
    pub(super) async fn read_piece(self, piece: Piece, upload: &Upload) -> Result<Option<Vec<u8>>> {
        let cipher = self.repository.keys.find(upload.key_id.as_deref())?;
        let Some(stored) = self.repository.store.get(&self.piece_key(piece)).await? else { return Ok(None) };
        let Some(compressed) = cipher.decrypt(self.piece_context(piece).as_bytes(), stored) else { return Ok(None) };
        let content = zstd::bulk::decompress(&compressed, piece.length()).ok();
        Ok(content.filter(|content| content.len() == piece.length()))
    }

    /// The size of the pieces after one position and up to another, including those of abandoned uploads.
    pub(super) async fn bytes_in_pieces(self, after: u64, until: u64) -> Result<u64> {
        let mut bytes = 0_u64;
        let add = |name: &str| {
            if let Some(piece) = Piece::parse(name)
                && after < piece.position
                && piece.position <= until
            {
                bytes = bytes.saturating_add(piece.bytes);
            }
        };
        self.repository.store.list(&self.pieces_folder(), Some(&format!("{after:016x}")), add).await?;
        Ok(bytes)
    }

    pub(super) async fn delete_pieces(self, is_unused: impl Fn(Piece) -> bool) -> Result<()> {
        let is_unused = |name: &str| Ok(Piece::parse(name).is_some_and(&is_unused));
        self.repository.store.delete_where(&self.pieces_folder(), is_unused).await
    }
}

fn compress(content: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
    encoder.include_checksum(true)?;
    encoder.set_pledged_src_size(Some(content.len() as u64))?;
    encoder.write_all(content)?;
    encoder.finish()
}
