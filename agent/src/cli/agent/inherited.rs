//! The cluster name, datacenter and rack from variables that `pilot inject` copied from the database container.

use crate::runtime::settings::AgentSettings;
use anyhow::Context;
use bootstrap::database::Profile;
use bootstrap::pod::{DEFAULT_RACK, INHERITED};
use driver_core::volume::{ORDINARY, Volume};
use std::io;
use std::path::Path;

/// The datacenter if no argument names one.
pub(super) const DEFAULT_DATA_CENTER: &str = "datacenter1";

/// Marks a state directory whose cluster name may come from a variable. Pilots once ignored such variables, and a member that
/// they created does not start under another name.
const MARKER: &str = "named-cluster";

/// Replaces each name that no argument has changed with the value of its inherited variable.
pub(super) fn apply(
    settings: &mut AgentSettings,
    profile: &Profile,
    variable: impl Fn(&str) -> Option<String>,
) -> anyhow::Result<()> {
    let value = |name: &&str| variable(&format!("{INHERITED}{name}")).filter(|value| !value.is_empty());
    let [cluster, data_center, rack] = profile.name_variables.map(|names| names.iter().find_map(value));
    for (name, default, inherited) in
        [(&mut settings.data_center, DEFAULT_DATA_CENTER, data_center), (&mut settings.rack, DEFAULT_RACK, rack)]
    {
        if let Some(inherited) = inherited.filter(|_| name == default) {
            *name = inherited;
        }
    }
    let directory = &settings.state_dir;
    if settings.cluster_name != settings.set {
        // The argument may become a variable later. This start does not depend on the marker.
        if let Err(error) = mark(directory) {
            tracing::warn!(%error, "cannot write {MARKER} in {}", directory.display());
        }
    } else if let Some(cluster) = cluster {
        if holds(directory, MARKER) || !holds(directory, "pilot.state") {
            mark(directory).with_context(|| format!("cannot write {MARKER} in {}", directory.display()))?;
            settings.cluster_name = cluster;
        } else if cluster != settings.set {
            tracing::warn!(
                "ignoring the cluster name {cluster:?} in the database container's variables, because this member was created \
                 without it: remove the variable, or new members cannot join"
            );
        }
    }
    Ok(())
}

fn holds(directory: &Path, name: &str) -> bool {
    Volume::around(directory, 1).exists(&directory.join(name)).unwrap_or(false)
}

fn mark(directory: &Path) -> io::Result<()> {
    if holds(directory, MARKER) {
        return Ok(());
    }
    let volume = Volume::around(directory, 1);
    volume.create_directories(directory)?;
    volume.replace(&directory.join(MARKER), b"", ORDINARY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::agent::AgentArgs;
    use clap::{Args, FromArgMatches};
    use std::fs;

    /// Starts a pilot whose variables name the cluster `Shop` and the datacenter `eu`, and returns its names.
    fn names(state: &Path, arguments: &str) -> [String; 3] {
        let line = format!(
            "agent --set=orders --namespace=shop --pod=orders-0 --pod-uid=1 --pod-ip=10.0.0.1 --keys=k {arguments}"
        );
        let matches = AgentArgs::augment_args(clap::Command::new("agent")).get_matches_from(line.split_whitespace());
        let mut settings = AgentArgs::from_arg_matches(&matches).expect("arguments").check().expect("valid").0.settings;
        settings.state_dir = state.to_owned();
        let variable = |name: &str| match name {
            "PILOT_INHERITED_CASSANDRA_CLUSTER_NAME" => Some("Shop".to_owned()),
            "PILOT_INHERITED_CASSANDRA_DC" => Some("eu".to_owned()),
            _ => Some(String::new()),
        };
        apply(&mut settings, bootstrap::database::DEFAULT, variable).expect("applied");
        fs::write(state.join("pilot.state"), "").expect("a file");
        [settings.cluster_name, settings.data_center, settings.rack]
    }

    #[test]
    fn variables_apply_at_every_start_unless_arguments_differ() {
        let state = tempfile::tempdir().expect("a directory");
        for _ in 0..2 {
            assert_eq!(names(state.path(), ""), ["Shop", "eu", "rack1"]);
        }
        assert_eq!(names(state.path(), "--cluster-name=Own --data-center=us"), ["Own", "us", "rack1"]);
    }

    #[test]
    fn member_created_without_the_variable_keeps_its_name() {
        let state = tempfile::tempdir().expect("a directory");
        fs::write(state.path().join("pilot.state"), "").expect("a file");
        assert_eq!(names(state.path(), "")[0], "orders");
    }
}
