//! The description of a member, which the agent hands to `pilot mongodb` in the database's container.

use crate::access::Access;
use crate::settings::Overrides;
use crate::volume::Files;
use crate::{Mongo, NAME};
use bootstrap::database::mongodb::PORT;
use driver_core::settings::host;
use driver_core::transition::{PASSWORD_STEPS, TLS_STEPS, is_within_one_step};
use driver_core::{RenderError, task};
use protocol::launcher::Program;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::PathBuf;

/// The variable that carries a [`Launch`] as JSON.
pub(crate) const VARIABLE: &str = "PILOT_MONGODB";
/// A file in the configuration directory that allows one start to form a cluster. A stored program alone never does.
pub(crate) const MAY_FORM: &str = "may-form";
/// A file there with the other members' addresses at the last start, one per line.
pub(crate) const SEEDS: &str = "seeds";

/// Everything that `pilot mongodb` needs. It contains paths of Secrets, never their content, because the launcher stores it.
///
/// The reader is the launcher's binary, which may be older than the agent: add fields only with a default, and change none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) name: String,
    /// The member's `host` in the replica set's configuration.
    pub(crate) host: String,
    pub(crate) replica_set: String,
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
    /// The settings that all members must share, and that this one must keep.
    pub(crate) fn known_as(&self) -> String {
        let [without, optional, with] = PASSWORD_STEPS;
        let passwords = match self.access.key_file {
            None => without,
            Some(_) if self.access.optional_passwords => optional,
            Some(_) => with,
        };
        let tls = self.access.tls_step();
        format!("{} in {}, {passwords} passwords, {tls} TLS", self.host, self.replica_set)
    }

    /// Whether the member is at most one step from this note. An adopted member's host may have been a wrong guess.
    pub(crate) fn fits(&self, noted: &str) -> bool {
        let own = self.known_as();
        let (Some([host, set, passwords, tls]), Some(last)) = (parts(&own), parts(noted)) else { return false };
        let [last_host, last_set, last_passwords, last_tls] = last;
        (self.adopted || host == last_host)
            && set == last_set
            && is_within_one_step(&PASSWORD_STEPS, last_passwords, passwords)
            && is_within_one_step(&TLS_STEPS, last_tls, tls)
    }
}

/// The host, the replica set, and the steps of passwords and TLS in [`Launch::known_as`].
fn parts(known_as: &str) -> Option<[&str; 4]> {
    let (host, rest) = known_as.strip_suffix(" TLS")?.split_once(" in ")?;
    let (rest, tls) = rest.rsplit_once(" passwords, ")?;
    let (set, passwords) = rest.rsplit_once(", ")?;
    Some([host, set, passwords, tls])
}

impl Mongo {
    /// The host under which the other members know this one.
    pub(crate) fn host(&self) -> Result<String, RenderError> {
        host(&self.name, self.settings.domain.as_deref(), self.settings.peer_address, PORT)
    }

    /// The description of the member that is running.
    pub(crate) fn launch(&self, address: IpAddr) -> Result<Launch, RenderError> {
        let unknown = || RenderError::Overrides { reason: "the replica set's name is not known yet".to_owned() };
        let name = self.settings.replica_set.clone().or_else(|| self.shared().replica_set.clone());
        self.launch_in(&name.ok_or_else(unknown)?, address)
    }

    /// The description of a member of the cluster with this name.
    pub(crate) fn launch_in(&self, cluster: &str, address: IpAddr) -> Result<Launch, RenderError> {
        Ok(Launch {
            name: self.name.clone(),
            host: self.host()?,
            replica_set: self.settings.replica_set.as_deref().unwrap_or(cluster).to_owned(),
            address,
            domain: self.settings.domain.clone(),
            peer_address: self.settings.peer_address,
            files: self.files.clone(),
            config: self.settings.config.clone(),
            bin: self.settings.bin.clone(),
            overrides: self.overrides.clone(),
            access: self.access.clone(),
            superuser: self.settings.superuser.clone(),
            adopted: self.adopted,
        })
    }

    /// `pilot mongodb` with these arguments and this description.
    pub(crate) fn command(&self, arguments: &[&str], launch: &Launch) -> Result<Program, RenderError> {
        task::program(&self.settings.pilot, NAME, arguments, VARIABLE, launch)
    }
}

#[cfg(test)]
impl Launch {
    /// The member `orders-1`, without passwords or TLS.
    pub(crate) fn example() -> Self {
        Self {
            name: "orders-1".to_owned(),
            host: "orders-1.orders.shop.svc:27017".to_owned(),
            replica_set: "orders".to_owned(),
            address: IpAddr::from([10, 0, 0, 2]),
            domain: Some("orders.shop.svc".to_owned()),
            peer_address: None,
            files: Files { root: "/v".into(), data_dir: "/v/data".into() },
            config: "/c".into(),
            bin: None,
            overrides: Overrides::new(),
            access: Access::default(),
            superuser: None,
            adopted: false,
        }
    }
}
