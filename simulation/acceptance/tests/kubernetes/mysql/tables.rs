//! A table that Group Replication cannot take.

use super::client::{self, MySql};
use crate::Outcome;
use crate::site::Site;
use crate::voters::{Inspector, SET, eventually, run_pilot};
use simulation::scenario::must;

pub(super) const CREATE: &str = "CREATE DATABASE legacy; CREATE TABLE legacy.keyless (id INT NOT NULL)";
pub(super) const REPAIR: &str = "ALTER TABLE legacy.keyless ADD PRIMARY KEY (id)";

pub(super) async fn check_doctor(site: &Site) -> Outcome {
    let primary = MySql::leader(site).await?;
    client::run(site, &primary, CREATE)?;
    await_named(site).await?;
    client::run(site, &primary, REPAIR)?;
    Ok(())
}

/// Waits until `pilot doctor` names that table, and not the client's.
pub(super) async fn await_named(site: &Site) -> Outcome {
    let command = format!("pilot doctor -n {} {SET}", site.cluster.namespace);
    let report = eventually(|| {
        // A failed check sets the exit code, and the error then contains the report.
        let report = run_pilot(site, &command).unwrap_or_else(|error| error);
        must(report.contains("legacy.keyless"), format!("the table is not named: {report}"))?;
        Ok(report)
    })
    .await?;
    must(!report.contains("numbered"), format!("a table with a primary key is named: {report}"))
}
