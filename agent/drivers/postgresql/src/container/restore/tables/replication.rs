//! Keeps a restore of tables from breaking the live database's logical replication.

use super::catalog::{oids, qualified};
use super::other_way;
use crate::backup::tables::{Relation, Tables};
use crate::container::{TaskError, refused};
use crate::sql::{Connection, literal};
use driver_core::backup::notes::{about, listed};

/// Refuses what would stop a subscriber or leave it with other rows. Returns the notes.
pub(super) async fn check(
    saved: &Connection,
    live: &Connection,
    tables: &Tables,
    family: &[Relation],
    is_copy: bool,
) -> Result<Vec<String>, TaskError> {
    let list =
        |name: fn(&Relation) -> String| family.iter().map(|it| literal(&name(it))).collect::<Vec<_>>().join(", ");
    // A subscriber stops at the first row of a table that it does not have.
    let wide = format!(
        "SELECT pubname FROM pg_publication p WHERE puballtables OR {is_copy} AND EXISTS (SELECT FROM \
         pg_publication_namespace, pg_namespace n WHERE pnpubid = p.oid AND pnnspid = n.oid AND nspname IN ({}))",
        list(|relation| relation.schema.clone())
    );
    if let Some(publications) = about("the publication", names(live, &wide).await?) {
        let other_way = other_way(&tables.database);
        return Err(refused(format!(
            "{publications} takes in new tables, which would stop its subscribers: {other_way}"
        )));
    }
    if is_copy {
        return Ok(Vec::new());
    }
    let replicated = format!(
        "WITH replaced AS (SELECT to_regclass(name) AS one FROM unnest(ARRAY[{}]) name), \
         related AS (SELECT one FROM replaced UNION SELECT relid FROM replaced, pg_partition_ancestors(one)) \
         SELECT pubname FROM pg_publication_tables, related WHERE one = format('%I.%I', schemaname, tablename)::regclass \
         UNION SELECT subname FROM pg_subscription s, pg_subscription_rel, related WHERE srsubid = s.oid AND srrelid = one",
        list(qualified)
    );
    let replicating = names(live, &replicated).await?;
    if !replicating.is_empty() {
        return Err(refused(format!(
            "{} replicates the live table, and would not follow its replacement: restore under another name with `--as`, \
             and copy the rows",
            listed(replicating)
        )));
    }
    let subscriptions = format!(
        "SELECT DISTINCT subname FROM pg_subscription s, pg_subscription_rel WHERE srsubid = s.oid AND srrelid = ANY({})",
        oids(family)
    );
    let notes = [
        about("warning: no changes arrive until you refresh the subscription", names(saved, &subscriptions).await?),
        about("no restored row is sent to subscribers of", names(live, "SELECT pubname FROM pg_publication").await?),
    ];
    Ok(notes.into_iter().flatten().collect())
}

async fn names(session: &Connection, query: &str) -> Result<Vec<String>, TaskError> {
    Ok(session.rows(query).await?.iter().map(|row| row.text(0).escape_debug().to_string()).collect())
}
