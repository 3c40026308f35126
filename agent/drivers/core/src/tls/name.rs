//! The host name by which a client library verifies another member.

use std::collections::BTreeSet;

/// The name of our certificate that the other members' are most likely to have too: one that names no pod.
pub fn shared_name(names: &BTreeSet<String>) -> Option<String> {
    let names_a_pod = |name: &str| {
        let label = name.split('.').next().unwrap_or_default();
        label.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u32>().is_ok())
    };
    // A Service's name stays when a renewal adds an outside name, which the others' certificates do not have yet.
    let rank = |name: &str| (names_a_pod(name), name == "localhost", name.starts_with('*'), !name.ends_with(".svc"));
    let name = names.iter().min_by_key(|name| rank(name))?;
    Some(name.replace('*', "member"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_are_verified_by_a_name_that_is_not_a_pods() {
        let name = |names: &[&str]| shared_name(&names.iter().map(|name| (*name).to_owned()).collect());
        assert_eq!(name(&["localhost", "orders-0.shop", "orders.shop"]).unwrap(), "orders.shop");
        assert_eq!(name(&["*.orders.shop", "orders-0.shop"]).unwrap(), "member.orders.shop");
        assert_eq!(name(&[]), None);
    }
}
