//! Takes a reserved connection back from a pool of superusers.
//!
//! Without its sessions the supervisor can neither observe nor commit, and a working member would leave its Service. Ending one
//! client's session costs less. No query is possible, so the client is chosen by its process title.

use super::processes;
use super::server::Server;
use rustix::process::Signal;
use std::time::{Duration, Instant};

/// A waiting client may get the free connection first.
pub(super) const ATTEMPTS: u32 = 10;
const EXITS_WITHIN: Duration = Duration::from_millis(200);

/// Ends the newest idle session over TCP, or else the newest. Returns false if there is none.
pub(super) async fn reclaim(server: &Server) -> bool {
    let Some(postmaster) = server.postmaster() else { return false };
    let children = processes::children(postmaster.pid).into_iter();
    let clients = children.filter_map(|pid| Some((pid, activity(&processes::read(pid, "cmdline"))? == "idle")));
    let Some((pid, is_idle)) = clients.max_by_key(|(_, is_idle)| *is_idle) else { return false };
    tracing::warn!(pid, is_idle, "ending a client's session, because superusers have taken the reserved connections");
    processes::signal(pid, Signal::TERM);
    let began = Instant::now();
    while processes::exists(pid) && began.elapsed() < EXITS_WITHIN {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    true
}

/// What a client that has logged in over TCP does, from a title such as `postgres: app shop 10.0.0.7(5555) idle`.
fn activity(title: &str) -> Option<&str> {
    let (client, activity) = title.trim_end_matches(['\0', ' ']).rsplit_once(") ")?;
    let (_, port) = client.rsplit_once('(')?;
    let is_client = port.parse::<u16>().is_ok() && !client.contains(": walsender ");
    let has_logged_in = !matches!(activity, "initializing" | "authentication" | "startup" | "startup waiting");
    (is_client && has_logged_in).then_some(activity)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_clients_over_tcp_are_candidates() {
        assert_eq!(activity("postgres: orders: app shop 10.0.0.7(5555) idle\0\0"), Some("idle"));
        assert_eq!(activity("postgres: app shop ::1(5555) idle in transaction"), Some("idle in transaction"));
        for other in [
            "postgres: walsender pilot 10.0.0.8(4444) streaming 0/3000000",
            "postgres: pilotmesh_supervisor postgres [local] idle",
            "postgres: app shop 10.0.0.7(5555) authentication",
            "postgres: checkpointer ",
        ] {
            assert_eq!(activity(other), None, "{other}");
        }
    }
}
