//! A Django application that keeps running through a rollout, a failover and a restore. It knows only the write Service.

use super::backup::restore_with_approval;
use super::operations::rolling_restart;
use super::{Inspector, eventually};
use crate::sandbox::distribution::Progress;
use crate::sandbox::distribution::conda::Release;
use crate::sandbox::routing::Routing;
use crate::sandbox::write_service::WriteService;
use crate::scenario::sandbox::backup::backup;
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::PathBuf;
use std::time::Instant;
use tokio::process::{Child, Command};

const PROGRAM: &str = include_str!("../../../../assets/django/shop.py");
/// As in the program.
const THREADS: usize = 4;

/// The entry of Django's `DATABASES` without a host and port, and the Python that has its driver.
pub(crate) struct Backend {
    pub(crate) settings: Value,
    pub(crate) python: Release,
}

pub(crate) async fn application_survives<D: Inspector>(
    stage: &mut Stage,
    backend: Backend,
    fail_over: impl AsyncFnOnce(&mut Stage) -> Result<(), StoryError>,
) -> Result<(), StoryError> {
    D::await_clean(stage).await?;
    let shop = Shop::install(stage, backend).await?;
    eventually(async || must(Routing::of(&stage.sandbox).endpoint().is_some(), "the Service has no endpoint")).await?;
    run_to_end(&mut shop.command("migrate")).await?;
    let _server = shop.serve()?;
    shop.await_commits().await?;

    let step = shop.begin("rollout")?;
    rolling_restart::<D>(stage).await?;
    shop.finish(stage, step, &shop.log()?.users).await?;

    let step = shop.begin("failover")?;
    fail_over(stage).await?;
    shop.finish(stage, step, &shop.log()?.users).await?;

    restore::<D>(stage, &shop).await
}

async fn restore<D: Inspector>(stage: &mut Stage, shop: &Shop) -> Result<(), StoryError> {
    let step = shop.begin("restore")?;
    let saved = shop.log()?.users;
    backup(stage, "create").await?;
    // These commits may have begun during the backup.
    shop.await_commits().await?;
    let earlier = shop.log()?.users;
    shop.await_commits().await?;
    let later = &shop.log()?.users - &earlier;

    restore_with_approval(stage, "restore latest --replace").await?;
    backup(stage, "wait").await?;
    D::await_clean(stage).await?;
    shop.finish(stage, step, &saved).await?;
    must(shop.stored_users().await?.is_disjoint(&later), "a user that was created after the backup is still there")
}

struct Shop {
    python: PathBuf,
    settings: Value,
    log: PathBuf,
    _service: WriteService,
}

/// What the application has printed so far.
#[derive(Default)]
struct Log {
    /// The users whose transactions were acknowledged.
    users: BTreeSet<String>,
    commits: [usize; THREADS],
    errors: Vec<String>,
}

struct Step {
    name: &'static str,
    begun: Instant,
    earlier_errors: usize,
}

impl Shop {
    async fn install(stage: &Stage, backend: Backend) -> Result<Self, StoryError> {
        let Backend { mut settings, python } = backend;
        let found = tokio::task::spawn_blocking(move || python.find(Progress::Shown)).await.map_err(failed)?;
        let service = WriteService::start(Routing::of(&stage.sandbox)).await.map_err(failed)?;
        settings["HOST"] = json!(service.address.ip());
        settings["PORT"] = json!(service.address.port());
        Ok(Self {
            python: found.map_err(failed)?.bin.join(python.program),
            settings,
            log: stage.sandbox.options().layout.root().join("django.log"),
            _service: service,
        })
    }

    fn command(&self, name: &str) -> Command {
        let mut command = Command::new(&self.python);
        command.args(["-I", "-c", PROGRAM, name]).env("SHOP_DATABASE", self.settings.to_string());
        command
    }

    fn serve(&self) -> Result<Child, StoryError> {
        let log = File::create(&self.log).map_err(failed)?;
        let warnings = File::create(self.log.with_extension("stderr")).map_err(failed)?;
        self.command("serve").stdout(log).stderr(warnings).kill_on_drop(true).spawn().map_err(failed)
    }

    fn log(&self) -> Result<Log, StoryError> {
        let text = fs::read_to_string(&self.log).map_err(failed)?;
        let mut log = Log::default();
        for line in text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')) {
            match line.split_once(" ok ") {
                Some((thread, user)) if !thread.contains(' ') => {
                    let count = thread.parse().ok().and_then(|thread: usize| log.commits.get_mut(thread));
                    *count.ok_or_else(|| failed(format!("unknown thread in {line:?}")))? += 1;
                    log.users.insert(user.to_owned());
                }
                Some(_) | None => log.errors.push(line.to_owned()),
            }
        }
        Ok(log)
    }

    /// Waits until every thread has committed again, so that none hangs or keeps a useless connection.
    async fn await_commits(&self) -> Result<(), StoryError> {
        let before = self.log()?.commits;
        eventually(async || {
            let log = self.log()?;
            let all_commit = log.commits.iter().zip(before).all(|(now, before)| *now > before);
            must(all_commit, format!("a thread commits nothing; the last error: {:?}", log.errors.last()))
        })
        .await
    }

    async fn stored_users(&self) -> Result<BTreeSet<String>, StoryError> {
        let printed = run_to_end(&mut self.command("users")).await?;
        Ok(String::from_utf8_lossy(&printed).lines().map(str::to_owned).collect())
    }

    fn begin(&self, name: &'static str) -> Result<Step, StoryError> {
        Ok(Step { name, begun: Instant::now(), earlier_errors: self.log()?.errors.len() })
    }

    /// Checks that the application works without a restart, and that the database has these users.
    async fn finish(&self, stage: &mut Stage, step: Step, users: &BTreeSet<String>) -> Result<(), StoryError> {
        self.await_commits().await?;
        let missing = users - &self.stored_users().await?;
        must(missing.is_empty(), format!("{} acknowledged users are missing after the {}", missing.len(), step.name))?;
        let errors = self.log()?.errors.len() - step.earlier_errors;
        let seen = format!("all {} users are stored, and {errors} requests failed", users.len());
        stage.evidence.step(&format!("Django through a {}", step.name), step.begun.elapsed(), None, seen);
        Ok(())
    }
}
