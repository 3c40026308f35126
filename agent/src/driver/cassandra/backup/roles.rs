//! Copies roles and permissions as rows, so that a restore never changes the password of a role that exists.

use super::session::{Server, Session};
use crate::backup::Result;
use crate::driver::cassandra::roles::literal;
use scylla_cql::Consistency;
use serde_json::Value;
use std::collections::BTreeMap;

/// The rows of `system_auth` as JSON, by table.
pub(super) type Rows = BTreeMap<String, Vec<String>>;

/// The tables that Cassandra removes rows from when a keyspace or table is dropped. The spelling is Cassandra's.
const GRANTS: [&str; 2] = ["role_permissions", "resource_role_permissons_index"];
/// `roles` is written last, so that a role that exists is complete.
const TABLES: [&str; 5] = [GRANTS[0], GRANTS[1], "network_permissions", "role_members", "roles"];

/// All rows, or none if the cluster has no passwords.
pub(super) async fn read(server: Server<'_>) -> Result<Rows> {
    let mut rows = Rows::new();
    if server.settings.credentials.is_some() {
        let mut session = server.admin_session().await?;
        for table in TABLES {
            let found = session
                .rows_at::<(String,)>(Consistency::Quorum, &format!("SELECT JSON * FROM system_auth.{table}"))
                .await?;
            rows.insert(table.to_owned(), found.into_iter().map(|(row,)| row).collect());
        }
    }
    Ok(rows)
}

/// Adds the saved roles that are not among the live ones, with their permissions.
pub(super) async fn add_missing(session: &mut Session, saved: &Rows, live: &Rows) -> Result<()> {
    let owner = |row: &String| {
        let row: Value = serde_json::from_str(row).unwrap_or_default();
        row.get("member").unwrap_or(&row["role"]).clone()
    };
    let Some(existing) = live.get("roles") else { return Ok(()) };
    let existing: Vec<Value> = existing.iter().map(owner).collect();
    insert(session, saved, &TABLES, |row| !existing.contains(&owner(row))).await
}

/// Grants again what dropping and recreating the tables has revoked.
pub(super) async fn grant_again(session: &mut Session, before: &Rows) -> Result<()> {
    insert(session, before, &GRANTS, |_| true).await
}

async fn insert(session: &mut Session, rows: &Rows, tables: &[&str], wanted: impl Fn(&String) -> bool) -> Result<()> {
    for table in tables {
        for row in rows.get(*table).into_iter().flatten().filter(|row| wanted(row)) {
            session.run(&format!("INSERT INTO system_auth.{table} JSON {}", literal(row))).await?;
        }
    }
    Ok(())
}
