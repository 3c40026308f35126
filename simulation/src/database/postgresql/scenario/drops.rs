//! Dropped and truncated tables are found in the WAL by their names, and come back.

use super::{Postgres, primary};
use crate::database::postgresql::sql::Target;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::voters::drops::{
    AFTER, BEFORE, cluster_returns_to_before, late_target_is_explained, listed, run_printed,
};
use crate::scenario::sandbox::voters::{Inspector, admin, contacts};
use crate::scenario::sandbox::{Stage, StoryError};

/// The backup has these names.
const SCHEMA: [&str; 4] = [
    "CREATE SCHEMA sales; \
     CREATE TABLE sales.orders (id int PRIMARY KEY, note text) PARTITION BY RANGE (id); \
     CREATE TABLE sales.early PARTITION OF sales.orders FOR VALUES FROM (0) TO (500); \
     CREATE TABLE sales.late PARTITION OF sales.orders FOR VALUES FROM (500) TO (MAXVALUE); \
     CREATE TABLE items (id serial PRIMARY KEY, order_id int CONSTRAINT of_order REFERENCES sales.orders, note text); \
     CREATE VIEW sales.open AS SELECT id FROM sales.orders; \
     CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM items; \
     CREATE TABLE draft (id int, note text)",
    "INSERT INTO sales.orders SELECT generate_series(1, 999); INSERT INTO items (order_id) VALUES (1)",
    "VACUUM FULL pg_namespace",
    "VACUUM FULL pg_class",
];

/// None of these loses a table, although most drop files or relations.
const HARMLESS: [&str; 14] = [
    "VACUUM FULL items",
    "CLUSTER items USING items_pkey",
    "ALTER TABLE draft ALTER id TYPE bigint",
    "REINDEX TABLE CONCURRENTLY items",
    "REFRESH MATERIALIZED VIEW totals",
    "CREATE TEMPORARY TABLE scratch (note text)",
    "TRUNCATE scratch",
    "DROP TABLE scratch",
    "BEGIN; DROP TABLE sales.orders CASCADE; ROLLBACK",
    "BEGIN; SAVEPOINT s; TRUNCATE items; DROP TABLE draft; ROLLBACK TO s; INSERT INTO items (order_id) VALUES (2); COMMIT",
    "BEGIN; ALTER TABLE items RENAME TO wrong; ROLLBACK",
    "BEGIN; CREATE TABLE stage (id int); TRUNCATE stage; DROP TABLE stage; COMMIT",
    "VACUUM FULL",
    "BEGIN; ALTER SCHEMA sales RENAME TO wrong; ROLLBACK",
];

/// After a checkpoint, the WAL has a new name only in an image of its page. The sandbox's server has these methods.
const COMPRESSIONS: [&str; 4] = ["off", "pglz", "lz4", "zstd"];

fn database(stage: &Stage, name: &str) -> Result<Target, StoryError> {
    Ok(Target::primary(&contacts(stage), &admin(stage)?).in_database(name))
}

pub(super) async fn are_listed_and_undone(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.execute("CREATE DATABASE store").await?;
    let store = database(stage, "store")?.client();
    for sql in SCHEMA {
        store.execute(sql).await?;
    }
    backup(stage, "create").await?;
    for sql in HARMLESS {
        store.execute(sql).await?;
    }
    for method in COMPRESSIONS {
        store.execute("CHECKPOINT").await?;
        store.execute(&format!("SET wal_compression = {method}; CREATE TABLE {method}_ ()")).await?;
        store.execute(&format!("DROP TABLE {method}_")).await?;
    }
    store.execute("ALTER TABLE draft RENAME TO final").await?;
    store.execute("BEGIN; SAVEPOINT s; TRUNCATE final; RELEASE s; COMMIT").await?;
    store.execute("BEGIN; INSERT INTO sales.orders VALUES (1000); COMMIT; DROP TABLE sales.orders CASCADE").await?;
    store.execute("INSERT INTO items (order_id) VALUES (3)").await?;
    primary(stage)?.execute("CREATE DATABASE later").await?;
    database(stage, "later")?.client().execute("CREATE TABLE a (); CREATE TABLE b AS SELECT 7 AS id").await?;
    database(stage, "later")?.client().execute("DROP TABLE a").await?;
    Postgres::mark(stage, BEFORE).await?;
    primary(stage)?.execute("DROP DATABASE later WITH (FORCE)").await?;
    Postgres::mark(stage, AFTER).await?;

    let expected = [
        "drop table store.public.off_",
        "drop table store.public.pglz_",
        "drop table store.public.lz4_",
        "drop table store.public.zstd_",
        "truncate table store.public.final",
        "drop table store.sales.orders, partition store.sales.early, partition store.sales.late with view store.sales.open, \
         foreign key store.public.items.of_order",
        "drop table later.public.a",
        "drop database later",
    ];
    let [.., orders, _, later] = listed(stage, expected).await?;
    late_target_is_explained(stage, &orders, "--only store --as too_late").await?;

    run_printed(stage, &orders).await?;
    store.must_return("SELECT count(*) FROM sales.open", "1000").await?;
    store.must_return("SELECT count(*) FROM items", "3").await?;
    store.must_return("SELECT convalidated::text FROM pg_constraint WHERE conname = 'of_order'", "true").await?;

    run_printed(stage, &later).await?;
    database(stage, "later")?.client().must_return("SELECT id FROM b", "7").await?;
    cluster_returns_to_before::<Postgres>(stage, &later).await?;
    database(stage, "later")?.client().must_return("SELECT id FROM b", "7").await
}
