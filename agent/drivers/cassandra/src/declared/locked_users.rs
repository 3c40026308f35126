//! Locks the role of a removed user with `LOGIN = false`. Its membership in a marker role tells that lock from an administrator's,
//! which is never undone.

use super::access_role::AccessRole;
use crate::cql::{data_center, rows_at};
use crate::quote::name as quoted;
use crate::wire::{Connection, CqlError};
use driver_core::accounts::OpenAccount;
use scylla_cql::frame::types::Consistency;

/// The marker. It has no permissions.
const LOCKED: &str = "pilotmesh:locked";

/// The users of this datacenter. Another's pilots know whether theirs are still declared.
pub(super) async fn open_accounts(session: &mut Connection) -> Result<Vec<OpenAccount>, CqlError> {
    let datacenter = data_center(session).await?;
    let is_own = |role: &String| AccessRole::parse(role).is_some_and(|role| role.datacenter == datacenter);
    let statement = "SELECT role, can_login, member_of FROM system_auth.roles";
    let rows = rows_at::<(String, Option<bool>, Vec<String>)>(session, Consistency::LocalQuorum, statement).await?;
    let mut accounts = Vec::new();
    for (name, can_login, member_of) in rows {
        if can_login == Some(true) && member_of.iter().any(is_own) && !is_locked(&member_of) {
            accounts.push(OpenAccount { name, has_grant: true });
        }
    }
    Ok(accounts)
}

pub(super) fn is_locked(member_of: &[String]) -> bool {
    member_of.iter().any(|role| role == LOCKED)
}

/// The marker comes last, because a user that has it is not locked again.
pub(super) async fn lock(session: &mut Connection, user: &str) -> Result<(), CqlError> {
    session.run(&format!("CREATE ROLE IF NOT EXISTS {}", quoted(LOCKED))).await?;
    session.run(&format!("ALTER ROLE {} WITH LOGIN = false", quoted(user))).await?;
    session.run(&format!("GRANT {} TO {}", quoted(LOCKED), quoted(user))).await
}

pub(super) async fn unlock(session: &mut Connection, user: &str) -> Result<(), CqlError> {
    session.run(&format!("ALTER ROLE {} WITH LOGIN = true", quoted(user))).await?;
    session.run(&format!("REVOKE {} FROM {}", quoted(LOCKED), quoted(user))).await
}
