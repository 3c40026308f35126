//! Scenarios on the model database with a primary. It counts its elections, so a missing hand-over cannot go unnoticed.

use super::{ModelServer, WITH_PRIMARY};
use crate::database::{Entry, Pod, Server};
use crate::kubernetes::Request;
use crate::sandbox::engine::get;
use crate::sandbox::manifests::NAMESPACE;
use crate::sandbox::process::{Signal, signal};
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::tune::url;
use crate::scenario::sandbox::voters::writer::with_pause;
use crate::scenario::sandbox::{PATIENCE, Stage, StoryError, must, roll, steps};
use crate::scenario::steps::settled;
use driver_model::primary::ELECTIONS;
use protocol::admin::{AdminReports, MemberRole};
use protocol::primary::{ROLE_LABEL, RoleLabel};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

/// How long gossip may take to bring a role to any pilot.
const SHOWN_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct ServerWithPrimary;

impl Server for ServerWithPrimary {
    fn entry(&self) -> &'static Entry {
        &WITH_PRIMARY
    }

    fn title(&self) -> String {
        "model database with a primary".to_owned()
    }

    fn driver_settings(&self, pod: &Pod<'_>) -> io::Result<Vec<u8>> {
        ModelServer.driver_settings(pod)
    }
}

/// The primary, as the coordinator reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Primary {
    pod: String,
    term: Option<u64>,
    elections: String,
}

/// The part of `/state` that has the roles.
#[derive(Deserialize)]
struct Roles {
    admin: AdminReports,
}

async fn reported_primary(stage: &Stage) -> Option<Primary> {
    let (coordinator, _) = stage.seen().coordinator()?;
    let state = get(stage.sandbox.pod(&coordinator)?.address, "/state").await?;
    let roles: Roles = serde_json::from_str(&state).ok()?;
    let claims = roles.admin.into_iter().filter(|(_, report)| report.role == Some(MemberRole::Primary));
    let (name, report) = claims.max_by_key(|(_, report)| report.term)?;
    let elections = report.columns.iter().find(|column| column.name == ELECTIONS)?.value.clone();
    Some(Primary { pod: name.to_string(), term: report.term, elections })
}

/// The role label of each pod, or an empty text.
fn labels(stage: &Stage) -> Result<BTreeMap<String, String>, StoryError> {
    let pods = stage.sandbox.ask(Request::get("admin", &format!("/api/v1/namespaces/{NAMESPACE}/pods")))?;
    let mut labels = BTreeMap::new();
    for pod in pods["items"].as_array().into_iter().flatten() {
        let name = pod["metadata"]["name"].as_str().unwrap_or_default();
        let label = pod["metadata"]["labels"][ROLE_LABEL].as_str().unwrap_or_default();
        labels.insert(name.to_owned(), label.to_owned());
    }
    Ok(labels)
}

/// Waits until the labels satisfy `holds`. Two pods must never have the primary's label.
async fn await_labels(
    stage: &Stage,
    holds: impl Fn(&Primary, &BTreeMap<String, String>) -> bool,
) -> Result<Primary, StoryError> {
    let begun = Instant::now();
    loop {
        let labels = labels(stage)?;
        let primaries = labels.values().filter(|label| *label == RoleLabel::Primary.as_str()).count();
        must(primaries <= 1, format!("the write Service leads to several pods: {labels:?}"))?;
        let primary = reported_primary(stage).await;
        if let Some(primary) = &primary
            && labels.get(&primary.pod).is_some_and(|label| label == RoleLabel::Primary.as_str())
            && holds(primary, &labels)
        {
            return Ok(primary.clone());
        }
        must(begun.elapsed() < PATIENCE, format!("the primary is {primary:?}, and the labels are {labels:?}"))?;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Waits until the cluster has settled and every pod is in a Service.
async fn routed(stage: &Stage) -> Result<Primary, StoryError> {
    settled(stage).await?;
    await_labels(stage, |_, labels| labels.values().all(|label| !label.is_empty())).await
}

fn check_handed_over(before: &Primary, after: &Primary) -> Result<(), StoryError> {
    must(after.term > before.term, format!("the primary did not change: {after:?}"))?;
    must(after.elections == before.elections, format!("the database had to hold an election: {before:?}, {after:?}"))
}

/// Whether `pilot status` gives this pod the primary's role.
async fn status_shows(stage: &Stage, primary: &str) -> bool {
    let (Ok(program), Ok(url)) = (std::env::current_exe(), url(stage)) else { return false };
    let output = tokio::process::Command::new(program).args(["pilot", "status", "--url", &url]).output().await;
    let Ok(output) = output else { return false };
    let status = String::from_utf8_lossy(&output.stdout);
    status.lines().any(|line| line.contains(primary) && line.contains(" primary ") && line.contains("erving"))
}

/// Makes this pod the primary.
async fn switch_to(stage: &Stage, pod: &str) -> Result<Primary, StoryError> {
    let output = pilot(stage, &format!("switchover {pod}")).await?;
    must(output == format!("{pod} is the primary\n"), output)?;
    let primary = routed(stage).await?;
    must(primary.pod == pod, format!("{pod} was requested, and the primary is {primary:?}"))?;
    Ok(primary)
}

/// `pilot switchover` moves the primary and its label, with and without a member, and refuses a member that does not exist.
///
/// # Errors
/// If it does not, or the database holds an election.
pub async fn switchover(stage: &mut Stage) -> Result<(), StoryError> {
    let first = routed(stage).await?;
    let begun = Instant::now();
    pilot(stage, &format!("switchover --url {}", url(stage)?)).await?;
    let second = await_labels(stage, |primary, _| primary.pod != first.pod).await?;
    let took = begun.elapsed();
    check_handed_over(&first, &second)?;
    routed(stage).await?;
    let third = switch_to(stage, &first.pod).await?;
    check_handed_over(&second, &third)?;

    let missing = stage.pod_name(9);
    let refusal = pilot(stage, &format!("switchover {missing} --cluster {}", stage.sandbox.set_name())).await;
    let is_refused = refusal.as_ref().is_err_and(|error| error.to_string().contains("is not a member"));
    must(is_refused, format!("a switchover to {missing} gave {refusal:?}"))?;
    must(routed(stage).await? == third, "a refused switchover moved the primary")?;

    stage.until_true("the primary in `pilot status`", SHOWN_WITHIN, || status_shows(stage, &third.pod)).await?;
    stage.evidence.step("pilot switchover", took, None, format!("the label moved to {}", second.pod));
    Ok(())
}

/// A rolling restart moves the primary once, although it would be the first by its ordinal.
///
/// # Errors
/// If it moves more often, or the database holds an election.
pub async fn rolling_restart(stage: &mut Stage) -> Result<(), StoryError> {
    let before = switch_to(stage, &stage.pod_name(2)).await?;
    roll::roll(stage).await?;
    let after = routed(stage).await?;
    check_handed_over(&before, &after)?;
    must(after.term == before.term.map(|term| term + 1), format!("the primary moved from {before:?} to {after:?}"))
}

/// The primary hands over when a user deletes its pod.
///
/// # Errors
/// If the database holds an election.
pub async fn deleted_pod(stage: &mut Stage) -> Result<(), StoryError> {
    let before = routed(stage).await?;
    let old = stage.seen().database_pid(&before.pod);
    stage.sandbox.delete_pod(&before.pod, None)?;
    let is_back = |seen: &crate::scenario::Snapshot| seen.database_pid(&before.pod) != old && seen.is_settled(3);
    stage.until("the new pod serving", PATIENCE, is_back).await?;
    check_handed_over(&before, &routed(stage).await?)
}

/// The primary hands over before it is decommissioned.
///
/// # Errors
/// If the database holds an election.
pub async fn scale_in(stage: &mut Stage) -> Result<(), StoryError> {
    steps::scale(stage, 4).await?;
    routed(stage).await?;
    let before = switch_to(stage, &stage.pod_name(3)).await?;
    let plan = pilot(stage, &format!("plan --members 3 --url {}", url(stage)?)).await?;
    must(plan.contains(&format!("hand the primary role from {}", before.pod)), plan)?;
    steps::scale(stage, 3).await?;
    check_handed_over(&before, &routed(stage).await?)
}

/// The label follows an election that no pilot asked for, and the former primary returns as a replica.
///
/// # Errors
/// If it does not.
pub async fn failover(stage: &mut Stage) -> Result<(), StoryError> {
    with_pause(stage, freeze_primary).await
}

async fn freeze_primary(stage: &mut Stage) -> Result<(), StoryError> {
    let before = routed(stage).await?;
    let pid = stage.seen().database_pid(&before.pod).ok_or_else(|| StoryError::Wrong("no primary runs".to_owned()))?;
    let begun = Instant::now();
    signal(pid, Signal::Stop);
    let elected = await_labels(stage, |primary, _| primary.pod != before.pod).await;
    let took = begun.elapsed();
    signal(pid, Signal::Continue);
    let elected = elected?;
    must(elected.elections != before.elections, format!("no election was counted: {elected:?}"))?;
    must(routed(stage).await?.pod == elected.pod, "the former primary took its role back")?;
    stage.evidence.step("freeze the primary", took, None, format!("the label moved to {}", elected.pod));
    Ok(())
}
