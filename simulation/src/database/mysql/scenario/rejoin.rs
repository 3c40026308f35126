//! Members that are outside the group: healthy, stale, or with errant transactions.

use super::{MySql, address, executed, member, primary, user};
use crate::database::mysql::pymysql::{Connection, PATIENT, code};
use crate::database::mysql::servers::APPLICATION;
use crate::sandbox::process::Signal;
use crate::scenario::sandbox::voters::operations::role_label;
use crate::scenario::sandbox::voters::recovery::await_replacement;
use crate::scenario::sandbox::voters::{
    HELD_FOR, Inspector, WITHIN, approve, await_approval, await_condition, await_no_condition, condition, eventually,
    faults, files, secondaries,
};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use policies::plan::condition::MEMBER_DIVERGED;
use protocol::primary::RoleLabel;
use std::path::Path;
use std::time::Instant;
use std::{fs, slice};

/// The database that the errant transaction creates.
const ERRANT: &str = "only_on_one_member";

/// A secondary is taken out of the group while clients write. It is behind and not errant, so it simply rejoins.
pub(super) async fn stopped_member_rejoins(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let begun = Instant::now();
    let is_accused = |seen: &Snapshot| condition(seen, MEMBER_DIVERGED.name).is_some();
    for pod in secondaries::<MySql>(stage).await? {
        // The pilot may close this connection when it sees the member outside the group.
        let stopped = member(stage, &pod)?.run("STOP GROUP_REPLICATION", PATIENT).await;
        must(
            stopped.is_ok() || stopped.as_ref().is_err_and(|error| error.has_code(code::LOST)),
            format!("{stopped:?}"),
        )?;
        let after = tokio::select! {
            after = MySql::await_clean(stage) => after?,
            Ok(_) = stage.until("a false alarm", WITHIN, is_accused) => {
                return Err(failed(format!("{pod} was reported as errant")));
            }
        };
        after.must_run(&before.pids_but(""), "to rejoin")?;
    }
    stage.evidence.step("STOP GROUP_REPLICATION by hand", begun.elapsed(), None, "both secondaries rejoined");
    Ok(())
}

/// A member with a transaction of its own gets no clients. After an approval it is cloned, and its binary log is kept.
pub(super) async fn errant_member_is_held(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    let errant = member(stage, &pod)?;
    let sql = format!(
        "STOP GROUP_REPLICATION; SET GLOBAL read_only = OFF; CREATE DATABASE {ERRANT}; SET GLOBAL super_read_only = ON"
    );
    must(stage.sandbox.signal(&pod, "pilot", Signal::Stop), format!("{pod} runs no pilot"))?;
    let mut written = errant.execute(&sql).await;
    // A member is ONLINE before its START GROUP_REPLICATION has returned.
    for _ in 0..20 {
        if written.as_ref().is_err_and(|error| error.to_string().contains("Another instance of START/STOP")) {
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            written = errant.execute(&sql).await;
        }
    }
    stage.sandbox.signal(&pod, "pilot", Signal::Continue);
    written?;

    let operation = await_approval(stage, MEMBER_DIVERGED.name).await?;
    let message = await_condition(stage, MEMBER_DIVERGED.name).await?;
    must(message.contains(&pod), format!("the condition does not name {pod}: {message}"))?;
    let is_unrouted = || -> Result<(), StoryError> {
        let label = role_label(stage, &pod)?;
        let is_routed = [RoleLabel::Primary, RoleLabel::Replica].iter().any(|role| role.as_str() == label);
        must(!is_routed, format!("the errant {pod} has the label {label}"))
    };
    eventually(async || is_unrouted()).await?;
    let pids = before.pids_but("");
    stage.watch_for(HELD_FOR, |seen| is_unrouted().and(seen.must_run(&pids, "without an approval"))).await?;
    let client = Connection::to_member(address(stage, &pod)?, &user(stage, APPLICATION)?);
    let login = client.run("SELECT 1", PATIENT).await;
    must(login.is_err_and(|error| error.has_code(code::OFFLINE_MODE)), format!("{pod} is not in offline mode"))?;

    let begun = Instant::now();
    approve(stage, &operation).await?;
    await_replacement::<MySql>(stage, &before, &pod).await?;
    await_no_condition(stage, MEMBER_DIVERGED.name).await?;
    for server in [primary(stage)?, member(stage, &pod)?] {
        let found = server.value(&format!("SHOW DATABASES LIKE '{ERRANT}'")).await?;
        must(found.is_null(), "the errant transaction is in the group's data")?;
    }
    let is_saved = files(&stage.sandbox.data_directory(&pod)).iter().any(|file| is_log_with(file, ERRANT));
    must(is_saved, format!("no binary log on the volume of {pod} has the errant transaction"))?;
    stage.evidence.step("errant member cloned after approval", begun.elapsed(), None, message);
    Ok(())
}

fn is_log_with(file: &Path, text: &str) -> bool {
    file.file_stem().is_some_and(|stem| stem == "binlog")
        && fs::read(file).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text))
}

/// The binary logs that a member has missed are purged everywhere.
pub(super) async fn stale_member_is_cloned(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    faults::take_down(stage, slice::from_ref(&pod)).await?;
    MySql::mark(stage, "missed").await?;
    let missed = executed(&primary(stage)?).await?;
    let others = before.pids_but(&pod);
    let purge = format!(
        "FLUSH LOCAL BINARY LOGS; PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY; \
         SELECT GTID_SUBSET('{missed}', @@gtid_purged)"
    );
    for other in others.keys() {
        let server = member(stage, other)?;
        eventually(async || must(server.value(&purge).await? == 1, format!("{other} keeps its binary logs"))).await?;
    }
    let begun = Instant::now();
    faults::release(stage);
    await_replacement::<MySql>(stage, &before, &pod).await?;
    stage.seen().must_run(&others, "by the clone")?;
    stage.evidence.step("binary logs purged while a member is down", begun.elapsed(), None, "cloned without approval");
    Ok(())
}
