//! Asks the members themselves, with `etcdctl` in the first pod.

use super::SET;
use crate::observe::View;
use crate::site::Site;
use crate::voters::{self, Inspector, Membership, eventually, items};
use serde_json::Value;
use simulation::sandbox::client::WriterSettings;
use simulation::scenario::{ScenarioError, must};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Etcdctl;

impl Inspector for Etcdctl {
    async fn await_agreement(site: &Site) -> Result<Membership, ScenarioError> {
        await_agreement(site).await
    }

    async fn leader(site: &Site) -> Result<String, ScenarioError> {
        leader(site).await
    }
}

/// Runs it against all pods with the password and protocol of this client, and returns its JSON output.
pub(super) fn run_as(site: &Site, client: &WriterSettings, arguments: &str) -> Result<Value, String> {
    let scheme = if client.tls.is_some() { "https" } else { "http" };
    let endpoint = |(name, pod): (&String, &Value)| {
        let service = pod["spec"]["subdomain"].as_str().unwrap_or_default();
        format!("{scheme}://{name}.{service}.{}.svc:2379", site.cluster.namespace)
    };
    let endpoints: Vec<String> = site.view().pods.iter().map(endpoint).collect();
    let mut line = format!("exec {SET}-0 -- etcdctl --endpoints={}", endpoints.join(","));
    if client.tls.is_some() {
        line.push_str(" --cacert=/etc/pilot/tls/client/ca.crt");
    }
    if let Some((name, password)) = &client.role {
        line.push_str(&format!(" --user={name}:{password}"));
    }
    line.push_str(&format!(" --dial-timeout=10s --command-timeout=10s --write-out=json {arguments}"));
    let words: Vec<&str> = line.split(' ').collect();
    let output = site.cluster.kubectl(&words)?;
    serde_json::from_str(&output).map_err(|error| format!("etcdctl {arguments} printed {output}: {error}"))
}

fn run(site: &Site, arguments: &str) -> Result<Value, String> {
    run_as(site, &site.client, arguments)
}

/// Waits until the pilots have settled at this size, and etcd agrees.
pub(super) async fn await_clean(site: &Site, members: usize) -> Result<(View, Membership), ScenarioError> {
    voters::await_clean::<Etcdctl>(site, members).await
}

/// Waits until the pods are exactly etcd's voters, and have the same data. It writes a key.
pub(super) async fn await_agreement(site: &Site) -> Result<Membership, ScenarioError> {
    eventually(|| {
        let revision = run(site, "put checked yes")?["header"]["revision"].take();
        let answers = run(site, &format!("endpoint hashkv --rev={revision}"))?;
        let hashes: BTreeSet<Option<u64>> = items(&answers).iter().map(|one| one["HashKV"]["hash"].as_u64()).collect();
        must(hashes.len() == 1 && !hashes.contains(&None), format!("the members have different data: {answers}"))?;
        membership(site)
    })
    .await
}

fn membership(site: &Site) -> Result<Membership, ScenarioError> {
    let list = run(site, "member list")?;
    let mut voters = BTreeMap::new();
    for member in items(&list["members"]) {
        must(member["isLearner"] != true, format!("a learner remains: {list}"))?;
        let name = member["name"].as_str().unwrap_or_default();
        let earlier = voters.insert(name.to_owned(), member["ID"].as_u64());
        must(earlier.is_none(), format!("{name} is listed twice: {list}"))?;
    }
    must(voters.keys().eq(site.view().pods.keys()), format!("the members are not the pods: {list}"))?;
    Ok(Membership { cluster: list["header"]["cluster_id"].clone(), voters })
}

/// The leader's pod.
pub(super) async fn leader(site: &Site) -> Result<String, ScenarioError> {
    eventually(|| {
        let status = run(site, "endpoint status")?;
        let id = status[0]["Status"]["leader"].as_u64();
        let found = membership(site)?.voters.into_iter().find(|(_, voter)| *voter == id);
        let (name, _) = found.ok_or_else(|| format!("no member leads: {status}"))?;
        Ok(name)
    })
    .await
}
