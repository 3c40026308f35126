//! Settings that are reloaded, and those that need a restart.

use super::clients::application;
use super::{Postgres, Starts, await_on_all, major, primary};
use crate::database::postgresql::servers::{APPLICATION, SMALL};
use crate::database::postgresql::sql::PATIENT;
use crate::sandbox::engine::DATABASE_SETTINGS;
use crate::scenario::sandbox::roll::roll_by;
use crate::scenario::sandbox::voters::{Inspector, await_condition, await_no_condition, eventually};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use policies::database::postgresql::SETTINGS_REJECTED;
use serde_json::{Value, json};
use std::fs;
use std::time::Instant;
use tokio_postgres::error::SqlState;

/// Changes a field in the running pods' `driver.yaml`, as a kubelet does after a change of the ConfigMap.
fn edit(stage: &Stage, field: &str, value: &str) -> Result<(), StoryError> {
    for pod in stage.sandbox.pods() {
        let path = stage.sandbox.options().layout.driver_settings(&pod.uid);
        let mut settings: Value = serde_json::from_slice(&fs::read(&path).map_err(failed)?).map_err(failed)?;
        settings[field] = json!(value);
        let fresh = path.with_extension("new");
        fs::write(&fresh, settings.to_string()).map_err(failed)?;
        fs::rename(fresh, path).map_err(failed)?;
    }
    Ok(())
}

/// Gives the running pods these lines of postgresql.conf. A container that starts later has the template's again.
pub(super) fn set_overrides(stage: &Stage, lines: &[&str]) -> Result<(), StoryError> {
    edit(stage, "overrides", &[SMALL, lines].concat().join("\n"))
}

/// Sets one parameter and waits until every member has it. The value must be written as `SHOW` prints it.
pub(super) async fn reload(stage: &Stage, name: &str, value: &str) -> Result<(), StoryError> {
    set_overrides(stage, &[format!("{name} = '{value}'").as_str()])?;
    await_on_all(stage, &format!("SHOW {name}"), value).await
}

pub(super) async fn are_reloaded(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let starts = Starts::read(stage).await?;
    let begun = Instant::now();
    reload(stage, "work_mem", "7MB").await?;
    let took = begun.elapsed();

    edit(stage, "hba", &format!("host all {APPLICATION} all reject"))?;
    eventually(async || must(application(stage)?.open().await.is_err(), "the rule does not apply")).await?;
    edit(stage, "hba", "")?;
    eventually(async || application(stage)?.open().await.map(drop).map_err(failed)).await?;
    starts.check_unchanged(stage, "a reloadable setting").await?;
    stage.evidence.step("change work_mem and an access rule", took, None, "on every member, without a restart");
    Ok(())
}

/// A value that the server rejects raises a condition, and stops nothing.
pub(super) async fn wrong_value_is_reported(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let starts = Starts::read(stage).await?;
    set_overrides(stage, &["work_mem = 'plenty'"])?;
    let message = await_condition(stage, SETTINGS_REJECTED).await;
    set_overrides(stage, &[])?;
    let message = message?;
    await_no_condition(stage, SETTINGS_REJECTED).await?;
    starts.check_unchanged(stage, "a wrong setting").await?;
    stage.evidence.fact("a value that the server rejects", message, true);
    Ok(())
}

pub(super) async fn alter_system_is_refused(stage: &mut Stage) -> Result<(), StoryError> {
    let result = primary(stage)?.run("ALTER SYSTEM SET synchronous_standby_names = ''", PATIENT).await;
    let expected =
        if major(stage).await? >= 17 { SqlState::FEATURE_NOT_SUPPORTED } else { SqlState::WRONG_OBJECT_TYPE };
    let is_refused = result.as_ref().is_err_and(|error| error.is(&expected));
    must(is_refused, format!("ALTER SYSTEM returned {result:?}"))?;
    stage.evidence.fact("ALTER SYSTEM", "refused", true);
    Ok(())
}

/// A standby stops replaying if its limit is below the primary's. Neither direction may stall the rollout.
pub(super) async fn connection_limit_rolls(stage: &mut Stage) -> Result<(), StoryError> {
    roll_to(stage, "max_connections = 150").await?;
    await_on_all(stage, "SHOW max_connections", "150").await?;
    roll_to(stage, "max_connections = 60").await
}

pub(super) async fn roll_to(stage: &mut Stage, setting: &str) -> Result<(), StoryError> {
    roll_by(stage, &format!("roll to {setting}"), |sandbox| sandbox.set_database_env(DATABASE_SETTINGS, setting))
        .await?;
    Postgres::await_clean(stage).await.map(drop)
}
