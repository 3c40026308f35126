//! Creates declared users, and keeps their passwords and access as declared.

use super::access_role::{self, AccessRole};
use super::factor::check_name;
use super::{DeclaredError, caches, locked, locked_users};
use crate::Cassandra;
use crate::cql::{self, rows_at};
use crate::job::topology::Topology;
use crate::quote::{literal, name as quoted};
use crate::wire::{Connection, CqlError};
use bootstrap::access::declared::AccessLevel;
use driver_core::accounts::{Grant, Refusal};
use driver_core::credentials::Credentials;
use scylla_cql::frame::types::Consistency;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// A password, and a stored hash that it is known to match. Each login costs the server a bcrypt computation.
#[derive(PartialEq, Eq)]
pub(super) struct Verified {
    password: String,
    hash: Option<String>,
}

struct Role {
    is_superuser: bool,
    can_login: bool,
    hash: Option<String>,
    member_of: Vec<String>,
}

impl Cassandra {
    /// Returns once the user can log in with this access. Any statement may be the last: the next call continues from there.
    pub(super) async fn ensure_user(
        &self,
        address: IpAddr,
        user: &Credentials,
        grant: &Grant,
    ) -> Result<(), DeclaredError> {
        let name = user.username.as_str();
        check_entry(name, grant)?;
        let session = &mut self.administer(address).await?;
        let topology = Topology::read(session).await?;
        let wanted = AccessRole { access: grant.access, keyspace: &grant.database, datacenter: &topology.datacenter };
        let Some(role) = find(session, name).await? else {
            // First, so that a server without an authorizer gets no user that could do anything.
            provide(session, wanted).await?;
            set_password(session, "CREATE", user, " AND LOGIN = true").await?;
            add_member(session, wanted, name).await?;
            return Ok(caches::await_expiry(session).await?);
        };
        if is_superuser(session, name).await? {
            return Err(Refusal::Superuser.into());
        }
        let held: Vec<AccessRole<'_>> = role.member_of.iter().filter_map(|name| AccessRole::parse(name)).collect();
        if locked_users::is_locked(&role.member_of) {
            // The datacenter that managed it has removed it, so this one takes it over. The lock goes last.
            set_password(session, "ALTER", user, "").await?;
            replace_access(session, name, &held, wanted).await?;
            locked_users::unlock(session, name).await?;
            return Ok(caches::await_expiry(session).await?);
        }
        let has_password = self.has_password(address, user, &role).await?;
        let others = topology.others();
        if let Some(foreign) = held.iter().find(|held| others.contains(held.datacenter)) {
            let agrees = has_password && foreign.access == wanted.access && foreign.keyspace == wanted.keyspace;
            return if agrees { Ok(()) } else { Err(DeclaredError::OtherDatacenter(foreign.datacenter.to_owned())) };
        }
        if !has_password {
            if held.is_empty() {
                return Err(Refusal::Taken.into());
            }
            set_password(session, "ALTER", user, "").await?;
            self.note_verified(user, find(session, name).await?.and_then(|role| role.hash));
        }
        let has_new_access = replace_access(session, name, &held, wanted).await?;
        if has_new_access || !has_password {
            caches::await_expiry(session).await?;
        }
        // An administrator may have locked the user out on purpose, so that is not undone.
        if role.can_login { Ok(()) } else { Err(DeclaredError::Disabled) }
    }

    async fn has_password(&self, address: IpAddr, user: &Credentials, role: &Role) -> Result<bool, CqlError> {
        let present = Verified { password: user.password.clone(), hash: role.hash.clone() };
        let was_other = locked(&self.declared.verified).remove(&user.username).map(|known| known != present);
        if was_other != Some(false) {
            match self.log_in(address, user).await {
                Ok(_) => {}
                Err(CqlError::NotLetIn(_)) => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        // Just after a change, the server's cache may have accepted the old password. So the next pass logs in again.
        if was_other != Some(true) {
            self.note_verified(user, present.hash);
        }
        Ok(true)
    }

    fn note_verified(&self, user: &Credentials, hash: Option<String>) {
        let verified = Verified { password: user.password.clone(), hash };
        locked(&self.declared.verified).insert(user.username.clone(), verified);
    }
}

/// Refuses an entry that no cluster could take.
pub(super) fn check_entry(name: &str, grant: &Grant) -> Result<(), DeclaredError> {
    if name == "cassandra" || name.starts_with("pilotmesh:") || name.starts_with(access_role::PREFIX) {
        return Err(Refusal::Name.into());
    }
    // However it is quoted, `CREATE ROLE` fails for such a name after it has created the role.
    if name.contains('\'') {
        return Err(DeclaredError::Apostrophe);
    }
    Ok(check_name(&grant.database)?)
}

async fn find(session: &mut Connection, name: &str) -> Result<Option<Role>, CqlError> {
    let statement = format!(
        "SELECT is_superuser, can_login, salted_hash, member_of FROM system_auth.roles WHERE role = {}",
        literal(name)
    );
    type Row = (Option<bool>, Option<bool>, Option<String>, Vec<String>);
    let row = rows_at::<Row>(session, Consistency::LocalQuorum, &statement).await?.pop();
    Ok(row.map(|(is_superuser, can_login, hash, member_of)| Role {
        is_superuser: is_superuser == Some(true),
        can_login: can_login == Some(true),
        hash,
        member_of,
    }))
}

/// The members of a superuser are superusers too.
async fn is_superuser(session: &mut Connection, name: &str) -> Result<bool, CqlError> {
    let mut seen = BTreeSet::new();
    let mut pending = vec![name.to_owned()];
    while let Some(name) = pending.pop() {
        let Some(role) = find(session, &name).await? else { continue };
        if role.is_superuser {
            return Ok(true);
        }
        pending.extend(role.member_of.into_iter().filter(|parent| seen.insert(parent.clone())));
    }
    Ok(false)
}

async fn set_password(session: &mut Connection, verb: &str, user: &Credentials, options: &str) -> Result<(), CqlError> {
    let role = quoted(&user.username);
    session.run(&format!("{verb} ROLE {role} WITH PASSWORD = {}{options}", literal(&user.password))).await?;
    tracing::info!(role, "set the password of a declared user");
    Ok(())
}

/// The resources on which this role itself has permissions.
async fn resources(session: &mut Connection, role: &str) -> Result<Vec<String>, CqlError> {
    let statement = format!("SELECT resource FROM system_auth.role_permissions WHERE role = {}", literal(role));
    let rows = rows_at::<(String,)>(session, Consistency::LocalQuorum, &statement).await?;
    Ok(rows.into_iter().map(|(resource,)| resource).collect())
}

/// Creates the role, and returns whether it lacked a grant. Dropping a keyspace revokes the permissions on it.
async fn provide(session: &mut Connection, role: AccessRole<'_>) -> Result<bool, DeclaredError> {
    if cql::keyspaces(session).await?.iter().all(|keyspace| keyspace.name != role.keyspace) {
        return Err(DeclaredError::NoKeyspace);
    }
    let name = role.name();
    if find(session, &name).await?.is_none() {
        session.run(&format!("CREATE ROLE IF NOT EXISTS {}", quoted(&name))).await?;
    }
    let granted = resources(session, &name).await?;
    let mut has_changed = false;
    for (resource, statement) in role.grants() {
        if !granted.contains(&resource) {
            session.run(&statement).await?;
            has_changed = true;
        }
    }
    Ok(has_changed)
}

async fn add_member(session: &mut Connection, role: AccessRole<'_>, user: &str) -> Result<(), CqlError> {
    session.run(&format!("GRANT {} TO {}", quoted(&role.name()), quoted(user))).await
}

/// Returns whether that has changed what the user may do.
async fn replace_access(
    session: &mut Connection,
    user: &str,
    held: &[AccessRole<'_>],
    wanted: AccessRole<'_>,
) -> Result<bool, DeclaredError> {
    let has_new_grants = provide(session, wanted).await?;
    // The new role comes first, because a user without any would no longer count as declared.
    if !held.contains(&wanted) {
        add_member(session, wanted, user).await?;
    }
    for role in held {
        if role.access == AccessLevel::Owner {
            revoke_direct(session, user, *role).await?;
        }
        if *role != wanted {
            session.run(&format!("REVOKE {} FROM {}", quoted(&role.name()), quoted(user))).await?;
        }
    }
    Ok(has_new_grants || held != [wanted])
}

/// Cassandra gives the creator of a table or function all permissions on it. An owner does not need them, and they would outlast
/// its ownership, also in backups. The rows are deleted, because `REVOKE` needs a function's signature in another notation.
async fn revoke_direct(session: &mut Connection, user: &str, owner: AccessRole<'_>) -> Result<(), CqlError> {
    for resource in resources(session, user).await? {
        if !owner.covers(&resource) {
            continue;
        }
        let row = format!("role = {} AND resource = {}", literal(user), literal(&resource));
        // The spelling is Cassandra's.
        for table in ["resource_role_permissons_index", "role_permissions"] {
            session.run(&format!("DELETE FROM system_auth.{table} WHERE {row}")).await?;
        }
    }
    Ok(())
}
