//! The coordinator follows a read load that comes and goes.

use super::{PATIENT, Postgres, Session, all_pods, has_marker, session};
use crate::scenario::sandbox::voters::operations::role_label;
use crate::scenario::sandbox::voters::{Inspector, eventually};
use crate::scenario::sandbox::{PATIENCE, Stage, StoryError, failed};
use policies::plan::{Rule, Verdict};
use protocol::primary::RoleLabel;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The sandbox has no CPU figures. The times are far shorter than the defaults.
const POLICY: &str = "\
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: { name: sandbox }
spec:
  scale:
    bounds: { min: 3, max: 5 }
    target: { requestsPerSecond: 60, addAfter: 5s, removeAfter: 5s }
    cooldown: 10s
    settle: 1s
";
/// The client sends its reads in so many batches per second.
const BATCHES: u32 = 5;
/// Reads per second that are too many for two replicas, and few enough for four.
const BUSY: u32 = 180;
const QUIET: u32 = 20;

/// Three members become five under load, and three again when it falls. No read fails.
pub(in crate::database::postgresql) async fn follow_the_load(stage: &mut Stage) -> Result<(), StoryError> {
    // This also creates the table that the clients read.
    Postgres::await_clean(stage).await?;
    let path = stage.sandbox.options().layout.policy();
    std::fs::write(&path, POLICY).map_err(failed)?;
    stage.say(format!("the policy now allows 60 requests per second for each replica, and clients send {BUSY}"));
    resize_under(stage, BUSY, 5).await?;
    stage.say(format!("the load falls to {QUIET} reads per second"));
    resize_under(stage, QUIET, 3).await?;
    std::fs::write(&path, &stage.sandbox.options().policy).map_err(failed)
}

/// Sends so many reads per second until a rule has brought the cluster to this size.
async fn resize_under(stage: &mut Stage, reads: u32, members: usize) -> Result<(), StoryError> {
    let begun = Instant::now();
    let before = stage.last_decisions().await?;
    let resized = async {
        let reason = eventually(async || reason_of_rule(stage, &before).await).await?;
        stage.say(format!("the coordinator is {reason}"));
        stage.until(&format!("{members} members"), PATIENCE, |seen| seen.is_settled(members)).await?;
        Ok::<_, StoryError>(reason)
    };
    let reason = tokio::select! {
        result = resized => result?,
        Err(error) = read_from_replicas(stage, reads) => return Err(error),
    };
    Postgres::await_clean(stage).await?;
    let step = format!("autoscale to {members}");
    stage.evidence.step(&step, begun.elapsed(), None, format!("{reason}; no read failed"));
    Ok(())
}

async fn reason_of_rule(stage: &Stage, before: &BTreeMap<String, u64>) -> Result<String, StoryError> {
    let decided = stage.decided_after(before).await?;
    let mut reasons = decided.into_iter().flat_map(|(_, entry)| entry.reasons);
    let acted = reasons.find(|reason| reason.rule == Rule::PolicyRule && reason.verdict == Verdict::Act);
    acted.map(|reason| reason.fact).ok_or_else(|| failed("no rule of the policy has changed the size"))
}

/// Spreads reads over the pods that the read Service selects. It returns only if one fails.
async fn read_from_replicas(stage: &Stage, per_second: u32) -> Result<(), StoryError> {
    let mut sessions: BTreeMap<String, Arc<Session>> = BTreeMap::new();
    let mut batches = tokio::time::interval(Duration::from_secs(1) / BATCHES);
    loop {
        batches.tick().await;
        let mut replicas = all_pods(stage);
        replicas.retain(|pod| role_label(stage, pod).is_ok_and(|label| label == RoleLabel::Replica.as_str()));
        sessions.retain(|pod, _| replicas.contains(pod));
        replicas.retain(|pod| !sessions.contains_key(pod));
        for pod in replicas {
            let opened = session(stage, &pod).await?;
            sessions.insert(pod, Arc::new(opened));
        }
        let mut reads = JoinSet::new();
        for (_, replica) in (0..per_second / BATCHES).zip(sessions.values().cycle()) {
            let replica = Arc::clone(replica);
            // A session reports its transactions to the statistics only once it has read a table.
            reads.spawn(async move { replica.run(&has_marker("none"), PATIENT).await });
        }
        for result in reads.join_all().await {
            result?;
        }
    }
}
