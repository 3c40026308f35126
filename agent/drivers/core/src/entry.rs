//! What a database's crate registers with the `pilot` command.

use crate::Driver;
use crate::backup::BackupSettings;
use crate::backup::offline::OfflineBackups;
use futures_util::future::LocalBoxFuture;
use policies::database::DatabaseTraits;
use policies::world::version::VersionRules;
use protocol::admin::Roles;
use serde::de::DeserializeOwned;
use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// One database in the registry, `agent/src/driver/registry.rs`.
///
/// Commands that run outside a pod, such as `pilot plan`, have no [`Driver`] and ask the entry. Both must give the same name,
/// traits and version rules.
pub trait DriverEntry: Sync {
    /// The value of `--database`, which is also the name of the database's profile.
    fn name(&self) -> &'static str;

    /// The product's name in messages.
    fn title(&self) -> &'static str;

    /// See [`Driver::traits`].
    fn traits(&self) -> &'static DatabaseTraits;

    /// See [`UpgradeDriver::rules`](crate::UpgradeDriver::rules). By default, versions are not checked.
    fn version_rules(&self) -> Option<VersionRules> {
        None
    }

    /// The optional flags that this driver reads. `pilot agent` refuses the others as a usage error.
    fn flags(&self) -> &'static [DriverFlag] {
        &[]
    }

    /// Checks the arguments and settings, and creates the driver. It must not connect to the database.
    ///
    /// # Errors
    /// If the settings are missing or invalid. The agent exits with the message.
    fn build(&self, args: DriverArgs) -> Result<Arc<dyn Driver>, BuildError>;

    /// A subcommand of `pilot` that the driver's programs run in the database's container.
    fn container_command(&self) -> Option<&dyn ContainerCommand> {
        None
    }

    /// Reads this database's backups without a cluster, if it keeps them in the pilot's backup store.
    fn offline_backups(&self) -> Option<&dyn OfflineBackups> {
        None
    }
}

/// A flag of `pilot agent` that only some databases have a use for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DriverFlag {
    /// `--roles`.
    Roles,
    /// `--zone`.
    Zone,
    /// `--database-tls`.
    Tls,
}

impl DriverFlag {
    /// The flag as a user writes it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Roles => "--roles",
            Self::Zone => "--zone",
            Self::Tls => "--database-tls",
        }
    }
}

/// The arguments of `pilot agent` that concern a driver.
#[derive(Debug, Clone, Default)]
pub struct DriverArgs {
    /// The pod's name.
    pub pod: String,
    /// The mount path of the data volume.
    pub data_dir: PathBuf,
    /// A writable directory for generated configuration, at the same path in both containers.
    pub config_dir: PathBuf,
    /// The driver's settings file. See [`Self::read_settings`].
    pub settings_file: Option<PathBuf>,
    /// The file in which `pilot inject` stores the `ring` section. It may be absent, and may appear or change at any time.
    pub ring_file: Option<PathBuf>,
    /// A directory with the files `username` and `password`. Never set together with a settings file.
    pub credentials: Option<PathBuf>,
    /// A directory with the file `ca.crt`. Needs [`DriverFlag::Tls`].
    pub tls: Option<PathBuf>,
    /// The member's roles. Needs [`DriverFlag::Roles`].
    pub roles: Roles,
    /// The member's zone. Needs [`DriverFlag::Zone`].
    pub zone: Option<String>,
    /// The database's client port.
    pub client_port: u16,
    /// Whether the database ran without pilots before.
    pub adopt: bool,
    /// The backup settings, if a destination is configured.
    pub backups: Option<BackupSettings>,
}

impl DriverArgs {
    /// Parses the settings file, if there is one.
    ///
    /// # Errors
    /// If it cannot be read, or is not valid YAML for `T`.
    pub fn read_settings<T: DeserializeOwned>(&self) -> Result<Option<T>, BuildError> {
        let Some(path) = self.settings_file.clone() else { return Ok(None) };
        let text = match std::fs::read_to_string(&path) {
            Ok(text) => text,
            Err(source) => return Err(BuildError::Read { path, source }),
        };
        match serde_saphyr::from_str(&text) {
            Ok(settings) => Ok(Some(settings)),
            Err(error) => Err(BuildError::Parse { path, source: Box::new(error) }),
        }
    }

    /// [`Self::read_settings`], together with what `validate` derives from them.
    ///
    /// # Errors
    /// Also if `validate` fails. Its error has every problem, one per line.
    pub fn checked_settings<T: DeserializeOwned, P>(
        &self,
        validate: impl FnOnce(&T) -> Result<P, String>,
    ) -> Result<Option<(T, P)>, BuildError> {
        let Some(settings) = self.read_settings::<T>()? else { return Ok(None) };
        let parsed = validate(&settings).map_err(|errors| BuildError::Invalid { scope: "driver", errors })?;
        Ok(Some((settings, parsed)))
    }
}

/// Why a driver cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The settings file cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The settings file cannot be parsed.
    #[error("invalid driver settings in {}: {source}", path.display())]
    Parse {
        /// The file.
        path: PathBuf,
        /// The parser's error.
        source: Box<dyn Error + Send + Sync>,
    },
    /// The settings break the driver's rules.
    #[error("invalid {scope} settings:\n{errors}")]
    Invalid {
        /// Which settings, such as `driver` or `pool`.
        scope: &'static str,
        /// Every error, one per line.
        errors: String,
    },
    /// A setting has no default, and there is no settings file.
    #[error("--database is `{driver}` but its {setting} is not set: name it in a file passed with --database-settings")]
    Missing {
        /// The driver's name.
        driver: &'static str,
        /// The setting.
        setting: &'static str,
    },
}

/// A hidden subcommand of `pilot` for work that is only possible in the database's container, such as sizing the heap from
/// its memory limit. The launcher runs it because a [`Driver::program`] names it.
pub trait ContainerCommand: Sync {
    /// The subcommand's name and arguments. The databases of one family may share it.
    fn definition(&self) -> clap::Command;

    /// Runs it with the subcommand's own matches.
    ///
    /// # Errors
    /// With a message for the container's log. `pilot` then exits with code 1.
    fn run<'a>(&'a self, matches: &'a clap::ArgMatches) -> LocalBoxFuture<'a, Result<(), Box<dyn Error>>>;
}
