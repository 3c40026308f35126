//! Starts an agent: load its state, join the mesh, connect the adapters and spawn the background tasks.

use super::access::AccessTasks;
use super::api::Api;
use super::applied::{gossip_settings, rules};
use super::archive::Archive;
use super::crashes::Crashes;
use super::cuts::CutFile;
use super::driver_mesh::DriverMesh;
use super::event_loop::{Agent, Sources};
use super::executor::{Executor, Peers};
use super::member::{self, Place, Watched};
use super::mesh_view::Reports;
use super::policy_file::PolicyFile;
use super::protection::ProtectionGuard;
use super::rights::Account;
use super::seeds::Seeds;
use super::settings::AgentSettings;
use super::vitals::Vitals;
use super::watches::Watches;
use super::whereabouts::Whereabouts;
use super::{AgentError, policy_sharing};
use crate::access::import::ImportStore;
use crate::gossip::fallback::{Routes, WithFallback};
use crate::gossip::{ChitchatMembership, GossipStart};
use crate::http::Board;
use crate::keyring::KeyRingWatch;
use crate::launch_client::LauncherClient;
use crate::machine::keeper::Memory;
use crate::machine::{Machine, SharedClock, keeper};
use crate::stream::{StreamEvent, StreamSettings, StreamStart, Streams, StreamsHandle};
use bootstrap::database::{self, Profile};
use driver_core::health::crashes::CrashSigns;
use driver_core::{Driver, UpgradeDriver};
use policies::policy::Policy;
use protocol::health::PilotProblems;
use protocol::id::{ClusterId, Generation, PilotId};
use rand::RngExt;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use steps::durable::Durable;
use steps::event::Event;
use steps::kubernetes::translate::Names;
use steps::pilot::{Pilot, Setup};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, Interval, MissedTickBehavior};

/// How often the state machine is woken when nothing happens.
const TICK: Duration = Duration::from_millis(200);
/// How often the policy file and the cut file are read.
const FILE_POLL: Duration = Duration::from_secs(1);
/// How often the mesh keys are read.
const KEY_POLL: Duration = Duration::from_secs(5);

/// What the stages of startup share once the state is loaded.
struct Context<'a, M> {
    machine: &'a M,
    settings: &'a AgentSettings,
    driver: &'a dyn Driver,
    policy: &'a Policy,
    id: PilotId,
    /// The first nonce of this process.
    nonce: u64,
    /// The cluster ID to use if this pilot initializes the cluster.
    mint: ClusterId,
}

/// What a pilot finds on its volumes.
struct Stored<M: Machine> {
    memory: Memory<M::Disk>,
    policy: Policy,
    policy_file: Option<PolicyFile>,
}

/// Starts everything that the event loop needs.
pub(super) async fn start<M: Machine>(
    machine: M,
    settings: &AgentSettings,
    driver: &Arc<dyn Driver>,
    driver_runtime: tokio::runtime::Handle,
) -> Result<Agent<M>, AgentError> {
    // This comes first, because PID 1 of a container loses a SIGTERM that arrives before it has a handler.
    let signals = machine.signals().map_err(AgentError::Signals)?;
    let clock = machine.clock();
    let Stored { memory, policy, policy_file } = load(&machine, settings, &clock).await?;
    let cx = Context::new(&machine, settings, driver.as_ref(), &policy, &memory.durable);

    let keys = KeyRingWatch::start(settings.keys.clone(), KEY_POLL).map_err(|e| AgentError::Keys(e.to_string()))?;
    let seeds = Seeds { names: settings.seeds.clone(), file: settings.seed_file.clone() };
    let first_seeds = seeds.resolve(&machine).await;
    let gossip_routes = Routes::default();
    let gossip = cx.start_gossip(&keys, first_seeds.clone(), gossip_routes.clone()).await?;
    let (streams, stream_events) = cx.start_streams(&keys).await?;

    let (api, account) = cx.connect_api(&clock).await?;
    let (launcher, launcher_events) = LauncherClient::connect(machine.clone(), &settings.launcher);
    let board = Board::new();
    board.set_policy(&policy);
    board.set_traits(driver.traits());
    if let Some(profile) = bootstrap::database::named(driver.name()) {
        board.set_tls_directories(profile.tls_directories());
    }
    let (http, endpoints) =
        machine.serve(settings.http, board.clone()).await.map_err(|e| AgentError::Http(e.to_string()))?;

    let pilot = Pilot::new(cx.setup(memory.durable, streams.address(), http));
    let (state_writer, state_writes) = machine.keep(memory.disk);
    let (events, inbox) = mpsc::channel::<Event>(256);
    let pod = settings.pod_uid.clone();
    let driver_mesh = DriverMesh::start(driver, settings.address, pod, &streams, &driver_runtime);
    let users_are_settled = tokio::sync::watch::Sender::default();
    let protection = ProtectionGuard::new(settings, driver, account.client.clone());
    let stored_state = Arc::new(ImportStore::new(&account.client, &settings.namespace, &settings.set));
    let executor = Executor {
        machine: machine.clone(),
        streams,
        api,
        launcher,
        driver: driver.clone(),
        driver_mesh,
        place: cx.place(),
        driver_runtime,
        events,
        state_writer,
        board,
        peers: Peers::default(),
        backup_call: None,
        cluster: None,
        preloads: super::preload::Preloads::new(settings.pod.clone(), driver.clone(), Arc::clone(&stored_state)),
        stored_state,
        users_are_settled: users_are_settled.subscribe(),
        start_gate: super::member::StartGate::default(),
        protection: protection.clone(),
    };
    let transfers_data =
        super::consolidation::protect(account.client.clone(), &settings.namespace, settings.pod.to_string());
    let mut vitals = Vitals::new(clock.clone());
    let mut access = AccessTasks::start(
        settings,
        &executor,
        account.client.clone(),
        keys.ring(),
        vitals.recorder(),
        users_are_settled,
    );
    access.keep_protection_note(protection, &executor.driver_runtime);
    let standby = super::standby::Standby::start(settings, driver, account.client.clone(), executor.launcher.clone());
    if let Some(file) = &policy_file {
        let pods = kube::Api::namespaced(account.client.clone(), &settings.namespace);
        tokio::spawn(policy_sharing::offer(pods, settings.pod.to_string(), settings.mesh.clone(), file.rejections()));
    }
    let pods = kube::Api::namespaced(account.client.clone(), &settings.namespace);
    let own_pod = super::vitals::OwnPod::new(pods, settings.pod.to_string());
    spawn_permission_check(account, executor.events.clone());
    let probe_target = spawn_probes(&executor, pilot.durable());
    if machine.has_real_volume() {
        vitals.watch_volume(&settings.state_dir);
        vitals.watch_old_data(driver.as_ref());
        vitals.watch_backup_keys(driver.as_ref(), settings.address);
        super::top::start(settings, driver.clone(), &executor.driver_runtime, executor.board.clone());
        vitals.watch_signs(driver, executor.board.clone(), executor.launcher.socket(), own_pod);
    }
    vitals.watch_commits(driver, &executor.driver_runtime, settings.address, probe_target.subscribe());
    tracing::info!(pilot = %cx.id, policy = %policy.hash(), "pilot started");

    let sources = Sources {
        tick: interval(TICK),
        views: gossip.changes(),
        streams: stream_events,
        launcher: launcher_events,
        state_writes,
        inbox,
        seeds: seeds.watch(machine.clone(), first_seeds),
        signals,
        watches: Watches::new(executor.api.clone(), settings.document),
        file_poll: interval(FILE_POLL),
    };
    let crash_signs = driver.health().map_or(&CrashSigns::NONE, |health| health.crash_signs());
    Ok(Agent {
        pilot,
        clock,
        executor,
        sources,
        gossip,
        gossip_routes,
        problems: PilotProblems::default(),
        inherited: super::health::InheritedReadiness::new(),
        reports: Reports::default(),
        policy,
        policy_file,
        cut_file: settings.cuts.clone().map(CutFile::new),
        probe_target,
        vitals,
        archive: Archive::new(driver.clone(), settings.address),
        whereabouts: Whereabouts::read(settings, machine.has_real_volume()),
        transfers_data,
        access,
        crashes: Crashes::new(settings.pod.clone(), crash_signs, settings.launcher.clone()),
        standby,
        seed_names: settings.seeds.clone(),
        launcher_status: None,
        logged_phase: None,
        last_report: None,
        last_admin_report: None,
        last_health: None,
        is_idle: false,
        refresh_at: Some(Instant::now()),
        refreshed_at: Instant::now(),
        _endpoints: endpoints,
        _keys: keys,
    })
}

/// Opens the state file and the policy, then persists a new generation.
async fn load<M: Machine>(machine: &M, settings: &AgentSettings, clock: &SharedClock) -> Result<Stored<M>, AgentError> {
    let wall = clock.wall().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |d| d.as_millis());
    let (disk, loaded) = machine.memory(&settings.state_dir.join("pilot.state"))?;
    let opened = match &settings.policy {
        Some(path) => Some(open_policy(machine, settings, path).await?),
        None => None,
    };
    let (policy_file, policy) = opened.unzip();
    let policy = policy.unwrap_or_default();
    let memory = keeper::begin_life(disk, loaded, u64::try_from(wall).unwrap_or(0))?;
    if let Some(reason) = &memory.suspicion {
        tracing::warn!(%reason, "the state file may be missing this pilot's latest vote: it does not vote until it has read the current \
             epoch from the Kubernetes API");
    }
    Ok(Stored { memory, policy, policy_file })
}

async fn open_policy(
    machine: &impl Machine,
    settings: &AgentSettings,
    path: &Path,
) -> Result<(PolicyFile, Policy), AgentError> {
    let from_peers = |rejected: String| async move {
        let client = machine.api(settings.kubeconfig.as_deref()).await.ok()?;
        let pods = kube::Api::namespaced(client, &settings.namespace);
        policy_sharing::from_peers(&pods, &settings.mesh, &rejected).await
    };
    PolicyFile::open(machine, path, &settings.state_dir.join("policy.state"), from_peers).await
}

impl<'a, M: Machine> Context<'a, M> {
    fn new(
        machine: &'a M,
        settings: &'a AgentSettings,
        driver: &'a dyn Driver,
        policy: &'a Policy,
        durable: &Durable,
    ) -> Self {
        let id = PilotId { name: settings.pod.clone(), generation: durable.generation.unwrap_or(Generation(1)) };
        let mut rng = rand::rng();
        let nonce = rng.random::<u64>();
        let mint = ClusterId::new(format!("{:032x}", rng.random::<u128>()));
        Self { machine, settings, driver, policy, id, nonce, mint }
    }

    async fn start_gossip(
        &self,
        keys: &KeyRingWatch,
        seeds: Vec<SocketAddr>,
        routes: Routes,
    ) -> Result<ChitchatMembership, AgentError> {
        let settings = self.settings;
        let mut last = self.id.generation;
        let start = GossipStart {
            settings: gossip_settings(self.policy),
            name: settings.pod.clone(),
            generation: self.id.generation,
            listen: settings.gossip,
            advertise: SocketAddr::new(settings.address, settings.gossip.port()),
            cluster: ClusterId::new(settings.mesh.clone()),
            ring: keys.ring(),
            seeds,
            next_generation: Box::new(move |given| {
                // The next process takes its generation from the wall clock, which leaves room for these.
                last = Generation(last.max(given).0.saturating_add(1));
                Ok(last)
            }),
            allow_cuts: settings.cuts.is_some(),
        };
        let machine = self.machine;
        // Any other machine is a model, whose tests decide which datagrams are lost.
        let started = if machine.has_real_volume() {
            let network = WithFallback { network: machine.network(), address: settings.address, routes };
            ChitchatMembership::start(network, machine.clock(), machine.gossip_codec(), start).await
        } else {
            ChitchatMembership::start(machine.network(), machine.clock(), machine.gossip_codec(), start).await
        };
        started.map_err(|e| AgentError::Gossip(e.to_string()))
    }

    async fn start_streams(
        &self,
        keys: &KeyRingWatch,
    ) -> Result<(StreamsHandle, mpsc::Receiver<StreamEvent>), AgentError> {
        let settings = self.settings;
        let start = StreamStart {
            settings: StreamSettings::default(),
            own: self.id.clone(),
            listen: settings.stream,
            advertise: SocketAddr::new(settings.address, settings.stream.port()),
            cluster: ClusterId::new(settings.mesh.clone()),
            ring: keys.ring(),
            allow_cuts: settings.cuts.is_some(),
        };
        Streams::start(self.machine.network(), start).await.map_err(|e| AgentError::Streams(e.to_string()))
    }

    async fn connect_api(&self, clock: &SharedClock) -> Result<(Api, Account), AgentError> {
        let settings = self.settings;
        let names = Names {
            namespace: settings.namespace.clone(),
            set: settings.set.clone(),
            claim_template: settings.claim_template.clone(),
            pod: settings.pod.clone(),
        };
        let client = self.machine.api(settings.kubeconfig.as_deref()).await?;
        let account = Account {
            client: client.clone(),
            profile: self.profile(),
            namespace: settings.namespace.clone(),
            set: settings.set.clone(),
            document: settings.document,
            racks: settings.pod.set() != settings.set,
        };
        Ok((Api::new(client, names, self.profile(), clock.clone()), account))
    }

    /// The model database has no profile of its own, and is deployed like the default one.
    fn profile(&self) -> &'static Profile {
        database::named(self.driver.name()).unwrap_or(database::DEFAULT)
    }

    /// The state machine's settings. `stream` and `http` are the addresses that were bound.
    fn setup(&self, durable: Durable, stream: SocketAddr, http: SocketAddr) -> Setup {
        let settings = self.settings;
        let backups = self.driver.backups();
        Setup {
            id: self.id.clone(),
            pod: settings.pod_uid.clone(),
            stream,
            http: SocketAddr::new(settings.address, http.port()),
            database: settings.address,
            client_port: settings.client_port,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            rules: rules(self.policy),
            durable,
            mint: self.mint.clone(),
            nonce: self.nonce,
            adopts: settings.adopts,
            document: settings.document,
            versions: self.driver.upgrades().map(UpgradeDriver::rules),
            traits: self.driver.traits(),
            profile: self.profile(),
            seeds: settings.seeds.clone(),
            rack: Some(settings.rack.clone()),
            has_backups: backups.is_some(),
            restore_from: backups.and_then(|backups| backups.settings().restore_from.clone()),
            jobs: self.driver.jobs().map(|jobs| jobs.kinds()).unwrap_or_default(),
        }
    }

    fn place(&self) -> Place {
        let settings = self.settings;
        Place {
            cluster_name: settings.cluster_name.clone(),
            address: settings.address,
            data_center: settings.data_center.clone(),
            rack: settings.rack.clone(),
            pod: settings.pod_uid.clone(),
        }
    }
}

/// Checks the service account's RBAC permissions, unless the event loop ends first.
fn spawn_permission_check(account: Account, events: mpsc::Sender<Event>) {
    tokio::spawn(async move {
        tokio::select! {
            () = account.check() => {}
            () = events.closed() => {}
        }
    });
}

/// Starts probing the database, and returns the channel that tells the probes what to expect.
fn spawn_probes<M: Machine>(executor: &Executor<M>, durable: &Durable) -> watch::Sender<Watched> {
    let (target, watched) = watch::channel(Watched {
        process: None,
        identity: durable.identity.clone(),
        launcher: None,
        operation_is_open: false,
        is_idle: false,
        preload: None,
    });
    executor.driver_runtime.spawn(member::keep_looking(
        executor.machine.clone(),
        executor.driver.clone(),
        executor.place.address,
        executor.launcher.clone(),
        watched,
        executor.events.clone(),
        executor.board.clone(),
    ));
    target
}

fn interval(period: Duration) -> Interval {
    let mut interval = tokio::time::interval(period);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval
}
