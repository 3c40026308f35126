//! What the databases share for downloading their servers: the cache, checksums, prerequisites and progress.
//!
//! The cache is `$XDG_CACHE_HOME/pilotmesh`, or `~/.cache/pilotmesh`.

pub(crate) mod checksums;
pub(crate) mod command;
pub(crate) mod conda;
pub(crate) mod debian;
pub(crate) mod pins;
pub(crate) mod prerequisites;
pub(crate) mod progress;
mod trust_store;

pub use crate::database::cassandra::distribution::{CassandraHome, ensure_cassandra, ensure_cassandra_before};
pub use crate::database::search::distribution as search;
pub use prerequisites::Missing;
pub use progress::Progress;

use std::path::{Path, PathBuf};
use std::{fs, io};

/// Lines of a failed Maven run that are shown.
pub(crate) const LAST_LINES: usize = 15;

/// Why a server cannot be installed.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The machine lacks programs.
    #[error("cannot run the database, prerequisites are missing:{}", list(missing))]
    Missing {
        /// All of them.
        missing: Vec<Missing>,
    },
    /// There is no folder for the cache.
    #[error("neither XDG_CACHE_HOME nor HOME is set: set one, so that the jars can be cached")]
    NoCache,
    /// The file system refused.
    #[error("cannot {doing} {path}: {source}", path = path.display())]
    Io {
        /// What was being attempted.
        doing: &'static str,
        /// On what.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// Maven ended badly.
    #[error(
        "`mvn` could not fetch Cassandra ({status}); it needs to reach Maven Central or a mirror named in \
         ~/.m2/settings.xml; its output ends with:\n{output}"
    )]
    Maven {
        /// How it ended.
        status: String,
        /// The end of what it printed.
        output: String,
    },
    /// Other bytes arrived than were meant.
    #[error("the downloaded jars failed verification: {}; if Maven's cache is damaged, remove these files from \
         ~/.m2/repository and try again", wrong.join("; "))]
    Checksums {
        /// Every difference.
        wrong: Vec<String>,
    },
}

fn list(missing: &[Missing]) -> String {
    missing.iter().map(|m| format!("\n  {m}")).collect()
}

pub(crate) fn remove(folder: &Path) -> Result<(), FetchError> {
    match fs::remove_dir_all(folder) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => Err(failed("remove", folder, e)),
        Ok(()) | Err(_) => Ok(()),
    }
}

pub(crate) fn cache_root() -> Result<PathBuf, FetchError> {
    let set = |name: &str| std::env::var_os(name).filter(|v| !v.is_empty()).map(PathBuf::from);
    set("XDG_CACHE_HOME")
        .filter(|path| path.is_absolute())
        .or_else(|| set("HOME").map(|home| home.join(".cache")))
        .map(|cache| cache.join("pilotmesh"))
        .ok_or(FetchError::NoCache)
}

/// The cache for servers that refuse to run as root. They then run as `nobody`, who cannot enter root's home directory.
pub(crate) fn unprivileged_cache_root() -> Result<PathBuf, FetchError> {
    if super::unprivileged::applies() { Ok(PathBuf::from("/var/cache/pilotmesh")) } else { cache_root() }
}

pub(crate) fn failed(doing: &'static str, path: &Path, source: io::Error) -> FetchError {
    FetchError::Io { doing, path: path.to_owned(), source }
}
