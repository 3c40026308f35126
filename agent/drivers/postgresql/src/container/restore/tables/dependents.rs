//! What ties the restored tables to the rest of their database. It is read while they still have their names.

use super::catalog::{self, LOOKUP, SELECT_RELATIONS, oids};
use crate::backup::handover::Dependent;
use crate::backup::tables::Relation;
use crate::sql::{Connection, SqlError, identifier, literal};

const NOT_VALID: &str = " NOT VALID";
/// Each policy with a lookup that cannot fail the switch's transaction, and a restrictive one with its definition.
const POLICIES: &str = "SELECT tableoid AS catalog, oid AS id, \
    format('SELECT FROM pg_policy WHERE polrelid = to_regclass(%L) AND polname = %L', polrelid::regclass, polname) AS lookup, \
    CASE WHEN NOT polpermissive THEN format( \
        'CREATE POLICY %I ON %s AS RESTRICTIVE FOR %s TO %s %s %s; COMMENT ON POLICY %1$I ON %2$s IS %7$L', \
        polname, polrelid::regclass, \
        CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END, \
        (SELECT string_agg(CASE one WHEN 0 THEN 'PUBLIC' ELSE one::regrole::text END, ', ') FROM unnest(polroles) one), \
        'USING (' || pg_get_expr(polqual, polrelid) || ')', 'WITH CHECK (' || pg_get_expr(polwithcheck, polrelid) || ')', \
        obj_description(oid, 'pg_policy')) END AS creation FROM pg_policy";

/// The views that read these tables, also through other views, and that the live database lacks.
pub(super) async fn lost_views(
    saved: &Connection,
    live: &Connection,
    family: &[Relation],
) -> Result<Vec<Relation>, SqlError> {
    let family = oids(family);
    let query = format!(
        "WITH RECURSIVE readers(reader) AS (SELECT unnest({family}) UNION SELECT ev_class FROM readers, pg_depend, pg_rewrite r \
         WHERE refclassid = 'pg_class'::regclass AND refobjid = reader AND classid = r.tableoid AND objid = r.oid \
         AND rulename = '_RETURN') \
         {SELECT_RELATIONS}, readers WHERE c.oid = reader AND c.oid <> ALL({family}) AND relpersistence <> 't' ORDER BY 1"
    );
    let mut lost = Vec::new();
    for view in saved.rows(&query).await?.iter().map(catalog::relation) {
        if catalog::find(live, &catalog::qualified(&view)).await?.is_none() {
            lost.push(view);
        }
    }
    Ok(lost)
}

/// A view returns with the tables if the live database accepts it.
pub(super) fn of_view(view: &Relation) -> Dependent {
    let name = catalog::qualified(view);
    Dependent {
        what: format!("view {}", super::shown(&view.schema, &view.name)),
        lookup: format!("SELECT WHERE to_regclass({}) IS NOT NULL", literal(&name)),
        ..Dependent::default()
    }
}

/// What else a `DROP ... CASCADE` of these relations removes, and their place in publications.
pub(super) async fn others(saved: &Connection, moved: &[Relation]) -> Result<Vec<Dependent>, SqlError> {
    let moved = oids(moved);
    let objects = format!(
        "WITH owned AS (SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_class'::regclass \
             AND refobjid = ANY({moved}) AND deptype IN ('a', 'i') AND classid <> 'pg_publication_rel'::regclass \
             UNION SELECT 'pg_class'::regclass, unnest({moved})) \
         SELECT classid, objid, objsubid FROM pg_depend \
         WHERE (refclassid, refobjid) IN (TABLE owned) AND (classid, objid) NOT IN (TABLE owned) \
         AND (deptype = 'n' OR classid = 'pg_publication_rel'::regclass) AND classid <> 'pg_constraint'::regclass"
    );
    describe(saved, &objects).await
}

/// The objects that a query for `classid, objid, objsubid` returns, and what uses the functions and types among them.
///
/// Of these, the switch creates only restrictive policies, without which a live table shows too many rows. A permissive one may
/// have been dropped on purpose.
pub(super) async fn describe(saved: &Connection, objects: &str) -> Result<Vec<Dependent>, SqlError> {
    // The server cannot look up a column of a view or type. A view is named by its rule.
    let query = format!(
        "WITH RECURSIVE removed(catalog, id, part) AS (({objects}) UNION SELECT classid, objid, objsubid FROM removed, pg_depend \
             WHERE catalog <> 'pg_class'::regclass AND refclassid = catalog AND refobjid = id AND deptype = 'n') \
         SELECT DISTINCT object.type || ' ' || object.identity, coalesce(policy.lookup, {LOOKUP}), policy.creation \
         FROM removed LEFT JOIN ({POLICIES}) policy USING (catalog, id), pg_identify_object(catalog, id, part) object, \
             pg_identify_object_as_address(catalog, id, part) address \
         WHERE part = 0 OR object.type = 'table column' ORDER BY 1"
    );
    let mut dependents = Vec::new();
    for row in saved.rows(&query).await? {
        dependents.push(Dependent {
            what: row.text(0).escape_debug().to_string(),
            lookup: row.text(1).to_owned(),
            attempts: Vec::from_iter(row.get(2).map(str::to_owned)),
            ..Dependent::default()
        });
    }
    Ok(dependents)
}

/// Drops the foreign keys from and to these tables, and their parents. A key on a staged table would already bind live rows.
pub(super) async fn take_keys(saved: &Connection, family: &[Relation]) -> Result<Vec<Dependent>, SqlError> {
    let family = oids(family);
    let query = format!(
        "WITH tables AS (SELECT unnest({family}) UNION SELECT relid::oid FROM unnest({family}) one, pg_partition_ancestors(one)) \
         SELECT conrelid::regclass, conname, pg_get_constraintdef(oid), convalidated, obj_description(oid, 'pg_constraint'), \
         conrelid = ANY({family}) FROM pg_constraint WHERE contype = 'f' AND conparentid = 0 \
         AND (conrelid IN (TABLE tables) OR confrelid IN (TABLE tables)) ORDER BY oid"
    );
    let mut keys = Vec::new();
    for row in saved.rows(&query).await? {
        let (table, name, definition) = (row.text(0), identifier(row.text(1)), row.text(2));
        saved.execute(&format!("ALTER TABLE {table} DROP CONSTRAINT {name}")).await?;
        let comment = row.get(4).map_or_else(|| "NULL".to_owned(), literal);
        let add = |ending: &str| {
            format!(
                "ALTER TABLE {table} ADD CONSTRAINT {name} {definition}{ending}; \
                 COMMENT ON CONSTRAINT {name} ON {table} IS {comment}"
            )
        };
        let was_valid = row.flag(3);
        // The switch holds its locks only briefly if it reads no rows. Before 18, a partitioned table does not allow that, so
        // a live one, which may have any size, stays without its key.
        let attempts = match (was_valid, row.flag(5)) {
            (true, true) => vec![add(NOT_VALID), add("")],
            (true, false) => vec![add(NOT_VALID)],
            (false, _) => vec![add("")],
        };
        keys.push(Dependent {
            what: format!("foreign key {} of {}", row.text(1).escape_debug(), table.escape_debug()),
            attempts,
            lookup: format!(
                "SELECT FROM pg_constraint WHERE conrelid = to_regclass({}) AND conname = {} \
                 AND starts_with(pg_get_constraintdef(oid), {})",
                literal(table),
                literal(row.text(1)),
                literal(definition.trim_end_matches(NOT_VALID))
            ),
            is_parent: false,
            validation: was_valid.then(|| format!("ALTER TABLE {table} VALIDATE CONSTRAINT {name}")),
        });
    }
    Ok(keys)
}

/// Detaches the tables whose parents are not restored. A dump would attach them to the live parents at once.
pub(super) async fn take_parents(saved: &Connection, family: &[Relation]) -> Result<Vec<Dependent>, SqlError> {
    let family = oids(family);
    let query = format!(
        "SELECT inhrelid::regclass, inhparent::regclass, pg_get_expr(relpartbound, oid) FROM pg_inherits, pg_class \
         WHERE oid = inhrelid AND inhrelid = ANY({family}) AND inhparent <> ALL({family}) ORDER BY inhrelid, inhseqno"
    );
    let mut links = Vec::new();
    for row in saved.rows(&query).await? {
        let (child, parent) = (row.text(0), row.text(1));
        let (detach, attach) = match row.get(2) {
            Some(bound) => (
                format!("ALTER TABLE {parent} DETACH PARTITION {child}"),
                format!("ALTER TABLE {parent} ATTACH PARTITION {child} {bound}"),
            ),
            None => {
                (format!("ALTER TABLE {child} NO INHERIT {parent}"), format!("ALTER TABLE {child} INHERIT {parent}"))
            }
        };
        saved.execute(&detach).await?;
        links.push(Dependent {
            what: format!("the place of {} in {}", child.escape_debug(), parent.escape_debug()),
            attempts: vec![attach],
            lookup: format!(
                "SELECT FROM pg_inherits WHERE inhrelid = to_regclass({}) AND inhparent = to_regclass({})",
                literal(child),
                literal(parent)
            ),
            is_parent: true,
            validation: None,
        });
    }
    Ok(links)
}

/// Drops the triggers and rules of a copy, through which work on it would change live tables.
pub(super) async fn drop_effects(saved: &Connection, family: &[Relation]) -> Result<(), SqlError> {
    let family = oids(family);
    let query = format!(
        "SELECT format('DROP TRIGGER %I ON %s', tgname, tgrelid::regclass) FROM pg_trigger \
         WHERE tgrelid = ANY({family}) AND NOT tgisinternal AND tgparentid = 0 \
         UNION ALL SELECT format('DROP RULE %I ON %s', rulename, ev_class::regclass) FROM pg_rewrite \
         WHERE ev_class = ANY({family}) AND rulename <> '_RETURN'"
    );
    for statement in saved.rows(&query).await? {
        saved.execute(statement.text(0)).await?;
    }
    Ok(())
}
