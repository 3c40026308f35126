//! OpenSearch and Elasticsearch in a sandbox.

pub use crate::sandbox::secrets::{ADMIN_USER, PILOT_USER, secret};

use super::distribution::SearchHome;
use crate::sandbox::certificates::{Authority, Secret};
use crate::sandbox::client::{ClientTls, WriterSettings};
use crate::sandbox::ip_family;
use crate::sandbox::layout::Layout;
use crate::sandbox::manifests::NAMESPACE;
use bootstrap::database::Profile;
use bootstrap::database::search::{ELASTICSEARCH, HTTP_PORT, OPENSEARCH};
use driver_core::member::Certificate;
use driver_core::settings::Tls;
use driver_search::{Product, Settings};
use serde::Serialize;
use serde_json::{Value, json};
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The Secret with the members' certificate.
pub const TLS_SECRET: &str = "tls";
/// The DNS name in that certificate.
pub const SERVER_NAME: &str = "search.test";
/// The value of [`Servers::keystore_entry`].
pub const KEYSTORE_VALUE: &str = "from-the-keystore";

/// Options that trade throughput for a quick start and little memory.
const FRUGAL: [&str; 3] = ["-XX:TieredStopAtLevel=1", "-XX:-AlwaysPreTouch", "-XX:-UsePerfData"];
/// All members share the machine's disk, whose usage says nothing about them.
const DEFAULTS: &str = "cluster.routing.allocation.disk.threshold_enabled: false\n";

const AWARENESS: &str = "cluster.routing.allocation.awareness.attributes";

/// The servers of a sandbox.
#[derive(Debug, Clone)]
pub struct Servers {
    /// The version that a new cluster runs.
    pub first: SearchHome,
    /// Versions that pods run if their image has that tag.
    pub others: Vec<SearchHome>,
    /// Whether TLS, passwords and a keystore entry are configured.
    pub secure: bool,
    /// The pools of a new cluster. Without any, it is one StatefulSet with all roles.
    pub pools: Vec<Pool>,
}

/// An entry of the cluster resource's `spec.pools`.
#[derive(Debug, Clone, Serialize)]
pub struct Pool {
    /// Its name.
    pub name: &'static str,
    /// Its size.
    pub members: u32,
    /// Its members' roles.
    pub roles: Vec<&'static str>,
    /// Its zone. If the first pool has one, the copies of a shard are spread over the zones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<&'static str>,
}

impl Servers {
    /// One version, without security.
    pub fn plain(first: SearchHome) -> Self {
        Self { first, others: Vec::new(), secure: false, pools: Vec::new() }
    }

    /// Which server this is.
    pub fn product(&self) -> Product {
        self.first.release.product
    }

    pub(super) fn profile(&self) -> &'static Profile {
        match self.product() {
            Product::OpenSearch => &OPENSEARCH,
            Product::Elasticsearch => &ELASTICSEARCH,
        }
    }

    /// A secure setting that this server accepts without further modules.
    pub fn keystore_entry(&self) -> &'static str {
        match self.product() {
            Product::OpenSearch => "plugins.security.ssl.http.truststore_password_secure",
            Product::Elasticsearch => "bootstrap.password",
        }
    }

    /// Prepares the sandbox's directory: the Secrets, and access for the servers' user.
    pub(super) fn prepare_directory(&self, layout: &Layout) -> io::Result<()> {
        if rustix::process::geteuid().is_root() {
            let is_closed =
                |path: &&Path| fs::metadata(path).is_ok_and(|found| found.permissions().mode() & 0o001 == 0);
            if let Some(closed) = layout.root().ancestors().skip(1).find(is_closed) {
                return Err(io::Error::other(format!(
                    "the server refuses to run as root, and the user `nobody` cannot enter {}: choose a directory \
                     such as /tmp/sandbox with --dir",
                    closed.display()
                )));
            }
            fs::set_permissions(layout.keys(), Permissions::from_mode(0o700))?;
            fs::set_permissions(layout.root(), Permissions::from_mode(0o711))?;
        }
        if !self.secure || secret(layout, TLS_SECRET).exists() {
            return Ok(());
        }
        let [pilot, admin] = [(); 2].map(|()| format!("{:032x}", rand::random::<u128>()));
        for (name, file, text) in [
            (PILOT_USER, "username", PILOT_USER),
            (PILOT_USER, "password", pilot.as_str()),
            (ADMIN_USER, "username", ADMIN_USER),
            (ADMIN_USER, "password", admin.as_str()),
            ("keystore", self.keystore_entry(), KEYSTORE_VALUE),
        ] {
            fs::create_dir_all(secret(layout, name))?;
            fs::write(secret(layout, name).join(file), text)?;
        }
        let authority = Authority::new("sandbox").map_err(io::Error::other)?;
        for name in [TLS_SECRET, "tls-renewed"] {
            authority.issue(SERVER_NAME).map_err(io::Error::other)?.mount(&secret(layout, name))?;
        }
        Ok(())
    }

    /// Adds what these servers need to the sandbox's StatefulSet.
    pub(super) fn adapt(&self, set: &mut Value) {
        let mut arguments = vec![format!("--client-port={HTTP_PORT}")];
        if let Some(pool) = self.pools.first() {
            set["spec"]["replicas"] = json!(pool.members);
            let roles = format!("--roles={}", pool.roles.join(","));
            arguments.extend([format!("--rack={}", pool.name), roles, "--document=config-map".to_owned()]);
            arguments.extend(pool.zone.map(|zone| format!("--zone={zone}")));
        }
        let pod = &mut set["spec"]["template"]["spec"];
        if let Some(list) = pod["initContainers"][0]["args"].as_array_mut() {
            list.extend(arguments.into_iter().map(Value::from));
        }
        if let Some(list) = pod["containers"][0]["env"].as_array_mut() {
            list.push(json!({ "name": "CLI_JAVA_OPTS", "value": "-XX:TieredStopAtLevel=1" }));
        }
    }

    /// The ConfigMap that holds a cluster resource with these pools. `None` if there are none.
    pub fn resource(&self, pools: &[Pool]) -> Option<Value> {
        pools.first()?;
        let name = self.profile().name;
        let resource = json!({
            "apiVersion": "pilotmesh.io/v1alpha1",
            "kind": self.profile().kind,
            "metadata": { "name": name },
            "spec": {
                "pilot": { "image": "pilot:local" },
                "storage": { "size": "1Gi" },
                "resources": { "limits": { "memory": "2Gi" } },
                "pools": pools,
                "settings": self.awareness(),
            },
        });
        Some(json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": bootstrap::names::document(name), "namespace": NAMESPACE },
            "data": { bootstrap::cluster::TEXT: resource.to_string() },
        }))
    }

    fn awareness(&self) -> Value {
        match self.pools.first().and_then(|pool| pool.zone) {
            Some(_) => json!({ AWARENESS: "zone" }),
            None => json!({}),
        }
    }

    /// The driver's settings, except for its paths, for a pod with this image and these server settings.
    pub(super) fn settings(&self, layout: &Layout, image: &str, overrides: Option<&str>) -> Settings {
        let other = self.others.iter().find(|other| image.ends_with(&format!(":{}", other.release.version)));
        let home = other.unwrap_or(&self.first);
        let mounted = |name| self.secure.then(|| secret(layout, name));
        let certificate = mounted(TLS_SECRET).map(|secret| Certificate { secret });
        let awareness =
            self.awareness().get(AWARENESS).map(|zone| format!("{AWARENESS}: {zone}\n")).unwrap_or_default();
        // On any address but a loopback one, a bootstrap check refuses the serial collector.
        let collector = if ip_family::is_ipv6() { "-XX:+UseParallelGC" } else { "-XX:+UseSerialGC" };
        Settings {
            archive: Some(home.archive.clone()),
            heap: Some("384m".to_owned()),
            jvm_options: [collector].into_iter().chain(FRUGAL).map(str::to_owned).collect(),
            overrides: Some(format!("{DEFAULTS}{awareness}{}", overrides.unwrap_or_default())),
            cluster_settings: fs::read_to_string(cluster_settings(layout)).ok(),
            plugins: home.plugins.clone(),
            keystore: mounted("keystore").into_iter().collect(),
            credentials: mounted(PILOT_USER),
            superuser: mounted(ADMIN_USER),
            tls: Tls { client: certificate.clone(), internode: certificate },
            ..Settings::default()
        }
    }

    /// The settings of a client that logs in as this user, and whose index has one replica.
    ///
    /// # Errors
    /// If the Secrets cannot be read.
    pub fn client(&self, layout: &Layout, user: &str) -> io::Result<WriterSettings> {
        let mut settings = WriterSettings { replication: 2, rows_per_second: 5, ..WriterSettings::default() };
        if self.secure {
            settings.tls = Some(ClientTls { secret: certificate(layout, TLS_SECRET)?, server: SERVER_NAME.to_owned() });
            settings.role = Some((user.to_owned(), fs::read_to_string(secret(layout, user).join("password"))?));
        }
        Ok(settings)
    }
}

/// Changes `cluster_settings` in the driver settings of all pods, as the kubelet does after a ConfigMap has changed.
///
/// # Errors
/// If a file cannot be rewritten.
pub fn set_cluster_settings(layout: &Layout, pod_uids: &[String], yaml: &str) -> io::Result<()> {
    fs::write(cluster_settings(layout), yaml)?;
    for path in pod_uids.iter().map(|uid| layout.driver_settings(uid)) {
        let settings =
            Settings { cluster_settings: Some(yaml.to_owned()), ..serde_json::from_slice(&fs::read(&path)?)? };
        fs::write(path.with_extension("new"), serde_json::to_vec(&settings)?)?;
        fs::rename(path.with_extension("new"), path)?;
    }
    Ok(())
}

/// Replaces the members' certificate and key with others from the same CA, and returns the new ones.
///
/// # Errors
/// If the cluster has no security.
pub fn renew_certificate(layout: &Layout) -> io::Result<Secret> {
    let renewed = certificate(layout, "tls-renewed")?;
    renewed.mount(&secret(layout, TLS_SECRET)).map(|()| renewed)
}

fn certificate(layout: &Layout, name: &str) -> io::Result<Secret> {
    let read = |file| fs::read_to_string(secret(layout, name).join(file));
    Ok(Secret { authority: read("ca.crt")?, certificate: read("tls.crt")?, key: read("tls.key")? })
}

fn cluster_settings(layout: &Layout) -> PathBuf {
    layout.root().join("cluster-settings.yaml")
}
