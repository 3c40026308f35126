//! Performs the local actions that the state machine requests.
//!
//! The drivers' typed errors are converted with `Error::msg`, because a message may already include its source.

use super::{Place, StartGate, ThroughLauncher, tools};
use crate::driver::{Driver, LocalStep, MovedAside, RenderError, StartContext, StartKind, ToolRunner};
use crate::launch_client::LauncherClient;
use crate::machine::Machine;
use anyhow::{Error, anyhow, bail, ensure};
use policies::assess::approval::is_isolated;
use protocol::launcher::{Ask, DatabaseProgram, Reply, StartPermission};
use protocol::maintenance::StorageMode;
use protocol::record::operation::OperationKind;
use protocol::reseed::Reseed;
use protocol::restore::old_data::LONGEST_NAME;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use steps::effect::{JoinCleanup, LocalAct, StartAs};

/// The limit for reloading seeds, which takes about a second on an idle machine.
const RELOAD_WITHIN: Duration = Duration::from_secs(60);

/// Performs one action.
///
/// # Errors
/// With the reason that the driver or the launcher gave.
pub async fn act(
    machine: &impl Machine,
    act: LocalAct,
    place: &Place,
    seeds: Vec<IpAddr>,
    driver: Arc<dyn Driver>,
    launcher: &LauncherClient,
) -> Result<(), String> {
    let result = act_with_gate(machine, act, place, seeds, driver, launcher, &StartGate::default()).await;
    result.map_err(|error| format!("{error:#}"))
}

/// As [`act`]. The start of a member must pass `gate`.
pub(crate) async fn act_with_gate(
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
            if let Some(reseed) = begun_under.as_ref().and_then(|operation| OperationKind::decode(operation).reseed()) {
                install_staged(machine, driver.clone(), reseed).await?;
                // The start must fail rather than initialize an empty cluster.
                kind = StartKind::Return;
            }
            if cluster.is_none() && kind != StartKind::Adopt {
                bail!("cannot start the database yet: this member's cluster ID is not known");
            }
            let mut context = place.context(kind, cluster.as_ref(), seeds);
            if let Some(lost) = replaces {
                context.replaces = driver.last_address(&lost, &context.seeds).await.map_err(Error::msg)?;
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
            let is_restore = OperationKind::decode(&operation) == OperationKind::Restore;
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
        LocalAct::Administer(goal) => driver.administer(goal, place.address).await.map_err(Error::msg),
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
    let tools: Arc<dyn ToolRunner> = Arc::new(ThroughLauncher(launcher.clone()));
    driver.prepare_upgrade(storage_mode, &tools).await.map_err(Error::msg)?;
    let context = driver.prepare_start(context, &tools).await.map_err(Error::msg)?;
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

async fn check_unfinished_join(machine: &impl Machine, driver: Arc<dyn Driver>) -> anyhow::Result<()> {
    let found = machine.beside(move || driver.holds_unfinished_join()).await.map_err(Error::msg)?;
    ensure!(found, "found none that is safe to delete");
    Ok(())
}

async fn discard_unfinished_join(machine: &impl Machine, driver: Arc<dyn Driver>) -> anyhow::Result<()> {
    let discarded = machine.beside(move || driver.discard_unfinished_join()).await.map_err(Error::msg)?;
    if discarded.map_err(Error::msg)? {
        tracing::info!("deleted the data of an unfinished bootstrap");
    }
    Ok(())
}

/// The context is not prepared, because what would block the next start must not keep the seeds from the running server.
async fn reload_seeds(driver: &dyn Driver, launcher: &LauncherClient, context: StartContext) -> anyhow::Result<()> {
    match driver.step(&LocalStep::ReloadSeeds(context)) {
        Ok(program) => tools::run(launcher.clone(), &program, RELOAD_WITHIN).await.map_err(Error::msg),
        // This database finds its members by itself.
        Err(RenderError::NoSuchStep { .. }) => Ok(()),
        Err(error) => Err(Error::msg(error)),
    }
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
