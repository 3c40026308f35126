//! Compares the rebuild job with `nodetool rebuild` on one member after another, with the same members and amount of data.

use super::cql::Cql;
use super::members::Installation;
use super::piloted::Piloted;
use super::plain::nodetool;
use super::site::Site;
use super::wait::{Deadline, retry};
use super::{Outcome, ensure};
use crate::bench::figures::{Figure, Load};
use crate::bench::mesh::Mesh;
use crate::database::cassandra::ENTRY;
use crate::database::cassandra::distribution::ensure_cassandra;
use crate::database::cassandra::scenario::tools::nodetool_command;
use crate::sandbox::distribution::Progress;
use crate::sandbox::home::{Home, Wish};
use protocol::maintenance::RunState;
use serde_json::json;
use std::time::{Duration, Instant};

const MEMBERS: u32 = 2;
const JOINED: &str = "joined";
/// The most that the job may take, as a multiple of `nodetool`'s time.
const AIM: f64 = 1.1;

/// Joins a datacenter to the one member of `source`, and rebuilds it both ways in each round.
pub(in super::super) async fn measure(
    source: &Mesh,
    megabytes: u32,
    rounds: usize,
    figures: &mut Vec<Figure>,
) -> Outcome {
    source.rest().await?;
    let contacts = source.sandbox.contacts().borrow().clone();
    let cql = Cql::connect(&contacts, None).await?;
    let local = cql.rows::<(String, String)>("SELECT cluster_name, data_center FROM system.local").await?;
    let (cluster_name, from) = local.into_iter().next().ok_or("system.local is empty")?;
    cql.prepare_system_keyspaces(&from, 1).await?;

    let folder = tempfile::tempdir()?;
    // This reserves a range of addresses.
    let home = Home::take(folder.path(), Wish { database: Some(&ENTRY), ..Wish::default() })?;
    let mut site = Site::new(JOINED, home.made.octet, folder.path(), ensure_cassandra(Progress::Shown)?);
    site.overrides = "auto_snapshot: false\n";
    let seeds: Vec<String> = contacts.iter().map(|contact| contact.ip().to_string()).collect();
    let ring = json!({ "cluster_name": cluster_name, "seeds": seeds, "datacenters": [from] });
    let joined = Piloted::install(site, Installation { members: MEMBERS, ring, ..Installation::default() }).await?;

    let bench = Bench { source, cql, from, joined, megabytes };
    let outcome: Outcome = match bench.compare(rounds, figures).await {
        Ok(()) => Ok(()),
        Err(error) => Err(format!("{error}\n{}", bench.joined.explain().await).into()),
    };
    bench.joined.stage.sandbox.shutdown().await;
    outcome
}

struct Bench<'a> {
    source: &'a Mesh,
    /// A session with the source.
    cql: Cql,
    /// The source's datacenter.
    from: String,
    joined: Piloted,
    megabytes: u32,
}

#[derive(Debug, Clone, Copy)]
enum Way {
    Nodetool,
    Job,
}

impl Bench<'_> {
    async fn compare(&self, rounds: usize, figures: &mut Vec<Figure>) -> Outcome {
        self.joined.await_members(MEMBERS as usize).await?;
        // The first rebuild warms up the JVMs, and makes the pods ready.
        self.time(Way::Job, "warm_up").await?;
        let load = Load::begin();
        let mut plain = Vec::new();
        let mut job = Vec::new();
        for round in 0..rounds {
            plain.push(self.time(Way::Nodetool, &format!("nodetool_{round}")).await?);
            job.push(self.time(Way::Job, &format!("job_{round}")).await?);
        }
        let ratios = job.iter().zip(&plain).map(|(job, plain)| job / plain).collect();
        for (what, unit, aim, samples) in [
            ("nodetool rebuild", "s", None, plain),
            ("rebuild job", "s", None, job),
            ("rebuild job / nodetool", "ratio", Some(AIM), ratios),
        ] {
            let mut figure =
                self.source.figure(&format!("{} MB: {what}", self.megabytes), unit, aim, samples, load.end());
            figure.pilots = MEMBERS as usize;
            figures.push(figure);
        }
        Ok(())
    }

    /// The seconds in which every member gets a copy of a new keyspace.
    async fn time(&self, way: Way, keyspace: &str) -> Outcome<f64> {
        eprintln!("{keyspace}: writing {} MB", self.megabytes);
        self.cql.create_blobs(keyspace, &[(self.from.as_str(), 1)], self.megabytes).await?;
        nodetool(&nodetool_command(&self.source.sandbox, "cassandra-0")?, &["flush", keyspace]).await?;
        self.cql.replicate(keyspace, &[(self.from.as_str(), 1), (JOINED, MEMBERS)]).await?;
        self.await_keyspace(keyspace).await?;

        let begun = Instant::now();
        match way {
            Way::Nodetool => self.rebuild_with_nodetool().await?,
            Way::Job => self.rebuild_with_job().await?,
        }
        let seconds = begun.elapsed().as_secs_f64();
        eprintln!("{keyspace}: rebuilt in {seconds:.1} s");

        for pod in self.joined.sandbox().pods() {
            let bytes = self.joined.stored_bytes(&pod.name, keyspace);
            let is_complete = bytes >= u64::from(self.megabytes) * 1_000_000;
            ensure(is_complete, format!("{} has only {bytes} bytes of {keyspace}", pod.name))?;
        }
        if matches!(way, Way::Job) {
            self.joined.await_repair_after_rebuild().await?;
        }
        self.cql.alter(&[format!("DROP KEYSPACE IF EXISTS {keyspace}")]).await?;
        Ok(seconds)
    }

    /// Waits until every pilot has seen the keyspace's replicas, so that neither way pays for the schema change.
    async fn await_keyspace(&self, keyspace: &str) -> Outcome {
        retry("the new replication", async || {
            for view in self.joined.views().await? {
                let mut keyspaces = view.keyspaces.iter().flatten();
                let is_extended = keyspaces.any(|known| known.name == keyspace && known.replicas.contains_key(JOINED));
                ensure(is_extended && view.schema_agreed == Some(true), format!("a member sees {view:?}"))?;
            }
            Ok(())
        })
        .await?;
        // Their reports must reach the coordinator, too.
        tokio::time::sleep(Duration::from_secs(3)).await;
        Ok(())
    }

    async fn rebuild_with_nodetool(&self) -> Outcome {
        for pod in self.joined.sandbox().pods() {
            nodetool(&nodetool_command(self.joined.sandbox(), &pod.name)?, &["rebuild", "--", self.from.as_str()])
                .await?;
        }
        Ok(())
    }

    /// From the command to the cluster state's record of the end.
    async fn rebuild_with_job(&self) -> Outcome {
        let earlier = self.joined.rebuild_state().run.map(|run| run.job);
        let finished = async {
            // `--limit` ends a rebuild that hangs.
            let deadline = Deadline::new("the end of the rebuild", Duration::MAX);
            loop {
                let run = self.joined.rebuild_state().run;
                if run.is_some_and(|run| run.state == RunState::Finished && Some(&run.job) != earlier.as_ref()) {
                    return Outcome::Ok(());
                }
                deadline.pause().await?;
            }
        };
        tokio::try_join!(self.joined.start_rebuild(&self.from), finished).map(drop)
    }
}
