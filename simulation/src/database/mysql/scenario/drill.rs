//! Restore drills.

use super::{MySql, member, primary};
use crate::scenario::sandbox::voters::drill::{self, LATER, NEEDLE, Spots};
use crate::scenario::sandbox::voters::{Inspector, eventually};
use crate::scenario::sandbox::{Stage, StoryError, must};

pub(super) async fn queries_read_the_replayed_copy(stage: &mut Stage) -> Result<(), StoryError> {
    let query = format!("markers: SELECT COUNT(*) FROM markers WHERE name = '{LATER}';");
    drill::replays_the_log::<MySql>(stage, &[&query]).await?;
    drill::fails(stage, &["DELETE FROM markers.markers"], "failed on the restored copy").await
}

pub(super) async fn interruptions_leave_nothing(stage: &mut Stage) -> Result<(), StoryError> {
    drill::interruptions_leave_nothing(stage, "SELECT SLEEP(3000)").await
}

/// The data lists a plugin whose library the image lacks.
pub(super) async fn missing_plugin_fails(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute("INSERT INTO mysql.plugin VALUES ('gone', 'gone.so')").await?;
    drill::back_up::<MySql>(stage).await?;
    drill::fails(stage, &[], "needs the plugin \"gone\"").await?;
    primary(stage)?.execute("DELETE FROM mysql.plugin WHERE name = 'gone'").await
}

/// The page belongs to a long value, which only a read of the whole row reaches.
pub(super) async fn corrupt_page_fails(stage: &mut Stage) -> Result<(), StoryError> {
    let fill = format!(
        "CREATE TABLE markers.cold (id INT PRIMARY KEY, body LONGTEXT); \
         INSERT INTO markers.cold VALUES (1, CONCAT(REPEAT('a', 40000), '{NEEDLE}'))"
    );
    primary(stage)?.execute(&fill).await?;
    for pod in MySql::await_clean(stage).await?.pods {
        member(stage, &pod.name)?.execute("FLUSH LOCAL TABLES markers.cold FOR EXPORT; UNLOCK TABLES").await?;
        await_checkpoint(stage, &pod.name).await?;
    }
    Spots::find(stage, "cold.ibd", 1).await?.fail_a_drill(stage).await
}

/// Until a checkpoint has passed a new page, a restore rebuilds the page from the redo log, and so repairs it.
async fn await_checkpoint(stage: &Stage, pod: &str) -> Result<(), StoryError> {
    let status = |column: &str, name: &str| {
        format!("SELECT {column} FROM performance_schema.global_status WHERE VARIABLE_NAME = 'Innodb_redo_log_{name}'")
    };
    let server = member(stage, pod)?;
    let written = server.text(&status("VARIABLE_VALUE", "current_lsn")).await?;
    let has_passed = status(&format!("IF(VARIABLE_VALUE >= {written}, 'yes', 'no')"), "checkpoint_lsn");
    eventually(async || must(server.text(&has_passed).await? == "yes", format!("{pod} has had no checkpoint"))).await
}
