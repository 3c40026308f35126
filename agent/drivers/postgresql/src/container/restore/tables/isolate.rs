//! Moves the tables, and what they need, into schemas of their own in the private server.

use super::catalog::{self, LOOKUP, Object, RELATIONS, oids};
use super::{dependents, schemas, switch};
use crate::backup::handover::Dependent;
use crate::backup::part::{Move, STAGED};
use crate::backup::tables::Relation;
use crate::sql::{Connection, SqlError, identifier, literal};
use std::collections::BTreeSet;

/// The private server's database, ready for its dump.
#[derive(Default)]
pub(super) struct Isolated {
    /// From each staged schema to the one that it stands for.
    pub(super) schemas: Vec<Move>,
    /// The views that are to return. They move only after the tables' dump, because each may fail by itself.
    pub(super) views: Vec<Relation>,
    pub(super) dependents: Vec<Dependent>,
}

impl Isolated {
    /// The staged schema for one of the backup's.
    pub(super) fn staged_schema(&self, schema: &str) -> &str {
        self.schemas.iter().find(|names| names.to == schema).map_or("", |names| &names.from)
    }

    /// A relation's quoted name while it is staged.
    pub(super) fn staged_name(&self, relation: &Relation) -> String {
        format!("{}.{}", identifier(self.staged_schema(&relation.schema)), identifier(&relation.name))
    }

    async fn add_schema(&mut self, saved: &Connection, live: &Connection, schema: &str) -> Result<(), SqlError> {
        if !self.staged_schema(schema).is_empty() {
            return Ok(());
        }
        let staged = format!("{STAGED}{}", self.schemas.len());
        saved.execute(&format!("CREATE SCHEMA {}", identifier(&staged))).await?;
        if !switch::has_schema(live, schema).await? {
            // It will take the place of the lost one.
            let copy_rights = format!(
                "UPDATE pg_namespace SET (nspowner, nspacl) = (SELECT nspowner, nspacl FROM pg_namespace WHERE nspname = {}) \
                 WHERE nspname = {}",
                literal(schema),
                literal(&staged)
            );
            saved.execute(&copy_rights).await?;
        }
        self.schemas.push(Move { from: staged, to: schema.to_owned() });
        Ok(())
    }
}

pub(super) async fn run(
    saved: &Connection,
    live: &Connection,
    family: &[Relation],
    is_copy: bool,
) -> Result<Isolated, SqlError> {
    // The backup may have been taken while a failed restore's schemas were left.
    switch::drop_leftovers(saved).await?;
    let mut isolated = Isolated::default();
    let keys = dependents::take_keys(saved, family).await?;
    let parents = dependents::take_parents(saved, family).await?;
    let mut moved: Vec<(Object, String)> = Vec::new();
    let mut wanted: Vec<Object> = family.iter().map(|table| Object { catalog: RELATIONS, oid: table.oid }).collect();
    if is_copy {
        dependents::drop_effects(saved, family).await?;
    } else {
        isolated.views = dependents::lost_views(saved, live, family).await?;
        let others = dependents::others(saved, &[family, &isolated.views].concat()).await?;
        let rest = schemas::rest(saved, live, family, &isolated.views).await?;
        wanted.extend(rest.returning);
        let views = isolated.views.iter().map(dependents::of_view);
        isolated.dependents =
            parents.into_iter().chain(keys).chain(views).chain(others).chain(rest.dependents).collect();
        let mut seen = BTreeSet::new();
        isolated.dependents.retain(|dependent| seen.insert(dependent.lookup.clone()));
        moved.extend(statistics(saved, family).await?);
    }
    moved.extend(lost_prerequisites(saved, live, family, &wanted).await?);
    // A view that a table needs, as for a policy, is loaded with it: both return, or neither.
    isolated
        .views
        .retain(|view| moved.iter().all(|(object, _)| *object != Object { catalog: RELATIONS, oid: view.oid }));
    moved.extend(family.iter().map(|table| (Object { catalog: RELATIONS, oid: table.oid }, table.schema.clone())));

    for view in isolated.views.clone() {
        isolated.add_schema(saved, live, &view.schema).await?;
    }
    for (object, schema) in moved {
        isolated.add_schema(saved, live, &schema).await?;
        object.move_to(saved, isolated.staged_schema(&schema)).await?;
    }
    Ok(isolated)
}

/// The tables' statistics objects, each with its schema.
async fn statistics(saved: &Connection, family: &[Relation]) -> Result<Vec<(Object, String)>, SqlError> {
    let query = format!(
        "SELECT s.tableoid, s.oid, nspname FROM pg_statistic_ext s, pg_namespace n \
         WHERE n.oid = stxnamespace AND stxrelid = ANY({})",
        oids(family)
    );
    Ok(saved.rows(&query).await?.iter().map(|row| (Object::of(row), row.text(2).to_owned())).collect())
}

/// The types, functions, views and shared sequences that are wanted or used by what is, and that the live database lacks.
/// Each comes with its schema.
async fn lost_prerequisites(
    saved: &Connection,
    live: &Connection,
    family: &[Relation],
    wanted: &[Object],
) -> Result<Vec<(Object, String)>, SqlError> {
    let wanted: Vec<String> = wanted.iter().map(|one| format!("({}::oid, {}::oid)", one.catalog, one.oid)).collect();
    let wanted = wanted.join(", ");
    // Any relation counts for a view of its name, because `--replace` would drop that for a staged view.
    let query = format!(
        "WITH RECURSIVE used(catalog, id) AS (VALUES {wanted} UNION SELECT next.* FROM used, LATERAL ( \
             SELECT classid, objid FROM pg_depend WHERE refclassid = catalog AND refobjid = id AND deptype IN ('a', 'i') \
             UNION ALL SELECT refclassid, refobjid FROM pg_depend WHERE classid = catalog AND objid = id \
             AND deptype IN ('n', 'i') AND refobjid >= 16384 AND (refclassid IN ('pg_type'::regclass, 'pg_proc'::regclass) \
             OR refclassid = {RELATIONS} AND refobjid IN (SELECT oid FROM pg_class WHERE relkind IN ('S', 'm', 'v')))) next), \
         movable(catalog, id, schema) AS (SELECT tableoid, oid, pronamespace FROM pg_proc \
             UNION ALL SELECT tableoid, oid, typnamespace FROM pg_type WHERE typtype IN ('c', 'd', 'e') \
             UNION ALL SELECT tableoid, oid, relnamespace FROM pg_class WHERE relkind IN ('S', 'm', 'v') \
             AND oid <> ALL({})) \
         SELECT catalog, id, nspname, CASE WHEN address.type IN ('view', 'materialized view') \
             THEN format('SELECT WHERE to_regclass(%L) IS NOT NULL', id::regclass) ELSE {LOOKUP} END \
         FROM used JOIN movable USING (catalog, id) \
         JOIN pg_namespace n ON n.oid = schema, pg_identify_object_as_address(catalog, id, 0) address \
         WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = catalog AND objid = id AND deptype IN ('a', 'e', 'i'))",
        oids(family)
    );
    let mut lost = Vec::new();
    for row in saved.rows(&query).await? {
        if !catalog::exists(live, row.text(3)).await? {
            lost.push((Object::of(&row), row.text(2).to_owned()));
        }
    }
    Ok(lost)
}
