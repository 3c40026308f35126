//! Makes the staged roles and privileges fit the declared users.

use crate::backup::part::Move;
use crate::container::private::PrivateServer;
use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::live::users::{COMMENT, comment, owns_objects, recorded_grant, reset_privileges};
use crate::sql::{Connection, SqlError, identifier, literal};
use bootstrap::access::declared::AccessLevel;
use driver_core::accounts::Grant;
use driver_core::backup::notes::about;
use driver_core::backup::restored_users;
use driver_core::backup::restored_users::{Entries, may_exceed, withheld_note};
use driver_core::backup::staging::Staging;
use std::collections::BTreeMap;

/// The role that `initdb` has created stays a superuser, so it cannot be declared.
const ROLES: &str = "SELECT rolname, shobj_description(oid, 'pg_authid') FROM pg_authid WHERE oid >= 16384";
/// Also that role, and the server's own.
const ALL_ROLES: &str = "SELECT rolname, shobj_description(oid, 'pg_authid') FROM pg_authid";
/// The server's own roles that can change any database.
const WRITING_ROLES: &str = "'pg_write_all_data', 'pg_write_server_files', 'pg_execute_server_program'";

/// The comments of roles, by name.
type Comments = BTreeMap<String, String>;

/// For a restore of everything. Returns the notes.
pub(super) async fn enforce(
    launch: &Launch,
    staging: &Staging<'_>,
    server: &PrivateServer,
) -> Result<Vec<String>, TaskError> {
    let directory = staging.directory();
    let Some(declared) = restored_users::declared(staging).map_err(failed("read from", &directory))? else {
        return Ok(Vec::new());
    };
    let saved = comments(&server.client, ROLES).await?;
    let names = saved.keys().map(String::as_str);
    restored_users::record_accounts(staging, &declared, names).map_err(failed("write to", &directory))?;
    let mut withheld = Vec::new();
    let mut owners = Vec::new();
    for (role, grant) in managed(launch, declared).await? {
        let Some(saved_comment) = saved.get(&role) else { continue };
        server.client.execute(&format!("ALTER ROLE {} PASSWORD NULL", identifier(&role))).await?;
        if !saved_comment.starts_with(COMMENT) {
            let demote = format!("ALTER ROLE {} NOSUPERUSER", identifier(&role));
            server.client.execute(&format!("{demote}; {}", comment(&role, "{}"))).await?;
        }
        let Some(grant) = grant else { continue };
        if owns_objects(&server.client, &role, &grant).await? {
            owners.push(role.clone());
        }
        if !may_exceed(recorded_grant(saved_comment).as_ref(), &grant) {
            continue;
        }
        let has_left_groups = leave_groups(&server.client, &role, &grant.database).await?;
        let is_reset = reset(server, &role, &grant.database, grant.access).await?;
        if has_left_groups || is_reset {
            withheld.push(role);
        }
    }
    Ok(notes(&withheld, &owners))
}

/// For a restore of databases, which brings back their privileges but no role. Returns the notes.
pub(super) async fn enforce_in_part(
    launch: &Launch,
    staging: &Staging<'_>,
    server: &PrivateServer,
    moves: &[Move],
) -> Result<Vec<String>, TaskError> {
    let declared = restored_users::declared(staging).map_err(failed("read from", &staging.directory()))?;
    let saved = comments(&server.client, ROLES).await?;
    let mut withheld = Vec::new();
    let mut owners = Vec::new();
    for (role, grant) in managed(launch, declared.unwrap_or_default()).await? {
        let (Some(saved_comment), Some(grant)) = (saved.get(&role), grant) else { continue };
        let Some(restored) = moves.iter().find(|one| one.to == grant.database) else { continue };
        let grant = Grant { database: restored.from.clone(), ..grant };
        if owns_objects(&server.client, &role, &grant).await? {
            owners.push(role.clone());
        }
        // The live role's comment stays, so no pass would notice an earlier access.
        let is_changed = grant.access != AccessLevel::Owner && recorded_grant(saved_comment).as_ref() != Some(&grant);
        if is_changed && reset(server, &role, &grant.database, grant.access).await? {
            withheld.push(role);
        }
    }
    Ok(notes(&withheld, &owners))
}

fn notes(withheld: &[String], owners: &[String]) -> Vec<String> {
    let owning = about("warning: run REASSIGN OWNED afterwards, because the backup has objects that belong to", owners);
    owning.into_iter().chain(withheld_note(withheld)).collect()
}

async fn comments(session: &Connection, query: &str) -> Result<Comments, SqlError> {
    let rows = session.rows(query).await?;
    Ok(rows.iter().map(|row| (row.text(0).to_owned(), row.text(1).to_owned())).collect())
}

/// Leaves out the entries whose live role the pilots have refused to take over.
async fn managed(launch: &Launch, mut declared: Entries) -> Result<Entries, SqlError> {
    if !declared.is_empty() {
        let live = comments(&launch.access.supervisor().await?, ALL_ROLES).await?;
        declared.retain(|role, _| live.get(role).is_none_or(|comment| comment.starts_with(COMMENT)));
    }
    Ok(declared)
}

/// Ends the memberships in roles that have, or inherit, any right in this database. Returns whether there was one.
async fn leave_groups(session: &Connection, role: &str, database: &str) -> Result<bool, SqlError> {
    let query = format!(
        "SELECT pg_get_userbyid(m.roleid), (SELECT rolname FROM pg_authid WHERE oid = m.grantor) \
         FROM pg_auth_members m, pg_database d WHERE pg_get_userbyid(m.member) = {} AND d.datname = {} \
         AND EXISTS (SELECT FROM pg_authid r WHERE pg_has_role(m.roleid, r.oid, 'MEMBER') \
         AND (r.rolsuper OR r.rolname IN ({WRITING_ROLES}) OR r.oid = d.datdba \
         OR r.oid IN (SELECT refobjid FROM pg_shdepend WHERE dbid = d.oid)))",
        literal(role),
        literal(database)
    );
    let groups = session.rows(&query).await?;
    for group in &groups {
        // Before 16, a membership outlives its grantor.
        let grantor = group.get(1).map(|name| format!("GRANTED BY {}", identifier(name))).unwrap_or_default();
        session
            .execute(&format!("REVOKE {} FROM {} {grantor} CASCADE", identifier(group.text(0)), identifier(role)))
            .await?;
    }
    Ok(!groups.is_empty())
}

/// Returns false if the backup has no such database, or the role owns it.
async fn reset(server: &PrivateServer, role: &str, database: &str, access: AccessLevel) -> Result<bool, SqlError> {
    let query = format!(
        "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = {} AND datallowconn AND datconnlimit <> -2",
        literal(database)
    );
    let found = server.client.rows(&query).await?;
    let Some(owner) = found.first().map(|row| row.text(0)).filter(|owner| *owner != role) else { return Ok(false) };
    let mut statements = reset_privileges(role, owner, access);
    statements.push(format!("REVOKE CREATE ON DATABASE {} FROM {}", identifier(database), identifier(role)));
    server.connect(database).await?.execute(&statements.join("; ")).await?;
    Ok(true)
}
