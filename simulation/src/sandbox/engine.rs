//! A running sandbox: the model API served, its controllers and kubelet at work, pods as processes.

mod beat;
mod reclaim;

use super::distribution::CassandraHome;
use super::ip_family;
use super::layout::Layout;
use super::manifests::{self, NAMESPACE, PORTS, Template};
use super::process::{self, Signal};
use crate::database::Server;
use crate::kubernetes::kubelet::{ContainerRun, Kubelet, KubeletCommand, KubeletSettings, LoopbackPool};
use crate::kubernetes::server::{self, ServerHandle};
use crate::kubernetes::{ModelApi, ModelTime, Request, controllers};
pub use beat::DATABASE_SETTINGS;
pub(crate) use beat::pilot_command;
use beat::{beat, variable};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};
use steps::pilot::state::{DecisionsDocument, StateDocument};
use tokio::sync::watch;

/// How often controllers and kubelet look, when nothing wakes them.
const BEAT: Duration = Duration::from_millis(50);
/// The only node.
const NODE: &str = "sandbox";
/// Every process of a sandbox carries its folder in this variable, databases and tools included.
pub const MARK: &str = "PILOTMESH_SANDBOX";

/// The timing of a sandbox's controllers and kubelet.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    beat: Duration,
    longest_backoff: Duration,
}

impl Pace {
    const USUAL: Self = Self { beat: BEAT, longest_backoff: Duration::from_secs(30) };
    /// For long runs of faults. It takes less CPU, and containers return promptly, as on a node that has rebooted.
    pub(crate) const FAULTS: Self = Self { beat: Duration::from_millis(200), longest_backoff: Duration::from_secs(2) };
}

/// What a sandbox is started with.
#[derive(Debug, Clone)]
pub struct Options {
    /// Its folder.
    pub layout: Layout,
    /// Pods at first; a folder that was used before keeps its own number.
    pub replicas: u32,
    /// The database.
    pub database: Arc<dyn Server>,
    /// The text of the policy file.
    pub policy: String,
    /// Short test-only waits of the database, or its own.
    pub stock_timing: bool,
    /// The pods' grace period in seconds.
    pub grace: u64,
    /// The second octet of the pods' addresses: sandboxes side by side need different ones.
    pub octet: u8,
    /// Limits the data a database streams, in MiB a second, so that a leave lasts long enough to be looked into.
    pub streaming: Option<u32>,
    /// Further versions of the database: pods whose image is `cassandra:<version>` run that one.
    pub images: Vec<CassandraHome>,
    /// Another build of the pilot; where none is given, the running program carries the pilot in itself.
    pub pilot: Option<PathBuf>,
}

/// Why a sandbox could not be started.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The file system.
    #[error("cannot {doing} {path}: {source}", path = path.display())]
    Io {
        /// What was being attempted.
        doing: &'static str,
        /// On what.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// The API.
    #[error("request to the sandbox's Kubernetes API failed ({what}): {why}")]
    Api {
        /// What.
        what: String,
        /// Why.
        why: String,
    },
    /// Something did not happen in time.
    #[error("timed out after {} s waiting for {what}: see the logs in {logs}", within.as_secs(), logs = logs.display())]
    Late {
        /// What.
        what: String,
        /// The time given.
        within: Duration,
        /// Where to look.
        logs: PathBuf,
    },
    /// Sockets in the folder would have no valid address.
    #[error("the path of {dir} is {more} bytes too long for the sockets inside: choose a shorter one with --dir", dir = dir.display())]
    TooLong {
        /// The folder.
        dir: PathBuf,
        /// By so much.
        more: usize,
    },
}

fn io_error(doing: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> SandboxError {
    let path = path.into();
    move |source| SandboxError::Io { doing, path, source }
}

/// One pod as the sandbox runs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodView {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: String,
    /// Its address.
    pub address: IpAddr,
    /// Its containers' processes.
    pub processes: BTreeMap<String, u32>,
    /// It is ending.
    pub terminating: bool,
}

impl PodView {
    /// Where its state is read.
    pub fn state_url(&self) -> String {
        format!("http://{}/state", SocketAddr::new(self.address, PORTS.2))
    }
}

/// Reads the pods of a running sandbox.
#[derive(Clone)]
pub struct PodsReader {
    set: &'static str,
    api: Arc<Mutex<ModelApi>>,
    inner: Arc<Mutex<Inner>>,
}

impl PodsReader {
    /// The name of the first StatefulSet.
    pub fn set(&self) -> &'static str {
        self.set
    }

    /// The pods, in order of ordinal.
    pub fn read(&self) -> Vec<PodView> {
        pods(&lock(&self.api), &lock(&self.inner))
    }
}

struct Inner {
    kubelet: Kubelet,
    /// Pods are made and unmade; not while everything is being shut down.
    controllers: bool,
    pids: BTreeMap<u32, ContainerRun>,
    written: u64,
    /// Containers are not started, so that a process that ended stays away for as long as somebody measures.
    holding: bool,
    /// Likewise for these pods alone.
    held_pods: BTreeSet<String>,
    /// What would have been started meanwhile.
    held: Vec<KubeletCommand>,
}

/// A running sandbox. Dropping it without [`Sandbox::shutdown`] ends its processes the hard way.
pub struct Sandbox {
    options: Arc<Options>,
    api: Arc<Mutex<ModelApi>>,
    inner: Arc<Mutex<Inner>>,
    server: Arc<ServerHandle>,
    task: tokio::task::JoinHandle<()>,
    contacts: watch::Sender<Vec<SocketAddr>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The wall clock: what a real API server would write into objects.
pub fn wall() -> ModelTime {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    ModelTime(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

impl Sandbox {
    /// Starts a sandbox, or starts again the one that lies in its folder.
    ///
    /// # Errors
    /// When the folder cannot be used.
    pub async fn start(options: Options) -> Result<Self, SandboxError> {
        Self::start_with_settings(options, None).await
    }

    /// As [`Self::start`]. A new cluster gets these settings in its pod template, as [`DATABASE_SETTINGS`].
    ///
    /// # Errors
    /// If the folder cannot be used.
    pub async fn start_with_settings(options: Options, database_settings: Option<&str>) -> Result<Self, SandboxError> {
        Self::start_with_template(options, |pod| {
            if let Some(env) = pod["containers"][0]["env"].as_array_mut() {
                env.extend(database_settings.map(|value| json!({ "name": DATABASE_SETTINGS, "value": value })));
            }
        })
        .await
    }

    /// As [`Self::start`]. `edit` changes the pod spec of a new cluster.
    pub(crate) async fn start_with_template(
        options: Options,
        edit: impl FnOnce(&mut Value),
    ) -> Result<Self, SandboxError> {
        Self::start_with_pace(options, Pace::USUAL, edit).await
    }

    /// As [`Self::start_with_template`], with another timing.
    pub(crate) async fn start_with_pace(
        options: Options,
        pace: Pace,
        edit: impl FnOnce(&mut Value),
    ) -> Result<Self, SandboxError> {
        let layout = &options.layout;
        if let Some(more) = layout.too_long_by() {
            return Err(SandboxError::TooLong { dir: layout.root().to_owned(), more });
        }
        // Pods, and faults put on them, do not outlive the processes.
        for gone in [layout.root().join("pods"), layout.root().join("cuts")] {
            match std::fs::remove_dir_all(&gone) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(io_error("remove", &gone)(error)),
            }
        }
        for folder in [layout.root().to_owned(), layout.keys(), layout.root().join("cuts"), layout.root().join("logs")]
        {
            std::fs::create_dir_all(&folder).map_err(io_error("make", &folder))?;
        }
        let key = layout.keys().join("first");
        if !key.exists() {
            let bytes: [u8; 32] = rand::random();
            std::fs::write(&key, bytes).map_err(io_error("write", &key))?;
        }
        std::fs::write(layout.policy(), &options.policy).map_err(io_error("write", layout.policy()))?;
        options.database.prepare(layout).map_err(io_error("prepare", layout.root()))?;
        let mut api = ModelApi::new(rand::random());
        let restored = restore(&mut api, layout)?;
        let now = wall();
        controllers::register_node(&mut api, now, NODE, "zone-1")
            .map_err(|e| SandboxError::Api { what: "registering the node".into(), why: e.to_string() })?;
        let api = Arc::new(Mutex::new(api));
        let server = server::serve(api.clone(), SocketAddr::new(ip_family::localhost(), 0))
            .await
            .map_err(|e| SandboxError::Api { what: "listening on its address".into(), why: e.to_string() })?;
        let server = Arc::new(server);
        let pool = ip_family::Pool(LoopbackPool::new(options.octet, restored.addresses));
        let settings = KubeletSettings {
            backoff_from: Duration::from_secs(2),
            backoff_to: pace.longest_backoff,
            ..KubeletSettings::default()
        };
        let inner = Arc::new(Mutex::new(Inner {
            kubelet: Kubelet::new(NODE, settings, Box::new(pool)),
            controllers: true,
            pids: BTreeMap::new(),
            written: 0,
            holding: false,
            held_pods: BTreeSet::new(),
            held: Vec::new(),
        }));
        let options = Arc::new(options);
        let (contacts, _) = watch::channel(Vec::new());
        let beating = beat(
            options.clone(),
            options.database.clone(),
            api.clone(),
            inner.clone(),
            server.clone(),
            contacts.clone(),
            pace.beat,
        );
        let task = tokio::spawn(beating);
        let sandbox = Self { options, api, inner, server, task, contacts };
        let admin = sandbox.server.kubeconfig_for("admin");
        let path = sandbox.options.layout.kubeconfig("admin");
        std::fs::write(&path, admin).map_err(io_error("write", &path))?;
        if !restored.found {
            let template = Template {
                database: sandbox.options.database.entry().name,
                replicas: sandbox.options.replicas,
                grace: sandbox.options.grace,
                json_logs: false,
                faults: true,
            };
            sandbox.create("/api/v1/namespaces/default/services", manifests::service_of(sandbox.set_name()))?;
            let budget = manifests::budget_of(sandbox.set_name());
            sandbox.create("/apis/policy/v1/namespaces/default/poddisruptionbudgets", budget)?;
            let mut set = manifests::stateful_set(&template);
            edit(&mut set["spec"]["template"]["spec"]);
            sandbox.options.database.adapt_stateful_set(&mut set);
            for config_map in sandbox.options.database.config_maps() {
                sandbox.create("/api/v1/namespaces/default/configmaps", config_map)?;
            }
            sandbox.create("/apis/apps/v1/namespaces/default/statefulsets", set)?;
        }
        Ok(sandbox)
    }

    fn create(&self, path: &str, object: Value) -> Result<(), SandboxError> {
        self.ask(Request::post("admin", path, object)).map(|_| ())
    }

    /// Asks the embedded API directly, as its admin would.
    ///
    /// # Errors
    /// When it refuses.
    pub fn ask(&self, request: Request) -> Result<Value, SandboxError> {
        let what = format!("{} {}", request.method.as_str(), request.path);
        let response = lock(&self.api).handle(wall(), request);
        let body = serde_json::to_value(&response.body).unwrap_or(Value::Null);
        if (200..300).contains(&response.status) {
            Ok(body)
        } else {
            Err(SandboxError::Api { what, why: body["message"].as_str().unwrap_or("no reason").to_owned() })
        }
    }

    /// The embedded API.
    pub fn api(&self) -> &Arc<Mutex<ModelApi>> {
        &self.api
    }

    /// The server in front of it.
    pub fn server(&self) -> &ServerHandle {
        &self.server
    }

    /// Stops the API server: connections are closed, and controllers and kubelet are without it too.
    pub async fn stop_api(&self) {
        lock(&self.api).faults_mut().set_outage(true);
        self.server.stop().await;
    }

    /// Starts it again, with its objects.
    ///
    /// # Errors
    /// When its port was taken meanwhile.
    pub async fn start_api(&self) -> Result<(), SandboxError> {
        lock(&self.api).faults_mut().set_outage(false);
        self.server
            .start()
            .await
            .map_err(|e| SandboxError::Api { what: "listening on its port".into(), why: e.to_string() })
    }

    /// What it was started with.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// The database that it runs.
    pub fn database(&self) -> &dyn Server {
        self.options.database.as_ref()
    }

    /// The name of its first StatefulSet.
    pub fn set_name(&self) -> &'static str {
        manifests::set_name(self.options.database.entry().name)
    }

    /// The database's data directory on a pod's volume.
    pub(crate) fn data_directory(&self, pod: &str) -> PathBuf {
        self.options.layout.volume(&format!("{}-{pod}", manifests::CLAIM)).join(self.options.database.entry().name)
    }

    /// The database's clients find it here: renewed whenever a pod changes.
    pub fn contacts(&self) -> watch::Receiver<Vec<SocketAddr>> {
        self.contacts.subscribe()
    }

    /// The pods, in order of ordinal.
    pub fn pods(&self) -> Vec<PodView> {
        pods(&lock(&self.api), &lock(&self.inner))
    }

    /// Reads the pods for somebody who outlives this handle's borrow.
    pub fn pods_reader(&self) -> PodsReader {
        PodsReader { set: self.set_name(), api: self.api.clone(), inner: self.inner.clone() }
    }

    /// One pod.
    pub fn pod(&self, name: &str) -> Option<PodView> {
        self.pods().into_iter().find(|p| p.name == name)
    }

    fn set_path(&self) -> String {
        format!("/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{}", self.set_name())
    }

    /// The value of a variable in the template's database container.
    pub fn database_env(&self, name: &str) -> Option<String> {
        let set = self.ask(Request::get("admin", &self.set_path())).ok()?;
        variable(&set["spec"]["template"]["spec"]["containers"][0], name).map(str::to_owned)
    }

    /// The size the set is told.
    pub fn replicas(&self) -> u32 {
        let set = self.ask(Request::get("admin", &self.set_path()));
        set.ok().and_then(|s| s["spec"]["replicas"].as_u64()).and_then(|n| u32::try_from(n).ok()).unwrap_or(0)
    }

    /// Tells the set its size, as `kubectl scale` does.
    ///
    /// # Errors
    /// When the API refuses.
    pub fn scale(&self, replicas: u32) -> Result<(), SandboxError> {
        let path = format!("{}/scale", self.set_path());
        let body = json!({ "spec": { "replicas": replicas } });
        self.ask(Request::patch("admin", &path, crate::kubernetes::PatchKind::Merge, body)).map(|_| ())
    }

    /// Changes what the database's container of the template is given, as `kubectl set env` does.
    ///
    /// # Errors
    /// When the API refuses.
    pub fn set_database_env(&self, name: &str, value: &str) -> Result<(), SandboxError> {
        let path = self.set_path();
        let env = json!([{ "name": name, "value": value }]);
        let containers = json!([{ "name": "database", "env": env }]);
        let body = json!({ "spec": { "template": { "spec": { "containers": containers } } } });
        self.ask(Request::patch("admin", &path, crate::kubernetes::PatchKind::Strategic, body)).map(|_| ())
    }

    /// Sets the image of the template's database, as `kubectl set image` does.
    ///
    /// # Errors
    /// When the API refuses.
    pub fn set_database_version(&self, version: &str) -> Result<(), SandboxError> {
        let path = self.set_path();
        let containers =
            json!([{ "name": "database", "image": format!("{}:{version}", self.options.database.entry().name) }]);
        let body = json!({ "spec": { "template": { "spec": { "containers": containers } } } });
        self.ask(Request::patch("admin", &path, crate::kubernetes::PatchKind::Strategic, body)).map(|_| ())
    }

    /// Deletes a pod, as `kubectl delete pod` does.
    ///
    /// # Errors
    /// When the API refuses.
    pub fn delete_pod(&self, name: &str, grace: Option<u64>) -> Result<(), SandboxError> {
        let options = grace.map_or(Value::Null, |g| json!({ "gracePeriodSeconds": g }));
        self.ask(Request::delete("admin", &format!("/api/v1/namespaces/{NAMESPACE}/pods/{name}"), options)).map(|_| ())
    }

    /// Sends a signal to a container's process. `false` where it does not run.
    pub fn signal(&self, pod: &str, container: &str, signal: Signal) -> bool {
        let pid = self.pod(pod).and_then(|p| p.processes.get(container).copied());
        match pid {
            Some(pid) if container == "pilot" => process::signal_pilot(pid, signal),
            Some(pid) => process::signal(pid, signal),
            None => return false,
        }
        true
    }

    /// Sends a signal to a pod's agent, and not to its watchdog. Returns false if there is no such process.
    pub(crate) fn signal_agent(&self, pod: &str, signal: Signal) -> bool {
        let container = self.pod(pod).and_then(|pod| pod.processes.get("pilot").copied());
        let agent = container.and_then(|pid| process::children(pid).pop());
        agent.inspect(|pid| process::signal(*pid, signal)).is_some()
    }

    /// Starts no container from now on, or starts what was held back: what ended stays away while somebody measures.
    pub fn hold_starts(&self, hold: bool) {
        lock(&self.inner).holding = hold;
    }

    /// Starts no container of these pods from now on, and what was held back of others: so that one may be alone.
    pub fn hold_pods(&self, names: &[String]) {
        lock(&self.inner).held_pods = names.iter().cloned().collect();
    }

    /// Starts no container of this pod until [`Self::release_pod`].
    pub(crate) fn hold_pod(&self, name: &str) {
        lock(&self.inner).held_pods.insert(name.to_owned());
    }

    pub(crate) fn release_pod(&self, name: &str) {
        lock(&self.inner).held_pods.remove(name);
    }

    /// Cuts a pilot off from these peers, or heals it with an empty list.
    ///
    /// # Errors
    /// When the file that tells the pilot cannot be written.
    pub fn cut(&self, pod: &str, peers: &[String]) -> Result<(), SandboxError> {
        let path = self.options.layout.cuts(pod);
        std::fs::write(&path, peers.join("\n")).map_err(io_error("write", path))
    }

    /// Reads what a pilot knows.
    pub async fn state(&self, pod: &PodView) -> Option<StateDocument> {
        serde_json::from_str(&get(pod.address, "/state").await?).ok()
    }

    /// Reads what a pilot decided and heard of decisions.
    pub async fn decisions(&self, pod: &PodView) -> Option<DecisionsDocument> {
        serde_json::from_str(&get(pod.address, "/decisions").await?).ok()
    }

    /// Ends everything: databases drained, then pilots, then the API. The folder stays.
    pub async fn shutdown(self) {
        {
            let mut inner = lock(&self.inner);
            inner.controllers = false;
            inner.holding = false;
            inner.held_pods.clear();
        }
        // The kubelet has to see the deletions, and whoever stands still could not end.
        lock(&self.api).faults_mut().set_outage(false);
        let pods = self.pods();
        for pid in pods.iter().flat_map(|p| p.processes.values()) {
            process::signal_pilot(*pid, Signal::Continue);
        }
        for pod in &pods {
            // Deleting is what a node does that goes down in order; the volumes stay. First of all, because a database
            // that is drained in a pod that does not end is started again.
            if let Err(error) = self.delete_pod(&pod.name, Some(45)) {
                tracing::warn!(%error, pod = %pod.name, "cannot delete the pod: its processes will be killed");
            }
        }
        // The kubelet's signals have arrived by then.
        tokio::time::sleep(10 * BEAT).await;
        let mut drains = tokio::task::JoinSet::new();
        for pod in pods {
            let socket = self.options.layout.launcher_socket(&pod.uid);
            drains.spawn(async move {
                // With everybody ending nobody has to be asked whether to leave: this is what the answer would be.
                let (client, mut events) = agent::launch_client::LauncherClient::connect(agent::machine::Host, &socket);
                // The launcher answers as soon as it is connected; where it is gone there is nothing to drain.
                let _ = tokio::time::timeout(Duration::from_secs(2), events.recv()).await;
                tokio::spawn(async move { while events.recv().await.is_some() {} });
                if let Err(error) = client.ask(protocol::launcher::Ask::DrainAndStop).await {
                    tracing::info!(%error, pod = %pod.name, "cannot ask the launcher to drain: it drains on its own");
                }
            });
        }
        drains.join_all().await;
        let end = tokio::time::Instant::now() + Duration::from_secs(60);
        while tokio::time::Instant::now() < end && !lock(&self.inner).pids.is_empty() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        self.task.abort();
        let left: Vec<u32> = lock(&self.inner).pids.keys().copied().collect();
        for pid in left {
            process::signal(pid, Signal::Kill);
        }
        if let Err(error) = write_objects(&lock(&self.api), &lock(&self.inner), &self.options.layout) {
            tracing::error!(%error, "cannot save the Kubernetes objects");
        }
        self.server.stop().await;
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        self.task.abort();
        let left: Vec<u32> = lock(&self.inner).pids.keys().copied().collect();
        for pid in left {
            process::signal(pid, Signal::Term);
        }
    }
}

/// A GET over plain HTTP with a short patience; `None` for anything but a whole 200.
pub async fn get(address: IpAddr, path: &str) -> Option<String> {
    use http_body_util::BodyExt;
    let work = async {
        let stream = tokio::net::TcpStream::connect(SocketAddr::new(address, PORTS.2)).await.ok()?;
        let io = hyper_util::rt::TokioIo::new(stream);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(io).await.ok()?;
        tokio::spawn(connection);
        let request = http::Request::builder()
            .uri(path)
            .header("host", SocketAddr::new(address, PORTS.2).to_string())
            .body(http_body_util::Empty::<hyper::body::Bytes>::new())
            .ok()?;
        let response = sender.send_request(request).await.ok()?;
        if response.status() != 200 {
            return None;
        }
        let bytes = http_body_util::Limited::new(response.into_body(), 8 << 20).collect().await.ok()?.to_bytes();
        String::from_utf8(bytes.to_vec()).ok()
    };
    tokio::time::timeout(Duration::from_secs(2), work).await.ok()?
}

fn pods(api: &ModelApi, inner: &Inner) -> Vec<PodView> {
    let Some(kind) = api.kind("", "pods") else {
        return Vec::new();
    };
    let mut pods: Vec<PodView> = api
        .store()
        .list(kind, Some(NAMESPACE))
        .filter_map(|pod| {
            let uid = pod["metadata"]["uid"].as_str()?.to_owned();
            Some(PodView {
                name: pod["metadata"]["name"].as_str()?.to_owned(),
                address: inner.kubelet.address(&uid)?,
                processes: inner.kubelet.processes(&uid),
                terminating: pod["metadata"]["deletionTimestamp"].is_string(),
                uid,
            })
        })
        .collect();
    pods.sort_by_key(|p| (p.name.rsplit('-').next().and_then(|o| o.parse::<u32>().ok()), p.name.clone()));
    pods
}

/// What was found in the folder.
struct Restored {
    found: bool,
    addresses: u32,
}

fn restore(api: &mut ModelApi, layout: &Layout) -> Result<Restored, SandboxError> {
    let path = layout.objects();
    let bytes = match std::fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Restored { found: false, addresses: 0 }),
        Err(source) => return Err(SandboxError::Io { doing: "read", path, source }),
    };
    let kept: Value = serde_json::from_slice(&bytes).map_err(|e| SandboxError::Io {
        doing: "understand",
        path: path.clone(),
        source: io::Error::other(e),
    })?;
    api.restore(&kept["objects"])
        .map_err(|why| SandboxError::Api { what: "restoring the saved objects".into(), why })?;
    Ok(Restored { found: true, addresses: kept["addresses"].as_u64().and_then(|n| u32::try_from(n).ok()).unwrap_or(0) })
}

fn write_objects(api: &ModelApi, inner: &Inner, layout: &Layout) -> io::Result<()> {
    let kept = json!({ "addresses": inner.kubelet.addresses_used(), "objects": api.snapshot() });
    let path = layout.objects();
    let fresh = path.with_extension("new");
    std::fs::write(&fresh, serde_json::to_vec(&kept)?)?;
    std::fs::rename(fresh, path)
}
