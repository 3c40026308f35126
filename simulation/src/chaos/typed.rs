//! Data of the types that only one database has. Its workload keeps a ledger of its own, and checks the data against that.

use super::check::{Status, Verdict};
use super::cluster::Cluster;
use super::history::History;
use super::workload::{CallError, REQUEST_TIMEOUT};
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

const PAUSE: Duration = Duration::from_millis(200);
/// An index answers only a while after its member has started.
const READ_WITHIN: Duration = Duration::from_secs(120);
const ANSWERS: &str = "Every audit of the typed data gets its answers";

/// What one audit has found out about one promise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The promise, as a sentence.
    pub(crate) check: &'static str,
    /// The number of values that were compared with the ledger.
    pub(crate) compared: usize,
    pub(crate) violations: Vec<String>,
}

/// The typed data of a workload. It has a replication factor of its own, which the pilots keep as declared.
#[async_trait]
pub trait TypedData: Send + Sync {
    /// Makes one random change through this member. It may be cancelled at any point.
    async fn change(&self, member: SocketAddr);

    /// Compares all of it with the ledger. No change is made meanwhile.
    async fn audit(&self, member: SocketAddr, follows_restore: bool) -> Result<Vec<Finding>, CallError>;

    /// Stops or resumes the changes that the approval of a higher factor forbids.
    fn hold_for_raise(&self, is_held: bool);

    /// The pilots' `access.json` that declares this factor.
    fn declaration(&self, cluster: &str, factor: usize) -> String;

    /// The factor that this member knows.
    async fn factor(&self, member: SocketAddr) -> Result<usize, CallError>;
}

/// The results of all audits so far.
#[derive(Default)]
pub(super) struct Audits {
    findings: Vec<Finding>,
    unanswered: Vec<String>,
}

impl Audits {
    pub(super) fn add(&mut self, result: Result<Vec<Finding>, CallError>) {
        match result {
            Ok(findings) => self.findings.extend(findings),
            Err(error) => self.unanswered.push(error.to_string()),
        }
    }

    pub(super) fn verdicts(&self) -> Vec<Verdict> {
        let mut by_check: BTreeMap<&'static str, Vec<&Finding>> = BTreeMap::new();
        for finding in &self.findings {
            by_check.entry(finding.check).or_default().push(finding);
        }
        let mut verdicts: Vec<Verdict> = by_check.into_iter().map(|(check, found)| verdict(check, &found)).collect();
        if let Some(error) = self.unanswered.first() {
            let detail = format!("{} audits got none, such as: {error}", self.unanswered.len());
            verdicts.push(Verdict::new(ANSWERS, Status::Undecided, detail));
        }
        verdicts
    }
}

fn verdict(check: &'static str, findings: &[&Finding]) -> Verdict {
    let compared: usize = findings.iter().map(|finding| finding.compared).sum();
    let violations: Vec<&String> = findings.iter().flat_map(|finding| &finding.violations).collect();
    let detail = format!("{compared} values in {} audits", findings.len());
    match violations.first() {
        Some(first) => {
            Verdict::new(check, Status::Violated, format!("{} of {detail}, such as: {first}", violations.len()))
        }
        None if compared == 0 => Verdict::new(check, Status::Undecided, detail),
        None => Verdict::new(check, Status::Passed, detail),
    }
}

/// Changes the data through one member after another, if the workload has such data.
pub(super) async fn keep_changing(cluster: &Cluster, history: &History) -> Infallible {
    let Some(data) = cluster.workload.typed_data() else { match std::future::pending::<Infallible>().await {} };
    loop {
        sleep(PAUSE).await;
        let members = cluster.members();
        if !history.is_paused() && !members.is_empty() {
            // The ledger has the change as unknown.
            let _ = timeout(REQUEST_TIMEOUT, data.change(members[rand::random_range(0..members.len())])).await;
        }
    }
}

/// Audits the data through a random member of a cluster that has converged.
pub(super) async fn audit(cluster: &Cluster, follows_restore: bool) -> Result<Vec<Finding>, CallError> {
    let Some(data) = cluster.workload.typed_data() else { return Ok(Vec::new()) };
    let began = Instant::now();
    loop {
        let members = cluster.members();
        let member = members.get(rand::random_range(0..members.len().max(1)));
        let member = *member.ok_or_else(|| CallError::failed("the cluster has no members"))?;
        match data.audit(member, follows_restore).await {
            Err(error) if began.elapsed() < READ_WITHIN => tracing::warn!(%error, %member, "an audit got no answer"),
            result => return result,
        }
        sleep(Duration::from_secs(2)).await;
    }
}
