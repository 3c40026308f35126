//! Reads roles and permissions as rows, so that passwords are copied as their hashes.

use super::session::Server;
use driver_core::backup::Result;
use scylla_cql::frame::types::Consistency;
use serde_json::Value;
use std::collections::BTreeMap;

/// The rows of `system_auth` as JSON, by table.
pub(super) type Rows = BTreeMap<String, Vec<String>>;

pub(super) const ROLES: &str = "roles";
pub(super) const MEMBERS: &str = "role_members";
pub(super) const PERMISSIONS: &str = "role_permissions";
/// The spelling is Cassandra's.
pub(super) const PERMISSIONS_INDEX: &str = "resource_role_permissons_index";
const DATACENTERS: &str = "network_permissions";
pub(super) const CIDR_GROUPS: &str = "cidr_groups";
pub(super) const CIDR_PERMISSIONS: &str = "cidr_permissions";
pub(super) const IDENTITIES: &str = "identity_to_role";
/// The tables that define roles, with `roles` last. Cassandra 4.1 lacks the first three.
pub(super) const ROLE_TABLES: [&str; 6] = [CIDR_GROUPS, CIDR_PERMISSIONS, IDENTITIES, DATACENTERS, MEMBERS, ROLES];

/// All rows, or no tables if the cluster has no passwords.
pub(super) async fn read(server: Server<'_>) -> Result<Rows> {
    let mut rows = Rows::new();
    if server.settings.credentials.is_none() {
        return Ok(rows);
    }
    let mut session = server.admin_session().await?;
    let present: Vec<(String,)> =
        session.rows("SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'system_auth'").await?;
    let mut consistency = Consistency::Quorum;
    for table in ROLE_TABLES.into_iter().chain([PERMISSIONS, PERMISSIONS_INDEX]) {
        if present.iter().any(|(name,)| name == table) {
            let statement = format!("SELECT JSON * FROM system_auth.{table}");
            let mut found = session.rows_at::<(String,)>(consistency, &statement).await;
            // Another datacenter may be unreachable. Logins make do with a local quorum too.
            if found.is_err() && consistency == Consistency::Quorum {
                session = server.admin_session().await?;
                if session.topology().await?.has_others() {
                    consistency = Consistency::LocalQuorum;
                    found = session.rows_at(consistency, &statement).await;
                }
            }
            let found = found?;
            rows.insert(table.to_owned(), found.into_iter().map(|(row,)| row).collect());
        }
    }
    Ok(rows)
}

pub(super) fn parsed<'a>(rows: &'a Rows, table: &str) -> impl Iterator<Item = Value> + use<'a> {
    rows.get(table).into_iter().flatten().filter_map(|row| serde_json::from_str(row).ok())
}

/// Gives the roles that were restricted to one datacenter access to another instead.
pub(super) fn in_datacenter(mut rows: Rows, from: &str, to: &str) -> Rows {
    let moved = |mut row: Value| {
        for datacenter in row["dcs"].as_array_mut().into_iter().flatten().filter(|datacenter| **datacenter == from) {
            *datacenter = to.into();
        }
        row.to_string()
    };
    let datacenters = parsed(&rows, DATACENTERS).map(moved).collect();
    if let Some(table) = rows.get_mut(DATACENTERS) {
        *table = datacenters;
    }
    rows
}
