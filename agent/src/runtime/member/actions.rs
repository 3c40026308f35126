//! Performs the local actions that the state machine requests.
//!
//! The drivers' typed errors are converted with `Error::msg`, because a message may already include its source.

use super::{Place, StartGate};
use crate::launch_client::LauncherClient;
use crate::machine::Machine;
use crate::runtime::{hand_over, log_text};
use anyhow::{Error, anyhow, bail, ensure};
use driver_core::server_text::withhold;
use driver_core::{
    AdminError, Driver, JobContext, MovedAside, RenderError, RingDriver, StartContext, StartKind, ToolRunner,
};
use policies::assess::approval::is_isolated;
use protocol::id::OperationPurpose;
use protocol::launcher::{Ask, DatabaseProgram, Reply, StartPermission};
use protocol::maintenance::StorageMode;
use protocol::named_call::NamedCall;
use protocol::reseed::Reseed;
use protocol::restore::old_data::LONGEST_NAME;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::effect::{JoinCleanup, LocalAct, StartAs};

/// The limit for reloading seeds, which takes about a second on an idle machine.
const RELOAD_WITHIN: Duration = Duration::from_secs(60);

/// Performs one action. The start of a member must pass `gate`.
pub(crate) async fn act(
    machine: &impl Machine,
    act: LocalAct,
    place: &Place,
    seeds: Vec<IpAddr>,
    driver: Arc<dyn Driver>,
    launcher: &LauncherClient,
    gate: &StartGate,
) -> anyhow::Result<()> {
    match act {
        LocalAct::Start { role, identity, begun_under, cluster, replaces, storage_mode } => {
            let mut kind = start_kind(role);
            if let Some(reseed) = begun_under.as_ref().and_then(|operation| operation.purpose().reseed()) {
                install_staged(machine, driver.clone(), reseed).await?;
                // The start must fail rather than initialize an empty cluster.
                kind = StartKind::Return;
            }
            if cluster.is_none() && kind != StartKind::Adopt {
                bail!("cannot start the database yet: this member's cluster ID is not known");
            }
            let mut context = place.context(kind, cluster.as_ref(), seeds);
            if let (Some(lost), Some(ring)) = (replaces, driver.ring()) {
                context.replaces = ring.find_address(&lost, &context.seeds).await.map_err(Error::msg)?;
            }
            driver.note_isolated_approval(begun_under.as_ref().is_some_and(is_isolated));
            let mut program = prepare_program(driver.as_ref(), launcher, context, storage_mode).await?;
            if identity.is_some() {
                gate.admit(&mut program)?;
            }
            let permission = StartPermission { pod: place.pod.clone(), identity, begun_under };
            request(launcher, Ask::Start { program, permission }).await
        }
        LocalAct::Leave { operation } => request(launcher, Ask::Leave { operation }).await,
        LocalAct::EndAfterLeave { operation } => {
            let is_restore = operation.purpose() == OperationPurpose::Restore;
            request(launcher, Ask::EndAfterLeave { operation }).await?;
            if is_restore {
                crate::runtime::standby::shorten_stop(driver.as_ref(), launcher).await;
            }
            Ok(())
        }
        LocalAct::DrainAndStop => request(launcher, Ask::DrainAndStop).await,
        LocalAct::Stop | LocalAct::CleanUpJoin(JoinCleanup::Stop) => request(launcher, Ask::Stop).await,
        LocalAct::Restart => request(launcher, Ask::Restart).await,
        LocalAct::Deadline(left) => request(launcher, Ask::Deadline { left }).await,
        LocalAct::CleanUpJoin(JoinCleanup::Check) => check_unfinished_join(machine, driver).await,
        LocalAct::CleanUpJoin(JoinCleanup::Discard) => discard_unfinished_join(machine, driver).await,
        LocalAct::Administer(goal) => match driver.admin() {
            Some(admin) => admin.call(goal, place.address).await.map_err(Error::msg),
            None => Err(Error::msg(AdminError::Unsupported { driver: driver.name(), goal })),
        },
        LocalAct::Switchover(successor) => hand_over::run(driver.as_ref(), place.address, &successor).await,
        LocalAct::Call(call) => {
            call_named(driver.as_ref(), JobContext { address: place.address, tools: launcher }, &call).await
        }
        LocalAct::TellSeeds { cluster } => {
            reload_seeds(driver.as_ref(), launcher, place.context(StartKind::Return, Some(&cluster), seeds)).await
        }
        LocalAct::MoveAside { data, operation } => move_aside(machine, driver, &format!("{operation}-{data}")).await,
    }
}

fn start_kind(role: StartAs) -> StartKind {
    match role {
        StartAs::Founder => StartKind::Found,
        StartAs::Joiner => StartKind::Join,
        StartAs::Returner => StartKind::Return,
        StartAs::Adoptee => StartKind::Adopt,
    }
}

async fn install_staged(machine: &impl Machine, driver: Arc<dyn Driver>, reseed: Reseed) -> anyhow::Result<()> {
    let install = move || match driver.admin() {
        Some(admin) => admin.install_staged(reseed).map_err(Error::msg),
        None => Err(anyhow!("the {} driver cannot start from staged data", driver.name())),
    };
    machine.beside(install).await.map_err(Error::msg)?
}

async fn prepare_program(
    driver: &dyn Driver,
    launcher: &LauncherClient,
    context: StartContext,
    storage_mode: Option<StorageMode>,
) -> anyhow::Result<DatabaseProgram> {
    let tools: Arc<dyn ToolRunner> = Arc::new(launcher.clone());
    if let Some(upgrades) = driver.upgrades() {
        upgrades.before_start(storage_mode, &tools).await.map_err(Error::msg)?;
    }
    let context = driver.prepare(context, &tools).await.map_err(Error::msg)?;
    driver.program(&context).map_err(Error::msg)
}

async fn request(launcher: &LauncherClient, ask: Ask) -> anyhow::Result<()> {
    match launcher.ask(ask).await {
        Ok(Reply::Accepted | Reply::Status(_) | Reply::Tool(_)) => Ok(()),
        Ok(Reply::Refused(reason)) => Err(anyhow!(reason)),
        Ok(Reply::Unsupported) => {
            Err(anyhow!("the launcher is too old for this request: it is upgraded when the pod is recreated"))
        }
        Err(error) => Err(Error::msg(error)),
    }
}

async fn call_named(driver: &dyn Driver, context: JobContext<'_>, call: &NamedCall) -> anyhow::Result<()> {
    let Some(admin) = driver.admin() else {
        bail!("the {} driver does not support `{call}`", driver.name());
    };
    admin.call_named(call, context).await.map_err(Error::msg)
}

async fn check_unfinished_join(machine: &impl Machine, driver: Arc<dyn Driver>) -> anyhow::Result<()> {
    let found =
        machine.beside(move || driver.ring().is_some_and(RingDriver::has_partial_data)).await.map_err(Error::msg)?;
    ensure!(found, "found none that is safe to delete");
    Ok(())
}

async fn discard_unfinished_join(machine: &impl Machine, driver: Arc<dyn Driver>) -> anyhow::Result<()> {
    let discard = move || driver.ring().map_or(Ok(false), RingDriver::discard_partial_data);
    let discarded = machine.beside(discard).await.map_err(Error::msg)?;
    if discarded.map_err(Error::msg)? {
        tracing::info!("deleted the data of an unfinished bootstrap");
    }
    Ok(())
}

/// The context is not prepared, because what would block the next start must not keep the seeds from the running server.
async fn reload_seeds(driver: &dyn Driver, launcher: &LauncherClient, context: StartContext) -> anyhow::Result<()> {
    let program = match driver.reload_seeds(&context) {
        // This database finds its members by itself.
        Err(RenderError::NoSuchStep { .. }) => return Ok(()),
        rendered => rendered.map_err(Error::msg)?,
    };
    let outcome = launcher.run(&program, RELOAD_WITHIN).await.map_err(Error::msg)?;
    if outcome.code == Some(0) {
        return Ok(());
    }
    let output = if outcome.stderr.trim().is_empty() { &outcome.stdout } else { &outcome.stderr };
    let last_line = output.trim().lines().last().map_or_else(|| "no output".to_owned(), withhold);
    bail!("the command {}: {last_line}", log_text::exit(&outcome))
}

async fn move_aside(machine: &impl Machine, driver: Arc<dyn Driver>, label: &str) -> anyhow::Result<()> {
    let label: String = label.chars().take(LONGEST_NAME).collect();
    let moved = machine.beside(move || driver.move_aside(&label)).await.map_err(Error::msg)?;
    match moved.map_err(Error::msg)? {
        MovedAside::Moved(to) | MovedAside::Already(to) => {
            tracing::info!(moved = %to.display(), "moved old data aside");
        }
        MovedAside::Nothing => tracing::info!("found no old data to move aside"),
    }
    Ok(())
}
