//! The settings that change results. The copy gets those of the source's server as its own, so other databases are unaffected.

use super::schema::attempt;
use super::sides::{self, Database};
use super::tools::{self, PSQL_OPTIONS, Tools};
use crate::access::DATABASE;
use crate::sql::{Connection, Row, identifier, literal};
use driver_core::import::{Failure, Outcome};
use std::collections::{BTreeMap, BTreeSet};
use tokio::process::Command;

const COPIED: [&str; 19] = [
    "DateStyle",
    "IntervalStyle",
    "TimeZone",
    "array_nulls",
    "backslash_quote",
    "bytea_output",
    "default_text_search_config",
    "default_transaction_isolation",
    "extra_float_digits",
    "gin_fuzzy_search_limit",
    "lc_monetary",
    "lc_numeric",
    "lc_time",
    "search_path",
    "standard_conforming_strings",
    "timezone_abbreviations",
    "transform_null_equals",
    "xmlbinary",
    "xmloption",
];
/// These protect a server, so its administrator decides.
const LISTED: [&str; 4] =
    ["statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout", "max_prepared_transactions"];
const EFFECTIVE: &str = "SELECT pg_catalog.json_object_agg(name, ARRAY[setting, source]) FROM pg_catalog.pg_settings";
const THIS_DATABASE: &str = "(SELECT oid FROM pg_database WHERE datname = current_database())";

/// Values by name.
pub(super) type Values = BTreeMap<String, String>;

pub(super) struct Settings {
    /// What the source's server gives an application, as far as this one can.
    defaults: Values,
    /// Those of them that this server's defaults differ from.
    pub(super) pinned: Values,
    pub(super) differences: Vec<String>,
    stored: Vec<Row>,
}

/// Each setting's value and origin, in a session without the pilots' options.
async fn effective(mut psql: Command) -> Outcome<BTreeMap<String, (Option<String>, String)>> {
    psql.env_remove("PGOPTIONS").env_remove("PGTZ").args(PSQL_OPTIONS).args(["--command", EFFECTIVE]);
    serde_json::from_slice(&tools::output(psql).await?)
        .map_err(|error| Failure::Transient(format!("cannot read a server's settings: {error}")))
}

/// The role, whether it is for this database only, the name and the value. Later ones take precedence.
/// The fence is left out, and what names the source's own files.
async fn stored(source: &Connection) -> Outcome<Vec<Row>> {
    let query = format!(
        "SELECT pg_get_userbyid(nullif(setrole, 0)), setdatabase <> 0, option_name, option_value \
         FROM pg_db_role_setting, pg_options_to_table(setconfig) WHERE setdatabase IN (0, {THIS_DATABASE}) \
         AND option_name !~ '^(default_tablespace|temp_tablespaces|(session|local)_preload_libraries)$' \
         AND NOT (setrole = 0 AND option_name = 'default_transaction_read_only') \
         AND pg_get_userbyid(setrole) !~ '^pilotmesh_' ORDER BY setrole, setdatabase"
    );
    Ok(source.rows(&query).await?)
}

fn set_local(name: &str, value: &str) -> String {
    format!("SELECT pg_catalog.set_config({}, {}, true);", literal(name), literal(value))
}

pub(super) async fn read(database: &Database<'_>, source: &Connection) -> Outcome<Settings> {
    let tools = Tools::new(database).await?;
    let target = sides::target(database.launch, DATABASE).await?;
    let (there, here) = tokio::try_join!(effective(tools.on_source("psql")?), effective(tools.here("psql", DATABASE)))?;
    let mut found = Settings {
        defaults: Values::new(),
        pinned: Values::new(),
        differences: Vec::new(),
        stored: stored(source).await?,
    };
    for name in COPIED.into_iter().chain(LISTED) {
        let (Some((Some(value), origin)), Some((Some(local), _))) = (there.get(name), here.get(name)) else { continue };
        if origin.ends_with("user") {
            found.differences.push(format!(
                "the import's account has its own `{name}`, which hides the source's: reset it, or compare it yourself"
            ));
        } else if origin == "database" || origin == "global" {
            // It is among the stored ones.
        } else if COPIED.contains(&name) && attempt(&target, &set_local(name, value)).await?.is_none() {
            found.defaults.insert(name.to_owned(), value.clone());
            if value != local {
                found.pinned.insert(name.to_owned(), value.clone());
            }
        } else if value != local {
            found.differences.push(format!(
                "`{name}` is {value} on the source, and {local} here: configure this cluster if that matters"
            ));
        }
    }
    Ok(found)
}

impl Settings {
    /// The statements that make a transaction compute what this role's would on the source.
    pub(super) fn of_role(&self, role: &str) -> String {
        let mut sql: String = self.defaults.iter().map(|(name, value)| set_local(name, value)).collect();
        for row in self.stored.iter().filter(|row| row.get(0).is_none_or(|named| named == role)) {
            let name = row.text(2);
            if COPIED.contains(&name) || name.contains('.') {
                sql += &set_local(name, row.text(3));
            }
        }
        sql
    }
}

/// Stores them for the session's database. Only the `created` roles get settings for all databases.
pub(super) async fn copy(
    source: &Connection,
    target: &Connection,
    pinned: &Values,
    created: &BTreeSet<String>,
) -> Outcome {
    let mut scopes = BTreeMap::from([((THIS_DATABASE, "0".to_owned()), pinned.clone())]);
    for row in stored(source).await? {
        let database = if !row.flag(1) && created.contains(row.text(0)) { "0" } else { THIS_DATABASE };
        let role = row.get(0).map_or_else(|| "0".to_owned(), |role| format!("{}::regrole", literal(&identifier(role))));
        scopes.entry((database, role)).or_default().insert(row.text(2).to_owned(), row.text(3).to_owned());
    }
    // The catalog has each value as the server reads it, whereas ALTER would quote some lists again.
    let mut sql = format!("DELETE FROM pg_db_role_setting WHERE setdatabase = {THIS_DATABASE};");
    for ((database, role), values) in scopes.iter().filter(|(_, values)| !values.is_empty()) {
        let values: Vec<String> = values.iter().map(|(name, value)| literal(&format!("{name}={value}"))).collect();
        sql += &format!("DELETE FROM pg_db_role_setting WHERE setdatabase = {database} AND setrole = {role};");
        sql += &format!("INSERT INTO pg_db_role_setting VALUES ({database}, {role}, ARRAY[{}]);", values.join(", "));
    }
    Ok(target.execute(&sql).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_with_quotes_stays_one_literal() {
        assert_eq!(
            set_local("search_path", r#""$user", "it's""#),
            r#"SELECT pg_catalog.set_config('search_path', '"$user", "it''s"', true);"#
        );
    }
}
