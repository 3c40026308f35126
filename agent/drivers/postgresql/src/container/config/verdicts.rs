//! Keeps faulty rules out of `pg_hba.conf`.
//!
//! A server ignores a file with any error, and so would admit no client after the next election. Only a running server can
//! check rules, and only those in its file.

use super::hba::{self, Rules};
use super::hba_copy::refers_to_files;
use super::hba_includes::Origin;
use crate::access::Access;
use crate::sql::{Row, SqlError};
use driver_core::server_text::withhold;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Between two checks of rules whose verdict can change without them, because they name other files.
const RECHECK_EVERY: Duration = Duration::from_secs(30);
/// A `hostssl` rule without TLS has a remark, but is loaded. The file is null for the server's own, and on 15.
const FIRST_ERROR: &str = "SELECT coalesce(error, 'it is invalid'), line_number, \
    nullif(to_jsonb(r)->>'file_name', current_setting('hba_file')) FROM pg_hba_file_rules r WHERE type IS NULL LIMIT 1";

/// What the server has said about the clients' rules.
#[derive(Debug, Clone, Default)]
pub(super) struct Verdicts(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    accepted_users: Option<String>,
    accepted_data: Option<Vec<u8>>,
    wanted: Option<Rules>,
    /// The wanted rules and their substitutes that have failed, in the order in which they were tried.
    refused: Vec<(Rules, Fault)>,
    /// The rules in the file.
    written: Option<Rules>,
    /// Counts the changes of the file. A check counts only if none has happened meanwhile.
    changes: u64,
    /// `None` while a check runs, or none is needed.
    check_at: Option<Instant>,
}

/// The first rule that the server refuses.
#[derive(Debug, Clone)]
struct Fault {
    /// What a message may show of the server's error.
    error: String,
    /// Where it is written, for a message.
    rule: String,
    /// Its line in [`Rules::data`], if it is there.
    data_line: Option<usize>,
}

/// The clients' rules as they are in the server's file.
pub(super) struct Written {
    pub(super) rules: Rules,
    /// The lines of that file before those of the data directory.
    pub(super) lines_before_data: usize,
    /// Where the data directory has each of its lines now.
    pub(super) origins: Vec<Origin>,
}

impl Verdicts {
    /// The verdicts of a member whose server accepted these rules before this start.
    pub(super) fn after(accepted_users: Option<String>, accepted_data: Option<Vec<u8>>) -> Self {
        Self(Arc::new(Mutex::new(State { accepted_users, accepted_data, ..State::default() })))
    }

    pub(super) fn accepted_users(&self) -> Option<String> {
        self.state().accepted_users.clone()
    }

    pub(super) fn accepted_data(&self) -> Option<Vec<u8>> {
        self.state().accepted_data.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The wanted rules, or the closest to them that the server has not refused.
    pub(super) fn usable(&self, wanted: &Rules) -> Rules {
        let mut state = self.state();
        if state.wanted.as_ref() != Some(wanted) {
            state.wanted = Some(wanted.clone());
            state.refused.clear();
            // The file may stay as it is, if it has the rules whose refusal was just forgotten.
            state.written = None;
        }
        state.closest(wanted).unwrap_or_else(|| wanted.clone())
    }

    /// Why the wanted rules do not apply. `users` is the present `hba`.
    pub(super) fn problem(&self, users: &str) -> Option<String> {
        let state = self.state();
        let wanted = state.wanted.as_ref().filter(|wanted| wanted.users == users)?;
        let (_, Fault { error, rule, .. }) = state.refused.iter().find(|(refused, _)| refused == wanted)?;
        let effect = state.effect(wanted, rule);
        Some(format!(
            "the server refuses {rule} ({error}), so {effect}: correct the rule, or restore a file that it names"
        ))
    }

    /// Notes which rules the file has now, and has the server check them if that is due.
    pub(super) fn written(&self, written: Option<Written>, access: &Access, data: &Path) {
        let mut state = self.state();
        let rules = written.as_ref().map(|written| &written.rules);
        if state.written.as_ref() != rules {
            state.written = rules.cloned();
            state.changes += 1;
            state.check_at = Some(Instant::now());
        }
        let Some(written) = written else { return };
        if state.check_at.take_if(|at| *at <= Instant::now()).is_none() {
            return;
        }
        let verdicts = self.clone();
        let changes = state.changes;
        let was_refused = state.is_refused(&written.rules);
        let access = access.clone();
        let data_file = data.join(hba::FILE);
        tokio::spawn(async move {
            let result = first_error(&access, was_refused).await;
            let result = result.map(|row| row.map(|row| Fault::of(&row, &data_file, &written)));
            let mut state = verdicts.state();
            if state.changes == changes {
                state.record(written.rules, result);
            }
        });
    }
}

impl State {
    fn is_refused(&self, rules: &Rules) -> bool {
        self.refused.iter().any(|(refused, _)| refused == rules)
    }

    fn closest(&self, wanted: &Rules) -> Option<Rules> {
        let all_users = [Some(&wanted.users), self.accepted_users.as_ref()];
        let sound_part = self.before_fault(&wanted.data);
        let all_data = [Some(&wanted.data), self.accepted_data.as_ref(), sound_part.as_ref()];
        for users in all_users.into_iter().flatten() {
            for data in all_data.into_iter().flatten() {
                let rules = Rules { users: users.clone(), data: data.clone() };
                if !self.is_refused(&rules) {
                    return Some(rules);
                }
            }
        }
        None
    }

    /// What applies in place of the wanted rules, of which the server has refused `rule`.
    fn effect(&self, wanted: &Rules, rule: &str) -> String {
        let Some(closest) = self.closest(wanted) else {
            return "no client is admitted after an election or restart".to_owned();
        };
        let is_whole = closest.data == wanted.data || self.accepted_data.as_ref() == Some(&closest.data);
        match self.fault_in(&wanted.data).filter(|_| !is_whole) {
            None => "the last accepted rules apply".to_owned(),
            Some(fault) => {
                let place = if fault.rule == rule { "it" } else { &fault.rule };
                format!("only the rules before {place} apply, and clients that need a later one are refused")
            }
        }
    }

    /// The first faulty line of these rules of the data directory.
    fn fault_in(&self, data: &[u8]) -> Option<&Fault> {
        let of_data = self.refused.iter().filter(|(refused, _)| refused.data == data);
        of_data.map(|(_, fault)| fault).find(|fault| fault.data_line.is_some())
    }

    /// The lines before the faulty one, for a member that was cloned with it.
    ///
    /// The first match decides, so they admit no client that the whole file would reject. The lines after it might.
    fn before_fault(&self, data: &[u8]) -> Option<Vec<u8>> {
        let line = self.fault_in(data)?.data_line?;
        let lines = data.split_inclusive(|byte| *byte == b'\n');
        Some(lines.take(line.saturating_sub(1)).flatten().copied().collect())
    }

    fn record(&mut self, rules: Rules, result: Result<Option<Fault>, SqlError>) {
        let later = Instant::now() + RECHECK_EVERY;
        match result {
            Ok(None) => {
                self.refused.retain(|(refused, _)| *refused != rules);
                self.check_at = refers_to_files(&rules.data).then_some(later);
                self.accepted_users = Some(rules.users);
                // The lines before a fault must not pass for rules that the user has written.
                if self.wanted.as_ref().is_some_and(|wanted| wanted.data == rules.data) {
                    self.accepted_data = Some(rules.data);
                }
            }
            Ok(Some(fault)) => {
                self.check_at = Some(later);
                if !self.is_refused(&rules) {
                    self.refused.push((rules, fault));
                }
            }
            // A login that waits for a lock keeps its backend, so those must not pile up.
            Err(SqlError::TimedOut) => self.check_at = Some(later),
            Err(error) => {
                tracing::debug!(%error, "cannot check the rules of pg_hba.conf yet");
                self.check_at = Some(Instant::now());
            }
        }
    }
}

impl Fault {
    /// Reads a row of [`FIRST_ERROR`].
    fn of(row: &Row, data_file: &Path, written: &Written) -> Self {
        let place = format!("line {} of {}", row.text(1), row.get(2).unwrap_or("the server's hba_file"));
        let error = withhold(format!("{place}: {}", row.text(0)));
        let line: usize = row.number(1).unwrap_or_default();
        let Some(file) = row.get(2).map(Path::new) else {
            return Self::in_copy(error, line.checked_sub(written.lines_before_data).filter(|line| *line > 0));
        };
        let index = written.origins.iter().position(|origin| origin.file == file && origin.line == line);
        let rule = if file == data_file {
            format!("line {line} of the data directory's {}", hba::FILE)
        } else {
            format!("line {line} of a file that the data directory's {} includes", hba::FILE)
        };
        Self { error, rule, data_line: index.map(|index| index + 1) }
    }

    /// A fault in the server's own file, which has the user's rules and may have a copy of the data directory's.
    fn in_copy(error: String, data_line: Option<usize>) -> Self {
        let rule = match data_line {
            Some(line) => format!("line {line} of the data directory's {}", hba::FILE),
            None => "a rule of `hba`".to_owned(),
        };
        Self { error, rule, data_line }
    }
}

/// If another file was at fault and has been corrected, nothing else would have the server load the rules.
async fn first_error(access: &Access, was_refused: bool) -> Result<Option<Row>, SqlError> {
    let connection = access.supervisor().await?;
    let first = connection.rows(FIRST_ERROR).await?.into_iter().next();
    if first.is_none() && was_refused {
        connection.execute("SELECT pg_reload_conf()").await?;
    }
    connection.close().await;
    Ok(first)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(users: &str, data: &str) -> Rules {
        Rules { users: users.to_owned(), data: data.as_bytes().to_vec() }
    }

    /// The rules that end up in the file of a server that refuses the line `bad`.
    fn settled(verdicts: &Verdicts, wanted: &Rules) -> Rules {
        for _ in 0..6 {
            let usable = verdicts.usable(wanted);
            let index = usable.data.split(|byte| *byte == b'\n').position(|line| line == b"bad");
            let has_bad_users = usable.users == "bad";
            let data_line = if has_bad_users { None } else { index.map(|index| index + 1) };
            let fault = (has_bad_users || index.is_some()).then(|| Fault::in_copy("invalid".to_owned(), data_line));
            verdicts.state().record(usable, Ok(fault));
        }
        verdicts.usable(wanted)
    }

    #[test]
    fn refused_rules_give_way_only_to_rules_that_were_accepted() {
        let verdicts = Verdicts::default();
        assert_eq!(settled(&verdicts, &rules("bad", "a\n")), rules("bad", "a\n"));
        assert!(verdicts.problem("bad").unwrap().contains("no client is admitted"));
        assert_eq!(settled(&verdicts, &rules("good", "a\n")), rules("good", "a\n"));
        assert_eq!(verdicts.problem("good"), None);
        assert_eq!(settled(&verdicts, &rules("bad", "b\n")), rules("good", "b\n"));
        assert!(verdicts.problem("bad").unwrap().contains("the last accepted rules apply"));
    }

    #[test]
    fn typo_in_the_data_directory_keeps_its_last_rules_and_is_named() {
        let verdicts = Verdicts::after(Some("old".to_owned()), Some(b"a\nb\n".to_vec()));
        assert_eq!(settled(&verdicts, &rules("new", "a\nbad\nb\n")), rules("new", "a\nb\n"));
        assert!(verdicts.problem("new").unwrap().contains("line 2 of the data directory's pg_hba.conf"));
        assert_eq!(settled(&verdicts, &rules("bad", "bad\n")), rules("new", "a\nb\n"));
        assert_eq!(settled(&verdicts, &rules("new", "c\n")), rules("new", "c\n"));
        assert_eq!(verdicts.problem("new"), None);
    }

    #[test]
    fn clone_with_a_typo_gets_only_the_lines_before_it() {
        let verdicts = Verdicts::default();
        assert_eq!(settled(&verdicts, &rules("", "a\nbad\nb\n")), rules("", "a\n"));
        let problem = verdicts.problem("").unwrap();
        assert!(problem.contains("line 2 of") && problem.contains("only the rules before it apply"), "{problem}");
        assert_eq!(verdicts.accepted_data(), None);

        assert_eq!(settled(&verdicts, &rules("bad", "a\nbad\nb\n")), rules("", "a\n"));
        let problem = verdicts.problem("bad").unwrap();
        assert!(problem.contains("only the rules before line 2 of the data directory's"), "{problem}");
    }
}
