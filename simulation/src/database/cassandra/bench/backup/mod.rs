//! Benchmarks a backup and a restore of one real Cassandra member, beside Medusa on the same data and S3 server.

mod medusa;
mod restores;

pub(super) use restores::RestoreCase;

use crate::bench::figures::{Figure, Load, Subject};
use crate::bench::mesh::Mesh;
use crate::bench::process;
use crate::database::cassandra::scenario::tools::nodetool_command;
use crate::sandbox::backups::variables_file;
use crate::sandbox::process::Signal;
use crate::sandbox::process::agent_in;
use crate::sandbox::s3::S3Server;
use crate::scenario::observer::read_objects;
use crate::scenario::sandbox::backup::run_pilot;
use medusa::Medusa;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use serde_json::Value;
use std::path::Path;
use std::sync::PoisonError;
use std::time::{Duration, Instant};
use tokio::process::Command;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const POD: &str = "cassandra-0";
const ROW_BYTES: usize = 250_000;
/// The most megabytes that the pilot should have resident.
const MEMORY_AIM: f64 = 64.0;

pub(super) async fn measure(
    mesh: &Mesh,
    megabytes: u32,
    medusa: Option<&Path>,
    figures: &mut Vec<Figure>,
) -> Result<()> {
    let layout = &mesh.sandbox.options().layout;
    let s3 = S3Server::start(&layout.root().join("s3"), [127, 0, 0, 1].into())?;
    mesh.rest().await?;
    std::fs::write(variables_file(layout), s3.variables())?;
    mesh.sandbox.signal(POD, "pilot", Signal::Term);
    eprintln!("writing {megabytes} MB");
    let (session, rows) = (connect(mesh).await?, i64::from(megabytes) * 4);
    let nodetool = nodetool_command(&mesh.sandbox, POD)?;
    fill(&session, rows, 1).await?;
    run(Command::new(&nodetool[0]).args(&nodetool[1..]).arg("flush")).await?;
    mesh.rest().await?;

    let load = Load::begin();
    let mut add = |what: &str, unit, aim, value| {
        let (what, load) = (format!("{megabytes} MB: {what}"), load.end());
        figures.push(Figure {
            subject: Subject::Pilots,
            pilots: 1,
            what,
            unit,
            samples: vec![value],
            given_up: 0,
            aim,
            load,
        });
    };
    let (first, backup, backup_task) = timed(mesh, &["create", "cassandra"]).await?;
    let (second, ..) = timed(mesh, &["create", "cassandra"]).await?;
    let added = |created: &Value| created["summary"]["addedBytes"].as_f64().unwrap_or(f64::NAN);
    add("unchanged backup, chunks uploaded", "% of first", Some(1.0), added(&second) / added(&first) * 100.0);
    let medusa = medusa.map(|program| Medusa::configure(program, mesh, &s3, &nodetool)).transpose()?;
    let medusa_backup = if let Some(medusa) = &medusa { Some(medusa.back_up().await?) } else { None };

    session.query_unpaged("DROP KEYSPACE bench", &[]).await?;
    let (_, restore, restore_task) = timed(mesh, &["restore", "cassandra", "latest"]).await?;
    read_row(mesh, rows - 1).await?;
    let pid = mesh.sandbox.pod(POD).and_then(|pod| pod.processes.get("pilot").copied().map(agent_in));
    add(
        "peak resident memory",
        "MB",
        Some(MEMORY_AIM),
        pid.and_then(process::look).ok_or("the pilot has exited")?.peak,
    );
    let medusa_restore = if let Some(medusa) = &medusa { Some(medusa.restore(mesh, rows - 1).await?) } else { None };

    for (what, command, task, peer) in
        [("backup", backup, backup_task, medusa_backup), ("restore", restore, restore_task, medusa_restore)]
    {
        add(&format!("{what}, whole command"), "s", None, command);
        add(&format!("{what}, once the request is noticed"), "s", None, task);
        if let Some(peer) = peer {
            add(&format!("{what}, Medusa"), "s", None, peer);
            add(&format!("{what}, whole command / Medusa"), "ratio", Some(0.5), command / peer);
        }
    }
    Ok(())
}

async fn connect(mesh: &Mesh) -> Result<Session> {
    let contacts = mesh.sandbox.contacts().borrow().clone();
    Ok(SessionBuilder::new().known_nodes_addr(contacts).disallow_shard_aware_port(true).build().await?)
}

/// Writes incompressible rows. Compaction is off, so that both tools see the same files on an idle server.
async fn fill(session: &Session, rows: i64, replicas: usize) -> Result<()> {
    let replication = format!("{{'class': 'SimpleStrategy', 'replication_factor': {replicas}}}");
    let keyspace = format!("CREATE KEYSPACE bench WITH replication = {replication} AND durable_writes = false");
    let table = "CREATE TABLE bench.rows (id bigint PRIMARY KEY, value blob) \
                 WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}";
    session.query_unpaged(keyspace, &[]).await?;
    session.query_unpaged(table, &[]).await?;
    let insert = session.prepare("INSERT INTO bench.rows (id, value) VALUES (?, ?)").await?;
    let (mut random, mut value) = (std::fs::File::open("/dev/urandom")?, vec![0; ROW_BYTES]);
    for id in 0..rows {
        std::io::Read::read_exact(&mut random, &mut value)?;
        // Writes time out while the small heap is being flushed. The caller's time limit ends a wait that never does.
        while session.execute_unpaged(&insert, (id, &value)).await.is_err() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
    Ok(())
}

async fn read_row(mesh: &Mesh, id: i64) -> Result<()> {
    let result = connect(mesh).await?.query_unpaged("SELECT id FROM bench.rows WHERE id = ?", (id,)).await?;
    Ok(result.into_rows_result()?.single_row::<(i64,)>().map(drop)?)
}

/// Runs `pilot backup`. Returns its output, its seconds, and those since the coordinator noticed the request.
async fn timed(mesh: &Mesh, arguments: &[&str]) -> Result<(Value, f64, f64)> {
    eprintln!("pilot backup {}", arguments.join(" "));
    let task = || {
        read_objects(&mesh.sandbox.api().lock().unwrap_or_else(PoisonError::into_inner), "cassandra")
            .0?
            .jobs
            .backups?
            .task
    };
    let noticed = async {
        while task().is_none() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(Instant::now())
    };
    let (begun, arguments) = (Instant::now(), [&["backup"], arguments].concat());
    let (output, noticed) = tokio::try_join!(run_pilot(mesh.sandbox.options(), &arguments), noticed)?;
    Ok((output, begun.elapsed().as_secs_f64(), noticed.elapsed().as_secs_f64()))
}

async fn run(command: &mut Command) -> Result<()> {
    let output = command.kill_on_drop(true).output().await?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if output.status.success() {
        Ok(())
    } else {
        Err(format!("{:?} failed: {text}", command.as_std().get_program()).into())
    }
}
