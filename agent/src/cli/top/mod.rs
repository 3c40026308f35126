//! `pilot top`: what a member's server is doing now.

mod blocking;
pub(super) mod channel;
mod chart;
mod screen;
#[cfg(test)]
mod tests;
mod view;

use super::cluster::KubeArgs;
use super::cluster::member::Member;
use super::operands::narrow_to_member;
use super::output::paint::Paint;
use super::output::{Done, Output, Reply, document, question, say};
use crate::runtime::top::{Refusal, Request};
use anyhow::ensure;
use channel::Channel;
use clap::Args;
use driver_core::top::Snapshot;
use futures_util::{StreamExt, stream};
use screen::Screen;
use serde_json::{Value, json};
use std::io::IsTerminal;
use std::time::{Duration, SystemTime};
use view::{View, escaped, handle};

/// With `--all`, so many members are read at a time, and each section has so many rows.
const PARALLEL: usize = 8;
const ROWS_OF_EACH: usize = 6;

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  pilot top -n shop orders                          a live view of the primary; q ends it
  pilot top -n shop orders --all                    one reading of every member
  pilot top -n shop orders-1 --once -o wide         every session of one member, with longer statements
  pilot top -n shop orders-0 --kill 4711@9f2c41d7   end that session, after a confirmation

It needs kubectl, and the permission to create pods/exec. Statements can hold your users' data.")]
pub(super) struct TopArgs {
    /// The cluster, for its primary, or one of its pods. Default: the only cluster in the namespace.
    cluster: Option<String>,
    /// The member, if the first operand is its cluster.
    #[arg(hide = true)]
    member: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Print one reading, and exit. This is the default without a terminal, and with another format than text.
    #[arg(long)]
    once: bool,
    /// Print one reading of every member, the primary first.
    #[arg(long, conflicts_with = "kill")]
    all: bool,
    /// The time between two readings, from 1s to 1m.
    #[arg(long, default_value = "2s", value_parser = interval)]
    interval: Duration,
    /// End this session, and roll back its transaction.
    #[arg(long, value_name = "SESSION", allow_hyphen_values = true)]
    kill: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short, long, requires = "kill")]
    yes: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

fn interval(text: &str) -> anyhow::Result<Duration> {
    let interval = humantime::parse_duration(text)?;
    ensure!((1..=60).contains(&interval.as_secs()), "write a time from 1s to 1m");
    Ok(interval)
}

pub(super) async fn run(mut args: TopArgs) -> Done {
    narrow_to_member(&mut args.kube, args.cluster.as_mut(), args.member.as_deref()).await?;
    if args.all {
        return all_members(&args).await;
    }
    let (member, mut channel) = connect(&args).await?;
    let snapshot = channel.ask(&Request::Snapshot).await?;
    if let Some(wanted) = &args.kill {
        drop(channel);
        return kill(&args, &member, &snapshot, wanted).await;
    }
    if !args.once && args.output == Output::Text && std::io::stdout().is_terminal() {
        let mut screen = Screen::open()?;
        return tokio::select! {
            result = watch(&args, member, channel, snapshot) => result,
            () = screen.quit() => Ok(Reply::default()),
        };
    }
    let text = match args.output {
        Output::Text | Output::Wide => view(&member, args.output == Output::Wide).render(&snapshot, view::USUAL_ROWS),
        Output::Json | Output::Yaml => serialized(&report(&member, &snapshot), args.output)?,
    };
    Ok(Reply::text(text))
}

/// A member that does not answer hides no other. It fails only if none does.
async fn all_members(args: &TopArgs) -> Done {
    let members = Member::find(&args.kube, args.cluster.as_deref()).await?.all().await?;
    let read = async |member: &Member| Channel::open(member)?.ask(&Request::Snapshot).await;
    let readings: Vec<anyhow::Result<Snapshot>> = stream::iter(&members).map(&read).buffered(PARALLEL).collect().await;
    let has_answer = readings.iter().any(Result::is_ok);
    let mut texts = Vec::new();
    let mut reports = Vec::new();
    let mut shown = Vec::new();
    for (member, reading) in members.iter().zip(readings) {
        match reading {
            Ok(mut snapshot) => {
                reports.push(report(member, &snapshot));
                // Every pilot reports on the whole cluster.
                snapshot.findings.retain(|finding| !shown.contains(finding));
                shown.extend(snapshot.findings.iter().cloned());
                texts.push(view(member, args.output == Output::Wide).render(&snapshot, ROWS_OF_EACH));
            }
            Err(error) => {
                let error = format!("{error:#}");
                texts.push(format!("{}\nerror: {}\n", view(member, false).title, escaped(&error)));
                reports.push(json!({ "pod": member.name(), "error": error }));
            }
        }
    }
    let text = match args.output {
        Output::Text | Output::Wide => texts.join(&format!("\n{}\n", "─".repeat(72))),
        Output::Json | Output::Yaml => serialized(&json!({ "members": reports }), args.output)?,
    };
    say(&text)?;
    ensure!(has_answer, "no member has answered: see `pilot status`");
    Ok(Reply::default())
}

/// What the sessions of this member wait to lock, as an escaped clause.
pub(super) async fn locked_objects(kube: &KubeArgs, pod: &str) -> anyhow::Result<Option<String>> {
    let member = Member::find(kube, Some(pod)).await?;
    let snapshot = Channel::open(&member)?.ask(&Request::Snapshot).await?;
    Ok(blocking::locked_objects(&snapshot.sessions).map(|objects| escaped(&objects)))
}

async fn connect(args: &TopArgs) -> anyhow::Result<(Member, Channel)> {
    let member = Member::find(&args.kube, args.cluster.as_deref()).await?;
    let channel = Channel::open(&member)?;
    Ok((member, channel))
}

fn now() -> String {
    humantime::format_rfc3339_seconds(SystemTime::now()).to_string()
}

fn view(member: &Member, is_wide: bool) -> View<'_> {
    let role = member.role().map(|role| format!(" ({role})")).unwrap_or_default();
    View {
        pod: member.name(),
        title: format!("{}/{}{role} at {}", member.cluster.namespace, member.name(), now()),
        arguments: member.arguments(),
        paint: Paint::for_stdout(),
        is_wide,
        width: screen::size().map(|size| size.columns),
    }
}

async fn watch(args: &TopArgs, mut member: Member, mut channel: Channel, mut snapshot: Snapshot) -> Done {
    loop {
        screen::draw(|rows| view(&member, false).render(&snapshot, rows))?;
        tokio::time::sleep(args.interval).await;
        let mut reading = channel.ask(&Request::Snapshot).await;
        // The role may have moved. While the API is down, the open channel still serves.
        let lookup = tokio::time::timeout(args.interval, member.is_outdated(args.cluster.as_deref()));
        let mut reconnects = lookup.await.unwrap_or(false);
        while reconnects || reading.is_err() {
            if let Err(error) = &reading {
                screen::draw(|_| format!("{}: retrying\n{}\n", now(), escaped(&format!("{error:#}"))))?;
                tokio::time::sleep(args.interval).await;
            }
            reconnects = false;
            reading = async {
                (member, channel) = connect(args).await?;
                channel.ask(&Request::Snapshot).await
            }
            .await;
        }
        snapshot = reading?;
    }
}

fn report(member: &Member, snapshot: &Snapshot) -> Value {
    let mut sessions = Vec::new();
    for entry in blocking::order(&snapshot.sessions) {
        let mut session = json!(entry.session);
        session["session"] = handle(member.name(), entry.session).into();
        session["blocks"] = entry.blocks.into();
        sessions.push(session);
    }
    json!({
        "namespace": member.cluster.namespace,
        "cluster": member.cluster.name,
        "pod": member.name(),
        "role": member.role(),
        "time": now(),
        "sessions": sessions,
        "tables": snapshot.tables,
        "notes": snapshot.notes,
        "findings": snapshot.findings,
        "waits": snapshot.waits,
    })
}

/// JSON itself escapes only the first 32 control characters.
fn serialized(value: &Value, output: Output) -> anyhow::Result<String> {
    let mut text = String::new();
    for character in document(value, output)?.chars() {
        if view::steers_terminal(character) && !['\n', '\t'].contains(&character) {
            text.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            text.push(character);
        }
    }
    Ok(text)
}

async fn kill(args: &TopArgs, member: &Member, snapshot: &Snapshot, wanted: &str) -> Done {
    let pod = member.name();
    let session = snapshot.sessions.iter().find(|session| session.id == wanted || handle(pod, session) == wanted);
    let session = session.ok_or_else(|| Refusal::Gone(escaped(wanted)))?;
    let name = escaped(&handle(pod, session));
    ensure!(!session.protected, Refusal::Protected(name));
    eprint!("{}", view::describe(session));
    if args.yes {
        ensure!(session.id != wanted, "the server reuses IDs, so --yes needs the whole name: this session is {name}");
    } else {
        question::ask(&format!("End session {name} on {pod}?"))?;
    }
    let request = Request::End { id: session.id.clone(), incarnation: session.incarnation.clone() };
    Channel::open(member)?.ask(&request).await?;
    let text = match args.output {
        Output::Text | Output::Wide => format!("ended session {name} on {pod}\n"),
        Output::Json | Output::Yaml => serialized(&json!({ "pod": pod, "ended": name }), args.output)?,
    };
    Ok(Reply::text(text))
}
