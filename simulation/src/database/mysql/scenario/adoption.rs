//! Pilots take over a single server with the official image's defaults, and give it back.

use super::{MySql, primary};
use crate::database::mysql::client::{ROWS, create_table};
use crate::database::mysql::plain::PlainServer;
use crate::sandbox::addresses;
use crate::scenario::sandbox::voters::writer::{self, Written};
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, WITHIN, await_condition, await_no_condition, eventually};
use crate::scenario::sandbox::{Stage, StoryError, must};
use policies::database::mysql::UNSUPPORTED_TABLES;
use std::time::Instant;

const UNSUPPORTED: &str = "CREATE TABLE legacy.keyless (id INT NOT NULL); \
                           CREATE TABLE legacy.isam (id INT PRIMARY KEY) ENGINE = MyISAM";
/// A policy that the Secrets' passwords do not meet, and a collation that the members that clone the server do not have.
const OWN_SETTINGS: &str =
    "INSTALL COMPONENT 'file://component_validate_password'; SET PERSIST collation_server = utf8mb4_unicode_ci";
const REPAIR: &str = "ALTER TABLE legacy.keyless ADD PRIMARY KEY (id); ALTER TABLE legacy.isam ENGINE = InnoDB";

/// A server without a pilot on the first pod's volume.
fn plain_server(stage: &Stage) -> Result<PlainServer, StoryError> {
    let data = stage.sandbox.data_directory(&stage.pod_name(0));
    PlainServer::new(&stage.sandbox, "single", addresses::spare(stage.sandbox.options().octet, 0), data)
}

/// The server has no GTIDs, and two tables that a group cannot take. It serves alone until they are changed.
pub(super) async fn adopt(stage: &mut Stage) -> Result<(), StoryError> {
    let mut plain = plain_server(stage)?;
    plain.initialize().await?;
    plain.start(&[]).await?;
    let rows = format!("INSERT INTO legacy.{ROWS} (id) VALUES (1), (2)");
    plain.connect().execute(&format!("{}; {rows}; {UNSUPPORTED}", create_table("legacy", ROWS))).await?;
    plain.connect().execute(OWN_SETTINGS).await?;
    let id = plain.connect().text("SELECT @@server_uuid").await?;
    plain.stop().await?;

    let begun = Instant::now();
    stage.sandbox.scale(1)?;
    let message = await_condition(stage, UNSUPPORTED_TABLES).await?;
    let names_both = message.contains("keyless") && message.contains("isam");
    must(names_both && !message.contains(ROWS), format!("the condition names other tables: {message}"))?;
    stage.sandbox.scale(3)?;
    let second = stage.pod_name(1);
    stage.watch_for(HELD_FOR, |seen| must(seen.database_pid(&second).is_none(), format!("{second} joins"))).await?;
    let writes = format!("REPLACE INTO legacy.{ROWS} (id) VALUES (3); INSERT INTO legacy.keyless VALUES (1)");
    eventually(async || primary(stage)?.execute(&writes).await).await?;

    let policy = primary(stage)?.text("SELECT @@validate_password.policy").await?;
    must(policy == "MEDIUM", format!("the password policy has become {policy}"))?;
    primary(stage)?.execute("UNINSTALL COMPONENT 'file://component_validate_password'").await?;
    primary(stage)?.execute(REPAIR).await?;
    await_no_condition(stage, UNSUPPORTED_TABLES).await?;
    let group = MySql::await_clean(stage).await?;
    must(group.identity(&stage.pod_name(0)) == Some(id), "the adopted server has another server_uuid")?;
    Written { directory: "legacy".to_owned(), numbers: (1..=3).collect() }.check(stage).await?;
    stage.evidence.step("adopt a single server", begun.elapsed(), None, message);
    Ok(())
}

/// A plain server starts on the adopted volume again, has the group's rows, and accepts writes.
pub(super) async fn remove_the_pilots(stage: &mut Stage) -> Result<(), StoryError> {
    let written = writer::write_some(stage).await?;
    MySql::await_clean(stage).await?;
    stage.sandbox.scale(0)?;
    stage.until("all pods to exit", WITHIN, |seen| seen.pods.is_empty()).await?;
    let mut plain = plain_server(stage)?;
    plain.start(&[]).await?;
    written.check_on(stage, &[plain.contact()]).await?;
    plain.connect().execute("INSERT INTO legacy.keyless VALUES (2)").await?;
    plain.stop().await?;
    stage.evidence.fact("without pilots again", "a plain mysqld has all rows, and is writable", true);
    Ok(())
}
