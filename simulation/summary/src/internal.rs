//! Helpers for this workspace's tests. They are not covered by the compatibility promises.

/// The first `count` cases of a repeated test, or all if `PILOT_ALL_CASES` is set, as it is by the suites of `cargo e2e`.
pub fn sample<I: IntoIterator>(count: usize, cases: I) -> std::iter::Take<I::IntoIter> {
    let wants_all = std::env::var_os("PILOT_ALL_CASES").is_some();
    cases.into_iter().take(if wants_all { usize::MAX } else { count })
}

/// Reports a test of `what` as [skipped](crate::skipped), because a program that it needs is missing.
///
/// # Panics
/// If `CI` is `true`, so that an incomplete installation cannot pass the checks.
pub fn missing_tool(what: &str, why: &str) {
    let is_required = std::env::var_os("CI").is_some_and(|value| value == "true");
    assert!(!is_required, "cannot test {what}, and CI=true forbids skipping it: {why}");
    crate::skipped(1, what, why);
}
