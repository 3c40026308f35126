//! What the clients of a switchover see.

use super::{Postgres, session};
use crate::database::postgresql::sql::{PATIENT, Session};
use crate::scenario::sandbox::voters::operations::switch_to;
use crate::scenario::sandbox::voters::{Inspector, secondaries};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use std::time::Duration;
use tokio::time::sleep;

const TRANSACTION_TAKES: Duration = Duration::from_millis(300);

/// Begins each transaction as soon as the last has ended, until the session is closed. It returns the number of commits.
async fn write_without_a_break(session: Session) -> Result<u32, StoryError> {
    let mut commits = 0;
    while session.run("BEGIN", PATIENT).await.is_ok() {
        session.run("INSERT INTO drained DEFAULT VALUES", PATIENT).await?;
        sleep(TRANSACTION_TAKES).await;
        session.run("COMMIT", PATIENT).await?;
        commits += 1;
    }
    Ok(commits)
}

/// Each transaction that has begun commits, and the third member keeps its reader.
pub(super) async fn aborts_no_transaction(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let old = Postgres::leader(stage).await?;
    let [successor, third] = &secondaries::<Postgres>(stage).await?[..] else {
        return Err(failed("the cluster does not have two standbys"));
    };
    session(stage, &old).await?.run("CREATE TABLE drained (id serial)", PATIENT).await?;
    let reader = session(stage, third).await?;
    let first = write_without_a_break(session(stage, &old).await?);
    let second = write_without_a_break(session(stage, &old).await?);
    let (first, second, ()) = tokio::try_join!(first, second, switch_to::<Postgres>(stage, successor))?;

    reader.run("SELECT 1", PATIENT).await?;
    let stored = session(stage, successor).await?.run("SELECT count(*) FROM drained", PATIENT).await?;
    let commits = first + second;
    must(stored == [[commits.to_string()]], format!("{stored:?} rows are stored after {commits} commits"))
}

/// A transaction that never ends does not hold the switchover up.
pub(super) async fn ends_a_long_transaction(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let old = Postgres::leader(stage).await?;
    let successor = secondaries::<Postgres>(stage).await?.remove(0);
    let forgotten = session(stage, &old).await?;
    forgotten.run("BEGIN; CREATE TABLE forgotten ()", PATIENT).await?;
    switch_to::<Postgres>(stage, &successor).await?;
    must(forgotten.run("COMMIT", PATIENT).await.is_err(), "the transaction has outlasted the switchover")
}
