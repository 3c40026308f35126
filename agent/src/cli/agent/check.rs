//! From arguments as written to arguments as meant: checked once, all faults together.

use super::AgentArgs;
use crate::driver::registry;
use crate::runtime::settings::AgentSettings;
use driver_core::{DriverEntry, DriverFlag};
use protocol::admin::Roles;
use protocol::id::{PilotName, Uid};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

/// Ports where none are given.
const HTTP_PORT: u16 = 7300;
const STREAM_PORT: u16 = 7301;
const GOSSIP_PORT: u16 = 7302;
/// The longest path of a Unix socket, without its closing zero.
const LONGEST_SOCKET: usize = 107;
/// The longest mesh name in bytes: a namespace, a slash and a name fit.
const LONGEST_MESH: usize = 200;

/// All that is wrong with the arguments, in the order of the help.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(in crate::cli) struct ArgFaults(Vec<String>);

impl fmt::Display for ArgFaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = if self.0.len() == 1 { "error" } else { "errors" };
        write!(f, "{} {noun} in the arguments", self.0.len())?;
        self.0.iter().try_for_each(|fault| write!(f, "\n  {fault}"))
    }
}

/// Arguments as meant: valid as far as can be told without looking at files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::cli) struct CheckedArgs {
    /// The settings of the runtime. The other fields are for the driver and the logs.
    pub settings: AgentSettings,
    pub data_dir: PathBuf,
    pub database_settings: Option<PathBuf>,
    pub database_credentials: Option<PathBuf>,
    pub database_tls: Option<PathBuf>,
    pub config_dir: PathBuf,
    pub roles: Roles,
    pub zone: Option<String>,
    pub json_logs: bool,
}

/// Collects faults while going on.
#[derive(Default)]
struct Door {
    faults: Vec<String>,
}

impl Door {
    fn fault(&mut self, fault: impl Into<String>) {
        self.faults.push(fault.into());
    }

    /// An argument that has no default.
    fn needed<'a>(&mut self, flag: &str, from: &str, value: Option<&'a String>) -> Option<&'a str> {
        match value.map(|text| text.trim()) {
            Some(text) if !text.is_empty() => Some(text),
            Some(_) | None => {
                self.fault(format!("{flag} is required: {from}"));
                None
            }
        }
    }

    /// A name as Kubernetes allows it.
    fn name(&mut self, flag: &str, text: &str) -> Option<PilotName> {
        PilotName::parse(text).map_err(|error| self.fault(format!("{flag}: {error}"))).ok()
    }

    fn text(&mut self, flag: &str, text: &str) -> String {
        if text.trim().is_empty() || text.chars().any(char::is_control) {
            self.fault(format!("{flag} is {text:?} but must be non-empty, printable text"));
        }
        text.to_owned()
    }

    fn path(&mut self, flag: &str, text: &str) -> PathBuf {
        if text.trim().is_empty() {
            self.fault(format!("{flag} is empty but must be a path: set one, or omit the flag"));
        }
        PathBuf::from(text)
    }

    fn listen(&mut self, flag: &str, text: Option<&String>, all: IpAddr, port: u16) -> SocketAddr {
        let default = SocketAddr::new(all, port);
        match text.map(|text| (text, text.parse::<SocketAddr>())) {
            None => default,
            Some((_, Ok(address))) => address,
            Some((text, Err(_))) => {
                self.fault(format!("{flag} is `{text}` but must be an address and a port, such as {default}"));
                default
            }
        }
    }

    fn roles(&mut self, names: &[String]) -> Roles {
        let roles: Roles = names.iter().map(|name| name.trim().to_owned()).filter(|name| !name.is_empty()).collect();
        for role in roles.iter().filter(|role| !role.chars().all(|c| c.is_ascii_lowercase() || c == '_')) {
            self.fault(format!("--roles contains `{role}` but must list node roles, such as data,ingest"));
        }
        roles
    }

    fn seed(&mut self, text: &str) -> String {
        let right = text.rsplit_once(':').is_some_and(|(host, port)| {
            let bracketed = host.starts_with('[') && host.ends_with(']');
            let plain = !host.is_empty() && !host.contains([':', '/', ' ', '[', ']']);
            (plain || bracketed) && port.parse::<u16>().is_ok_and(|port| port > 0)
        });
        if !right {
            self.fault(format!(
                "--seed is `{text}` but must be a host and a port, such as pilots.default.svc:{GOSSIP_PORT}"
            ));
        }
        text.to_owned()
    }
}

impl AgentArgs {
    /// The checked arguments and the database's driver, or every fault of them together.
    pub(in crate::cli) fn check(self) -> Result<(CheckedArgs, &'static dyn DriverEntry), ArgFaults> {
        let mut door = Door::default();
        let downward = |field: &str| format!("set it from the downward API, {field}");

        let set = door.needed("--set", "name the StatefulSet", self.set.as_ref());
        let set = set.and_then(|text| door.name("--set", text));
        let namespace = door.needed("--namespace", &downward("metadata.namespace"), self.namespace.as_ref());
        let namespace = namespace.and_then(|text| door.name("--namespace", text));
        let pod = door.needed("--pod", &downward("metadata.name"), self.pod.as_ref());
        let pod = pod.and_then(|text| door.name("--pod", text));
        if let (Some(set), Some(pod)) = (&set, &pod) {
            let of_set = bootstrap::names::may_be_pod_of(set.as_str(), pod);
            let of_pool = pod.ordinal().is_some() && bootstrap::names::may_be_adopted_pool(set.as_str(), pod.set());
            if !of_set && !(of_pool && self.adopt) {
                door.fault(format!(
                    "--pod is `{pod}` but must be a pod of --set, such as `{set}-0`: if a tool such as Kustomize renames \
                     the StatefulSet, run `pilot inject` on its renamed output"
                ));
            }
        }
        let pod_uid = door.needed("--pod-uid", &downward("metadata.uid"), self.pod_uid.as_ref()).map(Uid::new);
        let pod_ip = door.needed("--pod-ip", &downward("status.podIP"), self.pod_ip.as_ref());
        let pod_ip = pod_ip.and_then(|text| match text.parse::<IpAddr>() {
            Ok(address) if !address.is_unspecified() && !address.is_multicast() => Some(address),
            Ok(_) | Err(_) => {
                door.fault(format!(
                    "--pod-ip is `{text}` but must be an address that peers can reach: use status.podIP"
                ));
                None
            }
        });

        let mesh = match (&self.mesh, &namespace, &set) {
            (Some(mesh), _, _) => door.text("--mesh", mesh),
            (None, Some(namespace), Some(set)) => format!("{namespace}/{set}"),
            (None, _, _) => String::new(),
        };
        if mesh.len() > LONGEST_MESH {
            door.fault(format!("--mesh is {} bytes long but the limit is {LONGEST_MESH}", mesh.len()));
        }

        let data_dir = door.path("--data-dir", &self.data_dir);
        let state_dir = match &self.state_dir {
            Some(text) => door.path("--state-dir", text),
            None => data_dir.join("pilot"),
        };
        let launcher_socket = door.path("--launcher-socket", &self.launcher_socket);
        if self.launcher_socket.len() > LONGEST_SOCKET {
            door.fault(format!(
                "--launcher-socket is {} bytes long but the limit for a socket path is {LONGEST_SOCKET}",
                self.launcher_socket.len()
            ));
        }
        let policy = self.policy.as_ref().map(|text| door.path("--policy", text));
        let keys = door.needed(
            "--keys",
            "name the directory where the Secret with the mesh keys is mounted",
            self.keys.as_ref(),
        );
        let keys = keys.map(PathBuf::from);

        let all = match pod_ip {
            Some(IpAddr::V6(_)) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
            Some(IpAddr::V4(_)) | None => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        };
        let gossip = door.listen("--gossip-listen", self.gossip_listen.as_ref(), all, GOSSIP_PORT);
        let stream = door.listen("--stream-listen", self.stream_listen.as_ref(), all, STREAM_PORT);
        let http = door.listen("--http-listen", self.http_listen.as_ref(), all, HTTP_PORT);
        let same_place = stream.ip() == http.ip() || stream.ip().is_unspecified() || http.ip().is_unspecified();
        if stream.port() == http.port() && stream.port() != 0 && same_place {
            door.fault(format!(
                "--stream-listen {stream} and --http-listen {http} use the same port: change one of them"
            ));
        }
        let seeds = self.seeds.iter().filter(|text| !text.is_empty()).map(|text| door.seed(text)).collect();

        let seed_file = self.seed_file.as_ref().map(|text| door.path("--seed-file", text));

        if let Some(name) = door.name("--claim-template", &self.claim_template)
            && name.as_str().contains('.')
        {
            door.fault(format!(
                "--claim-template is `{name}` but Kubernetes allows no dot in it: rename the volumeClaimTemplate"
            ));
        }
        let entry = registry::named(&self.database).map_err(|error| door.fault(error.to_string())).ok();
        let database_settings = self.database_settings.as_ref().map(|text| door.path("--database-settings", text));
        let database_credentials =
            self.database_credentials.as_ref().map(|text| door.path("--database-credentials", text));
        if let (Some(_), Some(_)) = (&database_credentials, &database_settings) {
            door.fault(
                "--database-credentials cannot be combined with --database-settings: set `credentials` in the \
                 settings file",
            );
        }
        let database_tls = self.database_tls.as_ref().map(|text| door.path("--database-tls", text));
        if database_tls.is_some() && (database_settings.is_some() || !self.adopt) {
            door.fault("--database-tls needs --adopt and cannot be combined with --database-settings: set `tls` in the settings file");
        }
        let roles = door.roles(&self.roles);
        let zone = self.zone.as_ref().map(|text| door.text("--zone", text));
        let accepted = entry.map(DriverEntry::flags).unwrap_or_default();
        for (flag, is_given) in [
            (DriverFlag::Roles, !roles.is_empty()),
            (DriverFlag::Zone, zone.is_some()),
            (DriverFlag::Tls, database_tls.is_some()),
        ] {
            if is_given && !accepted.contains(&flag) {
                door.fault(format!("{} applies only to {}: remove it", flag.name(), registry::users_of(flag)));
            }
        }
        let config_dir = door.path("--config-dir", &self.config_dir);
        let cluster_name = match (&self.cluster_name, &set) {
            (Some(text), _) => door.text("--cluster-name", text),
            (None, set) => set.as_ref().map(ToString::to_string).unwrap_or_default(),
        };
        let data_center = door.text("--data-center", &self.data_center);
        let rack = if self.rack.is_empty() {
            door.fault(
                "--rack is empty but must name the member's rack. If it comes from the node's zone, the node lacks \
                 the label topology.kubernetes.io/zone or Kubernetes is older than 1.35: label the nodes, or set one \
                 rack for all members"
                    .to_owned(),
            );
            String::new()
        } else {
            door.text("--rack", &self.rack)
        };
        let client_port = match self.client_port.parse::<u16>() {
            Ok(port) if port > 0 => port,
            Ok(_) | Err(_) => {
                door.fault(format!("--client-port is `{}` but must be a port from 1 to 65535", self.client_port));
                0
            }
        };
        let kubeconfig = self.kubeconfig.as_ref().map(|text| door.path("--kubeconfig", text));
        let cuts = self.cuts.as_ref().map(|text| door.path("--cuts", text));

        match (set, namespace, pod, pod_uid, pod_ip, keys, entry) {
            (Some(set), Some(namespace), Some(pod), Some(pod_uid), Some(pod_ip), Some(keys), Some(entry))
                if door.faults.is_empty() =>
            {
                let settings = AgentSettings {
                    set: set.to_string(),
                    namespace: namespace.to_string(),
                    pod,
                    pod_uid,
                    address: pod_ip,
                    mesh,
                    state_dir,
                    launcher: launcher_socket,
                    policy,
                    keys,
                    gossip,
                    stream,
                    http,
                    seeds,
                    seed_file,
                    claim_template: self.claim_template,
                    cluster_name,
                    data_center,
                    rack,
                    client_port,
                    kubeconfig,
                    adopts: self.adopt,
                    document: self.document,
                    cuts,
                };
                let args = CheckedArgs {
                    settings,
                    data_dir,
                    database_settings,
                    database_credentials,
                    database_tls,
                    config_dir,
                    roles,
                    zone,
                    json_logs: self.json_logs,
                };
                Ok((args, entry))
            }
            _ => Err(ArgFaults(door.faults)),
        }
    }
}
