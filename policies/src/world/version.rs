//! Which version of a database may be started on which data: facts and rules come from its driver, the judgement is here.

use protocol::database::Versions;
use protocol::id::PilotName;
use protocol::record::ClusterState;
use protocol::report::DatabaseReport;
use std::cmp::Ordering;
use std::fmt;

/// The numbers of a version, `5.0.9`; what follows them (`-rc1`) is left aside.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version(Vec<u32>);

impl Version {
    /// Reads a version; `None` where it does not begin with a number.
    pub fn parse(text: &str) -> Option<Self> {
        let numbers = text.trim().split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
        let numbers: Option<Vec<u32>> = numbers.trim_end_matches('.').split('.').map(|n| n.parse().ok()).collect();
        numbers.map(Self)
    }

    fn number(&self, place: usize) -> u32 {
        self.0.get(place).copied().unwrap_or(0)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers: Vec<String> = self.0.iter().map(u32::to_string).collect();
        f.write_str(&numbers.join("."))
    }
}

/// The version of this pod's database that no other member goes too far ahead of: the one that runs, or ran last on a member's data.
/// What lies where nothing runs and nobody is a member, or about to be one, was left there by one who is gone.
pub fn to_keep_up_with<'a>(
    record: Option<&ClusterState>,
    name: &PilotName,
    database: &'a DatabaseReport,
) -> Option<&'a str> {
    let belongs = |record: &ClusterState| {
        let subject = record.intent.as_ref().map(|intent| &intent.kind.subject().name);
        record.members.contains_key(name) || subject == Some(name)
    };
    let counts = !database.phase.is_down() || record.is_none_or(belongs);
    counts.then(|| database.runs_or_ran()).flatten()
}

/// Why a member's program must not start on its data, beside the `others` that are reachable. What is not known refuses nothing.
pub fn refuse_start(
    rules: VersionRules,
    gates: &[UpgradeGate],
    record: Option<&ClusterState>,
    versions: &Versions,
    others: &[(&PilotName, &DatabaseReport)],
) -> Option<String> {
    let running = || others.iter().filter_map(|&(name, report)| Some((name, to_keep_up_with(record, name, report)?)));
    rules.refuse_beside(versions, running()).or_else(|| skips_gate(gates, versions, running()))
}

/// A version that all members must have reached before any starts a certain later one. Both are a major and a minor number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UpgradeGate {
    /// The gate applies to this version and later ones.
    pub to: (u32, u32),
    /// The oldest version that they accept, in their data and in their cluster.
    pub from: (u32, u32),
}

/// Why this program must not start yet: its data, or one of the `others`, has not reached the version that a gate requires.
pub fn skips_gate<'a>(
    gates: &[UpgradeGate],
    versions: &Versions,
    others: impl IntoIterator<Item = (&'a PilotName, &'a str)>,
) -> Option<String> {
    let minor = |text: &str| Version::parse(text).map(|version| (version.number(0), version.number(1)));
    let program = versions.program.as_ref()?;
    let new = minor(program)?;
    let needed = gates.iter().filter(|gate| gate.to <= new).map(|gate| gate.from).max()?;
    let is_behind = |version: &str| minor(version).is_some_and(|version| version < needed);
    let behind = match versions.last.as_deref().filter(|last| is_behind(last)) {
        Some(last) => format!("it last ran {last}"),
        None => {
            others.into_iter().find(|(_, runs)| is_behind(runs)).map(|(name, runs)| format!("{name} runs {runs}"))?
        }
    };
    let (major, minor) = needed;
    Some(format!("its image has version {program}, but {behind}. Upgrade all members to {major}.{minor} first"))
}

/// How the versions of one database follow each other on the same data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VersionRules {
    /// So many numbers name a release line. Within one, releases go both ways; the data of a later line is not read by an
    /// earlier one.
    pub line: usize,
    /// The place of the number that may grow by one at most from one start to the next, counted from 0.
    /// If it is not among those of a release line, an upgrade may skip versions.
    pub step: usize,
}

impl VersionRules {
    /// The release line of a version; `None` where that is not known.
    pub fn line_of(&self, version: &str) -> Option<Version> {
        let version = Version::parse(version)?;
        Some(Version((0..self.line).map(|place| version.number(place)).collect()))
    }

    /// Why this program must not be started on this data: what was found, the rule, the remedy. `None` where it may, and
    /// where too little is known: nobody would be helped by a member that is held for that.
    pub fn refuse(&self, versions: &Versions) -> Option<String> {
        let Versions { program, last, readable_from } = versions;
        let program = program.as_ref()?;
        let new = self.line_of(program)?;
        let line = |text: &Option<String>| self.line_of(text.as_ref()?);
        if let Some(oldest) = line(readable_from).filter(|oldest| new < *oldest) {
            let by = last.as_ref().map_or_else(String::new, |last| format!(" It last ran {last}."));
            return Some(format!(
                "its image has version {program}, but its data needs {oldest} or later.{by} Set the image to {oldest} \
                 or later"
            ));
        }
        let last = last.as_ref()?;
        let first = self.skipped(&new, &self.line_of(last)?)?;
        Some(format!(
            "its image has version {program}, but it last ran {last}, and an upgrade cannot skip a major version. Set \
             the image to {first} first"
        ))
    }

    /// The same, also judged by the versions that other members run: all of them come to one version before any goes on to
    /// the next but one.
    pub fn refuse_beside<'a>(
        &self,
        versions: &Versions,
        others: impl IntoIterator<Item = (&'a PilotName, &'a str)>,
    ) -> Option<String> {
        self.refuse(versions).or_else(|| {
            let program = versions.program.as_ref()?;
            let new = self.line_of(program)?;
            let skipped = |(name, runs)| Some((name, runs, self.skipped(&new, &self.line_of(runs)?)?));
            let (name, runs, first) = others.into_iter().find_map(skipped)?;
            Some(format!(
                "its image has version {program}, but {name} runs {runs}, and an upgrade cannot skip a major version. \
                 Set the image to {first} first"
            ))
        })
    }

    /// The same, judged by the earliest release line of members that are not heard, as the cluster's record has it.
    pub fn refuse_behind(&self, versions: &Versions, behind: &str) -> Option<String> {
        let program = versions.program.as_ref()?;
        let first = self.skipped(&self.line_of(program)?, &self.line_of(behind)?)?;
        Some(format!(
            "its image has version {program}, but an unreachable member may run {behind}, and an upgrade cannot skip \
             a major version. Set the image to {first} first"
        ))
    }

    /// Whether this start is the first of a version whose number may grow by one alone. Who is further behind could not follow
    /// then, and this data could not go back.
    pub fn goes_on(&self, versions: &Versions) -> bool {
        let place = |text: &Option<String>| {
            let line = self.line_of(text.as_ref()?)?;
            Some((0..=self.step).map(|place| line.number(place)).collect::<Vec<_>>())
        };
        place(&versions.program).zip(place(&versions.last)).is_some_and(|(program, last)| program > last)
    }

    /// The version that has to come between these two, if any.
    fn skipped(&self, new: &Version, old: &Version) -> Option<String> {
        if self.step >= self.line {
            return None;
        }
        let mut orders = (0..self.step).map(|place| new.number(place).cmp(&old.number(place)));
        let ahead = orders.find(|order| order.is_ne()).map(Ordering::is_gt);
        let ahead = ahead.unwrap_or_else(|| new.number(self.step) > old.number(self.step).saturating_add(1));
        let next =
            (0..=self.step).map(|place| old.number(place).saturating_add(u32::from(place == self.step)).to_string());
        ahead.then(|| format!("{}.x", next.collect::<Vec<_>>().join(".")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const BY_MAJOR: VersionRules = VersionRules { line: 2, step: 0 };
    const BY_MINOR: VersionRules = VersionRules { line: 2, step: 1 };

    /// Each has rewritten its data at once.
    fn refused(rules: VersionRules, program: &str, last: &str) -> bool {
        rules.refuse(&versions(program, last, last)).is_some()
    }

    fn versions(program: &str, last: &str, readable_from: &str) -> Versions {
        let known = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        Versions { program: known(program), last: known(last), readable_from: known(readable_from) }
    }

    #[test]
    fn patch_releases_go_both_ways_and_lines_only_forwards_one_major_at_a_time() {
        for (program, last, is_refused) in [
            ("5.0.9", "5.0.2", false),
            ("5.0.2", "5.0.9", false),
            ("5.0.9", "4.1.10", false),
            ("5.0.9", "4.0.1", false),
            ("4.1.10", "5.0.9", true),
            ("4.0.19", "4.1.10", true),
            ("5.0.9", "3.11.19", true),
            ("6.0-alpha1", "5.0.9", false),
            ("6.0", "4.1.10", true),
        ] {
            assert_eq!(refused(BY_MAJOR, program, last), is_refused, "{program} after {last}");
        }
        for (program, last, is_refused) in
            [("3.6.1", "3.5.26", false), ("3.6.1", "3.4.0", true), ("3.5.1", "3.6.0", true), ("4.0.0", "3.6.0", true)]
        {
            assert_eq!(refused(BY_MINOR, program, last), is_refused, "{program} after {last}");
        }
    }

    #[test]
    fn an_older_version_comes_back_as_long_as_the_data_lies_there_in_its_form() {
        assert_eq!(BY_MAJOR.refuse(&versions("4.1.10", "5.0.9", "4.0")), None);
        assert!(BY_MAJOR.refuse(&versions("4.1.10", "5.0.9", "5.0")).is_some());
        assert!(BY_MAJOR.refuse(&versions("3.11.19", "5.0.9", "4.0")).is_some());
    }

    #[test]
    fn nobody_goes_on_to_the_next_but_one_while_another_member_has_not_come_to_the_next() {
        let other = PilotName::parse("c-0").expect("valid");
        let beside =
            |program: &str, runs: &str| BY_MAJOR.refuse_beside(&versions(program, "5.0.1", "5.0"), [(&other, runs)]);
        assert_eq!(beside("6.0.1", "5.0.1"), None);
        assert!(
            beside("6.0.1", "4.1.10")
                .is_some_and(|why| why.contains("c-0 runs 4.1.10") && why.ends_with("to 5.x first"))
        );
        assert_eq!(beside("5.0.9", "6.0.1"), None, "who is behind may come after");
    }

    #[test]
    fn a_member_that_is_not_heard_counts_as_the_one_that_is_furthest_behind() {
        let behind = |program: &str, behind: &str| BY_MAJOR.refuse_behind(&versions(program, "5.0.1", "5.0"), behind);
        assert!(behind("6.0.1", "4.1").is_some_and(|why| why.contains("may run 4.1") && why.ends_with("to 5.x first")));
        assert_eq!(behind("6.0.1", "5.0"), None);
        assert_eq!(behind("5.0.9", "4.1"), None);
    }

    #[test]
    fn only_the_first_start_of_a_later_major_version_goes_on() {
        let goes_on = |program: &str, last: &str| BY_MAJOR.goes_on(&versions(program, last, last));
        assert!(goes_on("6.0.1", "5.0.9"));
        for (program, last) in
            [("5.0.9", "5.0.2"), ("5.1.0", "5.0.9"), ("5.0.2", "6.0.0"), ("5.0.2", ""), ("", "5.0.2")]
        {
            assert!(!goes_on(program, last), "{program} after {last}");
        }
    }

    #[test]
    fn what_is_not_known_refuses_nothing() {
        for known in [versions("", "5.0", "5.0"), versions("4.1", "", ""), versions("model", "5.0", "5.0")] {
            assert_eq!(BY_MAJOR.refuse(&known), None, "{known:?}");
        }
    }

    #[test]
    fn a_refusal_says_what_was_found_and_what_to_set() {
        let said = BY_MAJOR.refuse(&versions("6.0.1", "4.1.10", "4.0")).expect("refused");
        assert!(said.contains("6.0.1") && said.contains("4.1.10") && said.ends_with("to 5.x first"), "{said}");
        let said = BY_MAJOR.refuse(&versions("4.1.10", "5.0.9", "5.0")).expect("refused");
        assert!(said.contains("4.1.10") && said.contains("5.0.9") && said.ends_with("to 5.0 or later"), "{said}");
    }

    proptest! {
        #[test]
        fn any_text_is_a_version_or_none_and_no_two_programs_may_take_turns_but_of_one_line(
            a in "[0-9]{1,3}(\\.[0-9]{1,3}){0,3}(-[a-z0-9]{1,5})?", b in "\\PC{0,12}"
        ) {
            let both = |x: &str, y: &str| !refused(BY_MAJOR, x, y) && !refused(BY_MAJOR, y, x);
            if let (Some(one), Some(other)) = (BY_MAJOR.line_of(&a), BY_MAJOR.line_of(&b)) {
                prop_assert_eq!(both(&a, &b), one == other);
            }
        }
    }
}
