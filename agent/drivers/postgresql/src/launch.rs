//! The description of a member, which the agent hands to `pilot postgresql` in the database's container.

use crate::access::Access;
use crate::volume::Files;
use crate::{NAME, Postgresql};
use driver_core::{RenderError, task};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::PathBuf;

/// The variable that carries a [`Launch`] as JSON.
pub(crate) const VARIABLE: &str = "PILOT_POSTGRESQL";
/// A file in the configuration directory that allows one start to initialize a cluster. A stored program alone never does.
pub(crate) const MAY_FORM: &str = "may-form";
/// A file there that allows one start to make a cluster of data that ran without pilots.
pub(crate) const MAY_ADOPT: &str = "may-adopt";

/// Everything that `pilot postgresql` needs, except the settings that reload. Secrets appear only as paths.
///
/// The launcher's binary reads it, and may be older than the agent: a new field needs a default, and none may change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) name: String,
    /// Where the other members reach the server.
    pub(crate) address: IpAddr,
    /// The only address to listen on, if pods share one network.
    pub(crate) peer_address: Option<IpAddr>,
    pub(crate) domain: Option<String>,
    pub(crate) files: Files,
    pub(crate) config: PathBuf,
    pub(crate) bin: Option<PathBuf>,
    pub(crate) previous_bin: Option<PathBuf>,
    pub(crate) access: Access,
    pub(crate) superuser: Option<PathBuf>,
    pub(crate) application: Option<PathBuf>,
    pub(crate) adopted: bool,
}

impl Postgresql {
    /// Where the other members reach the server in the pod with this address.
    pub(crate) fn address(&self, pod_address: IpAddr) -> IpAddr {
        self.settings.peer_address.unwrap_or(pod_address)
    }

    /// The description of this member in the pod with this address.
    pub(crate) fn launch(&self, pod_address: IpAddr) -> Launch {
        let settings = self.settings.clone();
        Launch {
            name: self.name.clone(),
            address: self.address(pod_address),
            peer_address: settings.peer_address,
            domain: settings.domain,
            files: self.files.clone(),
            config: settings.config,
            bin: settings.bin,
            previous_bin: settings.previous_bin,
            access: self.access.clone(),
            superuser: settings.superuser,
            application: settings.application,
            adopted: self.adopted,
        }
    }

    /// `pilot postgresql` with these arguments and this description.
    pub(crate) fn command(&self, arguments: &[&str], launch: &Launch) -> Result<Program, RenderError> {
        task::program(&self.settings.pilot, NAME, arguments, VARIABLE, launch)
    }
}

#[cfg(test)]
impl Launch {
    /// The member `orders-0` at 10.0.0.2, with its data, configuration and the Secret `secret` in this directory.
    pub(crate) fn example_in(root: &std::path::Path) -> Self {
        let config = root.join("config");
        Self {
            name: "orders-0".to_owned(),
            address: IpAddr::from([10, 0, 0, 2]),
            peer_address: None,
            domain: Some("orders.shop.svc".to_owned()),
            files: Files::new(root, "data"),
            access: Access { config: config.clone(), credentials: Some(root.join("secret")), ..Access::default() },
            config,
            bin: Some(root.join("bin")),
            previous_bin: None,
            superuser: None,
            application: None,
            adopted: false,
        }
    }
}
