//! Everything: the gate and what takes longer, in shards that can be resumed.
//!
//! A shard that passed is not run again, unless `--fresh` or something that it reads has changed since. Which passed on what is kept in
//! `target/e2e/results.json`.
//! A shard that says `NOT SHOWN` has not passed and is not marked, whatever it ended with: that line, at the beginning
//! of a line on either of its outputs, is how every test of this workspace tells what this machine cannot show.

#[cfg(test)]
mod lint;
#[cfg(test)]
mod mutants;
mod shown;

use clap::Parser;
use shown::Shown;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

/// How such a line begins.
const NOT_SHOWN: &str = "NOT SHOWN: ";
/// A shard that has ended has said its last word by then, unless something it started still holds its outputs.
const LAST_WORD: Duration = Duration::from_secs(10);

/// Run all test suites, or the selected ones.
#[derive(Parser)]
#[command(
    name = "cargo e2e",
    after_help = "\
The `kubernetes-*` suites run on the cluster that KUBECONFIG names. They need PILOT_E2E_PILOT_IMAGE, and
kubernetes-conformance needs CONFORMANCE_IMAGE. A test that lacks a prerequisite names it in a line that starts with
NOT SHOWN, and its suite counts as skipped.

Results are cached in target/e2e/results.json. A suite that passed runs again only if its inputs changed.

Exit codes: 0 no suite failed (some may have been skipped); 1 a suite failed; 2 invalid arguments."
)]
struct Line {
    /// List the suites and what they test.
    #[arg(long)]
    list: bool,
    /// Run only this suite; may be repeated. A prefix such as `kubernetes` selects every `kubernetes-*` suite.
    #[arg(long = "shard", value_name = "NAME")]
    shards: Vec<String>,
    /// Ignore cached results.
    #[arg(long)]
    fresh: bool,
}

/// What the simulator is made of: the decisions, the step machines, and the models. Nothing of this is what only tests read.
const SIMULATOR: &[&[&str]] = &[SIMULATED, &[":(exclude)simulation/engine/tests"]];
/// The same with its own tests.
const SCENARIOS: &[&[&str]] = &[SIMULATED];
const SIMULATED: &[&str] = &[
    "Cargo.toml",
    "Cargo.lock",
    "protocol/src",
    "policies/src",
    "bootstrap/src",
    "agent/steps/src",
    "simulation/engine",
];
/// What decides, with its tests.
const DECISIONS: &[&[&str]] =
    &[&["Cargo.toml", "Cargo.lock", ".ci/mutants", "protocol", "policies", "bootstrap", "agent/steps"]];
/// Tests hold what people read to what is true, too.
const EVERYTHING: &[&[&str]] = &[&["."]];
/// All but what only people read: a better sentence costs no cluster an hour.
const PROGRAMS: &[&[&str]] = &[SOURCES];
const SOURCES: &[&str] = &[".", ":(exclude,glob)*.md", ":(exclude,glob)docs/**/*.md", THIS];
/// This program starts shards and is part of none. What it starts for one counts as read: see [`Shard::call`].
const THIS: &str = ":(exclude)simulation/e2e";

/// Likewise without the simulator and its judges.
const OTHERS: &[&[&str]] = &[SOURCES, JUDGES];
const JUDGES: &[&str] = &[
    ":(exclude)simulation/engine/src/world",
    ":(exclude)simulation/engine/src/bin",
    ":(exclude)simulation/engine/tests",
];

/// Likewise without what only the other crates' own tests read: for what runs on real databases or a real Kubernetes.
const REAL: &[&[&str]] = &[SOURCES, JUDGES, UNREAD];
const UNREAD: &[&str] = &[
    ":(exclude)simulation/tests",
    ":(exclude)policies/tests",
    ":(exclude)bootstrap/tests",
    ":(exclude)agent/tests",
    ":(exclude)agent/steps/tests",
];

/// Likewise with the pages whose commands are typed there.
const REAL_AND_PAGES: &[&[&str]] = &[&["."], UNTYPED, JUDGES, UNREAD];
const UNTYPED: &[&str] = &[
    ":(exclude)CHANGELOG.md",
    ":(exclude)CONTRIBUTING.md",
    ":(exclude)docs/ARCHITECTURE.md",
    ":(exclude)docs/concepts",
    ":(exclude)docs/development",
    ":(exclude)docs/production-checklist.md",
    ":(exclude)docs/reference",
    THIS,
];

const TESTS: &str = "simulation/acceptance/tests";
/// Tests of the package `acceptance`, and their files: of these a shard reads what it runs.
const ACCEPTANCE: &[(&str, &str)] = &[
    ("cassandra_config", "cassandra_config"),
    ("cassandra_driver", "cassandra_driver*"),
    ("conformance", "conformance"),
    ("in_process", "in_process"),
    ("kubernetes_story", "kubernetes_story"),
    ("model_kubernetes", "model_kubernetes"),
    ("pages", "pages*"),
    ("stories", "stories.rs"),
];

/// Files of the stories on Kubernetes that have nothing for all lines, and for which they have something.
const OF_LINES: &[(&str, &[&str])] = &[
    ("adopt", &["adopt", "inject"]),
    ("cost", &["cost"]),
    ("document", &["document", "helm", "racks", "readme"]),
    ("drift", &["racks"]),
    ("helm", &["helm", "racks", "readme"]),
    ("inject", &["inject"]),
    ("losses", &["manifest", "power"]),
    ("outage", &["outage", "lag"]),
    ("pairs", &["pairs"]),
    ("power", &["power"]),
    ("racks", &["racks"]),
    ("readme", &["readme"]),
    ("rolls", &["adopt", "inject", "manifest", "pairs", "racks"]),
    ("webhook", &["webhook"]),
];

/// A part of `.ci/kubernetes`: each is a namespace of its own, and half of them take longer than ten minutes.
macro_rules! on_kubernetes {
    ($part:literal, $shows:literal) => {
        Shard {
            name: concat!("kubernetes-", $part),
            shows: $shows,
            reads: REAL_AND_PAGES,
            env: &[],
            argv: &[".ci/kubernetes", "show", $part],
        }
    };
}

struct Shard {
    name: &'static str,
    shows: &'static str,
    /// Files and folders. Where none of them has changed it need not run again.
    reads: &'static [&'static [&'static str]],
    env: &'static [(&'static str, &'static str)],
    argv: &'static [&'static str],
}

impl Shard {
    /// By its name, or by what that begins with up to a dash.
    fn is_meant_by(&self, word: &str) -> bool {
        self.name.strip_prefix(word).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
    }

    /// The integration tests that it runs, as package and name.
    fn runs(&self) -> Vec<(&str, &str)> {
        // That script runs a test of cargo's, whatever else it prepares.
        if let [".ci/kubernetes", "show", part] = self.argv {
            return vec![("acceptance", if *part == "conformance" { part } else { "kubernetes_story" })];
        }
        let after = |flag: &str| {
            let flag = flag.to_owned();
            self.argv.windows(2).filter(move |pair| pair[0] == flag).map(|pair| pair[1])
        };
        after("-p").flat_map(|package| after("--test").map(move |test| (package, test))).collect()
    }

    /// What it reads, as git is asked for it.
    fn reads(&self) -> Vec<String> {
        let mut reads: Vec<String> = self.reads.concat().into_iter().map(str::to_owned).collect();
        if self.reads == EVERYTHING {
            return reads;
        }
        let runs = self.runs();
        let others = ACCEPTANCE.iter().filter(|(test, _)| !runs.contains(&("acceptance", test)));
        reads.extend(others.map(|(_, files)| format!(":(exclude){TESTS}/{files}")));
        if let Some(line) = self.name.strip_prefix("kubernetes-") {
            let others = OF_LINES.iter().filter(|(_, lines)| !lines.contains(&line));
            reads.extend(others.map(|(file, _)| format!(":(exclude){TESTS}/kubernetes_story/{file}.rs")));
        }
        reads
    }

    /// How it is started.
    fn call(&self) -> String {
        format!("{:?} {:?}", self.env, self.argv)
    }
}

/// A line of a shard that is not only passed on.
#[derive(Debug)]
enum Heard {
    NotShown(String),
    Seeds(String),
}

/// What has come of a shard.
#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    /// With the simulator's last count of its seeds, where it ran any.
    Passed(Option<String>),
    Failed,
    /// What it ran passed, but this is what it said it could not show.
    NotShown(Vec<String>),
}

const SHARDS: &[Shard] = &[
    Shard {
        name: "units",
        shows: "unit tests of every crate",
        reads: EVERYTHING,
        env: &[],
        argv: &["cargo", "test", "--workspace", "--lib", "--bins"],
    },
    Shard {
        name: "documentation",
        shows: "rustdoc examples",
        reads: EVERYTHING,
        env: &[],
        argv: &["cargo", "test", "--workspace", "--doc"],
    },
    Shard {
        name: "crates",
        shows: "integration tests of policies, bootstrap and agent: launcher, state files, decisions, Helm chart",
        reads: EVERYTHING,
        env: &[("PILOT_FETCH_HELM", "1")],
        argv: &["cargo", "test", "-p", "policies", "-p", "bootstrap", "-p", "steps", "-p", "agent", "--test", "*"],
    },
    Shard {
        name: "model-kubernetes",
        shows: "the model API server against real clients, kubectl and recorded responses of a real Kubernetes",
        reads: OTHERS,
        env: &[],
        // The shard `kubernetes-conformance` runs what is left out here.
        argv: &[
            "cargo",
            "test",
            "-p",
            "acceptance",
            "--test",
            "model_kubernetes",
            "--test",
            "conformance",
            "--",
            "--skip",
            "a_real_cluster_answers_as_recorded",
        ],
    },
    Shard {
        name: "model-database",
        shows: "the model database and the driver conformance suite",
        reads: OTHERS,
        env: &[],
        argv: &["cargo", "test", "-p", "simulation", "--test", "model_database"],
    },
    Shard {
        name: "sandbox-cli",
        shows: "the sandbox CLI, on the model database",
        reads: OTHERS,
        env: &[],
        argv: &["cargo", "test", "-p", "simulation", "--test", "sandbox_cli"],
    },
    Shard {
        name: "decoders",
        shows: "every decoder of untrusted input, on the corpus and mutations of it",
        reads: OTHERS,
        env: &[],
        argv: &["cargo", "test", "-p", "simulation", "--test", "decoders"],
    },
    Shard {
        name: "fuzz",
        shows: "every decoder of untrusted input under a coverage-guided fuzzer, 15 s each",
        reads: OTHERS,
        env: &[],
        argv: &["cargo", "run", "-p", "simulation", "--bin", "fuzz"],
    },
    Shard {
        name: "scenarios",
        shows: "the simulator's named scenarios and required seeds",
        reads: SCENARIOS,
        env: &[],
        argv: &["cargo", "test", "-p", "engine", "--test", "scenarios", "--test", "gate"],
    },
    Shard {
        name: "in-process",
        shows: "the real agent on a model machine, with a delay, error or crash injected at every await",
        reads: PROGRAMS,
        env: &[],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "in_process"],
    },
    Shard {
        name: "swarm",
        shows: "the simulator in a release build: 6,000 seeds, every fault plan on every model database, large clusters",
        reads: SIMULATOR,
        env: &[],
        argv: &["cargo", "run", "--release", "-p", "engine", "--bin", "simulate", "--", "--gate"],
    },
    Shard {
        name: "fresh-seeds",
        shows: "two hours of new random simulator seeds",
        reads: SIMULATOR,
        env: &[],
        argv: &["cargo", "run", "--release", "-p", "engine", "--bin", "simulate", "--", "--hours", "2", "--fresh"],
    },
    Shard {
        name: "planted",
        shows: "the simulator detects deliberately planted bugs",
        reads: SIMULATOR,
        env: &[],
        argv: &["cargo", "run", "--release", "-p", "engine", "--bin", "simulate", "--", "--planted"],
    },
    Shard {
        name: "mutants",
        shows: "mutation testing of code changed since the last pass: 90% of mutants must be caught",
        reads: DECISIONS,
        env: &[],
        argv: &[".ci/mutants"],
    },
    Shard {
        name: "cassandra-driver",
        shows: "the driver on real Cassandra",
        reads: REAL,
        env: &[],
        argv: &[
            "cargo",
            "test",
            "-p",
            "acceptance",
            "--test",
            "cassandra_driver",
            "--",
            "--include-ignored",
            "--skip",
            "tls::",
            "--skip",
            "interrupted::",
        ],
    },
    Shard {
        name: "cassandra-interrupted",
        shows: "decommissions and bootstraps of real Cassandra that are interrupted and retried",
        reads: REAL,
        env: &[],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "cassandra_driver", "--", "--ignored", "interrupted::"],
    },
    Shard {
        name: "cassandra-config",
        shows: "a mounted cassandra.yaml, localhost, metrics against nodetool and commit log modes on real Cassandra",
        reads: REAL,
        env: &[],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "cassandra_config", "--", "--ignored", "--nocapture"],
    },
    Shard {
        name: "cassandra-tls",
        shows: "real Cassandra with TLS only, and a migration to TLS under write load",
        reads: REAL,
        env: &[],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "cassandra_driver", "--", "--ignored", "tls::"],
    },
    Shard {
        name: "stories-first",
        shows: "basic operations on real Cassandra, with shortened delays",
        reads: REAL,
        env: &[("PILOT_STORIES", "first")],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "stories"],
    },
    Shard {
        name: "stories-slow",
        shows: "slow streaming, and a decommission interrupted by a short grace period",
        reads: REAL,
        env: &[("PILOT_STORIES", "slow")],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "stories"],
    },
    Shard {
        name: "stories-jobs",
        shows: "cleanup and repair on real Cassandra: deleted rows stay deleted, and interrupted jobs resume",
        reads: REAL,
        env: &[("PILOT_STORIES", "jobs")],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "stories"],
    },
    Shard {
        name: "stories-upgrade",
        shows: "a major upgrade and rollback of real Cassandra; an unsafe downgrade is blocked",
        reads: REAL,
        env: &[("PILOT_STORIES", "upgrade")],
        // The stories hear no filter.
        argv: &[
            "cargo",
            "test",
            "-p",
            "acceptance",
            "--test",
            "cassandra_driver",
            "--test",
            "stories",
            "an_older_cassandra",
        ],
    },
    Shard {
        name: "stories-stock",
        shows: "basic operations on real Cassandra, with its default delays",
        reads: REAL,
        env: &[("PILOT_STORIES", "first"), ("PILOT_STOCK_TIMING", "1")],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "stories"],
    },
    Shard {
        name: "pages",
        shows: "documented commands: the simulator and the pilot image build",
        reads: EVERYTHING,
        env: &[],
        argv: &["cargo", "test", "-p", "acceptance", "--test", "pages", "--", "--include-ignored", "--nocapture"],
    },
    Shard {
        name: "tour",
        shows: "the README's tour",
        reads: REAL,
        env: &[],
        argv: &["cargo", "run", "--release", "--bin", "sandbox"],
    },
    on_kubernetes!("conformance", "a real Kubernetes responds like the model API server"),
    on_kubernetes!("readme", "the README's Kubernetes commands, with Cassandra's default delays"),
    on_kubernetes!("manifest", "the documented manifest: scaling, rollouts, upgrades, broken pod templates, lost PVCs"),
    on_kubernetes!("adopt", "adopting a running Cassandra cluster, and removing the pilots again"),
    on_kubernetes!("inject", "a new StatefulSet with pilots injected as plain containers"),
    on_kubernetes!("document", "a CassandraCluster resource, with two more clusters beside it"),
    on_kubernetes!("outage", "a five-minute API server outage and a one-minute etcd outage"),
    on_kubernetes!("lag", "an API server that serves stale data"),
    on_kubernetes!("webhook", "joins behind a slow admission webhook, in a namespace with many PVCs"),
    on_kubernetes!("helm", "the Helm chart"),
    on_kubernetes!("pairs", "two concurrent operations, and two members lost at once"),
    on_kubernetes!("racks", "one StatefulSet per rack, and drift correction"),
    on_kubernetes!("cost", "the pilots' resource use, and failover time after the coordinator is killed"),
    on_kubernetes!("power", "temporary and permanent power loss of nodes"),
];

fn main() -> ExitCode {
    let line = Line::parse();
    if line.list {
        for shard in SHARDS {
            println!("{:<24} {}", shard.name, shard.shows);
        }
        return ExitCode::SUCCESS;
    }
    let unknown: Vec<&str> =
        line.shards.iter().map(String::as_str).filter(|n| !SHARDS.iter().any(|s| s.is_meant_by(n))).collect();
    if !unknown.is_empty() {
        eprintln!("unknown suite {}: run `cargo e2e --list` for the names", unknown.join(", "));
        return ExitCode::from(2);
    }
    let Some(root) = root() else {
        eprintln!("`git rev-parse --show-toplevel` failed: run `cargo e2e` inside a git checkout");
        return ExitCode::FAILURE;
    };
    let shown = Shown::of(&root);
    let (mut passed, mut failed, mut not_shown) = (0u32, 0u32, Vec::new());
    for shard in SHARDS {
        if !line.shards.is_empty() && !line.shards.iter().any(|n| shard.is_meant_by(n)) {
            continue;
        }
        let (reads, call) = (shard.reads(), shard.call());
        let digest = shown.digest(&call, &reads);
        match digest.as_ref().filter(|_| !line.fresh).map_or(Ok(None), |digest| shown.passed(shard.name, digest)) {
            Ok(Some(at)) => {
                println!("{}: passed at {at} (cached, inputs unchanged)", shard.name);
                passed += 1;
                continue;
            }
            Ok(None) => {}
            Err(error) => eprintln!("{}: cannot read {}: {error}", shard.name, shown::FILE),
        }
        println!("{}: {}", shard.name, shard.shows);
        let begun = Instant::now();
        let outcome = run(shard, &root, std::io::stdout(), std::io::stderr());
        let after = format!("after {:.0} s", begun.elapsed().as_secs_f64());
        match outcome {
            Outcome::Passed(seeds) => {
                println!("{}: passed {after}", shard.name);
                passed += 1;
                if digest.is_none() || shown.digest(&call, &reads) != digest {
                    println!("{}: result not cached, because its inputs have uncommitted changes", shard.name);
                } else if let Some(Err(error)) =
                    digest.map(|digest| shown.keep(shard.name, digest, begun.elapsed(), seeds))
                {
                    eprintln!("{}: cannot write {}: {error}", shard.name, shown::FILE);
                }
            }
            Outcome::Failed => {
                println!("{}: FAILED {after}", shard.name);
                failed += 1;
            }
            Outcome::NotShown(what) => {
                println!("{}: SKIPPED in whole or in part {after}", shard.name);
                not_shown.push((shard.name, what));
            }
        }
    }
    println!();
    for (name, what) in &not_shown {
        for line in what {
            println!("{name}: {line}");
        }
    }
    println!("{passed} suites passed, {failed} failed, {} skipped", not_shown.len());
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs a shard, passes on what it says, and hears what it could not show.
fn run(shard: &Shard, root: &Path, out: impl Write + Send + 'static, err: impl Write + Send + 'static) -> Outcome {
    let Some((program, arguments)) = shard.argv.split_first() else {
        return Outcome::Failed;
    };
    let mut command = Command::new(if program.contains('/') { root.join(program) } else { PathBuf::from(program) });
    command.args(arguments).current_dir(root);
    // What cargo tells this very program of its package. Build scripts are run anew wherever it changes, and so half of
    // everything would be built twice: once for whoever calls cargo, once for this.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|of| name.to_string_lossy().starts_with(of)) {
            command.env_remove(name);
        }
    }
    command.envs(shard.env.iter().copied());
    let mut child = match command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn() {
        Ok(child) => child,
        Err(error) => {
            eprintln!("{}: cannot start {program}: {error}", shard.name);
            return Outcome::Failed;
        }
    };
    let (heard, lines) = channel();
    if let Some(from) = child.stdout.take() {
        pass_on(from, out, heard.clone());
    }
    if let Some(from) = child.stderr.take() {
        pass_on(from, err, heard);
    }
    let status = child.wait();
    let (mut not_shown, mut seeds) = (Vec::new(), None);
    loop {
        match lines.recv_timeout(LAST_WORD) {
            Ok(Heard::NotShown(line)) => not_shown.push(line),
            Ok(Heard::Seeds(line)) => seeds = Some(line),
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {
                eprintln!("{}: a process that the suite started is still running", shard.name);
                return Outcome::Failed;
            }
        }
    }
    match status {
        Ok(status) if status.success() && not_shown.is_empty() => Outcome::Passed(seeds),
        Ok(status) if status.success() => Outcome::NotShown(not_shown),
        Ok(_) => Outcome::Failed,
        Err(error) => {
            eprintln!("{}: cannot read the exit status: {error}", shard.name);
            Outcome::Failed
        }
    }
}

/// Copies until the other end is closed, and tells of each line that is more than that.
fn pass_on(from: impl Read + Send + 'static, mut to: impl Write + Send + 'static, heard: Sender<Heard>) {
    std::thread::spawn(move || {
        let mut from = BufReader::new(from);
        let mut line = Vec::new();
        while from.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            // Where nobody reads this any more, the shard still must be heard to its end.
            let _ = to.write_all(&line).and_then(|()| to.flush());
            let text = String::from_utf8_lossy(&line);
            let text = text.trim_end();
            let more = if is_not_shown(text) {
                Some(Heard::NotShown(text.to_owned()))
            } else {
                counts_seeds(text).then(|| Heard::Seeds(text.to_owned()))
            };
            if more.is_some_and(|more| heard.send(more).is_err()) {
                return;
            }
            line.clear();
        }
    });
}

/// Whether this line tells of something that no shard shows. One that says by which variable it would be shown is
/// about another shard, if there is one that sets it so.
fn is_not_shown(line: &str) -> bool {
    let elsewhere = |(name, value): &(&str, &str)| line.contains(&format!("({name}={value} shows"));
    line.starts_with(NOT_SHOWN) && !SHARDS.iter().flat_map(|shard| shard.env).any(elsewhere)
}

/// Whether the simulator tells here how many seeds it has run, and what came of them.
fn counts_seeds(line: &str) -> bool {
    line.split_once(" seeds, ").is_some_and(|(count, rest)| count.parse::<u64>().is_ok() && rest.contains(" failed, "))
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The working tree.
fn root() -> Option<PathBuf> {
    git(&["rev-parse", "--show-toplevel"]).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;
    use std::collections::{BTreeMap, BTreeSet};

    fn shard(script: &'static [&'static str]) -> Shard {
        Shard { name: "a", shows: "b", reads: EVERYTHING, env: &[], argv: script }
    }

    fn outcome(script: &'static [&'static str]) -> Outcome {
        // Not passed on: what these say would be taken for the word of whoever runs this test.
        run(&shard(script), Path::new("/"), std::io::sink(), std::io::sink())
    }

    #[test]
    fn the_command_line_is_consistent() {
        Line::command().debug_assert();
    }

    #[test]
    fn what_says_not_shown_has_not_passed_although_it_ends_well() {
        let line = || vec!["NOT SHOWN: 1 test: flight: no wings".to_owned()];
        assert_eq!(outcome(&["sh", "-c", "echo test a ... ok; echo NOT SHOWN is a word here"]), Outcome::Passed(None));
        assert_eq!(outcome(&["sh", "-c", "echo 'NOT SHOWN: 1 test: flight: no wings'"]), Outcome::NotShown(line()));
        assert_eq!(
            outcome(&["sh", "-c", "echo 'NOT SHOWN: 1 test: flight: no wings' >&2; echo ok"]),
            Outcome::NotShown(line())
        );
        assert_eq!(outcome(&["sh", "-c", "echo 'NOT SHOWN: 1 test: flight'; exit 1"]), Outcome::Failed);
        assert_eq!(outcome(&["/nonexistent"]), Outcome::Failed);
    }

    #[test]
    fn the_last_count_of_seeds_is_kept_with_a_pass() {
        const COUNTS: &str = "echo '10 seeds, 0 failed, 0.07 days'; echo '20 seeds, 0 failed, 0.14 days'; echo 'many seeds, 0 failed, so far'";
        assert_eq!(outcome(&["sh", "-c", COUNTS]), Outcome::Passed(Some("20 seeds, 0 failed, 0.14 days".to_owned())));
    }

    #[test]
    fn what_another_shard_shows_is_shown() {
        assert!(!is_not_shown("NOT SHOWN: 5 stories on the slow mesh (PILOT_STORIES=slow shows them)\n"));
        assert!(is_not_shown("NOT SHOWN: 5 stories on the moon (PILOT_STORIES=moon shows them)\n"));
    }

    #[test]
    fn every_shard_has_a_name_of_its_own() {
        let names: BTreeSet<&str> = SHARDS.iter().map(|shard| shard.name).collect();
        assert_eq!(names.len(), SHARDS.len());
    }

    #[test]
    fn a_shard_is_meant_by_its_name_and_by_the_first_words_of_it() {
        let meant = |word| SHARDS.iter().filter(|shard| shard.is_meant_by(word)).count();
        assert_eq!((meant("kubernetes-cost"), meant("units"), meant("unit"), meant("kubernetes-")), (1, 1, 0, 0));
        assert!(meant("kubernetes") > 5 && meant("stories") > 2);
    }

    #[test]
    fn each_line_of_the_stories_on_kubernetes_is_a_shard() {
        let stories = include_str!("../../acceptance/tests/kubernetes_story/main.rs");
        let lines = stories.split("Line { name: \"").skip(1).filter_map(|rest| rest.split('"').next());
        let lines: BTreeSet<String> = lines.map(|line| format!("kubernetes-{line}")).collect();
        let shards = SHARDS.iter().map(|shard| shard.name.to_owned());
        let shards: BTreeSet<String> = shards.filter(|name| name.starts_with("kubernetes-")).collect();
        let beside = BTreeSet::from(["kubernetes-conformance".to_owned()]);
        assert_eq!(shards.difference(&beside).collect::<Vec<_>>(), lines.iter().collect::<Vec<_>>());
    }

    /// Whether this text calls something that this file of the stories has for others.
    fn calls(text: &str, file: &str, has: &str) -> bool {
        let public = has.split("pub(crate) ").skip(1).map(|rest| rest.trim_start_matches("async "));
        let mut names = public.filter_map(|rest| rest.strip_prefix("fn ")?.split('(').next());
        text.contains(&format!("crate::{file}::")) || names.any(|name| text.contains(&format!(".{name}(")))
    }

    #[test]
    fn each_line_of_the_stories_reads_the_files_that_it_calls() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../acceptance/tests/kubernetes_story");
        let files = std::fs::read_dir(folder).expect("a folder").map(|file| file.expect("a file").path());
        let files: BTreeMap<String, String> = files
            .map(|path| (path.file_stem().expect("a name").to_string_lossy().into_owned(), path))
            .map(|(name, path)| (name, std::fs::read_to_string(path).expect("a text")))
            .collect();
        let of_lines: BTreeSet<&str> = OF_LINES.iter().map(|(file, _)| *file).collect();
        let lines: BTreeSet<&str> = OF_LINES.iter().flat_map(|(_, lines)| *lines).copied().collect();
        for line in lines {
            let begins = format!("const {}: &[Part] = &[", line.to_uppercase());
            let (_, list) = files["main"].split_once(&begins).expect("the line's stories");
            let (list, _) = list.split_once("\n];").expect("their end");
            // What all lines read is called by all.
            let shared = files.iter().filter(|(name, _)| *name != "main" && !of_lines.contains(name.as_str()));
            let mut texts: Vec<&str> = shared.map(|(_, text)| text.as_str()).chain([list]).collect();
            let mut reached = BTreeSet::new();
            while let Some(text) = texts.pop() {
                for file in &of_lines {
                    if calls(text, file, &files[*file]) && reached.insert(*file) {
                        texts.push(&files[*file]);
                    }
                }
            }
            let read = OF_LINES.iter().filter(|(_, lines)| lines.contains(&line)).map(|(file, _)| *file);
            assert_eq!(read.collect::<BTreeSet<_>>(), reached, "of {line}");
        }
    }

    #[test]
    fn no_test_of_the_workspace_is_left_out_of_the_shards() {
        let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned());
        let told = Command::new(cargo)
            .args(["metadata", "--no-deps", "--offline", "--format-version=1", "--manifest-path"])
            .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"))
            .output()
            .expect("cargo starts");
        let told: serde_json::Value = serde_json::from_slice(&told.stdout).expect("cargo metadata prints JSON");
        let mut seen = 0;
        for package in told["packages"].as_array().expect("packages") {
            for target in package["targets"].as_array().expect("targets") {
                let (package, name) = (package["name"].as_str().expect("text"), target["name"].as_str().expect("text"));
                let kinds: Vec<&str> =
                    target["kind"].as_array().expect("kinds").iter().filter_map(|kind| kind.as_str()).collect();
                match kinds.as_slice() {
                    // `units` and `documentation` run these, of all packages.
                    ["lib" | "bin"] => {}
                    ["test"] => {
                        seen += 1;
                        let covered = SHARDS
                            .iter()
                            .flat_map(Shard::runs)
                            .any(|ran| ran == (package, name) || ran == (package, "*"));
                        assert!(covered, "no shard runs the test {name} of {package}");
                    }
                    other => panic!("no shard is known to run targets of kind {other:?}: {name} of {package}"),
                }
            }
        }
        assert!(seen > 5, "cargo metadata told of {seen} tests");
        let all = |flags: &[&str]| SHARDS.iter().any(|shard| shard.argv == [&["cargo", "test"], flags].concat());
        assert!(all(&["--workspace", "--lib", "--bins"]) && all(&["--workspace", "--doc"]));
    }
}
