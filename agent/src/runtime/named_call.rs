//! Has the driver make an admin call that has no goal.

use super::member::ThroughLauncher;
use crate::caught::caught;
use crate::driver::{Driver, JobContext};
use protocol::named_call::NamedCall;
use std::net::IpAddr;

/// Makes the call through the member at `address`. The error is the text that the pilot reports.
pub(super) async fn run(
    driver: &dyn Driver,
    address: IpAddr,
    tools: ThroughLauncher,
    call: &NamedCall,
) -> Result<(), String> {
    let Some(admin) = driver.admin() else {
        return Err(format!("the {} driver does not support `{call}`", driver.name()));
    };
    tracing::info!(%call, "making an admin call");
    let result = match caught(admin.call_named(call, JobContext { address, tools: &tools })).await {
        Ok(result) => result.map_err(|error| error.to_string()),
        Err(panicked) => Err(panicked.to_string()),
    };
    if let Err(error) = &result {
        tracing::warn!(%call, %error, "the admin call failed");
    }
    result
}
