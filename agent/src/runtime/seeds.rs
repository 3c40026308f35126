//! Where peers may be found: names resolved again and again, beside the main loop, which a slow name service must not stall.

use crate::caught::caught;
use crate::machine::Machine;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Between two looks.
const AGAIN: Duration = Duration::from_secs(5);
/// How long the agent's start, and each round of lookups, waits for a name.
const PROMPTLY: Duration = Duration::from_secs(1);
/// How long a lookup in the background may take. A resolver retries after 5 s, for each name server.
const TIMEOUT: Duration = Duration::from_secs(30);

/// What is resolved.
#[derive(Debug, Clone)]
pub(super) struct Seeds {
    /// `host:port`.
    pub(super) names: Vec<String>,
    /// A file with more of them.
    pub(super) file: Option<PathBuf>,
}

impl Seeds {
    /// The addresses that resolve promptly, in the order of the names. All names are looked up at once.
    pub(super) async fn resolve(&self, machine: &impl Machine) -> Vec<SocketAddr> {
        let mut lookups = JoinSet::new();
        for (place, name) in self.all_names().await.into_iter().enumerate() {
            let lookup = tokio::time::timeout(PROMPTLY, look_up(machine.clone(), name));
            lookups.spawn(async move { (place, lookup.await.unwrap_or_default()) });
        }
        let mut found: Vec<(usize, Vec<SocketAddr>)> = lookups.join_all().await;
        found.sort();
        found.into_iter().flat_map(|(_, addresses)| addresses).collect()
    }

    /// Publishes the addresses whenever they were looked up, until the receiver is dropped.
    pub(super) fn watch(self, machine: impl Machine, first: Vec<SocketAddr>) -> watch::Receiver<Vec<SocketAddr>> {
        let (to, from) = watch::channel(first);
        tokio::spawn(self.keep_resolving(move |name| look_up(machine.clone(), name), to));
        from
    }

    /// Each round waits briefly for its lookups. A slow lookup runs on and counts in a later round, so it delays no other
    /// name.
    async fn keep_resolving<F>(self, look_up: impl Fn(String) -> F, to: watch::Sender<Vec<SocketAddr>>)
    where
        F: Future<Output = Vec<SocketAddr>> + Send + 'static,
    {
        let mut lookups = JoinSet::new();
        let mut running = BTreeSet::new();
        let mut timed_out = BTreeSet::new();
        let mut known: BTreeMap<String, Vec<SocketAddr>> = BTreeMap::new();
        loop {
            tokio::select! {
                () = tokio::time::sleep(AGAIN) => {}
                () = to.closed() => return,
            }
            let names = self.all_names().await;
            for name in names.iter().filter(|name| running.insert((*name).clone())) {
                let (name, lookup) = (name.clone(), tokio::time::timeout(TIMEOUT, look_up(name.clone())));
                lookups.spawn(async move { (name, lookup.await) });
            }
            let deadline = tokio::time::Instant::now() + PROMPTLY;
            while let Ok(Some(Ok((name, result)))) = tokio::time::timeout_at(deadline, lookups.join_next()).await {
                running.remove(&name);
                if result.is_ok() {
                    timed_out.remove(&name);
                } else if timed_out.insert(name.clone()) {
                    tracing::warn!(seed = %name, "DNS lookup timed out after {TIMEOUT:?}: check the cluster's DNS");
                }
                known.insert(name, result.unwrap_or_default());
            }
            known.retain(|name, _| names.contains(name));
            to.send_replace(names.iter().filter_map(|name| known.get(name)).flatten().copied().collect());
        }
    }

    async fn all_names(&self) -> Vec<String> {
        let mut names = self.names.clone();
        if let Some(path) = &self.file {
            match tokio::fs::read_to_string(path).await {
                Ok(text) => names.extend(text.split_whitespace().map(ToOwned::to_owned)),
                Err(error) => tracing::debug!(%error, path = %path.display(), "cannot read the seed file"),
            }
        }
        names
    }
}

/// The addresses of one name; none if it does not resolve.
async fn look_up(machine: impl Machine, name: String) -> Vec<SocketAddr> {
    match caught(machine.resolve(&name)).await {
        Ok(Ok(addresses)) => return addresses,
        Ok(Err(error)) => tracing::debug!(seed = %name, %error, "seed name does not resolve yet"),
        Err(panicked) => tracing::error!(seed = %name, %panicked, "DNS lookup panicked"),
    }
    Vec::new()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn addresses_come_in_the_order_of_their_names_and_a_missing_file_hides_none() {
        let seeds = Seeds {
            names: vec!["127.0.0.2:7".to_owned(), "127.0.0.1:7".to_owned()],
            file: Some("/nowhere/at/all".into()),
        };
        let found = seeds.resolve(&crate::machine::Host).await;
        assert_eq!(found, ["127.0.0.2:7".parse().unwrap(), "127.0.0.1:7".parse().unwrap()]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_name_resolves_and_delays_no_other() {
        let address = |port: u16| SocketAddr::from(([127, 0, 0, 1], port));
        // Each name is the number of seconds that its lookup takes, and the port that it resolves to.
        let seeds = Seeds { names: ["11", "0", "600"].map(str::to_owned).to_vec(), file: None };
        let look_up = move |name: String| async move {
            tokio::time::sleep(Duration::from_secs(name.parse().unwrap())).await;
            vec![address(name.parse().unwrap())]
        };
        let (to, mut from) = watch::channel(Vec::new());
        tokio::spawn(seeds.keep_resolving(look_up, to));
        let mut published = Vec::new();
        for _ in 0..20 {
            from.changed().await.unwrap();
            published.push(from.borrow_and_update().clone());
        }
        published.dedup();
        assert_eq!(published, [vec![address(0)], vec![address(11), address(0)]]);
    }
}
