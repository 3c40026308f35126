//! Reads the schema, and turns it into the statements that recreate it.

use super::cql;
use super::session::Session;
use crate::quote::{literal, name as quoted};
use driver_core::backup::Result;
use driver_core::backup::format::{Schema, SchemaObject, Table};
use protocol::backup::Failure;
use protocol::coverage::STAGING_PREFIX;
use protocol::datacenter::is_lock_keyspace;
use std::collections::BTreeMap;

/// The schema of the user's keyspaces.
pub(super) async fn read(session: &mut Session) -> Result<Schema> {
    read_keyspaces(session, |keyspace| !is_staging(keyspace)).await
}

/// The schema of all keyspaces but Cassandra's own.
pub(super) async fn read_with_staging(session: &mut Session) -> Result<Schema> {
    read_keyspaces(session, |_| true).await
}

async fn read_keyspaces(session: &mut Session, is_wanted: fn(&str) -> bool) -> Result<Schema> {
    let mut schema = Schema::default();
    let described: Vec<(String, String, String, String)> = session.rows("DESCRIBE SCHEMA WITH INTERNALS").await?;
    let indexes: Vec<(String, String, String)> =
        session.rows("SELECT keyspace_name, index_name, table_name FROM system_schema.indexes").await?;
    for (keyspace, kind, name, cql) in described {
        let (keyspace, name) = (keyspace.trim_matches('"').to_owned(), name.trim_matches('"').to_owned());
        let table = match kind.as_str() {
            "table" | "materialized_view" => Some(&name),
            "index" => indexes.iter().find(|index| index.0 == keyspace && index.1 == name).map(|index| &index.2),
            _ => None,
        };
        let table = table.map(|table| format!("{keyspace}.{table}"));
        schema.objects.push(SchemaObject { keyspace, kind, name, table, cql });
    }
    schema.objects.retain(|object| is_wanted(&object.keyspace) && !is_lock_keyspace(&object.keyspace));
    schema.replication =
        session.rows("SELECT keyspace_name, replication FROM system_schema.keyspaces").await?.into_iter().collect();
    schema.replication.retain(|keyspace, _| schema.objects.iter().any(|object| object.keyspace == *keyspace));

    for source in
        ["table_name, table_name FROM system_schema.tables", "view_name, base_table_name FROM system_schema.views"]
    {
        let statement = format!("SELECT keyspace_name, CAST(id AS text), gc_grace_seconds, {source}");
        for (keyspace, id, gc_grace, name, base) in
            session.rows::<(String, String, i32, String, String)>(&statement).await?
        {
            if schema.replication.contains_key(&keyspace) {
                let folder = format!("{keyspace}/{name}-{}", id.replace('-', ""));
                let base = (base != name).then(|| format!("{keyspace}.{base}"));
                schema
                    .tables
                    .insert(format!("{keyspace}.{name}"), Table { folder, base, gc_grace, ..Table::default() });
            }
        }
    }
    let statement = "SELECT keyspace_name, table_name, column_name, kind, position, clustering_order, type FROM system_schema.columns";
    for row in session.rows::<(String, String, String, String, i32, String, String)>(statement).await? {
        let (keyspace, name, column, kind, position, order, cql_type) = row;
        let Some(table) = schema.tables.get_mut(&format!("{keyspace}.{name}")) else { continue };
        if position >= 0 {
            table.key.push(format!("{column} {kind} {position} {order} {cql_type}"));
        } else {
            table.columns.insert(column, format!("{kind} {cql_type}"));
        }
    }
    let statement = "SELECT keyspace_name, table_name, column_name FROM system_schema.dropped_columns";
    for (keyspace, name, column) in session.rows::<(String, String, String)>(statement).await? {
        if let Some(table) = schema.tables.get_mut(&format!("{keyspace}.{name}")) {
            table.dropped.push(column);
        }
    }
    let triggers = triggers(session).await?.into_iter();
    schema.objects.extend(triggers.filter(|trigger| schema.replication.contains_key(&trigger.keyspace)));
    Ok(schema)
}

/// `DESCRIBE` prints no triggers.
async fn triggers(session: &mut Session) -> Result<Vec<SchemaObject>> {
    let statement = "SELECT keyspace_name, table_name, trigger_name, options FROM system_schema.triggers";
    let trigger = |(keyspace, table, name, options): (String, String, String, BTreeMap<String, String>)| {
        let class = literal(options.get("class").map_or("", String::as_str));
        let cql =
            format!("CREATE TRIGGER {} ON {}.{} USING {class};", quoted(&name), quoted(&keyspace), quoted(&table));
        SchemaObject { table: Some(format!("{keyspace}.{table}")), keyspace, kind: "trigger".to_owned(), name, cql }
    };
    Ok(session.rows(statement).await?.into_iter().map(trigger).collect())
}

/// The object of this schema that has the other's name.
pub(super) fn find<'a>(schema: &'a Schema, object: &SchemaObject) -> Option<&'a SchemaObject> {
    schema.objects.iter().find(|other| {
        (&other.keyspace, &other.kind, &other.name) == (&object.keyspace, &object.kind, &object.name)
            && (object.kind != "trigger" || other.table == object.table)
    })
}

/// The object that creates the table `KEYSPACE.NAME`.
pub(super) fn table_object<'a>(schema: &'a Schema, name: &str) -> Option<&'a SchemaObject> {
    schema.objects.iter().find(|object| object.kind == "table" && object.table.as_deref() == Some(name))
}

/// The two parts of `KEYSPACE.NAME`.
pub(super) fn split(table: &str) -> (&str, &str) {
    table.split_once('.').unwrap_or((table, ""))
}

/// What follows `ALTER` or `DROP` for this table or view.
pub(super) fn reference(name: &str, table: &Table) -> String {
    let (keyspace, name) = split(name);
    format!(
        "{} {}.{}",
        if table.base.is_some() { "MATERIALIZED VIEW" } else { "TABLE" },
        quoted(keyspace),
        quoted(name)
    )
}

/// The statements that create an object, with a table's options changed.
///
/// Tables get new IDs. With the old ones, hints and the commit log could bring back writes from after the backup.
pub(super) fn create_statements(object: &SchemaObject, options: &[(&str, Option<String>)]) -> Vec<String> {
    if object.kind != "table" && object.kind != "materialized_view" {
        return vec![object.cql.clone()];
    }
    // Dropped columns follow as ALTER statements.
    let mut statements: Vec<String> = cql::statements(&object.runnable_cql()).into_iter().map(str::to_owned).collect();
    if let Some(create) = statements.first_mut() {
        *create = cql::with_options(create, &[options, &[("ID", None)]].concat());
    }
    statements
}

pub(super) fn not_created(object: &SchemaObject, error: Failure) -> Failure {
    let SchemaObject { keyspace, kind, name, .. } = object;
    let name = if kind == "keyspace" { name.clone() } else { format!("{keyspace}.{name}") };
    Failure { message: format!("cannot create {} {name}: {error}", kind.replace('_', " ")), ..error }
}

pub(super) fn is_staging(keyspace: &str) -> bool {
    keyspace.starts_with(STAGING_PREFIX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compact_table_loses_its_comment_id_and_hidden_column() {
        let cql = "/*\nWarning: Table k.t omitted.\n\nCREATE TABLE k.t (a int) WITH COMPACT STORAGE\n    AND ID = 1b-2c\n    \
                   AND CLUSTERING ORDER BY (column1 ASC)\n    AND comment = '*/';\nALTER TABLE k.t DROP b;\n*/";
        let table = SchemaObject { kind: "table".into(), cql: cql.into(), ..SchemaObject::default() };
        let expected = ["CREATE TABLE k.t (a int) WITH COMPACT STORAGE AND comment = '*/'", "ALTER TABLE k.t DROP b"];
        assert_eq!(create_statements(&table, &[]), expected);
    }
}
