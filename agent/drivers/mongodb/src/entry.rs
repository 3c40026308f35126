//! The entry of MongoDB in the registry of drivers.

use crate::container::Task;
use crate::settings::{Overrides, Settings};
use crate::{Mongo, NAME, backup};
use driver_core::backup::runner::Backups;
use driver_core::family::Family;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::mongodb::{TRAITS, VERSION_RULES};
use std::sync::Arc;

/// `--database mongodb`.
pub const MONGODB: &dyn DriverEntry = &ENTRY;

static ENTRY: Family<Task> = Family {
    name: NAME,
    title: "MongoDB",
    traits: &TRAITS,
    version_rules: VERSION_RULES,
    offline_backups: &backup::Offline,
    build,
    run_task: |task| Box::pin(async move { Ok(task.run().await?) }),
};

fn build(args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
    let checked = args.checked_settings(Settings::validate)?;
    let (settings, overrides) = checked.unwrap_or_else(|| (Settings::from_flags(&args), Overrides::new()));
    let mut mongo = Mongo::new(&args, settings, overrides);
    mongo.backups = args.backups.map(|settings| Arc::new(Backups { driver: mongo.clone(), settings }));
    Ok(Arc::new(mongo))
}
