//! Admits the first superuser on the running server's socket for the time of a check, whatever the user's rules are.

use crate::container::{TaskError, failed};
use crate::launch::Launch;
use crate::sql::{Connection, literal};
use driver_core::volume::if_found;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The supervisor writes `pg_hba.conf` once a second.
const WRITTEN_WITHIN: Duration = Duration::from_secs(10);
const POLL_EVERY: Duration = Duration::from_millis(100);

/// Dropping it takes the rule back.
pub(super) struct Login<'a>(&'a Launch);

impl<'a> Login<'a> {
    pub(super) async fn allow(launch: &'a Launch, session: &Connection, role: &str) -> Result<Self, TaskError> {
        if !is_plain(role) {
            let problem = format!("pg_hba.conf cannot name the role {role:?}, as which pg_upgrade connects: rename it");
            return Err(TaskError::Refused(problem));
        }
        let login = Self(launch);
        let path = file(launch);
        fs::write(&path, role).map_err(failed("write", &path))?;
        let reload = format!(
            "SELECT pg_reload_conf() FROM pg_hba_file_rules \
             WHERE type = 'local' AND auth_method = 'trust' AND user_name = ARRAY[{}] LIMIT 1",
            literal(role)
        );
        let deadline = Instant::now() + WRITTEN_WITHIN;
        while session.rows(&reload).await?.is_empty() {
            if Instant::now() >= deadline {
                return Err(TaskError::Refused("the server's pg_hba.conf is not being updated".to_owned()));
            }
            sleep(POLL_EVERY).await;
        }
        Ok(login)
    }
}

impl Drop for Login<'_> {
    fn drop(&mut self) {
        revoke(self.0);
    }
}

/// The line for `pg_hba.conf`. It is empty unless a check is running.
pub(crate) fn rule(launch: &Launch) -> String {
    match fs::read_to_string(file(launch)) {
        Ok(role) if is_plain(&role) => format!("local all \"{}\" trust\n", role.replace('"', "\"\"")),
        Ok(_) | Err(_) => String::new(),
    }
}

/// Takes the rule back, also that of an earlier supervisor.
pub(crate) fn revoke(launch: &Launch) {
    if let Err(error) = if_found(fs::remove_file(file(launch))) {
        tracing::warn!(%error, "cannot take back the rule that admits pg_upgrade");
    }
}

fn file(launch: &Launch) -> PathBuf {
    launch.access.private_directory().join("upgrade-role")
}

/// A slash begins a regular expression even in quotes, and the server ignores a whole file with a faulty rule.
fn is_plain(role: &str) -> bool {
    !role.is_empty() && !role.starts_with('/') && !role.contains(char::is_control)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_name_gets_a_rule() {
        let root = tempfile::tempdir().unwrap();
        let launch = Launch::example_in(root.path());
        fs::create_dir_all(launch.access.private_directory()).unwrap();
        for (role, expected) in [("a \"b", "local all \"a \"\"b\" trust\n"), ("/(", ""), ("a\nb", ""), ("", "")] {
            fs::write(file(&launch), role).unwrap();
            assert_eq!(rule(&launch), expected);
        }
        revoke(&launch);
        assert!(!file(&launch).exists());
    }
}
