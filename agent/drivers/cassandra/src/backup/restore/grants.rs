//! Restores roles and permissions. A role that exists keeps its password, and a restore revokes nothing.

use super::fit::Mode;
use super::plan::RestorePlan;
use crate::backup::roles::{self, Rows, parsed};
use crate::backup::session::Session;
use crate::quote::{literal, name as quoted};
use driver_core::backup::Result;
use driver_core::backup::format::Schema;
use protocol::backup::Failure;
use serde_json::Value;
use std::collections::BTreeSet;

/// One role's permissions on one resource.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Grant {
    role: String,
    /// Such as `data/KEYSPACE/TABLE`.
    resource: String,
    permissions: BTreeSet<String>,
}

pub(super) fn field<'a>(row: &'a Value, name: &str) -> &'a str {
    row[name].as_str().unwrap_or_default()
}

fn grants(rows: &Rows) -> Vec<Grant> {
    let grant = |row: Value| Grant {
        role: field(&row, "role").to_owned(),
        resource: field(&row, "resource").to_owned(),
        permissions: row["permissions"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect(),
    };
    parsed(rows, roles::PERMISSIONS).map(grant).filter(|grant| !grant.permissions.is_empty()).collect()
}

pub(super) fn role_names(rows: &Rows) -> BTreeSet<String> {
    parsed(rows, roles::ROLES).map(|row| field(&row, "role").to_owned()).collect()
}

/// Whether a resource is a keyspace, table, view or function of this schema.
pub(super) fn has(schema: &Schema, resource: &str) -> bool {
    let mut parts = resource.splitn(3, '/');
    let (Some(root), Some(keyspace)) = (parts.next(), parts.next()) else { return false };
    match (root, parts.next()) {
        ("data" | "functions", None | Some("*")) => schema.replication.contains_key(keyspace),
        ("data", Some(table)) => schema.tables.contains_key(&format!("{keyspace}.{table}")),
        ("functions", Some(function)) => {
            let name = function.split('[').next();
            let functions =
                schema.objects.iter().filter(|object| object.kind == "function" || object.kind == "aggregate");
            let mut names =
                functions.filter(|object| object.keyspace == keyspace).map(|object| object.name.split('(').next());
            names.any(|own| own.map(|own| own.trim_matches('"')) == name)
        }
        (_, _) => false,
    }
}

/// The backup's roles that this restore creates.
pub(super) fn missing_roles(plan: &RestorePlan, live: &Rows) -> BTreeSet<String> {
    if plan.others.is_empty() { absent_roles(plan, live) } else { BTreeSet::new() }
}

/// The backup's roles that it would create if no other datacenter shared the roles.
pub(super) fn absent_roles(plan: &RestorePlan, live: &Rows) -> BTreeSet<String> {
    if !plan.restores_roles || live.is_empty() {
        return BTreeSet::new();
    }
    &role_names(&plan.roles) - &role_names(live)
}

/// The backup's grants to live roles on what is restored.
fn saved_grants(plan: &RestorePlan, live: &Rows) -> Vec<Grant> {
    let live_roles = role_names(live);
    let mut saved = grants(&plan.roles);
    saved.retain(|grant| {
        plan.mode != Mode::Rename && live_roles.contains(&grant.role) && has(&plan.schema, &grant.resource)
    });
    saved
}

/// The resources that lack a grant of the backup. It may have been revoked on purpose.
pub(super) fn revoked(plan: &RestorePlan, live: &Rows) -> BTreeSet<String> {
    let live_grants = grants(live);
    let is_granted = |saved: &Grant| {
        let is_same = |live: &&Grant| (&live.role, &live.resource) == (&saved.role, &saved.resource);
        live_grants.iter().find(is_same).is_some_and(|live| live.permissions.is_superset(&saved.permissions))
    };
    saved_grants(plan, live).into_iter().filter(|grant| !is_granted(grant)).map(|grant| grant.resource).collect()
}

/// Whether this cluster restricts roles by address, and the backup does not say how.
pub(super) fn may_lose_restrictions(plan: &RestorePlan, live: &Rows) -> bool {
    let is_unknown = live.contains_key(roles::CIDR_PERMISSIONS) && !plan.roles.contains_key(roles::CIDR_PERMISSIONS);
    is_unknown && !missing_roles(plan, live).is_empty()
}

/// Refuses to create a role without the restrictions that it had.
pub(super) fn check(plan: &RestorePlan, live: &Rows) -> Result<()> {
    let missing = missing_roles(plan, live);
    let is_restricted = |row: &Value| row["cidr_groups"].as_array().is_some_and(|groups| !groups.is_empty());
    let mut restricted = parsed(&plan.roles, roles::CIDR_PERMISSIONS).filter(is_restricted);
    match restricted.find(|row| missing.contains(field(row, "role"))) {
        Some(row) if !live.contains_key(roles::CIDR_PERMISSIONS) => Err(Failure::permanent(format!(
            "role {} is restricted to CIDR groups, which this Cassandra lacks: restore with --only, which creates no roles",
            field(&row, "role")
        ))),
        Some(_) | None => Ok(()),
    }
}

/// `live` is from before anything was dropped, because Cassandra revokes the grants on what is dropped.
pub(super) async fn restore(session: &mut Session, plan: &RestorePlan, surviving: &Schema, live: &Rows) -> Result<()> {
    let is_created = |grant: &Grant| has(&plan.schema, &grant.resource) && !has(surviving, &grant.resource);
    let missing = missing_roles(plan, live);
    let of_missing_roles = grants(&plan.roles).into_iter().filter(|grant| missing.contains(&grant.role));
    let on_created = grants(live).into_iter().chain(saved_grants(plan, live)).filter(is_created);
    for grant in on_created.chain(of_missing_roles).collect::<BTreeSet<Grant>>() {
        add_grant(session, &grant).await?;
    }
    add_roles(session, &plan.roles, live, &missing).await
}

async fn add_grant(session: &mut Session, grant: &Grant) -> Result<()> {
    let (role, resource) = (literal(&grant.role), literal(&grant.resource));
    let permissions: Vec<String> = grant.permissions.iter().map(|permission| literal(permission)).collect();
    let permissions = permissions.join(", ");
    let (table, index) = (roles::PERMISSIONS, roles::PERMISSIONS_INDEX);
    session.run(&format!("INSERT INTO system_auth.{index} (resource, role) VALUES ({resource}, {role})")).await?;
    let update =
        format!("SET permissions = permissions + {{{permissions}}} WHERE role = {role} AND resource = {resource}");
    session.run(&format!("UPDATE system_auth.{table} {update}")).await
}

async fn add_roles(session: &mut Session, saved: &Rows, live: &Rows, missing: &BTreeSet<String>) -> Result<()> {
    if missing.is_empty() {
        return Ok(());
    }
    let is_new = |table: &str, key: &str, row: &Value| parsed(live, table).all(|live| live[key] != row[key]);
    // `roles` is last, so that a role can log in only once it has its restrictions.
    for table in roles::ROLE_TABLES.into_iter().filter(|table| live.contains_key(*table)) {
        for row in parsed(saved, table) {
            let is_wanted = match table {
                roles::CIDR_GROUPS => is_new(table, "cidr_group", &row),
                roles::IDENTITIES => missing.contains(field(&row, "role")) && is_new(table, "identity", &row),
                roles::MEMBERS => missing.contains(field(&row, "member")),
                _ => missing.contains(field(&row, "role")),
            };
            if is_wanted {
                session.run(&format!("INSERT INTO system_auth.{table} JSON {}", literal(&row.to_string()))).await?;
            }
        }
    }
    // Dropping a role has revoked it from the roles that remain.
    let live_roles = role_names(live);
    for row in parsed(saved, roles::MEMBERS) {
        let (role, member) = (field(&row, "role"), field(&row, "member"));
        if missing.contains(role) && live_roles.contains(member) {
            session.run_unless(&format!("GRANT {} TO {}", quoted(role), quoted(member)), &["is a member of"]).await?;
        }
    }
    Ok(())
}
