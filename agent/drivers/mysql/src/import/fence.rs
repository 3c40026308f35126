//! Makes the whole source server read-only.

use super::check::Privileges;
use super::schema::is_true;
use crate::sql::{Connection, literal};
use driver_core::import::container::Call;
use driver_core::import::{Failure, Outcome};

const OR_BY_HAND: &str = "or stop all clients and pass --writers-stopped";
const IS_GROUP: &str =
    "EXISTS (SELECT 1 FROM performance_schema.replication_group_members WHERE MEMBER_STATE = 'ONLINE')";
const PERSISTED: &str =
    "SELECT VARIABLE_VALUE FROM performance_schema.persisted_variables WHERE VARIABLE_NAME = 'super_read_only'";
const LOCK_WAIT_TIMEOUT: u16 = 1205;

async fn may_fence(source: &mut Connection) -> Outcome<bool> {
    let privileges = Privileges::read(source).await?;
    Ok(privileges.has("SYSTEM_VARIABLES_ADMIN") || privileges.has("SUPER"))
}

/// Why the fence would not hold.
pub(super) async fn obstacle(source: &mut Connection) -> Outcome<Option<String>> {
    if is_true(source, IS_GROUP).await? {
        return Ok(Some(
            "the source's group would undo a fence: stop all clients, and pass --writers-stopped".to_owned(),
        ));
    }
    if may_fence(source).await? || is_true(source, "@@read_only").await? {
        return Ok(None);
    }
    Ok(Some(format!(
        "the account cannot fence the source: grant it SYSTEM_VARIABLES_ADMIN, or set `read_only` yourself, {OR_BY_HAND}"
    )))
}

/// Returns the statements that undo [`close`]. There are none if the pilots do not set the fence.
pub(super) async fn prepare(call: &Call, source: &mut Connection) -> Outcome<Vec<String>> {
    require_no_bypass(source).await?;
    if !call.import.fences() {
        return Ok(Vec::new());
    }
    if let Some(why) = obstacle(source).await? {
        return Err(Failure::Refused(why));
    }
    if !may_fence(source).await? {
        return Ok(Vec::new());
    }
    let mut undo = vec![match source.value(PERSISTED).await? {
        Some(value) => format!("SET PERSIST super_read_only = {}", literal(&value)),
        None => "RESET PERSIST IF EXISTS super_read_only".to_owned(),
    }];
    for name in ["super_read_only", "read_only"] {
        undo.push(format!("SET GLOBAL {name} = {}", is_true(source, &format!("@@{name}")).await?));
    }
    Ok(undo)
}

pub(super) async fn close(source: &mut Connection) -> Outcome {
    source.execute("SET SESSION lock_wait_timeout = 3").await?;
    match source.execute("SET PERSIST super_read_only = ON").await {
        Err(error) if error.code() == Some(LOCK_WAIT_TIMEOUT) => Err(Failure::Refused(
            "a long write or LOCK TABLES on the source holds up the fence: promote after it".to_owned(),
        )),
        result => Ok(result?),
    }
}

pub(super) async fn require_closed(call: &Call, source: &mut Connection) -> Outcome {
    let setting = if call.import.unfence.is_empty() { "@@read_only" } else { "@@super_read_only" };
    if call.import.fences() && !is_true(source, setting).await? {
        return Err(Failure::Refused("the source's fence was lifted by hand".to_owned()));
    }
    require_no_bypass(source).await
}

/// Replication and `XA COMMIT` write to a read-only server.
async fn require_no_bypass(source: &mut Connection) -> Outcome {
    if source.row("XA RECOVER").await?.is_some() {
        return Err(Failure::Refused("the source has a prepared XA transaction: commit it or roll it back".to_owned()));
    }
    let applies = "EXISTS (SELECT 1 FROM performance_schema.replication_applier_status \
        WHERE SERVICE_STATE = 'ON' AND (CHANNEL_NAME <> 'group_replication_applier' OR @@super_read_only))";
    if is_true(source, applies).await? {
        return Err(Failure::Refused(
            "the source is a replica: import from its primary, or stop its replication".to_owned(),
        ));
    }
    Ok(())
}
