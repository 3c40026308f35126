//! `pg_hba.conf`, which is the gate for clients. The first rule that matches a connection decides.

use crate::access::{Access, SUPERVISOR};
use crate::sql::SqlError;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The rules that admit the supervisor and the pilots. Without further rules, every client is refused.
pub(super) fn own_rules(pilot: &str, requires_tls: bool) -> String {
    let pilot = quoted(pilot);
    let mut rules = format!("local all,replication {SUPERVISOR},{pilot} trust\n");
    rules.push_str(&format!("host all,replication {SUPERVISOR} all reject\n"));
    if requires_tls {
        rules.push_str("hostnossl all,replication all all reject\n");
    }
    rules.push_str(&format!("host all,replication {pilot} all scram-sha-256\n"));
    rules
}

/// The rules for clients: the user's, and then those in the data directory.
pub(super) fn client_rules(users: &str, data: &Path) -> String {
    // The empty line ends a last rule that has a backslash at its end.
    format!("{users}\n\ninclude_if_exists {}\n", quoted(&data.join("pg_hba.conf").to_string_lossy()))
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}

/// Keeps a faulty change of the user's rules out of the file.
///
/// A server ignores a file with any error, and so would admit no client after the next election. Only a running server can
/// check rules, and only those in its file.
#[derive(Debug, Clone, Default)]
pub(super) struct Verdicts(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    accepted: Option<String>,
    /// The rules, and their error.
    refused: Option<(String, String)>,
    /// The rules that the file has had since a check began.
    checking: Option<String>,
}

impl Verdicts {
    /// The verdicts of a member whose server accepted these rules before this start.
    pub(super) fn after(accepted: Option<String>) -> Self {
        Self(Arc::new(Mutex::new(State { accepted, ..State::default() })))
    }

    pub(super) fn accepted(&self) -> Option<String> {
        self.state().accepted.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The wanted rules, or the last accepted ones if the server has refused those.
    pub(super) fn usable(&self, wanted: &str) -> String {
        let state = self.state();
        match (&state.refused, &state.accepted) {
            (Some((refused, _)), Some(accepted)) if refused == wanted => accepted.clone(),
            (Some(_) | None, _) => wanted.to_owned(),
        }
    }

    pub(super) fn problem(&self, wanted: &str) -> Option<String> {
        let state = self.state();
        let (_, error) = state.refused.as_ref().filter(|(refused, _)| refused == wanted)?;
        let effect = if state.accepted.is_some() { "the earlier rules apply" } else { "no client is admitted" };
        Some(format!("the server refuses a rule of `hba` ({error}), so {effect}: correct the rule"))
    }

    /// Notes which of the user's rules the file has now, and has the server check them if it has not yet.
    pub(super) fn written(&self, rules: Option<&str>, access: &Access) {
        let mut state = self.state();
        if state.checking.as_deref() == rules {
            return;
        }
        state.checking = None;
        let Some(rules) = rules else { return };
        let is_refused = state.refused.as_ref().is_some_and(|(refused, _)| refused == rules);
        if is_refused || state.accepted.as_deref() == Some(rules) {
            return;
        }
        state.checking = Some(rules.to_owned());
        tokio::spawn(self.clone().check(rules.to_owned(), access.clone()));
    }

    async fn check(self, rules: String, access: Access) {
        let result = first_error(&access).await;
        let mut state = self.state();
        if state.checking.as_ref() != Some(&rules) {
            return;
        }
        state.checking = None;
        match result {
            Ok(None) => state.accepted = Some(rules),
            Ok(Some(error)) => state.refused = Some((rules, error)),
            Err(error) => tracing::debug!(%error, "cannot check the rules of pg_hba.conf yet"),
        }
    }
}

async fn first_error(access: &Access) -> Result<Option<String>, SqlError> {
    // A `hostssl` rule without TLS has a remark, but is loaded.
    let query = "SELECT coalesce(error, 'it is invalid') FROM pg_hba_file_rules WHERE type IS NULL LIMIT 1";
    let rows = access.supervisor().await?.rows(query).await?;
    Ok(rows.first().map(|row| row.text(0).to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_is_demanded_before_any_rule_with_a_password() {
        let rules = own_rules("a \"b", true);
        assert!(rules.ends_with("all all reject\nhost all,replication \"a \"\"b\" all scram-sha-256\n"), "{rules}");
        assert!(!own_rules("pilot", false).contains("hostnossl"));
    }

    #[test]
    fn refused_rules_give_way_only_to_rules_that_were_accepted() {
        let verdicts = Verdicts::default();
        verdicts.state().refused = Some(("bad".to_owned(), "invalid method".to_owned()));
        assert_eq!(verdicts.usable("bad"), "bad");
        assert!(verdicts.problem("bad").unwrap().contains("no client is admitted"));
        verdicts.state().accepted = Some("good".to_owned());
        assert_eq!(verdicts.usable("bad"), "good");
        assert_eq!(verdicts.usable("new"), "new");
        assert_eq!(verdicts.problem("new"), None);
    }
}
