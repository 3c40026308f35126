//! The machine of production: the system's own sockets, clocks, files and signals.

use super::keeper::{Keeper, MemoryError};
use super::kube_client::{self, ApiError};
use super::{Clock, Machine, SharedClock, Signals};
use crate::gossip::{GossipCodec, boottime};
use crate::http::{Board, Handle, ServeError};
use crate::machine::keeper;
use crate::network::Sockets;
use crate::state_file::{Loaded, StateFile};
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::net::UnixStream;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The machine of production.
#[derive(Debug, Clone, Copy, Default)]
pub struct Host;

impl Clock for Host {
    fn boot(&self) -> Duration {
        boottime()
    }

    fn wall(&self) -> SystemTime {
        SystemTime::now()
    }
}

impl Machine for Host {
    type Network = Sockets;
    type Launcher = UnixStream;
    type Disk = StateFile;
    /// The state port, and the metrics port if it was free.
    type Endpoints = (Handle, Option<Handle>);
    type Signals = UnixSignals;

    fn clock(&self) -> SharedClock {
        Arc::new(*self)
    }

    fn network(&self) -> Sockets {
        Sockets
    }

    fn gossip_codec(&self) -> Option<Arc<dyn GossipCodec>> {
        None
    }

    async fn resolve(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        Ok(tokio::net::lookup_host(name).await?.collect())
    }

    async fn launcher(&self, socket: &Path) -> io::Result<UnixStream> {
        UnixStream::connect(socket).await
    }

    fn memory(&self, path: &Path) -> Result<(StateFile, Loaded), MemoryError> {
        keeper::open(path)
    }

    fn keep(&self, disk: StateFile) -> Keeper {
        keeper::keep(disk)
    }

    fn has_real_volume(&self) -> bool {
        true
    }

    async fn beside<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
        tokio::task::spawn_blocking(work).await.map_err(|error| error.to_string())
    }

    async fn api(&self, kubeconfig: Option<&Path>) -> Result<kube::Client, ApiError> {
        kube_client::client(kubeconfig).await
    }

    async fn serve(&self, listen: SocketAddr, board: Board) -> Result<(SocketAddr, Self::Endpoints), ServeError> {
        // No flag names this port, so that the pods of earlier releases get it with the new image.
        let metrics =
            crate::http::serve_metrics(SocketAddr::new(listen.ip(), bootstrap::pod::METRICS_PORT), board.clone())
                .inspect_err(|error| tracing::warn!(%error, "the metrics are served only on the state port"))
                .ok();
        let handle = match crate::pulse::listener() {
            Some(shared) => shared
                .and_then(|listener| crate::http::serve_on(listener, board))
                .map_err(|source| ServeError { listen, source })?,
            None => crate::http::serve(listen, board).await?,
        };
        Ok((handle.address(), (handle, metrics)))
    }

    fn signals(&self) -> io::Result<UnixSignals> {
        Ok(UnixSignals { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }
}

/// SIGTERM and SIGINT.
#[derive(Debug)]
pub struct UnixSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals for UnixSignals {
    async fn told_to_end(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
