//! What an administrator can do wrong with SQL.

use super::{MySql, address, application, member, primary, user};
use crate::database::mysql::pymysql::{Connection, PATIENT};
use crate::database::mysql::servers::APPLICATION;
use crate::sandbox::secrets::PILOT_USER;
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::voters::operations::await_primary_label;
use crate::scenario::sandbox::voters::recovery::await_replacement;
use crate::scenario::sandbox::voters::{
    Inspector, approve, await_approval, await_condition, await_no_condition, eventually, secondaries,
};
use crate::scenario::sandbox::{Stage, StoryError, must, steps};
use policies::plan::condition::MEMBER_DIVERGED;

/// A secondary has a row that no GTID shows, and fails on the group's row with the same key.
pub(super) async fn unlogged_write(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    let secondary = member(stage, &pod)?;
    let sql = "SET GLOBAL super_read_only = OFF; SET sql_log_bin = 0; INSERT INTO markers.markers VALUES ('twice'); \
               SET GLOBAL super_read_only = ON";
    secondary.execute(sql).await?;
    MySql::mark(stage, "twice").await?;
    let operation = await_approval(stage, MEMBER_DIVERGED.name).await?;
    let message = await_condition(stage, MEMBER_DIVERGED.name).await?;
    must(message.contains(&pod) && message.contains("1062"), format!("the condition hides the cause: {message}"))?;
    approve(stage, &operation).await?;
    await_replacement::<MySql>(stage, &before, &pod).await?;
    await_no_condition(stage, MEMBER_DIVERGED.name).await?;
    stage.evidence.fact("unlogged write on a secondary", "held, and cloned after approval", true);
    Ok(())
}

/// The accounts return without a restart, and a member can join with them.
pub(super) async fn dropped_accounts(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    primary(stage)?.execute(&format!("DROP USER {PILOT_USER}, pilotmesh_replication")).await?;
    let restored = "SELECT COUNT(*) FROM mysql.global_grants \
                    WHERE USER = 'pilotmesh_replication' AND PRIV = 'GROUP_REPLICATION_STREAM'";
    eventually(async || must(primary(stage)?.value(restored).await? == 1, "the accounts are missing")).await?;
    MySql::await_clean(stage).await?;
    Connection::to_member(address(stage, &pod)?, &user(stage, PILOT_USER)?).execute("SELECT 1").await?;
    // The pilot may close this connection when it sees the member outside the group.
    let _ = member(stage, &pod)?.run("STOP GROUP_REPLICATION", PATIENT).await;
    MySql::await_clean(stage).await?.must_run(&before.pids_but(""), "to get its accounts back")?;
    stage.evidence.fact("the pilots' accounts dropped", "restored without a restart", true);
    Ok(())
}

/// A secondary is made read-only again. A primary that shortens results and has no free connection can still hand over.
pub(super) async fn changed_variables(stage: &mut Stage) -> Result<(), StoryError> {
    MySql::await_clean(stage).await?;
    let first = MySql::leader(stage).await?;
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    let secondary = member(stage, &pod)?;
    secondary.execute("SET GLOBAL super_read_only = OFF").await?;
    let is_protected = async || must(secondary.value("SELECT @@super_read_only").await? == 1, "it stays writable");
    eventually(is_protected).await?;

    member(stage, &first)?.execute("SET GLOBAL sql_select_limit = 1, GLOBAL max_connections = 1").await?;
    let client = Connection::to_member(address(stage, &first)?, &user(stage, APPLICATION)?);
    must(client.run("SELECT 1", PATIENT).await.is_err(), format!("{first} has a free connection"))?;
    pilot(stage, &format!("switchover {pod}")).await?;
    await_primary_label(stage, &pod).await?;
    // A restart resets both variables.
    steps::kill_database(stage, &first).await?;
    MySql::await_clean(stage).await?;
    stage.evidence.fact("variables changed by hand", "read-only restored, and a hand-over without a free slot", true);
    Ok(())
}

/// The application can create a function. A member that is set to refuse one is offered a new clone, and heals if that is undone.
pub(super) async fn refused_function(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    member(stage, &pod)?.execute("SET GLOBAL log_bin_trust_function_creators = OFF").await?;
    let client = application(stage, &MySql::leader(stage).await?).await?;
    client.execute("CREATE FUNCTION shop.gross (net INT) RETURNS INT RETURN net * 2").await?;
    await_approval(stage, MEMBER_DIVERGED.name).await?;
    let message = await_condition(stage, MEMBER_DIVERGED.name).await?;
    must(message.contains(&pod) && message.contains("1418"), format!("the condition hides the cause: {message}"))?;
    member(stage, &pod)?.execute("SET GLOBAL log_bin_trust_function_creators = ON").await?;
    MySql::await_clean(stage).await?.must_run(&before.pids_but(""), "to apply the function")?;
    await_no_condition(stage, MEMBER_DIVERGED.name).await?;
    stage.evidence.fact("a member that cannot apply a function", message, true);
    wide_table(stage, &pod).await
}

/// The primary refuses a wide table by default. If a session insists, the others apply it, also a former primary.
async fn wide_table(stage: &Stage, secondary: &str) -> Result<(), StoryError> {
    let former = MySql::leader(stage).await?;
    pilot(stage, &format!("switchover {secondary}")).await?;
    await_primary_label(stage, secondary).await?;
    let is_strict = async || {
        let value = member(stage, secondary)?.value("SELECT @@GLOBAL.innodb_strict_mode").await?;
        must(value == 1, format!("the new primary has innodb_strict_mode = {value}"))
    };
    eventually(is_strict).await?;

    let columns: Vec<String> = (0..220).map(|number| format!("answer{number} VARCHAR(10)")).collect();
    let create = format!("CREATE TABLE shop.survey (id INT PRIMARY KEY, {}) CHARSET utf8mb4", columns.join(", "));
    let refused = application(stage, secondary).await?.run(&create, PATIENT).await;
    let is_too_wide = refused.is_err_and(|error| error.to_string().contains("Row size too large"));
    must(is_too_wide, "the application did not get error 1118 for a wide table")?;

    member(stage, secondary)?.execute(&format!("SET SESSION innodb_strict_mode = OFF; {create}")).await?;
    let former = member(stage, &former)?;
    eventually(async || former.execute("SELECT id FROM shop.survey").await).await?;
    // A member that stops at the table gets it too, once it has rejoined.
    let logged = "SELECT COUNT(*) FROM performance_schema.error_log WHERE DATA LIKE '%Row size too large%'";
    let errors = former.value(logged).await?;
    must(errors == 0, "the former primary's applier has stopped at the wide table")
}
