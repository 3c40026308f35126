//! Creates more than 5,000 files, so that a backup has format 3.

use super::primary;
use crate::scenario::sandbox::{Stage, StoryError};

/// Each partition has a file.
pub(super) async fn create(stage: &Stage) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    primary.execute("CREATE DATABASE many").await?;
    for number in 0..100 {
        let sql = format!("CREATE TABLE many.t{number} (id int PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 50");
        primary.execute(&sql).await?;
    }
    Ok(())
}
