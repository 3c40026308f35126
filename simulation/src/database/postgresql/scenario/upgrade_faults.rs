//! A major upgrade that is blocked, fails, and is interrupted.

use super::{Postgres, await_on_all, primary};
use crate::database::postgresql::servers::servers;
use crate::scenario::sandbox::voters::operations::scale_to_one;
use crate::scenario::sandbox::voters::upgrade::UPGRADE_PAUSED;
use crate::scenario::sandbox::voters::{
    Inspector, WITHIN, approve, await_approval, await_condition, await_no_condition, eventually, faults, writer,
};
use crate::scenario::sandbox::{Stage, StoryError, must, withheld};
use policies::database::postgresql::{UPGRADE_BLOCKED, UPGRADE_FAILED, UPGRADE_NEEDS_REINDEX};
use std::future::ready;

const MAJOR: &str = "SELECT current_setting('server_version_num')::int / 10000";
/// `pg_upgrade --check` refuses the table. It does not notice the view, whose column 18 lacks.
const OBSTACLES: &str = "CREATE TABLE public.refused (handler regproc); \
    CREATE VIEW public.unnoticed AS SELECT wal_write FROM pg_stat_wal";
/// A database with indexes to rebuild, whose sessions start as a role without privileges.
const UNUSUAL_DATABASE: [&str; 4] = [
    "CREATE DATABASE unusual TEMPLATE template0 ENCODING UTF8 LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C.UTF-8'",
    "CREATE ROLE unprivileged",
    "ALTER DATABASE unusual OWNER TO unprivileged",
    "ALTER DATABASE unusual SET role = unprivileged",
];
pub(super) const ANALYZE_IS_DONE: &str =
    "SELECT shobj_description(oid, 'pg_authid') IS NULL FROM pg_roles WHERE rolname = 'pilotmesh_supervisor'";

/// The check's findings are a condition. After a failed conversion, the old version serves and a new approval is needed.
pub(super) async fn failure_returns_to_the_old_version(stage: &mut Stage) -> Result<(), StoryError> {
    let newer = servers(&stage.sandbox)?.next.version.clone();
    primary(stage)?.execute(OBSTACLES).await?;
    for statement in UNUSUAL_DATABASE {
        primary(stage)?.execute(statement).await?;
    }
    let from = writer::clock(stage);
    stage.sandbox.set_database_version(&newer)?;
    let findings = await_condition(stage, UPGRADE_BLOCKED).await?;
    withheld::must_hold(stage, &findings, "public.refused.handler")?;
    primary(stage)?.execute("DROP TABLE public.refused").await?;
    let operation = await_approval(stage, UPGRADE_PAUSED).await?;
    let warning = await_condition(stage, UPGRADE_NEEDS_REINDEX).await?;
    must(warning.contains("(unusual)"), warning)?;
    stage.excuse_since(from, WITHIN).await?;

    writer::with_pause(stage, async |stage: &mut Stage| {
        approve(stage, &operation).await?;
        let failure = await_condition(stage, UPGRADE_FAILED).await?;
        withheld::must_hold(stage, &failure, "wal_write")?;
        Postgres::await_clean(stage).await.map(drop)
    })
    .await?;
    await_on_all(stage, MAJOR, "17").await?;
    let next = await_approval(stage, UPGRADE_PAUSED).await?;
    must(next != operation, format!("{operation} still counts after its attempt has failed"))?;
    primary(stage)?.execute("DROP VIEW public.unnoticed").await
}

/// Members can leave while the upgrade waits for its approval.
pub(super) async fn shrink_to_one(stage: &mut Stage) -> Result<(), StoryError> {
    scale_to_one::<Postgres>(stage).await.map(drop)
}

/// The only member's pod is killed while `pg_upgrade` runs. It finishes without another approval, and analyzes its data.
pub(super) async fn killed_member_resumes(stage: &mut Stage) -> Result<(), StoryError> {
    let pod = stage.pod_name(0);
    let output = stage.sandbox.data_directory(&pod).join("staged/upgrade/data/pg_upgrade_output.d");
    let operation = await_approval(stage, UPGRADE_PAUSED).await?;
    writer::with_pause(stage, async |stage: &mut Stage| {
        approve(stage, &operation).await?;
        stage.until_true("pg_upgrade to begin", WITHIN, || ready(output.exists())).await?;
        faults::take_down(stage, std::slice::from_ref(&pod)).await?;
        faults::release(stage);
        await_on_all(stage, MAJOR, "18").await
    })
    .await?;
    await_no_condition(stage, UPGRADE_FAILED).await?;
    eventually(async || primary(stage)?.must_return(ANALYZE_IS_DONE, "t").await).await
}
