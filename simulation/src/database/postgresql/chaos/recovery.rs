//! Follows elections and rewinds in the supervisors' logs. They are too short for the pilots' reports.

use crate::chaos::Recovery;
use crate::sandbox::layout::Layout;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::path::Path;

/// What has been read of each pod's log.
#[derive(Default)]
pub(super) struct Logs(BTreeMap<String, Log>);

impl Logs {
    pub(super) fn read(&mut self, layout: &Layout, pods: &[String]) {
        for pod in pods {
            if let Err(error) = self.0.entry(pod.clone()).or_default().read(&layout.log(pod, "database")) {
                tracing::debug!(%error, pod, "cannot read the supervisor's log");
            }
        }
    }

    /// An election lasts from the first seal for a term until a member admits clients in it.
    pub(super) fn recovery(&self) -> Recovery {
        let newest = self.0.values().map(|log| log.term).max();
        let opened = self.0.values().map(|log| log.admitted_in).max();
        Recovery { is_electing: newest > opened, is_rewinding: self.0.values().any(|log| log.is_rewinding) }
    }
}

#[derive(Default)]
struct Log {
    offset: u64,
    term: u64,
    admitted_in: u64,
    is_rewinding: bool,
}

impl Log {
    fn read(&mut self, path: &Path) -> io::Result<()> {
        let mut file = BufReader::new(File::open(path)?);
        file.seek(SeekFrom::Start(self.offset))?;
        loop {
            let mut line = Vec::new();
            file.read_until(b'\n', &mut line)?;
            if !line.ends_with(b"\n") {
                return Ok(());
            }
            self.offset += line.len() as u64;
            self.note(&String::from_utf8_lossy(&line));
        }
    }

    fn note(&mut self, line: &str) {
        if let Some((_, rest)) = line.split_once("the gate's status has changed term=") {
            self.term = rest.split(' ').next().and_then(|term| term.parse().ok()).unwrap_or(self.term);
        } else if line.contains("finished an action action=Admit") {
            self.admitted_in = self.term;
        } else if line.contains("pg_rewind: rewinding from") {
            self.is_rewinding = true;
        } else if ["pg_rewind: Done", " action=", "supervising the server"].iter().any(|end| line.contains(end)) {
            self.is_rewinding = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(logs: &mut Logs, pod: &str, line: &str) -> Recovery {
        logs.0.entry(pod.to_owned()).or_default().note(line);
        logs.recovery()
    }

    #[test]
    fn member_that_returns_to_an_open_term_is_no_election() {
        let logs = &mut Logs::default();
        let sealed = "the gate's status has changed term=7 role=Unavailable";
        assert!(after(logs, "a", sealed).is_electing);
        assert!(!after(logs, "a", "finished an action action=Admit outcome=Done").is_electing);
        assert!(!after(logs, "b", sealed).is_electing);
    }

    #[test]
    fn rewind_ends_with_its_tool_or_its_supervisor() {
        let logs = &mut Logs::default();
        for end in ["pg_rewind: Done!", "an action did not finish action=Rewind", "supervising the server"] {
            assert!(after(logs, "a", "pg_rewind: rewinding from last common checkpoint").is_rewinding);
            assert!(!after(logs, "a", end).is_rewinding);
        }
    }
}
