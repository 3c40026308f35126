//! Checks the files of a member that does not start.
//!
//! etcd must retire a member before a spare can join, so nothing else would tell damaged data from a wrong setting.

use crate::bolt::Database;
use crate::volume::Files;
use crate::{Etcd, lock, wal};
use std::io::{self, BufReader, ErrorKind};
use std::time::{Duration, Instant};

/// A restart takes less, so it causes no check.
const FIRST_AFTER: Duration = Duration::from_secs(20);
/// A check reads all data.
const REPEAT_AFTER: Duration = Duration::from_mins(10);

/// The checks since the server last answered.
#[derive(Default)]
pub(crate) struct DamageCheck {
    due: Option<Instant>,
    /// What is damaged.
    pub(crate) finding: Option<String>,
}

impl Etcd {
    /// Starts a check if one is due. Call it while the server is stopped.
    pub(crate) fn check_for_damage(&self) {
        let now = Instant::now();
        let check = &mut self.shared().damage;
        if now < *check.due.get_or_insert(now + FIRST_AFTER) {
            return;
        }
        let due = Some(now + REPEAT_AFTER);
        check.due = due;
        let (files, shared) = (self.files.clone(), self.shared.clone());
        std::thread::spawn(move || {
            let finding = find(&files).unwrap_or_else(|error| {
                tracing::warn!(%error, "cannot check the data for damage");
                None
            });
            let check = &mut lock(&shared).damage;
            // Otherwise the server has answered meanwhile, and may have changed the files under the check.
            if check.due != due {
                return;
            }
            if let Some(finding) = &finding {
                tracing::error!(%finding, "the member's data is damaged");
            }
            check.finding = finding;
        });
    }
}

/// What is damaged, if that is certain.
fn find(files: &Files) -> io::Result<Option<String>> {
    let mut logs = files.volume().entries(&files.member_dir().join("wal"))?;
    logs.retain(|entry| entry.name().ends_with(".wal"));
    if logs.is_empty() {
        return Ok(None);
    }
    for log in logs {
        if let Some(offset) = wal::first_damaged(BufReader::new(files.volume().open(&log.path)?))? {
            return Ok(Some(format!("the record at byte {offset} of {} has a wrong checksum", log.path.display())));
        }
    }
    let path = files.database_file();
    let signs = [ErrorKind::InvalidData, ErrorKind::UnexpectedEof, ErrorKind::NotFound];
    match Database::open(&path).and_then(|database| database.check_pages()) {
        Ok(()) => Ok(None),
        Err(error) if signs.contains(&error.kind()) => Ok(Some(format!("{} lacks valid pages", path.display()))),
        Err(error) => Err(error),
    }
}
