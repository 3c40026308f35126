//! The admin calls that the coordinator commands.

use crate::http::{ApiError, within};
use crate::launch::WithoutLog;
use crate::members::{Voter, wire_id};
use crate::probe::Probe;
use crate::users::Users;
use crate::{Etcd, alarms, join, tool};
use driver_core::{AdminDriver, AdminError, BoxFuture, JobContext};
use protocol::admin::{AdminReport, Goal};
use protocol::id::OperationId;
use protocol::named_call::NamedCall;
use protocol::primary::Successor;
use protocol::reseed::Reseed;
use serde_json::json;
use std::net::IpAddr;
use std::time::Duration;
use steps::database::etcd::maintenance::{COMPACT, DEFRAGMENT, DISARM, ENABLE_AUTHENTICATION, REMOVE_LEARNER};
use steps::database::etcd::observe::Read;
use tokio::time::Instant;

/// The limit for a call that only goes through the log.
const CALL_WITHIN: Duration = Duration::from_secs(20);
/// The limit for a call that reads or rewrites the whole database.
const REWRITE_WITHIN: Duration = Duration::from_secs(600);

impl AdminDriver for Etcd {
    fn report(&self) -> Option<AdminReport> {
        Some(self.shared().report.clone())
    }

    fn call(&self, goal: Goal, address: IpAddr) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            if goal != Goal::Admit {
                return Err(AdminError::Unsupported { driver: crate::NAME, goal });
            }
            let Probe { seen, entries, .. } = self.probe_now(address).await?;
            let result = join::promote(&entries, &seen.id, &self.access).await;
            self.called.notify_one();
            result.map_err(|error| AdminError::failed("promote this learner", error))
        })
    }

    fn hand_over<'a>(&'a self, successor: &'a Successor, address: IpAddr) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let transfer = async {
                let body = json!({ "targetID": wire_id(&successor.identity)? });
                self.gateway(address).command("maintenance/transfer-leadership", body).await
            };
            let result = within(CALL_WITHIN, transfer).await;
            self.called.notify_one();
            match result {
                Err(error) if !error.says("not leader") => {
                    Err(AdminError::failed(format!("make {} the leader", successor.name), error))
                }
                Ok(()) | Err(_) => Ok(()),
            }
        })
    }

    fn call_named<'a>(&'a self, call: &'a NamedCall, context: JobContext<'a>) -> BoxFuture<'a, Result<(), AdminError>> {
        Box::pin(async move {
            let result = match call {
                NamedCall::RemoveMember(id) => {
                    let mut voter = Voter::new(self.gateway(context.address));
                    within(CALL_WITHIN, voter.remove(id))
                        .await
                        .map_err(|error| AdminError::failed(format!("remove {id}"), error))
                }
                NamedCall::Maintain(name) => self.maintain(name, context.address).await,
                NamedCall::StageRecovery(recovery) => self.stage_recovery(recovery, context).await,
                NamedCall::PrepareRegroup(_)
                | NamedCall::StartGroup { .. }
                | NamedCall::ClaimTopology(_)
                | NamedCall::ReleaseTopology(_)
                | NamedCall::Removal(_) => Err(AdminError::NoSuchCall(call.to_string())),
            };
            self.called.notify_one();
            result
        })
    }

    fn install_staged(&self, reseed: Reseed) -> Result<(), AdminError> {
        self.files.install(reseed.word()).map_err(|error| {
            let why = format!("{error}; if the volume has lost it, restore a backup into a new cluster");
            AdminError::failed("install the staged data", why)
        })
    }
}

impl Etcd {
    /// A probe on connections of its own.
    pub(crate) async fn probe_now(&self, address: IpAddr) -> Result<Probe, AdminError> {
        let mut probe = self.prober(address).probe().await.map_err(|error| AdminError::Unavailable(error.into()))?;
        self.add_limits(&mut probe.seen.storage);
        Ok(probe)
    }

    async fn maintain(&self, name: &str, address: IpAddr) -> Result<(), AdminError> {
        let probe = self.probe_now(address).await?;
        if let Read::Denied(why) = &probe.seen.read {
            return Err(AdminError::failed("log in", why.clone()));
        }
        if !probe.seen.report().maintenance.iter().any(|due| due.name == name) {
            return Ok(());
        }
        let result = within(REWRITE_WITHIN, self.do_maintenance(name, &probe, address)).await;
        result.map_err(|error| AdminError::failed(name.replace('-', " "), error))
    }

    async fn do_maintenance(&self, name: &str, probe: &Probe, address: IpAddr) -> Result<(), ApiError> {
        let mut gateway = self.gateway(address);
        let storage = probe.seen.storage;
        match (name, probe.seen.abandoned_learner(), &self.access.credentials) {
            (COMPACT, _, _) => {
                let body = json!({ "revision": storage.revision.to_string(), "physical": true });
                match gateway.command("kv/compaction", body).await {
                    Err(error) if error.says("has been compacted") => Ok(()),
                    result => result,
                }
            }
            (DEFRAGMENT, _, _) => {
                // A failed attempt blocks the member too, so it also starts the pause.
                let result = gateway.command("maintenance/defragment", json!({})).await;
                let mut shared = self.shared();
                shared.defragmented = Some(Instant::now());
                shared.defragmented_at = result.is_ok().then_some(storage.compacted);
                result
            }
            (DISARM, _, _) => alarms::disarm(&mut gateway, &[alarms::NO_SPACE]).await,
            (_, Some(learner), _) if name.starts_with(REMOVE_LEARNER) => Voter::new(gateway).remove(&learner.id).await,
            (ENABLE_AUTHENTICATION, _, Some(pilot)) => {
                Users::read(pilot, self.settings.superuser.as_deref())?.enable(&mut gateway).await
            }
            _ => Err(ApiError::Unsafe("the driver has no such maintenance".to_owned())),
        }
    }

    async fn stage_recovery(&self, recovery: &OperationId, context: JobContext<'_>) -> Result<(), AdminError> {
        const CALL: &str = "stage the recovery";
        // The coordinator may have seen that copy, and be retiring the members.
        if self.shared().staged.as_ref().is_some_and(|(staged, _)| staged == recovery) {
            return Ok(());
        }
        self.shared().staged = None;
        let Some(position) = self.probe_now(context.address).await?.seen.report().position else {
            return Err(AdminError::failed(CALL, "the member has a leader, or is still reading its log"));
        };
        let launch = self.launch(context.address, WithoutLog::Fail).map_err(|error| AdminError::failed(CALL, error))?;
        let program = self.command(&["stage-recovery"], &launch).map_err(|error| AdminError::failed(CALL, error))?;
        tool::run(context.tools, &program).await.map_err(|error| AdminError::failed(CALL, error))?;
        self.shared().staged = Some((recovery.clone(), position));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;
    use crate::settings::{Parsed, Settings};
    use bootstrap::database::etcd::CLIENT_PORT;
    use driver_core::DriverArgs;
    use protocol::id::{DatabaseIdentity, PilotName};
    use std::net::Ipv4Addr;
    use steps::database::etcd::observe::Observation;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    fn driver() -> Etcd {
        Etcd::new(&DriverArgs::default(), &Settings::default(), &Parsed::default())
    }

    /// The address of a gateway that refuses one call of this path with this message.
    async fn refusing(path: &'static str, message: &'static str) -> IpAddr {
        // The port is fixed, so each gateway needs an address of its own.
        let address = IpAddr::V4(Ipv4Addr::new(127, 254, rand::random(), rand::random()));
        let listener = TcpListener::bind((address, CLIENT_PORT)).await.unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut request: Vec<u8> = Vec::new();
            while !request.ends_with(b"}") {
                request.push(stream.read_u8().await.unwrap());
            }
            assert!(request.starts_with(format!("POST /v3/{path} ").as_bytes()), "the call is not {path}");
            let body = json!({ "message": format!("etcdserver: {message}") }).to_string();
            let response = format!("HTTP/1.1 400 Bad Request\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            stream.write_all(response.as_bytes()).await.unwrap();
        });
        address
    }

    #[tokio::test]
    async fn repeated_hand_over_counts_as_done() {
        let etcd = driver();
        for (message, is_done) in [("not leader", true), ("bad leader transferee", false)] {
            let address = refusing("maintenance/transfer-leadership", message).await;
            let successor = Successor::new(PilotName::parse("orders-1").unwrap(), DatabaseIdentity::new("b2"), address);
            assert_eq!(etcd.hand_over(&successor, address).await.is_ok(), is_done, "{message}");
        }
    }

    #[tokio::test]
    async fn repeated_compaction_counts_as_done() {
        let etcd = driver();
        let probe = Probe {
            seen: Observation::new(DatabaseIdentity::new("a1"), Vec::new()),
            entries: Vec::new(),
            metrics: Metrics::default(),
            cluster_version: None,
            is_corrupt: false,
        };
        for (message, is_done) in [("mvcc: required revision has been compacted", true), ("no leader", false)] {
            let address = refusing("kv/compaction", message).await;
            assert_eq!(etcd.do_maintenance(COMPACT, &probe, address).await.is_ok(), is_done, "{message}");
        }
    }

    #[tokio::test]
    async fn member_list_is_not_read_without_a_quorum() {
        let address = refusing("kv/range", "no leader").await;
        let mut voter = Voter::new(driver().gateway(address));
        let error = voter.list().await.unwrap_err();
        assert!(error.says("no leader"), "{error}");
    }
}
