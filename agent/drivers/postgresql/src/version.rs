//! Reads a version of PostgreSQL, and decides which images can run which data.

use crate::dialect::OLDEST;
use policies::world::version::Version;

/// Before these releases, a server that has just started may commit without its synchronous standbys. They also have the fixes
/// of `pg_rewind`, which deleted WAL that it needed, and of a standby that looped at a record across pages.
const LEAST_RELEASES: [&str; 2] = ["15.13", "16.9"];
/// The same release of 17. Clusters run earlier ones, so a promotion makes up for the first fix.
const FIXED_17: &str = "17.5";

/// The version in the output of `postgres --version`.
pub(crate) fn parse_version(output: &str) -> Option<Version> {
    let word = output.split_once("(PostgreSQL) ")?.1.split_whitespace().next()?;
    Version::parse(word.split(|c: char| !c.is_ascii_digit() && c != '.').next()?)
}

/// The first number of a version.
pub(crate) fn major_of(version: &Version) -> u32 {
    version.to_string().split('.').next().and_then(|number| number.parse().ok()).unwrap_or_default()
}

/// Whether this release, which pilots run, waits for no standby until its checkpointer has started.
pub(crate) fn commits_alone_at_start(version: &Version) -> bool {
    Version::parse(FIXED_17).is_some_and(|fixed| major_of(version) == major_of(&fixed) && *version < fixed)
}

/// Why an image cannot run the server.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UnfitImage {
    #[error(
        "PostgreSQL {version} lacks fixes that a failover needs: use an image of {least} or a later {major}.x, \
         built on the same release of the same distribution. It opens the same data"
    )]
    LacksFixes { version: Version, least: Version, major: u32 },
    #[error(
        "the image or the data is of PostgreSQL {oldest}, but the pilot needs {OLDEST} or later: upgrade the server \
         without a pilot first"
    )]
    Unsupported { oldest: u32 },
    #[error(
        "the image has PostgreSQL {installed}, which cannot open data of {data}: set the image to a release of {data}"
    )]
    OlderThanData { installed: u32, data: u32 },
    #[error(
        "the image has PostgreSQL {installed}, and the data is of {data}: set the image back, or upgrade the data by \
         setting `upgradeFrom` to the image of {data}"
    )]
    NewerThanData { installed: u32, data: u32 },
}

/// Refuses a minor release that lacks a fix on which the election relies.
pub(crate) fn check_release(version: &Version) -> Result<(), UnfitImage> {
    let major = major_of(version);
    for least in LEAST_RELEASES.into_iter().filter_map(Version::parse) {
        if major_of(&least) == major && *version < least {
            return Err(UnfitImage::LacksFixes { version: version.clone(), least, major });
        }
    }
    Ok(())
}

/// Whether an image of the major version `installed` can run this data, by itself or with the binaries of `previous`.
pub(crate) fn check(installed: u32, previous: Option<u32>, data: Option<u32>) -> Result<(), UnfitImage> {
    let oldest = data.unwrap_or(installed).min(installed);
    if oldest < OLDEST {
        return Err(UnfitImage::Unsupported { oldest });
    }
    match data {
        Some(data) if data > installed => Err(UnfitImage::OlderThanData { installed, data }),
        Some(data) if data < installed && previous != Some(data) => Err(UnfitImage::NewerThanData { installed, data }),
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_read_without_the_packagers_suffix() {
        let version = parse_version("postgres (PostgreSQL) 17.10 (Debian 17.10-1.pgdg13+1)\n").unwrap();
        assert_eq!(version.to_string(), "17.10");
        assert_eq!(major_of(&version), 17);
        assert_eq!(parse_version("postgres (PostgreSQL) 19beta1"), Version::parse("19"));
        assert_eq!(parse_version("postgres: not found"), None);
    }

    #[test]
    fn data_starts_only_with_binaries_of_its_major_version() {
        assert_eq!(check(18, None, None), Ok(()));
        assert_eq!(check(18, Some(17), Some(17)), Ok(()));
        assert_eq!(check(18, Some(17), Some(18)), Ok(()));
        assert!(check(18, None, Some(17)).unwrap_err().to_string().contains("`upgradeFrom`"));
        assert!(check(17, Some(18), Some(18)).unwrap_err().to_string().contains("cannot open"));
        assert_eq!(check(18, Some(15), Some(15)), Ok(()));
        assert!(check(18, Some(14), Some(14)).unwrap_err().to_string().contains("15 or later"));
    }

    #[test]
    fn minor_releases_without_needed_fixes_are_refused() {
        for (version, runs) in [("15.2", false), ("15.12", false), ("15.13", true), ("16.8", false), ("16.10", true)] {
            assert_eq!(check_release(&Version::parse(version).unwrap()).is_ok(), runs, "{version}");
        }
    }
}
