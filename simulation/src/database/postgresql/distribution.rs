//! The pinned builds of PostgreSQL.

use crate::sandbox::distribution::conda::{Installation, Release};
use crate::sandbox::distribution::{FetchError, Missing, Progress, unprivileged_cache_root};
use crate::sandbox::unprivileged;

/// Selects the major version of a new sandbox.
const MAJOR_VARIABLE: &str = "PILOT_POSTGRESQL";
/// Selects the target of a major upgrade.
const NEXT_VARIABLE: &str = "PILOT_POSTGRESQL_NEXT";

/// The builds of one major version.
#[derive(Debug, Clone, Copy)]
pub(super) struct Major {
    pub(super) current: Release,
    /// Where a minor upgrade starts.
    pub(super) before: Release,
}

macro_rules! release {
    ($version:literal, $variable:literal) => {
        Release {
            name: concat!("postgresql-", $version),
            packages: &[concat!("postgresql=", $version)],
            program: "postgres",
            version_arguments: &["--version"],
            variable: $variable,
            remedy: concat!(
                "install micromamba, or run `conda create -p DIR -c conda-forge postgresql=",
                $version,
                "` and set ",
                $variable,
                " to DIR/bin"
            ),
        }
    };
}

pub(super) const V18: Major = Major {
    current: release!("18.6", "PILOT_E2E_POSTGRESQL_18"),
    before: release!("18.4", "PILOT_E2E_POSTGRESQL_18_BEFORE"),
};

pub(super) const V17: Major = Major {
    current: release!("17.10", "PILOT_E2E_POSTGRESQL_17"),
    before: release!("17.9", "PILOT_E2E_POSTGRESQL_17_BEFORE"),
};

const V16: Major = Major {
    current: release!("16.14", "PILOT_E2E_POSTGRESQL_16"),
    before: release!("16.9", "PILOT_E2E_POSTGRESQL_16_BEFORE"),
};

const V15: Major = Major {
    current: release!("15.18", "PILOT_E2E_POSTGRESQL_15"),
    before: release!("15.13", "PILOT_E2E_POSTGRESQL_15_BEFORE"),
};

/// Where a major upgrade starts and ends: from the selected version, or 17, to the one that the environment names, or 18.
pub(super) fn major_upgrade() -> Result<(Release, Release), FetchError> {
    let selected = selected()?.current;
    let first = if selected.name == V18.current.name { V17.current } else { selected };
    let next = major(&std::env::var_os(NEXT_VARIABLE).unwrap_or_default().to_string_lossy())?;
    Ok((first, next.current))
}

/// The major version that the environment selects, or else the newest.
pub(super) fn selected() -> Result<Major, FetchError> {
    major(&std::env::var_os(MAJOR_VARIABLE).unwrap_or_default().to_string_lossy())
}

fn major(name: &str) -> Result<Major, FetchError> {
    match name {
        "" | "18" => Ok(V18),
        "17" => Ok(V17),
        "16" => Ok(V16),
        "15" => Ok(V15),
        other => {
            Err(missing(format!("{MAJOR_VARIABLE} or {NEXT_VARIABLE} is {other:?}"), "set it to 15, 16, 17 or 18"))
        }
    }
}

/// Finds or downloads a build that the pods' user can run. Blocks.
pub(super) fn install(release: Release, progress: Progress) -> Result<Installation, FetchError> {
    let found = release.find_in(unprivileged_cache_root, progress)?;
    if unprivileged::applies()
        && let Some(closed) = unprivileged::closed_ancestor(&found.bin)
    {
        let what = format!("PostgreSQL runs as the user `nobody`, which cannot enter {}", closed.display());
        return Err(missing(what, "install PostgreSQL into a directory that all users can enter, such as /opt"));
    }
    Ok(found)
}

fn missing(what: String, remedy: &'static str) -> FetchError {
    FetchError::Missing { missing: vec![Missing { what, remedy }] }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ci_script_fetches_the_same_releases() {
        let releases = [V18.current, V18.before, V17.current, V17.before];
        Release::assert_fetched_by(include_str!("../../../../.ci/postgresql"), &releases);
    }

    #[test]
    fn unknown_major_version_is_refused() {
        assert_eq!(major("").unwrap().current.name, V18.current.name);
        assert_eq!(major("17").unwrap().current.name, V17.current.name);
        assert!(major("14").unwrap_err().to_string().contains("set it to 15, 16, 17 or 18"));
    }
}
