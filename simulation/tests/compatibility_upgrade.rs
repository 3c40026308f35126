//! Upgrades the pilots of a running mesh from each release to this checkout and back, as `kubectl set image` does.
//!
//! The pods run this program as their model database, so it needs its own `main`.

#[path = "compatibility_upgrade/real_servers.rs"]
mod real_servers;
#[path = "support/released.rs"]
mod released;

use bootstrap::pod::{DATABASE, PILOT};
use libtest_mimic::{Arguments, Completion, Trial};
use protocol::database::DatabasePhase;
use protocol::view::Liveness;
use released::{RELEASES, Release};
use serde_json::json;
use simulation::database::model;
use simulation::kubernetes::{PatchKind, Request};
use simulation::sandbox::client::{RowWriter, WriterSettings};
use simulation::sandbox::distribution::Progress;
use simulation::sandbox::engine::{Options, Sandbox};
use simulation::sandbox::home::{Home, Wish};
use simulation::sandbox::manifests::NAMESPACE;
use simulation::sandbox::multicall;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

const POLICY: &str = "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: { name: upgrade }\nspec: {}\n";
const PATIENCE: Duration = Duration::from_mins(5);

/// A build of the pilot.
struct Build {
    image: &'static str,
    program: PathBuf,
    /// What precedes the pilot's own arguments.
    prefix: &'static str,
}

impl Build {
    fn is_run_by(&self, pid: u32) -> bool {
        std::fs::read_link(format!("/proc/{pid}/exe")).is_ok_and(|program| program == self.program)
    }
}

/// What changes if a member's database restarts.
#[derive(Debug, PartialEq, Eq)]
struct Processes {
    pod_uid: String,
    launcher: u32,
    database: u32,
}

fn main() -> ExitCode {
    if let Some(code) = multicall::run_as_pilot() {
        return code;
    }
    let mut trials = Vec::new();
    for release in RELEASES {
        trials.push(trial(release, "model", upgrade_and_rollback));
        trials.push(trial(release, "postgresql", real_servers::postgresql_fails_over_in_a_mixed_mesh));
        trials.push(trial(release, "mysql", real_servers::mysql_ends_an_outage_in_a_mixed_mesh));
    }
    // One cluster at a time.
    let arguments = Arguments { test_threads: Some(1), ..Arguments::from_args() };
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// `test` gets the release's build, and then this checkout's.
fn trial(release: Release, database: &str, test: impl AsyncFnOnce(&Build, &Build) + Send + 'static) -> Trial {
    let run = move || {
        let Some(program) = release.pilot() else {
            return Ok(Completion::ignored_with("this clone lacks the release"));
        };
        let old = Build { image: "pilot:released", program, prefix: "" };
        let program = std::env::current_exe().expect("this program");
        let new = Build { image: "pilot:next", program, prefix: "pilot" };
        tokio::runtime::Runtime::new().expect("a runtime").block_on(test(&old, &new));
        Ok(Completion::Completed)
    };
    Trial::ignorable_test(format!("{database}_upgrades_from_{}_and_back", release.name()), run).with_ignored_flag(true)
}

async fn upgrade_and_rollback(old: &Build, new: &Build) {
    // It is removed only after a success, because it holds the logs.
    let directory = tempfile::tempdir().expect("a directory").keep();
    let wish = Wish { database: Some(&model::ENTRY), ..Wish::default() };
    let home = Home::take(&directory.join("s"), wish).expect("a sandbox directory");
    let script = directory.join("pilot");
    select(&script, old);
    let options = Options {
        layout: home.layout.clone(),
        replicas: 3,
        database: model::ENTRY.server(Progress::Shown).expect("a built-in server"),
        policy: POLICY.to_owned(),
        stock_timing: false,
        grace: 60,
        octet: home.made.octet,
        streaming: None,
        images: Vec::new(),
        pilot: Some(script.clone()),
    };
    let sandbox = Sandbox::start(options).await.expect("a sandbox");
    let formed = settle(&sandbox, 3, old).await;
    let mut writer = RowWriter::start(&model::ENTRY, sandbox.contacts(), WriterSettings::sparing());

    set_image(&sandbox, &script, new);
    assert_eq!(settle(&sandbox, 3, new).await, formed, "the upgrade restarted a database");

    // The new pilots write cluster state and state files, which the old ones must then read.
    sandbox.scale(4).expect("a scale-out");
    let grown = settle(&sandbox, 4, new).await;
    for (pod, processes) in &formed {
        assert_eq!(&grown[pod], processes, "the scale-out restarted {pod}");
    }

    set_image(&sandbox, &script, old);
    assert_eq!(settle(&sandbox, 4, old).await, grown, "the rollback restarted a database");

    writer.stop().await;
    let rows = writer.read_back().await.expect("the rows");
    assert!(rows.acknowledged > 0 && rows.missing.is_empty(), "{rows:?}");
    sandbox.shutdown().await;
    std::fs::remove_dir_all(&directory).expect("the sandbox directory is removed");
}

/// Makes containers that start from now on run this build. The sandbox has no images, so they all run one script.
fn select(script: &Path, build: &Build) {
    let next = script.with_extension("next");
    let text = format!("#!/bin/sh\nexec '{}' {} \"$@\"\n", build.program.display(), build.prefix);
    std::fs::write(&next, text).expect("a script");
    std::fs::set_permissions(&next, std::fs::Permissions::from_mode(0o755)).expect("an executable script");
    std::fs::rename(&next, script).expect("a rename");
}

fn set_image(sandbox: &Sandbox, script: &Path, build: &Build) {
    select(script, build);
    let path = format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{}", sandbox.set_name());
    let pod = json!({ "initContainers": [{ "name": PILOT, "image": build.image }] });
    let patch = json!({ "spec": { "template": { "spec": pod } } });
    sandbox.ask(Request::patch("admin", &path, PatchKind::Strategic, patch)).expect("a patched StatefulSet");
}

/// Waits until [`inspect`] succeeds.
async fn settle(sandbox: &Sandbox, members: usize, build: &Build) -> BTreeMap<String, Processes> {
    let started = Instant::now();
    loop {
        match inspect(sandbox, members, build).await {
            Ok(processes) => {
                println!("{members} members serve with {} after {:.0?}", build.image, started.elapsed());
                return processes;
            }
            Err(problem) => {
                let logs = sandbox.options().layout.root().join("logs");
                assert!(started.elapsed() < PATIENCE, "{problem}: see {}", logs.display());
            }
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Succeeds if all pilots run this build, see all members serve, and follow one idle coordinator.
async fn inspect(sandbox: &Sandbox, members: usize, build: &Build) -> Result<BTreeMap<String, Processes>, String> {
    let mut processes = BTreeMap::new();
    let mut coordinators = BTreeSet::new();
    for pod in sandbox.pods() {
        let name = &pod.name;
        let (Some(pilot), Some(&launcher)) = (pod.processes.get(PILOT), pod.processes.get(DATABASE)) else {
            return Err(format!("a container of {name} is not running"));
        };
        if !build.is_run_by(*pilot) {
            return Err(format!("{name} does not run {}", build.image));
        }
        let state = sandbox.state(&pod).await.ok_or(format!("{name} does not serve /state"))?;
        let coordinator = state.coordinator.ok_or(format!("{name} knows no coordinator"))?;
        if coordinator.degraded.is_some() || state.operation.is_some() {
            return Err(format!("{name} reports a degraded or busy coordinator"));
        }
        coordinators.insert(coordinator.pilot);
        let mut serving = BTreeMap::new();
        for member in state.members {
            if let Some(database) = member.database
                && database.phase == DatabasePhase::Serving
                && member.liveness == Liveness::Live
            {
                serving.insert(member.name.to_string(), database.pid);
            }
        }
        if serving.len() != members {
            return Err(format!("{name} sees {} of {members} members serve", serving.len()));
        }
        let database = serving.remove(name).flatten().ok_or(format!("{name} reports no database process"))?;
        processes.insert(pod.name, Processes { pod_uid: pod.uid, launcher, database });
    }
    if processes.len() != members || coordinators.len() != 1 {
        return Err(format!("{} pods follow the coordinators {coordinators:?}", processes.len()));
    }
    Ok(processes)
}
