//! The inputs of suites, as git pathspecs. A suite that has passed runs again only if one of its inputs has changed.

/// Lists of pathspecs, which are concatenated.
pub(crate) type Inputs = &'static [&'static [&'static str]];

/// The simulator, without its tests.
pub(crate) const SIMULATOR: Inputs = &[SIMULATOR_SOURCES, &[":(exclude)simulation/engine/tests"]];
/// The simulator and its tests.
pub(crate) const SCENARIOS: Inputs = &[SIMULATOR_SOURCES];
/// The decision code and its tests.
pub(crate) const DECISIONS: Inputs =
    &[&["Cargo.toml", "Cargo.lock", ".ci/mutants", "protocol", "policies", "bootstrap", "agent/steps"]];
/// Every file, for suites that also check the documentation.
pub(crate) const EVERYTHING: Inputs = &[&["."]];
/// All code.
pub(crate) const CODE: Inputs = &[NO_DOCS];
/// All code but the simulator.
pub(crate) const OTHERS: Inputs = &[NO_DOCS, NO_SIMULATOR];
/// What tests on real databases use.
pub(crate) const REAL: Inputs = &[NO_DOCS, NO_SIMULATOR, NO_CRATE_TESTS];
/// The same, and the pages whose commands the tests on Kubernetes run.
pub(crate) const REAL_AND_PAGES: Inputs = &[&["."], NO_UNTESTED_PAGES, NO_SIMULATOR, NO_CRATE_TESTS];

/// This runner is no input of a suite. The suite's command is.
const NO_RUNNER: &str = ":(exclude)simulation/e2e";
const SIMULATOR_SOURCES: &[&str] = &[
    "Cargo.toml",
    "Cargo.lock",
    "protocol/src",
    "policies/src",
    "bootstrap/src",
    "agent/steps/src",
    "agent/election/src",
    "simulation/engine",
];
const NO_DOCS: &[&str] = &[".", ":(exclude,glob)*.md", ":(exclude,glob)docs/**/*.md", NO_RUNNER];
const NO_SIMULATOR: &[&str] = &[
    ":(exclude)simulation/engine/src/world",
    ":(exclude)simulation/engine/src/bin",
    ":(exclude)simulation/engine/tests",
];
const NO_CRATE_TESTS: &[&str] = &[
    ":(exclude)simulation/tests",
    ":(exclude)policies/tests",
    ":(exclude)bootstrap/tests",
    ":(exclude)agent/tests",
    ":(exclude)agent/steps/tests",
];
const NO_UNTESTED_PAGES: &[&str] = &[
    ":(exclude)CHANGELOG.md",
    ":(exclude)CONTRIBUTING.md",
    ":(exclude)docs/ARCHITECTURE.md",
    ":(exclude)docs/concepts",
    ":(exclude)docs/development",
    ":(exclude,glob)docs/**/checklist.md",
    ":(exclude)docs/reference",
    NO_RUNNER,
];

/// The test programs of the package `acceptance`. Each has a folder of its name.
const ACCEPTANCE: &[&str] = &["acceptance", "cassandra", "in_process", "kubernetes", "stories"];

/// The pathspecs of a suite that runs these test targets: its inputs, without the acceptance tests that it does not run.
pub(crate) fn pathspecs(inputs: Inputs, targets: &[&str]) -> Vec<String> {
    let mut pathspecs: Vec<String> = inputs.concat().into_iter().map(str::to_owned).collect();
    if inputs != EVERYTHING {
        let others = ACCEPTANCE.iter().filter(|test| !targets.contains(test));
        pathspecs.extend(others.map(|test| format!(":(exclude)simulation/acceptance/tests/{test}")));
    }
    pathspecs
}
