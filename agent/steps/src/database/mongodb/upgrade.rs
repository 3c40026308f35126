//! The feature compatibility version (FCV), which decides which binaries can open the data.

use super::member::Member;
use derive_more::Display;

/// A release line or an FCV, such as `8.0`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Display)]
#[display("{major}.{minor}")]
pub struct Line {
    major: u32,
    minor: u32,
}

impl Line {
    /// The line of a version such as `8.0.23` or `8.0`.
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.trim().split(['.', '-']);
        let major = numbers.next()?.parse().ok()?;
        let minor = numbers.next()?.parse().ok()?;
        Some(Self { major, minor })
    }

    /// Whether a binary of this line starts on data with that FCV: its own, the last major release's, or the last release's.
    pub fn opens(self, fcv: Self) -> bool {
        /// The last minor release before a major one.
        const LAST_MINOR: u32 = 3;
        if self.minor == 0 {
            let is_previous_major = self.major.checked_sub(1) == Some(fcv.major);
            return fcv == self || (is_previous_major && (fcv.minor == 0 || fcv.minor == LAST_MINOR));
        }
        fcv.major == self.major && [0, self.minor - 1, self.minor].contains(&fcv.minor)
    }
}

/// A member's `featureCompatibilityVersion`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Compatibility {
    /// Its `version`, which is the lower of the two during a change.
    pub version: Line,
    /// Its `targetVersion`, while a change runs or after one was interrupted.
    pub target: Option<Line>,
    /// Its `previousVersion`, until a downgrade has ended.
    pub previous: Option<Line>,
}

impl Compatibility {
    /// An FCV with these fields.
    pub fn new(version: Line, target: Option<Line>) -> Self {
        Self { version, target, previous: None }
    }

    /// The FCV that a binary must open. During a change in either direction, that is the higher one.
    pub fn highest(self) -> Line {
        self.target.into_iter().chain(self.previous).fold(self.version, Line::max)
    }

    /// Whether it can be raised to the line of this binary. A user's change to another version is left alone.
    pub fn is_behind(self, binary: Line) -> bool {
        self.version < binary && self.target.is_none_or(|target| target == binary)
    }
}

/// Why the FCV must not be raised.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotFinal {
    /// A member is down, or has not told its version.
    #[error("the version of {0} is unknown: bring that member back, or remove it")]
    Unknown(String),
    /// A member runs another line.
    #[error("{host} runs {version}: upgrade it to {line} first")]
    OtherLine {
        /// The member.
        host: String,
        /// Its binary's version.
        version: String,
        /// The new FCV.
        line: Line,
    },
}

/// Checks that every entry of the configuration runs `line`. MongoDB does not, and cuts off a member with an older binary.
///
/// # Errors
/// If one does not, or has no [`Member::version`].
pub fn may_finalize(members: &[Member], line: Line) -> Result<(), NotFinal> {
    for member in members {
        let Some(version) = &member.version else { return Err(NotFinal::Unknown(member.host.clone())) };
        if Line::parse(version) != Some(line) {
            return Err(NotFinal::OtherLine { host: member.host.clone(), version: version.clone(), line });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{host, voters_and};
    use super::super::member::{Standing, State};
    use super::*;

    fn line(version: &str) -> Line {
        Line::parse(version).expect("a version")
    }

    #[test]
    fn binary_opens_only_the_versions_next_to_it() {
        for (binary, fcv) in
            [("8.0.23", "7.0"), ("8.0.23", "8.0"), ("8.3.7", "8.0"), ("8.3.7", "8.2"), ("9.0.0", "8.3")]
        {
            assert!(line(binary).opens(line(fcv)), "{binary} on {fcv}");
        }
        for (binary, fcv) in
            [("7.0.34", "8.0"), ("8.0.23", "6.0"), ("8.3.7", "7.0"), ("8.3.7", "8.1"), ("9.0.0", "8.2")]
        {
            assert!(!line(binary).opens(line(fcv)), "{binary} on {fcv}");
        }
    }

    #[test]
    fn interrupted_upgrade_is_repeated_but_not_a_downgrade() {
        let is_behind = |version, target: Option<&str>| {
            Compatibility::new(line(version), target.map(line)).is_behind(line("8.0.23"))
        };
        assert!(is_behind("7.0", None));
        assert!(is_behind("7.0", Some("8.0")));
        assert!(!is_behind("7.0", Some("7.0")));
        assert!(!is_behind("8.0", None));
    }

    #[test]
    fn unfinished_change_needs_the_newer_binary() {
        assert_eq!(Compatibility::new(line("7.0"), None).highest(), line("7.0"));
        assert_eq!(Compatibility::new(line("7.0"), Some(line("8.0"))).highest(), line("8.0"));
        let mut downgrade = Compatibility::new(line("7.0"), Some(line("7.0")));
        downgrade.previous = Some(line("8.0"));
        assert_eq!(downgrade.highest(), line("8.0"));
    }

    #[test]
    fn arbiter_on_an_old_binary_holds_the_upgrade() {
        let mut members = voters_and(1, Standing::Arbiter, State::Arbiter);
        members[0].version = Some("8.0.23".to_owned());
        assert_eq!(may_finalize(&members, line("8.0")), Err(NotFinal::Unknown(host(1))));
        members[1].version = Some("7.0.34".to_owned());
        assert!(matches!(may_finalize(&members, line("8.0")), Err(NotFinal::OtherLine { .. })));
        members[1].version = Some("8.0.4".to_owned());
        assert_eq!(may_finalize(&members, line("8.0")), Ok(()));
    }
}
