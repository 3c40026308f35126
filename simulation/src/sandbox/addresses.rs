//! Loopback addresses within a sandbox's `127.OCTET.0.0/16`, or its IPv6 counterpart, that no pod gets.

use super::ip_family;
use std::net::{IpAddr, Ipv4Addr};

/// The address for the peer traffic of this pod. It depends only on the name, so a recreated pod has the same one.
pub(crate) fn peer(pod: &str, pod_address: IpAddr) -> Option<IpAddr> {
    let [octet, ..] = ip_family::suffix(pod_address);
    let (_, ordinal) = pod.rsplit_once('-')?;
    Some(peer_of_ordinal(octet, ordinal.parse().ok()?))
}

pub(crate) fn peer_of_ordinal(octet: u8, ordinal: u8) -> IpAddr {
    ip_family::address([octet, 254, ordinal])
}

/// An address for a process that runs beside the pods.
pub(crate) fn spare(octet: u8, number: u8) -> IpAddr {
    ip_family::address([octet, 255, number])
}

/// The addresses that the members' certificate covers: those of the first pods, and their peer addresses.
pub(crate) fn certified(octet: u8) -> Vec<IpAddr> {
    // A server may compare a peer's certificate with the source of its connection, which on loopback is 127.0.0.1.
    let mut addresses = vec![IpAddr::from(Ipv4Addr::LOCALHOST)];
    addresses.extend((0..16).map(|ordinal| peer_of_ordinal(octet, ordinal)));
    addresses.extend((2..=u8::MAX).map(|number| ip_family::address([octet, 0, number])));
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_address_depends_on_the_name_and_the_sandbox() {
        let address = |pod, of_pod: [u8; 4]| peer(pod, of_pod.into());
        assert_eq!(address("orders-1", [127, 70, 0, 3]), address("orders-1", [127, 70, 1, 9]));
        assert_ne!(address("orders-1", [127, 70, 0, 3]), address("orders-2", [127, 70, 0, 3]));
        assert_ne!(address("orders-1", [127, 70, 0, 3]), address("orders-1", [127, 71, 0, 3]));
        assert_eq!(address("orders-256", [127, 70, 0, 3]), None);
    }
}
