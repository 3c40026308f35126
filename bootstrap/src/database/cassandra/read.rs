//! Parsing and validation of a `CassandraCluster`.

use super::{Authentication, CassandraCluster, OWNED, PROFILE, Racks, Spec, Spread, declared, racks, ring, tls};
use crate::database::input::Input;
use crate::manifest::Map;
use crate::resource::features;
use crate::resource::read::{ADD_MEMORY_LIMIT, all, parse};
use crate::resource::reader::{Found, Reader, Section};
use policies::policy::fault::{FaultKind, Faults};
use policies::policy::file::{Node, Written};

impl CassandraCluster {
    /// Reads and validates a resource.
    ///
    /// # Errors
    /// With every validation error, each with its position, the rule and the remedy.
    pub fn parse(text: &str, source: &str) -> Result<Self, Faults> {
        let input = Input::read(text, source)?;
        let mut cluster = Self::from_node(&input.root, source)?;
        cluster.spec.features.omitted = input.omitted.with_defaults();
        Ok(cluster)
    }

    pub(super) fn from_node(root: &Node, source: &str) -> Result<Self, Faults> {
        parse(&PROFILE, root, source, read_spec).map(|(metadata, spec)| Self { metadata, spec })
    }
}

fn read_spec(reader: &mut Reader, found: &Found<'_>, name: &str) -> Option<Spec> {
    const NAMES: [&str; 24] = [
        "members",
        "version",
        "image",
        "imagePullPolicy",
        "imagePullSecrets",
        "pilot",
        "storage",
        "commitLog",
        "resources",
        "heap",
        "jvmOptions",
        "settings",
        "authentication",
        "tls",
        "dataCenter",
        "rack",
        "racks",
        "ring",
        "grace",
        "spread",
        "policy",
        "keys",
        "network",
        "pod",
    ];
    let s = reader.section(found, &[&NAMES, declared::DECLARATIONS.fields, features::FIELDS].concat())?;
    let members = reader.needed(&s, "members", "add the line \"members: 3\"");
    let members = members.and_then(|found| reader.count(&found, 1, 1000));
    let version = s.get("version").map(|found| {
        reader.version(
            &found,
            |version| {
                let patch = ["4.1", "5.0"].iter().find_map(|series| version.strip_prefix(series));
                patch.is_some_and(|patch| {
                    patch.is_empty() || patch.strip_prefix('.').is_some_and(|n| n.parse::<u16>().is_ok())
                })
            },
            "be 4.1, 5.0, or a patch release such as \"5.0.9\"",
            "other versions are not supported yet",
        )
    });
    let image = s.get("image").map(|found| reader.image(&found));
    let image_pull_policy = s.get("imagePullPolicy").map(|found| reader.pull_policy(&found));
    let image_pull_secrets = s.get("imagePullSecrets").map(|found| reader.texts(&found));
    let pilot = reader.needed(&s, "pilot", "add the line \"pilot: { image: registry.example/pilot:0.5.0 }\"");
    let pilot = pilot.and_then(|found| reader.pilot(&found));
    let storage = reader.needed(&s, "storage", "add the line \"storage: { size: 100Gi }\"");
    let storage = storage.and_then(|found| reader.storage(&found));
    let resources =
        reader.needed(&s, "resources", ADD_MEMORY_LIMIT).and_then(|found| reader.database_resources(&found));
    let heap = s.get("heap").map(|found| reader.heap(&found, resources.as_ref()));
    let jvm_options = s.get("jvmOptions").map(|found| reader.texts(&found));
    let settings = s.get("settings").map(|found| read_settings(reader, &found));
    let authentication = s.get("authentication").map(|found| read_authentication(reader, &found));
    let tls = s.get("tls").map(|found| tls::read(reader, &found));
    tls::check_settings(reader, &s);
    let data_center = s.get("dataCenter").map(|found| read_place(reader, &found));
    let rack = s.get("rack").map(|found| read_place(reader, &found));
    let grace = s.get("grace").map(|found| reader.grace(&found));
    let spread = s.get("spread").map(|found| read_spread(reader, &found));
    check_rack_and_spread(reader, &s, spread);
    let policy = s.get("policy").map(|found| reader.policy(&found));
    reader.bounds(&s, members, &policy);
    let keys = s.get("keys").map(|found| reader.keys(&found));
    let network = s.get("network").map(|found| reader.network(&found));
    let pod = s.get("pod").map(|found| reader.pod(&found));
    let racks = s.get("racks").map(|found| racks::read(reader, &found, name, members));
    racks::check_placement(reader, &s, spread.flatten(), pod.as_ref().and_then(Option::as_ref));
    let mut features = reader.features(&s);
    features.schema = declared::read(reader, &s);
    features.ring = ring::read::section(reader, found);
    Some(Spec {
        features,
        commit_log: s.get("commitLog").and_then(|found| reader.storage(&found)),
        members: members?,
        version: all(version)?,
        image: all(image)?,
        image_pull_policy: all(image_pull_policy)?,
        image_pull_secrets: all(image_pull_secrets)?,
        pilot: pilot?,
        storage: storage?,
        resources: resources?,
        heap: all(heap)?,
        jvm_options: all(jvm_options)?,
        settings: all(settings)?,
        authentication: all(authentication)?,
        tls: all(tls)?,
        data_center: all(data_center)?,
        rack: all(rack)?,
        racks: all(racks)?,
        grace: all(grace)?,
        spread: all(spread)?,
        policy: all(policy)?.map(|(map, _)| map),
        keys: all(keys)?,
        network: all(network)?,
        pod: all(pod)?,
    })
}

fn read_settings(reader: &mut Reader, found: &Found<'_>) -> Option<Map> {
    let map = reader.map(found, "cassandra.yaml settings")?;
    let Written::Map(entries) = &found.node.value else { return Some(map) };
    for entry in entries {
        let name = entry.name();
        if OWNED.contains(&name.as_str()) {
            let path = format!("{}.{name}", found.path);
            reader.fault(
                entry.key.at,
                &path,
                FaultKind::Unsupported,
                "managed by the pilot".into(),
                "be omitted",
                "remove it; the pilot sets each member's ports, snitch and tokens, and spec.clusterName the name",
            );
        }
    }
    Some(map)
}

/// The name of a datacenter or a rack.
fn read_place(reader: &mut Reader, found: &Found<'_>) -> Option<String> {
    let rule = "be 1 to 64 letters, digits, `-`, `_` or `.`";
    let keeps = |text: &str| {
        text.len() <= 64 && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
    };
    reader.text_like(found, keeps, rule, "choose another name")
}

fn read_spread(reader: &mut Reader, found: &Found<'_>) -> Option<Spread> {
    let s = reader.section(found, &["nodes", "zones", "racks"])?;
    let nodes = s.get("nodes").map(|found| reader.apart(&found));
    let zones = s.get("zones").map(|found| reader.apart(&found));
    let racks = s.get("racks").map(|found| reader.one_of(&found, &[("one", Racks::One), ("zones", Racks::Zones)]));
    Some(Spread { nodes: all(nodes)?, zones: all(zones)?, racks: all(racks)? })
}

fn check_rack_and_spread(reader: &mut Reader, spec: &Section<'_>, spread: Option<Option<Spread>>) {
    let by_zone = spread.flatten().is_some_and(|spread| spread.racks == Some(Racks::Zones));
    let Some(rack) = spec.get("rack").filter(|_| by_zone) else { return };
    let rule = "be omitted if spread.racks is zones, which names each rack after its zone";
    reader.fault(rack.node.at, &rack.path, FaultKind::Conflict, "set".to_owned(), rule, "remove one of the two");
}

fn read_authentication(reader: &mut Reader, found: &Found<'_>) -> Option<Authentication> {
    let s = reader.section(found, &["secret", "superuser"])?;
    let secret = reader.secret_of(&s);
    let superuser = s.get("superuser").map(|found| reader.name_of_secret(&found));
    Some(Authentication { secret: secret?, superuser: all(superuser)? })
}
