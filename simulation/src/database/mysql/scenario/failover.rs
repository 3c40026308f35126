//! A primary that dies or freezes.

use super::{MySql, application, group_name, server_process, with_pause};
use crate::sandbox::process::{Signal, signal};
use crate::scenario::sandbox::voters::operations::{await_primary_label, role_label};
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, eventually};
use crate::scenario::sandbox::{Stage, StoryError, must, steps};
use protocol::primary::RoleLabel;
use std::time::{Duration, Instant};

const PROBE_EVERY: Duration = Duration::from_millis(20);

/// The same group elects another primary, which gets the label, and the killed member rejoins.
pub(in crate::database::mysql) async fn kill_primary(stage: &mut Stage) -> Result<(), StoryError> {
    MySql::await_clean(stage).await?;
    let group = group_name(stage).await?;
    let killed = MySql::leader(stage).await?;
    with_pause(stage, async |stage: &mut Stage| steps::kill_database(stage, &killed).await).await?;
    MySql::await_clean(stage).await?;
    let successor = MySql::leader(stage).await?;
    must(successor != killed, format!("{killed} is the primary again"))?;
    must(group_name(stage).await? == group, "a new group was bootstrapped although a majority was running")?;
    await_primary_label(stage, &successor).await?;
    stage.evidence.fact("failover", format!("{successor} follows {killed} in the same group, and has the label"), true);
    Ok(())
}

/// A thawed primary still calls itself the primary. It must not get the label back, loses its clients, and rejoins.
pub(super) async fn freeze_primary(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let begun = Instant::now();
    let frozen = MySql::leader(stage).await?;
    let session = application(stage, &frozen).await?;
    let pid = server_process(&before, &frozen)?;
    signal(pid, Signal::Stop);
    let elected = await_successor(stage, &frozen).await;
    signal(pid, Signal::Continue);
    let successor = elected?;

    let rejoin = async {
        tokio::time::sleep(HELD_FOR).await;
        MySql::await_clean(stage).await
    };
    let after = tokio::select! {
        after = rejoin => after?,
        error = watch_label(stage, &frozen) => return Err(error),
    };
    must(session.execute("SELECT 1").await.is_err(), format!("{frozen} kept a session from before its expulsion"))?;
    must(MySql::leader(stage).await? == successor, format!("{successor} did not stay the primary"))?;
    after.must_run(&before.pids_but(""), "to rejoin")?;
    stage.evidence.step("freeze the primary", begun.elapsed(), None, format!("{frozen} rejoined without a restart"));
    Ok(())
}

async fn await_successor(stage: &Stage, frozen: &str) -> Result<String, StoryError> {
    let successor = eventually(async || MySql::leader(stage).await).await?;
    must(successor != frozen, format!("{frozen} answers although it is frozen"))?;
    await_primary_label(stage, &successor).await?;
    Ok(successor)
}

/// Returns only if this pod has the primary's label.
async fn watch_label(stage: &Stage, pod: &str) -> StoryError {
    loop {
        let is_labelled = role_label(stage, pod).is_ok_and(|label| label == RoleLabel::Primary.as_str());
        if is_labelled {
            return StoryError::Wrong(format!("the write Service leads to {pod}, which was expelled"));
        }
        tokio::time::sleep(PROBE_EVERY).await;
    }
}
