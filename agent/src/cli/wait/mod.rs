//! `pilot wait`: returns once the database serves with what was deployed.

mod pods;

use super::cluster::live_state::LiveState;
use super::cluster::objects::{self, name_of};
use super::cluster::source::Source;
use super::cluster::state::PilotState;
use super::cluster::{self, Cluster, KubeArgs, fetch, obstacles};
use super::output::report::Report;
use super::output::text::quiet;
use super::output::{Done, Output};
use crate::access::applied::{self, DECLARATIONS_APPLIED};
use crate::access::secrets::Secrets;
use crate::access::users::is_applied;
use crate::http::summary::{Level, Summary, site};
use anyhow::bail;
use bootstrap::access::AccessSpec;
use clap::{Args, ValueEnum};
use policies::plan::Rule;
use policies::reconcile::conditions::{IMPORTED, USERS_NOT_APPLIED};
use policies::world::SetFacts;
use policies::world::declared_size::MEMBERS;
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;
use serde_json::Value;
use std::time::Duration;
use steps::kubernetes::translate;
use tokio::time::{Instant, sleep, timeout_at};

const POLL_EVERY: Duration = Duration::from_secs(1);
const PILOT_TIMEOUT: Duration = Duration::from_secs(5);
/// One check is finished even if the timeout is shorter.
const SHORTEST_CHECK: Duration = Duration::from_secs(15);
const LONGEST_WAIT: Duration = Duration::from_hours(24 * 365);

#[derive(Debug, Args)]
#[command(
    after_help = "Prints what it waits for on standard error. Exits with 1 at the timeout, with the last reason."
)]
pub(super) struct WaitArgs {
    /// The cluster. Default: the only one in the namespace.
    cluster: Option<String>,
    /// What to wait for.
    #[arg(long = "for", value_enum, default_value_t = Goal::Rollout)]
    goal: Goal,
    /// How long to wait. `0s` checks once.
    #[arg(long, default_value = "10m", value_parser = humantime::parse_duration)]
    timeout: Duration,
    /// Query the pilots at their pods' addresses, as a Job in the same Kubernetes cluster can.
    #[arg(long)]
    direct: bool,
    #[command(flatten)]
    kube: KubeArgs,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Goal {
    /// The requested number of members serve in up-to-date pods, and the database has everything that is declared.
    Rollout,
    /// The database serves, perhaps with members missing or outdated.
    Serving,
}

/// Why the goal is not reached yet. A failed request is one such reason.
#[derive(Debug, PartialEq, Eq)]
struct Pending(String);

impl<T: std::fmt::Display> From<T> for Pending {
    fn from(reason: T) -> Self {
        // Without `#`, an `anyhow::Error` would lose its causes.
        Self(quiet(&format!("{reason:#}")))
    }
}

pub(super) async fn run(args: WaitArgs) -> Done {
    let (cluster, text) = wait(&args).await?;
    Report::of(&cluster).reply(args.output, &text)
}

/// Waits until a rollout is complete, and returns the line that says so.
pub(super) async fn for_rollout(cluster: String, kube: KubeArgs, timeout: Duration) -> anyhow::Result<String> {
    let args =
        WaitArgs { cluster: Some(cluster), goal: Goal::Rollout, timeout, direct: false, kube, output: Output::Text };
    Ok(wait(&args).await?.1)
}

async fn wait(args: &WaitArgs) -> anyhow::Result<(Cluster, String)> {
    let deadline = Instant::now() + args.timeout.min(LONGEST_WAIT);
    let mut cluster = match &args.cluster {
        // The deployment tool may not have created it yet.
        Some(name) => Cluster::expected(&args.kube, name).await?,
        None => Cluster::connect(&args.kube, None).await?,
    };
    let mut last = String::new();
    let mut live = LiveState::default();
    loop {
        let outcome = timeout_at(deadline + SHORTEST_CHECK, check(&mut cluster, args, &mut live)).await;
        let Pending(reason) = match outcome {
            Ok(Ok(headline)) => return Ok((cluster, format!("{}\n", quiet(&headline)))),
            Ok(Err(pending)) => pending,
            Err(_) => "the Kubernetes API or the pilots do not answer".into(),
        };
        if Instant::now() >= deadline {
            let Cluster { name, namespace, .. } = &cluster;
            let waited = humantime::format_duration(args.timeout);
            bail!("gave up on {name} after {waited}: {reason}. See `pilot why -n {namespace} {name}`");
        }
        if reason != last {
            eprintln!("waiting: {reason}");
            last = reason;
        }
        sleep(POLL_EVERY).await;
    }
}

/// The cluster's headline, if the goal is reached.
async fn check(cluster: &mut Cluster, args: &WaitArgs, live: &mut LiveState) -> Result<String, Pending> {
    let found = Cluster::find(cluster.client.clone(), cluster.namespace.clone(), Some(&cluster.name)).await?;
    cluster.name = found.name;
    cluster.sets = found.sets;
    let pods = cluster.pods().await?;
    let first = cluster.sets.iter().find(|set| name_of(set) == cluster.name).ok_or("the StatefulSet is missing")?;
    if args.goal == Goal::Rollout && first["metadata"]["annotations"]["pilotmesh.io/stopped"] == "true" {
        return match pods.first() {
            Some(pod) => Err(format!("{} has not stopped", name_of(pod)).into()),
            None => Ok(format!("{} is stopped, as its values say", cluster.name)),
        };
    }
    match check_running(cluster, &translate::set(first)?, &pods, args, live).await {
        Ok(headline) => Ok(headline),
        Err(pending) => match obstacles::find(cluster, &pods).await.first() {
            Some(obstacle) => Err(format!("{}. Kubernetes reports: {obstacle}", pending.0).into()),
            None => Err(pending),
        },
    }
}

async fn check_running(
    cluster: &Cluster,
    first: &SetFacts,
    pods: &[Value],
    args: &WaitArgs,
    live: &mut LiveState,
) -> Result<String, Pending> {
    let reach = |pod: &Value| {
        if args.direct { Source::direct(pod, PILOT_TIMEOUT) } else { Source::pod(cluster, pod, PILOT_TIMEOUT) }
    };
    let best = Source::best_of(cluster, pods.to_vec(), reach);
    let state: PilotState = fetch::read(&live.of_coordinator(best).await?)?;
    let admin = state.admin_view();
    let summary = Summary::of(&state.document, &admin, Some(&cluster.namespace));
    let is_fenced = site::is_fenced(&state.document, &admin);
    let lacks_primary = cluster.profile().has_primary && !is_fenced && !pods.iter().any(pods::is_ready_primary);
    if summary.outage || summary.ready == 0 {
        return Err(format!("the database does not serve ({})", summary.headline).into());
    }
    if lacks_primary && summary.level == Level::Attention {
        return Err(format!("the write Service has no pod ({})", summary.headline).into());
    }
    // Kubernetes learns of a change later than the pilots, whose headline would contradict these.
    if lacks_primary {
        return Err("the primary's pod is not in the write Service yet".into());
    }
    if !pods.iter().any(cluster::is_ready) {
        return Err("no pod is ready yet".into());
    }
    if args.goal == Goal::Serving {
        return Ok(summary.headline);
    }

    let record = cluster.unchecked_record().await?.ok_or("the cluster is not initialized")?;
    let desired = summary.desired.ok_or("there is no coordinator")?;
    if !has_seen_size(first, desired) || !has_seen_resource(cluster, first).await? {
        return Err("the coordinator has not seen the change".into());
    }
    if record.intent.is_some() || record.members.len() != desired || summary.ready < desired {
        let running = summary.tasks.first().map(|task| format!(", {}", task.title)).unwrap_or_default();
        return Err(format!(
            "{} members serve, {desired} are requested{running} ({})",
            summary.ready, summary.headline
        )
        .into());
    }
    let vacant = vacancies(&record).into_keys().cloned().collect();
    let lives = state.document.members.iter().map(|member| (member.name.clone(), member.generation)).collect();
    if let Err(Pending(reason)) = pods::are_current(cluster, pods, &vacant, &lives).await {
        return Err(format!("{reason} ({})", summary.headline).into());
    }
    if !is_fenced {
        let secrets = cluster.secrets().await?;
        // The digest depends on the release, and the hook Job always has that of the pilots.
        let mut reports = state.document.members.iter().filter_map(|member| member.report.as_ref());
        if reports.any(|report| report.about.version == env!("CARGO_PKG_VERSION")) {
            have_declarations(&secrets.spec, pods, &record)?;
        }
        have_users(cluster, &secrets, record.condition(IMPORTED).is_some()).await?;
    }
    if pods::lack_pilot_resources(cluster, pods) {
        eprintln!("warning: the pods keep their previous `pilot.resources` until you run `kubectl rollout restart`");
    }
    Ok(format!("the rollout is complete ({})", summary.headline))
}

fn has_seen_size(set: &SetFacts, desired: usize) -> bool {
    if set.document.is_some() {
        return true;
    }
    let Some(declared) = set.requests.get(MEMBERS).and_then(|text| text.parse().ok()) else {
        // Adopted pools add to the count. Otherwise a pod that is missing or surplus shows the change.
        return set.wanted() as usize <= desired;
    };
    let scaled = set.automation.scaled.filter(|scaled| scaled.overrides(declared));
    scaled.map_or(declared, |scaled| scaled.to) as usize == desired
}

/// Whether the status of the cluster resource, if there is one, describes its current spec. A pool that does not follow it is an error.
async fn has_seen_resource(cluster: &Cluster, first: &SetFacts) -> Result<bool, Pending> {
    if first.document.is_none() {
        return Ok(true);
    }
    let Cluster { client, namespace, name, .. } = cluster;
    let version = bootstrap::cluster::API_VERSION;
    let path = format!("/apis/{version}/namespaces/{namespace}/{}/{name}", cluster.profile().plural);
    let resource = objects::read(client, &path).await?.unwrap_or_default();
    let mut conditions = resource["status"]["conditions"].as_array().into_iter().flatten();
    if let Some(pools) = conditions.find(|found| found["reason"] == Rule::OneSetPerRack.word()) {
        return Err(pools["message"].as_str().unwrap_or_default().into());
    }
    Ok(resource["status"]["observedGeneration"] == resource["metadata"]["generation"])
}

/// Whether a pilot has applied the entries as they are declared now. Its pod may get the new file a minute late.
fn have_declarations(spec: &AccessSpec, pods: &[Value], record: &ClusterState) -> Result<(), Pending> {
    let Some(digest) = applied::digest(spec) else { return Ok(()) };
    if pods.iter().any(|pod| pod["metadata"]["annotations"][DECLARATIONS_APPLIED] == digest.as_str()) {
        return Ok(());
    }
    match record.condition(USERS_NOT_APPLIED) {
        Some(condition) => Err(condition.message.as_str().into()),
        None => Err("the pilots have yet to apply the declared databases, users and other objects".into()),
    }
}

/// An import withholds its users until the promotion, which no deployment can wait for.
async fn have_users(cluster: &Cluster, secrets: &Secrets, is_imported: bool) -> Result<(), Pending> {
    let import = if is_imported { None } else { secrets.spec.follow.as_ref() };
    let withheld: Vec<&str> = import.iter().flat_map(|follow| follow.server.target_names()).collect();
    for user in secrets.spec.users.iter().filter(|user| !withheld.contains(&user.database.as_str())) {
        let mut secret = secrets.read(&user.secret_name(&cluster.name)).await?;
        if !is_applied(&mut secret, user) {
            return Err(format!("the user {:?} is not applied", user.name).into());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::epoch::Epoch;
    use protocol::id::ClusterId;
    use serde_json::json;
    use std::collections::BTreeMap;

    #[test]
    fn new_extension_is_awaited_until_a_pilot_has_applied_it() {
        let spec = |extensions: &[&str]| -> AccessSpec {
            serde_json::from_value(json!({ "databases": [{ "name": "app", "extensions": extensions }] })).unwrap()
        };
        let before = spec(&["pg_trgm"]);
        let after = spec(&["pg_trgm", "vector"]);
        let pods = [json!({ "metadata": { "annotations": { DECLARATIONS_APPLIED: applied::digest(&before) } } })];
        let record = ClusterState::of_members(ClusterId::new("k"), Epoch(1), BTreeMap::new());
        assert_eq!(have_declarations(&before, &pods, &record), Ok(()));
        assert!(have_declarations(&after, &pods, &record).is_err());
        assert_eq!(have_declarations(&AccessSpec::default(), &[], &record), Ok(()));
    }
}
