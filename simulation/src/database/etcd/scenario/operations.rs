//! Forming and scaling.

use super::{await_clean, await_condition, await_no_condition};
use crate::scenario::sandbox::{Stage, StoryError, must, steps};
use policies::database::etcd::EVEN_SIZE;

pub(super) async fn form(stage: &mut Stage) -> Result<(), StoryError> {
    steps::form(stage, 3).await?;
    await_clean(stage).await.map(drop)
}

/// Scales, and checks etcd's member list and the warning about an even size.
pub(super) async fn scale(stage: &mut Stage, members: u32) -> Result<(), StoryError> {
    steps::scale(stage, members).await?;
    await_clean(stage).await?;
    match members % 2 {
        0 => await_condition(stage, EVEN_SIZE).await.map(drop),
        _ => await_no_condition(stage, EVEN_SIZE).await,
    }
}

/// The members that return have their old volumes, whose member IDs etcd has removed.
pub(super) async fn scale_to_one_and_back(stage: &mut Stage) -> Result<(), StoryError> {
    let before = await_clean(stage).await?;
    scale(stage, 2).await?;
    scale(stage, 1).await?;
    scale(stage, 3).await?;
    for pod in [stage.pod_name(1), stage.pod_name(2)] {
        must(stage.seen().identity(&pod) != before.identity(&pod), format!("{pod} returned with its removed ID"))?;
    }
    Ok(())
}
