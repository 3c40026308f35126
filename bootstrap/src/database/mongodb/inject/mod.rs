//! The steps of `pilot inject` that are specific to MongoDB.
//!
//! The launcher runs `mongod` itself, never the container's command or the image's entry point. So everything that those say is
//! translated into `driver.yaml` or refused, also in an adopted cluster.

mod bitnami;
mod command;
mod flags;
mod key;
mod launch;
mod layout;
mod overrides;
mod scripts;
mod security;
mod topology;

use super::{MongoDb, check, is_owned, render};
use crate::injection::adoption::hosts;
use crate::injection::companions::{identity, is_generated_for};
use crate::injection::facts::{Judge, in_container};
use crate::injection::translation::Translation;
use crate::injection::{AdoptionNeeds, Injection, Options, member_service, voters};
use crate::manifest::{Map, Value};
use crate::pod::PilotParts;
use crate::profile::image::Image;
use command::Starter;
use launch::{Launch, text};

/// The variables with which the images' scripts create users and databases.
const INITIALIZATION: [&str; 4] =
    ["MONGO_INITDB_DATABASE", "MONGODB_USERNAME", "MONGODB_EXTRA_USERNAMES", "MONGODB_METRICS_USERNAME"];

/// An entry point or script may have added `--auth`, so the remedy starts from what the server itself reports.
const SHOW_START: &str = "add the ConfigMaps with its script and its configuration file to the input. Or remove `command`, so \
                          that the image's entry point starts mongod, and put its flags in `args`. For a running server, keep \
                          the variables and every flag that `db.serverCmdLineOpts()` shows, above all --auth and --keyFile, \
                          and roll that out first";

impl Injection for MongoDb {
    fn recognizes(&self, image: &Image<'_>) -> bool {
        ["mongo", "mongodb", "mongodb-sharded"].contains(&image.name())
    }

    fn may_mount_key_file(&self) -> bool {
        true
    }

    fn yields_to_other_databases(&self) -> bool {
        true
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, _: Option<&str>, options: &Options) {
        let launch = Launch::read(judge, container);
        topology::check_role(judge, &launch);
        topology::check_managers(judge);
        judge.check_translatable(container, options);
    }

    fn translates_configuration(&self) -> bool {
        true
    }

    fn translate(&self, judge: &mut Judge<'_>, container: &str, data: &str, options: &Options) -> Option<Translation> {
        let launch = Launch::read(judge, container);
        if !topology::is_member(&launch) {
            return None;
        }
        for problem in &launch.command.problems {
            let rule = "show how mongod is started, because the launcher starts it in place of this command";
            judge.conflict(&in_container(container, &["command"]), problem, rule, SHOW_START);
        }
        if !launch.command.problems.is_empty() {
            member_service::check(judge, options);
            if options.adopt {
                voters::check_pod_order(judge);
            }
            return None;
        }
        if options.adopt {
            topology::check_adoption(judge, &launch);
        }
        if options.adopt && launch.command.has_script {
            let note = "the container's start script is no longer run: the launcher starts mongod with its settings";
            judge.notes.push(note.to_owned());
        }
        layout::check_addresses(judge, &launch);
        let key_file = security::passwords(judge, &launch, options);
        let client_tls = security::tls(judge, &launch, options);
        let overrides = overrides::of(judge, &launch);
        let own = launch.settings.iter().filter(|(name, _)| !is_owned(name));
        judge.review_settings(container, data, &Vec::from_iter(own.map(|(name, value)| (name.clone(), text(value)))));
        let settings = Map::default()
            .with("data", layout::data_directory(judge, &launch, data, options))
            .with("domain", layout::domain(judge, &launch, options))
            .with("replica_set", Some(layout::replica_set(judge, &launch)))
            .with("overrides", (!overrides.is_empty()).then(|| serde_json::json!(overrides).to_string()));
        Some(Translation { settings, client_tls, internode_tls: None, key_file })
    }

    fn translates_file(&self, judge: &Judge<'_>, container: &str, path: &str) -> bool {
        let launch = Launch::read(judge, container);
        let mut read = launch.settings.values().filter_map(Value::text).chain(launch.variable(bitnami::KEY_FILE));
        (launch.command.starter == Starter::Bitnami && path == bitnami::CONFIGURATION)
            || read.any(|file| format!("{file}/").starts_with(&format!("{path}/")))
    }

    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String> {
        let replicas = judge.set.at(&["spec", "replicas"]).and_then(Value::whole);
        let replicas = replicas.and_then(|replicas| u32::try_from(replicas).ok());
        let mut notes = Vec::from_iter(replicas.and_then(|replicas| check::size_warning("spec.replicas", replicas)));
        let launch = Launch::read(judge, container);
        if launch.container.at(&["resources", "limits", "memory"]).is_none() {
            notes.push(format!(
                "container {container} has no memory limit, from which the pilot derives the cache's size"
            ));
        }
        notes.extend(member_service::role_notes(judge));
        if options.adopt || judge.had_pilots {
            return notes;
        }
        if judge.others.iter().any(|other| identity(other).0 == "Job" && !is_generated_for(other, judge.own_name())) {
            notes.push("remove any Job of yours that initiates the replica set or adds members".to_owned());
        }
        let has_scripts =
            judge.mount_paths(container).iter().any(|path| path.starts_with("/docker-entrypoint-initdb.d"));
        if has_scripts || INITIALIZATION.iter().any(|name| launch.variable(name).is_some()) {
            notes.push(
                "warning: the image's initialization is not run, so create your applications' users and databases yourself"
                    .to_owned(),
            );
        }
        notes
    }

    fn membership(&self, judge: &Judge<'_>, container: &str) -> (Option<String>, Vec<String>) {
        let launch = Launch::read(judge, container);
        // An arbiter gets a warning, and does not keep the members from being adopted.
        if launch.is_arbiter() {
            return (None, Vec::new());
        }
        let seeds = launch.variable("MONGODB_INITIAL_PRIMARY_HOST").unwrap_or_default();
        (launch.replica_set(), hosts(seeds))
    }

    fn driver_settings(&self, parts: &PilotParts) -> Map {
        render::mounts(&parts.data, parts.credentials.is_some(), parts.superuser.is_some(), parts.client_tls.is_some())
    }

    fn adoption_needs(&self, judge: &Judge<'_>, container: &str) -> AdoptionNeeds {
        let launch = Launch::read(judge, container);
        let has_key = launch.get("security.keyFile").is_some();
        let login = has_key || security::enforces_passwords(&launch);
        let is_standalone = launch.replica_set().is_none();
        let obstacle = if is_standalone { topology::conversion_obstacle(judge, &launch) } else { None };
        let replication = is_standalone && obstacle.is_none();
        AdoptionNeeds { login, replication, member_key: replication && login && !has_key, obstacle }
    }

    fn adoption_changes(&self) -> &'static [&'static str] {
        &[
            "starts mongod without the image's entry point, on all addresses, without a Unix socket, and with its log on \
             standard output. The primary may change more than once",
            "sizes the cache from the memory limit and shortens the shutdown to 2 seconds, unless you have set those",
            "creates the user of --credentials-secret and the role pilotmesh, if the replica set has passwords, and turns the \
             localhost exception off",
            "lets the pilots add and remove members. The present members keep their IDs, votes and priorities",
        ]
    }

    fn data_transfer(&self) -> &'static str {
        "import it into a new cluster (docs/tasks/import.md)"
    }

    fn stores_member_hosts(&self) -> bool {
        true
    }

    fn clients_discover_members(&self) -> bool {
        true
    }

    fn needs_role_services(&self) -> bool {
        true
    }

    fn removal_note(&self) -> &'static str {
        "before you apply this, make sure that the container starts mongod with the replica set name and the data directory in \
         the annotation pilotmesh.io/driver, and with the same key file and certificate. On another data directory, a member \
         starts empty and keeps its vote. Without the key file, it is open to any client"
    }

    fn adopted_removal_note(&self) -> Option<&'static str> {
        Some(
            "apply this only while no operation is in progress (`pilot status`). If you changed the image, change it back \
             too, at the same release: the container's own command and probes may need its scripts",
        )
    }

    fn security_is_fixed(&self) -> bool {
        true
    }

    fn adopts_as_root(&self) -> bool {
        true
    }

    fn runs_as_root(&self, judge: &Judge<'_>, container: &str) -> bool {
        Launch::read(judge, container).command.starter == Starter::Command
    }
}
