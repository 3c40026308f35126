//! Reads the schema, and turns it into the statements that recreate it.

use super::session::Session;
use crate::backup::Result;
use crate::backup::format::{Schema, SchemaObject, Table};
use crate::driver::cassandra::roles::{literal, name as quoted};
use std::collections::BTreeMap;

/// The schema of all keyspaces but Cassandra's own.
pub(super) async fn read(session: &mut Session) -> Result<Schema> {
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
    Ok(schema)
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

/// Why SSTables of `saved` cannot be imported into `live`.
pub(super) fn mismatch(saved: &Table, live: &Table) -> Option<String> {
    if saved.key != live.key {
        return Some("its primary key differs".to_owned());
    }
    saved.columns.keys().chain(&saved.dropped).find_map(|name| {
        match (saved.columns.get(name), live.columns.get(name)) {
            (Some(saved), Some(live)) if saved != live => Some(format!("column {name} is {live} instead of {saved}")),
            (_, None) if !live.dropped.contains(name) => Some(format!("it has no column {name}")),
            (_, _) => None,
        }
    })
}

/// Replication options with a datacenter renamed.
pub(super) fn in_datacenter(replication: &BTreeMap<String, String>, from: &str, to: &str) -> BTreeMap<String, String> {
    replication.iter().map(|(key, value)| (if key == from { to } else { key }.to_owned(), value.clone())).collect()
}

/// The statements that create an object of datacenter `from` in datacenter `to`.
///
/// Tables get new IDs. With the old ones, hints and the commit log could bring back writes from after the backup.
pub(super) fn create_statements(object: &SchemaObject, from: &str, to: &str) -> Vec<String> {
    let cql = match object.cql.split_once(" WITH ID = ").filter(|_| object.table.is_some()) {
        Some((head, rest)) => format!("{head} WITH{}", rest.split_once("AND").map_or(rest, |(_, options)| options)),
        None if object.kind == "keyspace" => {
            object.cql.replace(&format!("{}:", literal(from)), &format!("{}:", literal(to)))
        }
        None => object.cql.clone(),
    };
    if object.kind != "table" {
        return vec![cql];
    }
    // Dropped columns follow as ALTER statements.
    let mut quote = None;
    let ends_statement = |c: char| {
        match quote {
            Some(open) if open == c => quote = None,
            None if c == '\'' || c == '"' => quote = Some(c),
            Some(_) | None => {}
        }
        c == ';' && quote.is_none()
    };
    cql.split(ends_statement).map(str::trim).filter(|statement| !statement.is_empty()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_gets_a_new_id_and_keeps_its_dropped_columns() {
        let cql =
            "CREATE TABLE k.t (\"a;\" int) WITH ID = 1b-2c\n    AND comment = 'it''s; ok';\nALTER TABLE k.t DROP b;";
        let table = SchemaObject {
            kind: "table".into(),
            table: Some("k.t".into()),
            cql: cql.into(),
            ..SchemaObject::default()
        };
        let expected = ["CREATE TABLE k.t (\"a;\" int) WITH comment = 'it''s; ok'", "ALTER TABLE k.t DROP b"];
        assert_eq!(create_statements(&table, "a", "b"), expected);
    }

    #[test]
    fn keyspace_moves_to_the_new_datacenter() {
        let keyspace =
            SchemaObject { kind: "keyspace".into(), cql: "east = {'east': '3'}".into(), ..SchemaObject::default() };
        assert_eq!(create_statements(&keyspace, "east", "west"), ["east = {'west': '3'}"]);
    }

    #[test]
    fn live_table_must_know_every_saved_column() {
        let with = |kind: &str| Table { columns: [("a".into(), kind.into())].into(), ..Table::default() };
        let dropped = Table { dropped: vec!["a".into()], ..Table::default() };
        assert_eq!(mismatch(&with("int"), &dropped), None);
        assert_eq!(mismatch(&Table::default(), &with("int")), None);
        assert_eq!(mismatch(&dropped, &Table::default()).as_deref(), Some("it has no column a"));
        assert_eq!(mismatch(&with("int"), &with("text")).as_deref(), Some("column a is text instead of int"));
    }
}
