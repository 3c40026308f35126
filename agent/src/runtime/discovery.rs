//! Explains why a pilot finds no peers.

/// The problem to report if the seed names resolve to nothing and no other pilot is known. A suitable Service lists at least
/// the pilot's own pod, so this also holds in a cluster of one.
pub(super) fn problem(names: &[String], addresses: usize, pilots: usize) -> Option<String> {
    let services: Vec<&str> = names.iter().filter_map(|name| Some(name.rsplit_once(':')?.0)).collect();
    (!services.is_empty() && addresses == 0 && pilots <= 1).then(|| {
        format!(
            "no pilots are listed by Service {}. If this lasts, give it clusterIP: None and publishNotReadyAddresses: true, or \
             apply the output of `pilot inject --all`, which adds such a Service, and delete the pods",
            services.join(" or ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lone_pilot_without_addresses_blames_the_service() {
        let names = ["orders:7302".to_owned()];
        assert!(problem(&names, 0, 1).is_some_and(|text| text.contains("Service orders.")));
        assert_eq!([problem(&names, 1, 1), problem(&names, 0, 2), problem(&[], 0, 1)], [None, None, None]);
    }
}
