//! Locks the accounts of a removed user. An attribute tells that lock from an administrator's, which is never undone.
//!
//! Views and routines whose definer is locked keep working.

use super::users::{IMPORTED, MARK_OF_ACCOUNT};
use crate::sql::{Connection, SqlError, account, literal};
use driver_core::accounts::OpenAccount;

const LOCKED: &str = "pilotmesh_locked";

fn is_locked() -> String {
    format!("User_attributes->>'$.metadata.{LOCKED}' IS NOT NULL")
}

fn is_open() -> String {
    format!("{MARK_OF_ACCOUNT} IS NOT NULL AND account_locked = 'N' AND NOT ({})", is_locked())
}

pub(super) async fn open_accounts(admin: &mut Connection) -> Result<Vec<OpenAccount>, SqlError> {
    let has_grant = format!("MAX({MARK_OF_ACCOUNT} NOT IN ('', '{IMPORTED}'))");
    let query = format!("SELECT User, {has_grant} FROM mysql.user WHERE {} GROUP BY User", is_open());
    let rows = admin.rows(&query).await?;
    Ok(rows.iter().map(|row| OpenAccount { name: row.text(0).to_owned(), has_grant: row.flag(1) }).collect())
}

pub(super) async fn lock(admin: &mut Connection, user: &str) -> Result<(), SqlError> {
    alter(admin, user, &is_open(), &format!("ACCOUNT LOCK ATTRIBUTE '{{\"{LOCKED}\": true}}'")).await
}

/// Does nothing unless [`lock`] has locked the user.
pub(super) async fn unlock(admin: &mut Connection, user: &str) -> Result<(), SqlError> {
    alter(admin, user, &is_locked(), &format!("ACCOUNT UNLOCK ATTRIBUTE '{{\"{LOCKED}\": null}}'")).await
}

/// Changes the user's account for each host that meets the condition.
async fn alter(admin: &mut Connection, user: &str, condition: &str, change: &str) -> Result<(), SqlError> {
    let query = format!("SELECT Host FROM mysql.user WHERE User = {} AND {condition}", literal(user));
    for row in admin.rows(&query).await? {
        admin.execute(&format!("ALTER USER {} {change}", account(user, row.text(0)))).await?;
    }
    Ok(())
}
