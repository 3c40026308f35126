//! Keeps the pilots from taking over a role of the user's.
//!
//! `pg_hba.conf` admits the pilots' role while it refuses clients, and the Secret would replace the role's password.

use super::password::changed_verifier;
use crate::container::TaskError;
use crate::sql::{Connection, literal};
use driver_core::credentials::Credentials;

/// The comment on the pilots' role. It identifies the role after an administrator has taken its rights away.
pub(super) const COMMENT: &str = "The role of the pilots. Its password and rights follow their Secret.";

/// The roles that lack the rights which the pilots give their own.
const OTHER_ROLES: &str = "SELECT rolsuper, \
     EXISTS (SELECT FROM pg_shdepend WHERE refobjid = a.oid AND deptype = 'o'), rolpassword FROM pg_authid a \
     WHERE NOT EXISTS (SELECT FROM pg_auth_members \
     WHERE member = a.oid AND roleid = to_regrole('pg_use_reserved_connections') AND rolreplication)";

struct Role {
    is_superuser: bool,
    owns_objects: bool,
    verifier: Option<String>,
}

/// Fails if the pilots' Secret names a role that is in other use.
pub(super) async fn check(session: &Connection, pilot: &Credentials) -> Result<(), TaskError> {
    let is_unmarked = format!("shobj_description(a.oid, 'pg_authid') IS DISTINCT FROM {}", literal(COMMENT));
    let query = format!("{OTHER_ROLES} AND {is_unmarked} AND rolname = {}", literal(&pilot.username));
    let rows = session.rows(&query).await?;
    let Some(row) = rows.first() else { return Ok(()) };
    let role = Role { is_superuser: row.flag(0), owns_objects: row.flag(1), verifier: row.get(2).map(str::to_owned) };
    let password = pilot.password.clone();
    let found = tokio::task::spawn_blocking(move || role.other_use(&password)).await;
    let Some(usage) = found.map_err(|error| TaskError::Refused(error.to_string()))? else { return Ok(()) };
    Err(TaskError::Refused(format!(
        "the pilots' Secret names the role {}, which exists and {usage}: put a new `username` into that Secret, and the \
         pilots create the role",
        pilot.username.escape_debug()
    )))
}

impl Role {
    fn other_use(&self, password: &str) -> Option<&'static str> {
        if self.is_superuser {
            Some("is a superuser")
        } else if self.owns_objects {
            Some("owns objects")
        } else if self.verifier.as_deref().is_some_and(|stored| changed_verifier(password, stored).is_some()) {
            Some("has another password")
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_role_that_was_made_for_the_pilots_is_used() {
        let made = || Role { is_superuser: false, owns_objects: false, verifier: changed_verifier("secret", "") };
        assert_eq!(made().other_use("secret"), None);
        assert_eq!(made().other_use("other"), Some("has another password"));
        assert_eq!(Role { is_superuser: true, ..made() }.other_use("secret"), Some("is a superuser"));
        assert_eq!(Role { owns_objects: true, ..made() }.other_use("secret"), Some("owns objects"));
    }
}
