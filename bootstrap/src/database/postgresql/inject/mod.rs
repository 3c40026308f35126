//! The steps of `pilot inject` that are specific to PostgreSQL.
//!
//! The container's arguments and the files that they name become `overrides` and `hba` in `driver.yaml`. Its variables stay,
//! because the image's entry point still initializes the first member.

mod command;
mod files;
mod layout;
mod review;
mod security;

use super::{MOST_MEMBERS, PROFILE, PostgreSql, conf_file, render, upgrade};
use crate::injection::edit::{Step, find, keys};
use crate::injection::facts::{Judge, in_container, in_pod};
use crate::injection::start::Obstacle;
use crate::injection::translation::Translation;
use crate::injection::{AdoptionNeeds, Injection, Options, Work, member_service, voters};
use crate::manifest::{Map, Value};
use crate::names;
use crate::pod::PilotParts;
use crate::profile::image::Image;
use crate::profile::rules::{ImageKind, matches};
use crate::resource::accounts;
use policies::policy::fault::quoted;

/// The StatefulSet's annotation that stands for `upgradeFrom`.
const UPGRADE_FROM: [&str; 3] = ["metadata", "annotations", "pilotmesh.io/upgrade-from"];

/// The user and group of the images that are built on Alpine.
const ALPINE_ID: u32 = 70;

impl Injection for PostgreSql {
    /// `postgresql` is the name of most images with another layout, whose refusal then gives the right reason.
    fn recognizes(&self, image: &Image<'_>) -> bool {
        matches("postgres|postgis|pgvector|postgresql(-repmgr|-[0-9]+(-c[0-9]+s)?)?|spilo-[0-9]+", image.name())
    }

    fn yields_to_other_databases(&self) -> bool {
        true
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, _: Option<&str>, options: &Options) {
        voters::check_size(judge, options, MOST_MEMBERS, "because each member keeps a slot for every other");
        judge.check_no_driver_file(options);
        check_images(judge, container);
        security::check_accounts(judge, container, options);
        review::variables(judge, container);
    }

    fn translates_configuration(&self) -> bool {
        true
    }

    fn translate(&self, judge: &mut Judge<'_>, container: &str, data: &str, options: &Options) -> Option<Translation> {
        let namespace = judge.set.text_at(&["metadata", "namespace"]);
        let domain = member_service::check(judge, options).map(|service| names::service_host(service, namespace));
        if options.adopt {
            voters::check_pod_order(judge);
        }
        let configuration = match files::configuration(judge, container) {
            Ok(configuration) => configuration,
            Err(Obstacle { found, remedy }) => {
                let rule =
                    "show all settings of postgres, because the pilot starts it in place of this container's command";
                judge.conflict(&in_container(container, &[]), &found, rule, remedy);
                return None;
            }
        };
        let own = review::settings(judge, container, &configuration.settings);
        let with_values = own.iter().map(|setting| (setting.name.clone(), setting.value.clone()));
        judge.review_settings(container, data, &Vec::from_iter(with_values));
        let rules = configuration.rules.as_ref().map(|rules| security::access_rules(judge, container, rules));
        let client_tls = security::tls(judge, container, &configuration, options);
        let directory = layout::data_directory(judge, container, &configuration.settings, data, options);
        let mut settings = Map::default()
            .with("data", Some(directory))
            .with("domain", domain)
            .with("hba", rules)
            .with("previous_bin", judge.set.text_at(&UPGRADE_FROM).map(|_| upgrade::PREVIOUS_BIN));
        if !own.is_empty() {
            settings.set("overrides", conf_file::write(&own));
        }
        Some(Translation { settings, client_tls, internode_tls: None, key_file: None })
    }

    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, options: &Options) -> Vec<String> {
        let mut notes = Vec::from_iter(voters::size_warning(judge));
        if find(judge.set, &in_container(container, &["resources", "limits", "memory"])).is_none() {
            notes.push(format!("set a memory limit for container {container}: the pilot sizes shared_buffers from it"));
        }
        notes.extend(member_service::role_notes(judge));
        if !judge.had_pilots && !options.adopt {
            notes.extend(review::scripts(judge, container));
        }
        notes
    }

    /// Only a single server is adopted, so it has no seeds.
    fn membership(&self, _: &Judge<'_>, _: &str) -> (Option<String>, Vec<String>) {
        (None, Vec::new())
    }

    fn driver_settings(&self, parts: &PilotParts) -> Map {
        accounts::mounts(&PROFILE, &parts.data, parts.superuser.is_some(), parts.client_tls.is_some())
    }

    fn finish(&self, work: &mut Work, parts: &PilotParts) {
        let mounts = in_container(&work.container, &["volumeMounts"]);
        let mut shared_memory = mounts.clone();
        shared_memory.push(Step::item("mountPath", render::SHARED_MEMORY_AT));
        if find(work.editor.root(), &shared_memory).is_none() {
            work.editor.append(&mounts, "mountPath", render::shared_memory_mount());
            work.editor.append(&in_pod(&["volumes"]), "name", render::shared_memory_volume());
        }
        let Some(image) = work.editor.root().text_at(&UPGRADE_FROM) else { return };
        let mut container = upgrade::container(image, parts);
        // The command's pull policy is that of the pilot's image.
        container.remove("imagePullPolicy");
        work.editor.append(&in_pod(&["initContainers"]), "name", container);
        work.editor.append(&mounts, "mountPath", upgrade::mount());
        work.editor.append(&in_pod(&["volumes"]), "name", upgrade::volume());
    }

    fn adoption_needs(&self, _: &Judge<'_>, _: &str) -> AdoptionNeeds {
        AdoptionNeeds { login: true, ..AdoptionNeeds::default() }
    }

    fn adoption_changes(&self) -> &'static [&'static str] {
        &[
            "stops the server while its pod restarts, and sets wal_level=logical and wal_log_hints=on, which write more WAL",
            "keeps postgresql.conf and pg_hba.conf in force, except for what the pilot manages. If they turn on ssl or \
             archive_command, pass --tls-secret or set a backup destination instead",
            "moves what ALTER SYSTEM has stored to postgresql.altered.conf, and turns ALTER SYSTEM off",
            "applies the pilot's defaults to settings that you have not set, such as max_slot_wal_keep_size, and reserves \
             10 connections. docs/databases/postgresql/configure.md lists them all",
            "creates the role of --credentials-secret, the role pilotmesh_supervisor and the pilots' replication slots, and \
             lets only the server's user open the Unix socket",
            "sets synchronous_commit = on for each subscription that has it off",
            "makes each commit wait for a standby once you scale out. A failover or switchover then empties unlogged tables, \
             and loses logical slots that lack the option failover",
        ]
    }

    fn data_transfer(&self) -> &'static str {
        "import it into a new cluster (docs/tasks/import.md), or load a dump if it is older than 14"
    }

    fn removal_note(&self) -> &'static str {
        "before you apply this, scale to one member, wait until `pilot status` shows it as the primary, and set \
         spec.replicas to 1 here. Set the container's PGDATA to the result of `SHOW data_directory`, because the pilots may \
         keep the data in another directory. Remove pilotmesh.io/role from your Services' selectors. Afterwards run \
         `SELECT pg_promote()` if the server is read-only, and drop the pilots' role, the role pilotmesh_supervisor, and \
         the slots pilotmesh_archive and v..._on_..., which would otherwise keep WAL until the disk is full"
    }

    fn adopted_removal_note(&self) -> Option<&'static str> {
        Some(self.removal_note())
    }

    fn security_is_fixed(&self) -> bool {
        true
    }

    fn image_ids(&self, judge: &Judge<'_>, container: &str) -> (u32, u32) {
        if upgrade::is_alpine(image_of(judge, container)) {
            return (ALPINE_ID, ALPINE_ID);
        }
        (PROFILE.user, PROFILE.group)
    }

    fn needs_role_services(&self) -> bool {
        true
    }
}

fn image_of<'a>(judge: &Judge<'a>, container: &str) -> &'a str {
    find(judge.set, &in_container(container, &["image"])).and_then(Value::text).unwrap_or_default()
}

/// Checks the version of an image that is built from the official one, and the image before a major upgrade.
fn check_images(judge: &mut Judge<'_>, container: &str) {
    let image = image_of(judge, container);
    let major = upgrade::major_of(image);
    let is_checked = PROFILE.image_kind(&Image::parse(image)) != ImageKind::Unknown;
    if !is_checked && major.is_some_and(|major| !upgrade::is_supported(major)) {
        let rule = format!("hold {}", PROFILE.versions.description);
        let remedy = "choose a supported version for a new cluster; upgrade a running one first, with pg_upgrade";
        judge.conflict(&in_container(container, &["image"]), &quoted(image), &rule, remedy);
    }
    let Some(previous) = judge.set.text_at(&UPGRADE_FROM) else { return };
    if let Some((rule, remedy)) = upgrade::objection(previous, image, major) {
        judge.conflict(&keys(&UPGRADE_FROM), &quoted(previous), rule, remedy);
    }
    judge.notes.extend(upgrade::release_warning(previous, image).map(|warning| format!("warning: {warning}")));
}
