//! Nodes that stay down: the operations beside them, and their spares.

use super::backup::backup;
use super::voters::backup::{Saved, approve_restore};
use super::voters::operations::role_label;
use super::voters::{
    Inspector, WITHIN, admin, await_no_condition, certificates, condition, contacts, eventually, files, writer,
};
use super::{PATIENCE, Snapshot, Stage, StoryError, failed, must};
use crate::sandbox::certificates::Secret;
use crate::sandbox::client::Rest;
use crate::sandbox::engine::Options;
use crate::sandbox::process_tree::Frozen;
use crate::sandbox::secrets::{self, RENEWED_TLS, TLS};
use protocol::database::{DatabasePhase, RingStatus};
use protocol::primary::RoleLabel;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::time::Instant;

const MEMBER_DOWN: &str = "MemberDown";
const MEMBER_RETIRED: &str = "MemberRetired";

/// A pod whose processes are suspended, so that its peers get neither an answer nor a reset.
struct DeadNode {
    pod: String,
    processes: Frozen,
}

impl DeadNode {
    fn power_off(stage: &Stage, pod: String) -> Result<Self, StoryError> {
        stage.say(format!("the node of {pod} loses power"));
        stage.sandbox.hold_pod(&pod);
        let processes = Frozen::new(stage.pod(&pod)?.processes.into_values());
        Ok(Self { pod, processes })
    }

    fn power_on(mut self, stage: &Stage) {
        self.processes.kill();
        stage.sandbox.release_pod(&self.pod);
    }
}

impl Drop for DeadNode {
    fn drop(&mut self) {
        self.processes.kill();
    }
}

/// Powers off the primary's node, or the coordinator's where there is no primary. Waits until writes go on.
async fn lose_leader(stage: &mut Stage, dead: Option<&DeadNode>) -> Result<DeadNode, StoryError> {
    let seen = stage.seen();
    let is_primary = |pod: &String| role_label(stage, pod).is_ok_and(|label| label == RoleLabel::Primary.as_str());
    let mut pods = seen.pods.iter().map(|pod| pod.name.clone()).filter(|pod| dead.is_none_or(|dead| dead.pod != *pod));
    let coordinator = seen.coordinator().map(|(pod, _)| pod);
    let leader = pods.find(is_primary).or(coordinator);
    let leader = leader.ok_or_else(|| failed("there is no primary and no coordinator"))?;
    let from = writer::clock(stage);
    let node = DeadNode::power_off(stage, leader)?;
    stage.excuse_since(from, WITHIN).await?;
    Ok(node)
}

/// Adds the shortest `replace.after` to the policy that the sandbox started with.
pub(crate) fn allow_spares(stage: &Stage) -> Result<(), StoryError> {
    allow_spares_in(stage.sandbox.options())
}

/// The same without a stage.
pub(crate) fn allow_spares_in(options: &Options) -> Result<(), StoryError> {
    let mut policy: Value = serde_saphyr::from_str(&options.policy).map_err(failed)?;
    policy["spec"]["replace"] = json!({ "after": "30s" });
    std::fs::write(options.layout.policy(), policy.to_string()).map_err(failed)
}

/// Whether a spare has joined, and the database itself no longer lists this member.
pub(crate) fn is_replaced(seen: &Snapshot, pod: &str, identity: &str) -> bool {
    let others = seen.states.iter().filter(|(name, _)| *name != pod);
    let own_reports = others.filter_map(|(_, state)| state.members.iter().find(|member| member.name == state.me.name));
    let mut rings = own_reports.filter_map(|member| member.report.as_ref()?.ring.as_deref()).peekable();
    let has_rings = rings.peek().is_some();
    let is_listed = rings.flatten().any(|line| line.identity.as_str() == identity && line.status != RingStatus::Left);
    has_rings && !is_listed && condition(seen, MEMBER_RETIRED).is_some_and(|text| text.contains("stands in"))
}

/// A dead node gets a spare, a second one dies, and writes go on. When both are back, the spare leaves.
///
/// # Errors
/// If a step needs a command, or the dead member's pod is deleted.
pub async fn two_nodes_die_in_a_row(stage: &mut Stage) -> Result<(), StoryError> {
    two_nodes_die_around(stage, async |_| Ok(())).await
}

/// As [`two_nodes_die_in_a_row`], with something to do as soon as the first node is dead.
///
/// # Errors
/// Also if that fails.
pub async fn two_nodes_die_around(
    stage: &mut Stage,
    while_degraded: impl AsyncFnOnce(&mut Stage) -> Result<(), StoryError>,
) -> Result<(), StoryError> {
    allow_spares(stage)?;
    let before = stage.until("a stable cluster", WITHIN, |seen| seen.is_settled(3)).await?;
    let begun = Instant::now();
    let first = lose_leader(stage, None).await?;
    let identity = before.identity(&first.pod).ok_or_else(|| failed("the member has no ID"))?;
    let uid = stage.pod(&first.pod)?.uid;
    while_degraded(stage).await?;
    stage.until("the replacement", PATIENCE, |seen| is_replaced(seen, &first.pod, &identity)).await?;
    must(stage.pod(&first.pod).is_ok_and(|pod| pod.uid == uid && !pod.terminating), "the silent pod was deleted")?;
    stage.evidence.step("a node dies", begun.elapsed(), None, format!("a spare stands in for {}", first.pod));

    let begun = Instant::now();
    let second = lose_leader(stage, Some(&first)).await?;
    stage.evidence.step("a second node dies", begun.elapsed(), None, "writes go on");

    let (begun, from) = (Instant::now(), writer::clock(stage));
    first.power_on(stage);
    second.power_on(stage);
    let after = stage.until("three members", PATIENCE, |seen| seen.is_settled(3)).await?;
    must(after.pods.iter().all(|pod| pod.name != stage.pod_name(3)), "the spare has stayed")?;
    await_no_condition(stage, MEMBER_DOWN).await?;
    await_no_condition(stage, MEMBER_RETIRED).await?;
    stage.excuse_since(from, WITHIN).await?;
    stage.evidence.step("both nodes return", begun.elapsed(), None, "the spare has left");
    Ok(())
}

/// The processes of a silent node go on while its spare copies the data, as after a partition.
///
/// # Errors
/// If the cluster does not return to its three pods.
pub async fn silent_node_wakes_while_its_spare_joins(stage: &mut Stage) -> Result<(), StoryError> {
    allow_spares(stage)?;
    stage.until("a stable cluster", WITHIN, |seen| seen.is_settled(3)).await?;
    let (begun, from) = (Instant::now(), writer::clock(stage));
    let silent = Frozen::new(stage.pod(&stage.pod_name(1))?.processes.into_values());
    let spare = stage.pod_name(3);
    stage.until("the spare to join", PATIENCE, |seen| seen.phase(&spare) == Some(DatabasePhase::Joining)).await?;
    drop(silent);
    let is_back = |seen: &Snapshot| seen.is_settled(3) && seen.pods.iter().all(|pod| pod.name != spare);
    stage.until("the first three pods", 2 * PATIENCE, is_back).await?;
    await_no_condition(stage, MEMBER_RETIRED).await?;
    stage.excuse_since(from, WITHIN).await?;
    stage.evidence.step("a silent node wakes during the join", begun.elapsed(), None, "the spare has left");
    Ok(())
}

/// A server crashes, and the files that `is_damaged` selects by their paths keep it from starting.
///
/// # Errors
/// If its pod does not get a new copy without a command.
pub async fn damaged_member_is_copied_again(stage: &mut Stage, is_damaged: fn(&str) -> bool) -> Result<(), StoryError> {
    allow_spares(stage)?;
    let before = stage.until("a stable cluster", WITHIN, |seen| seen.is_settled(3)).await?;
    let (begun, from) = (Instant::now(), writer::clock(stage));
    let pod = stage.pod_name(1);
    let mut server = Frozen::new(before.database_pid(&pod));
    for path in files(&stage.sandbox.data_directory(&pod)).iter().filter(|path| is_damaged(&path.to_string_lossy())) {
        let file = std::fs::OpenOptions::new().write(true).open(path).map_err(failed)?;
        file.write_all_at(b"damaged", 8).map_err(failed)?;
    }
    server.kill();
    let spare = stage.pod_name(3);
    stage.until("the spare to serve", PATIENCE, |seen| seen.phase(&spare) == Some(DatabasePhase::Serving)).await?;
    stage.evidence.step("a member's data is damaged", begun.elapsed(), None, "a spare serves");
    let is_back = |seen: &Snapshot| seen.is_settled(3) && seen.pods.iter().all(|pod| pod.name != spare);
    let after = stage.until("the first three pods", 2 * PATIENCE, is_back).await?;
    must(after.identity(&pod) != before.identity(&pod), "the member has kept its data")?;
    stage.excuse_since(from, WITHIN).await?;
    Ok(())
}

/// The passwords of these users and the certificate change beside a dead node, which then returns with the former ones in its data.
///
/// `served` returns the certificate that a member presents.
pub(crate) async fn secrets_change_degraded<D: Inspector>(
    stage: &mut Stage,
    users: &[&str],
    served: impl AsyncFn(&Stage, SocketAddr) -> Result<CertificateDer<'static>, StoryError>,
) -> Result<(), StoryError> {
    let await_served = async |stage: &Stage, members: &[SocketAddr], secret: &Secret| {
        let expected = CertificateDer::from_pem_slice(secret.certificate.as_bytes()).map_err(failed)?;
        for member in members {
            let is_served = async || must(served(stage, *member).await? == expected, "the old certificate is served");
            eventually(is_served).await?;
        }
        Ok::<(), StoryError>(())
    };
    D::await_clean(stage).await?;
    let mut node = lose_leader(stage, None).await?;
    node.processes.kill();
    let dead = stage.pod(&node.pod)?.address;
    let mut survivors = contacts(stage);
    survivors.retain(|member| member.ip() != dead);
    let written = writer::write_some(stage).await?;

    let begun = Instant::now();
    let layout = stage.sandbox.options().layout.clone();
    let original = secrets::certificate(&layout, TLS).map_err(failed)?;
    let renewed = secrets::certificate(&layout, RENEWED_TLS).map_err(failed)?;
    certificates::mount(stage, &renewed)?;
    for user in users {
        secrets::create_password(&layout, user).map_err(failed)?;
    }
    await_served(stage, &survivors, &renewed).await?;
    written.check_on(stage, &survivors).await?;
    writer::write(stage).await?;
    let changed = format!("the certificate and {} passwords", users.len());
    stage.evidence.step("change Secrets beside a dead node", begun.elapsed(), None, changed);

    let from = writer::clock(stage);
    node.power_on(stage);
    D::await_clean(stage).await?;
    stage.excuse_since(from, WITHIN).await?;
    await_served(stage, &contacts(stage), &renewed).await?;
    // Later scenarios renew it again.
    certificates::mount(stage, &original)?;
    await_served(stage, &contacts(stage), &original).await
}

/// As [`secrets_change_degraded`], for a server that speaks TLS from the first byte, and keeps its passwords.
pub(crate) async fn certificate_changes_degraded<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    let served = async |stage: &Stage, member: SocketAddr| {
        let served = Rest::new(&[member], &admin(stage)?).server_certificate().await?;
        Ok(CertificateDer::from(served))
    };
    secrets_change_degraded::<D>(stage, &[], served).await
}

/// As [`two_nodes_die_in_a_row`], and then asks the database for its members and their data.
pub(crate) async fn two_voters_die_in_a_row<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    two_nodes_die_in_a_row(stage).await?;
    D::await_clean(stage).await.map(drop)
}

/// A backup is taken and verified beside a dead node, and the whole cluster is restored. The node returns with the former data.
pub(crate) async fn backup_and_restore_run_degraded<D: Inspector>(stage: &mut Stage) -> Result<(), StoryError> {
    D::await_clean(stage).await?;
    let mut node = lose_leader(stage, None).await?;
    // The checks' clients would wait for a silent server.
    node.processes.kill();
    let begun = Instant::now();
    let saved = Saved::take_as_it_is::<D>(stage).await?;
    backup(stage, "verify").await?;
    stage.evidence.step("back up beside a dead node", begun.elapsed(), None, "verified");

    let begun = Instant::now();
    approve_restore::<D>(stage, &saved).await?;
    backup(stage, "wait").await?;
    saved.written.check(stage).await?;
    stage.evidence.step("restore beside a dead node", begun.elapsed(), None, "all rows of the backup");
    node.power_on(stage);
    stage.until("three members", PATIENCE, |seen| seen.is_settled(3)).await?;
    saved.check_restored::<D>(stage).await?;
    writer::write(stage).await
}
