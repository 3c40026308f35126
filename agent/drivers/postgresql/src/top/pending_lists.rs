//! The GIN indexes with a long pending list. Every search reads that list whole, so the planner may scan the table instead.
//!
//! Only an extension reads its present length. The index's file has the length as of the last checkpoint, and the file's growth
//! since the last vacuum shows a load that is more recent.

use crate::sql::{Row, name_column};
use driver_core::top::totals::{Ranking, Total};

pub(super) static RANKING: Ranking = Ranking {
    name: "pendingLists",
    title: "GIN indexes that may have a long pending list, which gin_clean_pending_list() empties",
    timed: None,
    counters: &[],
    gauges: &["estimatedMib", "atCheckpointMib", "limitMib"],
    also_by: &[],
    labels: &["database", "index"],
};

/// It takes no lock on an index. `nPendingPages` of `GinMetaPageData` is at byte 36 of the file, with its lowest byte first.
pub(super) const QUERY: &str = concat!(
    "WITH gin AS MATERIALIZED (SELECT c.oid, relnamespace, relname, relpages, \
        pg_relation_filepath(c.oid) AS file, current_setting('block_size')::float8 AS block, \
        coalesce((SELECT option_value::float8 * 1024 FROM pg_options_to_table(reloptions) \
            WHERE option_name = 'gin_pending_list_limit'), pg_size_bytes(current_setting('gin_pending_list_limit'))) AS most, \
        coalesce((SELECT option_value::bool FROM pg_options_to_table(reloptions) WHERE option_name = 'fastupdate'), true) AS fills \
        FROM pg_class c WHERE relkind = 'i' AND relam = (SELECT oid FROM pg_am WHERE amname = 'gin') \
        ORDER BY relpages DESC LIMIT 1000), \
    sized AS (SELECT *, \
        CASE WHEN length(bytes) = 4 THEN block * (get_byte(bytes, 0) + 256 * get_byte(bytes, 1) + 65536 * get_byte(bytes, 2) \
            + 16777216.0 * get_byte(bytes, 3)) ELSE 0 END AS written, \
        CASE WHEN fills THEN (pg_stat_file(file, true)).size - block * relpages END AS grown \
        FROM gin, pg_read_binary_file(file, 36, 4, true) AS bytes) \
    SELECT estimate / 1048576, written / 1048576, most / 1048576, oid, ",
    name_column!("relnamespace::regnamespace || '.' || relname"),
    " FROM (SELECT *, greatest(written, least(coalesce(grown, 0), most)) AS estimate FROM sized) e \
    WHERE estimate >= 1048576 ORDER BY 1 DESC LIMIT 10"
);

pub(super) fn total(database: &str, row: &Row) -> Total {
    let name = row.name(4).to_string();
    Total::new((database, row.text(3)), (0..3).map(|column| row.number(column)), &[database, &name])
}
