//! Has the running server load a renewed certificate.

use super::error::{TaskError, failed};
use crate::certificate::{self, Bundle};
use crate::endpoint;
use crate::launch::Launch;
use crate::wire::within;
use bson::doc;
use std::time::Duration;

const RELOAD_WITHIN: Duration = Duration::from_secs(20);

pub(super) async fn run(launch: &Launch) -> Result<(), TaskError> {
    let Some(secret) = &launch.access.tls else { return Ok(()) };
    certificate::check(launch).map_err(|error| TaskError::Refused(error.to_string()))?;
    let bundle = Bundle::read(secret).map_err(failed("read", secret))?;
    bundle.write(&launch.config).map_err(failed("write to", &launch.config))?;
    let rotate = async {
        let mut client = launch.access.connect_as_either(&endpoint(launch.address)).await?;
        client.admin(doc! { "rotateCertificates": 1 }).await
    };
    within(RELOAD_WITHIN, rotate).await?;
    bundle.mark_loaded(&launch.config).map_err(failed("write to", &launch.config))
}
