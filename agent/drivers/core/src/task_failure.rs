//! How a task in the database's container tells the agent why it has failed.
//!
//! After a rollback, an agent of 0.4.0 runs its tasks on this release's launcher, so these lines must keep their form.
//! The message of a task that prints no [`Cause`], as after a panic, may quote the server and is withheld.

use crate::server_text::withhold;
use protocol::backup::Failure;
use protocol::cause::Cause;
use protocol::launcher::ToolOutcome;

/// Starts the line that a task prints, instead of failing, if another attempt would end alike.
const REFUSED: &str = "refused: ";
/// Starts the line with the failure's [`Cause`], as JSON.
const CAUSE: &str = "cause: ";
/// Starts the line before that, if the failure has a [`Failure::refused_after`].
const REFUSED_AFTER: &str = "refused after: ";

/// Prints a failure that another attempt would repeat. The task then exits with 0.
pub fn print_refusal(failure: &Failure) {
    println!("{REFUSED}{}", failure.message.replace('\n', " "));
    if let Some(position) = failure.refused_after {
        println!("{REFUSED_AFTER}{position}");
    }
    print_cause(failure.cause());
}

/// Prints the cause of a failure.
pub fn print_cause(cause: Cause) {
    println!("{CAUSE}{}", serde_json::json!(cause));
}

/// The refusal in a task's standard output.
pub(crate) fn refusal(stdout: &str) -> Option<Failure> {
    let message = stdout.lines().find_map(|line| line.strip_prefix(REFUSED))?;
    let Some(cause) = cause(stdout) else {
        return Some(Failure::permanent(format!("the task was refused: {}", withhold(message))));
    };
    Some(Failure { cause: Some(cause), refused_after: refused_after(stdout), ..Failure::permanent(message) })
}

fn refused_after(stdout: &str) -> Option<u64> {
    stdout.lines().nth_back(1)?.strip_prefix(REFUSED_AFTER)?.parse().ok()
}

/// The message of a task that has exited with an error, unless it has printed none.
pub fn last_error(outcome: &ToolOutcome) -> Option<String> {
    let line = outcome.stderr.trim().lines().last()?;
    if cause(&outcome.stdout).is_some() {
        return Some(line.to_owned());
    }
    Some(withhold(line))
}

fn cause(stdout: &str) -> Option<Cause> {
    serde_json::from_str(stdout.lines().next_back()?.strip_prefix(CAUSE)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::cause::Damage;

    fn damage(stdout: &str) -> Option<Damage> {
        refusal(stdout).unwrap().damage()
    }

    #[test]
    fn printed_cause_outranks_the_words() {
        assert_eq!(damage("refused: [BadData] exists: add `--replace`\ncause: \"other\"\n"), None);
        assert_eq!(damage("refused: a page is wrong\ncause: \"bad-data\"\n"), Some(Damage::Data));
        assert_eq!(refusal("note: all is well\n"), None);
    }

    #[test]
    fn position_of_a_failed_replay_is_read_only_from_its_own_line() {
        let position = |stdout: &str| refusal(stdout).unwrap().refused_after;
        assert_eq!(position("refused: error 1812\nrefused after: 17\ncause: \"other\"\n"), Some(17));
        assert_eq!(position("refused: refused after: 17\ncause: \"other\"\n"), None);
    }

    #[test]
    fn refusal_without_a_cause_says_nothing_about_the_backup() {
        assert_eq!(damage("refused: collection \"a.b\": [BadData] it is corrupt: check\n"), None);
        assert_eq!(damage("refused: the query `SELECT 1` failed: the attachment is corrupt (again)\n"), None);
    }
}
