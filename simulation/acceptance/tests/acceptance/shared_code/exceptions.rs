//! The list of exceptions, and its comparison with the findings.

use super::{Finding, Findings, describe};
use std::collections::BTreeMap;

/// The number of names that each file may have.
pub(crate) type Allowed = BTreeMap<String, usize>;

/// Reads lines of `PATH COUNT REASON`.
pub(crate) fn parse(text: &str) -> Allowed {
    let mut allowed = Allowed::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [path, count, _reason, ..] = words[..] else { panic!("not PATH COUNT REASON: {line}") };
        let Ok(count @ 1..) = count.parse() else { panic!("the count is not a positive number: {line}") };
        assert!(allowed.insert(path.to_owned(), count).is_none(), "{path} is listed twice");
    }
    allowed
}

/// A message for each file with more names than allowed, and for each exception that is larger than needed.
pub(crate) fn compare(findings: &Findings, allowed: &Allowed) -> Vec<String> {
    let mut problems = Vec::new();
    for (path, found) in findings {
        let limit = allowed.get(path).copied().unwrap_or(0);
        if found.len() > limit {
            problems.push(format!("{path} has {} names, {limit} are allowed:\n{}", found.len(), describe(path, found)));
        }
    }
    for (path, &limit) in allowed {
        let count = findings.get(path).map_or(0, Vec::len);
        if count == 0 {
            problems.push(format!("{path} needs no exception: remove it\n"));
        } else if count < limit {
            problems.push(format!("{path} has only {count} names: lower its exception from {limit}\n"));
        }
    }
    problems
}

/// The list with its counts lowered to the findings, and without the files that have none. No count is raised.
pub(crate) fn tighten(text: &str, findings: &Findings) -> String {
    let allowed = parse(text);
    let mut tightened = String::new();
    for line in text.split_inclusive('\n') {
        let path = line.split(' ').next().unwrap_or_default();
        let count = findings.get(path).map_or(0, Vec::len);
        match allowed.get(path) {
            Some(_) if count == 0 => {}
            Some(&limit) if count < limit => {
                tightened += &line.replacen(&format!(" {limit} "), &format!(" {count} "), 1)
            }
            Some(_) | None => tightened += line,
        }
    }
    tightened
}

#[test]
fn tightening_never_raises_a_count() {
    let two = || (1..=2).map(|line| Finding { line, name: "cql", text: String::new() }).collect();
    let findings = Findings::from([("a.rs".to_owned(), two()), ("b.rs".to_owned(), two())]);
    let list = "# A comment.\na.rs 3 one\nb.rs 1 two\nc.rs 1 three\n";
    assert_eq!(tighten(list, &findings), "# A comment.\na.rs 2 one\nb.rs 1 two\n");
}

#[test]
fn an_exception_must_have_exactly_the_count_that_is_found() {
    let finding = |line| Finding { line, name: "cql", text: "Cql".to_owned() };
    let findings = Findings::from([("a.rs".to_owned(), vec![finding(1), finding(2)])]);
    let problems = |exceptions| compare(&findings, &parse(exceptions)).concat();
    assert_eq!(problems("# A comment.\na.rs 2 released"), "");
    assert!(problems("").starts_with("a.rs has 2 names, 0 are allowed:\n  a.rs:1: [cql] Cql\n"));
    assert!(problems("a.rs 1 released").starts_with("a.rs has 2 names, 1 are allowed"));
    assert_eq!(problems("a.rs 3 released"), "a.rs has only 2 names: lower its exception from 3\n");
    assert_eq!(problems("a.rs 2 released\nb.rs 1 moved"), "b.rs needs no exception: remove it\n");
}

#[test]
#[should_panic(expected = "not PATH COUNT REASON")]
fn an_exception_needs_a_reason() {
    parse("a.rs 2");
}
