//! A member's supervisor, and the link to it.

use super::{Outcome, until};
use crate::database::postgresql::ENTRY;
use crate::database::postgresql::servers::{SMALL, SUPERUSER, servers};
use crate::sandbox::engine::{MARK, Sandbox};
use crate::sandbox::layout::Layout;
use crate::sandbox::process::{self, Signal};
use crate::sandbox::process_tree::Frozen;
use crate::sandbox::secrets::{PILOT_USER, secret};
use crate::sandbox::{addresses, process_tree, unprivileged};
use crate::scenario::sandbox::{failed, must};
use driver_postgresql::Settings;
use driver_postgresql::harness::{Link, Pod, Reports};
use election::command::{Command, Order, Role};
use election::{Term, VoterId};
use std::fmt;
use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};
use steps::database::postgresql::observation::Work;
use tokio::process::Child;

/// The `max_connections` that every member has at first.
pub(crate) const CONNECTIONS: u32 = 40;

/// One volume, with its supervisor while that runs.
pub(crate) struct Member {
    id: VoterId,
    pub(crate) address: SocketAddr,
    pub(crate) pod: Pod,
    pub(super) layout: Layout,
    /// The addresses that it has for the others.
    pub(super) peers: Vec<(VoterId, IpAddr)>,
    pub(super) log: PathBuf,
    directory: PathBuf,
    settings: Settings,
    supervisor: Option<Child>,
    link: Option<Link>,
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}", self.id.0)
    }
}

fn pod(settings: &Settings, connections: u32) -> Outcome<Pod> {
    let mut settings = settings.clone();
    // Without a limit on the delay, only the supervisor ends a query that blocks replay.
    let own = format!("max_connections={connections}\nmax_standby_streaming_delay=-1");
    settings.overrides = Some(format!("{}\n{own}", SMALL.join("\n")));
    Pod::new(settings).map_err(failed)
}

impl Member {
    /// Creates an empty volume in this directory.
    pub(super) fn new(sandbox: &Sandbox, scenario: &str, directory: PathBuf, id: VoterId) -> Outcome<Self> {
        let options = sandbox.options();
        let address = addresses::spare(options.octet, u8::try_from(id.0).map_err(failed)?);
        let settings = Settings {
            volume: directory.join("volume"),
            config: directory.join("config"),
            bin: Some(servers(sandbox)?.first.bin.clone()),
            pilot: unprivileged::pilot(options).map_err(failed)?,
            peer_address: Some(address),
            credentials: Some(secret(&options.layout, PILOT_USER)),
            superuser: Some(secret(&options.layout, SUPERUSER)),
            ..Settings::default()
        };
        let log = options.layout.log(scenario, &format!("{:X}", id.0));
        for created in [&settings.volume, &settings.config, &log.with_file_name("")] {
            fs::create_dir_all(created).map_err(failed)?;
        }
        Ok(Self {
            id,
            address: SocketAddr::new(address, ENTRY.client_port),
            pod: pod(&settings, CONNECTIONS)?,
            layout: options.layout.clone(),
            peers: Vec::new(),
            log,
            directory,
            settings,
            supervisor: None,
            link: None,
        })
    }

    /// Runs the supervisor, and links to it.
    pub(crate) async fn start(&mut self) -> Outcome {
        unprivileged::hand_over(&self.directory).map_err(failed)?;
        let program = self.pod.program().map_err(failed)?;
        let (path, arguments) = program.argv.split_first().ok_or_else(|| failed("the supervisor has no program"))?;
        let log = File::options().create(true).append(true).open(&self.log).map_err(failed)?;
        let mut command = unprivileged::command(&self.layout, Path::new(path));
        command.args(arguments).envs(&program.env).env(MARK, self.layout.root()).kill_on_drop(true);
        command.stdin(Stdio::null()).stdout(log.try_clone().map_err(failed)?).stderr(log);
        self.supervisor = Some(command.spawn().map_err(failed)?);
        let link = until(&format!("the supervisor of {self}"), async || self.pod.link().await.map_err(failed)).await?;
        link.peers(&self.peers);
        self.link = Some(link);
        Ok(())
    }

    /// Starts a member that is down with another `max_connections`.
    pub(crate) async fn start_with_limit(&mut self, connections: u32) -> Outcome {
        self.pod = pod(&self.settings, connections)?;
        self.start().await
    }

    /// Sends the supervisor a signal that ends it, and waits until its server has ended too.
    pub(super) async fn end(&mut self, signal: Signal) -> Outcome {
        if self.supervisor.is_none() {
            return Ok(());
        }
        self.signal(signal);
        self.link = None;
        if let Some(mut supervisor) = self.supervisor.take() {
            supervisor.wait().await.map_err(failed)?;
        }
        until(&format!("the end of {self}"), async || must(!self.has_server(), "the server outlives its supervisor"))
            .await
    }

    /// Sends a signal to the supervisor alone.
    pub(crate) fn signal(&self, signal: Signal) {
        if let Some(pid) = self.supervisor.as_ref().and_then(Child::id) {
            process::signal(pid, signal);
        }
    }

    fn postmaster(&self) -> Option<u32> {
        fs::read_to_string(self.pod.data().join("postmaster.pid")).ok()?.lines().next()?.parse().ok()
    }

    pub(crate) fn has_server(&self) -> bool {
        self.postmaster().is_some_and(process::runs)
    }

    /// Suspends the first child of a server that is starting. It spins, because that child is ready within a millisecond.
    pub(crate) fn freeze_first_child(&self) -> Outcome<Frozen> {
        let deadline = Instant::now() + Duration::from_secs(60);
        while Instant::now() < deadline {
            let Some(pid) = self.postmaster() else { continue };
            let children = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
            if let Some(first) = children.split_whitespace().next() {
                return Ok(Frozen::new([first.parse().map_err(failed)?]));
            }
        }
        Err(failed(format!("{self} starts no server")))
    }

    /// Kills every process of a running server, but not its supervisor.
    pub(crate) fn crash_server(&self) -> Outcome {
        must(self.has_server(), format!("{self} runs no server"))?;
        process_tree::kill(self.postmaster());
        Ok(())
    }

    pub(crate) fn link(&self) -> Outcome<&Link> {
        self.link.as_ref().ok_or_else(|| failed(format!("{self} is down")))
    }

    /// Reports that a peer has left the cluster.
    pub(crate) fn forget(&mut self, peer: VoterId) -> Outcome {
        self.peers.retain(|(id, _)| *id != peer);
        self.link()?.peers(&self.peers);
        Ok(())
    }

    pub(crate) fn order(&self, term: u32, order: Order) -> Outcome {
        self.link()?.command(Command { term: Term(term), order });
        Ok(())
    }

    pub(crate) fn reports(&self) -> Outcome<Reports> {
        Ok(self.link()?.reports())
    }

    /// What the gate has reported, which must be for this term.
    pub(crate) fn role(&self, term: u32) -> Outcome<Role> {
        let status = self.reports()?.status;
        must(status.term == Term(term), format!("{self} is in term {} instead of {term}", status.term.0))?;
        Ok(status.role)
    }

    pub(crate) fn must_be(&self, term: u32, expected: &Role) -> Outcome {
        let role = self.role(term)?;
        must(role == *expected, format!("{self} is {role:?} instead of {expected:?}"))
    }

    pub(crate) fn must_be_doing(&self, expected: Work) -> Outcome {
        let work = self.reports()?.observation.activity.map(|activity| activity.work);
        must(work == Some(expected), format!("{self} runs {work:?} instead of {expected:?}"))
    }

    /// Whether it has run this kind of action since its supervisor started.
    pub(crate) fn has_done(&self, work: Work) -> Outcome<bool> {
        Ok(self.reports()?.works.contains(&work))
    }

    pub(crate) fn wal_file(&self, name: &str) -> PathBuf {
        self.pod.data().join("pg_wal").join(name)
    }

    pub(crate) async fn await_log(&self, text: &str) -> Outcome {
        until(&format!("`{text}` in the log of {self}"), async || {
            let log = fs::read(&self.log).map_err(failed)?;
            must(String::from_utf8_lossy(&log).contains(text), "it is not there")
        })
        .await
    }
}
