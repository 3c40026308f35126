//! Every database on a real Kubernetes, with the commands of its manual. `.ci/with-kubernetes` and `.ci/kubernetes` set it up.
//! [`cassandra`] has its own fixtures and variables. The other databases share [`Site`] and these variables:
//!
//! | Variable | Meaning |
//! | --- | --- |
//! | `KUBECONFIG` | The cluster. This machine must reach its pods' addresses. Each line creates and removes a namespace. |
//! | `PILOT_E2E_PILOT_IMAGE` | The pilot image. |
//! | `PILOT_E2E_OPENSEARCH_IMAGE`, `PILOT_E2E_ELASTICSEARCH_IMAGE`, `PILOT_E2E_ETCD_IMAGE`, `PILOT_E2E_MONGODB_IMAGE`, `PILOT_E2E_MYSQL_IMAGE`, `PILOT_E2E_POSTGRESQL_IMAGE` | The servers' images, tagged with their versions. |
//! | `PILOT_E2E_BITNAMI_ETCD_IMAGE` | For `etcd-adopt`: the stand-in that `simulation/images/etcd-images.sh` builds, with the same version of etcd. |
//! | `PILOT_E2E_BITNAMI_MONGODB_IMAGE` | For `mongodb-bitnami`: the stand-in that `simulation/images/mongodb-images.sh` builds. |
//! | `PILOT_E2E_POSTGRESQL_17_IMAGE`, `PILOT_E2E_POSTGRESQL_18_IMAGE` | For `postgresql-upgrade`: the images before and after it. |
//! | `PILOT_E2E_NODE_POWER` | For the `power` lines: a command that takes `off` or `on` and a node. |
//! | `PILOT_E2E_PYMONGO` | For MongoDB: the directory of a `python3` that has pymongo. By default, it is found in `PATH`. |
//! | `PILOT_E2E_MYSQL` | For MySQL: the directory of the `mysql` client. By default, it is found in `PATH`. |
//! | `PILOT_E2E_PYMYSQL` | For MySQL: the directory of a `python3` that has PyMySQL. By default, it is downloaded. |
//! | `PILOT_E2E_PSQL` | For PostgreSQL: the directory of `psql`. By default, it is found in `PATH`. |
//! | `PILOT_E2E_KEEP` | If set, the namespaces remain. |
//!
//! `kubectl` and `helm` must be in `PATH`. An argument selects the lines whose names contain it, such as `opensearch` or
//! `elasticsearch-adopt`. `LINE::TEXT` selects the scenarios whose names contain the text. The lines `pools` and `helm` cordon a node.

#![allow(missing_docs, reason = "a program, not a library")]

mod cassandra;
mod cluster;
mod etcd;
#[path = "../support/harness.rs"]
mod harness;
mod mongodb;
mod mysql;
mod observe;
mod postgresql;
mod search;
mod site;
mod typed;
mod voters;

use cluster::kubectl;
use harness::Harness;
use libtest_mimic::Trial;
use simulation::database::Entry;
use simulation::scenario::ScenarioError;
use simulation::scenario::runner::{self, Scenario, Summary};
use site::Site;
use std::process::ExitCode;
use std::time::SystemTime;

type Outcome = Result<(), ScenarioError>;
type Part = Scenario<Site, Outcome>;

/// Scenarios that share one cluster.
struct Line {
    database: &'static Entry,
    name: &'static str,
    /// Its first StatefulSet.
    set: &'static str,
    parts: &'static [Part],
    /// A variable that it needs besides the images.
    variable: Option<&'static str>,
}

impl Line {
    fn test_name(&self) -> String {
        format!("{}-{}", self.database.name, self.name)
    }

    /// The test that runs its selected scenarios, if there are any.
    fn trial(self, harness: &Harness) -> Option<Trial> {
        let name = self.test_name();
        let selected = runner::select(self.parts, &harness.texts(&name));
        if selected.is_empty() {
            return None;
        }
        Some(Trial::ignorable_test(name.clone(), move || {
            let images = match images(self.database, self.variable) {
                Ok(images) => images,
                Err(missing) => {
                    return Ok(harness::skip(selected.len(), &format!("real Kubernetes, {name}"), &missing));
                }
            };
            let mut summary = Summary::default();
            let result = run(&name, (self.database, self.set, images), &selected, &mut summary);
            summary.failed.extend(result.err());
            harness::conclude(&summary)
        }))
    }
}

fn lines() -> Vec<Line> {
    let mut lines = search::lines();
    lines.extend(etcd::lines());
    lines.extend(mongodb::lines());
    lines.extend(mysql::lines());
    lines.extend(postgresql::lines());
    lines
}

fn main() -> ExitCode {
    // The documented commands call this program as `pilot`.
    if let Some(code) = simulation::sandbox::multicall::run_as_pilot() {
        return code;
    }
    let lines = lines();
    let mut names = cassandra::test_names();
    names.extend(lines.iter().map(Line::test_name));
    let harness = Harness::new(&names);
    let mut trials: Vec<Trial> = lines.into_iter().filter_map(|line| line.trial(&harness)).collect();
    trials.extend(cassandra::trials(&harness));
    if trials.is_empty() {
        eprintln!("no scenario matches {:?}; the lines are {names:?}", harness.filters);
        return ExitCode::FAILURE;
    }
    harness.run(trials)
}

/// The pilot's and the server's image, if the line's variable is set too. Without them, no cluster that merely happens to be
/// configured is touched.
fn images(database: &'static Entry, variable: Option<&str>) -> Result<[String; 2], String> {
    let named = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty()).ok_or(format!("needs {name}"));
    named("KUBECONFIG")?;
    if let Some(name) = variable {
        named(name)?;
    }
    Ok([named("PILOT_E2E_PILOT_IMAGE")?, named(&format!("PILOT_E2E_{}_IMAGE", database.name.to_uppercase()))?])
}

/// Runs these scenarios in a new namespace.
fn run(
    name: &str,
    (database, set, images): (&'static Entry, &'static str, [String; 2]),
    parts: &[Part],
    summary: &mut Summary,
) -> Result<(), String> {
    let runtime = tokio::runtime::Runtime::new().map_err(|error| error.to_string())?;
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_secs());
    let namespace = format!("pilot-{name}-{seconds}");
    println!("\nrunning {} scenarios on Kubernetes, in namespace {namespace}", parts.len());
    let result = runtime.block_on(async {
        let mut site = Site::open(&namespace, database, set, images)?;
        runner::run(&format!("kubernetes::{name}"), &mut site, parts, summary).await;
        println!("\n{}", site.evidence.render());
        Ok(())
    });
    if std::env::var_os("PILOT_E2E_KEEP").is_none() {
        // Nothing in the pods is needed any more, so they get no time to drain.
        kubectl(&["-n", &namespace, "delete", "statefulset,pod", "--all", "--grace-period=1", "--timeout=120s"], None)?;
        kubectl(&["delete", "namespace", &namespace, "--timeout=180s"], None)?;
    }
    result
}
