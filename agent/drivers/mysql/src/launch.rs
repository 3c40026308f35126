//! The description of a member, which the agent hands to `pilot mysql` in the database's container.

use crate::access::Access;
use crate::overrides::Overrides;
use crate::sql::Endpoint;
use crate::volume::Files;
use crate::{Mysql, NAME};
use bootstrap::database::mysql::PORT;
use driver_core::settings::host;
use driver_core::volume::{ORDINARY, Volume};
use driver_core::{RenderError, task};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

pub(crate) use crate::progress::Progress;

/// The variable that carries a [`Launch`] as JSON.
pub(crate) const VARIABLE: &str = "PILOT_MYSQL";
/// A file in the configuration directory that allows one start to initialize a cluster. A stored program alone never does.
pub(crate) const MAY_FORM: &str = "may-form";
/// A file there that allows one start to clone another member.
pub(crate) const MAY_CLONE: &str = "may-clone";
/// A file there with the other pods' addresses, one per line. The pilot updates it while the server starts or runs.
pub(crate) const SEEDS: &str = "seeds";

/// Everything that `pilot mysql` needs. The launcher stores it, so Secrets appear only as paths.
///
/// The launcher's binary reads it, and may be older than the agent: a new field needs a default, and none may change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) name: String,
    /// The member's `HOST:PORT` in the group.
    pub(crate) host: String,
    /// The pod's address.
    pub(crate) address: IpAddr,
    pub(crate) domain: Option<String>,
    pub(crate) peer_address: Option<IpAddr>,
    pub(crate) files: Files,
    pub(crate) config: PathBuf,
    pub(crate) bin: Option<PathBuf>,
    pub(crate) overrides: Overrides,
    pub(crate) access: Access,
    pub(crate) superuser: Option<PathBuf>,
    pub(crate) adopted: bool,
}

impl Launch {
    /// [`Self::host`] without the port.
    pub(crate) fn host_name(&self) -> &str {
        let name = self.host.rsplit_once(':').map_or(self.host.as_str(), |(name, _)| name);
        name.trim_matches(['[', ']'])
    }

    /// Where other members may be: their last known addresses, and the headless Service in case they have all moved.
    pub(crate) fn seeds(&self) -> Vec<Endpoint> {
        let bytes = Volume::new(&self.config).read(&self.config.join(SEEDS), 4096).unwrap_or_default();
        let mut seeds = Vec::new();
        for line in String::from_utf8_lossy(&bytes).lines() {
            seeds.extend(line.parse().ok().map(Endpoint::member));
        }
        if let Some(domain) = &self.domain {
            seeds.push(Endpoint::Host(format!("{domain}:{PORT}")));
        }
        seeds
    }
}

/// Writes the addresses that [`Launch::seeds`] reads.
pub(crate) fn write_seeds(config: &Path, addresses: &[IpAddr]) -> io::Result<()> {
    let lines: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
    Volume::new(config).replace(&config.join(SEEDS), lines.join("\n").as_bytes(), ORDINARY)
}

impl Mysql {
    /// The `HOST:PORT` under which the group knows this member.
    pub(crate) fn host(&self) -> Result<String, RenderError> {
        host(&self.name, self.settings.domain.as_deref(), self.settings.peer_address, PORT)
    }

    /// The description of this member in the pod with this address.
    pub(crate) fn launch(&self, address: IpAddr) -> Result<Launch, RenderError> {
        let settings = &self.settings;
        Ok(Launch {
            name: self.name.clone(),
            host: self.host()?,
            address,
            domain: settings.domain.clone(),
            peer_address: settings.peer_address,
            files: self.files.clone(),
            config: settings.config.clone(),
            bin: settings.bin.clone(),
            overrides: self.overrides.clone(),
            access: self.access.clone(),
            superuser: settings.superuser.clone(),
            adopted: self.adopted,
        })
    }

    /// `pilot mysql` with these arguments and this description.
    pub(crate) fn command(&self, arguments: &[&str], launch: &Launch) -> Result<Program, RenderError> {
        task::program(&self.settings.pilot, NAME, arguments, VARIABLE, launch)
    }

    /// What the start is doing, until it runs the server.
    pub(crate) fn progress(&self) -> Option<Progress> {
        Progress::read(&self.settings.config)
    }
}

#[cfg(test)]
impl Launch {
    /// The member `orders-1`, without Secrets.
    pub(crate) fn example() -> Self {
        Self {
            name: "orders-1".to_owned(),
            host: "orders-1.orders.shop.svc:3306".to_owned(),
            address: IpAddr::from([10, 0, 0, 2]),
            domain: Some("orders.shop.svc".to_owned()),
            peer_address: None,
            files: Files { root: "/v".into(), data_dir: "/v/data".into() },
            config: "/c".into(),
            bin: None,
            overrides: Overrides::new(),
            access: Access { config: "/c".into(), ..Access::default() },
            superuser: None,
            adopted: false,
        }
    }
}
