//! The images and settings that Cassandra cannot start with under a pilot.

use super::inject::DEAD_VARIABLES;
use super::{CLIENT_TLS, INTERNODE_TLS};
use crate::manifest::node::NodeExt;
use crate::profile::Protection;
use crate::profile::cautions::Cautions;
use crate::profile::requests::Request;
use crate::profile::rules::{Harmful, Rules};
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::quiet;
use policies::policy::file::Node;

const OFF: &str = "(?i)|false|no|none|0";

pub(super) const RULES: Rules = Rules {
    foreign_images: ".*(bitnami|google[-_](samples|containers)/|dse-server|scylladb/).*",
    tags: r"4|5|(4\.1|5\.0)(\..*)?",
    cluster_name_setting: "cluster_name",
    stock_cluster_name: "Test Cluster",
    ignored_settings: &[
        ("(listen|rpc|broadcast|broadcast_rpc)_address|(listen|rpc)_interface|seed_provider", ".*"),
        ("data_file_directories|(cdc_raw|commitlog|hints|local_system_data_file|saved_caches)_directory", ".*"),
        ("auto_bootstrap|start_native_transport", "true"),
        ("endpoint_snitch", r"(.*\.)?(Simple|GossipingPropertyFile)Snitch"),
        ("initial_token", ""),
        ("native_transport_port", "9042"),
        ("storage_port", "7000"),
    ],
    invalid_settings: ".*",
    fixed_heap: false,
    // The official image reads none of these variables. They are those of other images, and what users guess.
    requests: &[
        Request { names: "CASSANDRA_((ADMIN|SUPERUSER)_)?PASSWORD(_FILE)?", unless: "", needs: Protection::Passwords },
        Request {
            names: r"(?i)cassandra[._](settings[._]|cfg_yaml_)?(authenticator|authorizer)([._]+class_name)?",
            unless: "|.*AllowAll.*",
            needs: Protection::Passwords,
        },
        Request {
            names: "CASSANDRA_(PASSWORD_SEEDER|ENABLE_AUTH(ENTICATION)?|AUTH(ENTICATION)?(_ENABLED)?)",
            unless: OFF,
            needs: Protection::Passwords,
        },
        Request {
            names: r"(?i)cassandra[._](settings[._]|cfg_yaml_)?(client_encryption(_options[._]+enabled)?|enable_(ssl|tls)|(ssl|tls)_enabled)",
            unless: OFF,
            needs: Protection::ClientTls,
        },
        Request {
            names: r"(?i)cassandra[._](settings[._]|cfg_yaml_)?(server_encryption_options[._]+)?internode_encryption",
            unless: OFF,
            needs: Protection::InternodeTls,
        },
    ],
    security_remedy: "set `authentication` for passwords and `tls` for encryption, and then remove it",
    harmful: &[Harmful {
        names: r"cassandra\.config",
        unless: "",
        rule: "not replace the configuration file in which the pilot sets addresses, passwords and TLS",
        remedy: "remove the option, and put the file's content in `settings`",
    }],
    cautions: Cautions {
        directories: r"audit_logging_options\.audit_logs_dir|full_query_logging_options\.log_dir|heap_dump_path",
        ..Cautions::NONE
    },
    written_paths: None,
    jvm_variable: "JVM_OPTS",
    backup_plugins: &[],
    operators: &[("k8ssandra.io", "K8ssandra"), ("cassandra.datastax.com", "K8ssandra's cass-operator")],
    operator_fields: "size is `members`, config is `settings`, storageConfig is `storage`, and passwords need \
                      `authentication`",
    catalogs: &[
        ("4", include_str!("../../../chart/settings/cassandra-4.yaml")),
        ("5", include_str!("../../../chart/settings/cassandra-5.yaml")),
    ],
};

/// Drops the stock file's TLS sections, which turn TLS off, for each side that `spec.tls` turns on.
pub(super) fn drop_disabled_tls(spec: &mut Node) -> Vec<String> {
    let mut dropped = Vec::new();
    for (side, setting, switch, off) in
        [("client", CLIENT_TLS, "enabled", "false"), ("internode", INTERNODE_TLS, "internode_encryption", "none")]
    {
        let is_off = spec.scalar_at(&format!("settings.{setting}.{switch}")).as_deref() == Some(off);
        if is_off && spec.find(&format!("tls.{side}")).is_some() {
            spec.find_mut("settings").into_iter().for_each(|settings| settings.retain(|name, _| name != setting));
            dropped.push(setting.to_owned());
        }
    }
    dropped
}

pub(super) fn check(reader: &mut Reader, spec: &Found<'_>, warnings: &mut Vec<String>) {
    let settings = spec.node.find("settings").map(NodeExt::entries).unwrap_or_default();
    let has_credentials = spec.find("authentication").is_some();
    for entry in settings {
        let name = entry.name();
        let needs_login = ["authenticator", "authorizer", "network_authorizer", "cidr_authorizer"];
        let node = entry.value.find("class_name").unwrap_or(&entry.value);
        let is_on = node.scalar().is_some_and(|class| !class.contains("AllowAll"));
        if is_on && !has_credentials && needs_login.contains(&name.trim_end_matches(".class_name")) {
            let found = Found { path: format!("spec.settings.{name}"), node };
            reader.beyond(&found, "come with credentials for the pilots", "set spec.authentication");
        }
    }
    // The pilot merges these sections by their top-level names, so the stock section could override a dotted name.
    for entry in settings {
        let name = entry.name();
        if let Some((section, _)) =
            name.split_once('.').filter(|(section, _)| [CLIENT_TLS, INTERNODE_TLS].contains(section))
        {
            let found = Found { path: format!("spec.settings.{}", quiet(&name)), node: &entry.key };
            reader.beyond(&found, "not have a dotted name", &format!("set `tls`, or nest it below {section}"));
        }
    }
    let mode = spec.node.scalar_at("settings.commitlog_sync").map(|mode| mode.to_lowercase());
    for period in ["", "_in_ms"].iter().filter_map(|unit| spec.find(&format!("settings.commitlog_sync_period{unit}"))) {
        let is_set = period.node.scalar().is_some_and(|value| !value.starts_with('0'));
        if is_set && mode.as_ref().is_some_and(|mode| mode != "periodic") {
            reader.beyond(&period, "be omitted unless commitlog_sync is periodic", "remove it");
        }
    }
    if mode.as_deref() == Some("periodic") {
        warnings.push(
            "spec.settings.commitlog_sync is periodic, so a power failure can lose acknowledged writes: remove it and its \
             period for the pilot's default, batch"
                .to_owned(),
        );
    }
    let names = [
        ("CASSANDRA_CLUSTER_NAME", "set spec.clusterName"),
        ("CASSANDRA_DC", "set spec.dataCenter"),
        ("CASSANDRA_RACK", "set spec.rack"),
        ("CASSANDRA_NUM_TOKENS", "set spec.settings.num_tokens"),
        ("JVM_EXTRA_OPTS", "set spec.jvmOptions"),
        ("MAX_HEAP_SIZE", "set spec.heap"),
    ];
    for variable in spec.node.find("env").into_iter().flat_map(NodeExt::items).filter_map(|one| one.scalar_at("name")) {
        if let Some((_, instead)) = names.iter().chain(&DEAD_VARIABLES).find(|(name, _)| *name == variable) {
            warnings.push(format!("variable {variable} in spec.env has no effect: {instead}"));
        }
    }
}
