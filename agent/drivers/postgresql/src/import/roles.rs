//! Copies the source's roles. One that this cluster has already stays as it is, and none gains rights over the server.

use super::catalog::names;
use super::settings::{self, Values};
use super::sides::major;
use crate::live::users::COMMENT;
use crate::sql::{Connection, Row, identifier, literal};
use driver_core::import::Outcome;
use std::collections::BTreeSet;

/// The comment on a role that an unfinished import has created.
pub(super) const MARK: &str = "Being imported by pilotmesh";
const ROLES: &str = "FROM pg_roles WHERE rolname !~ '^(pg_|pilotmesh_)'";
/// Those that give no access to other databases or to the server.
const HARMLESS_ROLES: [&str; 4] = ["pg_monitor", "pg_read_all_settings", "pg_read_all_stats", "pg_stat_scan_tables"];
const MEMBERSHIPS: &str = "SELECT pg_get_userbyid(roleid), pg_get_userbyid(member), admin_option, \
    j->>'inherit_option', j->>'set_option' FROM pg_auth_members m, to_jsonb(m) j WHERE pg_get_userbyid(member) <> current_user";
/// Whether findings about a role matter: it is not the import's account, nor one that a managed service has for itself.
const IS_USERS: &str =
    "rolname <> current_user AND rolname !~ '^(rds(admin|repladmin|topmgr|_)|cloudsql|azuresu$|azure_pg_admin$)'";
const HAS_DEPENDENTS: &str = "2BP01";

async fn listed(session: &Connection, condition: &str) -> Outcome<BTreeSet<String>> {
    Ok(BTreeSet::from_iter(names(session, &format!("SELECT rolname {ROLES} AND {condition}")).await?))
}

fn is_marked() -> String {
    format!("shobj_description(oid, 'pg_authid') IS NOT DISTINCT FROM '{MARK}'")
}

/// Each role's name and SCRAM verifier, if the account may read them.
async fn verifiers(source: &Connection) -> Outcome<Vec<Row>> {
    if !source.row("SELECT has_table_privilege('pg_authid', 'SELECT')").await?.flag(0) {
        return Ok(Vec::new());
    }
    Ok(source.rows("SELECT rolname, rolpassword FROM pg_authid WHERE rolpassword ^@ 'SCRAM-'").await?)
}

pub(super) async fn warnings(source: &Connection, target: &Connection) -> Outcome<Vec<String>> {
    let existing = listed(target, &format!("NOT {}", is_marked())).await?;
    let verifiers = verifiers(source).await?;
    let mut warnings = Vec::new();
    let query = format!(
        "SELECT rolname, rolcanlogin, rolsuper OR rolcreaterole OR rolreplication {ROLES} AND {IS_USERS} ORDER BY 1"
    );
    for row in source.rows(&query).await? {
        let role = row.text(0);
        if existing.contains(role) {
            warnings.push(format!(
                "the role {role:?} exists here: it keeps its password and memberships, and gets the source's objects"
            ));
            continue;
        }
        if row.flag(1) && !verifiers.iter().any(|verifier| verifier.text(0) == role) {
            warnings.push(format!(
                "the role {role:?} arrives without its password: declare it in `users` with `access: keep`. Any other \
                 `access` adds rights on all tables"
            ));
        }
        if row.flag(2) {
            warnings.push(format!(
                "the role {role:?} arrives without SUPERUSER, CREATEROLE and REPLICATION: grant what it needs"
            ));
        }
    }
    Ok(warnings)
}

/// How the roles' effective privileges will differ, although each object's grants are equal.
pub(super) async fn differences(source: &Connection, target: &Connection) -> Outcome<Vec<String>> {
    let existing = listed(target, &format!("NOT {}", is_marked())).await?;
    let created = &listed(source, "true").await? - &existing;
    let users = listed(source, IS_USERS).await?;
    let superusers = listed(target, "rolsuper").await?;
    let pairs = |rows: Vec<Row>| -> BTreeSet<[String; 2]> {
        let rows = rows.iter().filter(|row| users.contains(row.text(1)) && !superusers.contains(row.text(1)));
        rows.map(|row| [row.text(1).to_owned(), row.text(0).to_owned()]).collect()
    };
    let there = pairs(source.rows(MEMBERSHIPS).await?);
    let here = pairs(target.rows(MEMBERSHIPS).await?);
    let mut found = Vec::new();
    for [member, group] in there.difference(&here) {
        if !is_copied(&created, group, member) {
            found.push(format!("the role {member:?} does not become a member of {group:?}: grant that if it needs it"));
        }
    }
    for [member, group] in here.difference(&there) {
        if !is_copied(&created, group, member) {
            found.push(format!("the role {member:?} is a member of {group:?} only here"));
        }
    }
    for (column, attribute) in [("rolsuper", "SUPERUSER"), ("rolbypassrls AND NOT rolsuper", "BYPASSRLS")] {
        let there = listed(source, column).await?;
        for role in there.symmetric_difference(&listed(target, column).await?) {
            if existing.contains(role) && users.contains(role) {
                let side = if there.contains(role) { "on the source" } else { "here" };
                found.push(format!("the role {role:?} has {attribute} only {side}"));
            }
        }
    }
    Ok(found)
}

fn is_copied(created: &BTreeSet<String>, group: &str, member: &str) -> bool {
    created.contains(member) && (created.contains(group) || HARMLESS_ROLES.contains(&group))
}

/// Creates those that are missing, as yet without a login.
pub(super) async fn create(source: &Connection, target: &Connection) -> Outcome {
    let missing = &listed(source, "true").await? - &listed(target, "true").await?;
    for role in missing.iter().map(|role| identifier(role)) {
        target.execute(&format!("CREATE ROLE {role}; COMMENT ON ROLE {role} IS '{MARK}'")).await?;
    }
    // A materialized view is computed with the rights of its owner.
    copy_memberships(source, target).await
}

async fn copy_memberships(source: &Connection, target: &Connection) -> Outcome {
    let created = listed(target, &is_marked()).await?;
    let is_copied = |row: &&Row| is_copied(&created, row.text(0), row.text(1));
    let has_options = major(source).await? >= 16;
    let inheriting = listed(source, "rolinherit").await?;
    let mut statements = Vec::new();
    for role in &created {
        let inherit = if inheriting.contains(role) { "INHERIT" } else { "NOINHERIT" };
        statements.push(format!("ALTER ROLE {} {inherit}", identifier(role)));
    }
    for row in target.rows(MEMBERSHIPS).await?.iter().filter(is_copied) {
        statements.push(format!("REVOKE {} FROM {}", identifier(row.text(0)), identifier(row.text(1))));
    }
    // Several grantors may have granted one membership.
    let merged = format!(
        "SELECT role, member, bool_or(admin), bool_or(inherits::bool), bool_or(sets::bool) \
         FROM ({MEMBERSHIPS}) m (role, member, admin, inherits, sets) GROUP BY 1, 2"
    );
    for row in source.rows(&merged).await?.iter().filter(is_copied) {
        let options = match row.flag(2) {
            admin if has_options => format!("WITH ADMIN {admin}, INHERIT {}, SET {}", row.flag(3), row.flag(4)),
            true => "WITH ADMIN OPTION".to_owned(),
            false => String::new(),
        };
        statements.push(format!("GRANT {} TO {} {options}", identifier(row.text(0)), identifier(row.text(1))));
    }
    Ok(target.execute(&statements.join("; ")).await?)
}

/// Gives the created roles their attributes and passwords, and them and the session's database their settings.
pub(super) async fn complete(source: &Connection, target: &Connection, pinned: &Values) -> Outcome {
    let created = listed(target, &is_marked()).await?;
    let mut statements = Vec::new();
    let query = format!("SELECT rolname, rolcanlogin, rolcreatedb, rolbypassrls, rolconnlimit, rolvaliduntil {ROLES}");
    for row in source.rows(&query).await?.iter().filter(|row| created.contains(row.text(0))) {
        let [login, create, bypass] = [1, 2, 3].map(|column| if row.flag(column) { "" } else { "NO" });
        statements.push(format!(
            "ALTER ROLE {} {login}LOGIN {create}CREATEDB {bypass}BYPASSRLS CONNECTION LIMIT {} VALID UNTIL {}",
            identifier(row.text(0)),
            row.number(4).unwrap_or(-1),
            literal(row.get(5).unwrap_or("infinity"))
        ));
    }
    for row in verifiers(source).await?.iter().filter(|row| created.contains(row.text(0))) {
        statements.push(format!("ALTER ROLE {} PASSWORD {}", identifier(row.text(0)), literal(row.text(1))));
    }
    target.execute(&statements.join("; ")).await?;
    settings::copy(source, target, pinned, &created).await
}

/// The statements that end the import of the roles. A declared user can then take over one that has no password.
pub(super) async fn unmark(target: &Connection) -> Outcome<Vec<String>> {
    let query = format!(
        "SELECT format('COMMENT ON ROLE %I IS %L', rolname, CASE WHEN rolcanlogin AND rolpassword IS NULL THEN '{COMMENT}{{}}' END) \
         FROM pg_authid WHERE {}",
        is_marked()
    );
    names(target, &query).await
}

/// One that an administrator has given rights elsewhere stays.
pub(super) async fn drop_marked(target: &Connection) -> Outcome {
    for role in listed(target, &is_marked()).await? {
        match target.execute(&format!("DROP ROLE {}", identifier(&role))).await {
            Err(error) if error.code() == Some(HAS_DEPENDENTS) => {}
            result => result?,
        }
    }
    Ok(())
}
