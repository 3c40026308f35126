//! Has the driver hand the primary role to another member.

use crate::caught::caught;
use crate::driver::Driver;
use protocol::primary::Successor;
use std::net::IpAddr;
use std::time::Duration;

/// Restarts, removals and switchovers wait for a hand-over, so it must end even if the database never answers.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Makes the call through the member at `address`. The error is the text that the pilot reports.
pub(super) async fn run(driver: &dyn Driver, address: IpAddr, successor: &Successor) -> Result<(), String> {
    let Some(admin) = driver.admin() else {
        return Err(format!("the {} driver cannot switch over", driver.name()));
    };
    tracing::info!(successor = %successor.name, "switching over");
    let result = match tokio::time::timeout(TIMEOUT, caught(admin.hand_over(successor, address))).await {
        Ok(Ok(result)) => result.map_err(|error| error.to_string()),
        Ok(Err(panicked)) => Err(panicked.to_string()),
        Err(_) => Err(format!("the database did not answer within {}", humantime::format_duration(TIMEOUT))),
    };
    if let Err(error) = &result {
        tracing::warn!(successor = %successor.name, %error, "the switchover failed");
    }
    result
}
