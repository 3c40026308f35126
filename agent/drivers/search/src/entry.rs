//! The entries of OpenSearch and Elasticsearch in the registry of drivers.

use crate::backup::Backups;
use crate::settings::Member;
use crate::{Product, Search, Settings, Task, VERSION_RULES};
use clap::{ArgMatches, Command, FromArgMatches, Subcommand};
use driver_core::member::Certificate;
use driver_core::settings::Tls;
use driver_core::{BuildError, ContainerCommand, Driver, DriverArgs, DriverEntry, DriverFlag};
use futures_util::future::LocalBoxFuture;
use policies::database::DatabaseTraits;
use policies::world::version::VersionRules;
use std::error::Error;
use std::sync::Arc;

/// `--database opensearch`.
pub const OPENSEARCH: &dyn DriverEntry = &Entry(Product::OpenSearch);
/// `--database elasticsearch`.
pub const ELASTICSEARCH: &dyn DriverEntry = &Entry(Product::Elasticsearch);

struct Entry(Product);

impl DriverEntry for Entry {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn title(&self) -> &'static str {
        match self.0 {
            Product::OpenSearch => "OpenSearch",
            Product::Elasticsearch => "Elasticsearch",
        }
    }

    fn traits(&self) -> &'static DatabaseTraits {
        self.0.traits()
    }

    fn version_rules(&self) -> Option<VersionRules> {
        Some(VERSION_RULES)
    }

    fn flags(&self) -> &'static [DriverFlag] {
        &[DriverFlag::Roles, DriverFlag::Zone, DriverFlag::Tls]
    }

    fn build(&self, args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
        let mut settings = args.read_settings()?.unwrap_or_else(|| official_image(&args));
        if let Ok(pool) = std::env::var(bootstrap::pod::POOL_VARIABLE) {
            settings = settings.with_pool(&pool).map_err(|errors| BuildError::Invalid { scope: "pool", errors })?;
        }
        let member = Member {
            name: args.pod,
            roles: args.roles,
            zone: args.zone,
            adopted: args.adopt,
            settings_file: args.settings_file,
        };
        let mut search =
            Search::new(self.0, member, settings).map_err(|errors| BuildError::Invalid { scope: "driver", errors })?;
        search.backups = args.backups.map(|settings| Backups::new(self.0, search.settings.clone(), settings));
        Ok(Arc::new(search))
    }

    fn container_command(&self) -> Option<&dyn ContainerCommand> {
        Some(self)
    }
}

/// The settings for the official image, which apply if there is no settings file.
fn official_image(args: &DriverArgs) -> Settings {
    let client = args.tls.clone().map(|secret| Certificate { secret });
    Settings {
        volume: args.data_dir.clone(),
        config: args.config_dir.clone(),
        credentials: args.credentials.clone(),
        tls: Tls { client, internode: None },
        ..Settings::default()
    }
}

impl ContainerCommand for Entry {
    fn definition(&self) -> Command {
        Task::augment_subcommands(Command::new("search")).subcommand_required(true)
    }

    fn run<'a>(&'a self, matches: &'a ArgMatches) -> LocalBoxFuture<'a, Result<(), Box<dyn Error>>> {
        Box::pin(async move {
            Task::from_arg_matches(matches)?.run().await?;
            Ok(())
        })
    }
}
