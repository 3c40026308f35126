//! Makes a `PILOT_LOG` filter for `agent`, `agent::driver` or `driver_core::backup` apply to the driver crates.
//!
//! A log target is a module's real path, but users know these modules by the paths at which `agent` exports them.

use tracing::level_filters::LevelFilter;

/// The filter, followed by an equivalent directive for each one that names such a module.
pub(super) fn with_driver_crates(filter: &str) -> String {
    let mut named: Vec<(&str, &str)> = filter.split(',').map(split).collect();
    // Of two directives for one target the last counts, so the more specific module must come later.
    named.sort_by_key(|(target, _)| target.len());
    let mut directives = vec![filter.to_owned()];
    let mut backup_level = "=off".to_owned();
    for (target, level) in named {
        if level.is_empty() && target.parse::<LevelFilter>().is_ok() {
            backup_level = format!("={target}");
        } else if target == "agent" {
            level.clone_into(&mut backup_level);
        }
        for real in real_targets(target) {
            directives.push(format!("{real}{level}"));
        }
        // The backup store is in a driver crate, but was never part of `agent::driver`.
        if target == "agent::driver" {
            directives.push(format!("driver_core::backup{backup_level}"));
        }
    }
    directives.join(",")
}

/// A directive's target, and the rest of it.
fn split(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()))
}

/// Targets match by prefix, so `driver_` stands for all driver crates.
fn real_targets(target: &str) -> Vec<String> {
    if target == "agent" || target == "agent::driver" {
        vec!["driver_".to_owned()]
    } else if let Some(module) = target.strip_prefix("agent::driver::") {
        vec![format!("driver_{module}"), format!("driver_core::{module}")]
    } else if let Some(rest) = target.strip_prefix("driver_core::backup") {
        vec![format!("driver_core::backup{rest}")]
    } else {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exported_paths_select_the_driver_crates() {
        assert_eq!(with_driver_crates("warn,agent=debug"), "warn,agent=debug,driver_=debug");
        assert_eq!(
            with_driver_crates("driver_core::backup::store"),
            "driver_core::backup::store,driver_core::backup::store"
        );
        assert_eq!(
            with_driver_crates("agent::driver::model=off"),
            "agent::driver::model=off,driver_model=off,driver_core::model=off"
        );
        assert_eq!(with_driver_crates("info,agent::gossip=debug"), "info,agent::gossip=debug");
    }

    #[test]
    fn more_specific_module_wins_in_any_order() {
        let filter = "agent::driver=debug,agent=warn";
        let added = "driver_=warn,driver_=debug,driver_core::backup=warn";
        assert_eq!(with_driver_crates(filter), format!("{filter},{added}"));
        assert!(with_driver_crates("info,agent::driver=off").ends_with("driver_=off,driver_core::backup=info"));
    }
}
