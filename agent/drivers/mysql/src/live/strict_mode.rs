//! Keeps `innodb_strict_mode` on for the primary's clients, and off for every applier.
//!
//! The binary log does not carry it, so a strict applier stops at a table that a lenient session has created. Every thread takes
//! the global value when it first uses InnoDB, and keeps it. So the global value follows the role: only the primary has clients
//! that create tables, and it applies nothing.
//!
//! Neither side can get a value of its own. `init_replica` does not reach the workers. `init_connect` skips administrators, and
//! ends the session of everyone else, who may not set this variable.
//!
//! If the role moves without the pilots, a worker may start strict. Its member then leaves at such a table, and rejoins leniently.

use super::channels;
use super::process::Process;
use crate::relaxed::NOT_STRICT;
use crate::sql::{Connection, SqlError};
use bootstrap::database::mysql::server_settings;

const PERSISTED: &str =
    "SELECT VARIABLE_VALUE FROM performance_schema.persisted_variables WHERE VARIABLE_NAME = 'innodb_strict_mode'";

/// Sets the value for the server's role. It does so once, so that an administrator's `SET GLOBAL` lasts.
pub(super) async fn follow(
    settings: &[String],
    process: &Process,
    connection: &mut Connection,
    takes_writes: bool,
) -> Result<(), SqlError> {
    if process.facts().strict_mode_set_for_writes == Some(takes_writes) {
        return Ok(());
    }
    let applies_nothing = takes_writes && !channels::has_import(connection).await?;
    if applies_nothing && is_chosen(settings, connection).await? {
        connection.execute("SET GLOBAL innodb_strict_mode = ON").await?;
    } else {
        connection.execute(NOT_STRICT).await?;
    }
    process.facts().strict_mode_set_for_writes = Some(applies_nothing);
    Ok(())
}

/// Makes the next probe set the value again, after something else has turned it off.
pub(super) fn forget(process: &Process) {
    process.facts().strict_mode_set_for_writes = None;
}

/// Whether the user wants strict clients. As at a start, a persisted value overrides the settings.
pub(crate) async fn is_chosen(settings: &[String], connection: &mut Connection) -> Result<bool, SqlError> {
    match connection.value(PERSISTED).await? {
        Some(value) => Ok(is_on(&value)),
        None => Ok(is_on_in(settings)),
    }
}

fn is_on_in(settings: &[String]) -> bool {
    let settings = server_settings(&format!("[mysqld]\n{}", settings.join("\n"))).unwrap_or_default();
    let mut is_strict = true;
    for setting in settings {
        match setting.variable() {
            "innodb_strict_mode" | "enable_innodb_strict_mode" => {
                is_strict = setting.value.as_deref().is_none_or(is_on)
            }
            "skip_innodb_strict_mode" | "disable_innodb_strict_mode" => is_strict = false,
            _ => {}
        }
    }
    is_strict
}

fn is_on(value: &str) -> bool {
    ["ON", "TRUE", "1"].iter().any(|on| value.eq_ignore_ascii_case(on))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_strict_unless_the_last_setting_says_otherwise() {
        let is_strict = |text: &str| is_on_in(&text.lines().map(str::to_owned).collect::<Vec<_>>());
        for text in ["", "max_connections=0", "innodb_strict_mode=on", "innodb_strict_mode=0\ninnodb_strict_mode"] {
            assert!(is_strict(text), "{text}");
        }
        for text in ["innodb_strict_mode=OFF", "loose_innodb_strict_mode=0", "skip_innodb_strict_mode"] {
            assert!(!is_strict(text), "{text}");
        }
    }
}
