//! Helpers for this workspace's tests. They are not covered by the compatibility promises.

/// The first `count` cases of a repeated test, or all if `PILOT_ALL_CASES` is set, as it is by the suites of `cargo e2e`.
pub fn sample<I: IntoIterator>(count: usize, cases: I) -> std::iter::Take<I::IntoIter> {
    let wants_all = std::env::var_os("PILOT_ALL_CASES").is_some();
    cases.into_iter().take(if wants_all { usize::MAX } else { count })
}
