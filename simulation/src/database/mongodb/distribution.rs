//! Finds MongoDB, its tools and pymongo on this machine, or installs pinned builds into the cache.

use crate::sandbox::distribution::command::run;
use crate::sandbox::distribution::{FetchError, Missing, Progress, cache_root, failed};
use std::path::PathBuf;
use std::process::Command;

/// `.ci/mongodb` runs the same script.
const FETCH: &str = include_str!("../../../assets/mongodb/fetch.sh");

/// Programs that the sandbox can fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Release {
    /// Its directory in the cache.
    name: &'static str,
    packages: &'static [&'static str],
    /// A program of the release, and the arguments with which its first line ends in the version.
    program: &'static str,
    version_arguments: &'static [&'static str],
    /// Names a directory to use instead.
    variable: &'static str,
    remedy: &'static str,
}

pub(super) const CURRENT: Release = Release {
    name: "mongodb-8.0.23",
    packages: &["mongodb=8.0.23"],
    program: "mongod",
    version_arguments: &["--version"],
    variable: "PILOT_E2E_MONGODB",
    remedy: "install micromamba, or run `conda create -p DIR -c conda-forge mongodb=8.0` and set PILOT_E2E_MONGODB to \
             DIR/bin",
};

pub(super) const BEFORE: Release = Release {
    name: "mongodb-7.0.34",
    packages: &["mongodb=7.0.34"],
    variable: "PILOT_E2E_MONGODB_BEFORE",
    remedy: "install micromamba, or run `conda create -p DIR -c conda-forge mongodb=7.0` and set \
             PILOT_E2E_MONGODB_BEFORE to DIR/bin",
    ..CURRENT
};

pub(super) const TOOLS: Release = Release {
    name: "mongo-tools-100.13.0",
    packages: &["mongo-tools=100.13.0"],
    program: "mongodump",
    version_arguments: &["--version"],
    variable: "PILOT_E2E_MONGODB_TOOLS",
    remedy: "install micromamba, or set PILOT_E2E_MONGODB_TOOLS to a directory with mongodump and mongorestore",
};

pub(super) const CLIENT: Release = Release {
    name: "pymongo-4.17.0",
    packages: &["python=3.13", "pip", "pymongo=4.17.0"],
    program: "python3",
    version_arguments: &["-I", "-c", "import pymongo; print(pymongo.version)"],
    variable: "PILOT_E2E_PYMONGO",
    remedy: "install micromamba, or run `python3 -m venv DIR && DIR/bin/pip install pymongo` and set PILOT_E2E_PYMONGO \
             to DIR/bin",
};

/// A release on this machine.
#[derive(Debug, Clone)]
pub(super) struct Installation {
    pub(super) bin: PathBuf,
    /// As its program prints it, such as `8.0.23`.
    pub(super) version: String,
}

impl Release {
    /// Looks at the release's variable, then in the cache, and then downloads it. Blocks.
    pub(super) fn find(self, progress: Progress) -> Result<Installation, FetchError> {
        let bin = match std::env::var_os(self.variable).filter(|value| !value.is_empty()).map(PathBuf::from) {
            Some(given) => std::path::absolute(&given).map_err(|error| failed("resolve", &given, error))?,
            None => self.cached(progress)?,
        };
        let program = bin.join(self.program);
        let printed = run(Command::new(&program).args(self.version_arguments))
            .map_err(|why| self.missing(format!("cannot run {} ({why})", program.display())))?;
        let Some(version) = version_in(&printed) else {
            return Err(self.missing(format!("{} does not print a version", program.display())));
        };
        Ok(Installation { bin, version: version.to_owned() })
    }

    fn cached(self, progress: Progress) -> Result<PathBuf, FetchError> {
        let directory = cache_root()?.join(self.name);
        if !directory.join("complete").is_file() {
            if progress == Progress::Shown {
                eprintln!("{}: installing into {}, once", self.name, directory.display());
            }
            run(Command::new("bash").args(["-c", FETCH, "fetch.sh"]).arg(&directory).args(self.packages))
                .map_err(|why| self.missing(format!("cannot fetch {} ({why})", self.name)))?;
        }
        Ok(directory.join("bin"))
    }

    fn missing(self, what: String) -> FetchError {
        FetchError::Missing { missing: vec![Missing { what, remedy: self.remedy }] }
    }
}

fn version_in(printed: &str) -> Option<&str> {
    let word = printed.lines().next()?.split_whitespace().next_back()?;
    Some(word.trim_start_matches('v'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ci_script_fetches_the_same_releases() {
        let script = include_str!("../../../../.ci/mongodb");
        for Release { name, packages, variable, .. } in [CURRENT, BEFORE, TOOLS, CLIENT] {
            let line = format!("${{{variable}:-}} name={name} packages=({}) ", packages.join(" "));
            assert!(script.contains(&line), "{line}");
        }
    }

    #[test]
    fn version_is_the_last_word_of_the_first_line() {
        assert_eq!(version_in("db version v8.0.23\nBuild Info: {\n"), Some("8.0.23"));
        assert_eq!(version_in("4.17.0\n"), Some("4.17.0"));
        assert_eq!(version_in(""), None);
    }
}
