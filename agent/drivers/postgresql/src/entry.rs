//! The entry of PostgreSQL in the registry of drivers.

use crate::command::Task;
use crate::settings::{Reloadable, Settings};
use crate::{NAME, Postgresql, backup};
use driver_core::backup::runner::Backups;
use driver_core::family::Family;
use driver_core::{BuildError, Driver, DriverArgs, DriverEntry};
use policies::database::postgresql::{TRAITS, VERSION_RULES};
use std::sync::Arc;

/// `--database postgresql`.
pub const POSTGRESQL: &dyn DriverEntry = &ENTRY;

static ENTRY: Family<Task> = Family {
    name: NAME,
    title: "PostgreSQL",
    traits: &TRAITS,
    version_rules: VERSION_RULES,
    offline_backups: &backup::Offline,
    build,
    run_task: |task| Box::pin(async move { Ok(task.run().await?) }),
};

fn build(args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
    let mut driver = match args.checked_settings(Settings::validate)? {
        Some((settings, reloadable)) => Postgresql::new(&args, settings, reloadable),
        None => Postgresql::new(&args, Settings::from_flags(&args), Reloadable::default()),
    };
    driver.backups = args.backups.map(|settings| Arc::new(Backups { driver: driver.clone(), settings }));
    Ok(Arc::new(driver))
}
