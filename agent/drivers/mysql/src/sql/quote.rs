//! Puts text into statements.

/// Begins every session. The quoting below depends on this character set and SQL mode, whatever the server's defaults are.
/// Nor may a default that is meant for applications shorten a result, shift a time, refuse a statement or end the session.
pub(crate) const SESSION: &str = "SET NAMES utf8mb4, SESSION sql_mode = 'STRICT_TRANS_TABLES,NO_ENGINE_SUBSTITUTION', \
    SESSION autocommit = 1, SESSION sql_select_limit = 18446744073709551615, \
    SESSION max_join_size = 18446744073709551615, SESSION max_execution_time = 0, SESSION sql_safe_updates = OFF, \
    SESSION wait_timeout = 28800, SESSION show_gipk_in_create_table_and_information_schema = ON, \
    SESSION time_zone = '+00:00', SESSION lc_messages = 'en_US', SESSION group_concat_max_len = 65536, \
    SESSION transaction_read_only = OFF, SESSION transaction_isolation = 'REPEATABLE-READ', \
    SESSION completion_type = 'NO_CHAIN', SESSION lock_wait_timeout = 31536000, SESSION sql_auto_is_null = OFF, \
    SESSION sql_quote_show_create = ON, SESSION group_replication_consistency = 'BEFORE_ON_PRIMARY_FAILOVER'";

/// A string literal. It has no line break, so it also fits into an `--init-file`.
pub(crate) fn literal(text: &str) -> String {
    let mut quoted = String::from("'");
    for character in text.chars() {
        match character {
            '\'' => quoted.push_str("''"),
            '\\' => quoted.push_str("\\\\"),
            '\0' => quoted.push_str("\\0"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            other => quoted.push(other),
        }
    }
    quoted.push('\'');
    quoted
}

/// The quoted name of a database, table or column.
pub(crate) fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// The quoted name of an account.
pub(crate) fn account(user: &str, host: &str) -> String {
    format!("{}@{}", literal(user), literal(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_end_its_quotes() {
        assert_eq!(literal("a'\\\n;"), r"'a''\\\n;'");
        assert_eq!(identifier("a`.`b"), "`a``.``b`");
        assert_eq!(account("o'neil", "%"), "'o''neil'@'%'");
    }
}
