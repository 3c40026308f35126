//! What a sandbox does many times a second, as controllers and a kubelet do.

use super::reclaim::Reclaimer;
use super::{Inner, MARK, Options, get, lock, pods, wall, write_objects};
use crate::database::{Pod, Server};
use crate::kubernetes::kubelet::{ContainerEvent, ContainerRun, KubeletCommand, ProbeKind, StopSignal};
use crate::kubernetes::server::ServerHandle;
use crate::kubernetes::{ModelApi, controllers};
use crate::sandbox::manifests::{self, PORTS};
use crate::sandbox::process::{self, Ended, Signal, Start};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// Objects are written to disk as often as this, where they changed.
const WRITE_EVERY: Duration = Duration::from_secs(1);

/// The loop of a sandbox.
pub(super) async fn beat(
    options: Arc<Options>,
    database: Arc<dyn Server>,
    api: Arc<Mutex<ModelApi>>,
    inner: Arc<Mutex<Inner>>,
    server: Arc<ServerHandle>,
    contacts: watch::Sender<Vec<SocketAddr>>,
    every: Duration,
) {
    let (ended_to, mut ended) = mpsc::unbounded_channel::<Ended>();
    let (events_to, mut events) = mpsc::unbounded_channel::<ContainerEvent>();
    let mut tick = tokio::time::interval(every);
    tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut last_write = tokio::time::Instant::now();
    let mut reclaimer = Reclaimer::default();
    loop {
        let mut batch = Vec::new();
        tokio::select! {
            _ = tick.tick() => {}
            Some(event) = events.recv() => batch.push(event),
            Some(end) = ended.recv() => batch.extend(exited(&inner, end)),
        }
        while let Ok(event) = events.try_recv() {
            batch.push(event);
        }
        while let Ok(end) = ended.try_recv() {
            batch.extend(exited(&inner, end));
        }
        let now = wall();
        let (commands, seeds, known) = {
            let mut api = lock(&api);
            let mut inner = lock(&inner);
            if inner.controllers && !api.faults().outage() {
                for _ in 0..10 {
                    if !controllers::reconcile_all(&mut api, now) {
                        break;
                    }
                }
            }
            reclaimer.follow(&api);
            let mut commands = inner.kubelet.step(&mut api, now, batch);
            commands.append(&mut inner.held);
            let is_held = |c: &KubeletCommand| match c {
                KubeletCommand::StartContainer { pod, .. } => {
                    inner.holding || pod["metadata"]["name"].as_str().is_some_and(|n| inner.held_pods.contains(n))
                }
                KubeletCommand::Signal { .. } | KubeletCommand::RunProbe { .. } | KubeletCommand::RemovePod { .. } => {
                    false
                }
            };
            let (held, commands): (Vec<_>, Vec<_>) = commands.into_iter().partition(is_held);
            inner.held = held;
            let pods = pods(&api, &inner);
            let seeds: Vec<String> = pods.iter().map(|p| SocketAddr::new(p.address, PORTS.0).to_string()).collect();
            let port = database.entry().client_port;
            let known: Vec<SocketAddr> = pods.iter().map(|p| SocketAddr::new(p.address, port)).collect();
            if last_write.elapsed() >= WRITE_EVERY && api.store().revision() != inner.written {
                last_write = tokio::time::Instant::now();
                inner.written = api.store().revision();
                if let Err(error) = write_objects(&api, &inner, &options.layout) {
                    tracing::error!(%error, "cannot save the Kubernetes objects");
                }
            }
            (commands, seeds, known)
        };
        contacts.send_if_modified(|old| {
            let changed = *old != known;
            if changed {
                // As a headless Service would resolve.
                let path = options.layout.root().join("seeds");
                if let Err(error) = std::fs::write(&path, seeds.join("\n")) {
                    tracing::error!(%error, "cannot write the seed file");
                }
                old.clone_from(&known);
            }
            changed
        });
        for command in commands {
            if let KubeletCommand::StartContainer { pod, .. } = &command
                && let Err(error) = reclaimer.prepare(&options.layout, pod)
            {
                tracing::error!(%error, "cannot remove the data of a deleted PVC");
            }
            obey(&options, database.as_ref(), &inner, &server, command, &ended_to, &events_to);
        }
    }
}

fn exited(inner: &Mutex<Inner>, end: Ended) -> Option<ContainerEvent> {
    let run = lock(inner).pids.remove(&end.pid)?;
    Some(ContainerEvent::Exited { run, code: end.code, signal: end.signal })
}

fn obey(
    options: &Arc<Options>,
    database: &dyn Server,
    inner: &Mutex<Inner>,
    server: &ServerHandle,
    command: KubeletCommand,
    ended: &mpsc::UnboundedSender<Ended>,
    events: &mpsc::UnboundedSender<ContainerEvent>,
) {
    match command {
        KubeletCommand::StartContainer { run, pod, address } => {
            let event = match launch(options, database, server, &run, &pod, address, ended) {
                Ok(pid) => {
                    lock(inner).pids.insert(pid, run.clone());
                    ContainerEvent::Started { run, pid }
                }
                Err(error) => ContainerEvent::StartFailed { run, message: error.to_string() },
            };
            // The loop that reads them is the one that sends.
            let _ = events.send(event);
        }
        KubeletCommand::Signal { run, signal } => {
            let pid = lock(inner).pids.iter().find(|(_, r)| **r == run).map(|(pid, _)| *pid);
            if let Some(pid) = pid {
                process::signal(
                    pid,
                    match signal {
                        StopSignal::Term => Signal::Term,
                        StopSignal::Kill => Signal::Kill,
                    },
                );
            }
        }
        KubeletCommand::RunProbe { run, kind, probe, address, timeout } => {
            let events = events.clone();
            tokio::spawn(async move {
                let path = probe["httpGet"]["path"].as_str().unwrap_or("/").to_owned();
                let success = tokio::time::timeout(timeout, get(address, &path)).await.ok().flatten().is_some();
                let kind: ProbeKind = kind;
                let _ = events.send(ContainerEvent::Probed { run, kind, success });
            });
        }
        KubeletCommand::RemovePod { pod_uid, name, .. } => {
            let folder = options.layout.pod(&pod_uid);
            if let Err(error) = std::fs::remove_dir_all(&folder) {
                tracing::debug!(%error, pod = %name, "cannot remove the pod's directory");
            }
        }
    }
}

fn launch(
    options: &Options,
    database: &dyn Server,
    server: &ServerHandle,
    run: &ContainerRun,
    pod: &Value,
    address: IpAddr,
    ended: &mpsc::UnboundedSender<Ended>,
) -> io::Result<u32> {
    let layout = &options.layout;
    let name = pod["metadata"]["name"].as_str().unwrap_or_default();
    let folder = layout.pod(&run.pod_uid);
    let shared = folder.join("shared");
    let volume = layout.volume(&format!("{}-{name}", manifests::CLAIM));
    let data = volume.join(database.entry().name);
    for path in [&shared, &volume, &volume.join("pilot"), &volume.join("launcher"), &data] {
        // On a frozen volume, `mkdir` blocks even if the directory exists.
        if !path.is_dir() {
            std::fs::create_dir_all(path)?;
        }
    }
    let kubeconfig = layout.kubeconfig(name);
    std::fs::write(&kubeconfig, server.kubeconfig_for(name))?;
    let database_container = &pod["spec"]["containers"][0];
    let member = Pod {
        options,
        name,
        address,
        image: database_container["image"].as_str().unwrap_or_default(),
        overrides: variable(database_container, DATABASE_SETTINGS),
        data,
        config: shared.join("config"),
    };
    let settings = layout.driver_settings(&run.pod_uid);
    std::fs::write(&settings, database.driver_settings(&member)?)?;
    let text = |p: &std::path::Path| p.to_string_lossy().into_owned();
    let given = BTreeMap::from([
        (MARK.to_owned(), text(layout.root())),
        ("VOLUME_DATA".to_owned(), text(&volume)),
        ("VOLUME_SHARED".to_owned(), text(&shared)),
        ("SANDBOX_POLICY".to_owned(), text(&layout.policy())),
        ("SANDBOX_KEYS".to_owned(), text(&layout.keys())),
        ("SANDBOX_KUBECONFIG".to_owned(), text(&kubeconfig)),
        ("SANDBOX_SEEDS".to_owned(), text(&layout.root().join("seeds"))),
        ("SANDBOX_DATABASE".to_owned(), text(&settings)),
        ("SANDBOX_CUTS".to_owned(), text(&layout.cuts(name))),
    ]);
    let spec = &pod["spec"];
    let container = ["initContainers", "containers"]
        .into_iter()
        .flat_map(|kind| spec[kind].as_array().into_iter().flatten())
        .find(|c| c["name"] == run.container.as_str())
        .ok_or_else(|| io::Error::other(format!("the pod has no container {}", run.container)))?;
    let (mut argv, mut env) = process::resolve(pod, container, &address.to_string(), &given);
    env.extend(crate::sandbox::backups::variables(layout)?);
    if argv.first().map(String::as_str) == Some("pilot") {
        argv.splice(0..1, pilot_command(options)?);
    }
    process::start(
        Start {
            pod: run.pod_uid.clone(),
            container: run.container.clone(),
            argv: database.container_command(&member, argv)?,
            env,
            log: layout.log(name, &run.container),
        },
        ended.clone(),
    )
}

pub(crate) fn pilot_command(options: &Options) -> io::Result<Vec<String>> {
    Ok(match &options.pilot {
        Some(program) => vec![program.to_string_lossy().into_owned()],
        // The sandbox carries the pilot in itself, so that one build is enough.
        None => vec![std::env::current_exe()?.to_string_lossy().into_owned(), "pilot".to_owned()],
    })
}

/// The value of one of a container's variables.
pub(super) fn variable<'a>(container: &'a Value, name: &str) -> Option<&'a str> {
    container["env"].as_array()?.iter().find(|env| env["name"] == name)?["value"].as_str()
}

/// What the template's database container is given under this name is taken for the user's own `cassandra.yaml`, or server settings.
pub const DATABASE_SETTINGS: &str = "DATABASE_SETTINGS";
