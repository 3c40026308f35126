//! Whether the sandboxes of this process use IPv4 or IPv6.
//!
//! The choice belongs to the process, as does the network namespace that routes the IPv6 addresses.

use crate::kubernetes::kubelet::{AddressPool, LoopbackPool};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::sync::atomic::{AtomicBool, Ordering};

/// `.ci/ipv6` routes these addresses, up to the last three bytes, to the loopback interface.
const PREFIX: Ipv6Addr = Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 0, 0);

static IS_IPV6: AtomicBool = AtomicBool::new(false);

/// Selects IPv6 before any sandbox starts. Fails if this network namespace lacks the addresses.
pub(super) fn select_ipv6() -> io::Result<()> {
    UdpSocket::bind((to_ipv6([1, 0, 2]), 0))?;
    IS_IPV6.store(true, Ordering::Relaxed);
    Ok(())
}

pub(crate) fn is_ipv6() -> bool {
    IS_IPV6.load(Ordering::Relaxed)
}

pub(super) fn localhost() -> IpAddr {
    if is_ipv6() { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() }
}

/// The local address that ends with these bytes. The first is the sandbox's octet.
pub(super) fn address(suffix: [u8; 3]) -> IpAddr {
    let [octet, high, low] = suffix;
    if is_ipv6() { to_ipv6(suffix) } else { Ipv4Addr::new(127, octet, high, low).into() }
}

/// The inverse of [`address`].
pub(crate) fn suffix(address: IpAddr) -> [u8; 3] {
    let [.., octet, high, low] = match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    };
    [octet, high, low]
}

fn to_ipv6(suffix: [u8; 3]) -> IpAddr {
    let mut bytes = PREFIX.octets();
    bytes[13..].copy_from_slice(&suffix);
    bytes.into()
}

/// The pods' addresses in the selected family.
#[derive(Debug)]
pub(super) struct Pool(pub(super) LoopbackPool);

impl AddressPool for Pool {
    fn next(&mut self) -> IpAddr {
        address(suffix(self.0.next()))
    }

    fn used(&self) -> u32 {
        self.0.used()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_families_keep_the_suffix() {
        let bytes = [64, 254, 1];
        let both = [address(bytes), to_ipv6(bytes)];
        assert_eq!(both.map(|address| address.to_string()), ["127.64.254.1", "fd00::40:fe01"]);
        assert_eq!(both.map(suffix), [bytes, bytes]);
    }
}
