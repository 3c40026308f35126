//! Scenarios for any database whose members vote for a leader, and each have all data.

pub(crate) mod adopt;
pub(crate) mod application;
pub(crate) mod backup;
pub(crate) mod inject;
pub(crate) mod install;
pub(crate) mod keys;
pub(crate) mod operations;
pub(crate) mod power;

use crate::observe::View;
use crate::site::Site;
use crate::{Outcome, Part};
use serde_json::Value;
use simulation::scenario::runner::Needs::{Check, Setup};
use simulation::scenario::{ScenarioError, Target, must};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

pub(crate) const SET: &str = "orders";
const RETRY_AFTER: Duration = Duration::from_secs(2);

pub(crate) const WRITE: Part = (Setup, "client_writes_from_here_on", |s| Box::pin(keys::start(s, "keys")));
pub(crate) const PERMITTED: Part = (Check, "no_request_was_forbidden", |s| Box::pin(s.nothing_was_forbidden()));
pub(crate) const READ: Part = (Check, "every_acknowledged_key_is_found", |s| Box::pin(keys::stop(s)));

/// The cluster's ID, and the ID of each voting member by its pod.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Membership {
    pub(crate) cluster: Value,
    pub(crate) voters: BTreeMap<String, Option<u64>>,
}

/// Queries the members themselves, with the database's own client.
pub(crate) trait Inspector {
    /// Waits until the pods are exactly the voters, and a new write has reached all of them.
    async fn await_agreement(site: &Site) -> Result<Membership, ScenarioError>;

    /// The leader's pod.
    async fn leader(site: &Site) -> Result<String, ScenarioError>;
}

/// Waits until the pilots have settled at this size, and the database agrees.
pub(crate) async fn await_clean<I: Inspector>(
    site: &Site,
    members: usize,
) -> Result<(View, Membership), ScenarioError> {
    let view = site.until(&format!("{members} serving members"), |view| Site::has_size(view, members)).await?;
    Ok((view, I::await_agreement(site).await?))
}

pub(crate) fn check_same(before: &Membership, after: &Membership) -> Outcome {
    must(before == after, format!("the cluster was {before:?} and is {after:?}"))
}

/// Repeats an attempt until it succeeds. If it does not in time, its last error is returned.
pub(crate) async fn eventually<T>(mut attempt: impl FnMut() -> Result<T, ScenarioError>) -> Result<T, ScenarioError> {
    let begun = Instant::now();
    loop {
        match attempt() {
            Err(_) if begun.elapsed() < Site::TIMEOUT => tokio::time::sleep(RETRY_AFTER).await,
            result => return result,
        }
    }
}

/// Runs a command line of `pilot`, which may otherwise wait without a limit.
pub(crate) fn run_pilot(site: &Site, line: &str) -> Result<String, String> {
    site.shell.run(&format!("timeout {} {line}", Site::TIMEOUT.as_secs()))
}

/// The `pilot approve` command that another command has printed.
pub(crate) fn approval_in(output: &str) -> Result<String, String> {
    let line = output.lines().map(str::trim).find(|line| line.starts_with("pilot approve "));
    line.map(str::to_owned).ok_or_else(|| format!("no approval is offered in: {output}"))
}

pub(crate) fn node_of<'a>(view: &'a View, pod: &str) -> Result<&'a str, String> {
    let node = view.pods.get(pod).and_then(|pod| pod["spec"]["nodeName"].as_str());
    node.ok_or_else(|| format!("{pod} has no node"))
}

pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}
