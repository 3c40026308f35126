//! Creates more than 5,000 files, so that a backup has format 3.

use super::{PATIENT, primary};
use crate::scenario::sandbox::{Stage, StoryError, failed};
use serde_json::{Value, json};

/// Each collection and each index has a file.
pub(super) async fn create(stage: &Stage) -> Result<(), StoryError> {
    let primary = primary(stage)?;
    let index = |number| json!({ "key": { format!("field{number}"): 1 }, "name": format!("index{number}") });
    let indexes: Vec<Value> = (0..49).map(index).collect();
    for number in 0..100 {
        let body = json!({ "createIndexes": format!("t{number}"), "indexes": indexes });
        primary.command("many", "createIndexes", body, PATIENT).await.map_err(failed)?;
    }
    Ok(())
}
