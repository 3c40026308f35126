//! The user's `my.cnf`.

use bootstrap::database::mysql::{is_owned, server_settings};

/// The user's options for the server, each as one line of an option file.
pub(crate) type Overrides = Vec<String>;

/// Reads the server's options, and adds to `errors` what cannot be used.
pub(crate) fn parse(text: &str, errors: &mut Vec<String>) -> Overrides {
    let settings = server_settings(text).unwrap_or_else(|error| {
        errors.push(format!("`overrides` must be the text of a my.cnf: {error}"));
        Vec::new()
    });
    let mut lines = Overrides::new();
    for setting in settings {
        if is_owned(&setting.name) {
            errors.push(format!("the pilot sets `{}` itself: remove it", setting.variable().escape_debug()));
        } else {
            lines.push(setting.to_string());
        }
    }
    lines
}

/// The value of `default_time_zone`, of which the last counts.
pub(crate) fn time_zone(overrides: &[String]) -> Option<String> {
    value(overrides, "default_time_zone")
}

/// The last value that the user gives this variable.
pub(crate) fn value(overrides: &[String], variable: &str) -> Option<String> {
    let settings = server_settings(&format!("[mysqld]\n{}", overrides.join("\n"))).ok()?;
    settings.into_iter().rfind(|setting| setting.variable() == variable)?.value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_servers_options_are_kept() {
        let mut errors = Vec::new();
        let lines = parse("[client]\nport=1\n[mysqld]\nskip-name-resolve\n", &mut errors);
        assert_eq!(lines, ["skip_name_resolve"]);
        assert!(errors.is_empty(), "{errors:?}");
    }

    #[test]
    fn last_time_zone_counts_in_any_spelling() {
        let lines = parse("[mysqld]\ndefault_time_zone=UTC\nloose-default-time-zone = 'Etc/GMT-9'", &mut Vec::new());
        assert_eq!(time_zone(&lines).as_deref(), Some("Etc/GMT-9"));
        assert_eq!(time_zone(&[]), None);
    }

    #[test]
    fn owned_options_and_other_files_are_refused() {
        for text in ["loose-group-replication-bootstrap-group=ON", "skip-log-bin", "!include /a"] {
            let mut errors = Vec::new();
            assert!(parse(text, &mut errors).is_empty(), "{text}");
            assert_eq!(errors.len(), 1, "{text}");
        }
    }
}
