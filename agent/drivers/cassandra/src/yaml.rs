//! `cassandra.yaml`: the pilot's settings, the base file and the user's overrides, merged; and the seeds.

use super::base::{Base, class_name, enables_tls};
use super::renamed::current_name;
use super::settings::{Run, Settings, Timing, text};
use super::tls::{PlainText, Stores, Tls};
use driver_core::{RenderError, StartContext, StartKind};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub use bootstrap::database::cassandra::OWNED;
use bootstrap::database::cassandra::{CLIENT_TLS as CLIENT, INTERNODE_TLS as INTERNODE, SET_BY_TLS};

/// The folders of the volume that hold what belongs to one identity.
pub(super) const DATA_FOLDERS: [&str; 5] = ["data", "commitlog", "saved_caches", "hints", "cdc_raw"];

/// The ways to sync the commit log beside `batch`, and the pause without which Cassandra does not start that way: the stock one.
const PAUSES: [(&str, &str, &str); 2] =
    [("periodic", "commitlog_sync_period", "10s"), ("group", "commitlog_sync_group_window", "10ms")];

/// Through whom the process finds its cluster (C-SEED).
///
/// A process that names itself as a seed never streams data when it joins: it would own a part of the ring and hold
/// nothing of it. So a joining one names the others only. One that has its data names itself too, for with all others
/// down it would otherwise end with "unable to gossip with any peers". The founder has nobody else.
pub(super) fn seeds(context: &StartContext) -> Result<Vec<IpAddr>, RenderError> {
    let others: BTreeSet<IpAddr> = context.seeds.iter().copied().filter(|seed| *seed != context.address).collect();
    match context.kind {
        StartKind::Found => Ok(vec![context.address]),
        StartKind::Join if others.is_empty() => Err(RenderError::NobodyToJoin { address: context.address }),
        StartKind::Join => Ok(others.into_iter().collect()),
        StartKind::Adopt => Err(RenderError::NotAsBefore { driver: "cassandra" }),
        StartKind::Return => Ok(others.into_iter().chain(std::iter::once(context.address)).collect()),
    }
}

/// The settings of the user's that are left out, in order.
///
/// # Errors
/// When what the user gave is no mapping.
fn left_out(settings: &Settings) -> Result<Vec<String>, RenderError> {
    let own = user_settings(settings)?;
    Ok(own.iter().filter(|(key, value)| is_left_out(settings, key, value)).map(|(key, _)| key.clone()).collect())
}

fn is_left_out(settings: &Settings, key: &str, value: &Value) -> bool {
    OWNED.contains(&key) || switches_off(settings, key, value)
}

/// Whether this switches off what the pilot was asked for: passwords, or TLS. In Cassandra's own file both are off, and so they are in a file
/// that somebody has made from it.
fn switches_off(settings: &Settings, key: &str, value: &Value) -> bool {
    match key {
        "authenticator" | "authorizer" => {
            let class = class_name(value).unwrap_or_default();
            let allows_all = ["AllowAllAuthenticator", "AllowAllAuthorizer"].iter().any(|all| class.ends_with(all));
            settings.credentials.is_some() && allows_all
        }
        CLIENT => settings.tls.client.is_some() && value["enabled"] == json!(false),
        INTERNODE => settings.tls.internode.is_some() && value["internode_encryption"] == json!("none"),
        _ => false,
    }
}

/// The settings of the base file that take effect. They win over the pilot's defaults, and lose to [`OWNED`] and to the overrides.
///
/// # Errors
/// If the overrides are not a mapping.
pub(super) fn inherited(settings: &Settings, base: &Base) -> Result<Map<String, Value>, RenderError> {
    let overrides = effective_overrides(settings)?;
    let overridden: BTreeSet<String> = overrides.keys().map(|key| current_name(key)).collect();
    // The mode and its interval are only valid together, so both come from one source.
    let is_sync = |name: &str| name.starts_with("commitlog_sync");
    let keeps_sync = !overridden.iter().any(|name| is_sync(name)) && !has_stock_sync(base);
    let mut inherited = Map::new();
    for (key, value) in &base.settings {
        let is_replaced = is_left_out(settings, key, value) || yields_to_default(settings, key, value);
        if is_replaced || (is_sync(key) && !keeps_sync) {
            continue;
        }
        if is_tls(key) {
            inherited.extend(inherited_tls(settings, key, value, overrides.get(key)).map(|tls| (key.clone(), tls)));
        } else if !overridden.contains(&current_name(key)) {
            inherited.insert(key.clone(), value.clone());
        }
    }
    Ok(inherited)
}

/// The settings of the base file that do not take effect.
///
/// # Errors
/// If the overrides are not a mapping.
pub(super) fn replaced(settings: &Settings, base: &Base) -> Result<Vec<String>, RenderError> {
    let inherited = inherited(settings, base)?;
    Ok(base.settings.keys().filter(|key| !inherited.contains_key(*key)).cloned().collect())
}

/// Whether the base file syncs the commit log as the stock file does. The pilot's default replaces that, and nothing else.
fn has_stock_sync(base: &Base) -> bool {
    let is_stock_period = |(key, value): (&String, &Value)| {
        current_name(key) == "commitlog_sync_period" && [json!("10000ms"), json!(10_000)].contains(value)
    };
    base.settings.get("commitlog_sync") == Some(&json!("periodic")) && base.settings.iter().any(is_stock_period)
}

/// Whether this is a value of the stock file for which the pilot chooses another.
fn yields_to_default(settings: &Settings, key: &str, value: &Value) -> bool {
    match key {
        "allocate_tokens_for_local_replication_factor" => *value == json!(3),
        "commitlog_segment_size" => settings.frugal && *value == json!("32MiB"),
        "authenticator" | "authorizer" | "num_tokens" | "partitioner" => value.is_null(),
        _ => false,
    }
}

/// What is left of the base file's TLS options beside the pilot's and the overrides. Neither source weakens what the other requires.
fn inherited_tls(settings: &Settings, side: &str, base: &Value, overrides: Option<&Value>) -> Option<Value> {
    let pilot_encrypts = if side == CLIENT { settings.tls.client.is_some() } else { settings.tls.internode.is_some() };
    if !enables_tls(base) {
        return (!pilot_encrypts && overrides.is_none()).then(|| base.clone());
    }
    let mut options = base.as_object()?.clone();
    match &settings.tls.client {
        Some(client) if side == CLIENT => {
            options.extend((!client.optional).then(|| ("optional".to_owned(), json!(false))));
            options.extend(client.require_client_certificate.then(|| ("require_client_auth".to_owned(), json!(true))));
        }
        // Running members may trust only the pilot's certificates.
        Some(_) | None if pilot_encrypts => options.retain(|key, _| !SET_BY_TLS.contains(&key.as_str())),
        Some(_) | None => {}
    }
    options.extend(overrides.and_then(Value::as_object).cloned().unwrap_or_default());
    Some(Value::Object(options))
}

pub(super) fn effective_overrides(settings: &Settings) -> Result<Map<String, Value>, RenderError> {
    let mut overrides = user_settings(settings)?;
    overrides.retain(|key, value| !is_left_out(settings, key, value));
    Ok(overrides)
}

/// The whole file.
pub(super) fn render(settings: &Settings, base: &Base, context: &StartContext) -> Result<String, RenderError> {
    let mut all = ours(settings, context)?;
    let mut own = inherited(settings, base)?;
    for (key, value) in effective_overrides(settings)? {
        // Inherited TLS options have their overrides in them already.
        own.entry(key).or_insert(value);
    }
    // A pause says which way is meant, and Cassandra does not start with one that its way has no use for.
    let meant = PAUSES.iter().find(|(_, pause, _)| own.keys().any(|key| current_name(key) == *pause));
    if let Some((way, ..)) = meant {
        all.insert("commitlog_sync".to_owned(), json!(way));
    }
    if let Some((_, pause, stock)) = PAUSES.iter().find(|(way, ..)| own.get("commitlog_sync") == Some(&json!(way))) {
        all.insert((*pause).to_owned(), json!(stock));
    }
    for (key, value) in own {
        match (all.get_mut(&key), value) {
            // Ciphers and protocols of the user's go with our certificates.
            (Some(Value::Object(ours)), Value::Object(own)) if is_tls(&key) && !has_stores(&own) => ours.extend(own),
            (_, value) => {
                all.remove(&current_name(&key));
                all.insert(key, value);
            }
        }
    }
    if !base.tokens.is_empty() && all.get("num_tokens") == Some(&json!(base.tokens.len())) {
        all.insert("initial_token".to_owned(), json!(base.tokens.join(",")));
    }
    let mut file = String::from(
        "# Generated by the pilot before each start; edits are lost. Put your settings in the image's cassandra.yaml,\n\
         # in spec.settings of the CassandraCluster, or under `overrides` in driver.yaml.\n",
    );
    let left_out = left_out(settings)?;
    if !left_out.is_empty() {
        file.push_str(&format!("# These overrides are ignored because the pilot sets them: {}\n", left_out.join(", ")));
    }
    for (key, value) in &all {
        match base.lines_of(key, value) {
            Some(lines) => file.push_str(lines),
            None => file.push_str(&entry(key, value)?),
        }
    }
    Ok(file)
}

/// The `seed_provider` entry of the file.
pub(super) fn seed_provider(settings: &Settings, context: &StartContext) -> Result<String, RenderError> {
    entry("seed_provider", ours(settings, context)?.get("seed_provider").unwrap_or(&Value::Null))
}

fn entry(key: &str, value: &Value) -> Result<String, RenderError> {
    serde_saphyr::to_string(&json!({ key: value })).map_err(|e| RenderError::Overrides { reason: e.to_string() })
}

/// Where Cassandra listens for clients. In a pod that is every address, because `kubectl port-forward` and a bare `cqlsh` connect to
/// localhost. Members that run from jars may share a network, so each keeps to its own address.
pub(super) fn client_listener(settings: &Settings, address: IpAddr) -> IpAddr {
    match (&settings.run, address) {
        (Run::Jars { .. }, _) => address,
        (Run::Image { .. } | Run::EntryPoint, IpAddr::V4(_)) => Ipv4Addr::UNSPECIFIED.into(),
        (Run::Image { .. } | Run::EntryPoint, IpAddr::V6(_)) => Ipv6Addr::UNSPECIFIED.into(),
    }
}

pub(super) fn is_tls(setting: &str) -> bool {
    [CLIENT, INTERNODE].contains(&setting)
}

/// The user brings certificates in a form of their own, and sees to them.
fn has_stores(options: &Map<String, Value>) -> bool {
    ["keystore", "ssl_context_factory"].iter().any(|name| options.contains_key(*name))
}

/// Who sees to TLS between members, and to that with clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SeenTo {
    /// The sides whose certificates the pilot hands to the database.
    pub(super) by_us: Tls,
    /// The user has keystores of their own for the members.
    pub(super) internode_by_user: bool,
}

/// Who sees to which side.
///
/// # Errors
/// When what the user gave is no mapping.
pub(super) fn seen_to(settings: &Settings, base: &Base) -> Result<SeenTo, RenderError> {
    let mut own = user_settings(settings)?;
    // The stock file names a keystore although its TLS is off.
    own.extend(inherited(settings, base)?.into_iter().filter(|(key, value)| is_tls(key) && enables_tls(value)));
    let theirs = |setting: &str| {
        let given = own.get(setting).filter(|value| !switches_off(settings, setting, value));
        given.and_then(Value::as_object).is_some_and(has_stores)
    };
    let internode_by_user = theirs(INTERNODE);
    let Tls { folder, client, internode } = settings.tls.clone();
    let (client, internode) = (client.filter(|_| !theirs(CLIENT)), internode.filter(|_| !internode_by_user));
    Ok(SeenTo { by_us: Tls { folder, client, internode }, internode_by_user })
}

/// Certificates in PEM, as Cassandra reads them from 4.1 on.
fn tls(settings: &Settings, side: &str, options: Value) -> Value {
    let Stores { own, authorities } = Stores::of(&settings.tls_folder(), side);
    let mut all = json!({
        "ssl_context_factory": { "class_name": "org.apache.cassandra.security.PEMBasedSslContextFactory" },
        "keystore": text(&own),
        "truststore": text(&authorities),
    });
    if let (Value::Object(all), Value::Object(options)) = (&mut all, options) {
        all.extend(options);
    }
    all
}

fn user_settings(settings: &Settings) -> Result<Map<String, Value>, RenderError> {
    let Some(given) = &settings.overrides else {
        return Ok(Map::new());
    };
    if given.lines().all(|line| line.trim().is_empty() || line.trim_start().starts_with('#')) {
        return Ok(Map::new());
    }
    serde_saphyr::from_str::<Map<String, Value>>(given).map_err(|e| RenderError::Overrides { reason: e.to_string() })
}

fn ours(settings: &Settings, context: &StartContext) -> Result<Map<String, Value>, RenderError> {
    let seeds = seeds(context)?
        .iter()
        .map(|seed| match seed {
            IpAddr::V4(v4) => format!("{v4}:{}", settings.ports.storage),
            IpAddr::V6(v6) => format!("[{v6}]:{}", settings.ports.storage),
        })
        .collect::<Vec<_>>()
        .join(",");
    let address = context.address.to_string();
    let folder = |part: &str| text(&settings.folder(part));
    let mut map = Map::new();
    let mut set = |key: &str, value: Value| {
        map.insert(key.to_owned(), value);
    };
    set("cluster_name", json!(context.cluster_name));
    set(
        "seed_provider",
        json!([{
            "class_name": "org.apache.cassandra.locator.SimpleSeedProvider",
            "parameters": [{ "seeds": seeds }],
        }]),
    );
    for key in ["listen_address", "broadcast_address", "broadcast_rpc_address"] {
        set(key, json!(address));
    }
    set("rpc_address", json!(client_listener(settings, context.address).to_string()));
    set("storage_port", json!(settings.ports.storage));
    set("native_transport_port", json!(settings.ports.native));
    set("start_native_transport", json!(true));
    set("endpoint_snitch", json!("GossipingPropertyFileSnitch"));
    set("data_file_directories", json!([folder("data")]));
    for part in ["commitlog", "saved_caches", "hints", "cdc_raw"] {
        set(&format!("{part}_directory"), json!(folder(part)));
    }
    // What Cassandra's own file sets and its code does not default to.
    set("num_tokens", json!(16));
    set("partitioner", json!("org.apache.cassandra.dht.Murmur3Partitioner"));
    // A write is on disk before it is acknowledged. With `periodic`, the stock value, all replicas killed at once lose what
    // they acknowledged last.
    set("commitlog_sync", json!("batch"));
    set("disk_failure_policy", json!("stop"));
    set("commit_failure_policy", json!("stop"));
    set("auto_snapshot", json!(true));
    if settings.credentials.is_some() {
        // Names alone, as 4.1 wants them. 5.0 takes them, too.
        set("authenticator", json!("PasswordAuthenticator"));
        set("authorizer", json!("CassandraAuthorizer"));
    }
    if let Some(client) = &settings.tls.client {
        let options = json!({
            "enabled": true,
            "optional": client.optional,
            "require_client_auth": client.require_client_certificate,
        });
        set(CLIENT, tls(settings, "client", options));
    }
    if let Some(internode) = &settings.tls.internode {
        let (speaks, takes_both) = match internode.plain_text {
            PlainText::Refused => ("all", false),
            PlainText::Accepted => ("all", true),
            PlainText::Spoken => ("none", true),
        };
        let options = json!({
            "internode_encryption": speaks,
            "optional": takes_both,
            "require_client_auth": true,
        });
        set(INTERNODE, tls(settings, "internode", options));
    }
    if settings.frugal {
        set("commitlog_segment_size", json!("4MiB"));
    }
    match settings.timing {
        // Spreads tokens evenly for three replicas, which costs a longer wait when joining.
        Timing::Stock => set("allocate_tokens_for_local_replication_factor", json!(copies(context))),
        Timing::Short => {}
    }
    Ok(map)
}

/// What Cassandra's own file has tokens spread for.
const COPIES: usize = 3;

/// For how many copies the tokens of a start are spread evenly. Only a new member gets any.
///
/// Cassandra (`TokenAllocation`, 4.0 to 5.0) refuses a new member in a rack that has members already where there are several
/// racks, and fewer than copies. For one copy it refuses nobody, and spreads a little less evenly.
pub(super) fn copies(context: &StartContext) -> usize {
    let is_refused = match context.racks.len() {
        // Nobody has told.
        0 => context.kind == StartKind::Join,
        racks => (2..COPIES).contains(&racks) && context.racks.contains(&context.rack),
    };
    if is_refused { 1 } else { COPIES }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::{ClientTls, InternodeTls};

    fn render(settings: &Settings, context: &StartContext) -> Result<String, RenderError> {
        super::render(settings, &Base::default(), context)
    }

    fn seen_to(settings: &Settings) -> Result<SeenTo, RenderError> {
        super::seen_to(settings, &Base::default())
    }

    fn settings(overrides: Option<&str>) -> Settings {
        let mut settings = Settings::new(
            Run::Image { conf: "/etc/cassandra".into() },
            "/var/lib/cassandra".into(),
            "/run/pilot/cassandra".into(),
        );
        settings.overrides = overrides.map(str::to_owned);
        settings
    }

    fn addresses(seeds: &[IpAddr]) -> Vec<String> {
        seeds.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_founder_knows_only_itself_whoever_else_is_named() {
        let found = seeds(&StartContext::example(StartKind::Found, &["10.0.0.9"])).expect("seeds");
        assert_eq!(addresses(&found), ["10.0.0.2"]);
    }

    #[test]
    fn a_joining_member_never_names_itself() {
        let found = seeds(&StartContext::example(StartKind::Join, &["10.0.0.2", "10.0.0.3"])).expect("seeds");
        assert_eq!(addresses(&found), ["10.0.0.3"]);
    }

    #[test]
    fn nobody_joins_through_itself_alone() {
        for known in [&["10.0.0.2"][..], &[]] {
            assert!(matches!(
                seeds(&StartContext::example(StartKind::Join, known)),
                Err(RenderError::NobodyToJoin { .. })
            ));
        }
    }

    #[test]
    fn a_returning_member_can_start_alone() {
        let found = seeds(&StartContext::example(StartKind::Return, &["10.0.0.3", "10.0.0.1"])).expect("seeds");
        assert_eq!(addresses(&found), ["10.0.0.1", "10.0.0.3", "10.0.0.2"]);
        let alone = seeds(&StartContext::example(StartKind::Return, &[])).expect("seeds");
        assert_eq!(addresses(&alone), ["10.0.0.2"]);
    }

    #[test]
    fn a_setting_of_the_user_wins_unless_the_pilot_owns_it() {
        let settings =
            settings(Some("num_tokens: 4\nconcurrent_reads: 7\nlisten_address: 1.2.3.4\nauto_bootstrap: false\n"));
        let file = render(&settings, &StartContext::example(StartKind::Found, &[])).expect("renders");
        let read: Map<String, Value> = serde_saphyr::from_str(&file).expect("yaml");
        assert_eq!(read["num_tokens"], json!(4));
        assert_eq!(read["concurrent_reads"], json!(7));
        assert_eq!(read["listen_address"], json!("10.0.0.2"));
        assert_eq!(read.get("auto_bootstrap"), None, "a joiner would own a part of the ring and have nothing of it");
        assert!(file.contains("because the pilot sets them: auto_bootstrap, listen_address"), "{file}");
    }

    #[test]
    fn passwords_are_asked_for_in_words_that_the_version_before_reads_too() {
        let settings = Settings { credentials: Some("/etc/pilot".into()), ..settings(None) };
        let file = render(&settings, &StartContext::example(StartKind::Found, &[])).expect("renders");
        let read: Map<String, Value> = serde_saphyr::from_str(&file).expect("yaml");
        assert_eq!(read["authenticator"], json!("PasswordAuthenticator"));
        assert_eq!(read["authorizer"], json!("CassandraAuthorizer"));
    }

    #[test]
    fn a_file_made_from_cassandras_own_switches_off_neither_passwords_nor_tls() {
        let stock = "authenticator:\n  class_name: org.apache.cassandra.auth.AllowAllAuthenticator\nauthorizer: AllowAllAuthorizer\n\
                     client_encryption_options:\n  enabled: false\n  keystore: conf/.keystore\n\
                     server_encryption_options:\n  internode_encryption: none\n  keystore: conf/.keystore\n";
        let client = ClientTls { secret: "/client".into(), optional: false, require_client_certificate: false };
        let internode = InternodeTls { secret: "/internode".into(), plain_text: PlainText::Refused };
        let tls = Tls { folder: None, client: Some(client), internode: Some(internode) };
        let asked = Settings { credentials: Some("/etc/pilot".into()), tls, ..settings(Some(stock)) };
        let read = |settings: &Settings| -> Map<String, Value> {
            let file = render(settings, &StartContext::example(StartKind::Found, &[])).expect("renders");
            serde_saphyr::from_str(&file).expect("yaml")
        };
        let file = read(&asked);
        assert_eq!(
            (&file["authenticator"], &file["authorizer"]),
            (&json!("PasswordAuthenticator"), &json!("CassandraAuthorizer"))
        );
        assert_eq!((&file[CLIENT]["enabled"], &file[INTERNODE]["internode_encryption"]), (&json!(true), &json!("all")));
        assert_eq!(left_out(&asked).expect("a mapping").len(), 4);
        assert_eq!(seen_to(&asked).expect("a mapping").by_us, asked.tls);
        // Where nothing was asked for it is the user's.
        assert_eq!(read(&settings(Some(stock)))["authorizer"], json!("AllowAllAuthorizer"));
    }

    #[test]
    fn a_write_is_on_disk_before_it_is_acknowledged_unless_the_user_wants_it_otherwise() {
        let sync = |overrides: &str| {
            let file =
                render(&settings(Some(overrides)), &StartContext::example(StartKind::Found, &[])).expect("renders");
            let read: Map<String, Value> = serde_saphyr::from_str(&file).expect("yaml");
            (read.get("commitlog_sync").cloned(), read.get("commitlog_sync_period").cloned())
        };
        assert_eq!(sync(""), (Some(json!("batch")), None));
        assert_eq!(sync("commitlog_sync: periodic\n"), (Some(json!("periodic")), Some(json!("10s"))));
        let own = sync("commitlog_sync: periodic\ncommitlog_sync_period: 1s\n");
        assert_eq!(own, (Some(json!("periodic")), Some(json!("1s"))));
    }

    #[test]
    fn no_setting_is_there_twice_where_the_user_has_it_by_the_name_of_an_earlier_version() {
        for (own, rendered) in [
            ("commitlog_sync: periodic\ncommitlog_sync_period_in_ms: 9", "periodic"),
            ("commitlog_sync_period_in_ms: 9", "periodic"),
            ("commitlog_sync: group\ncommitlog_sync_group_window_in_ms: 9", "group"),
            ("commitlog_sync_group_window: 9ms", "group"),
            ("commitlog_segment_size_in_mb: 9", "batch"),
        ] {
            let settings = Settings { frugal: true, ..settings(Some(own)) };
            let file = render(&settings, &StartContext::example(StartKind::Found, &[])).expect("renders");
            let read: Map<String, Value> = serde_saphyr::from_str(&file).expect("yaml");
            assert_eq!(read["commitlog_sync"], rendered, "{own}");
            for (key, value) in user_settings(&settings).expect("yaml") {
                assert_eq!(read[&key], value, "{own}");
            }
            let names: BTreeSet<String> = read.keys().map(|key| current_name(key)).collect();
            assert_eq!(names.len(), read.len(), "{own}: {file}");
        }
    }

    #[test]
    fn tls_is_rendered_with_ciphers_of_the_users_and_gives_way_to_their_own_keystores() {
        let secret = std::path::PathBuf::from("/etc/tls");
        let tls = Tls {
            folder: Some("/in-memory".into()),
            client: Some(ClientTls { secret: secret.clone(), optional: true, require_client_certificate: true }),
            internode: Some(InternodeTls { secret, plain_text: PlainText::Refused }),
        };
        let read = |overrides: &str| {
            let settings = Settings { tls: tls.clone(), ..settings(Some(overrides)) };
            let file = render(&settings, &StartContext::example(StartKind::Found, &[])).expect("renders");
            (serde_saphyr::from_str::<Value>(&file).expect("yaml"), seen_to(&settings).expect("readable").by_us)
        };
        let (file, handed) = read("client_encryption_options: { cipher_suites: [a] }");
        let client = &file[CLIENT];
        assert_eq!(client["keystore"], "/in-memory/client.pem");
        assert_eq!([&client["enabled"], &client["optional"], &client["require_client_auth"]], [&json!(true); 3]);
        assert_eq!(client["cipher_suites"], json!(["a"]));
        let internode = &file[INTERNODE];
        assert_eq!((&internode["internode_encryption"], &internode["optional"]), (&json!("all"), &json!(false)));
        assert_eq!(handed, tls);
        let (file, handed) = read("client_encryption_options: { enabled: true, keystore: k }");
        assert_eq!(file[CLIENT], json!({ "enabled": true, "keystore": "k" }));
        assert_eq!(handed, Tls { client: None, ..tls.clone() });
    }

    #[test]
    fn settings_that_are_no_mapping_are_refused_with_the_reason() {
        let refused = render(&settings(Some("- a\n- b\n")), &StartContext::example(StartKind::Found, &[]));
        assert!(matches!(refused, Err(RenderError::Overrides { .. })), "{refused:?}");
    }

    #[test]
    fn a_settings_file_of_comments_changes_nothing() {
        let bare = render(&settings(None), &StartContext::example(StartKind::Found, &[]));
        let commented = render(&settings(Some("# nothing yet\n\n")), &StartContext::example(StartKind::Found, &[]));
        assert_eq!(bare, commented);
    }

    #[test]
    fn every_folder_of_data_is_below_the_volume_where_it_is_looked_for() {
        let file = render(&settings(None), &StartContext::example(StartKind::Found, &[])).expect("renders");
        for folder in DATA_FOLDERS {
            assert!(file.contains(&format!("/var/lib/cassandra/{folder}")), "{folder} in {file}");
        }
    }
}
