//! Cuts one database off from its peers with nftables.
//!
//! Every rule matches one of the sandbox's own loopback addresses together with the databases' peer port or the pilots' ports, so
//! clients and other programs are not affected.
//!
//! Outgoing loopback connections all come from 127.0.0.1, so a packet does not say which member sent it. The victim's open
//! connections are therefore matched by their ports, and no member can open a new one while the partition lasts.

use crate::sandbox::addresses;
use crate::sandbox::unprivileged::POD_GROUPS;
use bootstrap::pod::{GOSSIP_PORT, STREAM_PORT};
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// The mark of a packet that is dropped on arrival.
const LOST: u32 = 0x706d_0001;

/// Why the rules cannot be changed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PartitionError {
    #[error("cannot run `nft` ({0}): install nftables")]
    Missing(io::Error),
    #[error("`nft` failed, perhaps because it needs root or CAP_NET_ADMIN: {0}")]
    Refused(String),
    #[error("cannot list the connections of process {pid}: {source}")]
    Connections { pid: u32, source: io::Error },
}

/// The nftables table of one sandbox. It is removed when this value is dropped or the process dies.
pub(crate) struct Firewall {
    table: String,
    octet: u8,
    port: u16,
    /// The addresses that accept no new connection to the port during a partition.
    network: String,
    /// Removes the table once its standard input closes, which also happens if this process gets SIGKILL.
    janitor: Child,
}

impl Firewall {
    /// Takes over the table for `127.OCTET.0.0/16`, and empties it if an earlier run left it behind.
    pub(crate) fn open(octet: u8, port: u16) -> Result<Self, PartitionError> {
        let table = format!("ip pilotmesh_chaos_{octet}");
        nft(&format!("add table {table}\ndelete table {table}\n"))?;
        let janitor = Command::new("sh")
            .args(["-c", &format!("trap '' HUP INT TERM; read _; nft delete table {table}")])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .map_err(PartitionError::Missing)?;
        let firewall = Self { table, octet, port, network: format!("127.{octet}.0.0/16"), janitor };
        // A kernel may allow tables and still lack what the rules need.
        firewall.block_new_connections()?;
        firewall.heal()?;
        Ok(firewall)
    }

    /// Leaves the port open on the pods' own addresses, for a database whose members have separate peer addresses.
    pub(super) fn spare_pod_addresses(&mut self) {
        self.network = format!("{}/24", addresses::peer_of_ordinal(self.octet, 0));
    }

    /// Drops all traffic between the database with this address and process, and its peers.
    pub(super) fn isolate(&self, address: IpAddr, pid: u32) -> Result<(), PartitionError> {
        let Self { table, octet, port, .. } = self;
        // First, so that the list of connections stays complete.
        self.block_new_connections()?;
        let own_ports = outgoing_ports(pid, *port).map_err(|source| PartitionError::Connections { pid, source })?;
        let mut rules =
            vec![format!("ip daddr {address} tcp dport {port}"), format!("ip saddr {address} tcp sport {port}")];
        for own in own_ports {
            rules.push(format!("ip daddr 127.{octet}.0.0/16 tcp dport {port} tcp sport {own}"));
            rules.push(format!("ip saddr 127.{octet}.0.0/16 tcp sport {port} tcp dport {own}"));
        }
        let commands: Vec<String> = rules.iter().map(|rule| format!("add rule {table} input {rule} drop\n")).collect();
        nft(&commands.concat())
    }

    /// Drops what the pod with this address and group sends to the other pods' port, and what they send to its port.
    pub(crate) fn isolate_pod_group(&self, address: IpAddr, group: u32) -> Result<(), PartitionError> {
        let Self { table, octet, port, .. } = self;
        let pods = format!("{}-{}", POD_GROUPS.start(), POD_GROUPS.end());
        let rule = format!("add rule {table} output ip daddr 127.{octet}.0.0/16 tcp dport {port}");
        nft(&format!(
            "add table {table}\n\
             add chain {table} output {{ type filter hook output priority 0; }}\n\
             {rule} meta skgid {group} ip daddr {address} accept\n\
             {rule} meta skgid {group} drop\n\
             {rule} meta skgid {pods} ip daddr {address} drop\n"
        ))
    }

    /// Drops what the processes of this group send to the addresses of the sandbox with this octet.
    ///
    /// Unlike [`Self::isolate`], it lets the processes on one side keep connecting to each other.
    pub(crate) fn block_group(&self, group: u32, octet: u8) -> Result<(), PartitionError> {
        let table = &self.table;
        nft(&format!(
            "add table {table}\n\
             add chain {table} output {{ type filter hook output priority 0; }}\n\
             add rule {table} output ip daddr 127.{octet}.0.0/16 meta skgid {group} drop\n"
        ))
    }

    /// Drops the pilots' traffic to the pod at this address, or to all pods. `protocols` is `udp`, or `tcp, udp`.
    pub(crate) fn block_pilots(&self, pod: Option<IpAddr>, protocols: &str) -> Result<(), PartitionError> {
        let pods = pod.map_or_else(|| format!("127.{}.0.0/16", self.octet), |address| address.to_string());
        self.drop_output(&format!(
            "ip daddr {pods} meta l4proto {{ {protocols} }} th dport {{ {STREAM_PORT}, {GOSSIP_PORT} }}"
        ))
    }

    /// Drops what its peers send to this database's port. With its pod's `group`, its own pod and the clients still get through.
    pub(crate) fn block_incoming(&self, address: IpAddr, group: Option<u32>) -> Result<(), PartitionError> {
        let other_pods = |own| format!("meta skgid {}-{} meta skgid != {own}", POD_GROUPS.start(), POD_GROUPS.end());
        self.drop_output(&format!(
            "ip daddr {address} tcp dport {} {}",
            self.port,
            group.map(other_pods).unwrap_or_default()
        ))
    }

    /// Drops everything to the processes that run beside the pods.
    pub(crate) fn block_spare_addresses(&self) -> Result<(), PartitionError> {
        self.drop_output(&format!("ip daddr {}/24", addresses::spare(self.octet, 0)))
    }

    fn drop_output(&self, packets: &str) -> Result<(), PartitionError> {
        let table = &self.table;
        // Only the output hook knows the sender's group, but a drop there would be reported to the sender.
        nft(&format!(
            "add table {table}\n\
             add chain {table} output {{ type filter hook output priority 0; }}\n\
             add chain {table} input {{ type filter hook input priority 0; }}\n\
             add rule {table} output {packets} meta mark set {LOST}\n\
             add rule {table} input meta mark {LOST} drop\n"
        ))
    }

    /// Ends the partition, if there is one.
    pub(crate) fn heal(&self) -> Result<(), PartitionError> {
        let table = &self.table;
        nft(&format!("add table {table}\ndelete table {table}\n"))
    }

    fn block_new_connections(&self) -> Result<(), PartitionError> {
        let Self { table, network, port, .. } = self;
        nft(&format!(
            "add table {table}\n\
             add chain {table} input {{ type filter hook input priority 0; }}\n\
             add rule {table} input ip daddr {network} tcp dport {port} tcp flags & (syn | ack) == syn drop\n"
        ))
    }
}

impl Drop for Firewall {
    fn drop(&mut self) {
        // `wait` closes the janitor's standard input.
        if let Err(error) = self.janitor.wait() {
            tracing::warn!(%error, table = self.table, "cannot remove the nftables table");
        }
    }
}

/// Runs the commands as one transaction.
fn nft(commands: &str) -> Result<(), PartitionError> {
    let mut script = tempfile::NamedTempFile::new().map_err(PartitionError::Missing)?;
    script.write_all(commands.as_bytes()).map_err(PartitionError::Missing)?;
    let output = Command::new("nft").arg("-f").arg(script.path()).output().map_err(PartitionError::Missing)?;
    if output.status.success() {
        return Ok(());
    }
    let message = String::from_utf8_lossy(&output.stderr);
    Err(PartitionError::Refused(message.lines().next().unwrap_or_default().to_owned()))
}

/// The local ports of a process's TCP connections to `remote_port`.
fn outgoing_ports(pid: u32, remote_port: u16) -> io::Result<BTreeSet<u16>> {
    let mut files = BTreeSet::new();
    for entry in std::fs::read_dir(format!("/proc/{pid}/fd"))? {
        // The process may have closed it meanwhile.
        if let Ok(target) = std::fs::read_link(entry?.path()) {
            files.insert(target.to_string_lossy().into_owned());
        }
    }
    let mut sockets = std::fs::read_to_string("/proc/net/tcp")?;
    // A JVM uses IPv6 sockets for IPv4 too. The file is missing if the kernel has no IPv6.
    sockets.push_str(&std::fs::read_to_string("/proc/net/tcp6").unwrap_or_default());
    let mut ports = BTreeSet::new();
    for line in sockets.lines() {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [_, local, remote, _, _, _, _, _, _, inode, ..] = fields[..] else { continue };
        if port_of(remote) == Some(remote_port) && files.contains(&format!("socket:[{inode}]")) {
            ports.extend(port_of(local));
        }
    }
    Ok(ports)
}

/// The port of an address such as `0100007F:1B58`.
fn port_of(address: &str) -> Option<u16> {
    let (_, port) = address.split_once(':')?;
    u16::from_str_radix(port, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sandbox::home::{Home, Wish};
    use std::io::Read;
    use std::net::{Ipv4Addr, TcpListener, TcpStream};
    use std::time::Duration;

    const PEER_PORT: u16 = 7777;

    fn link(address: Ipv4Addr, port: u16) -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind((address, port)).unwrap();
        let sender = TcpStream::connect((address, port)).unwrap();
        (sender, listener.accept().unwrap().0)
    }

    fn delivers((sender, receiver): &mut (TcpStream, TcpStream), seconds: u64) -> bool {
        sender.write_all(b"x").unwrap();
        receiver.set_read_timeout(Some(Duration::from_secs(seconds))).unwrap();
        receiver.read_exact(&mut [0]).is_ok()
    }

    #[test]
    fn partition_drops_only_peer_traffic_and_ends_with_the_firewall() {
        let directory = tempfile::tempdir().unwrap();
        let home = Home::take(directory.path(), Wish::default()).unwrap();
        let Ok(firewall) = Firewall::open(home.made.octet, PEER_PORT) else {
            summary::skipped(1, "network partitions", "install nftables, and run as root");
            return;
        };
        let victim = Ipv4Addr::new(127, home.made.octet, 0, 1);
        let peer = Ipv4Addr::new(127, home.made.octet, 0, 2);
        let mut incoming = link(victim, PEER_PORT);
        let mut outgoing = link(peer, PEER_PORT);
        let mut client = link(victim, PEER_PORT + 1);

        firewall.isolate(victim.into(), std::process::id()).unwrap();
        assert!(!delivers(&mut incoming, 1));
        assert!(!delivers(&mut outgoing, 1));
        assert!(delivers(&mut client, 30));

        drop(firewall);
        assert!(delivers(&mut incoming, 30));
        assert!(delivers(&mut outgoing, 30));
    }
}
