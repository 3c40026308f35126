//! `pilot connect` runs the database's own client in a member's container, through `kubectl exec`.
//!
//! The API server logs the arguments of an exec, so a first one delivers the login on its standard input. It then
//! carries a heartbeat, because a container runtime lets a client and its locks outlive the terminal.

pub(super) mod container;

use super::cluster::live_state::LiveState;
use super::cluster::objects::{items, name_of};
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::cluster::{self, Cluster, KubeArgs, fetch, obstacles};
use super::output::text::quiet;
use super::output::{Done, Reply};
use crate::access::secrets::{Secrets, Stored};
use crate::access::users::USER_APPLIED;
use crate::http::summary::{Level, Summary};
use anyhow::Context;
use bootstrap::access::client::{ClientProgram, Login, Session};
use bootstrap::pod::{BIN_AT, CLIENT_TLS, CREDENTIALS, RUN_AT, SUPERUSER};
use clap::Args;
use protocol::primary::{ROLE_LABEL, RoleLabel};
use serde_json::Value;
use std::io::{IsTerminal, Read, Write};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

const POLL_EVERY: Duration = Duration::from_secs(1);
const HEARTBEAT_EVERY: Duration = Duration::from_secs(5);
const REPORT_EVERY: Duration = Duration::from_secs(15);
const EXPLAIN_WITHIN: Duration = Duration::from_secs(3);
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  pilot connect -n shop orders                          a shell on the primary, as the administrator
  pilot connect -n shop orders -u app -c 'SELECT 1'     one statement, as a declared user
  pilot connect -n shop orders --replica < report.sql   a script on a replica

It needs kubectl, and exits with the client's exit code.")]
pub(super) struct ConnectArgs {
    /// The cluster, or one of its pods. Default: the only cluster in the namespace.
    cluster: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// Connect to a replica that has caught up, instead of the primary.
    #[arg(long)]
    replica: bool,
    /// Log in as this declared user. Default: the administrator.
    #[arg(short, long, value_name = "NAME")]
    user: Option<String>,
    /// Log in with the `username` and `password` in this Secret.
    #[arg(long, value_name = "NAME", conflicts_with = "user")]
    secret: Option<String>,
    /// The database or keyspace. Default: that of the user.
    #[arg(short, long, value_name = "NAME")]
    database: Option<String>,
    /// Run this statement, and exit.
    #[arg(short, long, value_name = "STATEMENT")]
    command: Option<String>,
    /// How long to wait for a member that serves.
    #[arg(long, default_value = "5m", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Further arguments for the client.
    #[arg(last = true)]
    arguments: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
enum ConnectError {
    #[error("{wanted} is not ready{cause}. See `pilot why`")]
    NotReady { wanted: String, cause: String },
    #[error("the user {0:?} is not declared in `users`: to log in as another, name its Secret with --secret")]
    Undeclared(String),
    #[error(
        "the cluster has no administrator's Secret: create one with the entries `username` and `password`, and pass it as \
         --secret. An adopted server gets one when it moves to the chart (docs/tasks/adopt.md#move-to-the-helm-chart)"
    )]
    NoAdministrator,
    #[error("pod {0} started with a pilot that lacks this command: restart the members (docs/tasks/restart.md)")]
    OldLauncher(String),
    #[error("cannot open a session in pod {pod}: {reason}")]
    Exec { pod: String, reason: String },
}

pub(super) async fn run(args: ConnectArgs) -> Done {
    let output = session(args, Stdio::inherit(), Stdio::inherit()).await?;
    Ok(Reply::exit(container::exit_code(output.status.code())))
}

/// What a statement prints on the primary, with this Secret's login. The client's errors go to standard error.
pub(super) async fn query(kube: &KubeArgs, cluster: &str, secret: &str, statement: &str) -> anyhow::Result<String> {
    let args = ConnectArgs {
        cluster: Some(cluster.to_owned()),
        kube: kube.clone(),
        replica: false,
        user: None,
        secret: Some(secret.to_owned()),
        database: None,
        command: Some(statement.to_owned()),
        timeout: QUERY_TIMEOUT,
        arguments: Vec::new(),
    };
    let output = session(args, Stdio::null(), Stdio::piped()).await?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

async fn session(args: ConnectArgs, input: Stdio, output: Stdio) -> anyhow::Result<Output> {
    let cluster = Cluster::connect(&args.kube, args.cluster.as_deref()).await?;
    let secrets = cluster.secrets().await?;
    let pod = await_member(&args, &cluster, secrets.profile.has_primary).await?;
    let directory = format!("{RUN_AT}/client-{:016x}", rand::random::<u64>());
    let secret = login_secret(&args, &cluster, &secrets, &pod).await?;
    let program = client_program(&args, &secrets, secret, &pod, &directory).await?;
    let exec = |step: &str, has_terminal: bool| {
        let mut kubectl = Command::new("kubectl");
        kubectl.args(["exec", "--stdin", "--namespace", &cluster.namespace, name_of(&pod)]);
        kubectl.args(cluster::database(&pod).map(|name| format!("--container={name}")));
        kubectl.args(args.kube.kubeconfig.as_ref().map(|path| format!("--kubeconfig={}", path.display())));
        kubectl.args(args.kube.context.as_ref().map(|context| format!("--context={context}")));
        kubectl.args(has_terminal.then_some("--tty"));
        kubectl.args(["--", &format!("{BIN_AT}/pilot"), "client", step, &directory]);
        kubectl
    };
    let mut heartbeat = deliver(exec("prepare", false), &program, name_of(&pod))?;
    let is_interactive = args.command.is_none() && std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    let result = exec("run", is_interactive).stdin(input).stdout(output).stderr(Stdio::inherit()).output();
    heartbeat.kill()?;
    heartbeat.wait()?;
    Ok(result?)
}

/// A further sentence with what may hold the cluster up, according to Kubernetes or else to the pilots. Empty if neither knows.
async fn cause(cluster: &Cluster) -> String {
    let find = async {
        let pods = cluster.pods().await.ok()?;
        if let Some(obstacle) = obstacles::find(cluster, &pods).await.into_iter().next() {
            return Some(format!("Kubernetes reports: {obstacle}"));
        }
        let reach = |pod: &Value| Source::pod(cluster, pod, EXPLAIN_WITHIN);
        let document = LiveState::default().of_coordinator(Source::best_of(cluster, pods, reach)).await.ok()?;
        let state: PilotState = fetch::read(&document).ok()?;
        let summary = Summary::of(&state.document, &state.admin_view(), Some(&cluster.namespace));
        (summary.level != Level::Healthy).then(|| format!("Status: {}", quiet(&summary.headline)))
    };
    let found = tokio::time::timeout(EXPLAIN_WITHIN, find).await.ok().flatten();
    found.map(|cause| format!(". {}", cause.trim_end_matches('.'))).unwrap_or_default()
}

/// Polls until `find` has a result, and shows progress.
async fn wait_for<T>(
    cluster: &Cluster,
    wanted: String,
    timeout: Duration,
    find: impl AsyncFn() -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    let began = Instant::now();
    let mut next_report = Duration::ZERO;
    loop {
        if let Some(found) = find().await? {
            return Ok(found);
        }
        if began.elapsed() >= timeout {
            return Err(ConnectError::NotReady { wanted, cause: cause(cluster).await }.into());
        }
        if began.elapsed() >= next_report {
            eprintln!("waiting for {wanted} ({}s){}", next_report.as_secs(), cause(cluster).await);
            next_report += REPORT_EVERY;
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}

async fn await_member(args: &ConnectArgs, cluster: &Cluster, has_primary: bool) -> anyhow::Result<Value> {
    let named = args.cluster.as_deref().filter(|name| cluster.sets.iter().any(|set| cluster::owns(set, name)));
    let role = if args.replica { RoleLabel::Replica } else { RoleLabel::Primary }.as_str();
    let fits = |pod: &Value| match named {
        Some(name) => name_of(pod) == name && pod["status"]["phase"] == "Running",
        None => {
            let has_role = !has_primary || pod["metadata"]["labels"][ROLE_LABEL] == role;
            has_role && cluster::is_ready(pod) && pod["metadata"]["deletionTimestamp"].is_null()
        }
    };
    let any = || format!("a {} of {}", if has_primary { role } else { "member" }, cluster.name);
    let wanted = named.map_or_else(any, |name| format!("pod {name}"));
    wait_for(cluster, wanted, args.timeout, async || Ok(cluster.pods().await?.into_iter().find(fits))).await
}

async fn await_user(cluster: &Cluster, secrets: &Secrets, name: &str, timeout: Duration) -> anyhow::Result<Stored> {
    let user = secrets.spec.users.iter().find(|user| user.name == name);
    let user = user.ok_or_else(|| ConnectError::Undeclared(name.to_owned()))?;
    let applied = async || {
        let mut secret = secrets.read(&user.secret_name(&secrets.spec.cluster)).await?;
        Ok(secret.annotations().contains_key(USER_APPLIED).then_some(secret))
    };
    wait_for(cluster, format!("the user {name:?}"), timeout, applied).await
}

fn volume<'a>(pod: &'a Value, name: &str) -> &'a Value {
    items(&pod["spec"]["volumes"]).find(|volume| volume["name"] == name).unwrap_or(&Value::Null)
}

fn has_current_template(cluster: &Cluster, pod: &Value) -> bool {
    let revision = &pod["metadata"]["labels"]["controller-revision-hash"];
    cluster.sets.iter().any(|set| set["status"]["updateRevision"] == *revision)
}

/// The Secret to log in with, unless the member asks for no password.
async fn login_secret(
    args: &ConnectArgs,
    cluster: &Cluster,
    secrets: &Secrets,
    pod: &Value,
) -> anyhow::Result<Option<Stored>> {
    // While passwords are being turned on, the administrator exists only after the last member has restarted.
    let is_optional = secrets.spec.optional_passwords && has_current_template(cluster, pod);
    if is_optional && args.user.is_none() && args.secret.is_none() {
        return Ok(None);
    }
    let name = match (&args.user, args.secret.as_deref().or(volume(pod, SUPERUSER)["secret"]["secretName"].as_str())) {
        (Some(name), _) => return await_user(cluster, secrets, name, args.timeout).await.map(Some),
        (None, Some(secret)) => secret.to_owned(),
        (None, None) if volume(pod, CREDENTIALS).is_null() => return Ok(None),
        (None, None) => return Err(ConnectError::NoAdministrator.into()),
    };
    anyhow::ensure!(bootstrap::names::is_subdomain(&name), "{name:?} is not the name of a Secret");
    Ok(Some(secrets.read_provided(&name).await?))
}

/// The files of the client certificate's volume, which an injected cluster may project from several Secrets.
async fn tls_files(secrets: &Secrets, pod: &Value) -> anyhow::Result<Vec<(String, String)>> {
    let volume = volume(pod, CLIENT_TLS);
    let mut files = Vec::new();
    for source in items(&volume["projected"]["sources"]).chain([volume]).map(|source| &source["secret"]) {
        let Some(name) = source["secretName"].as_str().or(source["name"].as_str()) else { continue };
        let secret = secrets.read_provided(name).await?;
        for file in ["ca.crt", "tls.crt", "tls.key"] {
            let mapped =
                items(&source["items"]).find(|item| item["path"] == file).and_then(|item| item["key"].as_str());
            let entry = if source["items"].is_null() { Some(file) } else { mapped };
            if let Some(entry) = entry {
                files.push((file.to_owned(), secret.checked_text(entry)?.to_owned()));
            }
        }
    }
    Ok(files)
}

async fn client_program(
    args: &ConnectArgs,
    secrets: &Secrets,
    secret: Option<Stored>,
    pod: &Value,
    directory: &str,
) -> anyhow::Result<ClientProgram> {
    let login = match &secret {
        Some(secret) => Some(Login { username: secret.line("username")?, password: secret.line("password")? }),
        None => None,
    };
    let files = tls_files(secrets, pod).await?;
    let namespace = &secrets.namespace;
    let session = Session {
        host: &format!("{}.{}.{namespace}.svc", name_of(pod), pod["spec"]["subdomain"].as_str().unwrap_or_default()),
        address: pod["status"]["podIP"].as_str().unwrap_or_default(),
        service: &format!("{}.{namespace}.svc", secrets.spec.cluster),
        login,
        database: args.database.as_deref().or_else(|| secret.as_ref()?.line("database").ok()),
        has_tls: !files.is_empty(),
        directory,
        statement: args.command.as_deref(),
        arguments: &args.arguments,
    };
    let mut program = (secrets.profile.security.client)(&session)?;
    program.files.extend(files);
    Ok(program)
}

/// Returns the process that carries the heartbeat, once the container has stored the program.
fn deliver(mut kubectl: Command, program: &ClientProgram, pod: &str) -> anyhow::Result<Child> {
    let mut line = serde_json::to_string(program)?;
    let spawned = kubectl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child = spawned.context("cannot run kubectl, which must be in PATH")?;
    let mut input = child.stdin.take().context("kubectl has no standard input")?;
    std::thread::spawn(move || {
        while writeln!(input, "{line}").is_ok() {
            line.clear();
            std::thread::sleep(HEARTBEAT_EVERY);
        }
    });
    if child.stdout.as_mut().is_some_and(|output| output.read_exact(&mut [0]).is_ok()) {
        return Ok(child);
    }
    let reason = String::from_utf8_lossy(&child.wait_with_output()?.stderr).trim().to_owned();
    anyhow::ensure!(!reason.contains("unrecognized subcommand"), ConnectError::OldLauncher(pod.to_owned()));
    Err(ConnectError::Exec { pod: pod.to_owned(), reason }.into())
}
