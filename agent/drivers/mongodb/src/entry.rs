//! The entry of MongoDB in the registry of drivers.

use crate::container::Task;
use crate::settings::{Certificate, Overrides, Settings, Tls};
use crate::{Mongo, NAME, backup};
use clap::{ArgMatches, Command, FromArgMatches, Subcommand};
use driver_core::backup::offline::OfflineBackups;
use driver_core::{BuildError, ContainerCommand, Driver, DriverArgs, DriverEntry, DriverFlag};
use futures_util::future::LocalBoxFuture;
use policies::database::DatabaseTraits;
use policies::database::mongodb::{CAPABILITIES, TRAITS, VERSION_RULES};
use policies::version::VersionRules;
use policies::world::Capabilities;
use std::error::Error;
use std::sync::Arc;

/// `--database mongodb`.
pub const MONGODB: &dyn DriverEntry = &Entry;

struct Entry;

impl DriverEntry for Entry {
    fn name(&self) -> &'static str {
        NAME
    }

    fn title(&self) -> &'static str {
        "MongoDB"
    }

    fn capabilities(&self) -> Capabilities {
        CAPABILITIES
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn version_rules(&self) -> Option<VersionRules> {
        Some(VERSION_RULES)
    }

    fn flags(&self) -> &'static [DriverFlag] {
        &[DriverFlag::Tls]
    }

    fn build(&self, args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
        let (settings, overrides) = match args.read_settings::<Settings>()? {
            Some(settings) => {
                let checked = settings.validate().map_err(|errors| BuildError::Invalid { scope: "driver", errors })?;
                (settings, checked)
            }
            None => (without_file(&args), Overrides::new()),
        };
        let mut mongo = Mongo::new(&args, settings, overrides);
        mongo.backups = args.backups.map(|settings| Arc::new(backup::Backups::new(mongo.clone(), settings)));
        Ok(Arc::new(mongo))
    }

    fn container_command(&self) -> Option<&dyn ContainerCommand> {
        Some(self)
    }

    fn offline_backups(&self) -> Option<&dyn OfflineBackups> {
        Some(&backup::Offline)
    }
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

impl ContainerCommand for Entry {
    fn definition(&self) -> Command {
        Task::augment_subcommands(Command::new(NAME)).subcommand_required(true)
    }

    fn run<'a>(&'a self, matches: &'a ArgMatches) -> LocalBoxFuture<'a, Result<(), Box<dyn Error>>> {
        Box::pin(async move {
            Task::from_arg_matches(matches)?.run().await?;
            Ok(())
        })
    }
}
