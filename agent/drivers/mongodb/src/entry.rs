//! The entry of MongoDB in the registry of drivers.

use crate::container::Task;
use crate::settings::{Certificate, Overrides, Settings, Tls};
use crate::{Mongo, NAME, backup};
use driver_core::family::Family;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::mongodb::{CAPABILITIES, TRAITS, VERSION_RULES};
use std::sync::Arc;

/// `--database mongodb`.
pub const MONGODB: &dyn DriverEntry = &ENTRY;

static ENTRY: Family<Task> = Family {
    name: NAME,
    title: "MongoDB",
    capabilities: CAPABILITIES,
    traits: &TRAITS,
    version_rules: VERSION_RULES,
    offline_backups: &backup::Offline,
    build,
    run_task: |task| Box::pin(async move { Ok(task.run().await?) }),
};

fn build(args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
    let checked = args.checked_settings(Settings::validate)?;
    let (settings, overrides) = checked.unwrap_or_else(|| (without_file(&args), Overrides::new()));
    let mut mongo = Mongo::new(&args, settings, overrides);
    mongo.backups = args.backups.map(|settings| Arc::new(backup::Backups::new(mongo.clone(), settings)));
    Ok(Arc::new(mongo))
}

/// These settings have no domain, so a start fails and names it.
fn without_file(args: &DriverArgs) -> Settings {
    Settings {
        volume: args.data_dir.clone(),
        config: args.config_dir.clone(),
        credentials: args.credentials.clone(),
        tls: Tls { client: args.tls.clone().map(Certificate::new) },
        ..Settings::default()
    }
}
