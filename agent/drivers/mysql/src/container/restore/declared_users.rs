//! Makes the staged accounts fit the declared users.

use crate::access::generated_password;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::live::application::without_wildcards;
use crate::live::local_account;
use crate::live::users::{Found, attribute, find};
use crate::sql::{Connection, SqlError, account, literal};
use bootstrap::access::declared::AccessLevel;
use driver_core::accounts::Grant;
use driver_core::backup::restored_users;
use driver_core::backup::restored_users::{Entries, may_exceed, withheld_note};
use driver_core::backup::staging::Staging;

/// The server's code for an authentication plugin that is not loaded.
const NO_PLUGIN: u16 = 1524;
/// The tables with privileges within one database.
const GRANT_TABLES: [&str; 4] = ["db", "tables_priv", "columns_priv", "procs_priv"];
/// The columns of `mysql.user` for the privileges that change rows in every database.
const WRITES: &str = "Insert_priv, Update_priv, Delete_priv";
/// Those for the privileges that change tables or accounts.
const DEFINITIONS: &str = "Create_priv, Alter_priv, Drop_priv, Create_user_priv";

/// For a restore of everything. Returns the note.
pub(super) async fn enforce(
    launch: &Launch,
    staging: &Staging<'_>,
    saved: &mut Connection,
) -> Result<Option<String>, TaskError> {
    let directory = staging.directory();
    let Some(declared) = restored_users::declared(staging).map_err(failed("read from", &directory))? else {
        return Ok(None);
    };
    let rows = saved.rows("SELECT User FROM mysql.user").await?;
    let names = rows.iter().map(|row| row.text(0));
    restored_users::record_accounts(staging, &declared, names).map_err(failed("write to", &directory))?;
    let mut withheld = Vec::new();
    for (user, grant) in managed(launch, declared).await? {
        let mut accounts = find(saved, &user).await?;
        accounts.retain(|found| grant.is_none() || found.is_declarable());
        for found in &accounts {
            remove_password(saved, &user, found).await?;
            if let Some(grant) = &grant
                && may_exceed(found.grant().as_ref(), grant)
            {
                revoke_global(saved, &user, found, grant.access).await?;
                revoke_roles(saved, &user, found, grant).await?;
                revoke_in(saved, &user, found, &grant.database).await?;
                withheld.push(user.clone());
            }
        }
    }
    withheld.dedup();
    Ok(withheld_note(&withheld))
}

/// Leaves out the entries whose live account the pilots have refused to take over.
async fn managed(launch: &Launch, declared: Entries) -> Result<Entries, SqlError> {
    let mut live = local_account::connect(&launch.access.config).await?;
    let mut managed = Entries::new();
    for (user, grant) in declared {
        if find(&mut live, &user).await?.first().is_none_or(|main| main.mark.is_some()) {
            managed.insert(user, grant);
        }
    }
    live.close().await;
    Ok(managed)
}

fn row_of(user: &str, found: &Found) -> String {
    format!("User = {} AND Host = {}", literal(user), literal(&found.host))
}

/// Gives the account a password that no client knows, and marks it as declared.
async fn remove_password(saved: &mut Connection, user: &str, found: &Found) -> Result<(), SqlError> {
    let alter = format!("ALTER USER {}", found.name);
    let password = literal(&generated_password(&rand::random::<[u8; 16]>()));
    match saved.execute(&format!("{alter} IDENTIFIED BY {password}")).await {
        Err(error) if error.code() == Some(NO_PLUGIN) => {
            saved.execute(&format!("{alter} IDENTIFIED WITH caching_sha2_password BY {password}")).await?;
        }
        result => result?,
    }
    saved.execute(&format!("{alter} DISCARD OLD PASSWORD")).await?;
    if found.mark.is_none() {
        saved.execute(&format!("{alter} {}", attribute(""))).await?;
    }
    // A rule against reuse would refuse the password in the Secret.
    saved.execute(&format!("DELETE FROM mysql.password_history WHERE {}", row_of(user, found))).await
}

/// The condition for a row of `mysql.user` whose global privileges allow more than this access.
fn exceeds(access: AccessLevel) -> String {
    if access == AccessLevel::ReadOnly {
        format!("'Y' IN ({WRITES}, {DEFINITIONS})")
    } else {
        format!("'Y' IN ({DEFINITIONS})")
    }
}

/// An account that only monitors the server, or reads its binary log, keeps its global privileges.
async fn revoke_global(saved: &mut Connection, user: &str, found: &Found, access: AccessLevel) -> Result<(), SqlError> {
    let query = format!("SELECT 1 FROM mysql.user WHERE {} AND {}", row_of(user, found), exceeds(access));
    if saved.row(&query).await?.is_some() {
        saved.execute(&format!("REVOKE ALL PRIVILEGES, GRANT OPTION FROM {}", found.name)).await?;
    }
    Ok(())
}

/// Revokes the roles that have, or inherit, a privilege in the database, or global ones beyond the access.
async fn revoke_roles(saved: &mut Connection, user: &str, found: &Found, grant: &Grant) -> Result<(), SqlError> {
    let mut holders = vec![format!("SELECT User, Host FROM mysql.user WHERE {}", exceeds(grant.access))];
    for table in GRANT_TABLES {
        holders.push(format!("SELECT User, Host FROM mysql.{table} WHERE {} LIKE Db", literal(&grant.database)));
    }
    let query = format!(
        "WITH RECURSIVE holders (User, Host) AS ({} UNION SELECT TO_USER, TO_HOST FROM mysql.role_edges \
         JOIN holders ON FROM_USER = User AND FROM_HOST = Host) \
         SELECT User, Host FROM holders JOIN mysql.role_edges ON FROM_USER = User AND FROM_HOST = Host \
         WHERE TO_USER = {} AND TO_HOST = {}",
        holders.join(" UNION "),
        literal(user),
        literal(&found.host)
    );
    for role in saved.rows(&query).await? {
        saved.execute(&format!("REVOKE {} FROM {}", account(role.text(0), role.text(1)), found.name)).await?;
    }
    Ok(())
}

/// No `REVOKE` covers all of a database's tables and routines. The server reads these rows at its next start.
async fn revoke_in(saved: &mut Connection, user: &str, found: &Found, database: &str) -> Result<(), SqlError> {
    let names = [database, &without_wildcards(database)].map(literal).join(", ");
    for table in GRANT_TABLES {
        saved.execute(&format!("DELETE FROM mysql.{table} WHERE {} AND Db IN ({names})", row_of(user, found))).await?;
    }
    Ok(())
}
