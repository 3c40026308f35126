//! Has the driver hand the primary role to another member.

use crate::caught::caught;
use anyhow::{Error, bail};
use driver_core::{AdminDriver, Driver};
use policies::assess::planned_loss::tables_at_risk;
use protocol::primary::Successor;
use std::net::IpAddr;
use std::time::Duration;

/// Restarts, removals and switchovers wait for a hand-over, so it must end even if the database never answers.
const TIMEOUT: Duration = Duration::from_secs(30);
const SCAN_WITHIN: Duration = Duration::from_secs(20);

/// Makes the call through the member at `address`. The pilot reports the error with its causes.
pub(super) async fn run(driver: &dyn Driver, address: IpAddr, successor: &Successor) -> anyhow::Result<()> {
    let Some(admin) = driver.admin() else {
        bail!("the {} driver cannot switch over", driver.name());
    };
    if let Some(given_up) = &successor.given_up {
        require_no_new_rows(admin, given_up).await?;
    }
    let Ok(result) = tokio::time::timeout(TIMEOUT, admin.hand_over(successor, address)).await else {
        bail!("the database did not answer within {}", humantime::format_duration(TIMEOUT));
    };
    result.map_err(Error::msg)
}

/// Fails if a table has got rows since the report on which the coordinator has decided.
async fn require_no_new_rows(admin: &dyn AdminDriver, given_up: &[String]) -> anyhow::Result<()> {
    if given_up.iter().any(|pattern| pattern == "*") {
        return Ok(());
    }
    // A busy server is the one whose last report is oldest.
    let Ok(scan) = tokio::time::timeout(SCAN_WITHIN, caught(admin.unreplicated_tables())).await else {
        bail!(
            "the primary did not list its tables that are not replicated within {}: try again when it is less busy, or \
             list \"*\" in the policy's `rollout.disposableTables`",
            humantime::format_duration(SCAN_WITHIN)
        );
    };
    let Ok(Ok(tables)) = scan else {
        // A switchover may be the remedy for a server that is full.
        tracing::warn!("cannot look for rows that are not replicated, so the last report counts");
        return Ok(());
    };
    let at_risk = tables_at_risk(&tables, given_up);
    if at_risk.count > 0 {
        bail!("it would lose the rows of {at_risk}, which are not replicated: see `pilot status`");
    }
    Ok(())
}
