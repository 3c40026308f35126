//! The upgrade from 4.1 to 5.0, jobs, pausing, stopping and volume growth on a real Kubernetes, with the manual's commands.
//!
//! `.ci/with-kubernetes` sets it up. It needs `kubectl`, `helm` and the [`VARIABLES`], and creates a namespace and a copy of
//! the default StorageClass.

use crate::cluster::{Cluster, kubectl};
use crate::harness::{self, Harness};
use crate::observe::{self, View};
use crate::typed::Shell;
use libtest_mimic::Trial;
use policies::plan::condition::{ConditionType, EXPANSION_REFUSED, PAUSED, VOLUMES_EXPANDING};
use protocol::job::JobKind;
use protocol::maintenance::StorageMode;
use serde_json::json;
use simulation::scenario::runner::Needs::{Check, Members, Setup};
use simulation::scenario::runner::{self, Fixture, Scenario, Summary, Verdict};
use simulation::scenario::sandbox::maintenance::{all_in, is_finished};
use simulation::scenario::steps::check_same_members;
use simulation::scenario::{ScenarioError, Snapshot, must, wait_until};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;

type Outcome = Result<(), ScenarioError>;

pub(super) const NAME: &str = "cassandra-maintenance";
const VARIABLES: [&str; 4] =
    ["KUBECONFIG", "PILOT_E2E_PILOT_IMAGE", "PILOT_E2E_CASSANDRA_4_IMAGE", "PILOT_E2E_CASSANDRA_IMAGE"];
const PAGES: [&str; 5] = [
    include_str!("../../../../../docs/databases/cassandra/maintenance.md"),
    include_str!("../../../../../docs/databases/cassandra/upgrade.md"),
    include_str!("../../../../../docs/tasks/expand-volumes.md"),
    include_str!("../../../../../docs/tasks/restart.md"),
    include_str!("../../../../../docs/tasks/uninstall.md"),
];
const MEMBERS: usize = 2;
const ROWS: usize = 100;
/// Shorter than the pods' grace period, so a pod that waits for that fails the test.
const TIMEOUT: Duration = Duration::from_mins(10);

const SCENARIOS: &[Scenario<Site, Outcome>] = &[
    (Setup, "cassandra_4_1_is_installed", |site| Box::pin(site.install())),
    (Members(MEMBERS), "pause_survives_a_failover_and_holds_a_repair", |site| Box::pin(site.pause())),
    (Members(MEMBERS), "volumes_grow_without_a_restart", |site| Box::pin(site.grow())),
    (Members(MEMBERS), "upgrade_to_5_0_runs_from_start_to_finish", |site| Box::pin(site.upgrade())),
    (Members(MEMBERS), "stopped_cluster_returns_with_the_same_members", |site| Box::pin(site.stop_and_start())),
    (Members(MEMBERS), "why_names_a_service_that_hides_the_pilots", |site| Box::pin(site.broken_service())),
    (Check, "all_rows_are_read_back", |site| Box::pin(async { site.read_back() })),
];

struct Site {
    cluster: Arc<Cluster>,
    shell: Shell,
    views: watch::Receiver<View>,
}

/// The test that runs the selected scenarios, if there are any.
pub(super) fn trial(harness: &Harness) -> Option<Trial> {
    let selected = runner::select(SCENARIOS, &harness.texts(NAME));
    if selected.is_empty() {
        return None;
    }
    Some(Trial::ignorable_test(NAME, move || {
        if let Some(missing) = VARIABLES.iter().find(|name| std::env::var_os(name).is_none()) {
            return Ok(harness::skip(selected.len(), &format!("real Kubernetes, {NAME}"), &format!("needs {missing}")));
        }
        let mut summary = Summary::default();
        let result = run(&selected, &mut summary);
        summary.failed.extend(result.err());
        harness::conclude(&summary)
    }))
}

#[tokio::main]
async fn run(scenarios: &[Scenario<Site, Outcome>], summary: &mut Summary) -> Result<(), String> {
    let namespace = format!("pilot-maintenance-{}", std::process::id());
    let cluster = Arc::new(Cluster::open(&namespace)?);
    let (views, _) = observe::start(Arc::clone(&cluster), "orders", 9042);
    let mut site = Site { cluster, shell: Shell::new().map_err(|error| error.to_string())?, views };
    runner::run("kubernetes::maintenance", &mut site, scenarios, summary).await;
    site.run("kubectl -n shop delete statefulset,pod --all --grace-period=1 --timeout=120s")?;
    site.run("kubectl delete namespace,storageclass shop --ignore-not-found --timeout=180s").map(drop)
}

fn has(seen: &Snapshot, condition: ConditionType) -> bool {
    seen.record.as_ref().is_some_and(|record| record.condition(condition.name).is_some())
}

/// The manual's command that begins with this text.
fn documented(begin: &str) -> Result<&'static str, String> {
    let mut lines = PAGES.iter().flat_map(|page| page.lines()).map(str::trim);
    lines.find(|line| line.starts_with(begin)).ok_or(format!("no page has the command `{begin}`"))
}

impl Site {
    /// Runs a command, with the test's namespace in the place of `shop`.
    fn run(&self, line: &str) -> Result<String, String> {
        self.shell.run(&line.replace("shop", &self.cluster.namespace))
    }

    fn helm_upgrade(&self, values: &str) -> Result<String, String> {
        self.run(&format!("helm upgrade orders bootstrap/chart -n shop --reuse-values --set {values}"))
    }

    fn cql(&self, statements: &str) -> Result<String, String> {
        self.cluster.exec(
            "orders-0",
            "database",
            &["cqlsh", "--connect-timeout=60", "--request-timeout=60", "-e", statements],
        )
    }

    async fn until(&self, what: &str, holds: impl Fn(&Snapshot) -> bool) -> Result<Snapshot, ScenarioError> {
        Ok(wait_until(self.views.clone(), what, TIMEOUT, |view| holds(&view.mesh)).await?.mesh)
    }

    async fn until_printed(&self, line: &str, text: &str) -> Outcome {
        self.until(&format!("`{line}` to print {text}"), |_| self.run(line).is_ok_and(|out| out.contains(text)))
            .await
            .map(drop)
    }

    async fn settled(&self) -> Result<Snapshot, ScenarioError> {
        self.until("all members", |seen| seen.is_settled(MEMBERS)).await
    }

    async fn install(&self) -> Outcome {
        let name = &self.cluster.namespace;
        let classes = self.cluster.get("/apis/storage.k8s.io/v1/storageclasses").await.unwrap_or_default();
        let mut classes = classes["items"].as_array().into_iter().flatten();
        let default = classes
            .find(|class| class["metadata"]["annotations"]["storageclass.kubernetes.io/is-default-class"] == "true");
        let mut class = default.ok_or("there is no default StorageClass".to_owned())?.clone();
        (class["apiVersion"], class["kind"]) = (json!("storage.k8s.io/v1"), json!("StorageClass"));
        (class["metadata"], class["allowVolumeExpansion"]) = (json!({ "name": name }), json!(false));
        kubectl(&["create", "-f", "-"], Some(&class.to_string()))?;
        let values = json!({
            "database": "cassandra",
            "secure": false,
            "followMembers": false,
            "spread": { "nodes": "preferred" },
            "members": MEMBERS,
            "version": "4.1",
            "grace": "15m",
            "storage": { "size": "1Gi", "class": name },
            "resources": { "requests": { "cpu": "100m", "memory": "512Mi" }, "limits": { "memory": "1Gi" } },
            "heap": "256M",
            "jvmOptions": [
                "-XX:TieredStopAtLevel=1", "-XX:-AlwaysPreTouch", "-Dcassandra.ring_delay_ms=6000",
                "-Dcassandra.superuser_setup_delay_ms=0", "-Dcassandra.skip_wait_for_gossip_to_settle=0",
                "-Dcassandra.shutdown_announce_in_ms=100",
            ],
            "settings": { "commitlog_segment_size": "4MiB" },
            "policy": { "rollout": { "settle": "2s" }, "jobs": { "maxDiskPercent": 100 } },
        });
        self.shell.write("values.yaml", &values.to_string())?;
        self.run(
            "helm install orders bootstrap/chart -n shop -f values.yaml \
                  --set image=$PILOT_E2E_CASSANDRA_4_IMAGE,pilot.image=$PILOT_E2E_PILOT_IMAGE",
        )?;
        self.settled().await?;
        let rows: String =
            (0..ROWS).map(|id| format!("INSERT INTO store.items (id, kind) VALUES ({id}, 1);")).collect();
        self.cql(&format!(
            "CREATE KEYSPACE store WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 2}}; \
             CREATE TABLE store.items (id int PRIMARY KEY, kind int); CREATE INDEX ON store.items (kind); {rows}"
        ))?;
        Ok(())
    }

    async fn pause(&self) -> Outcome {
        self.run(documented("pilot pause ")?)?;
        self.run(documented("pilot job start ")?)?;
        self.run(documented("pilot job cancel ")?)?;
        self.run(documented("pilot job start ")?)?;
        let (coordinator, epoch) = self.settled().await?.coordinator().ok_or("no coordinator".to_owned())?;
        self.run(&format!("kubectl -n shop delete pod {coordinator}"))?;
        let is_held = |seen: &Snapshot| {
            seen.states.values().all(|state| {
                state.maintenance.as_ref().is_some_and(|summary| summary.paused)
                    && state.jobs.iter().any(|job| job.members_done == 0 && job.step.contains("pilot resume"))
            })
        };
        let took_over = |seen: &Snapshot| seen.record.as_ref().is_some_and(|record| record.epoch > epoch);
        self.until("a new coordinator that is paused", |seen| {
            took_over(seen) && seen.is_settled(MEMBERS) && has(seen, PAUSED) && is_held(seen)
        })
        .await?;
        self.run(documented("pilot resume ")?)?;
        self.until_printed(documented("pilot job list ")?, "store.items").await
    }

    async fn grow(&self) -> Outcome {
        let before = self.settled().await?;
        let expand = |size| self.run(&documented("pilot expand ")?.replace("200Gi", size));
        expand("3Gi")?;
        self.until("the refusal", |seen| has(seen, EXPANSION_REFUSED)).await?;
        self.interrupt_expansion()?;
        expand("1Gi")?;
        self.until("the refusal to end", |seen| !has(seen, EXPANSION_REFUSED)).await?;

        self.run(r#"kubectl patch storageclass shop -p '{"allowVolumeExpansion":true}'"#)?;
        self.helm_upgrade("storage.size=2Gi")?;
        self.until_printed("kubectl -n shop get statefulset,pvc -o jsonpath='{..requests.storage}'", "2Gi 2Gi 2Gi")
            .await?;
        let has_grown =
            || self.run("kubectl -n shop get pvc -o jsonpath='{..capacity.storage}'").as_deref() == Ok("2Gi 2Gi");
        self.until("the storage driver's turn", |seen| has(seen, VOLUMES_EXPANDING) || has_grown()).await?;
        must(expand("1Gi").is_err_and(|why| why.contains("cannot shrink")), "a smaller size was accepted")?;
        let after = self.settled().await?;
        let kept_pods = before.pods.iter().zip(&after.pods).all(|(old, new)| old.uid == new.uid);
        let operations = |seen: &Snapshot| seen.record.as_ref().map(|record| record.next_operation);
        must(kept_pods && operations(&before) == operations(&after), "a pod was restarted")?;
        after.must_run(&before.pids_but(""), "during the expansion")
    }

    /// Leaves what `pilot expand` leaves if it is killed after it has deleted the StatefulSet.
    fn interrupt_expansion(&self) -> Result<String, String> {
        self.run("kubectl -n shop get statefulset orders -o json --show-managed-fields | grep -v '\"resourceVersion\":' > statefulset.json \
                  && kubectl -n shop create configmap orders-expand --from-file statefulset.json \
                  && kubectl -n shop delete statefulset orders --cascade=orphan")
    }

    async fn upgrade(&self) -> Outcome {
        let before = self.settled().await?;
        self.helm_upgrade("image=$PILOT_E2E_CASSANDRA_IMAGE --set-string version=5.0")?;
        let approval = |seen: &Snapshot| Some(seen.record.as_ref()?.awaited().next()?.1.operation.to_string());
        let seen = self
            .until("the request for approval", |seen| approval(seen).is_some() && all_in(seen, StorageMode::Compatible))
            .await?;
        let approve = documented("pilot approve -n shop 7-finalize-upgrade-orders")?;
        self.run(&approve.replace("7-finalize-upgrade-orders", &approval(&seen).unwrap_or_default()))?;
        let after = self
            .until("the SSTable upgrade", |seen| {
                all_in(seen, StorageMode::Current) && is_finished(seen, JobKind::UpgradeSstables)
            })
            .await?;
        let old_files = || {
            self.cluster.exec(
                "orders-0",
                "database",
                &["find", "/var/lib/cassandra/data/store", "-name", "nb-*-Data.db"],
            )
        };
        let files = old_files()?;
        must(
            files.contains("/.items_kind_idx/") && files.lines().all(|file| file.contains("/snapshots/before-5.0/")),
            format!("the old SSTables are: {files}"),
        )?;
        self.run(documented("kubectl -n shop exec orders-0 -c database -- nodetool clearsnapshot -t before")?)?;
        must(old_files()?.is_empty(), "the snapshot is still there")?;
        check_same_members(&before, &after)
    }

    async fn stopped(&self) -> Outcome {
        let begun = Instant::now();
        wait_until(self.views.clone(), "all pods to exit", TIMEOUT, |view| view.pods.is_empty()).await?;
        println!("all pods exited after {} s", begun.elapsed().as_secs());
        Ok(())
    }

    async fn stop_and_start(&self) -> Outcome {
        let before = self.settled().await?;
        self.helm_upgrade("stopped=true")?;
        self.stopped().await?;
        self.until_printed("kubectl -n shop get events --field-selector reason=Stopped", "statefulset/orders").await?;
        self.helm_upgrade("stopped=false")?;
        check_same_members(&before, &self.settled().await?)
    }

    /// Also starts the cluster with too few replicas, which the first pilot corrects.
    async fn broken_service(&self) -> Outcome {
        let before = self.settled().await?;
        let select = |value| {
            self.run(&format!(
                r#"kubectl -n shop patch service orders-members -p '{{"spec":{{"selector":{{"typo":{value}}}}}}}'"#
            ))
        };
        select("\"yes\"")?;
        self.run(documented("kubectl -n shop scale statefulset orders --replicas=0")?)?;
        self.stopped().await?;
        self.run("kubectl -n shop scale statefulset orders --replicas=1")?;
        for why in ["pilot why -n shop orders", "kubectl -n shop exec orders-1 -c pilot -- /pilot why"] {
            self.until_printed(&format!("{why}; true"), "service/orders-members").await?;
        }
        select("null")?;
        check_same_members(&before, &self.settled().await?)
    }

    fn read_back(&self) -> Outcome {
        let found = self.cql("CONSISTENCY ALL; SELECT id FROM store.items WHERE kind = 1;")?;
        must(found.contains(&format!("({ROWS} rows)")), found)
    }
}

impl Fixture for Site {
    type Outcome = Outcome;

    fn judge(&mut self, _: &'static str, outcome: Outcome) -> Verdict {
        outcome.map_or_else(|error| Verdict::Failed(error.to_string()), |()| Verdict::Passed)
    }

    async fn prepare(&mut self, _: usize, _: bool) -> Result<(), String> {
        Ok(self.settled().await.map(drop)?)
    }

    async fn diagnose(&self) {
        println!("{}", self.views.borrow().mesh.report());
        let line = "kubectl -n shop get pods,statefulsets,pvc; kubectl -n shop logs -l app.kubernetes.io/instance=orders --all-containers --prefix --tail=20";
        println!("{}", self.run(line).unwrap_or_else(|error| error));
    }
}
