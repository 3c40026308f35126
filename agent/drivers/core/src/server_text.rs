//! Keeps the text of a server's errors on the member.
//!
//! That text can quote rows, and a pilot's messages are readable without a login. So a message has the error's code, and
//! [`withhold`] stores the text beside the launcher's socket, where `pilot errors` reads it.

use crate::volume::{ORDINARY, Volume};
use std::fmt::Display;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::SystemTime;

/// The variable in which the launcher passes the path of its socket to its tasks.
pub const SOCKET_VARIABLE: &str = "PILOT_ERRORS_BESIDE";
const MOST_TEXTS: usize = 100;
const LONGEST_TEXT: usize = 8 << 10;

/// Like the log's subscriber, it belongs to the process, because any error may be formatted anywhere.
static KEEPER: OnceLock<Keeper> = OnceLock::new();

struct Keeper {
    texts: Texts,
    /// What a message has in place of the text.
    directions: String,
    last: Mutex<Option<String>>,
}

/// Makes [`withhold`] keep texts back. Every process calls this whose messages a pilot publishes.
pub fn start_withholding(launcher_socket: &Path, pod: &str) {
    KEEPER.get_or_init(|| Keeper {
        texts: Texts::beside(launcher_socket),
        directions: format!("[for its text, run `kubectl exec {pod} -c pilot -- /pilot errors`]"),
        last: Mutex::default(),
    });
}

/// What a message may show of a server's or tool's text: how to read it. A command that a user runs shows the text itself.
pub fn withhold(text: impl Display) -> String {
    let text = text.to_string();
    let Some(keeper) = KEEPER.get() else { return text };
    if let Err(error) = keeper.texts.add(&text) {
        tracing::warn!(%error, "cannot keep the text of a server's error for `pilot errors`");
    }
    *keeper.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(text);
    keeper.directions.clone()
}

/// The text that this process has withheld last, if the message lacks one.
pub fn last_withheld_from(message: &str) -> Option<String> {
    let keeper = KEEPER.get().filter(|keeper| message.contains(&keeper.directions))?;
    keeper.last.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// The newest texts of one pod. Each has its own file, so that the processes of both containers need no lock.
pub struct Texts {
    directory: PathBuf,
    prefix: String,
}

impl Texts {
    /// Those of the pod with this launcher.
    pub fn beside(launcher_socket: &Path) -> Self {
        let launcher = launcher_socket.file_stem().unwrap_or_default().display();
        let directory = launcher_socket.parent().unwrap_or(Path::new(".")).to_owned();
        Self { directory, prefix: format!("{launcher}.error-") }
    }

    /// Each text with the time when it last occurred, oldest first.
    ///
    /// # Errors
    /// If the directory cannot be listed.
    pub fn read(&self) -> io::Result<Vec<(SystemTime, String)>> {
        let mut texts = Vec::new();
        for (time, path) in self.files()? {
            // Another process may have removed it since.
            if let Ok(bytes) = self.volume().read(&path, LONGEST_TEXT as u64) {
                texts.push((time, String::from_utf8_lossy(&bytes).into_owned()));
            }
        }
        Ok(texts)
    }

    /// An error that repeats replaces its own file, and so displaces no other.
    fn add(&self, text: &str) -> io::Result<()> {
        let text = &text[..text.floor_char_boundary(LONGEST_TEXT)];
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        let path = self.directory.join(format!("{}{:016x}", self.prefix, hasher.finish()));
        let is_new = !self.volume().exists(&path)?;
        self.volume().create(&path, ORDINARY)?.write_all(text.as_bytes())?;
        if is_new {
            let others = self.files()?.into_iter().filter(|(_, other)| *other != path);
            for (_, old) in others.rev().skip(MOST_TEXTS - 1) {
                self.volume().remove_file(&old)?;
            }
        }
        Ok(())
    }

    fn files(&self) -> io::Result<Vec<(SystemTime, PathBuf)>> {
        let mut files = Vec::new();
        for entry in self.volume().entries(&self.directory)? {
            let path = self.directory.join(entry.name());
            if entry.name().starts_with(&self.prefix)
                && let Ok(metadata) = self.volume().metadata(&path)
            {
                files.push((metadata.modified()?, path));
            }
        }
        files.sort();
        Ok(files)
    }

    fn volume(&self) -> Volume<'_> {
        Volume::new(&self.directory)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_kept_once_and_within_bounds() {
        let directory = tempfile::tempdir().unwrap();
        let texts = Texts::beside(&directory.path().join("launcher.sock"));
        texts.add("again").unwrap();
        texts.add("again").unwrap();
        assert_eq!(texts.read().unwrap().len(), 1);

        for number in 0..MOST_TEXTS {
            texts.add(&number.to_string()).unwrap();
        }
        texts.add(&"é".repeat(LONGEST_TEXT)).unwrap();
        let kept = texts.read().unwrap();
        assert_eq!(kept.len(), MOST_TEXTS);
        assert!(kept.iter().any(|(_, text)| text.len() == LONGEST_TEXT));
    }
}
