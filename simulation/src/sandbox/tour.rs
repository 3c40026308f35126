//! The tour: a cluster is founded, grown, shrunk and hurt before the eyes of a newcomer, and the evidence is told.

use super::chapters::{Chapter, Tour};
use super::cli::called;
use super::home::{Home, Wish};
use super::running::{Plan, RunError, Running};
use super::show::events;
use super::show::tale::Tale;
use super::show::{Form, say};
use super::stop::Stop;
use crate::database::Entry;
use crate::scenario::evidence::Evidence;
use crate::scenario::sandbox::{StoryError, steps};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Streaming is bounded, so that a decommission lasts long enough to be looked into.
const STREAMING: u32 = 1;
/// The pods' grace period in seconds. On a busy machine a decommission can take more than two minutes.
const GRACE: u64 = 180;

/// How the tour is told.
pub struct TourOptions {
    /// Its folder; `None` is a fresh one, removed at the end.
    pub dir: Option<PathBuf>,
    /// Do not remove a fresh folder.
    pub keep: bool,
    /// For programs.
    pub json: bool,
    /// The database.
    pub database: &'static Entry,
    /// The second octet of addresses.
    pub octet: Option<u8>,
}

/// Runs the tour to its end.
///
/// # Errors
/// When it cannot begin.
pub async fn run(options: TourOptions) -> Result<ExitCode, RunError> {
    let chapters = options.database.tour.chapters;
    run_chapters(options, chapters, 3).await
}

/// Runs these chapters on a new cluster of this size.
pub(super) async fn run_chapters(
    options: TourOptions,
    chapters: &'static [Chapter],
    replicas: u32,
) -> Result<ExitCode, RunError> {
    let tour = Tour { chapters, ..options.database.tour };
    let stop = Stop::listen().map_err(|source| RunError::System { doing: "install signal handlers", source })?;
    let form = Form::choose(options.json);
    // Removed when it is dropped, also when something fails.
    let mut temporary = None;
    let dir = match &options.dir {
        Some(dir) => dir.clone(),
        None => {
            let fresh = tempfile::Builder::new()
                .prefix("pilotmesh-tour-")
                .tempdir()
                .map_err(|source| RunError::System { doing: "create a temporary directory", source })?;
            let path = fresh.path().to_owned();
            temporary = Some(fresh);
            path
        }
    };
    let home = Home::take(&dir, Wish { database: Some(options.database), fresh: false, octet: options.octet })?;
    if home.returning {
        return Err(RunError::System {
            doing: "start the tour",
            source: std::io::Error::other(format!(
                "{} already contains a sandbox, and the tour needs an empty one: choose another directory with \
                 --dir, or resume that sandbox with `sandbox up`",
                dir.display()
            )),
        });
    }
    if form != Form::Json {
        tell(&introduction(tour, &dir, options.dir.is_some() || options.keep));
    }
    let plan = Plan { home, replicas, policy: None, grace: GRACE, streaming: Some(STREAMING) };
    let footer = "Ctrl-C or q ends the tour: databases drain and all processes stop".to_owned();
    let titles: Vec<&str> = tour.chapters.iter().map(|chapter| chapter.title).collect();
    let mut running = Running::start(plan, form, Tale::new(&titles), footer, stop.clone()).await?;
    let result = tokio::select! {
        result = story(&mut running, tour.chapters) => result,
        () = stop.wanted(1) => Err(StoryError::Wrong("the tour was interrupted".to_owned())),
    };
    if let Err(error) = &result {
        running.stage.say(error.to_string());
    }
    running.tale.send_modify(|tale| tale.end(result.is_ok()));
    steps::judge_epochs(&mut running.stage);
    steps::judge_restarts(&mut running.stage, 1);
    let evidence = running.stage.evidence.clone();
    let (home, killed) = running.end(&stop).await;
    let fault = result.err().map(|e| e.to_string());
    let good = fault.is_none() && evidence.is_good() && killed.is_empty();
    match form {
        Form::Json => {
            tell(&[events::evidence(&evidence, fault.as_deref()).to_string()]);
            tell(&[serde_json::json!({ "event": "stopped" }).to_string()]);
        }
        Form::Screen | Form::Lines => tell(&conclusion(&evidence, fault.as_deref(), &killed, good)),
    }
    let kept = match temporary {
        Some(temporary) if options.keep => Some(temporary.keep()),
        Some(_removed) => None,
        None => Some(dir),
    };
    if let (Some(dir), true) = (kept, form != Form::Json) {
        tell(&where_it_lies(&dir));
    }
    drop(home);
    Ok(if good { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn story(running: &mut Running, chapters: &[Chapter]) -> Result<(), StoryError> {
    for chapter in chapters {
        running.tale.send_modify(|tale| {
            tale.end(true);
            tale.begin();
        });
        (chapter.run)(running).await?;
    }
    running.tale.send_modify(|tale| tale.end(true));
    Ok(())
}

fn tell(lines: &[String]) {
    if let Err(error) = say(lines) {
        tracing::warn!(%error, "cannot write to standard output");
    }
}

fn introduction(tour: Tour, dir: &Path, kept: bool) -> Vec<String> {
    let what = tour.subject;
    let fate = if kept { "kept" } else { "removed at the end unless you pass --keep" };
    let mut lines = vec![
        format!("The tour runs {what} as local processes,"),
        "each with a pilot, against a small built-in Kubernetes API server. In about five".to_owned(),
        "minutes it will:".to_owned(),
        String::new(),
    ];
    lines.extend(tour.chapters.iter().enumerate().map(|(n, chapter)| format!("  {}. {}", n + 1, chapter.title)));
    lines.push(String::new());
    lines.push("and then print the results. Ctrl-C stops the tour and all its processes.".to_owned());
    lines.push(format!("Data and logs: {} ({fate})", dir.display()));
    lines.push(String::new());
    lines
}

fn conclusion(evidence: &Evidence, fault: Option<&str>, killed: &[String], good: bool) -> Vec<String> {
    let mut lines = vec![String::new(), evidence.render()];
    if let Some(fault) = fault {
        lines.push(format!("The tour did not finish: {fault}"));
    }
    for process in killed {
        lines.push(format!("This process did not exit and was killed: {process}"));
    }
    lines.push(if good {
        "All checks passed.".to_owned()
    } else {
        "The tour failed: see the errors above and any lines marked with !.".to_owned()
    });
    lines
}

fn where_it_lies(dir: &Path) -> Vec<String> {
    let dir = dir.display();
    vec![
        String::new(),
        format!("data      {dir}/volumes"),
        format!("logs      {dir}/logs"),
        format!("objects   {dir}/objects.json"),
        format!("resume    {} up --dir {dir}", called()),
    ]
}
