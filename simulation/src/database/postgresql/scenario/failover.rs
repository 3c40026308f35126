//! A primary that dies, freezes or is cut off, and what only looks like that.

use super::{Postgres, Starts, address, has_marker, insert_marker, member, primary, session, timeline};
use crate::chaos::partition::Firewall;
use crate::database::postgresql::ENTRY;
use crate::database::postgresql::client::FENCE;
use crate::database::postgresql::sql::{Session, Target};
use crate::sandbox::process::{Signal, signal};
use crate::sandbox::process_tree::{self, Frozen};
use crate::sandbox::unprivileged;
use crate::scenario::sandbox::command::pilot;
use crate::scenario::sandbox::voters::faults::server_process;
use crate::scenario::sandbox::voters::operations::await_primary_label;
use crate::scenario::sandbox::voters::{HELD_FOR, Inspector, WITHIN, admin, contacts, eventually, secondaries, writer};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use crate::scenario::steps as shared;
use std::time::{Duration, Instant};

/// The marker that a deposed primary is asked to commit.
const TOO_LATE: &str = "too-late";

/// A healthy cluster, just before its primary fails.
struct Failure {
    before: Snapshot,
    pod: String,
    timeline: u32,
    /// A client that stays with this primary.
    session: Session,
    begun: Instant,
    /// The same moment on the writer's clock.
    clock: Duration,
}

impl Failure {
    async fn prepare(stage: &Stage) -> Result<Self, StoryError> {
        let before = Postgres::await_clean(stage).await?;
        let pod = Postgres::leader(stage).await?;
        let timeline = timeline(stage).await?;
        let session = session(stage, &pod).await?;
        Ok(Self { before, pod, timeline, session, begun: Instant::now(), clock: writer::clock(stage) })
    }

    fn server(&self) -> Result<u32, StoryError> {
        server_process(&self.before, &self.pod)
    }

    /// Waits until another member commits, and returns how long that took.
    async fn await_successor(&self, stage: &Stage) -> Result<Duration, StoryError> {
        let old = address(stage, &self.pod)?;
        let mut others = contacts(stage);
        others.retain(|other| *other != old);
        let client = Target::primary(&others, &admin(stage)?).client();
        eventually(async || client.execute(FENCE).await).await?;
        Ok(self.begun.elapsed())
    }

    /// Kills the server, and keeps its launcher from restarting it until another member commits.
    async fn kill(&self, stage: &mut Stage) -> Result<Duration, StoryError> {
        let server = self.server()?;
        must(stage.sandbox.signal(&self.pod, "database", Signal::Stop), format!("{} runs no launcher", self.pod))?;
        process_tree::kill([server]);
        stage.killed += 1;
        let took = self.await_successor(stage).await;
        stage.sandbox.signal(&self.pod, "database", Signal::Continue);
        took
    }

    async fn freeze_postmaster(&self, stage: &Stage) -> Result<(), StoryError> {
        let pid =
            member(stage, &self.pod)?.text("SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)").await?;
        signal(pid.parse().map_err(failed)?, Signal::Stop);
        Ok(())
    }

    async fn check_fenced(&self) -> Result<(), StoryError> {
        let commit = self.session.run(&insert_marker(TOO_LATE), HELD_FOR).await;
        must(commit.is_err(), format!("{} acknowledged a commit after its successor had", self.pod))
    }

    /// Waits until the failed member follows a higher term under its old identity.
    async fn finish(self, stage: &mut Stage, what: &str, took: Duration) -> Result<(), StoryError> {
        stage.excuse_since(self.clock, WITHIN).await?;
        shared::check_same_members(&self.before, &Postgres::await_clean(stage).await?)?;
        let successor = Postgres::leader(stage).await?;
        await_primary_label(stage, &successor).await?;
        let next = timeline(stage).await?;
        must(next > self.timeline, format!("timeline {next} follows timeline {}", self.timeline))?;
        member(stage, &self.pod)?.must_return(&has_marker(TOO_LATE), "f").await?;
        let seen = format!("{successor} commits on timeline {next}, and {} has rejoined", self.pod);
        stage.evidence.step(what, took, None, seen);
        Ok(())
    }
}

/// Another member takes over, and the killed one rejoins. No container starts.
pub(in crate::database::postgresql) async fn kill_primary(stage: &mut Stage) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    let took = failure.kill(stage).await?;
    failure.finish(stage, "kill -9 the primary", took).await
}

/// The failover and the old primary's return need no Kubernetes API. Only the label waits for it.
pub(in crate::database::postgresql) async fn kill_primary_without_api(stage: &mut Stage) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    stage.sandbox.stop_api().await;
    let recovery = async {
        let took = failure.kill(stage).await?;
        let old = member(stage, &failure.pod)?;
        eventually(async || old.must_return("SELECT status FROM pg_stat_wal_receiver", "streaming").await).await?;
        Ok::<_, StoryError>(took)
    };
    let took = recovery.await;
    stage.sandbox.start_api().await?;
    failure.finish(stage, "kill -9 the primary without the API", took?).await
}

/// Only the postmaster dies. Its supervisor restarts it as a standby, and an election follows.
pub(super) async fn kill_postmaster(stage: &mut Stage) -> Result<(), StoryError> {
    end_postmaster(stage, Signal::Kill, "kill -9 the postmaster").await
}

/// A smart shutdown refuses new clients, and waits for the sessions that are open.
pub(super) async fn terminate_postmaster(stage: &mut Stage) -> Result<(), StoryError> {
    end_postmaster(stage, Signal::Term, "kill the postmaster").await
}

async fn end_postmaster(stage: &mut Stage, how: Signal, what: &str) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    let pid = primary(stage)?.text("SELECT split_part(pg_read_file('postmaster.pid'), chr(10), 1)").await?;
    signal(pid.parse().map_err(failed)?, how);
    eventually(async || must(timeline(stage).await? > failure.timeline, "the old term goes on")).await?;
    primary(stage)?.execute(FENCE).await?;
    let took = failure.begun.elapsed();
    failure.finish(stage, what, took).await
}

/// The supervisor and the server freeze, while their pilot keeps running.
pub(super) async fn freeze_server(stage: &mut Stage) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    let frozen = Frozen::new([failure.server()?]);
    thaw_after_failover(stage, failure, frozen, "freeze the primary's server").await
}

/// Every process of the primary's pod freezes.
pub(super) async fn freeze_pod(stage: &mut Stage) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    let frozen = Frozen::new(stage.pod(&failure.pod)?.processes.into_values());
    thaw_after_failover(stage, failure, frozen, "freeze the primary's pod").await
}

async fn thaw_after_failover(
    stage: &mut Stage,
    failure: Failure,
    frozen: Frozen,
    what: &str,
) -> Result<(), StoryError> {
    let took = failure.await_successor(stage).await?;
    let thaw = async move {
        // The commit is then the first thing that its backend reads.
        tokio::time::sleep(Duration::from_millis(200)).await;
        drop(frozen);
    };
    let (fenced, ()) = tokio::join!(failure.check_fenced(), thaw);
    fenced?;
    failure.finish(stage, what, took).await
}

/// The primary's pod loses its peers, but not its clients.
pub(super) async fn cut_off_primary(stage: &mut Stage) -> Result<(), StoryError> {
    let firewall = match Firewall::open(stage.sandbox.options().octet, ENTRY.client_port) {
        Ok(firewall) if unprivileged::applies() => firewall,
        Ok(_) | Err(_) => {
            stage.evidence.fact("cut off the primary", "skipped: install nftables, and run as root", true);
            return Ok(());
        }
    };
    let failure = Failure::prepare(stage).await?;
    let pod = stage.pod(&failure.pod)?;
    let group = unprivileged::group_of(&pod.name).ok_or_else(|| failed(format!("{} has no group", pod.name)))?;
    let standbys = secondaries::<Postgres>(stage).await?;
    firewall.isolate_pod_group(pod.address, group).map_err(failed)?;
    stage.sandbox.cut(&pod.name, &standbys)?;
    let partition = async {
        let took = failure.await_successor(stage).await?;
        failure.check_fenced().await?;
        let old = member(stage, &pod.name)?;
        let refuses_clients = async || must(old.execute("SELECT 1").await.is_err(), "the old primary serves reads");
        eventually(refuses_clients).await?;
        Ok::<_, StoryError>(took)
    };
    let took = partition.await;
    drop(firewall);
    stage.sandbox.cut(&pod.name, &[])?;
    failure.finish(stage, "cut off the primary", took?).await
}

/// The postmaster hangs, while its sessions go on committing.
pub(super) async fn freeze_postmaster(stage: &mut Stage) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    failure.freeze_postmaster(stage).await?;
    stage.killed += 1;
    let took = failure.await_successor(stage).await?;
    failure.finish(stage, "freeze the postmaster", took).await
}

/// A switchover does not wait for the pilot to kill a hung server, which would make the command fail.
pub(super) async fn switch_from_hung_postmaster(stage: &mut Stage) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    let successor = stage.pod_name(usize::from(failure.pod == stage.pod_name(0)));
    failure.freeze_postmaster(stage).await?;
    pilot(stage, &format!("switchover {successor}")).await?;
    let took = failure.await_successor(stage).await?;
    failure.finish(stage, "switch from a hung postmaster", took).await
}

/// The container of the primary's pilot stays down, so its pod is not ready.
pub(super) async fn lose_pilot(stage: &mut Stage) -> Result<(), StoryError> {
    let failure = Failure::prepare(stage).await?;
    stage.sandbox.hold_pod(&failure.pod);
    must(stage.sandbox.signal(&failure.pod, "pilot", Signal::Kill), format!("{} runs no pilot", failure.pod))?;
    let took = failure.await_successor(stage).await;
    stage.sandbox.release_pod(&failure.pod);
    failure.check_fenced().await?;
    failure.finish(stage, "lose the primary's pilot", took?).await
}

/// The primary's pilot freezes for longer than the failover timeout, and is then killed. No election follows.
pub(super) async fn dead_pilot_is_no_reason(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let pod = Postgres::leader(stage).await?;
    let starts = Starts::read(stage).await?;
    let before = timeline(stage).await?;
    must(stage.sandbox.signal_agent(&pod, Signal::Stop), format!("{pod} runs no pilot"))?;
    tokio::time::sleep(HELD_FOR).await;
    stage.sandbox.signal_agent(&pod, Signal::Kill);
    tokio::time::sleep(HELD_FOR).await;
    Postgres::await_clean(stage).await?;
    starts.check_unchanged(stage, "the death of the primary's pilot").await?;
    let after = timeline(stage).await?;
    must(after == before, format!("timeline {after} replaced timeline {before}, whose primary worked"))?;
    stage.evidence.fact("the primary's pilot frozen and killed", "no election, and no restart", true);
    Ok(())
}
