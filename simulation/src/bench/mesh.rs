//! A mesh to be measured: a sandbox of pilots, in a folder of its own.

use super::bucket::Bucket;
use super::family::Selection;
use super::figures::{Figure, Load, Subject};
use crate::sandbox::backups;
use crate::sandbox::disk::{DiskError, Machines, enter_namespace};
use crate::sandbox::distribution::Progress;
use crate::sandbox::engine::{DATABASE_SETTINGS, Options, Pace, PodView, Sandbox, SandboxError};
use crate::sandbox::home::{Home, HomeError, Wish, processes_of};
use crate::sandbox::manifests::{CLAIM, NAMESPACE, set_name};
use crate::sandbox::process::{self, Signal};
use crate::sandbox::running::RunError;
use crate::scenario::observer::read_objects;
use crate::scenario::sandbox::backup;
use crate::story::observer::Observer;
use crate::story::{Snapshot, StoryError};
use protocol::epoch::Epoch;
use protocol::id::PilotId;
use protocol::view::Liveness;
use std::path::PathBuf;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

/// A mesh comes to rest within this, and so much more for each pilot, which join one after the other; or the measurement
/// is given up.
const PATIENCE: Duration = Duration::from_secs(300);
/// See [`PATIENCE`].
const PATIENCE_EACH: Duration = Duration::from_secs(20);
/// The balanced preset, without the pauses between operations.
const POLICY: &str = "\
apiVersion: pilotmesh.io/v1alpha1
kind: ClusterPolicy
metadata: { name: bench }
spec:
  scale: { bounds: { min: 1, max: 1000 }, settle: 0s }
  rollout: { settle: 0s }
";
/// Quiet after a mesh has come to rest: detectors see regular rounds again before the next fault.
const QUIET: Duration = Duration::from_secs(8);
/// Processes that outlive the end are given so long before they are killed.
const LAST_PATIENCE: Duration = Duration::from_secs(10);

/// Why a mesh could not be measured.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BenchError {
    /// The folder.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// The database cannot be downloaded.
    #[error(transparent)]
    Database(#[from] RunError),
    /// The sandbox.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    /// A disk of its own.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// It did not come to rest.
    #[error(transparent)]
    Story(#[from] StoryError),
    /// Anything the system refused.
    #[error("cannot {doing}: {source}")]
    System {
        /// What was being attempted.
        doing: &'static str,
        /// What it said.
        source: std::io::Error,
    },
    /// Measuring took too long, or was stopped.
    #[error("{0}")]
    Ended(String),
}

/// A mesh of pilots. Nobody looks at it unless somebody measures: looking costs the pilots time.
pub(crate) struct Mesh {
    /// The sandbox.
    pub(crate) sandbox: Sandbox,
    /// Its pilots.
    pub(crate) size: usize,
    machines: Option<Machines>,
    bucket: Option<Bucket>,
    home: Home,
    folder: tempfile::TempDir,
}

/// A mesh at rest.
pub(crate) struct Rest {
    /// Who coordinates.
    pub(crate) coordinator: PilotId,
    /// At which epoch.
    pub(crate) epoch: Epoch,
    /// All pilots in their present lives, in order of ordinal.
    pub(crate) pilots: Vec<(PilotId, PodView)>,
}

fn new_folder() -> Result<tempfile::TempDir, BenchError> {
    let created = tempfile::Builder::new().prefix("pilotmesh-bench-").tempdir();
    created.map_err(|source| BenchError::System { doing: "make a temporary folder", source })
}

/// Starts all databases at once, as members of a cluster that the pilots then adopt.
async fn start_adopting(mut options: Options) -> Result<Sandbox, BenchError> {
    // Hundreds of pilots that start together leave a coordinator too little CPU to keep a Lease of the default duration.
    options.policy.push_str("  election: { lease: 60s, step: 10s }\n");
    let database = &options.database;
    let name = database.entry().name;
    let set = set_name(name);
    let first_pod = [127, options.octet, 0, 2].into();
    for ordinal in 0..options.replicas {
        let volume = options.layout.volume(&format!("{CLAIM}-{set}-{ordinal}")).join(name);
        database
            .prepare_adoption(&volume, first_pod)
            .map_err(|source| BenchError::System { doing: "prepare a volume", source })?;
    }
    let add_flag = |pod: &mut serde_json::Value| {
        if let Some(args) = pod["initContainers"][0]["args"].as_array_mut() {
            args.push(bootstrap::pod::ADOPT.into());
        }
    };
    Ok(Sandbox::start_with_template(options, add_flag).await?)
}

impl Mesh {
    /// Starts the pilots, of this build where one is named; they form the mesh by themselves.
    pub(crate) async fn start(
        selection: &Selection,
        size: usize,
        pilot: Option<&PathBuf>,
        gossip_ms: u32,
        adopt: bool,
    ) -> Result<Self, BenchError> {
        let entry = selection.database;
        let folder = new_folder()?;
        let home = Home::take(folder.path(), Wish { database: Some(entry), ..Wish::default() })?;
        let database = entry.fetch(Progress::Shown).await?;
        let mut options = Options {
            layout: home.layout.clone(),
            replicas: u32::try_from(size).unwrap_or(u32::MAX),
            database,
            policy: format!(
                "{POLICY}  gossip: {{ interval: {gossip_ms}ms, priorInterval: {}ms, maxInterval: {}ms }}\n",
                gossip_ms * 2,
                gossip_ms * 4
            ),
            pilot: pilot.cloned(),
            stock_timing: false,
            grace: 180,
            octet: home.made.octet,
            streaming: None,
            images: Vec::new(),
        };
        let benchmark = selection.benchmark.as_ref();
        let mut bucket = None;
        if benchmark.is_some_and(|benchmark| benchmark.needs_bucket()) {
            let failed = |source| BenchError::System { doing: "start MinIO", source };
            let started = bucket.insert(Bucket::start(&folder.path().join("minio")).map_err(failed)?);
            std::fs::write(backups::variables_file(&home.layout), started.variables()).map_err(failed)?;
        }
        let mut machines = None;
        let sandbox = if adopt {
            start_adopting(options).await?
        } else if selection.needs_disks() {
            options.policy.push_str("  health: { cooldown: 10s }\n");
            machines = Some(Machines::create(enter_namespace()?, &home.layout, set_name(entry.name), size)?);
            Sandbox::start_with_pace(options, Pace::FAULTS, |_| {}).await?
        } else {
            let settings = benchmark.and_then(|benchmark| benchmark.database_settings());
            let configure = |pod: &mut serde_json::Value| {
                if let Some(env) = pod["containers"][0]["env"].as_array_mut() {
                    env.extend(settings.map(|value| serde_json::json!({ "name": DATABASE_SETTINGS, "value": value })));
                }
            };
            Sandbox::start_with_template(options, configure).await?
        };
        Ok(Self { sandbox, size, machines, bucket, home, folder })
    }

    /// A second sandbox with the same database, pilot and policy. It has no pods until it is scaled to the same size.
    pub(crate) async fn start_empty_twin(&self) -> Result<Self, BenchError> {
        let folder = new_folder()?;
        let database = self.sandbox.database().entry();
        let home = Home::take(folder.path(), Wish { database: Some(database), ..Wish::default() })?;
        let mut options = self.sandbox.options().clone();
        options.layout = home.layout.clone();
        options.octet = home.made.octet;
        options.replicas = 0;
        let sandbox = Sandbox::start(options).await?;
        Ok(Self { sandbox, size: self.size, machines: None, bucket: None, home, folder })
    }

    /// The bucket, for a benchmark that needs one.
    pub(crate) fn bucket(&self) -> Result<&Bucket, BenchError> {
        self.bucket.as_ref().ok_or_else(|| BenchError::Ended("the backups go to a directory".to_owned()))
    }

    /// The flags with which `pilot backup` reads the destination itself.
    pub(crate) fn destination_flags(&self) -> Vec<String> {
        let folder = backups::folder(&self.home.layout);
        match &self.bucket {
            Some(bucket) => bucket.flags(),
            None => vec![format!("--backup-destination=file://{}", folder.display())],
        }
    }

    /// The pods' disks, for a benchmark that needs them.
    pub(crate) fn machines(&self) -> Result<&Machines, BenchError> {
        self.machines.as_ref().ok_or_else(|| BenchError::Ended("the volumes are plain directories".to_owned()))
    }

    /// Waits until every member serves, every pilot holds every other live, and all name one coordinator; and then
    /// for some quiet.
    pub(crate) async fn rest(&self) -> Result<Rest, BenchError> {
        self.formed().await;
        let sandbox = &self.sandbox;
        let observer = Observer::start(sandbox.api().clone(), sandbox.contacts(), sandbox.pods_reader());
        let mut looks = observer.changes();
        let begun = Instant::now();
        let patience = PATIENCE + PATIENCE_EACH * u32::try_from(self.size).unwrap_or(u32::MAX);
        loop {
            let seen = looks.borrow_and_update().clone();
            if let Some(rest) = at_rest(&seen, self.size)
                && !backup::is_due(&seen)
            {
                drop(observer);
                tokio::time::sleep(QUIET).await;
                return Ok(rest);
            }
            let waited = begun.elapsed();
            let left = patience.saturating_sub(waited);
            if left.is_zero() || tokio::time::timeout(left, looks.changed()).await.is_err() {
                let what = format!("a mesh of {} at rest", self.size);
                return Err(StoryError::Late { what, waited, seen: seen.describe() }.into());
            }
        }
    }

    /// Waits for all members without asking the pilots, which would add to their memory. The caller's time limit applies.
    pub(crate) async fn formed(&self) {
        while !self.has_members(self.size) {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Whether there are exactly this many members and pods, and no operation is open.
    pub(crate) fn has_members(&self, count: usize) -> bool {
        self.record().is_some_and(|record| record.intent.is_none() && record.members.len() == count)
            && self.sandbox.pods().len() == count
    }

    /// The cluster state, read without asking the pilots.
    pub(crate) fn record(&self) -> Option<protocol::record::ClusterState> {
        let api = self.sandbox.api().lock().unwrap_or_else(PoisonError::into_inner);
        read_objects(&api, self.sandbox.set_name()).0
    }

    /// Continues a stopped pilot, and waits until its peers no longer allow it a longer timeout for having stalled.
    pub(crate) async fn resume(&self, pod: &str) -> Result<(), BenchError> {
        self.signal(pod, Signal::Continue)?;
        tokio::time::sleep(Duration::from_secs(30)).await;
        Ok(())
    }

    /// The pod that holds the Lease.
    pub(crate) fn lease_holder(&self) -> Option<String> {
        let name = bootstrap::names::lease(self.sandbox.set_name());
        let api = self.sandbox.api().lock().unwrap_or_else(PoisonError::into_inner);
        let lease = api.get(api.kind("coordination.k8s.io", "leases")?, NAMESPACE, &name)?;
        Some(PilotId::parse(lease["spec"]["holderIdentity"].as_str()?)?.name.to_string())
    }

    pub(crate) fn figure(
        &self,
        what: &str,
        unit: &'static str,
        aim: Option<f64>,
        samples: Vec<f64>,
        load: Load,
    ) -> Figure {
        Figure {
            subject: Subject::Pilots,
            pilots: self.size,
            what: what.to_owned(),
            unit,
            samples,
            given_up: 0,
            aim,
            load,
        }
    }

    /// Sends a signal to a pilot's agent.
    pub(crate) fn signal(&self, pod: &str, signal: Signal) -> Result<(), BenchError> {
        if self.sandbox.signal(pod, "pilot", signal) {
            return Ok(());
        }
        Err(StoryError::Wrong(format!("{pod} runs no pilot")).into())
    }

    /// Ends every process. Returns those that had to be killed.
    pub(crate) async fn end(self) -> Vec<String> {
        let Self { sandbox, machines, bucket, home, folder, .. } = self;
        sandbox.shutdown().await;
        drop(bucket);
        let begun = Instant::now();
        let mut killed = Vec::new();
        loop {
            let left = processes_of(home.layout.root());
            if left.is_empty() {
                break;
            }
            if begun.elapsed() > LAST_PATIENCE {
                killed = left.iter().map(|p| format!("{} {}", p.pid, p.command)).collect();
                left.iter().for_each(|p| process::signal(p.pid, Signal::Kill));
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        drop(machines);
        drop(home);
        if let Err(error) = folder.close() {
            eprintln!("bench: the temporary folder stays behind: {error}");
        }
        killed
    }
}

fn at_rest(seen: &Snapshot, size: usize) -> Option<Rest> {
    if !seen.is_settled(size) || seen.states.len() != size {
        return None;
    }
    let (name, epoch) = seen.coordinator()?;
    let all_agree = seen.states.values().all(|state| {
        let follows = state
            .coordinator
            .as_ref()
            .is_some_and(|c| c.pilot.as_str() == name && c.epoch == epoch && c.degraded.is_none());
        // A decommissioned member stays listed until gossip forgets it.
        follows && state.members.iter().filter(|m| is_current(seen, m)).count() == size
    });
    if !all_agree {
        return None;
    }
    let life =
        |pod: &str| seen.states.get(pod).map(|s| PilotId { name: s.me.name.clone(), generation: s.me.generation });
    Some(Rest {
        coordinator: life(&name)?,
        epoch,
        pilots: seen.pods.iter().map(|p| Some((life(&p.name)?, p.clone()))).collect::<Option<_>>()?,
    })
}

/// This member is live, in the life that its own pilot tells.
fn is_current(seen: &Snapshot, member: &steps::pilot::state::MemberState) -> bool {
    let own = seen.states.get(member.name.as_str());
    member.liveness == Liveness::Live && own.is_some_and(|s| s.me.generation == member.generation)
}
