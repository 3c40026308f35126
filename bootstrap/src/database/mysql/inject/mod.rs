//! The steps of `pilot inject` that are specific to MySQL.
//!
//! The container's arguments and option files become `overrides` in `driver.yaml`. Its variables and mounts stay, because the
//! image's entry point still initializes the first member.

mod command;
mod files;
mod layout;
mod overrides;
mod security;

use super::{MOST_MEMBERS, MySql, PROFILE, Setting, option_file};
use crate::injection::edit::find;
use crate::injection::facts::{Judge, in_container};
use crate::injection::start::Obstacle;
use crate::injection::translation::Translation;
use crate::injection::{AdoptionNeeds, Injection, Options, member_service, voters};
use crate::manifest::{Map, Value};
use crate::names;
use crate::pod::PilotParts;
use crate::profile::image::Image;
use crate::profile::rules::matches;
use crate::resource::accounts;
use policies::policy::fault::quoted;

/// The variables that the official image sets or reads.
const READ_VARIABLES: &str = "MYSQL_((DATABASE|USER|PASSWORD|ROOT_PASSWORD|ROOT_HOST)(_FILE)?|ALLOW_EMPTY_PASSWORD|\
                              RANDOM_ROOT_PASSWORD|ONETIME_PASSWORD|INITDB_SKIP_TZINFO|MAJOR|(SHELL_)?VERSION|PWD|HOST)";

impl Injection for MySql {
    /// The forks are recognized so that their refusal gives the right reason.
    fn recognizes(&self, image: &Image<'_>) -> bool {
        ["mysql", "mysql-server", "mariadb", "percona-server"].contains(&image.name())
    }

    fn yields_to_other_databases(&self) -> bool {
        true
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, _: Option<&str>, options: &Options) {
        judge.check_no_driver_file(options);
        check_mirrored_image(judge, container, options);
        security::check_accounts(judge, container, options);
        judge.review_variables(container, "MYSQL_.*", READ_VARIABLES, "pass their values as options in `args`");
        voters::check_size(judge, options, MOST_MEMBERS, "the largest size of a group");
    }

    fn translates_configuration(&self) -> bool {
        true
    }

    fn translate(&self, judge: &mut Judge<'_>, container: &str, data: &str, options: &Options) -> Option<Translation> {
        let service = member_service::check(judge, options);
        let domain = service.map(|name| names::service_host(name, judge.set.text_at(&["metadata", "namespace"])));
        if options.adopt {
            voters::check_pod_order(judge);
        }
        let all = server_options(judge, container)?;
        let client_tls = security::tls(judge, container, &all, options);
        let own = overrides::of(judge, container, &all);
        let options_with_values = own.iter().map(|option| (option.name.clone(), option.text().to_owned()));
        judge.review_settings(container, data, &Vec::from_iter(options_with_values));
        let mut settings = Map::default()
            .with("data", layout::data_directory(judge, container, &all, data, options))
            .with("domain", domain);
        if !own.is_empty() {
            settings.set("overrides", option_file::write(&own));
        }
        Some(Translation { settings, client_tls, internode_tls: None, key_file: None })
    }

    fn review_configuration(&self, judge: &mut Judge<'_>, container: &str, _: &Options) -> Vec<String> {
        layout::notes(judge, container)
    }

    /// Only a single server is adopted, so it has no seeds.
    fn membership(&self, _: &Judge<'_>, _: &str) -> (Option<String>, Vec<String>) {
        (None, Vec::new())
    }

    fn driver_settings(&self, parts: &PilotParts) -> Map {
        accounts::mounts(&PROFILE, &parts.data, parts.superuser.is_some(), parts.client_tls.is_some())
    }

    fn adoption_needs(&self, _: &Judge<'_>, _: &str) -> AdoptionNeeds {
        AdoptionNeeds { login: true, ..AdoptionNeeds::default() }
    }

    fn adoption_changes(&self) -> &'static [&'static str] {
        &[
            "stops the server while its pod restarts, and turns GTIDs and the binary log on, which rejects statements that are \
             unsafe for GTIDs. The logs continue as binlog.*, and the pilots purge them",
            "sets sync_binlog and innodb_flush_log_at_trx_commit to 1, and removes values of SET PERSIST for options that the \
             pilot sets",
            "applies the pilot's defaults to options that you have not set: the buffer pool follows the memory limit, and \
             skip_name_resolve, skip_replica_start and log_bin_trust_function_creators are on. \
             docs/databases/mysql/configure.md lists them all",
            "creates the account of --credentials-secret, pilotmesh_replication and pilotmesh_local@localhost. With \
             --superuser-secret, it creates that account too, and gives its password to a root that has none",
            "starts Group Replication once every table uses InnoDB and has a primary key. Until then the server serves alone, \
             and `pilot doctor` names those tables. Enabled events then run only on the primary",
        ]
    }

    fn data_transfer(&self) -> &'static str {
        "import it into a new cluster (docs/tasks/import.md), or load a dump if it is MariaDB or older than 8.0"
    }

    fn removal_note(&self) -> &'static str {
        "before you apply this, scale to one member, wait until `pilot status` shows no operation, and set spec.replicas to 1 \
         here. Without pilots there is no group, and each pod accepts writes on its own copy. The container's datadir must be \
         the one in the annotation pilotmesh.io/driver. Remove pilotmesh.io/role from your Services' selectors. Afterwards \
         drop the pilots' account, pilotmesh_replication and pilotmesh_local@localhost"
    }

    fn adopted_removal_note(&self) -> Option<&'static str> {
        Some(self.removal_note())
    }

    fn security_is_fixed(&self) -> bool {
        true
    }

    fn needs_role_services(&self) -> bool {
        true
    }
}

/// A mirror may hold Oracle's `mysql-server` under another path. Only its tag then shows that it is too old.
fn check_mirrored_image(judge: &mut Judge<'_>, container: &str, options: &Options) {
    let at = in_container(container, &["image"]);
    let image = Image::parse(find(judge.set, &at).and_then(Value::text).unwrap_or_default());
    let is_old = image.tag.is_some_and(|tag| matches(r"(5\.[5-7]|8\.0)([-.].*)?", tag));
    if image.name() == "mysql-server" && is_old && !options.known_layout {
        let rule = format!("hold {}", PROFILE.versions.description);
        let remedy = format!(
            "use {} for a new cluster. Leave a running server as it is, and {}",
            PROFILE.image,
            judge.injection.data_transfer()
        );
        judge.conflict(&at, &quoted(image.whole), &rule, &remedy);
    }
}

/// The options with which the container starts the server, in the order in which it reads them.
fn server_options(judge: &mut Judge<'_>, container: &str) -> Option<Vec<Setting>> {
    let read = command::arguments(judge, container).and_then(|arguments| {
        let from_files = files::settings(judge, container, &arguments)?;
        Ok((from_files, arguments))
    });
    match read {
        Ok((mut all, arguments)) => {
            all.extend(arguments.into_iter().filter(|argument| !files::selects_files(argument)));
            Some(all)
        }
        Err(Obstacle { found, remedy }) => {
            let rule =
                "show all options of mysqld, because the launcher starts it in place of this container's command";
            judge.conflict(&in_container(container, &[]), &found, rule, remedy);
            None
        }
    }
}
