//! Compares the server settings that change what a statement does.

use crate::backup::server::require_row;
use crate::launch::Launch;
use crate::live::strict_mode;
use crate::sql::{Connection, literal};
use driver_core::import::Outcome;
use std::collections::BTreeMap;

const MUST_BE_EQUAL: &[&str] = &[
    "auto_increment_increment",
    "auto_increment_offset",
    "autocommit",
    "block_encryption_mode",
    "character_set_server",
    "collation_server",
    "default_week_format",
    "div_precision_increment",
    "event_scheduler",
    "explicit_defaults_for_timestamp",
    "init_connect",
    "innodb_ft_enable_stopword",
    "innodb_ft_max_token_size",
    "innodb_ft_min_token_size",
    "innodb_ft_server_stopword_table",
    "innodb_rollback_on_timeout",
    "lc_time_names",
    "ngram_token_size",
    "sql_mode",
    "transaction_isolation",
];
/// These may be higher here, or on.
const MUST_SUFFICE: &[&str] = &[
    "cte_max_recursion_depth",
    "group_concat_max_len",
    "local_infile",
    "max_allowed_packet",
    "max_sort_length",
    "max_sp_recursion_depth",
    "sql_generate_invisible_primary_key",
];
/// This may be off here, because a statement then only fails less often.
const MAY_BE_OFF: &str = "innodb_strict_mode";
const OFFSETS: &str = "SELECT CONCAT(CONVERT_TZ('2025-01-01', '+00:00', @@GLOBAL.time_zone), \
    CONVERT_TZ('2025-07-01', '+00:00', @@GLOBAL.time_zone))";
const ZONE: &str = "SELECT IF(@@GLOBAL.time_zone = 'SYSTEM', @@system_time_zone, @@GLOBAL.time_zone)";

pub(super) async fn have_same_zone(source: &mut Connection, target: &mut Connection) -> Outcome<bool> {
    Ok(source.value(OFFSETS).await? == target.value(OFFSETS).await?)
}

pub(super) async fn read(session: &mut Connection) -> Outcome<BTreeMap<String, String>> {
    let names = Vec::from_iter(MUST_BE_EQUAL.iter().chain(MUST_SUFFICE).chain(&[MAY_BE_OFF]).map(|name| literal(name)));
    let rows = session.rows(&format!("SHOW GLOBAL VARIABLES WHERE Variable_name IN ({})", names.join(", "))).await?;
    Ok(rows.iter().map(|row| (row.text(0).to_owned(), row.text(1).to_owned())).collect())
}

pub(super) async fn differences(
    launch: &Launch,
    source: &mut Connection,
    target: &mut Connection,
) -> Outcome<Vec<String>> {
    let mut own = read(target).await?;
    // It is off only for as long as the import's channel exists.
    if strict_mode::is_chosen(&launch.overrides, target).await? {
        own.insert(MAY_BE_OFF.to_owned(), "ON".to_owned());
    }
    let mut found = Vec::new();
    for (name, theirs) in read(source).await? {
        if let Some(ours) = own.get(&name).filter(|ours| !serves(&name, &theirs, ours)) {
            found.push(format!("`{name}` is {theirs:?} on the source, and {ours:?} here: set it in `settings`"));
        }
    }
    if !have_same_zone(source, target).await? {
        found.push(format!(
            "the time zone is {} on the source, and {} here, which moves NOW(): set `default_time_zone` in `settings`",
            require_row(source, ZONE).await?.text(0),
            require_row(target, ZONE).await?.text(0)
        ));
    }
    Ok(found)
}

fn serves(name: &str, theirs: &str, ours: &str) -> bool {
    let level = |value: &str| value.parse().unwrap_or(u64::from(value == "ON"));
    let is_lenient = name == MAY_BE_OFF && ours == "OFF";
    theirs == ours || is_lenient || (MUST_SUFFICE.contains(&name) && level(ours) > level(theirs))
}
