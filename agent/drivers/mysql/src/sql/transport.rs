//! Where a server is, and how the connection to it is protected.

use super::SqlError;
use bootstrap::database::mysql::PORT;
use derive_more::Display;
use driver_core::socket::SocketPath;
use driver_core::tls::mounted::Mounted;
use driver_core::tls::name::shared_name;
use mysql_async::{OptsBuilder, SslOpts};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// Where a server listens.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Display)]
pub(crate) enum Endpoint {
    /// An address.
    Tcp(SocketAddr),
    /// `HOST:PORT`.
    Host(String),
    /// A Unix socket.
    #[display("{}", _0.display())]
    Unix(PathBuf),
}

impl Endpoint {
    /// The port of the member at this address.
    pub(crate) fn member(address: IpAddr) -> Self {
        Self::Tcp(SocketAddr::new(address, PORT))
    }
}

/// The protection of a TCP connection. A Unix socket needs none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Security {
    /// No TLS.
    Plain,
    /// TLS with any certificate, such as the one that a server generates.
    Encrypted,
    /// TLS with a certificate of the authority in this mounted Secret. If the Secret has a certificate too, the server's must
    /// share a name with it.
    Verified(PathBuf),
}

/// The options that lead to the endpoint, and what must be kept until the connection is open.
pub(super) fn options(endpoint: &Endpoint, security: &Security) -> Result<(OptsBuilder, Option<SocketPath>), SqlError> {
    let options = OptsBuilder::default().prefer_socket(false);
    let (host, port) = match endpoint {
        Endpoint::Unix(path) => {
            let socket = SocketPath::new(path).map_err(|error| SqlError::Unreachable(error.to_string()))?;
            return Ok((options.socket(Some(socket.text().to_owned())), Some(socket)));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_is_split_from_its_port() {
        assert_eq!(split_host("[::1]:3307"), ("::1".to_owned(), 3307));
        assert_eq!(split_host("orders.shop"), ("orders.shop".to_owned(), PORT));
    }
}
