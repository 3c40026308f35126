//! Where a server is, and how the connection to it is protected.

use super::SqlError;
use bootstrap::database::mysql::PORT;
use driver_core::tls::mounted::Mounted;
use mysql_async::{OptsBuilder, SslOpts};
use std::collections::BTreeSet;
use std::fs::File;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::{fmt, io};

/// The kernel takes 107 bytes, and the server also creates `PATH.lock`.
const LONGEST_SOCKET_PATH: usize = 100;

/// Where a server listens.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Endpoint {
    /// An address.
    Tcp(SocketAddr),
    /// `HOST:PORT`.
    Host(String),
    /// A Unix socket.
    Unix(PathBuf),
}

impl Endpoint {
    /// The port of the member at this address.
    pub fn member(address: IpAddr) -> Self {
        Self::Tcp(SocketAddr::new(address, PORT))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => write!(formatter, "{address}"),
            Self::Host(host) => formatter.write_str(host),
            Self::Unix(path) => write!(formatter, "{}", path.display()),
        }
    }
}

/// The protection of a TCP connection. A Unix socket needs none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Security {
    /// No TLS.
    Plain,
    /// TLS with any certificate, such as the one that a server generates.
    Encrypted,
    /// TLS with a certificate of the authority in this mounted Secret. If the Secret has a certificate too, the server's must
    /// share a name with it.
    Verified(PathBuf),
}

/// A path to a Unix socket that is short enough. It is valid while this value lives.
pub(crate) struct SocketPath {
    pub(crate) text: String,
    /// The socket's directory, if the path leads through its descriptor.
    directory: Option<File>,
}

impl SocketPath {
    pub(crate) fn new(path: &Path) -> io::Result<Self> {
        let text = path.to_string_lossy().into_owned();
        if text.len() <= LONGEST_SOCKET_PATH {
            return Ok(Self { text, directory: None });
        }
        let directory = File::open(path.parent().unwrap_or(path))?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let text = format!("/proc/self/fd/{}/{name}", directory.as_raw_fd());
        Ok(Self { text, directory: Some(directory) })
    }

    /// A path that is also valid in the programs that this process runs.
    pub(crate) fn inherited(path: &Path) -> io::Result<Self> {
        let socket = Self::new(path)?;
        if let Some(directory) = &socket.directory {
            rustix::io::fcntl_setfd(directory, rustix::io::FdFlags::empty())?;
        }
        Ok(socket)
    }
}

/// The options that lead to the endpoint, and what must be kept until the connection is open.
pub(super) fn options(endpoint: &Endpoint, security: &Security) -> Result<(OptsBuilder, Option<SocketPath>), SqlError> {
    let options = OptsBuilder::default().prefer_socket(false);
    let (host, port) = match endpoint {
        Endpoint::Unix(path) => {
            let socket = SocketPath::new(path).map_err(|error| SqlError::Unreachable(error.to_string()))?;
            return Ok((options.socket(Some(socket.text.clone())), Some(socket)));
        }
        Endpoint::Tcp(address) => (address.ip().to_string(), address.port()),
        Endpoint::Host(text) => split_host(text),
    };
    Ok((options.ip_or_hostname(host).tcp_port(port).ssl_opts(tls_options(security)?), None))
}

fn split_host(text: &str) -> (String, u16) {
    if let Some((host, port)) = text.rsplit_once(':')
        && let Ok(port) = port.parse()
    {
        return (host.trim_matches(['[', ']']).to_owned(), port);
    }
    (text.to_owned(), PORT)
}

fn tls_options(security: &Security) -> Result<Option<SslOpts>, SqlError> {
    let secret = match security {
        Security::Plain => return Ok(None),
        Security::Encrypted => return Ok(Some(SslOpts::default().with_danger_accept_invalid_certs(true))),
        Security::Verified(secret) => secret,
    };
    let mounted = Mounted::read(secret).map_err(|error| SqlError::Denied(error.to_string()))?;
    let name = mounted.own.as_ref().and_then(|own| shared_name(&own.names()));
    let options = SslOpts::default()
        .with_disable_built_in_roots(true)
        .with_root_certs(vec![secret.join("ca.crt").into()])
        .with_danger_tls_hostname_override(name);
    Ok(Some(options))
}

/// The name of our certificate that the other members' are most likely to have too: one that names no pod.
fn shared_name(names: &BTreeSet<String>) -> Option<String> {
    let names_a_pod = |name: &str| {
        let label = name.split('.').next().unwrap_or_default();
        label.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok())
    };
    let name = names.iter().min_by_key(|name| (names_a_pod(name), *name == "localhost", name.starts_with('*')))?;
    Some(name.replace('*', "member"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::{UnixListener, UnixStream};

    #[test]
    fn peers_are_verified_by_a_name_that_is_not_a_pods() {
        let name = |names: &[&str]| shared_name(&names.iter().map(|name| (*name).to_owned()).collect());
        assert_eq!(name(&["localhost", "orders-0.shop", "orders.shop"]).unwrap(), "orders.shop");
        assert_eq!(name(&["*.orders.shop", "orders-0.shop"]).unwrap(), "member.orders.shop");
        assert_eq!(name(&[]), None);
    }

    #[test]
    fn host_is_split_from_its_port() {
        assert_eq!(split_host("[::1]:3307"), ("::1".to_owned(), 3307));
        assert_eq!(split_host("orders.shop"), ("orders.shop".to_owned(), PORT));
    }

    #[test]
    fn socket_is_reached_in_a_deep_directory() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("d".repeat(120)).join("mysqld.sock");
        std::fs::create_dir(path.parent().unwrap()).unwrap();
        let socket = SocketPath::new(&path).unwrap();
        let _listener = UnixListener::bind(&socket.text).unwrap();
        assert!(path.exists());
        UnixStream::connect(&SocketPath::new(&path).unwrap().text).unwrap();
    }
}
