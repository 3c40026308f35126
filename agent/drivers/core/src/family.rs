//! A [`DriverEntry`] that is written as a table.

use crate::backup::offline::OfflineBackups;
use crate::{BuildError, ContainerCommand, Driver, DriverArgs, DriverEntry, DriverFlag};
use clap::{ArgMatches, Command, Subcommand};
use futures_util::future::LocalBoxFuture;
use policies::database::DatabaseTraits;
use policies::world::version::VersionRules;
use std::error::Error;
use std::sync::Arc;

/// A running task of the database's container.
pub type RunningTask = LocalBoxFuture<'static, Result<(), Box<dyn Error>>>;

/// The entry of a database that has version rules, backups in the pilot's store, TLS, and the tasks `T` in its container.
pub struct Family<T> {
    /// See [`DriverEntry::name`]. It is also the subcommand for the tasks.
    pub name: &'static str,
    /// See [`DriverEntry::title`].
    pub title: &'static str,
    /// See [`DriverEntry::traits`].
    pub traits: &'static DatabaseTraits,
    /// See [`DriverEntry::version_rules`].
    pub version_rules: VersionRules,
    /// See [`DriverEntry::offline_backups`].
    pub offline_backups: &'static dyn OfflineBackups,
    /// See [`DriverEntry::build`].
    pub build: fn(DriverArgs) -> Result<Arc<dyn Driver>, BuildError>,
    /// See [`ContainerCommand::run`].
    pub run_task: fn(T) -> RunningTask,
}

impl<T: Subcommand> DriverEntry for Family<T> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn title(&self) -> &'static str {
        self.title
    }

    fn traits(&self) -> &'static DatabaseTraits {
        self.traits
    }

    fn version_rules(&self) -> Option<VersionRules> {
        Some(self.version_rules)
    }

    fn flags(&self) -> &'static [DriverFlag] {
        &[DriverFlag::Tls]
    }

    fn build(&self, args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError> {
        (self.build)(args)
    }

    fn container_command(&self) -> Option<&dyn ContainerCommand> {
        Some(self)
    }

    fn offline_backups(&self) -> Option<&dyn OfflineBackups> {
        Some(self.offline_backups)
    }
}

impl<T: Subcommand> ContainerCommand for Family<T> {
    fn definition(&self) -> Command {
        T::augment_subcommands(Command::new(self.name)).subcommand_required(true)
    }

    fn run<'a>(&'a self, matches: &'a ArgMatches) -> LocalBoxFuture<'a, Result<(), Box<dyn Error>>> {
        Box::pin(async move {
            let task = T::from_arg_matches(matches)?;
            (self.run_task)(task).await
        })
    }
}
