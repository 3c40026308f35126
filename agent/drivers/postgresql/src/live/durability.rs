//! Whether the application's commits wait for the standbys. The pilot sets the other durability settings itself.

use crate::Postgresql;
use crate::sql::{Connection, SqlError};
use protocol::tolerance::{Tolerance, WeakSetting};

const SETTING: &str = "synchronous_commit";
const DURABLE: [&str; 5] = ["on", "true", "yes", "1", "remote_apply"];
const IN_FILE: &str = "set it to `on` in `settings`, which outranks the data directory's files";
/// For a name that a message cannot show as it is.
const IN_CATALOG: &str = "find it with `\\drds` in psql, and RESET it with ALTER ROLE or ALTER DATABASE";

/// Each value, and what to alter. That is null for a file. A role that owns no database, such as one for bulk loads, is left to
/// `pilot doctor`.
const VALUES: &str = "SELECT setting, NULL FROM pg_show_all_file_settings() \
    WHERE applied AND lower(name) = 'synchronous_commit' \
    UNION ALL SELECT split_part(c, '=', 2), concat('ROLE ', coalesce(quote_ident(r.rolname), 'ALL'), \
        ' IN DATABASE ' || quote_ident(d.datname)) \
    FROM pg_db_role_setting s LEFT JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase, \
        unnest(s.setconfig) c \
    WHERE lower(c) ^@ 'synchronous_commit=' \
    AND (s.setrole = 0 OR s.setrole IN (SELECT datdba FROM pg_database WHERE s.setdatabase IN (0, oid))) ORDER BY 2 NULLS FIRST";

pub(super) async fn read(driver: &Postgresql, connection: &Connection) -> Result<Tolerance, SqlError> {
    if driver.declared_setting(SETTING).is_some_and(|value| !is_durable(&value)) {
        return Ok(Tolerance::default());
    }
    let rows = connection.rows(VALUES).await?;
    let weak = rows.iter().find(|row| !is_durable(row.text(0)));
    let setting = weak.map(|row| WeakSetting::new(SETTING, remedy(row.get(1))));
    Ok(Tolerance::with_settings(setting.into_iter().collect()))
}

fn is_durable(value: &str) -> bool {
    DURABLE.iter().any(|durable| durable.eq_ignore_ascii_case(value))
}

fn remedy(object: Option<&str>) -> String {
    let Some(object) = object else { return IN_FILE.to_owned() };
    if object.contains(char::is_control) {
        return IN_CATALOG.to_owned();
    }
    format!("run `ALTER {object} RESET {SETTING}` as a superuser, and reconnect the clients")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remedy_is_a_whole_statement_or_none() {
        let remedy_for_shop = remedy(Some("ROLE ALL IN DATABASE \"Shop\""));
        assert!(remedy_for_shop.contains("`ALTER ROLE ALL IN DATABASE \"Shop\" RESET synchronous_commit`"));
        assert_eq!(remedy(Some("ROLE \"a\nb\"")), IN_CATALOG);
        assert_eq!(remedy(None), IN_FILE);
    }
}
