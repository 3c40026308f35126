//! Reads the kernel's table of TCP connections, which the containers of a pod share.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The state of an open connection in `/proc/net/tcp`.
const ESTABLISHED: &str = "01";

/// An established connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TcpConnection {
    /// The end in this pod.
    pub local: SocketAddr,
    /// The other end.
    pub remote: SocketAddr,
    /// How many retransmissions or probes in a row have gone unanswered.
    pub unanswered: u32,
}

/// The established connections. `None` if the system has no such table.
pub fn established() -> Option<Vec<TcpConnection>> {
    let v4 = std::fs::read_to_string("/proc/net/tcp").ok()?;
    // Absent if IPv6 is turned off.
    let v6 = std::fs::read_to_string("/proc/net/tcp6").unwrap_or_default();
    Some(v4.lines().chain(v6.lines()).filter_map(parse_line).collect())
}

fn parse_line(line: &str) -> Option<TcpConnection> {
    let mut columns = line.split_whitespace().skip(1);
    let local = parse_address(columns.next()?)?;
    let remote = parse_address(columns.next()?)?;
    if columns.next()? != ESTABLISHED {
        return None;
    }
    // The queues and the timer come first.
    let retransmits = u32::from_str_radix(columns.nth(2)?, 16).ok()?;
    // After the user ID. The kernel counts here if its own firewall drops the packets.
    let probes: u32 = columns.nth(1)?.parse().ok()?;
    Some(TcpConnection { local, remote, unanswered: retransmits.max(probes) })
}

fn parse_address(column: &str) -> Option<SocketAddr> {
    let (address, port) = column.split_once(':')?;
    // The address is printed as 32-bit words in the machine's byte order.
    let mut bytes = Vec::new();
    for start in (0..address.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(address.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    }
    let address = match <[u8; 4]>::try_from(bytes.as_slice()) {
        Ok(v4) => IpAddr::V4(Ipv4Addr::from(v4)),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes.as_slice()).ok()?).to_canonical(),
    };
    Some(SocketAddr::new(address, u16::from_str_radix(port, 16).ok()?))
}

#[cfg(all(test, target_endian = "little"))]
mod tests {
    use super::*;

    #[test]
    fn ipv4_peer_of_an_ipv6_socket_has_its_ipv4_address() {
        let line = "0: 0000000000000000FFFF00000200000A:1F90 0000000000000000FFFF00000300000A:9C40 01 \
                    0015ECD8:00000000 01:000008FC 0000000B 0 0 41";
        let local = SocketAddr::from(([10, 0, 0, 2], 8080));
        let remote = SocketAddr::from(([10, 0, 0, 3], 40000));
        assert_eq!(parse_line(line), Some(TcpConnection { local, remote, unanswered: 11 }));
        assert_eq!(parse_line(&line.replace(" 0 0 41", " 0 12 41")).unwrap().unanswered, 12);
        assert_eq!(parse_line(&line.replace(" 01 ", " 04 ")), None);
    }
}
