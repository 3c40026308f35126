//! Mistakes with the pilots' own accounts, on any database that has accounts.

use super::voters::{WITHIN, condition, eventually};
use super::{Snapshot, Stage, StoryError, must};
use policies::plan::record::DATA_LOST;
use std::fmt::Debug;
use std::time::Instant;

/// How an administrator damages the pilots' accounts in one database.
pub(crate) trait Accounts {
    /// A statement or request that drops, locks, expires or strips an account.
    type Mistake: Debug;

    fn mistakes() -> Vec<Self::Mistake>;

    async fn make(stage: &Stage, mistake: &Self::Mistake) -> Result<(), StoryError>;

    /// Asks the database whether the accounts can log in and have their rights.
    async fn check_intact(stage: &Stage) -> Result<(), StoryError>;
}

/// The pilots undo each mistake. They restart no server, and offer no loss of data.
pub(crate) async fn repair_themselves<A: Accounts>(stage: &mut Stage) -> Result<(), StoryError> {
    let is_stable = |seen: &Snapshot| seen.is_settled(seen.pods.len());
    let before = stage.until("a stable cluster", WITHIN, is_stable).await?;
    let begun = Instant::now();
    for mistake in A::mistakes() {
        A::make(stage, &mistake).await?;
        eventually(async || A::check_intact(stage).await).await?;
        must(condition(&stage.seen(), DATA_LOST).is_none(), format!("{mistake:?} has led to {DATA_LOST}"))?;
    }
    let after = stage.until("a stable cluster", WITHIN, is_stable).await?;
    after.must_run(&before.pids_but(""), "to repair an account")?;
    stage.evidence.step("the pilots' accounts damaged", begun.elapsed(), None, "repaired without a restart");
    Ok(())
}
