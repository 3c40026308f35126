//! How a task in the database's container tells the agent why it has failed.
//!
//! The task is the launcher's binary, which an upgrade of the pilots does not replace. One that prints no [`Cause`] is
//! older, and may quote the server, so its whole message is withheld.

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
/// The exit code of a `pilot` that does not know a subcommand or flag.
pub(crate) const USAGE_ERROR: i32 = 2;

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
        let failure = Failure::permanent(format!("the task was refused: {}", withhold(message)));
        let marked = match Cause::of_older_release(message) {
            Cause::BadObject => protocol::cause::bad_object(failure),
            Cause::BadData => protocol::cause::bad_data(failure),
            Cause::NoRoom | Cause::Other => failure,
        };
        return Some(marked);
    };
    Some(Failure { cause: Some(cause), refused_after: refused_after(stdout), ..Failure::permanent(message) })
}

fn refused_after(stdout: &str) -> Option<u64> {
    stdout.lines().nth_back(1)?.strip_prefix(REFUSED_AFTER)?.parse().ok()
}

/// The message of a task that has exited with an error, unless it has printed none.
pub fn last_error(outcome: &ToolOutcome) -> Option<String> {
    let line = outcome.stderr.trim().lines().last()?;
    if outcome.code == Some(USAGE_ERROR) || cause(&outcome.stdout).is_some() {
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
    fn older_launcher_is_understood_by_its_own_words() {
        assert_eq!(damage("refused: collection \"a.b\": [BadData] it is corrupt: check\n"), Some(Damage::Data));
        assert_eq!(damage("refused: the query `SELECT 1` failed: the attachment is corrupt (again)\n"), None);
    }
}
