//! All suites, and which of them a command line selects.

use crate::database;
use crate::inputs::{CODE, DECISIONS, EVERYTHING, OTHERS, Program, REAL, SCENARIOS, SIMULATOR};
use crate::kinds::{shell, stories};
use crate::suite::{Run, Suite, Tier};
use Database::{Cassandra, Elasticsearch, Etcd, Mongodb, Mysql, Opensearch, Postgresql};
use clap::ValueEnum;
use std::fmt;
use std::sync::LazyLock;

const COMPATIBILITY: &str =
    "cargo test --workspace --no-fail-fast --test compatibility --test compatibility_upgrade -- --include-ignored";
/// The simulator has a profile of its own, so it shares no build with the other tests.
const SIMULATOR_TESTS: &str = "cargo test --profile simulator -p engine --lib --test scenarios -- --include-ignored";

/// The values of `--database`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Database {
    Cassandra,
    Opensearch,
    Elasticsearch,
    Etcd,
    Mongodb,
    Mysql,
    Postgresql,
}

impl Database {
    pub(crate) const ALL: [Self; 7] = [Cassandra, Opensearch, Elasticsearch, Etcd, Mongodb, Mysql, Postgresql];

    /// The name of its folder in each crate.
    pub(crate) fn family(self) -> String {
        match self {
            Opensearch | Elasticsearch => "search".to_owned(),
            Cassandra | Etcd | Mongodb | Mysql | Postgresql => self.to_string(),
        }
    }
}

impl fmt::Display for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// All suites, in the order in which they run.
pub(crate) static SUITES: LazyLock<Vec<Suite>> = LazyLock::new(|| {
    let lists = [
        shared(),
        database::cassandra::suites(),
        database::search::suites(),
        database::etcd::suites(),
        database::mongodb::suites(),
        database::mysql::suites(),
        database::postgresql::suites(),
        kubernetes(),
    ];
    lists.into_iter().flatten().collect()
});

/// The suites of shared code, and those that start several databases.
fn shared() -> Vec<Suite> {
    vec![
        Suite::shared("documentation", EVERYTHING, "the manual's links, layout and examples")
            .run(Run::Test(Program::Acceptance, "-- pages::"))
            .tier(Tier::ByName)
            .minutes(1),
        Suite::shared("units", EVERYTHING, "unit tests of every crate, with all their cases")
            .run_with("PILOT_ALL_CASES=1", shell("cargo test --workspace --lib --bins"))
            .minutes(10),
        Suite::shared("decoders", OTHERS, "every decoder of untrusted input, on the corpus and mutations of it")
            .run_with("PILOT_ALL_CASES=1", Run::Test(Program::Simulation, "decoders::")),
        Suite::shared("chart", EVERYTHING, "the Helm chart against `pilot render`")
            .run(Run::Test(Program::Bootstrap, "chart::"))
            .minutes(2),
        Suite::shared("sandbox-cli", OTHERS, "the sandbox CLI, on the model database")
            .run(Run::Test(Program::Simulation, "sandbox_cli:: -- --include-ignored")),
        Suite::shared(
            "observe",
            EVERYTHING,
            "the status page in Chromium, `pilot status --watch`, and the alerts and dashboard in Prometheus",
        )
        .run(Run::Test(Program::Simulation, "observe:: -- --ignored --test-threads=1")),
        Suite::shared("install", OTHERS, "a cluster run from the release archive, and from `cargo install --git`")
            .run(Run::Test(Program::Simulation, "release:: -- --ignored --test-threads=1"))
            .minutes(25),
        Suite::shared(
            "compatibility",
            CODE,
            "flags, schemas and StatefulSets against the last release, and an upgrade from it and back",
        )
        .run(Run::Shell(COMPATIBILITY.to_owned(), &[Program::Compatibility, Program::CompatibilityUpgrade]))
        .minutes(30),
        Suite::shared(
            "in-process",
            CODE,
            "the real agent on a model machine, with a delay, error or crash injected at every await",
        )
        .run_with("PILOT_ALL_CASES=1", Run::Test(Program::InProcess, "-- --include-ignored"))
        .minutes(15),
        Suite::shared(
            "scenarios",
            SCENARIOS,
            "the simulator: named scenarios, 2,000 seeds, every fault plan on the Cassandra model, large clusters",
        )
        .run_with("PILOT_ALL_CASES=1", Run::Shell(SIMULATOR_TESTS.to_owned(), &[Program::Scenarios]))
        .minutes(30),
        Suite::shared("sandbox-model", REAL, "basic operations and hand-overs on the model databases")
            .run(stories("model,model-primary")),
        Suite::real(
            &[Cassandra, Opensearch],
            "stories-tune",
            "real Cassandra and OpenSearch: a rule scales out under load, and `pilot plan` predicts \
             a scale-in and a rollout",
        )
        .run(stories("tune,opensearch-tune")),
        Suite::shared(
            "backup-destinations",
            OTHERS,
            "backups on MinIO, SeaweedFS and the Azure and Google emulators: TLS, Object Lock, KMS, \
             archives and proxies",
        )
        .run(Run::Test(Program::Agent, "backup_destinations:: -- --ignored")),
        Suite::shared("registry", CODE, "`pilot image --push` with TLS and a login; needs docker-registry")
            .run(Run::Test(Program::Agent, "push:: -- --ignored"))
            .minutes(1),
        Suite::shared(
            "swarm",
            SIMULATOR,
            "the simulator: 6,000 seeds, every fault plan on every model database, large clusters",
        )
        .run(shell("cargo simulate --gate"))
        .tier(Tier::Soak)
        .minutes(120),
        Suite::shared("fresh-seeds", SIMULATOR, "two hours of new random simulator seeds")
            .run(shell("cargo simulate --hours 2 --fresh"))
            .tier(Tier::Soak)
            .minutes(120),
        Suite::shared("planted", SIMULATOR, "the simulator detects deliberately planted bugs")
            .run(shell("cargo simulate --planted"))
            .tier(Tier::Soak)
            .minutes(30),
        Suite::shared(
            "mutants",
            DECISIONS,
            "mutation testing of code changed since the last pass: 90% of mutants must be caught",
        )
        .run(shell(".ci/mutants"))
        .tier(Tier::Soak)
        .minutes(120),
        Suite::shared(
            "long-fuzz",
            OTHERS,
            "every decoder of untrusted input under a coverage-guided fuzzer, 3 minutes each",
        )
        .run(shell("cargo run -p simulation --bin fuzz -- --minutes 3"))
        .tier(Tier::Soak)
        .minutes(60),
        Suite::real(&Database::ALL, "release-tour", "the README's tour on each database, with the README's command")
            .run(shell("cargo run --bin sandbox"))
            .run(shell("cargo run --bin sandbox -- --database opensearch"))
            .run(shell("cargo run --bin sandbox -- --database elasticsearch"))
            .run(shell("cargo run --bin sandbox -- --database etcd"))
            .run(shell("cargo run --bin sandbox -- --database mongodb"))
            .run(shell("cargo run --bin sandbox -- --database mysql"))
            .run(shell("cargo run --bin sandbox -- --database postgresql"))
            .tier(Tier::Soak)
            .minutes(30),
        Suite::shared("pages", EVERYTHING, "documented commands: the simulator and the pilot image build")
            .run(Run::Test(Program::Acceptance, "pages:: -- --include-ignored --nocapture"))
            .tier(Tier::Soak)
            .minutes(30),
        Suite::shared(
            "crates",
            EVERYTHING,
            "integration tests of policies, bootstrap and agent: launcher, state files, decisions, Helm chart",
        )
        .run(shell("cargo test -p policies -p bootstrap -p steps -p agent --test '*'"))
        .tier(Tier::ByName),
        Suite::shared(
            "model-kubernetes",
            OTHERS,
            "the model API server against real clients, kubectl and recorded responses of a real Kubernetes",
        )
        .run(Run::Test(
            Program::Acceptance,
            "conformance:: -- model_kubernetes:: --skip a_real_cluster_answers_as_recorded",
        ))
        .tier(Tier::ByName)
        .minutes(1),
        Suite::shared("model-database", OTHERS, "the model database and the driver conformance suite")
            .run(Run::Test(Program::Simulation, "model_database::"))
            .tier(Tier::ByName)
            .minutes(1),
        Suite::shared("fuzz", OTHERS, "every decoder of untrusted input under a coverage-guided fuzzer, 15 s each")
            .run(shell("cargo run -p simulation --bin fuzz"))
            .tier(Tier::ByName),
    ]
}

fn kubernetes() -> Vec<Suite> {
    vec![
        Suite::kubernetes(&[Cassandra], "backup", "a backup on Kubernetes, restored in place and into a new cluster")
            .run(Run::OnKubernetes { images: "cassandra", arguments: "cassandra-backup" }),
        Suite::kubernetes(&[], "conformance", "a real Kubernetes responds like the model API server")
            .run(Run::Shell(".ci/kubernetes show conformance".to_owned(), &[Program::Acceptance])),
        part("parallel", "installation, adoption and operations on Kubernetes, several clusters at a time").minutes(60),
        part("disruptive", "control plane outages, concurrent failures and power loss, on one shared cluster")
            .minutes(60),
        Suite::kubernetes(
            &[Opensearch, Elasticsearch],
            "search",
            "OpenSearch and Elasticsearch on Kubernetes: the Helm chart with pools and TLS, and adoption",
        )
        .run(Run::OnKubernetes { images: "search", arguments: "--skip cassandra- opensearch elasticsearch" }),
        Suite::kubernetes(
            &[Etcd],
            "etcd",
            "etcd on Kubernetes: the Helm chart with TLS, power cuts, a lost majority, a restore, and adoption",
        )
        .run(Run::OnKubernetes { images: "etcd", arguments: "--skip cassandra- etcd" }),
        Suite::kubernetes(
            &[Mongodb],
            "mongodb",
            "MongoDB on Kubernetes: the Helm chart with TLS, power cuts, a restore, and adoption",
        )
        .run(Run::OnKubernetes { images: "mongodb", arguments: "--skip cassandra- mongodb" }),
        Suite::kubernetes(
            &[Mysql],
            "mysql",
            "MySQL on Kubernetes: the Helm chart with TLS, power cuts, a restore, and adoption",
        )
        .run(Run::OnKubernetes { images: "mysql", arguments: "--skip cassandra- mysql" }),
        Suite::kubernetes(
            &[Postgresql],
            "postgresql",
            "PostgreSQL on Kubernetes: the Helm chart with TLS, a power cut, a restore, a major \
             upgrade, and adoption",
        )
        .run(Run::OnKubernetes { images: "postgresql", arguments: "--skip cassandra- postgresql" }),
        Suite::kubernetes(
            &[Etcd],
            "adopt-etcd",
            "`pilot adopt` and its undo, killed at each step: three members with `OrderedReady`, TLS or passwords",
        )
        .run(Etcd.python_on_kubernetes("adopt", "")),
        Suite::kubernetes(
            &[Mongodb],
            "adopt-mongodb",
            "`pilot adopt` and its undo, killed at each step: a standalone server, and a replica set with TLS",
        )
        .run(Mongodb.python_on_kubernetes("adopt", "")),
        Suite::kubernetes(
            &[Mysql],
            "adopt-mysql",
            "`pilot adopt` and its undo, killed at each step: a StatefulSet with a plain PVC",
        )
        .run(Mysql.python_on_kubernetes("adopt", "")),
        Suite::kubernetes(
            &[Postgresql],
            "adopt-postgresql",
            "`pilot adopt` and its undo, killed at each step: a Deployment that grows to three members",
        )
        .run(Postgresql.python_on_kubernetes("adopt", "")),
        Suite::kubernetes(
            &[Cassandra],
            "secure-cassandra",
            "generated passwords and certificates, their rotation, and `pilot connect`",
        )
        .run(Cassandra.python_on_kubernetes("secure", "")),
        Suite::kubernetes(
            &[Opensearch],
            "secure-opensearch",
            "generated passwords and certificates, their rotation, and `pilot connect`",
        )
        .run(Opensearch.python_on_kubernetes("secure", "")),
        Suite::kubernetes(
            &[Elasticsearch],
            "secure-elasticsearch",
            "generated passwords and certificates, their rotation, and `pilot connect`",
        )
        .run(Elasticsearch.python_on_kubernetes("secure", "")),
        Suite::kubernetes(
            &[Etcd],
            "secure-etcd",
            "generated passwords and certificates, their rotation, and `pilot connect`",
        )
        .run(Etcd.python_on_kubernetes("secure", "")),
        Suite::kubernetes(
            &[Mongodb],
            "secure-mongodb",
            "generated passwords and certificates, their rotation, and `pilot connect`, declared \
             users, and TLS in steps",
        )
        .run(Mongodb.python_on_kubernetes("secure", ""))
        .run(Mongodb.python_on_kubernetes("secure", "clients --later")),
        Suite::kubernetes(
            &[Mysql],
            "secure-mysql",
            "generated passwords and certificates, their rotation, and `pilot connect`, declared \
             users, and TLS in steps",
        )
        .run(Mysql.python_on_kubernetes("secure", ""))
        .run(Mysql.python_on_kubernetes("secure", "clients --later")),
        Suite::kubernetes(
            &[Postgresql],
            "secure-postgresql",
            "generated passwords and certificates, their rotation, and `pilot connect`, declared \
             users, and TLS in steps",
        )
        .run(Postgresql.python_on_kubernetes("secure", ""))
        .run(Postgresql.python_on_kubernetes("secure", "clients --later"))
        .run(Postgresql.python_on_kubernetes("secure", "--deployment")),
        production(Cassandra),
        production(Opensearch),
        production(Elasticsearch),
        production(Etcd),
        production(Mongodb),
        production(Mysql),
        production(Postgresql),
        Suite::kubernetes(
            &[Postgresql],
            "standby-postgresql",
            "the standby's runbook in two namespaces: a move there and back, a disaster and a point in time",
        )
        .run(Postgresql.python_on_kubernetes("standby", "--runbook")),
        Suite::kubernetes(
            &[Cassandra],
            "cli",
            "the quick start, the commands that use a kubeconfig, and `pilot replace` after a node dies",
        )
        .run(Run::OnKubernetes { images: "cassandra", arguments: "cassandra-cli" }),
        Suite::kubernetes(
            &[Cassandra],
            "maintenance",
            "the upgrade from 4.1 to 5.0, jobs, pausing, stopping and volume growth, with the chart",
        )
        .run_with("WITH_CASSANDRA_4=1", Run::OnKubernetes { images: "cassandra", arguments: "cassandra-maintenance" }),
        part("cost", "the pilots' resource use, and failover time after the coordinator is killed").tier(Tier::Soak),
        Suite::kubernetes(&[Mongodb], "autoscale-mongodb", "a day's read load in 20 minutes, under a CPU target")
            .reads(REAL)
            .run(Mongodb.python_on_kubernetes("secure", "--autoscale 20"))
            .tier(Tier::Soak)
            .minutes(26),
        Suite::kubernetes(&[Mysql], "autoscale-mysql", "a day's read load in 20 minutes, under a CPU target")
            .reads(REAL)
            .run(Mysql.python_on_kubernetes("secure", "--autoscale 20"))
            .tier(Tier::Soak)
            .minutes(26),
        Suite::kubernetes(
            &[Postgresql],
            "autoscale-postgresql",
            "a day's read load in 20 minutes, under a CPU target, and a volume that fills while a member is down",
        )
        .reads(REAL)
        .run(Postgresql.python_on_kubernetes("secure", "--autoscale 20"))
        .tier(Tier::Soak)
        .minutes(36),
        planned_work(Cassandra, 40),
        planned_work(Opensearch, 40),
        planned_work(Elasticsearch, 40),
        planned_work(Etcd, 15),
        planned_work(Mongodb, 20),
        planned_work(Mysql, 30),
        planned_work(Postgresql, 60),
        resize(Mongodb, "the cache follows a memory limit that changes in place"),
        resize(Mysql, "the buffer pool follows a memory limit that changes in place"),
        resize(Postgresql, "CPU changes in place, by the values and by a rule, and each obstacle gives a reason"),
        part("readme", "the README's Kubernetes commands, with Cassandra's default delays").tier(Tier::ByName),
        part("manifest", "the documented manifest: scaling, rollouts, upgrades, broken pod templates, lost PVCs")
            .tier(Tier::ByName),
        part("adopt", "adopting a running Cassandra cluster, and removing the pilots again").tier(Tier::ByName),
        part("inject", "a new StatefulSet with pilots injected as plain containers").tier(Tier::ByName),
        part("platform", "one-command injection with an assigned uid and a commit log volume").tier(Tier::ByName),
        part("layout", "adopting a PVC that is mounted as the data directory").tier(Tier::ByName),
        part("values", "the chart's mesh key, Service Binding Secret and `stopped`").tier(Tier::ByName),
        part("document", "a CassandraCluster resource, with two more clusters beside it").tier(Tier::ByName),
        part("outage", "a five-minute API server outage and a one-minute etcd outage").tier(Tier::ByName),
        part("lag", "an API server that serves stale data").tier(Tier::ByName),
        part("webhook", "joins behind a slow admission webhook, in a namespace with many PVCs").tier(Tier::ByName),
        part("helm", "the Helm chart").tier(Tier::ByName),
        part("pairs", "two concurrent operations, and two members lost at once").tier(Tier::ByName),
        part("racks", "one StatefulSet per rack, and drift correction").tier(Tier::ByName),
        part("datacenters", "one Cassandra ring in two namespaces: join, rebuild and removal").tier(Tier::ByName),
        part("power", "temporary and permanent power loss of nodes").tier(Tier::ByName),
    ]
}

/// A part of `.ci/kubernetes`.
fn part(name: &str, about: &str) -> Suite {
    let run = Run::Shell(format!(".ci/kubernetes show {name}"), &[Program::Kubernetes]);
    Suite::kubernetes(&[Cassandra], name, about).run(run)
}

/// The database's file in `docs/examples/production`.
fn production(database: Database) -> Suite {
    let about = "the values for production: the installation, the first backup, a drill and `pilot doctor`";
    let suite = Suite::kubernetes(&[database], &format!("production-{database}"), about);
    suite.run(database.python_on_kubernetes("secure", "--production")).minutes(5)
}

fn planned_work(database: Database, minutes: u32) -> Suite {
    Suite::kubernetes(&[database], &format!("planned-work-{database}"), "applications' errors during maintenance")
        .reads(REAL)
        .run(database.python_on_kubernetes("secure", "--maintenance 2"))
        .tier(Tier::Soak)
        .minutes(minutes)
}

fn resize(database: Database, about: &str) -> Suite {
    let suite = Suite::kubernetes(&[database], &format!("resize-{database}"), about);
    suite.reads(REAL).run(database.python_on_kubernetes("secure", "--resize")).tier(Tier::Soak)
}

/// The suites that `--shard word` selects in the command for `tier`.
///
/// A full name selects that suite in either command. A prefix up to a dash selects the command's own suites, so that nothing runs
/// twice, or all that match if the command has none.
pub(crate) fn select(word: &str, tier: Tier) -> Vec<&'static Suite> {
    if let Some(suite) = SUITES.iter().find(|suite| suite.name == word) {
        return vec![suite];
    }
    let has_prefix = |suite: &&Suite| suite.name.strip_prefix(word).is_some_and(|rest| rest.starts_with('-'));
    let (own, others): (Vec<_>, Vec<_>) = SUITES.iter().filter(has_prefix).partition(|suite| suite.tier == tier);
    if own.is_empty() { others } else { own }
}

/// The suites that the command for `tier` runs with these values of `--shard` and `--database`, in order.
pub(crate) fn to_run(shards: &[String], databases: &[Database], tier: Tier) -> Vec<&'static Suite> {
    let named: Vec<&str> = shards.iter().flat_map(|word| select(word, tier)).map(|suite| suite.name.as_str()).collect();
    let is_selected =
        |suite: &Suite| if shards.is_empty() { suite.tier == tier } else { named.contains(&suite.name.as_str()) };
    SUITES.iter().filter(|suite| is_selected(suite) && suite.covers(databases)).collect()
}

#[cfg(test)]
mod tests;
