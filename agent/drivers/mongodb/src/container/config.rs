//! The server's `mongod.conf`.

use crate::certificate::PEM;
use crate::launch::Launch;
use bootstrap::access::tls_mode::TlsMode;
use bootstrap::database::mongodb::PORT;
use serde_json::{Value, json};
use std::path::Path;

/// The server's copy of the key file, in the configuration directory.
pub(super) const KEY: &str = "key";
/// How long the server lets requests finish after SIGTERM. The default of 15 seconds would be most of a restart.
const QUIESCE_MILLIS: u32 = 2000;

/// The user's settings, with the pilot's on top.
pub(super) fn build(launch: &Launch, cache_gigabytes: Option<f64>) -> Value {
    let mut config = Value::Object(launch.overrides.clone());
    add_defaults(&mut config, launch, cache_gigabytes);
    let path = |path: &Path| json!(path.to_string_lossy());
    let mut set = |name: &str, value: Value| *entry(&mut config, name) = value;
    set("storage.dbPath", path(&launch.files.data_dir));
    set("replication.replSetName", json!(launch.replica_set));
    set("net.port", json!(PORT));
    set("net.ipv6", json!(launch.address.is_ipv6()));
    set("net.unixDomainSocket.enabled", json!(false));
    match launch.peer_address {
        Some(peer) if peer == launch.address => set("net.bindIp", json!(peer.to_string())),
        Some(peer) => set("net.bindIp", json!(format!("{},{peer}", launch.address))),
        None => set("net.bindIpAll", json!(true)),
    }
    if launch.access.key_file.is_some() {
        if launch.access.optional_passwords {
            set("security.transitionToAuth", json!(true));
        } else {
            set("security.authorization", json!("enabled"));
        }
        set("security.keyFile", path(&launch.config.join(KEY)));
        // A member has no users until its initial sync has copied them.
        set("setParameter.enableLocalhostAuthBypass", json!(false));
    }
    if let Some(secret) = &launch.access.tls {
        let mode = match launch.access.tls_mode {
            TlsMode::Offer => "allowTLS",
            TlsMode::Use => "preferTLS",
            TlsMode::Require => "requireTLS",
        };
        set("net.tls.mode", json!(mode));
        set("net.tls.certificateKeyFile", path(&launch.config.join(PEM)));
        set("net.tls.CAFile", path(&secret.join("ca.crt")));
    }
    config
}

fn add_defaults(config: &mut Value, launch: &Launch, cache_gigabytes: Option<f64>) {
    let has_share = config.pointer("/storage/wiredTiger/engineConfig/cacheSizePct").is_some();
    let mut offer = |name: &str, value: Value| {
        let entry = entry(config, name);
        if entry.is_null() {
            *entry = value;
        }
    };
    offer("setParameter.shutdownTimeoutMillisForSignaledShutdown", json!(QUIESCE_MILLIS));
    if !has_share && let Some(gigabytes) = cache_gigabytes {
        offer("storage.wiredTiger.engineConfig.cacheSizeGB", json!(gigabytes));
    }
    if launch.access.tls.is_some() {
        offer("net.tls.allowConnectionsWithoutCertificates", json!(true));
    }
}

/// The setting with this dotted name. It is null if it was missing.
fn entry<'a>(config: &'a mut Value, name: &str) -> &'a mut Value {
    let mut section = config;
    for key in name.split('.') {
        if !section.is_object() {
            *section = json!({});
        }
        section = &mut section[key];
    }
    section
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_and_tls_leave_no_way_in_without_them() {
        let mut launch = Launch::example();
        launch.access.key_file = Some("/secret/key".into());
        launch.access.tls = Some("/tls".into());
        let config = build(&launch, None);
        assert_eq!(config["security"], json!({ "authorization": "enabled", "keyFile": "/c/key" }));
        assert_eq!(config["setParameter"]["enableLocalhostAuthBypass"], false);
        assert_eq!(config["net"]["tls"]["mode"], "requireTLS");
    }

    #[test]
    fn users_values_win_over_defaults() {
        let mut launch = Launch::example();
        launch.access.tls = Some("/tls".into());
        assert_eq!(build(&launch, Some(1.5))["storage"]["wiredTiger"]["engineConfig"], json!({ "cacheSizeGB": 1.5 }));
        for cache in [json!({ "cacheSizeGB": 3 }), json!({ "cacheSizePct": 0.4 })] {
            let storage = json!({ "wiredTiger": { "engineConfig": cache } });
            launch.overrides.insert("storage".to_owned(), storage);
            launch
                .overrides
                .insert("net".to_owned(), json!({ "tls": { "allowConnectionsWithoutCertificates": false } }));
            let config = build(&launch, Some(1.5));
            assert_eq!(config["storage"]["wiredTiger"]["engineConfig"], cache);
            assert_eq!(config["net"]["tls"]["allowConnectionsWithoutCertificates"], false);
        }
    }
}
