//! The tour: a cluster is founded, grown, shrunk and hurt before the eyes of a newcomer, and the evidence is told.

use super::cli::called;
use super::client::{RowWriter, WriterSettings};
use super::home::{Home, Kind, Wish};
use super::running::{Plan, RunError, Running};
use super::show::events;
use super::show::tale::Tale;
use super::show::{Form, say};
use super::stop::Stop;
use crate::scenario::evidence::Evidence;
use crate::scenario::sandbox::{StoryError, backup, search, steps};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// The API is away for so long: two leases of the balanced policy.
const OUTAGE: Duration = Duration::from_secs(20);
/// Streaming is bounded, so that a decommission lasts long enough to be looked into.
const STREAMING: u32 = 1;
/// The pods' grace period in seconds. On a busy machine a decommission can take more than two minutes.
const GRACE: u64 = 180;

const CHAPTERS: [&str; 10] = [
    "create a cluster of three: the members join one at a time",
    "write numbered rows at QUORUM until the tour ends",
    "scale out to four",
    "scale in to three: one member decommissions",
    "kill -9 a database",
    "scale out to four again, reusing the PVC that was left behind",
    "scale in, and kill -9 the coordinator during the decommission",
    "stop the Kubernetes API for 20 s",
    "read back every acknowledged row",
    "take a backup, delete all data, and restore it",
];

const SEARCH_CHAPTERS: [&str; 11] = [
    CHAPTERS[0],
    "index numbered documents until the tour ends",
    CHAPTERS[2],
    "scale in to three: the shards move off one member",
    CHAPTERS[4],
    CHAPTERS[5],
    "scale in, and kill -9 the coordinator during the drain",
    "change a setting: the members restart, the elected manager last",
    CHAPTERS[7],
    "read back every acknowledged document",
    CHAPTERS[9],
];

fn is_search(database: Kind) -> bool {
    matches!(database, Kind::OpenSearch | Kind::Elasticsearch)
}

fn chapters(database: Kind) -> &'static [&'static str] {
    match database {
        Kind::Cassandra => &CHAPTERS,
        Kind::OpenSearch | Kind::Elasticsearch => &SEARCH_CHAPTERS,
        // It has no backups.
        Kind::Model => &CHAPTERS[..9],
    }
}

/// How the tour is told.
pub struct TourOptions {
    /// Its folder; `None` is a fresh one, removed at the end.
    pub dir: Option<PathBuf>,
    /// Do not remove a fresh folder.
    pub keep: bool,
    /// For programs.
    pub json: bool,
    /// The database.
    pub database: Kind,
    /// The second octet of addresses.
    pub octet: Option<u8>,
}

/// Runs the tour to its end.
///
/// # Errors
/// When it cannot begin.
pub async fn run(options: TourOptions) -> Result<ExitCode, RunError> {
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
        tell(&introduction(options.database, &dir, options.dir.is_some() || options.keep));
    }
    let plan = Plan { home, replicas: 3, policy: None, grace: GRACE, streaming: Some(STREAMING) };
    let footer = "Ctrl-C or q ends the tour: databases drain and all processes stop".to_owned();
    let mut running = Running::start(plan, form, Tale::new(chapters(options.database)), footer, stop.clone()).await?;
    let result = tokio::select! {
        result = story(&mut running, options.database) => result,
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

async fn story(running: &mut Running, database: Kind) -> Result<(), StoryError> {
    let is_search = is_search(database);
    let tale = running.tale.clone();
    let stage = &mut running.stage;
    let next = || {
        tale.send_modify(|tale| {
            tale.end(true);
            tale.begin();
        })
    };
    next();
    steps::form(stage, 3).await?;
    next();
    stage.say("the client keeps writing until the end; its row count is shown above");
    let settings = if is_search { search::admin(stage)? } else { WriterSettings::default() };
    stage.start_writing(settings);
    running.rows.send_replace(stage.writer.as_ref().map(RowWriter::count));
    steps::first_rows(stage).await?;
    next();
    steps::scale(stage, 4).await?;
    next();
    steps::scale(stage, 3).await?;
    next();
    let victim = stage.seen().pods.get(1).map(|p| p.name.clone()).unwrap_or_default();
    steps::kill_database(stage, &victim).await?;
    next();
    steps::scale(stage, 4).await?;
    next();
    if is_search {
        search::scaling::kill_coordinator_while_draining(stage).await?;
        next();
        search::restarts::roll(stage).await?;
    } else {
        steps::kill_coordinator_while_leaving(stage, 3).await?;
    }
    next();
    steps::api_outage(stage, OUTAGE).await?;
    next();
    steps::settle_accounts(stage).await?;
    if database != Kind::Model {
        next();
        backup::delete_and_restore(stage).await?;
    }
    tale.send_modify(|tale| tale.end(true));
    Ok(())
}

fn tell(lines: &[String]) {
    if let Err(error) = say(lines) {
        tracing::warn!(%error, "cannot write to standard output");
    }
}

fn introduction(database: Kind, dir: &Path, kept: bool) -> Vec<String> {
    let what = match database {
        Kind::Cassandra => "real Apache Cassandra",
        Kind::OpenSearch => "real OpenSearch",
        Kind::Elasticsearch => "real Elasticsearch",
        Kind::Model => "the model database (a small built-in store)",
    };
    let fate = if kept { "kept" } else { "removed at the end unless you pass --keep" };
    let mut lines = vec![
        format!("The tour runs {what} as local processes,"),
        "each with a pilot, against a small built-in Kubernetes API server. In about five".to_owned(),
        "minutes it will:".to_owned(),
        String::new(),
    ];
    lines.extend(chapters(database).iter().enumerate().map(|(n, title)| format!("  {}. {title}", n + 1)));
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
