//! Keeps an import's unopened copies out of a restore.

use super::switch::{self, durable};
use crate::backup::catalog;
use crate::backup::selection::{Move, Part};
use crate::container::error::{TaskError, refused};
use crate::import::marks::{self, MARK};
use crate::launch::Launch;
use crate::wire::Client;
use bson::doc;
use driver_core::import::restore::BeforeCutOver;

impl From<BeforeCutOver> for TaskError {
    fn from(error: BeforeCutOver) -> Self {
        Self::Refused(error.to_string())
    }
}

/// Drops them from the staged data of a whole restore, or refuses it. Returns the note.
pub(super) async fn leave_out(launch: &Launch, saved: &mut Client) -> Result<Option<String>, TaskError> {
    let staged = marks::databases(&catalog::user_items(saved).await?);
    if staged.copies.is_empty() {
        return Ok(None);
    }
    let live = marks::databases(&catalog::user_items(&mut switch::primary(launch).await?).await?);
    let note = staged.leave_out_copies(&live)?;
    for copy in &staged.copies {
        saved.run(copy, durable(doc! { "dropDatabase": 1 })).await?;
    }
    Ok(note)
}

/// What a part takes from the backup, without the marks, and the note if that includes a copy.
pub(super) async fn select(saved: &mut Client, part: &Part) -> Result<(Vec<Move>, Option<String>), TaskError> {
    let items = catalog::user_items(saved).await?;
    let mut moves = part.moves(&items).map_err(refused)?;
    let selected = moves.iter().map(|one| (one.from.at.database.as_str(), one.from.at != one.to));
    let note = marks::databases(&items).allow_part(selected)?;
    moves.retain(|one| one.from.at.name != MARK);
    Ok((moves, note))
}
