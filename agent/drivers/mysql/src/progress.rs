//! What `pilot mysql start` is doing while no server answers. It reaches the pilot through a file.

use driver_core::volume::{ORDINARY, Volume};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::{fmt, io};

/// The file in the configuration directory.
const FILE: &str = "progress.json";
const LONGEST_TEXT: usize = 200;

/// A step before the server's start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) doing: String,
    /// In bytes.
    pub(crate) done: u64,
    /// In bytes. Zero if it is not known.
    pub(crate) total: u64,
}

impl Progress {
    /// A step of unknown size.
    pub(crate) fn step(doing: impl Into<String>) -> Self {
        Self { doing: doing.into(), done: 0, total: 0 }
    }

    /// The current step. The database container can write the file, so its text is cut to one short line.
    pub(crate) fn read(config: &Path) -> Option<Self> {
        let json = Volume::new(config).read(&config.join(FILE), 4096).ok()?;
        let mut progress: Self = serde_json::from_slice(&json).ok()?;
        progress.doing = progress.doing.chars().filter(|c| !c.is_control()).take(LONGEST_TEXT).collect();
        Some(progress)
    }

    /// Makes this the current step. A failure must not stop the work.
    pub(crate) fn publish(&self, config: &Path) {
        let json = serde_json::to_vec(self).unwrap_or_default();
        if let Err(error) = Volume::new(config).replace(&config.join(FILE), &json, ORDINARY) {
            tracing::warn!(%error, "cannot report progress to the pilot");
        }
    }

    pub(crate) fn clear(config: &Path) -> io::Result<()> {
        Volume::new(config).remove_file(&config.join(FILE))
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.total == 0 {
            return formatter.write_str(&self.doing);
        }
        write!(formatter, "{}: {} of {} MiB", self.doing, self.done >> 20, self.total >> 20)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_is_shown_as_one_line_until_it_is_cleared() {
        let folder = tempfile::tempdir().unwrap();
        Progress { doing: "cloning\n".to_owned(), done: 3 << 20, total: 9 << 20 }.publish(folder.path());
        assert_eq!(Progress::read(folder.path()).unwrap().to_string(), "cloning: 3 of 9 MiB");
        Progress::clear(folder.path()).unwrap();
        assert_eq!(Progress::read(folder.path()), None);
    }
}
