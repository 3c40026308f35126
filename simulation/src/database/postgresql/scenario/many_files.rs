//! Creates more than 5,000 files, so that a backup has format 3.

use super::primary;
use crate::scenario::sandbox::{Stage, StoryError};

/// Each table has four files: its own, its key's, and two for long values.
pub(super) async fn create(stage: &Stage) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    for batch in 0..10 {
        let table = |number| format!("CREATE TABLE many_{batch}_{number} (id int PRIMARY KEY, note text);");
        primary.execute(&(0..120).map(table).collect::<String>()).await?;
    }
    Ok(())
}
