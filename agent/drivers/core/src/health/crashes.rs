//! Finds out from a server's last output why it keeps exiting.

use protocol::launcher::ProcessEnd;

/// The most characters of the server's error that a message quotes.
const LONGEST_QUOTE: usize = 300;
/// A quote ends at one of these, because a server may print a statement or a line of its configuration.
const SECRET_WORDS: [&str; 3] = ["password", "identified", "secret"];
/// The keys of a log line in JSON that describe an error.
const ERROR_KEYS: [&str; 6] = ["msg", "message", "error", "error.message", "errmsg", "reason"];
/// Starts the last line of the pilot's own task in the database's container.
const OWN_ERROR: &str = "pilot: ";
const SIGILL: i32 = 4;
/// An error that is followed by more lines than these, apart from an indented trace, has not ended the server.
const LAST_LINES: usize = 20;

/// The remedy for files that the server cannot read. A restore into the same cluster needs a member that serves.
pub const DAMAGED: &str = "Its files are damaged. If the other members serve, give it a new volume with `pilot replace`. \
                           If no other member has the data, keep the volume, and create a new cluster with `restoreFrom`";
/// The same as the end of an error.
pub const REPLACE_MEMBER: &str =
    "run `pilot replace` for this member or, if no other has the data, create a new cluster with `restoreFrom`";
/// The remedy for a configuration that the server refuses.
pub const SETTING: &str = "Correct or remove that setting, or revert the last change to the pod template";
/// The remedy for data that another version has written.
pub const VERSION: &str = "This version cannot open the data. Go back to the image that last ran on it";
/// The remedy for a server that cannot allocate memory.
pub const MEMORY: &str = "Raise the container's memory limit, and the server's heap or cache if you have set its size";
/// The remedy for a lock that another server holds.
pub const LOCKED: &str = "Another process uses its files. Check that no other pod mounts this volume";
const UNKNOWN: &str = "The cause is not a known one. Read the log of its database container";
const KILLED: &str = "The kernel kills it for lack of memory. Raise the container's memory limit, or lower the server's \
                      heap or cache";
const OLD_CPU: &str = "The node's CPU lacks an instruction that this image needs. Run the pod on a newer CPU";

/// These explain a failure better than what a server concludes from them.
const OF_THE_SYSTEM: &[Cause] = &[
    Cause { signs: &["no space left on device", "disk quota exceeded"], remedy: "Its volume is full. Expand it" },
    Cause {
        signs: &["input/output error", "read-only file system"],
        remedy: "Its volume fails or is read-only. Check the node and the disk, and delete the pod to mount it again",
    },
    Cause {
        signs: &["permission denied", "accessdeniedexception"],
        remedy: "The server's user may not use that file. Check `fsGroup`, `runAsUser` and the file's owner",
    },
    Cause { signs: &["too many open files"], remedy: "Raise the container runtime's limit on open files" },
    Cause { signs: &["address already in use"], remedy: "Another container of the pod uses its port. Move that one" },
    Cause { signs: &["outofmemoryerror", "cannot allocate memory", "out of memory"], remedy: MEMORY },
];

/// How a family's servers report a failure.
#[derive(Debug)]
pub struct CrashSigns {
    /// A line with one of these is an error. Case matters.
    pub errors: &'static [&'static str],
    /// Unless it has one of these, which follow from another error, or concern a single client.
    pub noise: &'static [&'static str],
    /// An error with one of these is about an account's privileges in the database. It may be quoted, but matches no cause,
    /// whatever its words and the names in it resemble. Case matters.
    pub privileges: &'static [&'static str],
    /// The usual causes. The first that matches an error counts.
    pub causes: &'static [Cause],
}

/// One reason for a crash.
#[derive(Debug)]
pub struct Cause {
    /// Parts of the server's errors, in lower case.
    pub signs: &'static [&'static str],
    /// Sentences for the user, without the last full stop.
    pub remedy: &'static str,
}

/// Why a server has exited, as far as that is known.
#[derive(Debug, PartialEq, Eq)]
pub struct Diagnosis {
    /// The server's own words.
    pub error: Option<String>,
    /// What to do.
    pub remedy: &'static str,
}

impl CrashSigns {
    /// Those of a server whose log is not known.
    pub const NONE: Self = Self { errors: &[], noise: &[], privileges: &[], causes: &[] };

    /// Explains the exit that has followed this output.
    pub fn diagnose(&self, end: &ProcessEnd, output: &str) -> Diagnosis {
        if end.out_of_memory {
            return Diagnosis { error: None, remedy: KILLED };
        }
        if end.signal == Some(SIGILL) {
            return Diagnosis { error: None, remedy: OLD_CPU };
        }
        let errors: Vec<String> = output.lines().rev().filter_map(|line| self.error_in(line)).collect();
        for cause in OF_THE_SYSTEM.iter().chain(self.causes) {
            let mut candidates = errors.iter().filter(|error| !self.is_about_privileges(error));
            if let Some(error) = candidates.find(|error| cause.explains(error)) {
                return Diagnosis { error: Some(quote(error)), remedy: cause.remedy };
            }
        }
        // A server that exits without an error code has got over its errors, and no other line is an explanation.
        if end.code == Some(0) {
            return Diagnosis { error: None, remedy: UNKNOWN };
        }
        let mut last_lines =
            output.lines().rev().filter(|line| !line.starts_with(char::is_whitespace)).take(LAST_LINES);
        let error = last_lines.find_map(|line| self.error_in(line));
        Diagnosis { error: error.as_deref().map(quote), remedy: UNKNOWN }
    }

    fn is_about_privileges(&self, error: &str) -> bool {
        self.privileges.iter().any(|words| error.contains(words))
    }

    fn error_in(&self, line: &str) -> Option<String> {
        if self.noise.iter().any(|noise| line.contains(noise)) {
            return None;
        }
        if let Some(own) = line.strip_prefix(OWN_ERROR) {
            return Some(own.to_owned());
        }
        let mark = self.errors.iter().filter_map(|mark| line.find(mark)).min()?;
        if line.starts_with('{') {
            return Some(readable(line));
        }
        // What precedes the marked word is a time and a process ID.
        let word = line[..mark].rfind(' ').map_or(0, |space| space + 1);
        Some(line[word..].to_owned())
    }
}

impl Cause {
    fn explains(&self, error: &str) -> bool {
        let error = error.to_ascii_lowercase();
        self.signs.iter().any(|sign| error.contains(sign))
    }
}

/// The messages of a line in JSON, which may have been cut off. Any other line is returned as it is.
fn readable(line: &str) -> String {
    let mut messages = Vec::new();
    for key in ERROR_KEYS.map(|key| format!("\"{key}\":")) {
        for (at, _) in line.match_indices(&key) {
            let mut values = serde_json::Deserializer::from_str(&line[at + key.len()..]).into_iter::<String>();
            if let Some(Ok(message)) = values.next() {
                messages.push((at, message));
            }
        }
    }
    if messages.is_empty() {
        return line.to_owned();
    }
    messages.sort();
    messages.into_iter().map(|(_, message)| message).collect::<Vec<_>>().join(": ")
}

fn quote(error: &str) -> String {
    let words: Vec<&str> = error.split(|letter: char| letter.is_whitespace() || letter.is_control()).collect();
    let text = words.into_iter().filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    let lower = text.to_ascii_lowercase();
    let secret = SECRET_WORDS.iter().filter_map(|word| Some(lower.find(word)? + word.len())).min();
    let mut quote: String = text[..secret.unwrap_or(text.len())].chars().take(LONGEST_QUOTE).collect();
    if quote.len() < text.len() {
        quote.push('…');
    }
    quote
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::diagnose_exit;
    use protocol::time::Millis;

    const SIGNS: CrashSigns = CrashSigns {
        errors: &["FATAL", "\"level\":\"fatal\""],
        noise: &["giving up"],
        privileges: &["permission denied for "],
        causes: &[Cause { signs: &["bad page"], remedy: DAMAGED }],
    };

    #[track_caller]
    fn check(output: &str, error: &str, remedy: &'static str) {
        assert_eq!(diagnose_exit(&SIGNS, output), Diagnosis { error: Some(error.to_owned()), remedy });
    }

    #[test]
    fn known_cause_wins_over_later_errors() {
        check("12:00 FATAL  Bad page 7\n12:01 FATAL cannot start\n", "FATAL Bad page 7", DAMAGED);
        check("FATAL out of memory\nFATAL bad page\n", "FATAL out of memory", MEMORY);
    }

    #[test]
    fn unknown_cause_gets_the_last_error() {
        check("INFO bad page\nFATAL one\nFATAL two\nFATAL giving up\nINFO bye\n", "FATAL two", UNKNOWN);
        check("pilot: the volume has no data\nINFO bye\n", "the volume has no data", UNKNOWN);
    }

    #[test]
    fn unknown_exit_is_not_explained_by_an_unrelated_line() {
        let unexplained = Diagnosis { error: None, remedy: UNKNOWN };
        assert_eq!(diagnose_exit(&SIGNS, "starting\nnotified init daemon\n"), unexplained);
        assert_eq!(diagnose_exit(&SIGNS, &format!("FATAL old\n{}", "INFO serving\n".repeat(LAST_LINES))), unexplained);
        check(&format!("FATAL new\n{}", "\tat frame\n".repeat(LAST_LINES)), "FATAL new", UNKNOWN);
        let clean = ProcessEnd { code: Some(0), signal: None, unintended: true, out_of_memory: false, ran: Millis(0) };
        assert_eq!(SIGNS.diagnose(&clean, "FATAL one client\n"), unexplained);
    }

    #[test]
    fn missing_privilege_is_quoted_but_matches_no_cause() {
        check("FATAL permission denied for table a\n", "FATAL permission denied for table a", UNKNOWN);
        check("pilot: permission denied for bad page\nINFO bye\n", "permission denied for bad page", UNKNOWN);
        check("FATAL bad page\nFATAL permission denied for table a\n", "FATAL bad page", DAMAGED);
    }

    #[test]
    fn line_in_json_gives_its_messages_even_if_it_is_cut_off() {
        let line = r#"{"level":"fatal","msg":"cannot open","attr":{"error":"bad page \"7\""},"message":"at ma"#;
        check(line, "cannot open: bad page \"7\"", DAMAGED);
    }

    #[test]
    fn quote_ends_before_a_password_and_is_short() {
        check("FATAL near 'IDENTIFIED BY \"hunter2\"'", "FATAL near 'IDENTIFIED…", UNKNOWN);
        assert_eq!(quote(&"é".repeat(1000)).chars().count(), LONGEST_QUOTE + 1);
    }

    #[test]
    fn killed_server_is_not_quoted_without_an_error() {
        let killed = ProcessEnd { code: None, signal: Some(9), unintended: true, out_of_memory: false, ran: Millis(0) };
        assert_eq!(SIGNS.diagnose(&killed, "SELECT 1\n"), Diagnosis { error: None, remedy: UNKNOWN });
        assert_eq!(SIGNS.diagnose(&ProcessEnd { out_of_memory: true, ..killed }, "FATAL x\n").remedy, KILLED);
    }
}
