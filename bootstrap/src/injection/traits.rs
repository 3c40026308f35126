//! What a database implements for `pilot inject`.

use super::database::Data;
use super::edit::{Step, keys};
use super::facts::Judge;
use super::ring::FLAGS;
use super::translation::Translation;
use super::{Options, Work};
use crate::manifest::Map;
use crate::pod::PilotParts;
use crate::profile::image::Image;
use crate::ring::Ring;

/// What `pilot adopt` provides for a running server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AdoptionNeeds {
    /// A new login, whose account the pilots create.
    pub login: bool,
    /// Replication, which further arguments of the container turn on.
    pub replication: bool,
    /// The key with which members authenticate each other.
    pub member_key: bool,
    /// Why the server lacks replication and cannot get it, as a clause.
    pub obstacle: Option<&'static str>,
}

/// The steps of `pilot inject` that depend on the database, in the order in which they run.
pub(crate) trait Injection: Sync {
    /// Whether the image's name is this database's, even if its version or layout is not supported.
    fn recognizes(&self, image: &Image<'_>) -> bool;

    /// The directories of the data volume that may be volumes of their own.
    fn separable_directories(&self) -> &'static [&'static str] {
        &[]
    }

    /// Adapts the data volume's mounts to the layout that the driver expects, or rejects them.
    fn locate_data(&self, _judge: &mut Judge<'_>, _container: &str, _data: &mut Data, _options: &Options) {}

    /// Rejects what would keep the pilot from starting or reaching the database. `data` is the data volume's mount path.
    fn check_container(&self, judge: &mut Judge<'_>, container: &str, data: Option<&str>, options: &Options);

    /// Whether [`Self::translate`] replaces the shared checks of requests for passwords and TLS.
    fn translates_configuration(&self) -> bool {
        false
    }

    /// Derives `driver.yaml` from the container, and rejects what it cannot express. `data` is the data volume's mount path.
    fn translate(
        &self,
        _judge: &mut Judge<'_>,
        _container: &str,
        _data: &str,
        _options: &Options,
    ) -> Option<Translation> {
        None
    }

    /// Whether the translation takes over this mounted file or directory, although no argument names it.
    fn translates_file(&self, _judge: &Judge<'_>, _container: &str, _path: &str) -> bool {
        false
    }

    /// Rejects a configuration that cannot work under a pilot, and returns notes about the rest.
    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String>;

    /// The settings of a mounted configuration file that may ask for security, each with its volume and its value.
    fn mounted_settings(&self, _judge: &Judge<'_>) -> Vec<(Vec<Step>, String, String)> {
        Vec::new()
    }

    /// The cluster name and the seed hosts with which this container starts, as far as the input shows them.
    fn membership(&self, judge: &Judge<'_>, container: &str) -> (Option<String>, Vec<String>);

    /// The datacenter that this container names, if the database has datacenters and the input shows it.
    fn datacenter(&self, _judge: &Judge<'_>, _container: &str) -> Option<String> {
        None
    }

    /// Validates the `--ring-*` flags, and returns the content of [`crate::ring::FILE`].
    fn ring_settings(&self, judge: &mut Judge<'_>, _container: &str, _flags: &Ring, _options: &Options) -> Option<Map> {
        let rule = format!("be omitted, because pilots run {} in one datacenter only", judge.profile.title);
        judge.conflict(&keys(&[FLAGS]), "set", &rule, "remove these flags");
        None
    }

    /// The roles of this container's server. Empty if it has the default ones.
    fn roles(&self, _judge: &Judge<'_>, _container: &str) -> Vec<String> {
        Vec::new()
    }

    /// The content of a `driver.yaml` that uses the Secrets of these parts.
    fn driver_settings(&self, parts: &PilotParts) -> Map;

    /// Completes the pilot's parts for this database.
    fn configure(&self, _parts: &mut PilotParts) {}

    /// What the launcher runs instead of the container's own command, and where that command's settings belong. `None` if
    /// [`Self::translate`] keeps them.
    fn instead_of_command(&self) -> Option<&'static str> {
        None
    }

    /// Adds the last edits and notes, after the launcher has replaced the container's command.
    fn finish(&self, _work: &mut Work, _parts: &PilotParts) {}

    /// What `pilot adopt` must provide for this container's server.
    fn adoption_needs(&self, _judge: &Judge<'_>, _container: &str) -> AdoptionNeeds {
        AdoptionNeeds::default()
    }

    /// What an adoption changes in the server and its data. Each item completes "adoption".
    fn adoption_changes(&self) -> &'static [&'static str];

    /// How to move the data of a server that has no pilots, and so no backup that they could restore. It completes "and".
    fn data_transfer(&self) -> &'static str;

    /// What to do before a cluster that pilots initialized runs without them.
    fn removal_note(&self) -> &'static str;

    /// The same for an adopted cluster.
    fn adopted_removal_note(&self) -> Option<&'static str> {
        None
    }

    /// Whether passwords and TLS, also between members, are turned on together and only in a new cluster.
    fn security_is_fixed(&self) -> bool {
        false
    }

    /// Whether the official image runs the server as root, which an adopted member must then stay.
    fn adopts_as_root(&self) -> bool {
        false
    }

    /// Whether this container does so. An entry point may switch the user, unless the container's command replaces it.
    fn runs_as_root(&self, _judge: &Judge<'_>, _container: &str) -> bool {
        self.adopts_as_root()
    }

    /// The user and the group that own the data in this container's image.
    fn image_ids(&self, judge: &Judge<'_>, _container: &str) -> (u32, u32) {
        (judge.profile.user, judge.profile.group)
    }

    /// Whether a translation may add the key file's volume. Otherwise a user's volume can have that name.
    fn may_mount_key_file(&self) -> bool {
        false
    }

    /// Whether running members have stored each other's DNS names, so that an adoption must keep `serviceName`.
    fn stores_member_hosts(&self) -> bool {
        false
    }

    /// Whether a client can find the primary through any member.
    fn clients_discover_members(&self) -> bool {
        false
    }

    /// Whether some clients cannot find the primary themselves, so that `--all` adds a write and a read Service.
    fn needs_role_services(&self) -> bool {
        false
    }

    /// Whether a pod that also runs another known database is taken for that one, whichever container comes first.
    fn yields_to_other_databases(&self) -> bool {
        false
    }

    /// Whether Kubernetes may roll the pilots into a running cluster, which is safe only if a ready pod lets the next one stop.
    fn adopts_by_rolling_update(&self) -> bool {
        true
    }
}
