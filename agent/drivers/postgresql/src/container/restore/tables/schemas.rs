//! What a `DROP SCHEMA ... CASCADE` has removed beside the tables.
//!
//! The catalog does not record what the body of a function uses. So a trigger may need any function, type or sequence of its
//! schema, and all of those return.

use super::catalog::{self, LOOKUP, Object, RELATIONS, oids};
use super::dependents;
use crate::backup::handover::Dependent;
use crate::backup::tables::Relation;
use crate::sql::{Connection, SqlError, identifier, literal};
use std::collections::BTreeSet;

/// The rest of the dropped schemas.
#[derive(Default)]
pub(super) struct Rest {
    /// What is loaded with the tables.
    pub(super) returning: Vec<Object>,
    /// Everything, so that the switch names what is still missing.
    pub(super) dependents: Vec<Dependent>,
}

/// Reads the tables' schemas that the live database has lost, also if a client has created them again.
pub(super) async fn rest(
    saved: &Connection,
    live: &Connection,
    family: &[Relation],
    views: &[Relation],
) -> Result<Rest, SqlError> {
    let mut rest = Rest::default();
    let restored = oids(family.iter().chain(views));
    let schemas: BTreeSet<&str> = family.iter().map(|table| table.schema.as_str()).collect();
    for schema in schemas {
        let find = format!("SELECT oid FROM pg_namespace WHERE nspname = {}", literal(schema));
        if saved.rows(&find).await? == live.rows(&find).await? {
            continue;
        }
        let members = format!(
            "SELECT classid, objid, objsubid FROM pg_depend d WHERE refclassid = 'pg_namespace'::regclass \
             AND refobjid = ({find}) AND NOT EXISTS (SELECT FROM pg_depend own WHERE own.classid = d.classid \
             AND own.objid = d.objid AND own.objsubid = 0 AND own.deptype IN ('a', 'e', 'i') AND own.refclassid <> d.refclassid)"
        );
        let others = format!("{members} AND NOT (classid = {RELATIONS} AND objid = ANY({restored}))");
        rest.dependents.extend(dependents::describe(saved, &others).await?);
        // Otherwise the live schema is in use, as in another cluster, and may lack them on purpose.
        if let Some(lost) = all_lost(saved, live, &members).await? {
            rest.dependents.extend(comment(saved, schema).await?);
            for object in lost {
                if can_return(saved, live, object, family).await? {
                    rest.returning.push(object);
                }
            }
        }
    }
    Ok(rest)
}

/// The functions, types and sequences among the members. `None` if the live database has one of those, or a relation.
async fn all_lost(saved: &Connection, live: &Connection, members: &str) -> Result<Option<Vec<Object>>, SqlError> {
    let query = format!(
        "SELECT classid, objid, {LOOKUP}, classid <> {RELATIONS} OR address.type = 'sequence' \
         FROM ({members}) members, pg_identify_object_as_address(classid, objid, 0) address \
         WHERE classid IN ('pg_class'::regclass, 'pg_proc'::regclass, 'pg_type'::regclass)"
    );
    let mut lost = Vec::new();
    for row in saved.rows(&query).await? {
        if catalog::exists(live, row.text(2)).await? {
            return Ok(None);
        }
        if row.flag(3) {
            lost.push(Object::of(&row));
        }
    }
    Ok(Some(lost))
}

/// False if the object needs something that neither is live nor returns, such as an extension. It would fail the whole load.
async fn can_return(
    saved: &Connection,
    live: &Connection,
    object: Object,
    family: &[Relation],
) -> Result<bool, SqlError> {
    let Object { catalog, oid } = object;
    let query = format!(
        "WITH RECURSIVE used(catalog, id) AS (SELECT {catalog}::oid, {oid}::oid UNION SELECT next.* FROM used, LATERAL ( \
             SELECT classid, objid FROM pg_depend WHERE refclassid = catalog AND refobjid = id AND deptype IN ('a', 'i') \
             UNION ALL SELECT refclassid, refobjid FROM pg_depend WHERE classid = catalog AND objid = id \
             AND refobjid >= 16384 AND refclassid <> 'pg_namespace'::regclass) next \
             WHERE NOT EXISTS (SELECT FROM pg_class WHERE tableoid = catalog AND oid = id AND relkind NOT IN ('c', 'S'))) \
         SELECT {LOOKUP} FROM used, pg_identify_object_as_address(catalog, id, 0) address \
         WHERE catalog NOT IN ('pg_proc'::regclass, 'pg_constraint'::regclass) \
         AND NOT EXISTS (SELECT FROM pg_class WHERE tableoid = catalog AND oid = id \
             AND (relkind IN ('c', 'S') OR oid = ANY({}))) \
         AND NOT EXISTS (SELECT FROM pg_type WHERE tableoid = catalog AND oid = id \
             AND (typtype IN ('c', 'd', 'e') OR typcategory = 'A'))",
        oids(family)
    );
    for needed in saved.rows(&query).await? {
        if !catalog::exists(live, needed.text(0)).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn comment(saved: &Connection, schema: &str) -> Result<Option<Dependent>, SqlError> {
    let lookup = format!(
        "SELECT description FROM pg_description, pg_namespace n WHERE classoid = n.tableoid AND objoid = n.oid \
         AND nspname = {}",
        literal(schema)
    );
    let rows = saved.rows(&lookup).await?;
    let Some(comment) = rows.first() else { return Ok(None) };
    Ok(Some(Dependent {
        what: format!("the comment on the schema {}", schema.escape_debug()),
        attempts: vec![format!("COMMENT ON SCHEMA {} IS {}", identifier(schema), literal(comment.text(0)))],
        lookup,
        ..Dependent::default()
    }))
}
