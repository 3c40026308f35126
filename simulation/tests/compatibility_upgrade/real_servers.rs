//! The upgrade and its rollback on real servers, each with a failure and a backup while the pilots are of two releases.

use crate::{Build, PATIENCE, POLICY, select, set_image, settle};
use bootstrap::pod::PILOT;
use serde_json::Value;
use simulation::database::Server;
use simulation::database::{mysql, postgresql};
use simulation::sandbox::distribution::Progress;
use simulation::sandbox::engine::{Options, Sandbox};
use simulation::sandbox::layout::Layout;
use simulation::sandbox::process::Signal;
use simulation::scenario::runner::{Needs, Scenario};
use simulation::scenario::sandbox::backup::{backup, pilot};
use simulation::scenario::sandbox::{Snapshot, Stage, StoryError};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

type Story = Scenario<Stage, Result<(), StoryError>>;

pub(crate) async fn postgresql_fails_over_in_a_mixed_mesh(old: &Build, new: &Build) {
    let server = tokio::task::block_in_place(|| postgresql::Setup::Plain.server(Progress::Shown)).expect("PostgreSQL");
    let case = Case {
        server,
        smoke: postgresql::lines::SMOKE,
        half_upgraded: postgresql::lines::HALF_UPGRADED,
        failure: "killed_primary_is_succeeded",
        octet: 28,
    };
    case.run(old, new).await;
}

pub(crate) async fn mysql_ends_an_outage_in_a_mixed_mesh(old: &Build, new: &Build) {
    let server = tokio::task::block_in_place(|| mysql::Setup::Plain.server(Progress::Shown)).expect("MySQL");
    let case = Case {
        server,
        smoke: mysql::lines::SMOKE,
        half_upgraded: &[],
        failure: "group_restarts_without_a_pod_event",
        octet: 29,
    };
    case.run(old, new).await;
}

struct Case {
    server: Arc<dyn Server>,
    /// Its setup forms the cluster and starts a writer, and its checks read every acknowledged row back.
    smoke: &'static [Story],
    /// These run while only the primary's pilot is of the earlier release.
    half_upgraded: &'static [Story],
    /// The name of a scenario in `smoke`.
    failure: &'static str,
    octet: u8,
}

impl Case {
    async fn run(self, old: &Build, new: &Build) {
        // It is removed only after a success, because it holds the logs.
        let directory = tempfile::tempdir().expect("a directory").keep();
        // The server may run as another user.
        std::fs::set_permissions(&directory, std::fs::Permissions::from_mode(0o755)).expect("an open directory");
        println!("the logs are in {}", directory.display());
        let old = &copied_to(old, &directory.join("old"));
        let new = &copied_to(new, &directory.join("new"));
        let script = directory.join("pilot");
        select(&script, old);
        let options = Options {
            layout: Layout::new(directory.join("s")),
            replicas: 3,
            database: Arc::clone(&self.server),
            policy: POLICY.to_owned(),
            stock_timing: false,
            grace: 60,
            octet: self.octet,
            streaming: None,
            images: Vec::new(),
            pilot: Some(caller_of(&script)),
        };
        let sandbox = Sandbox::start(options).await.expect("a sandbox");
        let mut owned = Stage::new(sandbox);
        let stage = &mut owned;
        self.play(stage, |(needs, ..)| *needs == Needs::Setup).await;

        for (build, checks) in [(new, self.half_upgraded), (old, &[][..])] {
            replace_all_but_the_primary(stage, &script, build).await;
            for (_, name, body) in checks {
                body(stage).await.unwrap_or_else(|error| panic!("{name}: {error}"));
            }
            self.play(stage, |(_, name, _)| *name == self.failure).await;
            backup(stage, "create").await.expect("a backup in the mixed mesh");

            let before = stage.until("three members", PATIENCE, |seen| seen.is_settled(3)).await.expect("members");
            set_image(&stage.sandbox, &script, build);
            settle(&stage.sandbox, 3, build).await;
            assert_eq!(databases(&stage.seen()), databases(&before), "{} restarted a database", build.image);
        }

        backup(stage, "verify latest").await.expect("an intact backup");
        // Other suites judge the pauses of the writes.
        stage.excuse_since(Duration::ZERO, PATIENCE).await.expect("further writes");
        self.play(stage, |(needs, ..)| *needs == Needs::Check).await;
        owned.sandbox.shutdown().await;
        std::fs::remove_dir_all(&directory).expect("the sandbox directory is removed");
    }

    async fn play(&self, stage: &mut Stage, is_wanted: impl Fn(&Story) -> bool) {
        let stories: Vec<&Story> = self.smoke.iter().filter(|story| is_wanted(story)).collect();
        assert!(!stories.is_empty(), "the smoke test lacks a scenario");
        for (_, name, body) in stories {
            println!("{name}");
            body(stage).await.unwrap_or_else(|error| panic!("{name}: {error}"));
        }
    }
}

/// The same build, at a path that the server's user can reach.
fn copied_to(build: &Build, program: &Path) -> Build {
    std::fs::copy(&build.program, program).expect("a copy of the pilot");
    Build { program: program.to_owned(), ..*build }
}

/// A script that calls this one. For a server of another user, the sandbox keeps a copy of its program, which a later `select` would miss.
fn caller_of(script: &Path) -> PathBuf {
    let caller = script.with_file_name("call-pilot");
    std::fs::write(&caller, format!("#!/bin/sh\nexec '{}' \"$@\"\n", script.display())).expect("a script");
    std::fs::set_permissions(&caller, std::fs::Permissions::from_mode(0o755)).expect("an executable script");
    caller
}

/// Leaves the mesh as an upgrade does before its last step. The template stays, so the coordinator does not go on.
async fn replace_all_but_the_primary(stage: &Stage, script: &Path, build: &Build) {
    let status = status(stage).await;
    let primary = status["primary"]["name"].as_str().expect("a primary");
    select(script, build);
    for pod in stage.seen().pods.iter().filter(|pod| pod.name != primary) {
        assert!(stage.sandbox.signal(&pod.name, PILOT, Signal::Term));
        let is_replaced = |seen: &Snapshot| {
            let now = seen.pods.iter().find(|now| now.name == pod.name);
            let pid = now.and_then(|now| now.processes.get(PILOT));
            pid.is_some_and(|pid| build.is_run_by(*pid)) && seen.is_settled(3) && seen.coordinator().is_some()
        };
        stage.until("the replaced pilot", PATIENCE, is_replaced).await.expect("a mixed mesh");
    }
    println!("all pilots but that of {primary} run {}", build.image);
}

/// `pilot status` exits with 3 until the successor of a coordinator that was just replaced has its votes.
async fn status(stage: &Stage) -> Value {
    let started = Instant::now();
    loop {
        match pilot(stage, &["status"]).await {
            Ok(status) => return status,
            Err(error) => assert!(started.elapsed() < Duration::from_secs(30), "no status: {error}"),
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Each pod's UID, and the child of its launcher.
fn databases(seen: &Snapshot) -> Vec<(&str, Option<u32>)> {
    seen.pods.iter().map(|pod| (pod.uid.as_str(), seen.database_pid(&pod.name))).collect()
}
